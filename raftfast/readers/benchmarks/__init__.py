"""Parses the output of benchmark tools."""
