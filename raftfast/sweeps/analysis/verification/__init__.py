"""Simulates the best configurations of a sweep, to verify that they keep their leader."""
