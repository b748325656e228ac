"""However a question is asked, the same scenario is simulated, or every way refuses it."""

import json
import random
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import pytest

import raftfast
from raftfast import InputError, Scenario, SweepResult
from raftfast._util.toml import inline
from raftfast.checks.baseline import identity
from raftfast.scenarios import builtin, preset
from raftfast.scenarios.named_strategies import named

from ..support.command import raftfast as command
from ..support.examples import seeds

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
            in_file["strategy"] = rng.choice([*named()])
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
        strategy = maybe([*named(), "low_ms + 50*u"])
        return cls(name, "cluster.toml" if in_file else None, under, strategy, keys)

    @property
    def start(self):
        return self.file or self.preset or "default"

    @property
    def arguments(self):
        return {"under": self.under, "strategy": self.strategy, **self.keys, "trials": TRIALS}

    def words(self, strategy="--strategy={}"):
        words = [self.start, f"-n{TRIALS}", *(f"-p{x}={inline(y)}" for x, y in self.keys.items())]
        words += [f"--scenario={self.under}"] if self.under else []
        return words + ([strategy.format(self.strategy)] if self.strategy else [])

    @property
    def table(self):
        start = {"file": self.file} if self.file else {"preset": self.start}
        return {**start, "under": self.under, "strategy": self.strategy, **self.keys}


def write(path, table, before="", after=""):
    lines = (f'"{key}" = {inline(value)}' for key, value in table.items() if value is not None)
    Path(path).write_text("\n".join([before, *lines, after]), encoding="utf-8")
    return path


def shell(*words):
    done = command(*words, "-j1", "--json", cwd=Path.cwd())
    if done.returncode == InputError.exit_code:
        raise InputError(done.stderr)
    return json.loads(done.stdout)


def of_run(result):
    return {"scenario": identity(result.scenario), "digest": result.digest}


def run_in_shell(*words):
    summary = shell("run", *words)
    scenario = identity(Scenario.from_dict(summary["scenario"]))
    return {"scenario": scenario, "digest": summary["digest"]}


def of_trace(trace):
    return {"scenario": identity(trace.scenario), "outcome": trace.outcome}


def stored_point(ask):
    Path("r.db").unlink(missing_ok=True)
    ask()
    with SweepResult.open("r.db") as points:
        return {"scenario": identity(points.scenario(0)), "digest": points["digest"][0]}


def sweep_in_shell(*words):
    return stored_point(partial(shell, "sweep", *words, "-or.db", "--executor=threads"))


def sweep_in_python(start, **arguments):
    ask = partial(raftfast.sweep, start, "r.db", executor="threads", jobs=1, **arguments)
    return stored_point(lambda: ask().close())


def saved(ask, *words, **arguments):
    Path("b.json").unlink(missing_ok=True)
    ask(*words, **arguments)
    (record,) = json.loads(Path("b.json").read_bytes())["scenarios"].values()
    return {"scenario": record["scenario"], "digest": record["digest"]}


def ways(q):
    """Each function returns what it can show of the scenario, the digest and the first trial."""
    top, axis = f"trials = {TRIALS}", f'[sweep]\n"{AXIS}" = [0]'
    sweep_file = write("sweep.toml", q.table, f"{top}\n[base]", axis)
    plain_sweep = write("plain.toml", dict([*q.table.items()][:1]), "[base]", axis)
    check_file = write("check.toml", q.table, f'{top}\n[[scenario]]\nname = "x"')
    check_in_shell = partial(saved, shell, "check", "--save=b.json")
    return {
        "run": lambda: run_in_shell(*q.words()),
        "run -p strategy": lambda: run_in_shell(*q.words("-pstrategy={}")),
        "run()": lambda: of_run(raftfast.run(q.start, **q.arguments)),
        "trace": lambda: {"outcome": shell("trace", *q.words(), "--trial=0")["outcome"]},
        "trace()": lambda: of_trace(raftfast.trace(q.start, **q.arguments)),
        "compare": lambda: {
            "digest": shell("compare", *q.words(), f"-L{AXIS}=0,0.1")["sides"][0]["digest"]
        },
        "compare()": lambda: of_run(
            raftfast.compare(*[q.start] * 2, **q.arguments).sides[0].result
        ),
        "sweep": lambda: sweep_in_shell(*q.words(), f"-L{AXIS}=0"),
        "sweep -L strategy": lambda: sweep_in_shell(*q.words("-Lstrategy={}"), f"-L{AXIS}=0"),
        "sweep of fields": lambda: sweep_in_python(
            q.start,
            vary={AXIS: [0], **{x: [q.keys[x]] for x in FIELDS if x in q.keys}},
            **{x: value for x, value in q.arguments.items() if x not in FIELDS},
        ),
        "sweep FILE": lambda: sweep_in_shell(sweep_file),
        "sweep()": lambda: sweep_in_python(q.start, vary={AXIS: [0]}, **q.arguments),
        "sweep(FILE)": lambda: sweep_in_python(plain_sweep, **q.arguments),
        "check": lambda: check_in_shell(*q.words()),
        "check FILE": lambda: check_in_shell(check_file),
        "check()": lambda: saved(raftfast.check, q.start, save="b.json", **q.arguments),
    }


@pytest.mark.sampled
@pytest.mark.parametrize("seed", seeds(20))
def test_all_entry_points_simulate_the_same_experiment(seed, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    question = Question.drawn(random.Random(seed))
    agreed, refusals, every = {}, {}, ways(question)
    for name, ask in every.items():
        try:
            answer = ask()
        except InputError as error:
            refusals[name] = str(error)
        else:
            for part, value in answer.items():
                assert value == agreed.setdefault(part, value), (name, question)
    assert len(refusals) in (0, len(every)), (question, refusals)
