"""Builds the simulated sides of a comparison, from scenarios, strategies or a sweep."""
