"""A sweep's report states its assumptions and reasons, and leaves its details to --verbose."""

import re
import shlex

import pytest

import raftfast
from raftfast.output.plots.sweep_caption import Caption
from tests.conftest import HAS_COMPILED
from tests.support.command import raftfast as run_command
from tests.support.figures import assert_fits, subtitle
from tests.support.rough import roughen

needs_sweeps = pytest.mark.skipif(not HAS_COMPILED, reason="needs thousands of trials")
STALLS = "--stalls 1/day --stall-ms 200..1800 --crashes 3/month"
CRASHES = "the leader crashes 3.0 times a month"
ASSUMED = "Shorter timeouts are not recommended"


def printed(folder, line):
    done = run_command(*shlex.split(line), cwd=folder)
    assert done.returncode == 0, done.stderr
    return " ".join(done.stdout.split())


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("short")
    axes = "-L election-timeout=1000,2000 -L latency=1,10 -n 200 -j 1"
    with pytest.MonkeyPatch.context() as patch:
        roughen(patch)
        printed(folder, f"sweep etcd {axes} {STALLS} -o stalls.db")
        printed(folder, f"sweep etcd -L latency=1,10 -n 200 -j 1 {STALLS} -o single.db")
    keys = "-L election=100..200,300..600 -L heartbeat=20,90 -L nodes=3,5 -L latency=1,5"
    printed(folder, f"sweep paper {keys} -L loss=0,0.001 -n 200 -j 1 -o plain.db")
    return folder


@needs_sweeps
@pytest.mark.slow
@pytest.mark.parametrize(
    "line",
    [
        "sweep stalls.db",
        "sweep stalls.db -v --metrics needless_per_month",
        "sweep single.db",
        *(
            f"top {question} --format {form}"
            for form in ("table", "md")
            for question in (
                "stalls.db",
                "stalls.db --over latency",
                "stalls.db --where election-timeout=1000",
                "stalls.db --where 'mean<1ms'",
                "stalls.db --by needless_per_month",
                "stalls.db -c needless_per_month",
                "stalls.db --per latency",
                "stalls.db --worst",
                "stalls.db --frontier needless_per_month",
                "stalls.db --importance --by needless_per_month",
                "single.db",
            )
        ),
    ],
)
def test_a_report_with_a_rate_names_the_crashes_once(folder, line, rough_rates):
    text = printed(folder, line)
    assert text.count(CRASHES) == text.count("leader crashes") == 1


@needs_sweeps
@pytest.mark.slow
def test_a_report_without_a_rate_names_no_crashes(folder):
    assert "crashes" not in printed(folder, "top stalls.db --importance")
    assert "crashes" not in printed(folder, "top plain.db --per latency")


@needs_sweeps
@pytest.mark.slow
@pytest.mark.parametrize("line", ["sweep plain.db", "top plain.db", "top plain.db --format md"])
def test_a_sweep_without_stalls_states_its_assumption(folder, line):
    assert printed(folder, line).replace("\\", "").count(ASSUMED) == 1


@needs_sweeps
@pytest.mark.slow
def test_given_stalls_replace_the_assumption(tmp_path, rough_rates):
    line = "sweep etcd -L election-timeout=1000,2000 -n 200 -j 1"
    assert ASSUMED in printed(tmp_path, line)
    text = printed(tmp_path, f"{line} {STALLS}")
    assert ASSUMED not in text and CRASHES in text


@needs_sweeps
@pytest.mark.slow
@pytest.mark.usefixtures("without_safeguards")
def test_a_rejected_row_says_why_and_slower_has_a_heading(folder):
    text = printed(folder, "top stalls.db")
    assert re.search(r"x now 1000 \S+ \d+ \d+ too many needless elections", text)
    text = printed(folder, "top plain.db --where heartbeat=20")
    assert re.search(r"election .* against each timeout .* condition's best choice .* slower", text)
    assert "Use election_ms = 100..200" in text


@needs_sweeps
@pytest.mark.slow
@pytest.mark.parametrize("line", ["sweep stalls.db", "top stalls.db", "top stalls.db --format md"])
def test_details_need_verbose_except_in_html(folder, line):
    detail = "election-timeout = 1000 is rejected, because it causes"
    assert detail not in printed(folder, f"{line} --report page.html")
    assert detail in printed(folder, f"{line} --verbose")
    assert detail in (folder / "page.html").read_text("utf-8")


@needs_sweeps
@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "held"),
    [
        ({}, 0),
        ({"x": "nodes", "y": "election", "facet": "latency"}, 2),
        ({"x": "nodes", "where": "latency<5 and loss=0 and heartbeat=20"}, 3),
        ({"per": "latency", "where": "nodes=3"}, 1),
        ({"frontier": "messages", "where": "nodes=3"}, 1),
        ({"where": "nodes=3 and p99<9s"}, 1),
    ],
)
def test_a_subtitle_names_each_key_that_a_plot_holds(folder, options, held, tmp_path):
    with raftfast.SweepResult.open(folder / "plain.db") as result:
        axes = result.plot(**options)
    figure = (axes.flat[0] if hasattr(axes, "flat") else axes).figure
    assert subtitle(figure).count(" = ") == held
    assert len(figure.get_supxlabel().splitlines()) <= 2
    assert "hatched" not in figure.get_supxlabel()
    assert_fits(figure)
    figure.savefig(tmp_path / "plot.svg")


@pytest.mark.slow
def test_a_long_footnote_keeps_its_legend_within_two_lines():
    caption = Caption("Title", "many words " * 60, legend=["x does not qualify"])
    footnote = caption.new_figure().get_supxlabel()
    assert len(footnote.splitlines()) == 2
    assert " ".join(footnote.split()).endswith("\N{HORIZONTAL ELLIPSIS}; x does not qualify")


@pytest.mark.slow
def test_a_tie_through_an_open_interval_promises_no_gain():
    vary = {"election_ms": [[150, 300], [300, 600]], "latency_ms": [1, 10]}
    with raftfast.sweep("paper", vary=vary, trials=200) as result:
        text = " ".join(str(result.recommend()).split())
    assert "may be as good, because an interval has an open end" in text
    assert "much better" not in text
