"""Applies the thresholds to scenarios, measured elections and benchmarks."""
