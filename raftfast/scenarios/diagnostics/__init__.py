"""Finds what a user should know about a valid scenario, such as keys without an effect."""
