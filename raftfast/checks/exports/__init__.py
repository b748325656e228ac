"""Writes the results of a check in the formats of CI systems."""
