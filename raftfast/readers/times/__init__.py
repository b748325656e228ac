"""Selects, groups and names the measured times of elections and benchmarks."""
