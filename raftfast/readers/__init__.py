"""Reads the files that users provide: tables of times, ping output and benchmark results."""
