"""Baselines: their file, their versions in git, and the part that matches each scenario."""
