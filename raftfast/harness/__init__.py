"""Starts real Raft clusters on this machine, and measures their failovers."""
