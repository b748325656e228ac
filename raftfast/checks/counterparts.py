"""Finds the part of a baseline with which each scenario and each benchmark is compared."""

from __future__ import annotations

import re
import warnings
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from .._util.command_lines import quoted
from .._util.error_messages import listed, show
from ..comparisons.election_files import matched
from ..comparisons.elections import Elections
from ..errors import BaselineError, Notice
from ..readers.benchmark_times import selected
from ..scenarios import builtin
from ..scenarios.faults import fault_of, with_time_unit
from ..scenarios.preset import is_before
from ..scenarios.scenario import Scenario
from ..scenarios.schema import EVENTS, FORMULA, PARAMETERS, STRATEGY, TIME_UNIT
from ..sweeps.specs.identity import KeyChange
from ..version import VERSION
from .baseline import UNNAMED, Baseline, main_name
from .record import PLACES, Reference, changes, key_differences

_OTHER_EXPERIMENT = "the experiment differs in {}: {} in the baseline, {} now"
_CORRECTED_PARTS = {FORMULA: "strategy", PARAMETERS: "strategy", EVENTS: "built-in scenario"}
_TRIALS_MAX = 4_000_000
"""The maximum number of trials in a baseline record, unless the new run has at least as many.

The limit keeps memory use in check. A comparison needs about 200 bytes per trial, and even a small
file can claim any number of trials.
"""


class StaleError(BaselineError):
    """The error for a scenario that differs from its version in the baseline.

    `key` is the first scenario key that differs.
    """

    def __init__(self, problem: str, scenario: Scenario, key: str) -> None:
        super().__init__(problem)
        self.scenario = scenario
        self.key = key


def with_stored_fault(baseline: Baseline, scenario: Scenario) -> Scenario:
    """Return the scenario with the unit of time that its built-in fault has in the baseline."""
    record = baseline.scenarios.get(scenario.name)
    fault = fault_of(scenario)
    if record is None or fault is None:
        return scenario
    if not is_before(baseline.raftfast.version, "0.6.0"):
        return with_time_unit(scenario, record.time_unit_ms or fault.unit_ms)
    unit_ms = builtin.unit_behind(fault.name, record.scenario, fault.unit_ms)
    adapted = with_time_unit(scenario, unit_ms)
    if adapted is not scenario:
        note = (
            f"{baseline.source}: {scenario.name} faces the fault as raftfast "
            f"{baseline.raftfast.version} saved it; that release let the fault grow with the "
            f"timeout, as {TIME_UNIT}=own does now"
        )
        warnings.warn(note, Notice, stacklevel=5)
    return adapted


def reference_of(baseline: Baseline, scenario: Scenario, *, changed: bool) -> Reference:
    """Return the record that a scenario is compared with, and how the two differ.

    Raises BaselineError if there is no suitable record. Only `changed` permits other keys,
    another seed or another number of trials.
    """
    record = baseline.scenarios.get(scenario.name)
    where = f"{baseline.source}: scenario {show(scenario.name)}"
    if record is None:
        problem = f"{where} is not in the baseline; {baseline.start_anew}"
        raise StaleError(problem, scenario, "name")
    own, corrected = changes(scenario, record)
    if own and not changed:
        more = f", and {len(own) - 1} more" if len(own) > 1 else ""
        problem = (
            f"{where} differs from the baseline: {own[0]}{more}; add --allow-changed to "
            f"compare it, or {baseline.start_anew}"
        )
        raise StaleError(problem, scenario, own[0].key)
    if record.trials > max(scenario.trials, _TRIALS_MAX):
        problem = f"has {record.trials:,} trials in the baseline; run at least as many"
        raise BaselineError(f"{where} {problem} with -n {record.trials}")
    others: list[KeyChange | str] = []
    for change in corrected:
        subject = _CORRECTED_PARTS.get(change.key, "preset")
        others.append(change._replace(note=f"raftfast corrected the {subject}"))
    code = scenario.timeouts.code
    if code is not None and not own and record.scenario.get(STRATEGY) not in code.references:
        others.append(f"the source of {code.name} has changed")
    version = baseline.raftfast.version
    if version == VERSION:
        return Reference(record, own, others)
    others.append(KeyChange("raftfast", version, VERSION, PLACES))
    forms = scenario, *scenario.with_earlier_presets(since=version)
    earlier = min(forms, key=lambda form: len(key_differences(form, record)))
    return Reference(record, own, others, version, None if earlier is scenario else earlier)


