"""Applies thresholds to benchmarks. gate.py is the entry point."""
