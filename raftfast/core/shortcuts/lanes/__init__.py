"""Lanes compute several first terms at once in vector registers. Rounds reuse their parts."""
