"""Helpers that every layer uses: units, files, the wording of messages, and processor cores."""
