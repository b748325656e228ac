"""However a question is asked, the same scenario is simulated, or every way refuses it."""

import json
import random
import re
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import get_args, get_type_hints

import numpy as np
import pytest

import raftfast
from raftfast import InputError, Scenario, SweepResult
from raftfast._util.toml import inline
from raftfast.checks.baselines.record import identity
from raftfast.scenarios import preset
from raftfast.scenarios.faults import builtin
from raftfast.scenarios.schema import Stop
from raftfast.scenarios.strategies.named_strategies import all_strategies
from tests.support.command import raftfast as command
from tests.support.examples import seeds

pytestmark = pytest.mark.filterwarnings("ignore::raftfast.errors.Notice")

TRIALS = 2
VALUES = {
    "cluster.nodes": [2, 3, 7, 7],
    "cluster.down": [[1], [6]],
    "cluster.leader": [0, 2],
    "timeouts.election_ms": [3000, 3000, [3000, 9000]],
    "timeouts.election_ms.low": [4000],
    "timeouts.heartbeat_ms": [100, 1000],
    "timeouts.escape_ms": [1000],
    "timeouts.rank_ms": [1000],
    "timeouts.timer": ["keep", "redraw"],
    "timeouts.scale": [2],
    "protocol.pre_vote": ["on", "off"],
    "network.latency_ms": [7],
    "node.persist_ms": [3],
    "stop.duration_ms": [30_000],
}
EVENTS = [
    {"do": "pause", "who": "random", "at_ms": 10, "for_ms": 500},
    {"do": "crash", "who": 1, "every_ms": 5000, "for_ms": 100},
]
FIELDS = {
    "scenario.event[0].for_ms": [2000, "1..3s"],
    "event[0].do": ["isolate"],
    "event.at_ms": [0, [5, 50]],
    "event[1].every": ["2s"],
}
AXIS = "network.duplicate"
"""The key that sweeps and comparisons vary. Its first value, 0, changes nothing."""


@dataclass
class Question:
    preset: str | None
    file: str | None
    under: str | None
    strategy: str | None
    keys: dict

    @classmethod
    def drawn(cls, rng):
        def some_keys():
            return {x: rng.choice(VALUES[x]) for x in rng.sample([*VALUES], rng.randrange(4))}

        def maybe(choices):
            return rng.choice(choices) if rng.random() < 0.7 else None

        name, in_file, keys = maybe(preset.names()), some_keys(), some_keys()
        if name and (declared := Scenario.preset(name).settings) and rng.random() < 0.3:
            setting = rng.choice([*declared])
            keys[setting] = int(2 * declared[setting])
        if rng.random() < 0.2:
            in_file["strategy"] = rng.choice([*all_strategies()])
        has_events = rng.random() < 0.3
        if has_events:
            in_file["scenario.event"] = EVENTS[: rng.choice([1, 2])]
            field = rng.choice([*FIELDS])
            keys[field] = rng.choice(FIELDS[field])
        if in_file:
            write("cluster.toml", {"preset": name, **in_file})
        under = maybe(["leader-crash"] if has_events and rng.random() < 0.8 else builtin.names())
        # A trace of the whole fault would be huge in these cases.
        has_long_timeouts = any("election_ms" in key for key in (*keys, *in_file))
        if under in ("member-down", "slow-member") or (under and has_long_timeouts):
            keys["stop.duration_ms"] = 30_000
        strategy = maybe([*all_strategies(), "low_ms + 50*u"])
        return cls(name, "cluster.toml" if in_file else None, under, strategy, keys)

    @property
    def start(self):
        return self.file or self.preset or "default"

    @property
    def arguments(self):
        return {"under": self.under, "strategy": self.strategy, **self.keys, "trials": TRIALS}

    def argv(self, strategy="--strategy={}"):
        argv = [self.start, f"-n{TRIALS}", *(f"-p{x}={inline(y)}" for x, y in self.keys.items())]
        argv += [f"--scenario={self.under}"] if self.under else []
        return argv + ([strategy.format(self.strategy)] if self.strategy else [])

    @property
    def table(self):
        start = {"file": self.file} if self.file else {"preset": self.start}
        return {**start, "under": self.under, "strategy": self.strategy, **self.keys}


def write(path, table, before="", after=""):
    lines = (f'"{key}" = {inline(value)}' for key, value in table.items() if value is not None)
    Path(path).write_text("\n".join([before, *lines, after]), encoding="utf-8")
    return path


def shell(*argv):
    done = command(*argv, "-j1", "--json", cwd=Path.cwd())
    if done.returncode == InputError.exit_code:
        raise InputError(done.stderr)
    return json.loads(done.stdout)


