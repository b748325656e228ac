"""Reconstructs the leaders, stalls and settings of an etcd cluster."""
