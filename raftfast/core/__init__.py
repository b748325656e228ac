"""The simulator, as plain Python modules. `raftfast._compiled` contains their compiled form."""
