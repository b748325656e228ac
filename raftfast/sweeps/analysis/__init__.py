"""Analyses a sweep's results: the best points, the effects of keys, and a recommendation."""
