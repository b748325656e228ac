"""Recognises the strategies in Python that earlier releases stored."""
