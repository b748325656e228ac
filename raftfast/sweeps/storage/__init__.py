"""The results file of a sweep: an SQLite database, and its earlier formats."""
