"""Every output of a sweep gives the same answer, with its doubts."""

import csv
import json
import re
import shlex

import pytest
from matplotlib.patches import Rectangle

import raftfast
from raftfast.output.pages.notebook import report

from ..conftest import HAS_COMPILED
from ..support.command import raftfast as run_command
from ..support.figures import assert_fits
from ..support.rough import roughen

pytestmark = pytest.mark.skipif(not HAS_COMPILED, reason="needs thousands of trials")

SWEEP = "sweep etcd -j 1 --executor threads -q"
TIMEOUTS = "-L election-timeout=500,1000,2000"
FAULTS = "-L scenario=leader-crash,partition-heal"
USE = "Use election-timeout = 2000."


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("recommendation")


def printed(folder, line):
    done = run_command(*shlex.split(line.removeprefix("raftfast ")), cwd=folder)
    assert done.returncode == 0, done.stderr
    return done.stdout


def words(text):
    return " ".join(text.split())


@pytest.fixture(scope="module")
def faults(folder):
    """What a sweep over two faults prints."""
    return printed(folder, f"{SWEEP} {TIMEOUTS} {FAULTS} -n 200 -o faults.db")


@pytest.fixture(scope="module")
def stalls(folder):
    """What the same sweep prints with stalls, which only the longest timeout survives."""
    with pytest.MonkeyPatch.context() as patch:
        roughen(patch)
        options = "-n 200 --stalls 1/day --stall-ms 200..1800 -o stalls.db"
        return printed(folder, f"{SWEEP} {TIMEOUTS} {FAULTS} {options}")


def test_every_output_has_the_same_answer(folder, stalls):
    with raftfast.SweepResult.open(folder / "stalls.db") as result:
        worst_ms = result["unavailable_ms.mean"][4]
        in_python = [str(result), result._repr_html_(), str(result.recommend())]
    from_top = [printed(folder, f"top stalls.db --format {form}") for form in ("table", "md")]
    for text in (stalls.partition("\n")[2], *from_top, *in_python):
        plain = words(re.sub(r"<.*?>|\*\*", "", text))
        assert plain.startswith(
            f"{USE} It is the only one of 3 settings with at most 1 needless election a month. Its "
            "worst fault is leader-crash, where the time without a leader is "
            f"{worst_ms / 1000:.2f} s. It causes 0 needless elections a month."
        )
    assert max(map(len, stalls.splitlines())) <= 80


@pytest.mark.slow
def test_the_html_report_states_the_stalls_and_ends_with_the_scenario(folder, stalls):
    printed(folder, "top stalls.db --report page.html")
    page = (folder / "page.html").read_text("utf-8").partition("<main>")[2].partition("</main>")[0]
    assert page.strip().startswith(f"<h1>{USE}</h1>")
    assert "30 stalls a month of 200 ms to 1.8 s" in page
    assert page.count("<details>") == page.count("</details>") == 2
    assert "<details><summary><h2>Single points" in page
    title, scenario = page.rpartition("<summary>")[2].split("</summary>")
    assert title.startswith("Recommended scenario") and "election-timeout = 2000" in scenario


@pytest.mark.slow
def test_the_plot_of_a_limit_shows_the_setting_and_its_price(folder, stalls):
    with raftfast.SweepResult.open(folder / "stalls.db") as result:
        figure = report(result).figure()
        worst_ms = result["unavailable_ms.mean"][4]
    times, needless = figure.axes
    assert words(figure.get_suptitle()).startswith(f"{USE} Its worst fault is leader-crash")
    bold = [label.get_text() for label in times.get_yticklabels() if label.get_weight() == "bold"]
    assert (bold, times.texts[0].get_text()) == (["2000"], f"{worst_ms:.0f}")
    assert needless.get_title("left") == "limit: 1\nanswer: 0"
    assert_fits(figure)


@pytest.mark.slow
def test_a_heat_map_outlines_the_setting_in_all_conditions_and_never_a_condition(folder, faults):
    def outlined(answer):
        patches = report(answer).figure().axes[0].patches
        return sorted(patch.get_xy() for patch in patches if isinstance(patch, Rectangle))

    with raftfast.SweepResult.open(folder / "faults.db") as result:
        assert outlined(result) == [(0, 0), (0, 1)]
        assert outlined(result.recommend(over="scenario,election-timeout")) == []


def test_without_a_limit_the_answer_is_no_advice(faults):
    assert "Among 3 settings, the fastest is election-timeout = 500." in words(faults)
    assert "the smallest election-timeout that you tried" in words(faults)
    assert "Use " not in faults


@pytest.mark.follows("as in --stalls 1/day")
def test_stalls_answer_the_doubt_about_needless_elections(faults, stalls):
    assert "Needless elections were not counted" in words(faults)
    assert "not counted" not in words(stalls)


