"""Reads sweep files, and turns their tables into points that each have a scenario."""
