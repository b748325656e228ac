"""Decides which table, column and rows of a file hold the samples."""
