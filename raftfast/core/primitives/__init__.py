"""The arrays, functions and vectors that have counterparts in C."""
