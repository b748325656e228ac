"""A long run shortens the writes that last long after their leader was replaced."""

import pytest

from raftfast import Scenario
from raftfast.runs.long_run import trials
from raftfast.runs.long_run.player import Player
from raftfast.runs.long_run.precision import Precision

pytestmark = pytest.mark.slow

SMALL = Precision(size=30, trials_min=2, faults_max=100, stage_stalls=100)


def measured(preset, share=1e-4, **keys):
    """Return the metrics and the work for a disk whose slow writes take 30 timeouts."""
    cluster = Scenario.of(preset, **keys)
    write_ms = 30 * cluster.timeouts.election_ms[1]
    disk = {"mixture": [[1 - share, 1], [share, write_ms]]}
    cluster = cluster.replace(writes_per_s=1, persist_ms=disk)
    player = Player(cluster)
    return trials.LongTrials(cluster, [], 1.0, SMALL, player).expectation(), player.events


@pytest.mark.parametrize("preset", ["paper", "etcd-3.4", "etcd-3.5"])
def test_shorter_writes_save_work_but_cause_the_same_elections_and_outage(preset, monkeypatch):
    # With random timeouts, a few split votes would dominate the outage.
    short, short_work = measured(preset, strategy="slots")
    monkeypatch.setattr(trials, "_WRITE_MARGIN_TIMEOUTS", 100)
    whole, whole_work = measured(preset, strategy="slots")
    assert short.needless_per_month == pytest.approx(whole.needless_per_month, rel=0.05)
    assert short.outage_ms_per_month == pytest.approx(whole.outage_ms_per_month, rel=0.05)
    assert short_work < whole_work / 2


@pytest.mark.parametrize(
    "keys",
    [{"nodes": 2, "kind": "steady"}, {"clients.lease": "pd"}, {"share": 1e-6}],
    ids=["no failover", "a lease", "no stages"],
)
def test_writes_keep_their_length_in_other_clusters(keys, monkeypatch):
    usual = measured("etcd", **keys)
    monkeypatch.setattr(trials, "_WRITE_MARGIN_TIMEOUTS", 100)
    assert measured("etcd", **keys) == usual
