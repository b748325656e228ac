"""The reports and plots of `check`, `compare` and `history` for benchmarks."""
