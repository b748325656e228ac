"""Compares scenarios to find how they differ, and whether the differences are significant."""
