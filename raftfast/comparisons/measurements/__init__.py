"""Compares measured times with each other, and with simulations."""
