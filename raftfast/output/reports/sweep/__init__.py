"""The reports of `raftfast sweep` and `raftfast top`."""
