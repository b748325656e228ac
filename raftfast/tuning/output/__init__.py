"""The report and the plots of `raftfast tune`."""
