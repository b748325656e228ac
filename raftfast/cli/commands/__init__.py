"""The subcommands. Each module parses its options, and calls the Python API."""
