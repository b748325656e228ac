"""Every output of a sweep gives the same recommendation, with its caveats."""

import csv
import json
import re
import shlex

import pytest
from matplotlib.patches import Rectangle

import raftfast
from raftfast.output.pages.notebook import report
from raftfast.sweeps.cluster_runs import ClusterRuns
from tests.conftest import HAS_COMPILED
from tests.support.command import raftfast as run_command
from tests.support.figures import assert_fits
from tests.support.invented_sweeps import drop_safeguards
from tests.support.next_steps import PRINTED
from tests.support.rough import roughen

pytestmark = pytest.mark.skipif(not HAS_COMPILED, reason="needs thousands of trials")

SWEEP = "sweep etcd -j 1 --executor threads -q"
TIMEOUTS = "-L election-timeout=500,1000,2000"
FAULTS = "-L scenario=leader-crash,partition-heal"
USE = (
    "Use election-timeout = 2000, the fastest configuration with at most 1 needless election a "
    "month."
)
SLOW_START = "sweep paper -p kind=cold-start -p election=5000..5200 -p latency=0.01 -n 500"
README = "-L election-timeout=500,1000,2000,4000 -L latency=1,300 -n 1000"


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


@pytest.mark.slow
def test_every_output_has_the_same_recommendation(folder, stalls):
    with raftfast.SweepResult.open(folder / "stalls.db") as result:
        worst_ms = result["unavailable_ms.mean"][4]
        in_python = [str(result), result._repr_html_(), str(result.recommend())]
    from_top = [printed(folder, f"top stalls.db --format {form}") for form in ("table", "md")]
    for text in (stalls.partition("\n")[2], *from_top, *in_python):
        unstyled = words(re.sub(r"<.*?>|\*\*", "", text))
        assert unstyled.startswith(
            f"{USE} The mean time without a leader is {worst_ms / 1000:.2f} s at worst "
            "(leader-crash). That is "
        )
        assert re.search(r"2000\W+0\W.*recommended", words(re.sub(r"<.*?>", " ", text)))
    assert max(map(len, stalls.splitlines())) <= 80


@pytest.mark.slow
def test_the_html_report_states_the_stalls_and_ends_with_the_scenario(folder, stalls):
    printed(folder, "top stalls.db --report page.html")
    page = (folder / "page.html").read_text("utf-8").partition("<main>")[2].partition("</main>")[0]
    assert page.strip().startswith(f"<h1>{USE}</h1>")
    assert "30 stalls a month lasting 200 ms to 1.8 s" in page
    assert page.count("<details>") == page.count("</details>") == 1
    assert "Individual points" not in page
    title, scenario = page.rpartition("<summary>")[2].split("</summary>")
    assert title.startswith("Recommended scenario") and "election-timeout = 2000" in scenario


@pytest.mark.slow
def test_the_plot_of_a_constraint_shows_the_configuration_and_its_trade_off(folder, stalls):
    with raftfast.SweepResult.open(folder / "stalls.db") as result:
        figure = report(result).figure()
        worst_ms = result["unavailable_ms.mean"][4]
    times, needless = figure.axes
    assert words(figure.get_suptitle()).startswith(USE)
    assert "faded: does not qualify" in words(figure.get_supxlabel())
    bold = [label.get_text() for label in times.get_yticklabels() if label.get_weight() == "bold"]
    assert (bold, times.texts[0].get_text()) == (["2000"], f"{worst_ms:.0f}")
    assert needless.get_title("left") == "limit: 1\nrecommended: 0"
    assert_fits(figure)


@pytest.mark.slow
@pytest.mark.usefixtures("without_safeguards")
def test_a_heat_map_outlines_the_configuration_in_all_conditions(folder, faults):
    def outlined(recommendation):
        patches = report(recommendation).figure().axes[0].patches
        return sorted(patch.get_xy() for patch in patches if isinstance(patch, Rectangle))

    with raftfast.SweepResult.open(folder / "faults.db") as result:
        assert outlined(result) == [(0, 0), (0, 1)]
        assert outlined(result.recommend(over="scenario,election-timeout")) == []


@pytest.fixture(scope="module")
def distant(folder):
    """What a sweep prints whose fastest configuration cannot keep a leader."""
    with pytest.MonkeyPatch.context() as patch:
        drop_safeguards(patch)
        return printed(folder, f"{SWEEP} {README} -o distant.db")


