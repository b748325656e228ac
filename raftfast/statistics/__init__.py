"""Quantiles, means and rates of samples, with their confidence intervals and differences."""
