"""Reads the metrics of etcd members, from their pages and from Prometheus."""
