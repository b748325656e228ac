"""Decides which scenarios lanes (lanes.py) can simulate, and derives the lane settings.

Lanes are used only if every field of the configuration is listed in this module. Adding a field, a
choice or a result column to the simulator therefore switches lanes off until they support it.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from functools import cache
from operator import attrgetter
from typing import Any

from msgspec import Struct

from .. import constants
from ..config import NETWORK_FIELDS, EngineConfig, LaneConfig, LeaseConfig
from ..constants import *

_TABLES = ("timers", "voting", "backoff", "writes", "lease", "strategy")

_ANY_VALUE = {
    # Lanes simulate these settings.
    "up", "heartbeat_ns", "tick_ns", "tick_aligned", "distributions", "pool", "latency", "tcp",
    "crash", "synchronised", "limit_ns", "link_latencies", "link_losses", "repoll_ns",
    "timers.single_draw", "timers.jitter_window", "voting.silent_refusals",
    "voting.steps_down_on_rejection", "can_be_busy",
    # These matter only in trials that lanes leave to the event loop: after a candidate's timer has
    # expired, or after a response with a higher term.
    "repoll_denied", "timers.own_candidate_range", "timers.has_backoff", "timers.timeout_max",
    "backoff.factor", "backoff.step", "backoff.step_ns", "backoff.wait_max_ns",
    "voting.counts_refusals", "voting.restart_on_response", "voting.ignores_responses",
    "voting.pre_votes_own_term",
    # These matter only if logs differ.
    "voting.pre_votes_any_log", "voting.ignores_shorter_logs", "voting.reports_outdated_log",
    "backoff.outdated_wait_ns",
    # These matter only while a leader is alive.
    "recheck", "catch_up_ns", "stable_ns", "duration_ns", "voting.votes_for_leader",
    "voting.checks_quorum", "voting.checks_again", "voting.check_quorum_ns",
    "voting.heartbeats_per_check",
    # These matter only together with a setting that must be off.
    "groups", "voting.sticky_factor", "voting.priorities", "backoff.top_priority",
    "writes.slow_interval", "writes.slow_write", "strategy.name", "strategy.has_history",
    "strategy.formula", "strategy.function", "poll_step_ns",
}  # fmt: skip

_OFF = {
    "every_event", "distinct_logs", "detector", "drift_ppm", "ordered", "idle_timeout_ns", "steady",
    "faults", "overlapped_writes", "loses_state", "strategy.kind", "terms", "timers.each_tick",
    "timers.rank_delay", "backoff.decay", "voting.refuses_new_term", "voting.persists_pre_votes",
    "voting.wait_for", "voting.own_intervals", "voting.transfers", "voting.tie_break",
    "polled_by_loop", "timer_before_write",
    *(f"lease.{field}" for field in LeaseConfig.__struct_fields__),
}  # fmt: skip

_TIMER_EVENTS = (
    ON_START | ON_CONTACT | ON_VOTE_GRANTED | ON_NEW_TERM | ON_CANDIDATE_STEP_DOWN
    | ON_LEADER_STEP_DOWN
    | ON_FOLLOW_LEADER | ON_PRE_CAMPAIGN | ON_CAMPAIGN | ON_CAMPAIGN_SKIPPED
)  # fmt: skip


def _are_equal(values: Sequence[int]) -> bool:
    return len(set(values)) <= 1


def _restart_on(config: EngineConfig, event: int) -> bool:
    return bool((config.timers.redraw_on | config.timers.restart_on) & event)


_CONDITIONS: dict[str, Callable[[Any, EngineConfig], object]] = {
    "stop_on": lambda rule, _: rule == STOP_ON_LEADER,
    "nodes": lambda nodes, _: nodes <= LANE_SERVERS,
    "leader": lambda leader, config: leader == NONE or not config.crash,
    "eligible": lambda eligible, config: eligible == config.up,
    "logs": lambda logs, _: _are_equal(logs),
    "timeout_ranges": lambda ranges, config: ranges == ranges[:4] * config.nodes,
    "poll_range": lambda ends, _: not any(ends),
    "probabilities": lambda chances, _: not any(chances[1:]),  # All except loss.
    "link_duplicates": lambda chances, _: not any(chances or ()),
    "node_distributions": lambda rows, _: {rows[0], *rows[2:]} == {NONE},  # All but persist_ms.
    "writes.interval": lambda row, _: row == NONE,
    "writes.blocks": lambda blocked, _: (
        blocked in (WRITES_BLOCK_EVERYTHING, WRITES_BLOCK_SENDING, WRITES_BLOCK_NOTHING)
    ),
    "timers.redraw_on": lambda events, config: (
        not events & ~_TIMER_EVENTS and _restart_on(config, ON_CAMPAIGN)
    ),
    "timers.restart_on": lambda events, config: (
        not events & ~_TIMER_EVENTS and _restart_on(config, ON_PRE_CAMPAIGN)
    ),
    "timers.free_running": lambda kind, config: kind == 0 or (kind <= 2 and not config.tick_ns),
    # These three apply only to servers that boot.
    "timers.first_ranges": lambda ranges, config: config.crash or not ranges,
    "timers.fast_forward": lambda skipped, config: config.crash or not skipped,
    "timers.start_factor": lambda factor, config: config.crash or factor == 1.0,
    "backoff.kind": lambda kind, _: (
        kind in (0, BACKOFF_REJECTIONS, BACKOFF_FAILURES, BACKOFF_LOST_ELECTIONS)
    ),
    "backoff.passive": lambda passive, _: not any(passive),
    "voting.voters": lambda voters, _: all(voters),
    # The quorum must be a majority of at least two, and enough servers must be running to form it.
    "voting.quorum": lambda quorum, config: (
        max(1, config.nodes // 2) < quorum <= sum(config.up) - config.crash
    ),
    "voting.term_steps": lambda steps, _: set(steps) == {1},
    "voting.pre_vote": lambda kind, _: (
        kind in (0, PRE_VOTE_BY_LEASE, PRE_VOTE_BY_LOG, PRE_VOTE_HEARTBEAT_DEAD)
    ),
    "voting.sticky": lambda kind, _: kind in (0, STICKY_BY_AGE, STICKY_UNTIL_TIMEOUT),
    "voting.lease_ns": lambda times, _: _are_equal(times),
    "voting.lease_timeout": lambda times, _: _are_equal(times),
    "voting.sticky_ns": lambda times, _: _are_equal(times),
    "voting.sticky_timeout": lambda times, _: _are_equal(times),
}
"""For each remaining field, a function that returns whether lanes support the field's value.

