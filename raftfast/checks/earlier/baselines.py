"""What a baseline lacks, or stores differently, if an earlier `version` has saved it."""

from __future__ import annotations

import base64
import warnings
from functools import partial

import msgspec
import numpy as np

from raftfast._util.array_types import Floats
from raftfast.errors import Notice
from raftfast.readers.method import Method
from raftfast.readers.run_summary import RunSummary
from raftfast.scenarios.earlier.time_units import infer_unit_ms
from raftfast.scenarios.earlier.versions import is_before
from raftfast.scenarios.faults.builtin import Tables
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.schema import TIME_UNIT
from raftfast.scenarios.strategies.named_strategies import without_hash
from raftfast.scenarios.strategies.strategy_code import Code
from raftfast.scenarios.variations.shared_faults import fault_of, with_time_unit
from raftfast.statistics.earlier.format_2 import to_format_3
from raftfast.sweeps.earlier.corrections import Reader, corrected_reader, corrections_of


def histograms_from_format_1(encoded: str) -> str:
    """Convert the only part in which format 1 differs. Raises ValueError if it is damaged."""
    converted = to_format_3(base64.b64decode(encoded, validate=True))
    return base64.b64encode(converted).decode()


def with_inferred_unit(scenario: Scenario, stored: Tables, version: str, source: str) -> Scenario:
    """Return the scenario with the time unit that the `stored` keys of its fault imply."""
    fault = fault_of(scenario)
    if fault is None or not is_before(version, "0.6.0"):
        return scenario
    adapted = with_time_unit(scenario, infer_unit_ms(fault.name, stored, fault.unit_ms))
    if adapted is not scenario:
        note = (
            f"{source}: {scenario.name} uses the fault as raftfast {version} saved it; that "
            f"release let the fault grow with the timeout, as {TIME_UNIT}=own does now"
        )
        warnings.warn(note, Notice, stacklevel=6)
    return adapted


def without_synthetic_times(method: Method, times_ms: Floats) -> Method:
    """Convert the format that releases before 0.8.0 used for files without individual rounds.

    Those releases stored synthetic times. Only their count, mean and spread are real.
    """
    if method.runs and all("sd" in run.statistics_ms for run in method.runs):
        return method
    run = RunSummary.of(np.nan_to_num(times_ms, nan=np.inf).tolist())
    real_statistics_ms = {
        name: ms for name, ms in run.statistics_ms.items() if name in ("mean", "sd")
    }
    return msgspec.structs.replace(
        method, runs=(RunSummary(run.rounds, real_statistics_ms, run.failures),)
    )


def omits_failed_packages(version: str) -> bool:
    return is_before(version, "0.9.0")


def has_other_text(code: Code, stored: str, version: str) -> bool:
    """Return whether the reference that a release has stored shows that the code has changed."""
    if stored == code.reference or (is_before(version, "0.10.0") and stored in code.references):
        return False
    # The hash that 0.10.0 gave to an object cannot be computed any more.
    return without_hash(stored) == code.name and (code.origin is not None or version != "0.10.0")


def reader_since(scenario: Scenario, version: str) -> Reader | None:
    """Return a correction because of which the scenario's files are now read differently."""
    rows = [row for row in corrections_of(Reader, version) if row.concerns(scenario)]
    return corrected_reader(rows, partial(Scenario.described, scenario.description))
