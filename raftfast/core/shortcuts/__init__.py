"""Ways to get the results of the event loop without running it."""
