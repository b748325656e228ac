"""Reads the values of files, presets and options, merges them, and validates the result."""
