"""Recommends election timeouts by weighing fast failovers against needless elections."""
