"""The Raft state machine for use in other programs, and a cluster that runs on the real clock."""
