"""Reads and writes a sweep's SQLite results file, and migrates older formats."""
