"""The Raft state machine for other programs, and a cluster of them on the real clock."""
