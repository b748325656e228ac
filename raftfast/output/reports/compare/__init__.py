"""The reports of `raftfast compare`, for scenarios, measured elections and benchmarks."""
