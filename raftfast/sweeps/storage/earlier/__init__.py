"""Converts the formats of earlier releases when a results file is opened."""