def of_run(result):
    return {"scenario": identity(result.scenario), "digest": result.digest}


def run_in_shell(*argv):
    summary = shell("run", *argv)
    scenario = identity(Scenario.from_dict(summary["scenario"]))
    return {"scenario": scenario, "digest": summary["digest"]}


def of_trace(trace):
    return {"scenario": identity(trace.scenario), "outcome": trace.outcome}


def stored_point(ask):
    Path("r.db").unlink(missing_ok=True)
    ask()
    with SweepResult.open("r.db") as points:
        return {"scenario": identity(points.scenario(0)), "digest": points["digest"][0]}


def sweep_in_shell(*argv):
    return stored_point(partial(shell, "sweep", *argv, "-or.db", "--executor=threads"))


def sweep_in_python(start, **arguments):
    ask = partial(raftfast.sweep, start, "r.db", executor="threads", jobs=1, **arguments)
    return stored_point(lambda: ask().close())


def saved(ask, *argv, **arguments):
    Path("b.json").unlink(missing_ok=True)
    ask(*argv, **arguments)
    (record,) = json.loads(Path("b.json").read_bytes())["scenarios"].values()
    return {"scenario": record["scenario"], "digest": record["digest"]}


def ways(q):
    """Each function returns what it can show of the scenario, the digest and the first trial."""
    top, axis = f"trials = {TRIALS}", f'[sweep]\n"{AXIS}" = [0]'
    sweep_file = write("sweep.toml", q.table, f"{top}\n[base]", axis)
    bare_sweep = write("plain.toml", dict([*q.table.items()][:1]), "[base]", axis)
    check_file = write("check.toml", q.table, f'{top}\n[[scenario]]\nname = "x"')
    check_in_shell = partial(saved, shell, "check", "--save=b.json")
    return {
        "run": lambda: run_in_shell(*q.argv()),
        "run -p strategy": lambda: run_in_shell(*q.argv("-pstrategy={}")),
        "run()": lambda: of_run(raftfast.run(q.start, **q.arguments)),
        "trace": lambda: {"outcome": shell("trace", *q.argv(), "--trial=0")["outcome"]},
        "trace()": lambda: of_trace(raftfast.trace(q.start, **q.arguments)),
        "compare": lambda: {
            "digest": shell("compare", *q.argv(), f"-L{AXIS}=0,0.1")["sides"][0]["digest"]
        },
        "compare()": lambda: of_run(
            raftfast.compare(*[q.start] * 2, **q.arguments).sides[0].result
        ),
        "sweep": lambda: sweep_in_shell(*q.argv(), f"-L{AXIS}=0"),
        "sweep -L strategy": lambda: sweep_in_shell(*q.argv("-Lstrategy={}"), f"-L{AXIS}=0"),
        "sweep of fields": lambda: sweep_in_python(
            q.start,
            vary={AXIS: [0], **{x: [q.keys[x]] for x in FIELDS if x in q.keys}},
            **{x: value for x, value in q.arguments.items() if x not in FIELDS},
        ),
        "sweep FILE": lambda: sweep_in_shell(sweep_file),
        "sweep()": lambda: sweep_in_python(q.start, vary={AXIS: [0]}, **q.arguments),
        "sweep(FILE)": lambda: sweep_in_python(bare_sweep, **q.arguments),
        "check": lambda: check_in_shell(*q.argv()),
        "check FILE": lambda: check_in_shell(check_file),
        "check()": lambda: saved(raftfast.check, q.start, save="b.json", **q.arguments),
    }


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(4))
def test_all_entry_points_simulate_the_same_experiment(seed, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    question = Question.drawn(random.Random(seed))
    agreed, refusals, every = {}, {}, ways(question)
    for name, ask in every.items():
        try:
            result = ask()
        except InputError as error:
            refusals[name] = str(error)
        else:
            for part, value in result.items():
                assert value == agreed.setdefault(part, value), (name, question)
    assert len(refusals) in (0, len(every)), (question, refusals)


def run_command(*argv):
    done = command(*argv, cwd=Path.cwd())
    return done.returncode, " ".join(done.stdout.split())


@pytest.mark.slow
@pytest.mark.parametrize("rule", get_args(get_type_hints(Stop)["on"]))
def test_every_command_reports_a_tripled_primary_metric(
    rule, tmp_path, monkeypatch, untimed_checks
):
    monkeypatch.chdir(tmp_path)
    key, values = "timeouts.scale", (1, 3)
    keys = ["paper", "-n", "400", "-p", f"stop.on={rule}"]
    if rule == "duration":
        keys += ["--scenario", "site-loss"]
    fast, slow = ([*keys, "-p", f"{key}={value}"] for value in values)
    main_time = Scenario.of("paper", **{"stop.on": rule}).stop.main_time
    listed = f"{key}={values[0]},{values[1]}"

    _, text = run_command("compare", *keys, "-L", listed, "--format", "json")
    rows = json.loads(text)["comparisons"]
    assert any(x["metric"] == f"{main_time}.mean" and x["verdict"] == "higher" for x in rows)

    run_command("check", *fast, "--save", "fast.json")
    run_command("check", *slow, "--save", "slow.json")
    code, text = run_command("check", *slow, "--against", "fast.json", "--allow-changed")
    assert code == 3
    breached_rows = re.split("UNDECIDED|FAILED", text.partition("BREACHED")[2])[0]
    assert f"{main_time}.mean" in breached_rows
    assert "rose by" in run_command("history", "fast.json", "slow.json")[1]
    trends = raftfast.history("fast.json", "slow.json").trends
    assert f"{main_time}.mean" in [trend.metric for trend in trends if trend.steps]

    _, text = run_command("sweep", *keys, "-L", listed, "-o", "s.db")
    assert ("election time" if main_time == "election_ms" else main_time) in text
    best, worst = json.loads(run_command("top", "s.db", "--format", "json")[1])
    ranked_by = next(name for name in best if name.startswith(main_time))
    assert worst[ranked_by] > 2 * best[ranked_by]


@pytest.mark.sampled
@pytest.mark.parametrize("column", ["election_ms", "followed_ms", "committed_ms"])
def test_every_command_reports_a_tripled_measured_time(column, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    columns = ["election_ms", "followed_ms", "committed_ms"]
    times_ms = np.random.default_rng(1).uniform(1000, 1500, (20, 1)) + np.array([0, 10, 100])
    header = "# raftfast measure 0.7.0\n# fault: kill\n# write_ms: 100\n" + ",".join(columns)
    np.savetxt("fast.csv", times_ms, "%.1f", ",", header=header, comments="")
    times_ms[:, columns.index(column) :] *= 3
    np.savetxt("slow.csv", times_ms, "%.1f", ",", header=header, comments="")
    assert run_command("check", "--measured", "slow.csv", "--against", "fast.csv")[0] == 3
    assert "rose by" in run_command("history", "fast.csv", "slow.csv")[1]
    trends = raftfast.history("fast.csv", "slow.csv").trends
    assert f"{column}.p50" in [trend.metric for trend in trends if trend.steps]
    rows = raftfast.compare("fast.csv", "slow.csv").rows()
    assert any(x["metric"] == f"{column}.p50" and x["verdict"] == "higher" for x in rows)


@pytest.mark.slow
@pytest.mark.parametrize("rule", ["followed", "committed"])
def test_a_limit_on_a_time_that_the_baseline_lacks_is_unchecked(rule, tmp_path, untimed_checks):
    raftfast.check("etcd", trials=300, save=tmp_path / "b.json")
    keys = {"election-timeout": 3000, "stop.on": rule, "trials": 300}
    options = {"against": tmp_path / "b.json", "thresholds": {f"{rule}_ms.p99": "<= +10%"}}
    verdict = raftfast.check("etcd", allow_changed=True, **options, **keys)
    assert [x.status for x in verdict.results if x.metric.startswith(rule)] == ["unchecked"]
    assert "election_ms.mean" in [x.metric for x in verdict.breaches]


@pytest.mark.slow
@pytest.mark.parametrize("rule", ["leader", "committed"])
def test_a_failover_is_said_to_end_with_the_election(rule, tmp_path, monkeypatch, rough_rates):
    monkeypatch.chdir(tmp_path)
    keys = ["etcd", "-p", f"stop.on={rule}", "--stalls", "1/day", "--stall-ms", "200..2000"]
    varied = [*keys, "-L", "election-timeout=1000,2000", "-n", "100"]
    frontier = ["top", "s.db", "--by", "failover_ms", "--frontier", "needless_per_month"]
    ranking = ["rank", *keys, "--strategy", "uniform", "--fixed-parameters", "--no-verify"]
    for argv in ["sweep", *varied, "-o", "s.db"], frontier, ["compare", *varied], ranking:
        done = command(*argv, cwd=tmp_path)
        text = " ".join((done.stdout + done.stderr).split())
        assert done.returncode == 0
        assert ("ends with the election" in text) == (rule == "committed"), argv[0]
    run_command(*frontier, "--plot", "f.svg")
    plot = Path("f.svg").read_text("utf-8")
    assert "30 stalls a month" in plot
    assert "trials per point" not in plot
    assert "measured until" not in plot
