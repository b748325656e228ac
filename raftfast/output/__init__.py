"""Presents results: `reports` has their content, and the other packages write or draw it."""