class Pairing(NamedTuple):
    """The measured benchmarks beside those of the baseline.

    Attributes:
        now: The measured times, under the names by which they were matched.
        before: The baseline's times for each of these names that it has.
        removed: The benchmarks of the baseline that the measured files lack.
        guesses: A clause for each guess that was needed to match them.
    """

    now: Mapping[str, Elections]
    before: Mapping[str, Elections] = {}
    removed: Mapping[str, Elections] = {}
    guesses: Sequence[str] = ()


def paired(
    elections: Mapping[str, Elections],
    baseline: Baseline | None,
    columns: Sequence[str],
    allow_changed: bool,
) -> Pairing:
    if not (baseline and elections):
        return Pairing(elections)
    (known, now), guesses = matched([baseline.elections(), elections])
    pairs = _benchmark_pairs(baseline, known, now, changed=allow_changed)
    before = {new: known[old] for new, old in pairs.items()}
    expected = _expected(known, now, columns) - set(pairs.values())
    removed = {name: times for name, times in known.items() if name in expected}
    return Pairing(now, before, removed, guesses)


def _expected(
    known: Mapping[str, Elections], now: Mapping[str, Elections], columns: Sequence[str]
) -> set[str]:
    """Return the benchmarks of the baseline that the measured files should have."""
    methods = [times.method for times in (*now.values(), *known.values())]
    metrics = dict.fromkeys(method.column for method in methods if method.tool)
    if not columns or not metrics:
        return set(known)
    return {name for column in columns for name in selected(column, [*known, *now], metrics)}


def _benchmark_pairs(
    baseline: Baseline,
    known: Mapping[str, Elections],
    now: Mapping[str, Elections],
    *,
    changed: bool,
) -> dict[str, str]:
    """Return, for each benchmark of `now` that has one, the name of its counterpart in `known`.

    `known` holds the baseline's times. If `changed` is True, the baseline's main benchmark is
    used even if it has a different name, and the experiments may differ. Raises BaselineError
    if the baseline has no matching times.
    """
    if not known:
        raise BaselineError(f"{baseline.source}: has no measured times; {baseline.start_anew}")
    pairs = {name: name for name in now if name in known}
    new, old = main_name(now), main_name(known)
    if new is not None and old is not None:
        are_unpaired = new not in pairs and old not in pairs
        is_one_unnamed = UNNAMED in (new, old)
        if are_unpaired and (changed or is_one_unnamed):
            pairs[new] = old
    if not pairs:
        if all(times.method.tool and not times.sample.seen for times in now.values()):
            # These failures breach any check, and a tool may have garbled their names.
            return {}
        raise BaselineError(f"{baseline.source}: {_why_unpaired(baseline, known, now)}")
    for new, old in pairs.items():
        if known[old].are_stalls != now[new].are_stalls:
            raise BaselineError(
                f"{baseline.source}: only one side has stalls; {baseline.start_anew}"
            )
        if changed:
            continue
        if conflict := known[old].method.conflict(now[new].method):
            problem = _OTHER_EXPERIMENT.format(*conflict)
            raise BaselineError(
                f"{baseline.source}: {problem}; add --allow-changed, or {baseline.start_anew}"
            )
    return pairs


def _why_unpaired(
    baseline: Baseline, known: Mapping[str, Elections], now: Mapping[str, Elections]
) -> str:
    """Explain why no benchmark of `now` has a counterpart in `known`, and what to do."""
    if len(now) == len(known) == 1:
        faults = [times.method.fault for times in (*known.values(), *now.values())]
        if all(faults) and faults[0] != faults[1]:
            problem = _OTHER_EXPERIMENT.format("fault", *faults)
            return f"{problem}; {baseline.start_anew}"
    old_names, new_names = (listed(side) or "times without a name" for side in (known, now))
    remedies = ", or ".join([*_ways_to_match(known, now), baseline.start_anew])
    return f"has {old_names}, not {new_names}; {remedies}"


def _ways_to_match(known: Mapping[str, Elections], now: Mapping[str, Elections]) -> list[str]:
    """Return the advice, if any, for benchmarks whose names all differ from the baseline's."""
    if main_name(known) is not None:
        is_chosen = main_name(now) is not None
        return ["add --allow-changed" if is_chosen else "choose one with --column"]
    old_headings = _group_headings(known)
    new_headings = _group_headings(now)
    is_table = not any(times.method.tool for times in (*known.values(), *now.values()))
    if is_table and old_headings and old_headings != new_headings:
        return [f"use --per {quoted(','.join(old_headings))}"]
    return []


def _group_headings(measured: Mapping[str, Elections]) -> list[str]:
    """Return the columns that grouped the rows, which a name such as "a=1, b=2" shows."""
    first_name = next(iter(measured))
    return re.findall(r"(?:^|, )([^=,]+)=", first_name)
