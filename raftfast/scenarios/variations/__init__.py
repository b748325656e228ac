"""Derives further scenarios from a valid one, for comparisons and sweeps."""
