"""A short name gives the same output as the full name, in every command and function."""

import re
import shlex
import tomllib

import pytest

import raftfast as api
from raftfast.comparisons.elections import CHANGED_RATE, INCIDENT_RATES
from raftfast.scenarios import preset
from raftfast.scenarios.keys.short_keys import full_key
from raftfast.scenarios.schema import KEYS
from raftfast.scenarios.systems import settings
from raftfast.statistics.histograms.rows import STORED_RATES
from raftfast.statistics.metric import full_metric
from tests.support.command import ROOT, raftfast

PINNED = tomllib.loads((ROOT / "tests/data/short_keys.toml").read_text("utf-8"))
FULL = {
    **PINNED,
    "etcd": "etcd-3.5",
    "p99": "election_ms.p99",
    "over_2s": "election_ms.over_2s",
    "mean": "unavailable_ms.mean",
    "multi_term": "rate.multi_term",
    "step": "timeouts.parameters.step",
    "share": "timeouts.parameters.share",
    "ratio": "timeouts.election_ms.ratio",
    "low": "timeouts.election_ms.low",
}
FILES = {
    "one.toml": 'preset = "@etcd"\n@nodes = 3\n@latency.uniform = [1, 9]\n@election.low = 900',
    "many.toml": """
        trials = 4
        base = { preset = "@etcd", @heartbeat = 200, under = "rolling-restart" }
        sweep = { @nodes = [3, 5] }
        zip = [{ @latency = [1, 2], preset = ["@etcd", "consul"] }]
        exclude = [{ @nodes = 3, preset = "@etcd" }]
        point = [{ @nodes = 7 }]
        sample = { points = 2, keys = { @loss = { low = 0, high = 0.01 } } }
        adaptive = { metric = "@mean", max_trials = 8 }""",
    "check.toml": """
        thresholds = { @mean = "<= 1" }
        scenario = [{ name = "a", preset = "@etcd", @nodes = 3, under = "rolling-restart" }]""",
    "times.toml": '[measured.thresholds]\n@over_2s = "<= 50%"',
    "a.csv": "election_ms\n" + "\n".join(map(str, range(1900, 2100))),
    "b.csv": "election_ms\n" + "\n".join(map(str, range(1950, 2150))),
}
SWEEP = "sweep @etcd -L @nodes=3,5 -L @latency=1,9 -P @election.low=900..1000:100 -n 200 -o s.db"
SLOW = pytest.mark.slow


def outputs(folder, commands, spell):
    def spelled(text):
        return re.sub(r"@(\w+)", lambda match: spell(match[1]), text)

    folder.mkdir()
    for name, text in FILES.items():
        (folder / name).write_text(spelled(text), "utf-8")
    for command in commands.split("; "):
        form = "--format=md" if command.startswith("check") else "--json"  # JSON has timings.
        done = raftfast(*shlex.split(spelled(command)), form, cwd=folder)
        assert done.returncode in (0, 3), done.stderr
    return re.sub(r'"\w+_s": ?[\d.e+-]+', "", done.stdout)


@pytest.mark.slow
@pytest.mark.parametrize(
    "commands",
    [
        "run @etcd -p @latency.uniform=[1,2] -p @latency.plus=1 --metrics @over_2s -n 50",
        "run one.toml --preset @etcd -p @pre_vote=false -n 50",
        "trace one.toml --trial 0 -p @candidate=[900,1000]",
        "presets @etcd",
        "run -p @step=5 --strategy 'low_ms + step*server' -n 50",
        "compare -L @share=0.1,0.3 -p strategy=slots -n 50",
        "sweep -P @step=5..6 --strategy 'low_ms + step*server' -n 50 -o s.db; top s.db --per @step",
        "compare paper @etcd --reference @etcd --metrics @p99,@multi_term -n 50",
        "compare -L preset=paper,@etcd --reference @etcd -n 50",
        "compare -L @loss=.1,0 --reference @loss=0 --scenario rolling-restart --metrics @mean -n9",
        "compare a.csv b.csv --metrics @over_2s",
        "history a.csv b.csv --metrics @over_2s",
        pytest.param("check check.toml -n 20", marks=SLOW),
        "check times.toml --measured b.csv",
        "sweep many.toml -n 4 -o s.db; top s.db --by @mean",
        f"{SWEEP}; top s.db --by @p99 --per @latency,@low --where '@nodes=3 and @over_2s<50%'",
        f"{SWEEP}; top s.db --frontier @multi_term -c @over_2s",
        f"{SWEEP}; export s.db -c @nodes,@p99 --where '@election.high<1.9s'",
        f"{SWEEP}; compare s.db --by @nodes --metrics @p99",
        pytest.param(f"{SWEEP}; top s.db --plot s.svg --x @low --facet @nodes", marks=SLOW),
        pytest.param("tune @etcd --stalls 1/day --stall-ms 1s -p @lease=patroni", marks=SLOW),
        pytest.param(
            "rank @etcd --strategy uniform_ms+step -P @step=1..2 -P @ratio=2..3 --no-verify -n200",
            marks=SLOW,
        ),
    ],
)
def test_short_and_full_names_give_the_same_output(tmp_path, rough_rates, commands):
    short = outputs(tmp_path / "short", commands, str)
    assert short == outputs(tmp_path / "full", commands, FULL.__getitem__)


