"""Named strategies: with every preset, in every command, and beside each other."""

import csv
import io
import json
import re

import pytest
from hypothesis import given, settings, strategies as st

import raftfast
from raftfast import InputError, Scenario
from raftfast.output.reports import metrics
from raftfast.output.reports.compare.report import ComparisonReport
from raftfast.output.reports.compare.side_tables import SideTables
from raftfast.output.reports.document import Medium
from raftfast.scenarios import preset
from raftfast.scenarios.strategies.named_strategies import all_strategies
from tests.support.command import raftfast as command
from tests.support.examples import examples


def json_of(*arguments, **how):
    done = command(*arguments, "--format", "json", **how)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


@pytest.mark.sampled
@pytest.mark.parametrize("name", preset.names())
@pytest.mark.parametrize(
    "chosen",
    [slice(2), pytest.param(slice(2, None), marks=pytest.mark.slow)],
    ids=["two", "others"],
)
def test_every_strategy_runs_with_every_preset_and_says_what_it_changes(name, chosen):
    original, turn = Scenario.preset(name), 2 * preset.names().index(name) % len(all_strategies())
    for strategy in ([*all_strategies()][turn:] + [*all_strategies()][:turn])[chosen]:
        scenario = original.with_strategy(strategy)
        result = raftfast.run(scenario, 3, jobs=1)
        assert (result.strategy, result.violations) == (strategy, 0)
        assert Scenario.from_dict(scenario.to_dict()) == scenario
        for key in ("timer", "tick_ms", "election_ms", "backoff", "first_ms"):
            is_changed = getattr(scenario.timeouts, key) != getattr(original.timeouts, key)
            assert is_changed == (f"timeouts.{key} = " in (scenario.strategy_note or ""))


@pytest.mark.slow
@pytest.mark.parametrize("name", ["paper", "etcd-3.5", "consul"])
def test_all_strategies_differ_and_scale_with_the_preset(name):
    rough = Scenario.preset(name, ["network.loss=0.4", "network.transport=datagram"])
    rough = rough.replace(**{"cluster.log": "distinct"})
    results = {x: raftfast.run(rough, 200, strategy=x) for x in all_strategies()}
    assert len({result.digest for result in results.values()}) == len(all_strategies())
    high_ms = rough.timeouts.election_ms[1]
    for strategy, result in results.items():
        assert result.samples["detect_ms"].mean() < 8 * high_ms, strategy


def test_the_backoff_counts_campaigns_that_began_with_a_pre_vote():
    lost = set()

    class Watching:
        def timeout_ms(self, draw):
            lost.add(draw.lost)
            return draw.uniform_ms

    keys = {"preset": "etcd-3.5", "network.loss": 0.5, "network.transport": "datagram"}
    raftfast.run(keys, 200, strategy=Watching())
    assert {0, 1, 2} <= lost


def test_a_higher_layer_replaces_the_strategy_of_a_lower_layer():
    original = Scenario.from_dict(
        {"timeouts": {"formula": "factor*low_ms", "parameters": {"factor": 9}}}
    )
    backoff = original.with_strategy("exponential-backoff")
    assert dict(backoff.timeouts.parameters) == {"cap": 15, "factor": 1.5}
    assert (
        backoff.replace(**{"timeouts.parameters.factor": 3}).value("timeouts.parameters.factor")
        == 3
    )
    assert original.with_strategy("uniform").timeouts.formula is None
    assert backoff.replace(**{"timeouts.formula": "high_ms"}).strategy == "high_ms"
    assert (
        Scenario.preset("consul", ["strategy=slots", "timeouts.timer=poll"]).timeouts.timer
        == "poll"
    )
    tuned = Scenario.preset("etcd-3.5", ["strategy=dynatune", "heartbeat-interval=50"]).timeouts
    assert (tuned.tick_ms, tuned.heartbeat_ms) == (0, 50)
    with pytest.raises(InputError, match=r"cannot be combined with timeouts\.formula"):
        Scenario.from_dict({"strategy": "slots", "timeouts.formula": "low_ms"})


