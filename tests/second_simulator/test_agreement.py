"""Compares the engine with the reference model, which shares no code with it.

Both simulate every scenario with fixed seeds. What the model says is stored; results.py
writes it. For each column, the means and the fractions of missing values must agree within 4.5
standard errors of the difference (from the pooled variance); constant columns must be equal. The
Kolmogorov-Smirnov distance of `election_ms` must be below its critical value at 1e-5. There are
some 2200 means, each with a false alarm rate of 1 in 150,000, and 160 distances, so a correct
engine would fail with one set of seeds in 60.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from pathlib import Path

import numpy as np
import pytest
from numpy.typing import NDArray

import raftfast
from raftfast import InputError, Scenario
from raftfast.statistics.columns import EXCLUDED_FROM_DIGEST
from .model import simulate
from .results import ALL, SEED, Summary, model_digest, simulated, stored
from .scenarios import CRASH, FOLLOWED, PRE_VOTE, Tables, lasting, staying

Values = NDArray[np.float64]
WIDTH = 4.5
KS_CRITICAL = math.sqrt(-math.log(1e-5 / 2) / 2)
ENGINE_TRIALS_MAX = {"compiled": 50_000, "python": 3_000}

MATRIX = "0,5,11\n6,0,9\n20,8,0\n"
SEPARATE_WRITES = {
    "process_ms": 1,
    "persist": {"candidate": 3, "term": 2, "vote": 4, "lead": 30},
}
# Nothing is random here: all timers expire together, and unequal latencies decide who wins.
DETERMINISTIC: dict[str, Tables] = {
    "one server": {"cluster": {"nodes": 1}},
    "one server, writes": {"cluster": {"nodes": 1}, "node": SEPARATE_WRITES, "stop": staying(100)},
    "one server, pre-vote, duration": {
        "cluster": {"nodes": 1}, "protocol": PRE_VOTE, "node": {"persist_ms": 7},
        "stop": lasting(333),
    },
    "pre-vote": {"protocol": PRE_VOTE},
    "pre-vote, writes, followed": {"protocol": PRE_VOTE, "node": SEPARATE_WRITES, "stop": FOLLOWED},
    "pre-vote, copies, duration": {
        "protocol": PRE_VOTE, "node": {"process_ms": 2, "persist_ms": 5},
        "network": {"duplicate": 1.0, "ordered": True}, "stop": lasting(500),
    },
    "one way blocked, stable": {
        "protocol": PRE_VOTE, "stop": staying(120),
        "network": {"link": [{"from": 0, "to": 2, "one_way": True, "loss": 1.0}]},
    },
    "no majority": {"cluster": {"nodes": 3, "down": [0, 2]}, "stop": lasting(1234)},
    "all is lost": {"network": {"loss": 1.0}, "stop": {"on": "leader", "limit_ms": 450}},
    "asking again, all is lost": {
        "protocol": {"repoll_ms": 30, "check_quorum": True}, "network": {"loss": 1.0},
        "stop": lasting(450),
    },
    "waiting for all, one is down": {
        "cluster": {"down": [1]}, "stop": lasting(500),
        "protocol": {"pre_vote": "on", "wait_for": "all", "repoll_ms": 35, "sticky": "min"},
    },
    "check-quorum, one way blocked": {
        "protocol": {"pre_vote": "log", "check_quorum": True, "on_rejection": "follower"},
        "network": {"link": [{"from": [0, 1], "to": 2, "one_way": True, "loss": 1.0}]},
        "stop": lasting(700),
    },
    "priority, tie-break": {"protocol": {"priority": "tie-break"}, "stop": lasting(500)},
    "split for ever": {"stop": {"on": "leader", "limit_ms": 1001}},
}  # fmt: skip


def _deviation(
    sizes: tuple[int, int], means: tuple[float, float], deviations: tuple[float, float]
) -> float:
    """The difference of two means in standard errors; 0 if a sample is empty."""
    a, b = sizes
    if not a or not b:
        return 0.0
    difference = abs(means[0] - means[1])
    if difference <= 1e-9 * abs(means[1]):
        return 0.0
    within = (a * deviations[0] ** 2 + b * deviations[1] ** 2) / (a + b)
    error = math.sqrt((within + a * b * (difference / (a + b)) ** 2) * (1 / a + 1 / b))
    return difference / error


def _disagreements(model: Mapping[str, Summary], engine: dict[str, Values]) -> Iterator[str]:
    for name, expected in model.items():
        values = np.sort(engine[name][~np.isnan(engine[name])])
        counts = (expected.count, engine[name].size)
        shares = (expected.missing / counts[0], 1 - values.size / counts[1])
        spread = [math.sqrt(share * (1 - share)) for share in shares]
        z = _deviation(counts, shares, (spread[0], spread[1]))
        if z > WIDTH:
            yield f"{name}: fraction of missing values, {z:.1f} standard errors"
        sizes = (expected.count - expected.missing, values.size)
        if not all(sizes):
            continue
        means = (expected.mean, float(values.mean()))
        z = _deviation(sizes, means, (expected.deviation, float(values.std())))
        if z > WIDTH:
            yield f"{name}: {z:.1f} standard errors; model {means[0]:.6g}, engine {means[1]:.6g}"
        critical = KS_CRITICAL * math.sqrt(1 / sizes[0] + 1 / sizes[1])
        for time, until in expected.points:
            share = np.searchsorted(values, time, "right") / values.size
            distance = abs(share - until / sizes[0])
            if distance > critical:
                yield f"{name}: {distance:.4f} more or fewer within {time:.6g}, not {critical:.4f}"


def _samples(tables: Tables, trials: int) -> dict[str, Values]:
    # Unlike raftfast, the model begins with a cold start by default.
    start = {"kind": "cold-start", **tables.get("scenario", {})}
    scenario = Scenario.from_dict({**tables, "scenario": start})
    return dict(raftfast.run(scenario, trials=trials, seed=SEED, jobs=2).samples)


def _compare(model: Mapping[str, Summary], tables: Tables, trials: int) -> None:
    engine = _samples(tables, min(2 * trials, ENGINE_TRIALS_MAX[raftfast.backend]))
    # The model has no leases and no commits, and need not learn each new metric.
    assert model.keys() == (engine.keys() - {*EXCLUDED_FROM_DIGEST, "committed_ms"}) | {
        "longest_outage_ms"
    }
    assert list(_disagreements(model, engine)) == []


@pytest.fixture(scope="module")
def results() -> dict[str, dict[str, Summary]]:
    """What the model said, by scenario and column."""
    return {
        name: {column: Summary(*cells) for column, cells in columns.items()}
        for name, columns in stored()["results"].items()
    }


def test_the_stored_results_match_the_reference_model() -> None:
    assert stored()["model"] == model_digest(), "run this: python -m tests.second_simulator.results"


@pytest.mark.sampled
@pytest.mark.filterwarnings("ignore:followers can time out")
@pytest.mark.parametrize("name", ALL)
def test_both_simulators_give_the_same_distributions(
    results: dict[str, dict[str, Summary]], name: str
) -> None:
    trials, tables = ALL[name]
    _compare(results[name], tables, trials)


@pytest.mark.slow
def test_a_slower_engine_would_disagree() -> None:
    slower = {"timeouts": {"election_ms": [165, 330]}}
    found = _disagreements(simulated({}, 1000), _samples(slower, 2000))
    text = "\n".join(line for line in found if line.startswith("election_ms"))
    assert "standard errors" in text and "more or fewer within" in text


@pytest.mark.slow
@pytest.mark.parametrize("key", ["matrix_ms", "matrix_rtt_ms"])
def test_both_simulators_read_a_matrix_the_same_way(key: str, tmp_path: Path) -> None:
    path = tmp_path / "regions.csv"
    path.write_text(MATRIX, "utf-8")
    tables = {
        "cluster": {"nodes": 3},
        "timeouts": {"election_ms": [60, 90], "heartbeat_ms": 20},
        "scenario": CRASH,
        "network": {
            key: str(path),
            "loss": 0.2,
            "link": [
                {"from": 0, "to": 1, "loss": 0.0},
                {"from": 2, "to": [0, 1], "one_way": True, "latency_ms": {"normal": [10, 10]}},
            ],
        },
        "stop": lasting(500),
    }
    _compare(simulated(tables, 400), tables, 1000)


@pytest.mark.parametrize("name", DETERMINISTIC)
def test_both_simulators_agree_to_the_nanosecond(name: str, tmp_path: Path) -> None:
    path = tmp_path / "regions.csv"
    path.write_text(MATRIX, "utf-8")
    case = DETERMINISTIC[name]
    tables = {
        **case,
        "cluster": {"nodes": 3, **case.get("cluster", {})},
        "timeouts": {"election_ms": 100, "heartbeat_ms": 40},
    }
    if tables["cluster"]["nodes"] == 3:
        tables["network"] = {"matrix_ms": str(path), **case.get("network", {})}
    model = simulate(tables, 1, SEED)
    engine = _samples(tables, 2)
    for column, expected in model.items():
        np.testing.assert_array_equal(engine[column], expected * 2, err_msg=column)


@pytest.mark.parametrize(
    "tables",
    [
        {"timeouts": {"election_ms": [100, 200], "heartbeat_ms": 50, "tick_ms": 100}},
        {"timeouts": {"election_ms": [100, 150], "heartbeat_ms": 95}, "node": {"drift_ppm": 1e5}},
    ],
    ids=["a first tick", "a fast clock"],
)
def test_a_timer_that_could_expire_before_the_crash_is_rejected(tables: Tables) -> None:
    """With a leader crash, the shortest real timeout must be longer than `heartbeat_ms`.

    A timer of k ticks can expire after little more than k - 1 ticks, and a fast clock shortens it.
    """
    with pytest.raises(InputError, match="heartbeat_ms"):
        Scenario.from_dict({**tables, "scenario": CRASH})
