"""What a server does: the state machine of Raft and its timers."""
