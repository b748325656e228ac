"""The behaviour of a server: the Raft state machine and its timers."""
