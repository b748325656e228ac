"""Corrections to the simulator's behaviour, for judging results that an earlier release stored.

Corrections to preset values are in earlier/presets.toml.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from msgspec.structs import astuple

from raftfast.scenarios.earlier.forms import with_learners_counted
from raftfast.scenarios.earlier.versions import is_before
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.schema import Timeouts, quorum_window_ms
from raftfast.scenarios.simulated import Simulated
from raftfast.scenarios.strategies.named_strategies import (
    is_code,
    is_rules_only,
    underlying_strategy,
)
from raftfast.scenarios.systems.caveats import CONDITIONS
from raftfast.scenarios.systems.round_trips import round_trip_ms
from raftfast.scenarios.systems.setting_values import counts_other_ticks, follows_election_key
from raftfast.scenarios.systems.settings import is_setting
from raftfast.scenarios.values.distributions import Distribution
from .event_overlaps import has_end_at_an_event, has_interfering_events, has_meeting_disk_stalls

_OUTAGE_METRICS = (
    "unavailable_ms",
    "longest_outage_ms",
    "rate.availability",
    "lost_leases",
    "lease",
)
_PRE_VOTE_COUNTS = ("digest", "pre_campaigns", "messages", "lost")
_SHARED_PRE_CAMPAIGNS = 11
"""Before 0.12.0, the trials in one vector shared this limit on skipped pre-campaigns."""
_EARLIER_LANE_SERVERS = 31
_DISTANT_HEARTBEATS = 0.2
"""If a round trip is shorter than this many heartbeat intervals, few responses wait in a pause."""

LATEST = "0.17.0"
"""The last release that corrected the simulator's behaviour."""


def behaviour_corrections(
    simulated: Scenario, version: str, metric: str = "digest"
) -> Iterator[str]:
    """Yield a description of each correction since `version` that can change the metric."""
    if is_before(version, "0.17.0") and _learnt_from_entries(simulated):
        yield "the append requests of clients, which no longer count as heartbeats"
    if is_before(version, "0.17.0"):
        yield from _corrections_of_settings(simulated)
    if is_before(version, "0.16.0") and _dropped_a_normal(simulated):
        yield "a normal distribution with a negative mean, which is no longer left out"
    if (
        is_before(version, "0.15.0")
        and _pauses_ticks(simulated)
        and _stops_ticks_to_write(simulated)
    ):
        yield "a pause that overlaps a write, whose missed ticks now count once"
    if is_before(version, "0.14.0"):
        yield from _corrections_of_0_14(simulated, metric)
    if is_before(version, "0.13.0"):
        yield from _corrections_of_0_13(simulated)
    yield from _corrections_until_0_12(simulated, version, metric)


def preset_flaws(scenario: Scenario, today: Mapping[str, Any]) -> Iterator[str]:
    """Yield a clause for each flaw of a preset from before 0.17.0 that affects a stored scenario.

    `today` is the [protocol] table of the current preset.
    """
    protocol = scenario.protocol
    lacking = set(today.get("quirks", ())).difference(protocol.quirks)
    if scenario.is_given("protocol.quirks"):
        lacking.clear()
    is_distant = round_trip_ms(scenario) > _DISTANT_HEARTBEATS * scenario.timeouts.heartbeat_ms
    if "check-after-pause" in lacking and protocol.check_quorum is True and is_distant:
        yield "whose distant leader survives too many pauses"
    has_lease = protocol.check_quorum or protocol.sticky != "off"
    if "pre-vote-without-lease" in lacking and protocol.pre_vote == "on" and not has_lease:
        yield "whose pre-vote protects a leader even without check-quorum"
    logs_grow = scenario.stop.on == "duration" or scenario.scenario.event
    if "restart-on-new-term" in lacking and (logs_grow or CONDITIONS["logs differ"](scenario)):
        yield "in which a server with a shorter log never delays the others"
    is_own_window = protocol.check_quorum_ms or scenario.is_given("protocol.check_quorum_factor")
    if today.get("check_quorum_factor") == "max" and not is_own_window:
        range_ms = scenario.timeouts.election_ms
        if protocol.check_quorum and quorum_window_ms(protocol, range_ms) != range_ms[1]:
            yield "whose quorum check ignores the longest timeout"


