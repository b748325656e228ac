"""Keeps the import paths and the pickles of earlier releases working."""
