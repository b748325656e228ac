"""Timeout strategies: the named ones, formulas, and the user's own code."""
