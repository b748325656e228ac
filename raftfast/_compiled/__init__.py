"""The modules of `raftfast.core`, compiled by Cython into the extension `simulator`."""

import os

if os.path.exists(os.path.join(os.path.dirname(__file__), "..", "..", "build_support")):
    # In a clone, where the extension can be older than the code beside it.
    from .freshness import check

    check()
