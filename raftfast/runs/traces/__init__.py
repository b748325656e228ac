"""Replays a single trial, and explains what happened in it."""
