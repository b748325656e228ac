"""Reads files as earlier releases did, to recognise what those releases stored."""
