"""Writes what is known of a cluster as a scenario file."""

from __future__ import annotations

import math
from collections.abc import Sequence
from itertools import pairwise
from statistics import median_low

from .._util.printable import in_line
from .._util.toml import file_text, inline
from .._util.units import DAY_MS
from ..scenarios import settings
from ..scenarios.scenario import Scenario
from ..scenarios.value_types import DURATION_MS_MAX
from .cluster_data import HEARTBEAT_MS, ClusterData

_GROUPS_MAX = 20
_HEARTBEATS_MIN = 5
"""etcd refuses an election timeout of fewer heartbeat intervals."""
_SAME = 0.1
"""Latencies that differ by a smaller share are written as one."""


def to_scenario(data: ClusterData) -> str:
    """Return a scenario file, in TOML with comments, that simulates the cluster as it is now.

    What is unknown is left to the preset.
    """
    return file_text([_head(data), _settings(data), _network(data), _node(data), _scenario(data)])


def _head(data: ClusterData) -> list[str]:
    names = ", ".join(member.name or member.id for member in data.members)
    version = f"etcd {data.version}" if data.version else f"{data.preset}, version unknown"
    lacks_pre_vote = data.pre_vote is False and data.preset != "etcd-3.4"
    return [
        *(f"# {in_line(text)}" for text in (f"{version}: {names}", *data.notes)),
        f"preset = {inline(data.preset)}",
        *(["", "[cluster]", f"nodes = {len(data.members)}"] if data.members else []),
        *(["", "[protocol]", 'pre_vote = "off"'] if lacks_pre_vote else []),
    ]


def _settings(data: ClusterData) -> list[str]:
    """Return the settings that the data tell, by the names that their system has for them."""
    declared = settings.declared(data.preset)
    default_ms = Scenario.preset(data.preset).timeouts.election_ms[0]
    election_ms, comment = data.election_ms, ""
    if election_ms is None and _HEARTBEATS_MIN * data.interval_ms > default_ms:
        election_ms, comment = 10 * data.interval_ms, "    # unknown"
    heartbeat_ms = data.heartbeat_ms
    if heartbeat_ms is None and election_ms and election_ms < _HEARTBEATS_MIN * data.interval_ms:
        heartbeat_ms = HEARTBEAT_MS  # A distribution's default would be refused.
    lines = []
    if heartbeat_ms and (name := settings.heartbeat_setting(declared)):
        lines.append(f"{name} = {heartbeat_ms:g}")
    if election_ms and (name := settings.election_setting(declared)):
        lines.append(f"{name} = {election_ms / declared[name].unit_ms:g}{comment}")
    return ["[settings]", *lines] if lines else []


def _network(data: ClusterData) -> list[str]:
    """Return the one-way latency of most links, and a table for each link that differs."""
    ids = range(len(data.members))
    one_way_ms = {(a, b): ms / 2 for b in ids for a in range(b) if (ms := data.rtt_ms[a][b])}
    if not one_way_ms:
        return []
    usual_ms = median_low(one_way_ms.values())
    lines = ["[network]", f"latency_ms = {usual_ms:.3g}    # half of a round trip"]
    for (a, b), latency_ms in one_way_ms.items():
        if not math.isclose(latency_ms, usual_ms, rel_tol=_SAME):
            lines += ["", "[[network.link]]", f"from = {a}", f"to = {b}"]
            lines.append(f"latency_ms = {latency_ms:.3g}")
    return lines


def _node(data: ClusterData) -> list[str]:
    if data.fsyncs is None:
        return []
    # Longer writes are among the stalls, if these are known.
    longest_ms = data.stall_threshold_ms if data.leader_days else None
    parts = [part for part in data.fsyncs.buckets() if longest_ms is None or part[1] < longest_ms]
    return ["[node.persist_ms]    # writes to the log", *_mixture(parts)] if parts else []


def _scenario(data: ClusterData) -> list[str]:
    lines = ["[scenario]", 'kind = "steady"']
    if data.fsyncs_per_s:
        lines.append(f"writes_per_s = {data.fsyncs_per_s:.3g}")
    days = data.leader_days or data.days
    if not data.stalls or not days:
        return lines
    seen = f"# {len(data.stalls)} stalls of leaders in {days:.3g} days"
    every_ms = days * DAY_MS / len(data.stalls)
    if every_ms > DURATION_MS_MAX:
        return [*lines, "", f"{seen} are too rare to be simulated"]
    lines += ["", seen, "[[scenario.event]]", 'do = "pause"', 'who = "leader"']
    lines += [f"every_ms = {every_ms:.0f}", "[scenario.event.for_ms]"]
    return lines + _mixture(_groups(data.paused_ms))


def _groups(lengths_ms: Sequence[float]) -> list[tuple[int, float, float]]:
    """Return the parts of a mixture: stalls sorted by length, in groups of about equal size."""
    groups = min(_GROUPS_MAX, len(lengths_ms))
    bounds = pairwise(len(lengths_ms) * i // groups for i in range(groups + 1))
    return [(end - start, lengths_ms[start], lengths_ms[end - 1]) for start, end in bounds]


def _mixture(parts: Sequence[tuple[int, float, float]]) -> list[str]:
    """Return the lines of a mixture of uniform distributions: count, lowest and highest value."""
    total = sum(count for count, _, _ in parts)
    lines = []
    for count, low_ms, high_ms in parts:
        low, high = f"{low_ms:.4g}", f"{high_ms:.4g}"
        part = low if low == high else f"{{ uniform = [{low}, {high}] }}"
        lines.append(f"  [{round(count / total, 12)!r}, {part}],")
    return ["mixture = [", *lines, "]"]
