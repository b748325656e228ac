"""Margins follow the servers' timeouts, and only harmless clusters skip the full simulation."""

import pytest

from raftfast import InputError, RunError, Scenario
from raftfast.output.reports.sweep.confirming_runs import run_caveats
from raftfast.runs.long_run import spikes
from raftfast.runs.long_run.hazards import Hazards, find_hazards
from raftfast.runs.long_run.spikes import SpikeRun, confirming_run
from raftfast.runs.margins import margin_ms
from raftfast.runs.problems import as_subjects, assess
from raftfast.scenarios.strategies.named_strategies import all_strategies
from raftfast.sweeps.analysis.verification.stability import harshest_conditions

SPIKES = {"latency": {"mixture": [[0.99999, 2], [0.00001, 400]]}}
DISK = {"persist_ms": {"mixture": [[0.999, 1], [0.001, 400]]}, "writes_per_s": 1}
LOSS = {"loss": 0.01}


class Short:
    def timeout_ms(self, draw):
        return 150 + 150 * draw.u


SHORT_TIMEOUTS = [
    {"election": (150, 300)},
    {"timeouts.scale": 0.03},
    {"strategy": "150 + 150 * u"},
    pytest.param({"strategy": Short}, marks=pytest.mark.slow),
    {"timeouts.server": [{"id": 1, "election_ms": [150, 300]}]},
    {"detector": "ewma", "election": (5000, 5100)},
]


def cluster(**keys):
    return Scenario.of("paper", **{"election": (5000, 10000), "heartbeat": 50, "latency": 2} | keys)


@pytest.mark.parametrize("keys", SHORT_TIMEOUTS)
def test_every_way_to_set_a_timeout_gives_its_margin_and_hazards(keys):
    assert margin_ms(cluster(**keys)) == pytest.approx(100, rel=0.2)
    assert all(find_hazards(cluster(**keys, **SPIKES, **DISK, **LOSS)))
    assert not any(find_hazards(cluster(**keys)))


# These detectors' timeouts follow the latency, so the latency is never far below them.
@pytest.mark.parametrize("strategy", sorted(all_strategies().keys() - {"dynatune", "phi-accrual"}))
def test_a_latency_far_below_the_timeouts_is_no_spike(strategy):
    for latency in ((30, 60), (10, 300), SPIKES["latency"]):
        assert not find_hazards(cluster(strategy=strategy, latency=latency)).spikes


def test_a_sampled_margin_is_trusted_less():
    keys = {"election": (1200, 2400), **SPIKES}
    assert not find_hazards(cluster(strategy="slots", **keys)).spikes
    assert find_hazards(cluster(strategy="rotating-slots", **keys)).spikes


@pytest.mark.parametrize("third", [{"nodes": 2}, {"learners": [2]}, {"witnesses": [2]}])
def test_only_the_ranges_of_possible_candidates_count(third):
    ranges = [{"id": server, "election_ms": [1000, 1500]} for server in (0, 1)]
    keys = {"nodes": 3, "heartbeat": 200, "check_quorum": True, "timeouts.server": ranges}
    healthy = Scenario.of("paper", **keys | third)
    assert margin_ms(healthy) == 800
    assert assess(as_subjects({"": healthy})).failures == []
    with pytest.raises(InputError, match=r"shortest election timeout \(150\)"):
        Scenario.of("paper", **keys)


def test_a_server_with_a_short_range_also_has_a_short_quorum_window():
    keys = {"check_quorum": True, "check_quorum_factor": 0.5, **SHORT_TIMEOUTS[4]}
    assert margin_ms(cluster(**keys)) == 25


@pytest.mark.parametrize(
    ("strategy", "is_harmless"),
    [
        ("uniform", True),
        ("3000 + 3000 * u", True),
        ("150 if u < 1e-6 else 5000", False),
        ("5000 if term < 3 else 150", False),
    ],
)
def test_long_timeouts_are_harmless_only_if_they_are_proven(strategy, is_harmless):
    assert any(find_hazards(cluster(strategy=strategy, **SPIKES, **DISK, **LOSS))) != is_harmless


@pytest.mark.parametrize(
    ("keys", "causes"),
    [
        ({"loss": 0.2}, ()),
        ({"loss": 0.2, "transport": "tcp"}, ()),  # The estimate forces the silences.
        ({"loss": 0.2, "transport": "tcp", "thin_streams": False}, ("message loss",)),
        ({"link": [{"from": 0, "to": 1, "loss": 0.9}]}, ("message loss",)),
        ({"election": (150, 300), **DISK, "writes_block": "nothing"}, ()),
        ({"election": (600, 900), **DISK, "heartbeat": 500}, ("slow disk writes",)),
    ],
)
def test_the_hazards_of_loss_and_writes(keys, causes):
    assert find_hazards(cluster(**keys)).causes == causes


def test_the_four_harshest_conditions_cover_each_cause():
    hazards = {i: Hazards(0, i, 0) for i in range(8)} | {8: Hazards(0, 0, 1), 9: Hazards(5, 0, 0)}
    assert harshest_conditions(hazards, {2: 0.5, 0: 0.9}) == [7, 8, 2, 6]
    assert harshest_conditions({9: hazards[9]}, {}) == []


@pytest.mark.parametrize(
    ("backend", "hazards", "runs", "caveat"),
    [
        ("compiled", (1, 1, 0), [(1, 0.5, 8)], "spikes and slow disk writes, this"),
        ("compiled", (0, 0, 1), [(0, 0.5, 8)], "with your message loss, this"),
        ("python", (1, 1, 0), [(0, 0.5, 1)], "too slow for a run with your slow disk writes"),
        ("python", (0, 0, 1), [], "too slow for a run with your message loss"),
    ],
)
def test_what_each_backend_runs(backend, hazards, runs, caveat, monkeypatch):
    def search(scenario, fraction, extension, limit):
        assert limit == 5
        seen.append((scenario.scenario.writes_per_s, fraction, extension))
        return SpikeRun(0, 0.5)

    seen = []
    monkeypatch.setattr(spikes, "search_spikes", search)
    run = confirming_run(cluster(**DISK), Hazards(*hazards), 2, backend, limit=5)
    assert seen == runs
    assert caveat in run_caveats(run)[-1]


def test_only_three_quiet_months_need_no_caveat(monkeypatch):
    def fail(*_):
        raise RunError("too many terms")

    assert run_caveats(SpikeRun(0, 3, ("loss",))) == []
    assert "up to 75 needless elections a month" in run_caveats(SpikeRun(0, 0.04, ("loss",)))[0]
    assert "up to 1 needless election a month" in run_caveats(SpikeRun(0, 2.9, ("loss",)))[0]
    assert run_caveats(SpikeRun(1, 3, ("loss",)))[0].endswith("had 1 needless election.")
    (caveat,) = run_caveats(SpikeRun(1, 3, ("latency spikes",)))
    assert "had 1 needless election, so it may have up to 1.9 a month" in caveat
    (caveat,) = run_caveats(SpikeRun(0, 3, ("spikes",), ("loss",)))
    assert "interpreted" in caveat
    monkeypatch.setattr(spikes, "search_spikes", fail)
    failed = confirming_run(cluster(), Hazards(1, 0, 0), 1, "compiled")
    assert "failed, so this configuration is unconfirmed" in run_caveats(failed)[0]