def test_a_limit_on_needless_elections_replaces_the_default(folder, stalls):
    answer = printed(folder, "top stalls.db --where 'needless_per_month<25'")
    assert "with less than 25 needless elections a month." in words(answer)
    assert USE not in answer


def test_if_no_setting_qualifies_the_closest_is_named(folder, faults):
    answer = words(printed(folder, "top faults.db --where 'mean<100ms'"))
    assert answer.startswith(
        "None of the 3 settings has mean<100ms under every fault. The closest is "
        "election-timeout = 500, whose time without a leader is "
    )
    assert "No setting qualifies under leader-crash, or in 1 other condition." in answer


@pytest.mark.follows("in `raftfast top`.")
def test_per_lists_settings_that_suit_only_their_own_condition(folder):
    printed(folder, f"{SWEEP} -L election-timeout=500,2000 -L latency=1,150 -n 200 -o two.db")
    question = "top two.db --where 'mean<2.6s' --where 'mean>1s'"
    advice = re.search(r"use (--per \S+) in", words(printed(folder, question)))
    assert "No point qualifies" not in printed(folder, f"{question} {advice[1]}")


@pytest.mark.slow
@pytest.mark.parametrize("file", ["", "-o close.db"], ids=["unsaved", "saved"])
def test_the_printed_command_settles_a_tie(folder, file):
    text = printed(folder, f"{SWEEP} -L election-timeout=1000,1100 -n 30 {file}")
    assert "The setting election-timeout = 1100 may be as good" in words(text)
    for _ in range(4):
        command = re.search(r"settle this:\n((?: .*\n)+)", text.replace("settle\n", "settle "))
        if command:
            text = printed(folder, f"{command[1].replace(chr(92), '')} -j 1".strip())
    assert "may be as good" not in words(text)


def test_a_limit_that_the_interval_crosses_is_a_doubt(folder, faults):
    with raftfast.SweepResult.open(folder / "faults.db") as result:
        mean_ms, high_ms = (result[f"unavailable_ms.mean{end}"][0] for end in ("", ".high"))

        def text(limit_ms):
            return words(str(result.recommend(where=f"mean<{limit_ms}")))

        assert "may meet the limit only by chance" in text((mean_ms + high_ms) / 2)
        assert "faults.db', trials=2000)" in text((mean_ms + high_ms) / 2)
        assert "may miss the limit only by chance" in text(mean_ms - 1)
        assert "chance" not in text(high_ms + 1)


def test_more_trials_are_not_advised_for_the_figures_of_stalls(folder, stalls):
    with raftfast.SweepResult.open(folder / "stalls.db") as result:
        limit = result["needless_per_month.high"][2] - 1e-3
        text = words(str(result.recommend(where=f"needless_per_month<{limit}")))
    assert "only by chance" in text and "More trials do not help" in text
    assert "trials=" not in text


def test_with_over_the_rows_are_settings_in_all_formats(folder, faults):
    top = "top faults.db --over scenario -n 2"
    rows = json.loads(printed(folder, f"{top} --format json"))
    assert [(row["election-timeout"], row["recommended"]) for row in rows] == [
        (500, True),
        (1000, False),
    ]
    header, *lines = csv.reader(printed(folder, f"{top} --format csv").splitlines())
    assert (header, len(lines)) == (list(rows[0]), 2)
    for form in ("table", "md"):
        text = printed(folder, f"{top} --format {form}")
        assert "(2 of 3 settings)" in text and "single points" not in text


@pytest.mark.parametrize("option", ["--per scenario", "--worst", "--frontier messages", "-c p50"])
def test_over_is_refused_with_options_for_points(folder, faults, option):
    done = run_command(*f"top faults.db --over scenario {option}".split(), cwd=folder)
    assert (done.returncode, "cannot be combined with --over" in done.stderr) == (2, True)


def test_a_narrow_table_keeps_the_keys_and_the_worst_value(folder, monkeypatch):
    monkeypatch.setenv("COLUMNS", "60")
    axes = "-L election-timeout=1000,2000 -L heartbeat-interval=50,100 -P latency=1..9"
    text = printed(folder, f"{SWEEP} {axes} -n 5")
    assert "across 9 conditions" in words(text)
    assert re.search(r"timeout +interval +smallest +largest +by up to\n> +1000 +\d+0 ", text)


@pytest.mark.slow
def test_the_fault_is_called_scenario_in_frames_rows_and_a_dry_run(folder, faults):
    with raftfast.SweepResult.open(folder / "faults.db") as result:
        frame = result.to_pandas()
        assert frame["scenario"].tolist() == frame["under"].tolist() == list(result["scenario"])
        for row in (*result.top(), *result.top("unavailable_ms.mean"), *result.top(per="scenario")):
            assert dict(row)["scenario"] == row["under"]
    assert 'scenario = "partition-heal"' in printed(folder, f"{SWEEP} {FAULTS} -n 2 --dry-run")
