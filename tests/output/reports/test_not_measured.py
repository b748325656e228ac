"""A running cluster with aten and rare polls is not measured, and the reports say so."""

import pytest

import raftfast
from raftfast import RunError, Scenario
from raftfast.runs.long_run.trials import LongTrials
from raftfast.scenarios.diagnostics.running_cluster import has_long_run
from tests.conftest import HAS_COMPILED

pytestmark = [
    pytest.mark.skipif(not HAS_COMPILED, reason="aten needs thousands of heartbeats"),
    pytest.mark.usefixtures("rough_rates"),
    pytest.mark.filterwarnings("ignore::raftfast.errors.Notice"),
]

ATEN = Scenario.of("rabbitmq-ra", nodes=3, detector="aten", trials=20)
POLLED = ATEN.replace(poll_ms=1000)
STALLS = (0.01, 2000)
REASON = 'with detector = "aten" and a poll_ms above heartbeat_ms is not measured'
PRESET_NOTE = "RabbitMQ takes seconds"


def words(result):
    return " ".join(str(result).split())


def test_only_aten_with_polls_above_the_heartbeat_interval_is_refused():
    for scenario in (ATEN, ATEN.replace(poll_ms=10), POLLED.replace(detector="phi")):
        assert has_long_run(scenario.timeouts)
    with pytest.raises(RunError, match=REASON):
        LongTrials(ATEN.replace(poll_ms=[5, 11]), [])


def test_a_run_keeps_its_trials_and_notes():
    result = raftfast.run(POLLED, stalls=STALLS)
    assert result.expectation is None
    assert REASON in words(result) and PRESET_NOTE in words(result)
    assert REASON not in words(raftfast.run(POLLED))


@pytest.mark.slow
@pytest.mark.parametrize(("detector", "measured"), [("none", ["other"]), ("aten", [])])
def test_a_comparison_measures_the_other_sides(detector, measured):
    other = ATEN.replace(poll_ms=20, detector=detector)
    compared = raftfast.compare(POLLED, other, names=["polled", "other"], stalls=STALLS)
    assert [price.name for price in compared.prices] == measured
    assert compared.to_dict()["not_measured"].keys() == {"polled", "other"} - set(measured)
    text = words(compared)
    assert text.count(REASON) == 1 and PRESET_NOTE in text
    assert "beaten" not in text and "time limit" not in text
    assert ("polled not measured" in text) == bool(measured)


@pytest.mark.slow
@pytest.mark.parametrize("stalls", [None, STALLS])
def test_a_sweep_neither_rejects_nor_recommends_the_point(stalls):
    vary = {"detector": ["aten", "none"]}
    with raftfast.sweep(ATEN, vary=vary, poll_ms=20, stalls=stalls) as points:
        recommendation = points.recommend()
        text = words(recommendation)
        rows = recommendation.rows()
    assert [(row["recommended"], row["qualifies"]) for row in rows] == [(True, True), (False, None)]
    assert text.count(REASON) == 1 and PRESET_NOTE in text
    assert text.count("not measured") == 2
    assert not any(word in text for word in ("rejected", "failed", "not qualify", " x "))


@pytest.mark.parametrize("stalls", [None, STALLS])
def test_a_sweep_without_any_measured_point_recommends_nothing(stalls):
    with raftfast.sweep(ATEN, vary={"poll_ms": [1000, 5000]}, stalls=stalls) as points:
        assert points.recommend().setting is None
        assert words(points).count(REASON) == 1


@pytest.mark.slow
def test_the_wrong_rate_of_an_earlier_release_is_not_shown(monkeypatch):
    monkeypatch.setattr("raftfast.runs.long_run.rests.has_long_run", lambda timeouts: True)
    vary = {"detector": ["aten", "none"]}
    with raftfast.sweep(ATEN, vary=vary, poll_ms=100, stalls=STALLS) as points:
        assert points["needless_per_month"][0] > 0
        assert points.recommend().rows()[1]["needless_per_month"] is None
