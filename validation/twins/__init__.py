"""Compares presets with real Raft libraries under random scripts of faults. See README.md."""
