"""Regression checks for CI, which test scenarios against thresholds and a baseline."""
