"""The reports of `raftfast check` and `raftfast history`."""
