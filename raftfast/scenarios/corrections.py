"""The rules that releases have corrected, for judging results that an earlier release stored.

The corrected values of presets are in earlier_presets.toml.
"""

from __future__ import annotations

from collections.abc import Iterator

from .preset import is_before
from .simulated import Simulated

_OF_OUTAGES = ("unavailable_ms", "longest_outage_ms", "rate.availability", "lost_leases", "lease")


def corrected_rules(scenario: Simulated, version: str, metric: str = "digest") -> Iterator[str]:
    """Yield the name of each rule that was corrected after `version`, and can change the metric."""
    if is_before(version, "0.6.0") and scenario.protocol.pre_vote == "on":
        yield "pre-votes, which a server now grants if it knows no leader"
    if not is_before(version, "0.5.0"):
        return
    timeouts, has_faults = scenario.timeouts, bool(scenario.scenario.event)
    logs_grow = scenario.stop.on == "duration"
    if timeouts.rank_ms and (logs_grow or has_faults):
        yield "the ranks of by-log and timeouts.rank_ms, which now follow the current logs"
    if timeouts.detector == "dynatune" and logs_grow:
        yield "the logs with dynatune, which now grow"
    outlasts_election = logs_grow or scenario.stop.on == "stable"
    can_fail = has_faults or outlasts_election or scenario.clients.lease != "none"
    if can_fail and metric.startswith(("digest", *_OF_OUTAGES)):
        yield "availability, which now needs a quorum that still supports the leader"
