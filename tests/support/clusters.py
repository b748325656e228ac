"""Reads the facts about a cluster, without tuning it."""

from raftfast.tuning.clusters.cluster_files import SINCE_DAYS, read_files


def read_cluster(paths=(), prometheus=None, since_days=SINCE_DAYS, present=None):
    """`present` holds the current "heartbeat-interval" and "election-timeout" in ms."""
    return read_files(paths, prometheus, since_days).data(current_ms=present)
