"""Finds the steps in the history of benchmarks. tracker.py is the entry point."""
