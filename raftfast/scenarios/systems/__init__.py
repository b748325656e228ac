"""What raftfast knows about real systems: their settings, their limits and their caveats."""