def test_no_new_key_or_setting_takes_a_short_name_away():
    assert {name: settings.whole_key(name) for name in PINNED} == PINNED
    assert KEYS.keys() - PINNED.values() == {"name", "seed", "trials", "timeouts.strategy"}
    assert all(full_key(name) == name for name in settings.known())
    assert preset.SHORT_NAMES.keys().isdisjoint(preset.names())


def test_every_rate_has_a_short_name():
    for rate in (*(f"rate.{name}" for name in STORED_RATES), CHANGED_RATE, *INCIDENT_RATES):
        assert full_metric(rate.removeprefix("rate.")) == rate


@pytest.mark.parametrize(
    ("command", "message"),
    [
        ("run -p low=5", "is ambiguous; write timeouts.election_ms.low, timeouts.candidate_ms.low"),
        ("compare -L nodes=3,5 -L cluster.nodes=7,9", "cluster.nodes: given twice"),
        ("compare -L cluster.nodes=3,5 -p nodes=7", "cannot be combined with -p"),
        ("run etcd -p latncy=5", "did you mean network.latency_ms?"),
        ("run --servers 3 -p nodes=5", "cluster.nodes: is already set"),
    ],
)
def test_unclear_names_are_rejected(command, message):
    done = raftfast(*command.split())
    assert done.returncode == 2
    assert message in done.stderr


def test_a_file_takes_precedence_over_the_short_name_of_a_preset(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "etcd").write_text('name = "mine"', "utf-8")
    assert api.Scenario.of("etcd").name == "mine"
    assert raftfast("run", "etcd", "-n9", cwd=tmp_path).stdout.startswith("mine")


@pytest.mark.parametrize(
    ("text", "value"), [("0", 0), ("0.1s", 100), ("1..9", {"uniform": [1, 9]})]
)
def test_the_options_of_measure_work_in_simulations(text, value):
    done = raftfast("run", "--servers", "3", "--latency-ms", text, "-n9", "--json")
    assert api.run({"nodes": 3, "latency": value}, 9).digest in done.stdout


def test_python_takes_the_parameters_of_strategies():
    assert api.Scenario.of({"strategy": "slots", "share": 0.3}).parameters == {"share": 0.3}
    with_formula = api.Scenario.of(None).replace(strategy="low_ms + width*u", width=5)
    assert with_formula.replace(width=7).parameters == {"width": 7}


@pytest.mark.slow
def test_python_takes_short_names():
    scenario = api.Scenario.preset("etcd").replace(nodes=3, timeouts={"heartbeat": 200})
    assert (scenario.value("nodes"), scenario.timeouts.heartbeat_ms) == (3, 200)
    result = api.run(scenario.under("rolling-restart"), 20)
    assert result["mean.low"] == result["unavailable_ms.mean.low"] < result["mean"]
    assert "over_2s" in result.summary(["over_2s"])["metrics"]["unavailable_ms"]
    assert api.compare("paper", "etcd", reference="etcd", trials=50).reference == "etcd-3.5"
    with api.sweep({"trials": 50, "sweep": {"nodes": [3, 5]}}) as points:
        assert points["nodes"].tolist() == [3, 5]
        (row,) = points.rows(["p99"], "nodes=5")
        assert row == {"election_ms.p99": points["election_ms.p99"][1]}
