"""Helpers that every layer uses: units, files, words for messages, and processor cores."""