@pytest.mark.slow
@pytest.mark.usefixtures("without_safeguards")
def test_every_output_rejects_a_configuration_that_keeps_no_leader(folder, distant):
    with raftfast.SweepResult.open(folder / "distant.db") as result:
        in_python = [str(result), result._repr_html_(), str(result.recommend())]
    from_top = [printed(folder, f"top distant.db --format {form}") for form in ("table", "md")]
    for text in (distant, *from_top, *in_python):
        unstyled = words(re.sub(r"<.*?>|\*\*|\\", "", text))
        assert "Use election-timeout = 1000, the fastest stable configuration." in unstyled
        assert "At latency_ms = 300, etcd" in unstyled.partition("time in ms")[0]
        rows = unstyled.partition("is rejected")[0]  # HTML also has the details.
        assert rows.count("cannot keep a leader at latency_ms = 300") == 1
        suggestions = "Try election-timeout between 700 and 1000", "sweep distant.db --refine"
        assert sum(map(unstyled.count, suggestions)) == 1
        assert "individual points" not in unstyled.lower()


@pytest.mark.slow
@pytest.mark.usefixtures("without_safeguards")
def test_the_plot_and_the_suggested_command_agree(folder, distant):
    with raftfast.SweepResult.open(folder / "distant.db") as result:
        figure = report(result).figure()
    assert words(figure.get_suptitle()).startswith("Use election-timeout = 1000,")
    assert "x does not qualify" in words(figure.get_supxlabel())
    assert_fits(figure)
    command = distant.partition("Next: ")[2]
    assert "Use election-timeout = 700," in printed(folder, command)


@pytest.mark.slow
def test_points_follow_a_recommendation_only_if_their_columns_are_named(folder, distant):
    text = words(printed(folder, "top distant.db -c messages"))
    assert (
        "individual points" in text and "ignores whether a configuration keeps its leader" in text
    )
    assert "(2 of 4 configurations)" in printed(folder, "top distant.db -n 2")


@pytest.mark.slow
@pytest.mark.parametrize(
    "line",
    [
        *(f"sweep distant.db --format {form}" for form in ("csv", "json", "md")),
        *(f"top distant.db {x}" for x in ("--worst", "--importance")),
    ],
)
def test_output_without_a_recommendation_runs_no_check(folder, distant, monkeypatch, line):
    monkeypatch.setattr(ClusterRuns, "each_batch", None)
    assert printed(folder, line)


