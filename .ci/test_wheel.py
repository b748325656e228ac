"""Check an installed wheel: it has the compiled backend, which gives the known result."""

import sys
import sysconfig

import raftfast

# The digest of a cold start with the default keys. It takes no logarithm, which C libraries may
# round differently, so it is the same on every platform.
DIGEST = "ace1c5ba0a5ae5d9"

assert raftfast.backend == "compiled", raftfast.backend
digest = raftfast.run(kind="cold-start").digest
assert digest.startswith(DIGEST), digest
# An extension that does not support free threading would turn the GIL on again.
if sysconfig.get_config_var("Py_GIL_DISABLED"):
    assert not sys._is_gil_enabled()
