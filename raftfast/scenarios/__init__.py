"""Scenarios: their keys, files, presets, built-in scenarios and strategies."""
