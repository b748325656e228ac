"""The stability checks of a sweep whose slow writes come near its timeouts."""

import math
import re

import pytest

import raftfast
from raftfast.runs.long_run.evidence import Effort
from raftfast.runs.long_run.judge import ClusterJudge
from raftfast.runs.long_run.stalls import assumed_stalls
from raftfast.sweeps.analysis.verification import questions
from raftfast.sweeps.point_judge import PointJudge
from tests.conftest import HAS_COMPILED
from tests.support.invented_sweeps import STABLE, rated, script_checks

BUSY_DISK = {"writes_per_s": 500, "persist_ms": {"p50": 10, "p99": 200, "max": 1000}}
CLUSTER = {"kind": "leader-crash", "heartbeat_ms": 100, "nodes": 3, "trials": 50, **BUSY_DISK}


@pytest.fixture(autouse=True)
def _judged_by_trials(monkeypatch):
    """As with `stop.on = "committed"`, the slow writes then decide only about stability."""
    monkeypatch.setattr("raftfast.runs.long_run.own_faults.begins_with_crash", lambda _: False)


@pytest.mark.slow
@pytest.mark.skipif(not HAS_COMPILED, reason="simulates years")
def test_a_winner_is_measured_precisely_although_the_other_checks_pass(monkeypatch):
    real = PointJudge.measure

    def measure(judge, point, effort, *arguments):
        return STABLE if effort == Effort.GLANCE else real(judge, point, effort, *arguments)

    monkeypatch.setattr(PointJudge, "measure", measure)
    with raftfast.sweep(
        vary={"election_ms": ["1000..2000", "1500..3000"]}, jobs=1, **CLUSTER
    ) as result:
        recommendation = result.recommend()
    assert recommendation.winner == 1
    assert 15 < recommendation.stability.unstable[0].evidence.rate.value < 60


@pytest.mark.slow
@pytest.mark.skipif(not HAS_COMPILED, reason="simulates years")
@pytest.mark.parametrize("seed", [2, 5])
def test_a_rough_sample_without_elections_does_not_clear_a_busy_disk(seed):
    cluster = raftfast.Scenario.of(None, election_ms="1000..2000", seed=seed, **CLUSTER)
    assert (
        not ClusterJudge(
            cluster, 1, Effort.SETTLED, stalls=assumed_stalls(cluster), screens_leaders=True
        )
        .measure()
        .meets(1)
    )


@pytest.mark.parametrize("failing", [Effort.GLANCE, Effort.SETTLED])
@pytest.mark.parametrize("rates", [{1: 50, 20: 5}, {1: 5, 20: 50}], ids=["near", "far"])
def test_a_rejected_row_has_its_worst_condition(failing, rates, monkeypatch):
    def check(cluster, effort):
        return rated(rates[cluster.network.latency_ms.parameters[0]] if effort == failing else 0)

    script_checks(monkeypatch, check)
    monkeypatch.setattr(questions, "RARE_RATE", math.inf)  # No real measurement replaces a rate.
    vary = {"election_ms": ["500..1000", "600..1200"], "latency_ms": list(rates)}
    with raftfast.sweep(vary=vary, **CLUSTER) as result:
        flaws = result.recommend().stability.unstable.values()
    assert [flaw.evidence.rate.value for flaw in flaws] == [50, 50]


@pytest.mark.slow
def test_a_row_has_a_brief_reason_if_the_whole_one_does_not_fit(monkeypatch):
    def check(cluster, _):
        return rated(50.0 if cluster.timeouts.scale == 1 else 0.0)

    script_checks(monkeypatch, check)
    monkeypatch.setattr(questions, "RARE_RATE", math.inf)  # No real measurement replaces a rate.
    vary = {"scale": [1, 2], "nodes": [3, 5, 9], "latency_ms": [1.25, 22.5]}
    with raftfast.sweep("paper", vary=vary, trials=20) as result:
        text = " ".join(str(result.recommend()).split())
    assert text.count(" x ") == text.count("unstable: ~50 a month") == 1


def test_only_the_riskiest_conditions_of_a_rejected_row_are_repeated(monkeypatch):
    repeated = []

    def check(cluster, effort):
        if effort == Effort.COUNT:
            repeated.append(cluster.timeouts.scale)
        return rated(100 + 1000 * cluster.network.loss, effort)

    script_checks(monkeypatch, check)
    monkeypatch.setattr(questions, "_COUNTED_MAX", 2)
    vary = {"scale": [1, 2], "nodes": [3, 5], "latency_ms": [1, 9], "loss": [0, 0.1]}
    with raftfast.sweep("paper", vary=vary, trials=20) as result:
        flaws = result.recommend().stability.unstable.values()
    assert len(repeated) == 2
    assert rated(200) in [flaw.evidence for flaw in flaws]


@pytest.mark.slow
def test_a_row_that_misses_a_constraint_says_so_in_a_narrow_table(rough_rates):
    vary = {"scale": [1, 3], "nodes": [3, 5], "latency_ms": [1, 25]}
    with raftfast.sweep("paper", vary=vary, stalls=(1, 300), trials=20) as result:
        text = " ".join(str(result.recommend()).split())
    assert re.search(r" x 1 \d\d .* too many needless elections > 3 ", text)