def test_a_detector_replaces_the_ticks_of_a_preset():
    options = "-L", "timeouts.detector=none,dynatune", "-p", "network.latency_ms=50", "-n200"
    row = json_of("compare", "etcd-3.5", *options, "--metrics", "detect_ms.mean")["comparisons"][0]
    assert row["metric"] == "detect_ms.mean"
    assert row["ratio"] < 0.2
    assert "timeouts.tick_ms = 0 instead of 100" in command("compare", "etcd-3.5", *options).stdout


def test_a_timer_that_ignores_heartbeats_gets_a_note():
    assert (
        "timeouts.timer=redraw" in Scenario.preset("consul").with_strategy("low_ms").strategy_note
    )


@pytest.mark.slow
@pytest.mark.parametrize("strategy", ["slots", "low_ms + max(20*server, 9*u)", "mine.py:Slots"])
def test_every_command_simulates_a_named_strategy_identically(tmp_path, monkeypatch, strategy):
    (tmp_path / "mine.py").write_text(
        "class Slots:\n    def timeout_ms(self, draw):\n"
        "        return draw.low_ms + 99*draw.server",
        "utf-8",
    )
    (tmp_path / "raftfast.toml").write_text(
        '[[scenario]]\nname = "a"\npreset = "etcd-3.5"', "utf-8"
    )
    common, here = ("--strategy", strategy, "-n", "30", "-j1"), {"cwd": tmp_path}
    system = "--preset", "etcd-3.5"
    run = json_of("run", *system, *common, **here)
    assert run["strategy"] == strategy
    assert run["digest"] != json_of("run", *system, "-n30")["digest"]
    original, side = json_of("compare", "etcd-3.5", *common, **here)["sides"]
    assert (original["name"], side["strategy"], side["digest"]) == (
        "etcd-3.5",
        strategy,
        run["digest"],
    )
    for varied in (
        (*common, "-Lcluster.nodes=5,3"),
        (f"-Lstrategy={strategy},uniform", *common[2:]),
    ):
        table = command("sweep", *system, *varied, "--format", "csv", **here).stdout
        assert next(csv.DictReader(io.StringIO(table)))["digest"] == run["digest"]
    slowest = json_of("trace", *system, "--trial", "worst", *common, **here)["outcome"]
    assert slowest["election_ms"] == run["metrics"]["election_ms"]["max"]
    assert command("check", "--save", "b.json", *common, **here).returncode == 0
    assert (
        json.loads((tmp_path / "b.json").read_text("utf-8"))["scenarios"]["a"]["digest"]
        == run["digest"]
    )
    assert "Nothing changed" in command("check", "--against", "b.json", *common, **here).stdout
    assert command("check", "--against", "b.json", "-n30", **here).returncode == 4


@pytest.mark.slow
def test_a_strategy_that_elects_no_leader_is_ranked_last():
    text = command(
        "compare", "paper", "--strategy", "all", "-n50", "--metrics", "election_ms.mean"
    ).stdout
    rows = re.findall(r"^([a-z-]+) +[*~]?(\d+\.\d|> \d+)(?: |$)", text, re.MULTILINE)
    assert {name for name, _ in rows} == {*all_strategies()}
    means = [float(mean) for _, mean in rows[:-1]]
    assert (means, rows[-1]) == (sorted(means), ("fixed", "> 60000"))


def test_a_scenario_with_a_formula_is_compared_with_the_strategies():
    options = (
        "-p",
        "timeouts.formula=low_ms+20*server",
        "--strategy",
        "slots",
        "--strategy",
        "uniform",
    )
    sides = json_of("compare", "paper", *options, "-n9")["sides"]
    assert [side["strategy"] for side in sides] == ["low_ms+20*server", "slots", "uniform"]


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
def test_a_strategy_without_leaders_is_dominated_when_leaders_stall():
    stalls = "--stalls", "1/day", "--stall-ms", "100..400", "-n5", "-p", "stop.limit_ms=1000"
    done = command("compare", "paper", "--strategy", "fixed", *stalls, "--progress", "plain")
    assert re.search(r"^fixed +never +beaten$", done.stdout, re.MULTILINE)
    assert "480 simulated crashes" in done.stderr


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("run --strategy slot", '--strategy: value "slot": unknown strategy; did you mean slots?'),
        ("run --strategy low_ms+", '--strategy: value "low_ms+": at character 8: invalid syntax'),
        ("run --strategy a.toml", "is a scenario file"),
        ("run --strategy slots -p strategy=uniform", "cannot be combined with -p strategy"),
        ("sweep --strategy slots -L strategy=uniform,fixed", "the key varies"),
        ("compare --strategy uniform --strategy nope", "unknown strategy; use uniform, fixed,"),
        ("live --strategy slots", "not supported on the real clock"),
    ],
)
def test_invalid_uses_of_a_strategy_are_rejected_in_one_line(options, message):
    done = command(*options.split())
    assert (done.returncode, done.stderr.count("\n")) == (2, 1)
    assert message in done.stderr


