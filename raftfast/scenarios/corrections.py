"""The rules that releases have corrected, for judging results that an earlier release stored.

The corrected values of presets are in earlier_presets.toml.
"""

from __future__ import annotations

from collections.abc import Iterator

from .preset import is_before
from .round_trips import round_trip_ms
from .simulated import Simulated

_OUTAGE_METRICS = (
    "unavailable_ms",
    "longest_outage_ms",
    "rate.availability",
    "lost_leases",
    "lease",
)


def corrected_rules(scenario: Simulated, version: str, metric: str = "digest") -> Iterator[str]:
    """Yield the name of each rule that was corrected after `version`, and can change the metric."""
    counts_messages = metric.partition(".")[0] in ("digest", "messages", "lost")
    if is_before(version, "0.8.0") and _may_check_before_response(scenario):
        yield "the start of a running cluster, whose leader now awaits the responses in flight"
    if is_before(version, "0.7.0") and counts_messages and _delays_ignored_requests(scenario):
        yield "the count of messages, which now includes responses that waited for a write"
    if is_before(version, "0.6.0") and scenario.protocol.pre_vote == "on":
        yield "pre-votes, which a server now grants if it knows no leader"
    if not is_before(version, "0.5.0"):
        return
    timeouts = scenario.timeouts
    has_faults = bool(scenario.scenario.event)
    logs_grow = scenario.stop.on == "duration"
    if timeouts.rank_ms and (logs_grow or has_faults):
        yield "the ranks of by-log and timeouts.rank_ms, which now follow the current logs"
    if timeouts.detector == "dynatune" and logs_grow:
        yield "the logs with dynatune, which now grow"
    outlasts_election = logs_grow or scenario.stop.on == "stable"
    can_fail = has_faults or outlasts_election or scenario.clients.lease != "none"
    if can_fail and metric.startswith(("digest", *_OUTAGE_METRICS)):
        yield "availability, which now needs a quorum that still supports the leader"


def _may_check_before_response(scenario: Simulated) -> bool:
    """Whether the first quorum check of a steady trial can precede the first response."""
    if scenario.scenario.kind != "steady" or scenario.protocol.check_quorum is not True:
        return False
    # Allow for round trips of up to twice the median.
    latest_ms = scenario.timeouts.heartbeat_ms + 2 * round_trip_ms(scenario)
    return latest_ms >= scenario.quorum_window_ms


def _delays_ignored_requests(scenario: Simulated) -> bool:
    """Whether a request can reach a server that is writing, and is still in its wait after boot."""
    protocol = scenario.protocol
    write = scenario.node.persist_ms
    ignores = "wait-after-start" in protocol.quirks and protocol.refusals == "silent"
    is_early = scenario.scenario.kind == "cold-start" and protocol.pre_vote == "off"
    return ignores and is_early and write is not None and not write.is_nothing
