"""Histograms of every column of many trials: their bytes, and their statistics."""
