"""Reads and writes the results file of a sweep, an SQLite database, and migrates older formats."""
