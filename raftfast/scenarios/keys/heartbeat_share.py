"""Derives the heartbeat interval from the election timeout, as in "election.low/3"."""

import re
from dataclasses import replace

from raftfast._util.error_messages import Origin
from raftfast.scenarios.values.user_values import Given
from . import range_parts
from .short_keys import full_key

HEARTBEAT = "timeouts.heartbeat_ms"
EXAMPLE = "election.low/3"

_FRACTION = re.compile(r"(?P<key>[\w.]+) */ *(?P<divisor>[1-9]\d{0,8}(?:\.\d+)?)")


def is_used(merged: Given) -> bool:
    return isinstance(merged.values.get(HEARTBEAT), str)


def apply(merged: Given) -> Given:
    """Return the merged values with the heartbeat interval in milliseconds."""
    if not is_used(merged):
        return merged
    text = str(merged.values[HEARTBEAT])
    match = _FRACTION.fullmatch(text)
    if match is None or full_key(match["key"]) != "timeouts.election_ms.low":
        expected = f"a number of milliseconds, or a fraction of the timeout such as {EXAMPLE}"
        raise Origin(HEARTBEAT, merged.layer(HEARTBEAT).source).mismatch(text, expected)
    low_ms, _ = range_parts.base_ranges(merged.values, merged).election_ms
    interval_ms = low_ms / float(match["divisor"])
    return replace(merged, values={**merged.values, HEARTBEAT: interval_ms})
