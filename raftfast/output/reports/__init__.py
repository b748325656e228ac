"""What each kind of result says, for `formats/` and `pages/` to write."""
