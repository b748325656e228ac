"""Rebuilds scenarios as earlier releases built them, for their baselines and sweeps."""
