"""`check`, `compare` and `history`, which read their input and decide what it holds."""
