"""Reads the histograms that earlier releases stored."""
