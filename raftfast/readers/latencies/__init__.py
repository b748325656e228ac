"""Reads the latencies of networks from saved pings and from tables."""
