"""Reads the lines and the timestamps of any log."""