def _corrections_until_0_12(simulated: Scenario, version: str, metric: str) -> Iterator[str]:
    counts_messages = metric.partition(".")[0] in ("digest", "messages", "lost")
    counts_pre_votes = metric.partition(".")[0] in _PRE_VOTE_COUNTS
    if is_before(version, "0.12.0") and counts_pre_votes and _loses_many_pre_votes(simulated):
        yield "the counts of pre-campaigns and messages, which no longer depend on other trials"
    if is_before(version, "0.12.0") and _may_return_during_catch_up(simulated):
        yield "the catch-up wait, which now ends when the old leader can respond"
    if is_before(version, "0.11.0"):
        yield from _corrections_of_0_11(simulated)
    if is_before(version, "0.10.0"):
        yield from _corrections_of_0_10(simulated)
    if is_before(version, "0.8.0") and _may_check_before_response(simulated):
        yield "the start of a running cluster, whose leader now awaits the responses in flight"
    if is_before(version, "0.7.0") and counts_messages and _delays_ignored_requests(simulated):
        yield "the count of messages, which now includes responses that waited for a write"
    if is_before(version, "0.6.0") and simulated.protocol.pre_vote == "on":
        yield "pre-votes, which a server now grants if it knows no leader"
    if is_before(version, "0.5.0"):
        yield from _corrections_of_0_5(simulated, metric)


def _corrections_of_0_14(simulated: Simulated, metric: str) -> Iterator[str]:
    if _may_reuse_a_formula_bound(simulated):
        yield "the timeouts of a formula, which no longer depend on earlier trials"
    # This correction moves too few timers to excuse a breach of another metric.
    if metric == "digest" and _pauses_ticks(simulated):
        yield "timers that expire during a pause, which now always wait until the server resumes"


def _corrections_of_0_13(simulated: Simulated) -> Iterator[str]:
    events = simulated.scenario.event
    kinds = [event.do for event in events]
    has_short_crash = any(event.do == "crash" and event.for_ms for event in events)
    has_repeated_transfer = any(event.do == "transfer" and event.every_ms for event in events)
    if _may_delay_takeover(simulated):
        yield "the takeover of a winner, which is now cancelled if the winner steps down first"
    if (has_short_crash or "restart" in kinds) and _kept_state_in_a_crash(simulated):
        yield "the restart of a server, which now forgets the state of its timers"
    if simulated.stop.on == "followed" and "crash" in kinds:
        yield 'stop.on = "followed", which no longer waits for a crashed server'
    forgets_terms = simulated.node.persistence == "none"
    if forgets_terms and (simulated.cluster.terms or simulated.protocol.priority == "escape"):
        yield "the number of split terms, which could be too low if servers forget their terms"
    forgets_transfer = forgets_terms and "transfer" in kinds
    if has_repeated_transfer or kinds.count("transfer") > 1 or forgets_transfer:
        yield "the end of a leadership transfer, which no longer affects a later leadership"


def _corrections_of_0_11(simulated: Scenario) -> Iterator[str]:
    if has_end_at_an_event(simulated):
        yield "the end of a for_ms, which now precedes the events of the same moment"
    if has_meeting_disk_stalls(simulated):
        yield "disk stalls, of which one no longer shortens another"


def _corrections_of_0_10(simulated: Scenario) -> Iterator[str]:
    if has_interfering_events(simulated):
        yield "the end of an event, which now undoes only that event"
    if with_learners_counted(simulated._resolved):
        yield "the built-in scenario, which now counts only voters towards a majority"
    if underlying_strategy(simulated._resolved.given):
        yield "the timeouts of a cluster with rules, which now follow the scenario's strategy"
    if _has_instance_of_rules(simulated):
        yield "an instance of Rules, of which each server now gets a copy"


