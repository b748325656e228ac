"""Analyses a sweep's results: the best points, the effects of keys, and a recommendation.

README.md describes the search for a recommendation. Only verification/ simulates.
"""
