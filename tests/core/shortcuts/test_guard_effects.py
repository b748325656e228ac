"""Checks what a guard ensures, for guards whose removal seldom or never changes a result."""

import pytest

from raftfast import Scenario
from raftfast.core.constants import NEVER
from raftfast.core.ensemble import Ensemble
from raftfast.core.shortcuts.heartbeats.write_skipping import WriteSkipping
from raftfast.runs.engine_config import engine_config
from tests.support.shortcuts import worker_with

STEADY = {
    "cluster.nodes": 3,
    "cluster.leader": 0,
    "timeouts.heartbeat_ms": 100,
    "network.latency_ms": 1,
    "scenario.kind": "steady",
    "stop.duration_ms": 20_000,
}
TCP = {"network.transport": "tcp", "network.thin_streams": False}


def run_trial(keys, shortcut, trial=0, trials=1):
    """Return the interpreted ensemble after some trials."""
    worker = worker_with(shortcut, engine_config(Scenario.from_dict(STEADY | keys)), "python")
    worker.run(1, trial, trials)
    return worker.ensemble


def skipped_share(keys):
    ensemble = run_trial(keys, "event loop")
    return ensemble.heartbeat_skipping.events / ensemble.events


def test_heartbeats_are_skipped_during_a_write_that_blocks_nothing():
    """If such a write counted as a stall, skips would only be rarer, and no result would change."""
    keys = {"node.writes_block": "nothing", "scenario.writes_per_s": 100}
    keys["scenario.event"] = [{"do": "disk-stall", "who": 1, "at_ms": 0, "for_ms": 20_000}]
    assert skipped_share(keys) > 0.9


def test_heartbeats_are_skipped_if_a_second_repair_could_outlast_a_timeout():
    """If the skip admitted second repairs, `keeps_followers` would prevent all skipping."""
    keys = TCP | {"network.loss": 0.001, "timeouts.election_ms": [500, 1000]}
    assert skipped_share(keys) > 0.9


def test_heartbeats_are_skipped_if_a_first_repair_could_outlast_a_timeout():
    """If the skip admitted first repairs, `keeps_followers` would prevent all skipping."""
    keys = TCP | {"network.loss": 0.001, "timeouts.election_ms": [150, 300]}
    assert skipped_share(keys) > 0.9


def test_ties_on_aligned_clocks_do_not_stop_skipping():
    """Such ties are frequent, but last only if a timeout equals the heartbeat interval."""
    keys = {"cluster.nodes": 7, "timeouts.tick_ms": 100, "timeouts.tick_phase": "aligned"}
    keys |= {"timeouts.election_ms": [300, 500], "protocol.pre_vote": "on"}
    cut = {"do": "partition", "groups": [[4, 5, 6]], "every_ms": 4000, "for_ms": 3000}
    ensemble = run_trial(keys | {"scenario.event": [cut]}, "event loop", trials=30)
    assert ensemble.skips_heartbeats


def test_a_skip_beyond_writes_ends_while_no_lost_message_waits():
    """A result changes only if further losses hide all heartbeats up to the next fault."""
    # The polls make the heartbeats so rare that several entries fit into one repair.
    keys = TCP | {"network.loss": 0.09, "timeouts.poll_ms": 900}
    keys |= {"timeouts.election_ms": [10_000, 20_000], "node.writes_block": "nothing"}
    keys |= {"scenario.writes_per_s": 4, "node.persist_ms": 25}
    trial = 395  # An entry that needs a second repair shortly precedes a heartbeat.
    skip_ends = set()
    heartbeats_with_backlog = set()

    def watched_finish(self, *arguments, finish=WriteSkipping.finish):
        skip_ends.add(self.leader_writes.at)
        return finish(self, *arguments)

    def watched_timeout(self, server, on_timeout=Ensemble.on_timeout):
        if min(self.network.connections.failing_since) != NEVER:
            heartbeats_with_backlog.add(self.now)
        on_timeout(self, server)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(WriteSkipping, "finish", watched_finish)
        run_trial(keys, "event loop", trial)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Ensemble, "on_timeout", watched_timeout)
        run_trial(keys, "none", trial)
    assert skip_ends and heartbeats_with_backlog
    assert skip_ends.isdisjoint(heartbeats_with_backlog)
