"""Faults: the events of a scenario, and the built-in scenarios that consist of them."""
