"""What is recorded of a trial, and when a trial ends."""
