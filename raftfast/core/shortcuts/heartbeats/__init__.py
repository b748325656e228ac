"""Counts uneventful heartbeats instead of simulating them."""
