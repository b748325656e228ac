"""Recognises the guards of a generated check, whose faults raftfast has chosen and not the user."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .key_lines import dotted_items

_Table = Mapping[str, Any]

_NAMES = (
    "failover",
    "failover with slow disks",
    "failover with message loss",
    "repeated failovers",
    "recovery from restarts",
    "recovery from a site loss",
    "stability in short pauses",
    "stability in a long pause",
    "stability without writes",
    "stability in a disk stall",
    "stability in an upgrade",
    "stability with cut links",
    "recovery from a partition",
    "recovery from an isolation",
    "stability with a deaf server",
    "recovery from a deaf leader",
)
_GUARD_KEYS = (
    *("name", "trials", "thresholds.", "under", "scenario.", "stop."),
    *("cluster.leader", "network.transport", "network.loss", "node.persist"),
)
"""The prefixes of the keys in which a guard can differ from the scenario that it protects."""


def is_guard(table: _Table, earlier: Mapping[str, _Table]) -> bool:
    """Return whether a [[scenario]] table only adds a guard's fault to an earlier table."""
    protected, _, guard = table["name"].rpartition(", ")
    if guard not in _NAMES or protected not in earlier:
        return False
    return _cluster_keys(table) == _cluster_keys(earlier[protected])


def _cluster_keys(table: _Table) -> _Table:
    return {
        key: value
        for key, value in dotted_items(table)
        if not isinstance(value, Mapping) and not key.startswith(_GUARD_KEYS)
    }
