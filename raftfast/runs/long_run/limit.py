"""The limit on needless elections. It stands alone so that reading results loads no simulator."""

NEEDLESS_MAX = 1.0
"""The maximum number of needless elections per month in a stable cluster."""
