"""Simulates Raft leader elections by the million and reports how long they take."""

from __future__ import annotations

import importlib
from functools import partial
from typing import TYPE_CHECKING, Any

from ._util.displayed import Displayed as _Displayed
from .errors import InputError, RaftfastError, RunError
from .version import VERSION as __version__

if TYPE_CHECKING:
    from .callbacks import Draw
    from .checks.api import Verdict, check
    from .comparisons.api import compare
    from .comparisons.result import Compared
    from .runs.live.machine import Raft
    from .runs.result import Result, run
    from .scenarios.scenario import Scenario
    from .sweeps.results import SweepResult
    from .sweeps.runner import sweep
    from .sweeps.specs.spec import Spec
    from .tuning.api import tune
    from .tuning.recommendation import Recommendation

    backend: str

__all__ = [
    "Compared",
    "Draw",
    "InputError",
    "Raft",
    "RaftfastError",
    "Recommendation",
    "Result",
    "RunError",
    "Scenario",
    "Spec",
    "SweepResult",
    "Verdict",
    "__version__",
    "backend",
    "check",
    "compare",
    "run",
    "sweep",
    "tune",
]

_MODULES = {
    "Compared": "comparisons.result",
    "Draw": "callbacks",
    "Raft": "runs.live.machine",
    "Recommendation": "tuning.recommendation",
    "Result": "runs.result",
    "Scenario": "scenarios.scenario",
    "Spec": "sweeps.specs.spec",
    "SweepResult": "sweeps.results",
    "Verdict": "checks.api",
    "check": "checks.api",
    "compare": "comparisons.api",
    "run": "runs.result",
    "sweep": "sweeps.runner",
    "tune": "tuning.api",
}

_Displayed.viewer = partial(importlib.import_module, ".output.pages.notebook", __name__)


def __getattr__(name: str) -> Any:
    """Import a public name on first use, so that `raftfast --help` starts quickly."""
    if name == "backend":
        return importlib.import_module(".engine", __name__).name()
    if name in _MODULES:
        return getattr(importlib.import_module(f".{_MODULES[name]}", __name__), name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


def __dir__() -> list[str]:
    """The public names, including those not imported yet, for completion."""
    return sorted({*globals(), *__all__})