@pytest.mark.slow
@pytest.mark.usefixtures("without_safeguards")
def test_longer_stalls_change_the_recommendation(folder, rough_rates):
    line = f"{SWEEP} {TIMEOUTS} -n 200"
    assert "stalls of up to 3" in words(printed(folder, line))
    assert USE in words(printed(folder, f"{line} --stalls 1/day --stall-ms 200..1800"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("axes", "advice"),
    [
        ("etcd -L election-timeout=1000,2000", "also try a smaller election-timeout,"),
        ("paper -L heartbeat=25,50", None),  # The results do not clearly improve.
        ("paper -L heartbeat=25,50,100,149", None),  # Refining would save less than 10 %.
        ("paper -L election=[80,160],[150,300]", "Try election_ms between 80..160 and 150..300"),
        ("etcd -L election-timeout=500,1000", None),  # etcd wants five heartbeats.
        ("consul -L raft_multiplier=1,2", None),
        ("consul -L raft_multiplier=1,2 -p latency=300", None),  # Only integers are valid.
    ],
)
@pytest.mark.usefixtures("without_safeguards")
def test_advice_points_to_valid_values_that_can_be_better(folder, axes, advice):
    text = words(printed(folder, f"sweep {axes} -n 2000"))
    assert text.count("Use ") == 1
    assert len(re.findall("Try |also try", text)) == (advice is not None)
    assert (advice or "") in text


@pytest.mark.usefixtures("cold_start")
def test_an_equally_fast_configuration_that_fails_is_explained(folder):
    text = words(printed(folder, "sweep -L heartbeat=500,50 -n 100"))
    assert "Use heartbeat_ms = 50," in text
    assert re.search(r"x 500 \d+ cannot keep a leader >", text) and "rejected" not in text


@pytest.mark.slow
@pytest.mark.usefixtures("cold_start")
def test_a_reason_that_does_not_fit_into_one_line_stays_in_its_row(folder, monkeypatch):
    monkeypatch.setenv("COLUMNS", "42")
    text = words(printed(folder, "sweep -L heartbeat=500,50 -n 100"))
    assert re.search(r"x 500 \d+ cannot keep a leader >", text)
    details = words(printed(folder, "sweep -L heartbeat=500,50 -n 100 --verbose"))
    assert "heartbeat_ms = 500 is rejected, because it cannot keep a leader." in details


@pytest.mark.slow
def test_if_nothing_is_stable_the_closest_configuration_is_named(folder):
    text = words(printed(folder, "sweep paper -L heartbeat=149,75,100 -p loss=1% -n 100"))
    assert "No configuration qualifies. The closest is heartbeat_ms = 75, but it causes" in text


@pytest.mark.slow
def test_latency_spikes_count_only_if_they_can_matter(folder):
    spiky = "-p latency={lognormal=[10,0.6]}"
    text = words(printed(folder, f"sweep paper -L heartbeat=25,75 {spiky} -n 5000 -v"))
    assert "Use heartbeat_ms = 25," in text and "from latency spikes" in text
    run = printed(folder, f"run paper {spiky} -p kind=steady -p duration=24h -n 1 --format json")
    assert json.loads(run)["metrics"]["leader_changes"]["mean"] > 1
    assert "spikes" not in printed(folder, f"{SWEEP} -L election-timeout=2000,4000 {spiky} -n 100")


def printed_table(text):
    """Return the mark, the two times and the regret of each row that a regret can refer to."""
    remark = r"(?:recommended|tied)?(?:(?:, )?up to (\d+ %|[\d.]+ times) slower)?"
    rows = re.findall(rf"^([>= ]).* ([\d.]+) +([\d.]+) +(?=[rtu]){remark}$", text, re.M)
    return [(mark, [float(ms) for ms in times], loss) for mark, *times, loss in rows]


@pytest.mark.slow
@pytest.mark.parametrize(
    "axes",
    [
        "-L preset=paper,consul -L election.ratio=1.2,2",
        "paper -L latency=1,20 -L election.ratio=1.1,1.3,2,4",
    ],
)
def test_every_printed_regret_agrees_with_its_table(tmp_path, axes):
    text = printed(tmp_path, f"sweep {axes} -n 2000")
    rows = printed_table(text)
    gain = int(re.search(r"would gain at most (\d+) %", words(text))[1])
    best = [min(times[i] for _, times, _ in rows) for i in range(2)]
    for mark, times, loss in rows:
        slowdown = max(ms / best_ms for ms, best_ms in zip(times, best, strict=True))
        if mark == ">":
            assert gain == pytest.approx(100 - 100 / slowdown, abs=1)
            continue
        amount, unit = loss.split()
        if unit == "times":
            assert slowdown > 1.99 and float(amount) == pytest.approx(slowdown, rel=0.03)
        else:
            assert 100 + int(amount) == pytest.approx(100 * slowdown, abs=1, rel=0.005)


@pytest.mark.slow
def test_the_minimum_time_applies_only_if_a_time_falls_below_it(folder, faults):
    line = f"{SWEEP} -L election-timeout=500,2000 -n 100 -L scenario=leader-crash,rolling-upgrade"
    printed(folder, f"{line} -L heartbeat-interval=50,100 -o upgrade.db")
    with raftfast.SweepResult.open(folder / "upgrade.db") as result:
        assert result.recommend().values.floors_ms.tolist() == [0, 50]
    with raftfast.SweepResult.open(folder / "faults.db") as result:
        assert not result.recommend().values.floors_ms.any()


@pytest.mark.slow
def test_a_limit_on_needless_elections_replaces_the_default(folder, stalls):
    recommendation = printed(folder, "top stalls.db --where 'needless_per_month<25'")
    assert "with fewer than 25 needless elections a month." in words(recommendation)
    assert USE not in recommendation


@pytest.mark.slow
def test_if_no_configuration_qualifies_the_closest_is_named(folder, faults):
    recommendation = words(printed(folder, "top faults.db --where 'mean<100ms'"))
    assert recommendation.startswith(
        "No configuration has mean<100ms under every fault. The closest is "
        "election-timeout = 500, but its mean time without a leader is "
    )
    assert (
        "No configuration qualifies under leader-crash, nor in 1 other condition." in recommendation
    )


@pytest.mark.slow
def test_a_single_condition_can_have_a_configuration_of_its_own(folder):
    printed(folder, f"{SWEEP} -L election-timeout=500,2000 -L latency=1,150 -n 200 -o two.db")
    question = "top two.db --where 'mean<2.6s' --where 'mean>1s'"
    assert printed(folder, question).startswith("No configuration has")
    assert printed(folder, f"{question} --where latency=1").startswith(
        "Use election-timeout = 2000"
    )


@pytest.mark.slow
@pytest.mark.parametrize("file", ["", "-o close.db"], ids=["unsaved", "saved"])
def test_the_printed_command_settles_a_tie(folder, file):
    text = printed(folder, f"{SWEEP} -L election-timeout=1000,1100 -n 30 {file}")
    assert re.search(r"^= +1100 +\d+ +tied", text, re.M)
    for _ in range(4):
        command = re.search(r"settle\sthe\sresult\s\(in\sa\sfew\sseconds\):\n((?: .*\n)+)", text)
        if command:
            text = printed(folder, f"{command[1].replace(chr(92), '')} -j 1".strip())
    assert "settle" not in text and "much better" not in words(text)


@pytest.mark.slow
@pytest.mark.usefixtures("without_safeguards")
def test_a_constraint_that_the_interval_crosses_gets_a_caveat(folder, faults):
    with raftfast.SweepResult.open(folder / "faults.db") as result:
        mean_ms, high_ms = (result[f"unavailable_ms.mean{end}"][0] for end in ("", ".high"))

        def text(limit_ms):
            return words(str(result.recommend(where=f"mean<{limit_ms}")))

        assert "may meet the constraint only by chance" in text((mean_ms + high_ms) / 2)
        assert "faults.db', trials=2000)" in text((mean_ms + high_ms) / 2)
        assert "may miss the constraint only by chance" in text(mean_ms - 1)
        assert "chance" not in text(high_ms + 1)


@pytest.mark.slow
def test_more_trials_are_not_advised_for_stall_metrics(folder, stalls):
    with raftfast.SweepResult.open(folder / "stalls.db") as result:
        limit = result["needless_per_month.high"][2] - 1e-3
        text = words(str(result.recommend(where=f"needless_per_month<{limit}")))
    assert "only by chance" in text and "More trials" not in text
    assert "trials=" not in text


@pytest.mark.slow
@pytest.mark.usefixtures("without_safeguards")
def test_with_over_the_rows_are_configurations_in_all_formats(folder, faults):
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
        assert "(2 of 3 configurations)" in text and "individual points" not in text


@pytest.mark.parametrize("option", ["--per scenario", "--worst", "--frontier messages", "-c p50"])
def test_over_is_rejected_with_options_for_points(folder, faults, option):
    done = run_command(*f"top faults.db --over scenario {option}".split(), cwd=folder)
    assert (done.returncode, "cannot be combined with --over" in done.stderr) == (2, True)


@pytest.mark.slow
def test_a_narrow_table_keeps_the_keys_and_the_worst_value(folder, monkeypatch):
    monkeypatch.setenv("COLUMNS", "60")
    axes = "-L election-timeout=1000,2000 -L heartbeat-interval=50,100 -P latency=1..9"
    text = printed(folder, f"{SWEEP} {axes} -n 5")
    assert re.search(
        r"worst.*\n +timeout +interval +case .*\n(?:[ x].*\n)?> +(now +)?1000 +\d+0 ", text
    )


@pytest.mark.slow
def test_the_fault_is_called_scenario_in_frames_and_rows(folder, faults):
    with raftfast.SweepResult.open(folder / "faults.db") as result:
        frame = result.to_pandas()
        assert frame["scenario"].tolist() == frame["under"].tolist() == list(result["scenario"])
        for row in (*result.top(), *result.top("unavailable_ms.mean"), *result.top(per="scenario")):
            assert dict(row)["scenario"] == row["under"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("system", "is_rejected"),
    [
        ("k3s", True),
        ("pd -p tick-interval=100", False),  # It loses its lease in every crash, also today.
        ("etcd -p clients.lease=patroni", True),
        ("etcd", False),
    ],
)
def test_a_timeout_that_loses_leases_is_rejected(tmp_path, rough_rates, system, is_rejected):
    cluster = f"{system} -p nodes=3 -p stop.limit_ms=10min --stalls 1/month --stall-ms 100..200"
    printed(tmp_path, f"sweep {cluster} -L election.low=1000,40000 -n 20 -o s.db")
    text = words(printed(tmp_path, "top s.db -n 2"))
    assert "Use election_ms = 1000..2000" in text
    assert ("loses" in text) == is_rejected


@pytest.mark.slow
def test_a_formula_is_called_by_its_name_except_in_data(tmp_path):
    formula = "uniform_ms if campaigning else low_ms + 9 * ((server + term) % nodes) + 5 * u"
    sides = f"paper -L 'strategy=uniform,ladder={formula}' -L nodes=3,5 -n 200"
    for line in (
        f"sweep {sides} -o s.db --x nodes --plot s.svg",
        f"compare {sides}",
        "top s.db --per nodes --plot per.svg",
        "top s.db --importance --by mean",
        "compare s.db --by strategy",
        "compare s.db --by nodes --format md",
    ):
        text = printed(tmp_path, line).partition("To repeat")[0]
        text = PRINTED.sub("", text)  # A command needs the whole formula.
        assert "ladder" in text and "campaigning" not in text, line
    for plot in tmp_path.glob("*.svg"):
        assert "ladder" in plot.read_text("utf-8") and "ladder=" not in plot.read_text("utf-8")
    for line in "top s.db --json", "top s.db --importance --format csv":
        assert formula in printed(tmp_path, line)


@pytest.mark.slow
def test_the_recommendation_has_few_sentences_and_one_next_command(distant, stalls):
    for text, sentences in ((distant, 4), (stalls, 3)):
        verdict = re.search(r"(?s)Use .*?\.\n(?=At |Needless )", text)[0]
        assert len(re.split(r"(?<=\.) ", words(verdict))) == sentences
        assert text.count("raftfast ") == text.splitlines()[-1].count("Next: raftfast ") == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    ("axes", "options", "recommends"),
    [
        (TIMEOUTS, "", True),
        (f"{TIMEOUTS} {FAULTS}", "", True),
        (f"{TIMEOUTS} {FAULTS}", "--over under", True),
        (f"{TIMEOUTS} -L nodes=3", "--per nodes", None),
        (TIMEOUTS, "--worst", None),
        (FAULTS, "", None),
    ],
)
def test_json_begins_with_the_recommendation_if_there_is_one(tmp_path, axes, options, recommends):
    printed(tmp_path, f"{SWEEP} {axes} -n 20 -o s.db --json")
    done = run_command("top", "s.db", "--json", *options.split(), cwd=tmp_path)
    assert (json.loads(done.stdout)[0].get("recommended"), done.stderr) == (recommends, "")


@pytest.mark.slow
def test_two_formulas_with_one_name_stay_apart(tmp_path):
    sides = "paper -L strategy=a=low_ms+9*u,a=low_ms+99*u -L nodes=3,5 -n 50"
    assert "Use strategy = 'a=low_ms+99*u'," in printed(tmp_path, f"sweep {sides} -o s.db")
    assert "a=low_ms+99*u" in printed(tmp_path, f"compare {sides}")
    assert "over 2 groups" in words(printed(tmp_path, "compare s.db --by nodes"))


def test_the_first_timeout_of_a_cold_start_is_not_hidden_by_the_minimum_time(tmp_path):
    shown = printed(tmp_path, f"{SLOW_START} -L first_ms=50..100,150..300,250..500")
    assert "Use first_ms = 50..100, the fastest" in shown
    assert "ties with it" not in shown


@pytest.mark.slow
def test_a_winner_that_ties_with_a_faster_configuration_is_not_called_the_fastest(tmp_path):
    shown = words(printed(tmp_path, f"{SLOW_START} -L fast_forward_ms=4700,4800,4900"))
    assert "A faster configuration ties with it" in shown
    assert "the fastest" not in shown
