"""Runs that keep only histograms, and the Python forms of results."""

import json
import pickle
import signal

import numpy as np
import pytest

import raftfast
from raftfast.runs import api, batch, capacity
from raftfast.statistics.columns import BLOCK, LARGE_CHUNK_MAX
from raftfast.statistics.histograms.counted import CountedTrials
from tests.conftest import HAS_COMPILED
from tests.support.columns import plain_digest
from tests.support.command import raftfast as command

compiled = pytest.mark.skipif(not HAS_COMPILED, reason="takes minutes with the interpreted engine")


@pytest.mark.sampled
@compiled
@pytest.mark.parametrize("jobs", [1, 3])
@pytest.mark.parametrize("keys", [{}, {"stop.limit_ms": 1700}])
def test_histograms_give_the_same_results_as_samples(keys, jobs, monkeypatch):
    scenario, trials = {"preset": "etcd-3.5", **keys}, 2 * LARGE_CHUNK_MAX + BLOCK + 17
    kept = raftfast.run(scenario, trials)
    monkeypatch.setattr(capacity, "_memory_bytes", lambda *_: 600)
    counted = pickle.loads(pickle.dumps(raftfast.run(scenario, trials, jobs=jobs)))
    assert not counted.has_samples
    assert (counted.digest, counted.slowest_trials) == (kept.digest, kept.slowest_trials)
    for name in ("election_ms.p99", "messages.p50", "rate.censored"):
        assert counted[name] == pytest.approx(kept[name], rel=5e-4)
    least, most = (kept[f"election_ms.over_{x}ms"] for x in (1200.6, 1199.4))
    assert least <= counted["election_ms.over_1.2s"] <= most
    with pytest.raises(raftfast.InputError, match="keeps only histograms"):
        counted["election_ms"]


@pytest.mark.slow
@compiled
def test_a_run_too_large_for_memory_says_so_and_still_shows_the_tail(monkeypatch, tmp_path):
    monkeypatch.setattr(capacity, "_memory_bytes", lambda *_: 600)
    options = "-n", "1e5", "--clients", "kubernetes", "--plot", "p.png", "--verbose"
    done = command("run", "etcd-3.5", *options, cwd=tmp_path)
    assert "only histograms were kept" in " ".join(done.stdout.split())
    assert "election_ms.p99.99 " in done.stdout and "p99.999" not in done.stdout
    done = command("run", "-n", "11", "--samples", "s.csv", cwd=tmp_path)
    assert (done.returncode, done.stdout) == (2, "") and "must be fewer" in done.stderr


@pytest.mark.parametrize(("memory_bytes", "kept"), [(600, 30), (1e9, 10)])
def test_an_interruption_keeps_the_trials_without_a_gap(monkeypatch, memory_bytes, kept):
    def interrupted(config, seed, trials, *, engine, onto, **_):
        assert isinstance(onto, CountedTrials)
        for first in (0, 20):
            onto.add(first, batch.Worker(config, engine).run(seed, first, 10)[0])
        raise KeyboardInterrupt

    expected = raftfast.run(trials=kept).digest
    monkeypatch.setattr(capacity, "_memory_bytes", lambda *_: memory_bytes)
    monkeypatch.setattr(api, "run_batch", interrupted)
    with pytest.raises(raftfast.RunInterrupted) as caught:
        raftfast.run(trials=1_000_000)
    assert caught.value.result.digest == expected


@pytest.mark.sampled
@pytest.mark.parametrize("jobs", [1, 2])
def test_an_interruption_while_a_chunk_is_counted_keeps_the_trials(monkeypatch, jobs):
    slowest_in = CountedTrials._slowest_in

    def interrupting(self, *chunk):
        if self.trials:
            monkeypatch.undo()
            signal.raise_signal(signal.SIGINT)
        return slowest_in(self, *chunk)

    monkeypatch.setattr(capacity, "_memory_bytes", lambda *_: 600)
    monkeypatch.setattr(CountedTrials, "_slowest_in", interrupting)
    with pytest.raises(KeyboardInterrupt) as caught:
        raftfast.run(trials=1_000_000, jobs=jobs, engine="python")
    result = caught.value.result
    assert result.digest == raftfast.run(trials=result.trials).digest


@pytest.mark.slow
@compiled
def test_chunks_may_arrive_in_any_order():
    window = LARGE_CHUNK_MAX
    whole, counted = raftfast.run(trials=3 * window + 9).samples, CountedTrials()
    for first, end in [(3 * window + 4, whole.trials), (window, 2 * window), (5, 7)]:
        counted.add(first, whole.cut(first, end))
    for first, count in counted.gaps():
        counted.add(first, whole.cut(first, first + count))
    assert counted.digest == plain_digest(whole)


def test_samples_can_be_encoded_as_json():
    samples = raftfast.run(trials=3).samples
    decoded = json.loads(json.dumps(samples, default=lambda array: array.tolist()))
    assert decoded["election_ms"] == samples["election_ms"].tolist()


@pytest.mark.slow
def test_a_sweep_accepts_a_scenario_ranges_and_numpy_values():
    base = raftfast.Scenario.preset("etcd-3.5")
    lists = {"cluster.nodes": range(3, 6), "network.loss": np.array([0, 0.1])}
    with raftfast.sweep({"trials": 20, "base": base, "sweep": lists}, jobs=1) as points:
        best = points["election_ms.mean"].argmin()
        again = raftfast.run(points.scenario(best))
        assert points.summary(best)["metrics"]["election_ms"]["mean"] == pytest.approx(
            again["election_ms.mean"]
        )
    assert again.scenario.timeouts == base.timeouts


def test_a_result_can_be_compared_with_an_array_of_times():
    result = raftfast.run("etcd-3.5", 20)
    slower = raftfast.compare(result, 3 * result["election_ms"]).pairs[0].rows
    assert next(x.verdict for x in slower if x.metric == "election_ms.p50") == "higher"


def test_the_worst_trial_of_a_result_can_be_traced():
    result = raftfast.run("etcd-3.5", 20)
    worst = raftfast.trace(result.scenario, result.worst_trial)
    assert worst.outcome["election_ms"] == pytest.approx(result["election_ms.max"])
    assert len(worst.to_pandas()) == len(worst.events)


def test_histograms_remember_the_first_unsafe_trial(monkeypatch):
    scenario = {"preset": "paper", "cluster.quorum": 2}
    kept = raftfast.run(scenario, 300)
    monkeypatch.setattr(capacity, "_memory_bytes", lambda *_: 600)
    counted = raftfast.run(scenario, 300)
    assert not counted.has_samples
    assert kept.first_violation is not None
    assert counted.first_violation == kept.first_violation
