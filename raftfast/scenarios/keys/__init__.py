"""The ways to write a key and its value: short names, units, and parts of other keys."""
