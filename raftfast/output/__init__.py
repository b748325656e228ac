"""Presents results. `reports` builds the content, and the other packages write or draw it."""
