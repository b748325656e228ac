"""Compiles raftfast/core with Cython. `setup.py` calls `extensions.extensions`."""
