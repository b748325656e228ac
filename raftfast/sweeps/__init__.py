"""Runs the points of a sweep on several workers, and stores the results in one file."""
