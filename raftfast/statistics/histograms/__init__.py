"""Histograms of all measurements of many trials, with their serialisation and statistics."""
