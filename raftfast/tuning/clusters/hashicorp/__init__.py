"""Reconstructs the leaders of a cluster of Consul, Nomad, Vault or OpenBao."""
