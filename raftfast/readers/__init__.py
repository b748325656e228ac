"""Reads the files that users bring: tables of times, output of ping, and output of benchmarks."""
