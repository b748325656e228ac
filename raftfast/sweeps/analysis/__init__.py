"""Answers questions about a sweep: which points are best, and which keys matter."""
