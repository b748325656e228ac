"""Suggests a new sweep to a user who tries to change the keys of a stored sweep."""

import os
from collections.abc import Sequence

from raftfast._util.command_lines import command_line
from raftfast._util.printable import as_argument
from raftfast._util.saving import unused_name
from raftfast._util.units import ambiguous, int_if_whole
from raftfast.cli.invocation import is_given, repeat
from raftfast.output.reports.descriptions import with_option
from raftfast.runs.long_run.faults import Faults
from raftfast.scenarios.keys.notation import as_typed
from raftfast.scenarios.strategies.named_strategies import without_hash
from raftfast.scenarios.systems.settings import whole_key
from raftfast.sweeps.results import SweepResult
from raftfast.sweeps.specs.axes import Axis, list_text
from raftfast.sweeps.specs.parser import SpecParts


def new_sweep_advice(
    path: str, axes: Sequence[Axis], overrides: Sequence[str], strategy: str | None
) -> str:
    """Say how to repeat the sweep in a results file with the options of the current command."""
    with SweepResult.open(path) as stored:
        parts = stored.spec.parts
        has_samples = stored.has_samples
        faults = stored.faults
    if not _is_command_known(parts):
        return "repeat the original sweep with your changes and another -o file"

    varied_keys = {whole_key(axis.keys[0]) for axis in axes}
    stated_keys = {whole_key(text.partition("=")[0]) for text in overrides}
    if strategy:
        stated_keys.add(whole_key("strategy"))
    changed_keys = varied_keys | stated_keys

    words = []
    if parts.base.source:
        words.append(as_argument(parts.base.source))
    words += _unchanged_keys(parts, varied_keys, stated_keys)
    words += repeat()[3:]  # The first words are `raftfast sweep PATH`.
    options = _stored_options(parts, changed_keys) | _stall_options(faults)
    for option, value in options.items():
        if value is not None and option not in words:
            words += [option, str(value)]
    if has_samples or is_given("samples"):
        words.append("--samples")
    words = with_option(words, "-o", unused_name(path))
    return f"for a new sweep, run raftfast sweep {command_line(words)}"


def _is_command_known(parts: SpecParts) -> bool:
    if parts.base.source:
        return os.path.isfile(parts.base.source)
    return bool(_typed_axes(parts))


def _typed_axes(parts: SpecParts) -> list[Axis]:
    return [axis for axis in parts.axes if axis.source in ("-L", "-P")]


def _unchanged_keys(parts: SpecParts, varied_keys: set[str], stated_keys: set[str]) -> list[str]:
    """Return the stored sweep's -L and -p options, except those that the command gives again."""
    words = []
    for axis in _typed_axes(parts):
        key = axis.keys[0]
        if whole_key(key) not in varied_keys:
            words += ["-L", f"{key}={list_text(key, axis.columns[0])}"]
    for layer in parts.base.over:
        for key, value in layer.values.items():
            if whole_key(key) not in stated_keys:
                words += ["-p", f"{key}={without_hash(as_typed(key, value))}"]
    return words


def _stored_options(parts: SpecParts, changed_keys: set[str]) -> dict[str, object]:
    base = parts.base
    has_sweep_file = base.source and not base.is_scenario
    preset = None if has_sweep_file else base.sources.preset  # A sweep file names its own preset.
    options: dict[str, object] = {"--preset": preset, "--scenario": base.sources.under}
    if "trials" not in changed_keys:
        options["-n"] = parts.trials
    seed_is_default = parts.seed == 1 and not base.source  # A file may state another seed.
    seed_varies = any("seed" in axis.keys for axis in parts.axes)
    if not (seed_is_default or seed_varies or "seed" in changed_keys):
        options["-s"] = parts.seed
    return options


def _stall_options(faults: Faults | None) -> dict[str, object]:
    if faults is None:
        return {}
    pauses = faults.pauses
    options: dict[str, object] = {}
    if faults.are_stalls_given:
        options["--stalls"] = _rate(pauses.per_day, "day") if pauses else "own"
    if pauses and pauses.per_day and not is_given("stalls"):
        options["--stall-ms"] = as_typed("stall_ms", pauses.for_ms)
    if faults.are_crashes_given and faults.crashes_per_month is not None:
        options["--crashes"] = _rate(faults.crashes_per_month, "month")
    return options


def _rate(count: float, period: str) -> str:
    number = str(int_if_whole(count))
    if ambiguous(number):  # 1.125 could mean 1125, but 1.1250 cannot.
        number += "0"
    return f"{number}/{period}"
