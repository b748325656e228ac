"""Shortcuts that compute the same results as the event loop, in less time."""
