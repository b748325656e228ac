"""The content of the report for each kind of result, which `formats/` and `pages/` write."""
