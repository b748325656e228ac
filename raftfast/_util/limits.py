"""Numeric constants that every layer needs."""

NS_PER_MS = 10**6
INT64_MAX = 2**63 - 1
SEED_MAX = 2**64 - 1
NODES_MAX = 1023
"""The maximum number of servers in a cluster. The simulator stores a server id in ten bits."""
GROUPS_MAX = 100_000
"""The maximum number of Raft groups on a server. The elections of one trial then take 20 MB."""


def ns(ms: float) -> int:
    """Convert milliseconds to whole nanoseconds."""
    return round(ms * NS_PER_MS)
