"""What the logs, metrics and pings of a running cluster tell about it."""
