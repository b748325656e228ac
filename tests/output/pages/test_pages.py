"""`--report`: the pages, as a reader in a browser finds them."""

import os
import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Browser, Page, sync_playwright

from tests.support.command import raftfast

NAME = '</script><b>"$x" &amp; *y*'
FILE = " named.toml"
PAGES = {
    "sweep": ("sweep", "-P", "cluster.nodes=3..5", "-L", "network.loss=0,0.1", "-n", "50"),
    "trace": ("trace", "--preset", "etcd-3.5", "--trial", "3"),
    "compare": ("compare", "etcd-3.4", FILE, "consul", "-n", "100"),
    "run": ("run", FILE, "-n", "100"),
    "tune": ("tune", "--preset", "consul", "--stalls", "2/week", "--stall-ms", "100..5000"),
}
AMOUNTS = {
    "1,638.2 (1,617.7 to 1,654.8)": 1638.2,
    "-0.5": -0.5,
    "<.001": 0.001,
    "1e-05": 1e-5,
    "~12": 12,
    "500 ms": 0.5,
    "2 s": 2,
    "3 an hour": 2190,
    "hardly any": 0,
}
"""Cells of tables, and by what they are sorted."""
VIOLATIONS = {"resultTypes": ["violations"]}
AUDIT = "options => axe.run(options).then(results => results.violations)"
CLIPPED = """[...document.querySelectorAll("main, .scroll, pre")]
    .filter(x => x.scrollWidth > x.clientWidth + 1 || x.scrollHeight > x.clientHeight + 1)
    .map(x => x.outerHTML.slice(0, 80))"""
OFFLINE = (
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--no-first-run",
)


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    path = shutil.which("chromium") or shutil.which("google-chrome")
    if path is None and os.environ.get("RAFTFAST_REQUIRE_BROWSER") != "1":
        pytest.skip("there is no chromium on the PATH")
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=path, args=OFFLINE)
        yield browser
        browser.close()


def report(folder: Path, *arguments: str) -> Path:
    """The page that a command writes."""
    (folder / FILE).write_text(f"name = '{NAME}'\npreset = 'etcd-3.5'\n", "utf-8")
    page = folder / "page.html"
    done = raftfast(*arguments, "--report", str(page), "-q", cwd=folder)
    assert (done.returncode, done.stderr) == (0, "")
    return page


# One test for all pages, so that one browser starts, whatever the number of workers.
@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
def test_html_reports_render_in_a_browser(browser: Browser, tmp_path: Path) -> None:
    for name, arguments in PAGES.items():
        path = report(tmp_path, *arguments)
        assert path.stat().st_size < 1e6
        page = browser.new_page()
        events: list[str] = []
        page.on("request", lambda request, seen=events: seen.append(request.url))
        page.on("console", lambda message, seen=events: seen.append(message.text))
        page.on("pageerror", lambda error, seen=events: seen.append(str(error)))
        page.goto(path.as_uri())
        page.keyboard.press("Tab")
        step_through(page) if name == "trace" else read_values_and_sort(page)
        assert page.locator("h2").count(), name
        for width in (1600, 1100, 700, 400):
            page.set_viewport_size({"width": width, "height": 800})
            page.evaluate("fitTables()")
            assert page.evaluate(CLIPPED) == [], (name, width)
            assert width < 1100 or not page.locator(".stacked").count(), name
            assert page.evaluate("document.documentElement.scrollWidth") == width, name
        page.evaluate(Axe().axe_script)
        violations = page.evaluate(AUDIT, VIOLATIONS)
        page.emulate_media(color_scheme="dark")
        violations += page.evaluate(AUDIT, {**VIOLATIONS, "runOnly": ["color-contrast"]})
        assert not violations, (name, violations)
        assert page.evaluate("cells => cells.map(amount)", [*AMOUNTS]) == [*AMOUNTS.values()]
        assert events == [path.as_uri()], name
        page.close()


def step_through(page: Page) -> None:
    """Go to the next event with an arrow key, and back with a button."""
    event, servers = page.get_by_role("status"), page.locator("#steps table")
    first = event.inner_text(), servers.inner_text()
    assert "S3 crashes" in first[0] and "S3\tdown\t1" in first[1], first
    page.keyboard.press("ArrowRight")
    assert "timer expires" in event.inner_text()
    page.keyboard.press("Tab")
    page.keyboard.press("Enter")
    assert (event.inner_text(), servers.inner_text()) == first


def read_values_and_sort(page: Page) -> None:
    """Use a page without a mouse."""
    values = page.get_by_role("status")
    seen = []
    for key in ("ArrowRight", "ArrowRight", "ArrowLeft"):
        page.keyboard.press(key)
        seen.append(values.inner_text())
    assert seen[0] == seen[2] != seen[1]
    assert re.search(r"\d", seen[0])

    page.keyboard.press("Tab")
    assert values.is_hidden()
    page.keyboard.press("Tab")
    heading = page.locator("th", has=page.locator("button:focus"))
    column = heading.evaluate("heading => heading.cellIndex + 1")
    cells = page.locator("table").first.locator(f"tbody td:nth-child({column})")
    page.keyboard.press("Enter")
    ascending = cells.all_inner_texts()
    assert heading.get_attribute("aria-sort") == "ascending"
    page.keyboard.press("Enter")
    assert cells.all_inner_texts() == ascending[::-1]


@pytest.mark.slow
def test_an_html_report_has_the_finding_the_scenario_and_the_command(tmp_path: Path) -> None:
    text = report(tmp_path, *PAGES["run"]).read_text(encoding="utf-8")
    assert re.search(r"<h1>The median election takes [\d.]+\sms", text)
    assert "<code>raftfast run &#x27; named.toml&#x27; -n 100 -s 1\n</code>" in text
    assert "preset = &quot;etcd-3.5&quot;" in text or "[timeouts]" in text
    assert NAME not in text
    assert "&lt;/script&gt;&lt;b&gt;&quot;$x&quot; &amp;amp; *y*, 5 servers" in text


@pytest.mark.slow
def test_an_html_report_of_many_points_lists_the_best_points(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("raftfast.output.reports.sweep.report._ON_PAGE", 2)
    text = report(tmp_path, *PAGES["sweep"]).read_text(encoding="utf-8")
    first, effects, points, *_ = text.split("<h2>")
    assert "<h1>The p99 election time ranges from " in first and "<svg" in first
    assert effects.startswith("Effects of the keys")
    assert "The 2 fastest of 6 individual points, by election_ms.p99" in points
    assert points.count("<tr>") == 3


@pytest.mark.slow
def test_the_command_that_repeats_a_sweep_over_seeds_adds_no_seed(tmp_path: Path) -> None:
    text = report(tmp_path, "sweep", "-L", "seed=1,2", "-n", "9").read_text(encoding="utf-8")
    assert "<code>raftfast sweep -L seed=1,2 -n 9\n</code>" in text


def test_an_unwritable_html_report_is_rejected_before_simulating(tmp_path: Path) -> None:
    done = raftfast("run", "missing.toml", "--report", "page.pdf", cwd=tmp_path)
    assert done.returncode == 2
    assert done.stderr == "raftfast: --report: page.pdf: must end in .html\n"
