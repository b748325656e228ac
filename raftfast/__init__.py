"""Simulates millions of Raft leader elections and reports how long they take."""

from __future__ import annotations

import importlib
from functools import partial
from typing import TYPE_CHECKING, Any

from . import errors as errors
from ._util import moved as _moved
from ._util.displayed import Displayed as _Displayed
from .version import VERSION as __version__

if TYPE_CHECKING:
    from .callbacks import Draw as Draw, Strategy as Strategy
    from .checks.api import Verdict as Verdict, check as check
    from .checks.history import History as History
    from .checks.history_api import history as history
    from .checks.result import CheckResult as CheckResult
    from .clusters.cluster_data import ClusterData as ClusterData
    from .comparisons.api import ComparisonInterrupted as ComparisonInterrupted, compare as compare
    from .comparisons.failovers import Failovers as Failovers
    from .comparisons.metric_rows import Comparison as Comparison
    from .comparisons.prices import Price as Price
    from .comparisons.result import (
        Compared as Compared,
        PairwiseResult as PairwiseResult,
        Side as Side,
    )
    from .core.config import EngineConfig as EngineConfig
    from .errors import (
        BaselineError as BaselineError,
        InputError as InputError,
        Interrupted as Interrupted,
        Notice as Notice,
        RaftfastError as RaftfastError,
        RunError as RunError,
    )
    from .harness.api import MeasurementInterrupted as MeasurementInterrupted, measure as measure
    from .harness.verdicts import FaultResult as FaultResult, SuiteResult as SuiteResult
    from .ranking.api import RankingInterrupted as RankingInterrupted, rank as rank
    from .ranking.result import Leaderboard as Leaderboard, Standing as Standing
    from .runs.live.machine import Raft as Raft, Ready as Ready, Role as Role
    from .runs.live.messages import (
        AppendRequest as AppendRequest,
        AppendResponse as AppendResponse,
        Message as Message,
        PreVoteRequest as PreVoteRequest,
        PreVoteResponse as PreVoteResponse,
        VoteRequest as VoteRequest,
        VoteResponse as VoteResponse,
    )
    from .runs.long_run.expectation import Expectation as Expectation
    from .runs.result import Result as Result, RunInterrupted as RunInterrupted, run as run
    from .runs.traces.api import trace as trace
    from .runs.traces.trace import Transcript as Transcript
    from .scenarios.given import Layer as Layer
    from .scenarios.scenario import Scenario as Scenario
    from .scenarios.settings import Setting as Setting
    from .scenarios.simulated import Simulated as Simulated
    from .scenarios.strategy_code import Code as Code
    from .statistics.columns import Columns as Columns
    from .statistics.histograms.histograms import Histograms as Histograms
    from .statistics.histograms.on_request import Estimate as Estimate
    from .sweeps.analysis.importance import Importance as Importance
    from .sweeps.conditions import Condition as Condition
    from .sweeps.part import Part as Part
    from .sweeps.results import SweepResult as SweepResult
    from .sweeps.runner import SweepProgress as SweepProgress, sweep as sweep
    from .sweeps.specs.axes import Axis as Axis
    from .sweeps.specs.spec import Point as Point, Spec as Spec
    from .sweeps.storage.opening import merge as merge
    from .sweeps.storage.store import RowBlock as RowBlock
    from .tuning.api import tune as tune
    from .tuning.findings import Finding as Finding
    from .tuning.recommendation import (
        Objective as Objective,
        Option as Option,
        Recommendation as Recommendation,
    )

    backend: str

_NAMES = {
    "callbacks": "Draw Strategy",
    "checks.api": "Verdict check",
    "checks.result": "CheckResult",
    "checks.history": "History",
    "checks.history_api": "history",
    "runs.traces.api": "trace",
    "runs.traces.trace": "Transcript",
    "statistics.histograms.on_request": "Estimate",
    "comparisons.api": "ComparisonInterrupted compare",
    "comparisons.failovers": "Failovers",
    "harness.api": "MeasurementInterrupted measure",
    "harness.verdicts": "FaultResult SuiteResult",
    "ranking.api": "RankingInterrupted rank",
    "ranking.result": "Leaderboard Standing",
    "comparisons.metric_rows": "Comparison",
    "comparisons.prices": "Price",
    "comparisons.result": "Compared PairwiseResult Side",
    "core.config": "EngineConfig",
    "errors": "BaselineError InputError Interrupted Notice RaftfastError RunError",
    "runs.live.machine": "Raft Ready Role",
    "runs.live.messages": (
        "AppendRequest AppendResponse Message PreVoteRequest PreVoteResponse "
        "VoteRequest VoteResponse"
    ),
    "runs.result": "Result RunInterrupted run",
    "scenarios.given": "Layer",
    "scenarios.scenario": "Scenario",
    "scenarios.settings": "Setting",
    "scenarios.simulated": "Simulated",
    "scenarios.strategy_code": "Code",
    "statistics.columns": "Columns",
    "statistics.histograms.histograms": "Histograms",
    "sweeps.analysis.importance": "Importance",
    "sweeps.conditions": "Condition",
    "sweeps.part": "Part",
    "sweeps.results": "SweepResult",
    "sweeps.runner": "SweepProgress sweep",
    "sweeps.specs.axes": "Axis",
    "sweeps.specs.spec": "Point Spec",
    "sweeps.storage.opening": "merge",
    "sweeps.storage.store": "RowBlock",
    "tuning.api": "tune",
    "clusters.cluster_data": "ClusterData",
    "runs.long_run.expectation": "Expectation",
    "tuning.findings": "Finding",
    "tuning.recommendation": "Objective Option Recommendation",
}
"""The public names of each module. A module is imported when one of its names is first used."""
SUPPORTED = (
    "run", "sweep", "merge", "compare", "rank", "measure", "check", "history", "trace", "tune",
    "Scenario", "Spec", "Draw", "Raft",
    "Result", "SweepResult", "Compared", "Leaderboard", "Failovers", "SuiteResult", "Verdict",
    "History", "Transcript", "Recommendation",
    "RaftfastError", "InputError", "RunError", "BaselineError", "Interrupted", "Notice",
)  # fmt: skip
"""The supported API: the functions, and their inputs, results and errors. Only these names are in
the reference. The other public names are their parts, and keep working."""
_MODULES = {name: module for module, names in _NAMES.items() for name in names.split()}

_moved.install()
_Displayed.viewer = partial(importlib.import_module, ".output.pages.notebook", __name__)


def _public(name: str) -> Any:
    """Import a public name on first use, so that `raftfast --help` starts quickly."""
    if name == "backend":
        return importlib.import_module(".engine", __name__).name()
    if name in _MODULES:
        return getattr(importlib.import_module(f".{_MODULES[name]}", __name__), name)
    if name in _moved.MODULES:
        return importlib.import_module(f".{name}", __name__)
    functions = ", ".join(filter(str.islower, SUPPORTED))
    remedy = f"its functions are {functions}, and SweepResult.open reads a results file"
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}; {remedy}", name="")


def __dir__() -> list[str]:
    """Return the public names for tab completion, including names not yet imported."""
    return sorted({*globals(), *_MODULES, "backend"})


# Hide `__getattr__` from type checkers, so that they can report a name that does not exist.
if not TYPE_CHECKING:
    __all__ = [*_MODULES, "__version__", "backend"]  # noqa: PLE0604
    __getattr__ = _public
