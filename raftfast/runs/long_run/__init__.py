"""Measures failover and needless elections in a cluster that stalls and crashes for years."""
