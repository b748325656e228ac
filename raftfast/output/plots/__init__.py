"""Plots of results. matplotlib is imported only when a plot is drawn."""
