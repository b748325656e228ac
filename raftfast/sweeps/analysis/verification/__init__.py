"""Chooses the running clusters that can change a recommendation, and has them measured."""