def _corrections_of_0_5(simulated: Scenario, metric: str) -> Iterator[str]:
    timeouts = simulated.timeouts
    has_faults = bool(simulated.scenario.event)
    logs_grow = simulated.stop.on == "duration"
    if timeouts.rank_ms and (logs_grow or has_faults):
        yield "the ranks of by-log and timeouts.rank_ms, which now follow the current logs"
    if timeouts.detector == "dynatune" and logs_grow:
        yield "the logs with dynatune, which now grow"
    outlasts_election = logs_grow or simulated.stop.on == "stable"
    can_fail = has_faults or outlasts_election or simulated.clients.lease != "none"
    if can_fail and metric.startswith(("digest", *_OUTAGE_METRICS)):
        yield "availability, which now needs a quorum that still supports the leader"


def may_count_heartbeats(timeouts: Timeouts) -> bool:
    """Return whether timeouts may depend on the number or the times of earlier heartbeats."""
    if timeouts.detector != "none":
        return True
    if is_code(timeouts.strategy) and not is_rules_only(timeouts.strategy):
        return True
    return any(name in (timeouts.formula or "") for name in ("gap_ms", "previous_ms"))


def _learnt_from_entries(simulated: Simulated) -> bool:
    """Whether a strategy saw a client's entry, as is simulated before a fault or a slow write."""
    start = simulated.scenario
    if not start.writes_per_s or not may_count_heartbeats(simulated.timeouts):
        return False
    write = simulated.node.persist_ms
    return bool(start.event) or (write is not None and not write.is_nothing)


def _corrections_of_settings(scenario: Scenario) -> Iterator[str]:
    given = scenario._resolved.given
    if not any(map(is_setting, given.values)):
        return
    if any(counts_other_ticks(given, name) for name in scenario.settings):
        yield "the settings that count ticks, which now follow timeouts.tick_ms"
    if any(follows_election_key(given, name) for name in given.declared):
        yield "the candidates' timeout, which now follows timeouts.election_ms beside a setting"


def _dropped_a_normal(simulated: Simulated) -> bool:
    """Whether a normal with a negative mean is part of a mixture, or causes slow writes."""
    node = simulated.node
    if simulated.scenario.writes_per_s and node.persist_ms and _has_negative_mean(node.persist_ms):
        return True
    times = [simulated.network.latency_ms, simulated.protocol.recheck_ms]
    times += [node.process_ms, node.persist_ms]
    times += astuple(node.persist) if node.persist else ()
    times += [link.latency_ms for link in simulated.network.link]
    times += [event.for_ms for event in simulated.scenario.event]
    return any(time and time.components and _has_negative_mean(time) for time in times)


def _has_negative_mean(distribution: Distribution) -> bool:
    if distribution.kind == "normal":
        return distribution.parameters[0] < 0
    return any(map(_has_negative_mean, distribution.components))


def _may_reuse_a_formula_bound(simulated: Simulated) -> bool:
    """Whether a follower's timer could start with the lower bound of another backoff or range."""
    timeouts = simulated.timeouts
    protocol = simulated.protocol
    if not timeouts.formula:
        return False
    if timeouts.first_ms is None and not timeouts.fast_forward_ms:
        return False
    if timeouts.tick_ms or any(timeouts.poll_ms) or simulated.node.drift_ppm:
        return False
    gives_up = protocol.on_rejection == "follower" or protocol.wait_for != "quorum"
    has_rules = timeouts.code is not None and timeouts.code.has_rules
    # In a sweep, the first leader could keep its bound from the previous point.
    return gives_up or has_rules or simulated.scenario.kind == "steady"


