"""The check files and the workflow that `raftfast init` writes."""
