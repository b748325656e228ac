"""Reads the logs, metrics and pings of a running cluster."""
