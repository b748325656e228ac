"""Judges `raftfast tune` on the logs of real clusters that went through known faults."""