The function receives the value and the whole configuration.
"""

_OF_NETWORK = [field for field in NETWORK_FIELDS if field not in _ANY_VALUE]
_GETTERS = {field: attrgetter(field) for field in (*_OFF, *_CONDITIONS)}


def obstacle(config: EngineConfig) -> str | None:
    """Return the name of a field or column that keeps lanes from simulating `config`, or None."""
    kinds: list[Any] = [type(config), *(type(getattr(config, table)) for table in _TABLES)]
    if unknown := _unknown_names(*kinds):
        return unknown[0]
    for field in _OFF:
        if _GETTERS[field](config):
            return field
    for field, is_known in _CONDITIONS.items():
        if not is_known(_GETTERS[field](config), config):
            return field
    return None


def knows_network(config: EngineConfig) -> bool:
    """Return whether lanes support the values of all NETWORK_FIELDS in `config`."""
    return all(_CONDITIONS[field](getattr(config, field), config) for field in _OF_NETWORK)


@cache
def _unknown_names(kind: type[Struct], *table_kinds: type[Struct]) -> list[str]:
    fields = [field for field in kind.__struct_fields__ if field not in _TABLES]
    for table, table_kind in zip(_TABLES, table_kinds, strict=True):
        fields += [f"{table}.{field}" for field in table_kind.__struct_fields__]
    columns = [name for name in vars(constants) if name.startswith("COLUMN_")]
    unlisted = [field for field in fields if field not in _ANY_VALUE and field not in _GETTERS]
    return unlisted + columns[LANE_COLUMNS:]


def lane_config(config: EngineConfig) -> LaneConfig:
    """Return the lane settings for a configuration in which `obstacle` finds no problem."""
    timers, voting, unit_ns = config.timers, config.voting, max(config.tick_ns, 1)
    low, high, candidate_low, candidate_high = config.timeout_ranges[:4]
    lease_ns, sticky_ns = voting.lease_ns[0], voting.sticky_ns[0]
    if config.tick_ns:
        lease_ns, sticky_ns = (
            x[0] * unit_ns for x in (voting.lease_timeout, voting.sticky_timeout)
        )
    # After a cold start, no server has a known leader to protect.
    if not (voting.sticky and config.crash):
        sticky_ns = -LATE
    elif voting.sticky == STICKY_UNTIL_TIMEOUT:
        sticky_ns = LATE
    needs_dead_leader = voting.pre_vote == PRE_VOTE_HEARTBEAT_DEAD and config.crash
    # A timeout of k ticks can expire after little more than k - 1 ticks.
    longest_ns = (min(low, candidate_low) - 1) * unit_ns
    return LaneConfig(
        nodes=config.nodes,
        running=[server for server, is_up in enumerate(config.up) if is_up],
        quorum=voting.quorum,
        crash=config.crash,
        synchronised=config.synchronised,
        heartbeat_ns=config.heartbeat_ns,
        limit_ns=config.limit_ns,
        longest_ns=min(longest_ns, config.repoll_ns - 1) if config.repoll_ns else longest_ns,
        tick_ns=config.tick_ns,
        tick_aligned=config.tick_aligned,
        election_low=low,
        election_span=high - low,
        candidate_low=candidate_low,
        candidate_span=candidate_high - candidate_low,
        free_running=timers.free_running,
        voting_restarts=int(_restart_on(config, ON_VOTE_GRANTED) and not timers.free_running),
        pre_vote=int(voting.pre_vote > 0),
        pre_vote_redraws=int(timers.redraw_on & ON_PRE_CAMPAIGN > 0),
        knows_next_timeout=int(
            not (timers.single_draw or timers.jitter_window or config.repoll_ns)
        ),
        lease_ns=lease_ns if voting.pre_vote == PRE_VOTE_BY_LEASE else -LATE,
        sticky_ns=sticky_ns,
        pre_vote_sticky_ns=LATE if needs_dead_leader else sticky_ns,
        silent_refusals=voting.silent_refusals,
        steps_down_on_rejection=voting.steps_down_on_rejection,
        **network_settings(config),
        tcp=config.tcp,
        write=config.node_distributions[1],
        writes_block_receiving=int(config.writes.blocks != WRITES_BLOCK_SENDING),
    )


def network_settings(config: EngineConfig) -> dict[str, Any]:
    """Return the fields of `lane_config` that depend on NETWORK_FIELDS."""
    losses = config.link_losses or config.probabilities[:1]
    return {
        "distributions": config.distributions,
        "pool": config.pool,
        "latencies": list(config.link_latencies or [config.latency]),
        # A message is lost if its random number times UNIT_SCALE is below the probability.
        "loss_ends": [math.ceil(loss / UNIT_SCALE) for loss in losses],
    }