@pytest.mark.slow
def test_named_strategies_are_listed_first_and_beside_older_names():
    assert command("strategies").stdout.split()[5] == "uniform"
    both = json_of("strategies", "fixed")
    assert (both["named"][0]["name"], both["strategies"][0]["key"]) == ("fixed", "timeouts.timer")
    for name, strategy in all_strategies().items():
        assert strategy.source.split()[0] in command("strategies", name).stdout


VARIANTS = [
    {},
    {"timeouts.timer": "keep"},
    {"timeouts.timer": "fixed"},
    {"network.loss": 0.6},
    {"network.loss": 1},
    {"strategy": "slots"},
    {"protocol.pre_vote": "on"},
    {"cluster.nodes": 1},
]


def of_run(result, summary, metric):
    """The value that `run` gives; without censored trials, a restricted mean is the mean."""
    name, _, statistic = metric.partition(".")
    if statistic == "restricted_mean" and (name == "unavailable_ms" or not name.endswith("_ms")):
        # This is the total up to the limit. The summary has a Kaplan-Meier estimate beyond it.
        return result.samples[name].mean()
    if name == "rate":
        return summary["rates"][statistic]["value"]
    entry = summary["metrics"][name]
    is_mean = statistic == "restricted_mean" and entry.get(statistic) is None
    return entry["mean" if is_mean else statistic]


@pytest.mark.slow
@settings(max_examples=examples(10))
@given(
    st.lists(st.sampled_from(VARIANTS), min_size=2, max_size=4),
    st.sampled_from(
        [{}, {"stop.on": "followed"}, {"stop.on": "duration", "stop.duration_ms": 900}]
    ),
    st.sampled_from([(), ("all",), ("messages", "rate")]),
)
def test_every_cell_of_a_comparison_is_the_value_of_its_run_or_empty(variants, common, asked):
    results = {
        f"v{i}": raftfast.run({"stop.limit_ms": 900, **common, **keys}, 40)
        for i, keys in enumerate(variants)
    }
    summaries = {name: (result, result.summary()) for name, result in results.items()}
    report = ComparisonReport(raftfast.compare(*results.values(), names=[*results], metrics=asked))
    header, lines = report.csv()
    for row in (*report.json()["comparisons"], *(dict(zip(header, x, strict=True)) for x in lines)):
        for name, cell in (("v0", row["reference"]), (row["name"], row["value"])):
            is_of_running_cluster = re.match(r"failover|\w+_per_month", row["metric"])
            is_of_one_run = (
                not is_of_running_cluster and row["metric"] not in metrics.PAIRWISE_METRICS
            )
            if cell is not None and is_of_one_run:
                expected = of_run(*summaries[name], row["metric"])
                assert float(cell) == pytest.approx(expected), (name, row["metric"])
    table = SideTables(report.summary, report.compared.pairs, Medium.terminal(80)).values()[0]
    for name, *cells in table.rows:
        for metric, cell in zip(
            report.summary.sides(report.compared.pairs).metrics, cells, strict=True
        ):
            if cell.startswith(">"):  # Censored trials leave only a lower bound.
                assert of_run(*summaries[name], metric) is None
            elif cell != "-":
                assert cell.lstrip("*~") == metrics.value(metric, of_run(*summaries[name], metric))
            assert cell[0] not in "*~" or results[name].censored < 40


def test_phi_accrual_outlasts_a_long_backlog_of_heartbeats():
    pause = {"do": "pause", "who": "follower", "at_ms": 0, "for_ms": 20_000}
    keys = {"kind": "steady", "duration": 21_000, "scenario.event": [pause]}
    scenario = Scenario.of("etcd", strategy="phi-accrual", **keys)
    assert raftfast.run(scenario, 2)["leader_changes"].max() == 0