def _pauses_ticks(simulated: Simulated) -> bool:
    pauses = any(event.do == "pause" for event in simulated.scenario.event)
    return pauses and simulated.timeouts.tick_ms > 0


def _may_delay_takeover(simulated: Simulated) -> bool:
    node = simulated.node
    wins_before_write = node.candidacy == "overlapped" or simulated.cluster.votes_needed == 1
    if wins_before_write and _stops_ticks_to_write(simulated):
        return True
    has_dead_link = any(link.loss == 1 for link in simulated.network.link)
    return simulated.protocol.catch_up_ms > 0 and (has_dead_link or _silences_a_server(simulated))


def _kept_state_in_a_crash(simulated: Simulated) -> bool:
    timeouts = simulated.timeouts
    protocol = simulated.protocol
    return (
        timeouts.backoff != "none"
        or timeouts.timer == "boot"
        or protocol.priority.startswith("decay")
        or protocol.outdated_wait_ms > 0
        or (timeouts.detector == "dynatune" and "remember-leader" in protocol.quirks)
        or _stops_ticks_to_write(simulated)
    )


def _stops_ticks_to_write(simulated: Simulated) -> bool:
    write = simulated.node.persist_ms
    is_instant = write is not None and write.is_nothing
    stalls = any(event.do == "disk-stall" for event in simulated.scenario.event)
    return simulated.node.writes_block == "sending" and (stalls or not is_instant)


def _silences_a_server(simulated: Simulated) -> bool:
    silencing = ("pause", "isolate", "partition", "block")
    return any(event.do in silencing for event in simulated.scenario.event)


def _loses_many_pre_votes(simulated: Simulated) -> bool:
    """Whether two trials in the lanes could reach `_SHARED_PRE_CAMPAIGNS` together."""
    protocol = simulated.protocol
    timeouts = simulated.timeouts
    cluster = simulated.cluster
    if simulated.scenario.kind != "leader-crash" or cluster.nodes > _EARLIER_LANE_SERVERS:
        return False
    if protocol.pre_vote == "off":
        return False
    if protocol.pre_vote != "heartbeat-dead" and protocol.sticky != "until-own-timer":
        return False
    if timeouts.formula:
        return True
    # The first servers lose one pre-campaign after another, until a quorum of timers has expired.
    retry_ms = timeouts.candidate_range_ms[0]
    losing_ms = (cluster.votes_needed - 1) * timeouts.election_ms[1]
    return 2 * losing_ms >= _SHARED_PRE_CAMPAIGNS * retry_ms


def _may_return_during_catch_up(simulated: Simulated) -> bool:
    events = simulated.scenario.event
    has_other_events = len(events) > 1
    ends_or_repeats = any(event.for_ms or event.every_ms for event in events)
    can_end = has_other_events or ends_or_repeats
    return simulated.protocol.catch_up_ms > 0 and _silences_a_server(simulated) and can_end


def _has_instance_of_rules(simulated: Simulated) -> bool:
    code = simulated.timeouts.code
    return code is not None and code.has_rules and not code.is_class_or_function


def _may_check_before_response(simulated: Simulated) -> bool:
    """Whether the first quorum check of a steady trial can precede the first response."""
    if simulated.scenario.kind != "steady" or simulated.protocol.check_quorum is not True:
        return False
    # Allow for round trips of up to twice the median.
    latest_ms = simulated.timeouts.heartbeat_ms + 2 * round_trip_ms(simulated)
    return latest_ms >= simulated.quorum_window_ms


def _delays_ignored_requests(simulated: Simulated) -> bool:
    """Whether a request can reach a server that is writing during its wait after start-up."""
    protocol = simulated.protocol
    write = simulated.node.persist_ms
    ignores = "wait-after-start" in protocol.quirks and protocol.refusals == "silent"
    is_early = simulated.scenario.kind == "cold-start" and protocol.pre_vote == "off"
    return ignores and is_early and write is not None and not write.is_nothing
