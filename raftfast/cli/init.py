"""`raftfast init`: write an example sweep file, check file, system file or GitHub workflow."""

from __future__ import annotations

import math
import os
from typing import TYPE_CHECKING, Any

import click

from .._util.command_lines import quoted
from .._util.files import whole_file
from .._util.printable import as_argument
from .._util.toml import file_text, inline
from ..errors import InputError
from ..output import formats
from ..output.reports.document import Lines
from ..scenarios import preset
from ..scenarios.source import is_preset_name
from .messages import print_advice
from .option_types import OUTPUT
from .scenario_options import ScenarioSource, keys_option

if TYPE_CHECKING:
    from ..scenarios.scenario import Scenario

_SWEEP = "sweep.toml"
_CHECK = "raftfast.toml"
_WORKFLOW = ".github/workflows/raftfast.yml"
_SYSTEM = "system.toml"
_CLUSTER = "cluster.toml"
_COMMON_KEYS = (
    "cluster.nodes",
    "network.latency_ms",
    "network.loss",
    "node.persist_ms",
    "timeouts.election_ms",
    "timeouts.heartbeat_ms",
    "protocol.pre_vote",
)
_CHECK_INTRODUCTION = (
    "# `raftfast init --check example.toml` writes a longer example, which explains all thresholds."
)
_SLOWER_COMMENT = "# Guards against slower elections, which a longer timeout causes."
_PAUSE_COMMENT = "# Guards against needless elections, which a shorter timeout causes."
_SLOWER_THRESHOLDS = {"mean": "<= +5%", "p99": "<= +10%"}
_PAUSE_THRESHOLDS = {"leader_changes.mean": "<= +10%"}
_PAUSE_TRIAL_TIMEOUTS = 10
"""The length of a trial with a pause, in longest election timeouts."""


@click.command("init", short_help="Write an example file for `sweep`, `check` or `measure`.")
@click.argument("path", required=False, metavar="[FILE|SCENARIO]")
@click.option(
    "-o", "--output", "--out", "out", type=OUTPUT, metavar="FILE", help="The file to write."
)
@keys_option("Set a key of the scenario, such as nodes=3. Repeatable.")
@click.option("--check", is_flag=True, help=f"Write {_CHECK} for `raftfast check` instead.")
@click.option(
    "--workflow",
    is_flag=True,
    help=f"Write {_WORKFLOW} instead, which runs the check on every pull request.",
)
@click.option("--measure", is_flag=True, help=f"Write {_SYSTEM} for `raftfast measure` instead.")
@click.option(
    "--force",
    is_flag=True,
    help="Overwrite an existing file, but a scenario only with -o.",
)
def command(
    path: str | None,
    out: str | None,
    overrides: tuple[str, ...],
    check: bool,
    workflow: bool,
    measure: bool,
    force: bool,
) -> None:
    """Write a commented example file that you can edit.

    By default, this writes the sweep file sweep.toml for `raftfast sweep`. The example sweep and
    the example check both run in a few seconds.

    Given a preset or a scenario file together with -o or -p, this writes a scenario file that
    starts from it, by default cluster.toml. With --check, it writes a check of that scenario.
    """
    from ..checks import checklist, git
    from ..sweeps.specs import spec

    _reject_conflicts(check, workflow, measure, has_keys=bool(overrides))
    base = ScenarioSource(overrides=overrides) if overrides else None
    takes_scenario = not (workflow or measure)
    if takes_scenario and _is_base_scenario(path, bool(out or overrides), is_check=check):
        base = ScenarioSource(path, overrides=overrides)
        path = None
    path = _file_name(path, out, is_check=check)
    folder = git.subfolder() if workflow else ""
    if path is None and workflow:
        # GitHub looks only in the root of the repository.
        path = "../" * folder.count("/") + _WORKFLOW
        os.makedirs(os.path.dirname(path), exist_ok=True)
    elif path is None:
        path = _default_name(check, measure, base)
    if out is None and _is_scenario_file(path):
        remedy = f"choose another name with -o, or add -o {quoted(path)} --force"
        raise InputError(f"is a scenario file that already exists; {remedy}", source=path)
    if os.path.exists(path) and not force:
        remedy = "use --force to overwrite it, or give a new name"
        raise InputError(f"already exists; {remedy}", source=path)
    argument = quoted(as_argument(path))
    lines = [f"{path} written. Edit it, then run:"]
    if workflow:
        text = checklist.workflow(folder)
        lines = [
            f"{path} written: it runs `raftfast check`",
            "on every pull request. Edit it, and set RAFTFAST to raftfast's git URL or path.",
            "Then run:",
        ]
        if not os.path.exists(_CHECK):
            lines.append("  raftfast init --check")
        lines.append("  raftfast check --save baseline.json")
    elif check:
        text = _check_file(base, path) if base else checklist.template()
        named = "" if path == _CHECK else f" {argument}"
        for option in ("--save", "--against"):
            lines.append(f"  raftfast check{named} {option} baseline.json")
    elif measure:
        from ..harness import system

        text = system.template()
        lines.append(f"  raftfast measure {argument} -n 3")
    elif base:
        text = _scenario_file(base, path)
        lines.append(f"  raftfast run {argument}")
    else:
        text = spec.template()
        lines.append(f"  raftfast sweep {argument}")
    with whole_file(path) as file:
        file.write(text.encode())
    formats.say([Lines(lines, indent=0)])


def _reject_conflicts(check: bool, workflow: bool, measure: bool, *, has_keys: bool) -> None:
    kinds = {"--check": check, "--workflow": workflow, "--measure": measure}
    chosen = [option for option, is_chosen in kinds.items() if is_chosen]
    if len(chosen) > 1:
        raise InputError("cannot be combined", key=", ".join(chosen))
    if has_keys and (workflow or measure):
        raise InputError("applies only to a scenario file or a check file", key="-p")


def _default_name(check: bool, measure: bool, base: ScenarioSource | None) -> str:
    if check:
        return _CHECK
    if measure:
        return _SYSTEM
    return _CLUSTER if base else _SWEEP


def _is_base_scenario(word: str | None, has_options: bool, is_check: bool) -> bool:
    """Return whether the argument is a scenario to start from, rather than the file to write."""
    if word is None:
        return False
    if has_options:
        return is_preset_name(word) or os.path.isfile(word)
    return is_check and _is_scenario_file(word)


def _is_scenario_file(path: str) -> bool:
    from ..scenarios.layers import read_toml

    if not os.path.isfile(path):
        return False
    try:
        tables = read_toml(path)
        # A file that names a preset is the user's scenario, even if it has a mistake.
        return "preset" in tables or bool(ScenarioSource(path).load(warns=False))
    except InputError:
        return False


def _file_name(word: str | None, out: str | None, *, is_check: bool) -> str | None:
    if word is not None and out is not None:
        raise InputError(f"cannot be combined with the file name {word}", key="--output")
    if is_preset_name(word):
        other = f"--check {word} -o {_CHECK}" if is_check else f"{word} -o {_CLUSTER}"
        remedy = f"for the preset, delete that file and run `raftfast init {other}`"
        print_advice(f"{word} is taken as a file name; {remedy}")
    return word if out is None else out


def _scenario_file(base: ScenarioSource, path: str) -> str:
    """Return a scenario file, with the values of the most common keys as comments."""
    scenario = base.load()
    if base.path is not None and not is_preset_name(base.path):
        return scenario._short_toml(path)
    values = {key: scenario.value(key) for key in _COMMON_KEYS if not scenario.is_given(key)}
    lines = [f"# {key} = {inline(value)}" for key, value in values.items() if value is not None]
    advice = "# Uncomment a key to change it. `raftfast presets default` lists all keys."
    return file_text([_lines(_scenario_keys(base, path)), [advice, *lines]])


def _check_file(base: ScenarioSource, path: str) -> str:
    """Return a check that guards against both longer and shorter election timeouts."""
    name = preset.label(base.path or "default")
    keys = _scenario_keys(base, path)
    scenario = base.load()
    slower = _check_table(name, keys, _SLOWER_THRESHOLDS)
    sections = [[_CHECK_INTRODUCTION], [_SLOWER_COMMENT, *slower]]
    pause_keys = _pause_keys(scenario)
    try:
        scenario.replace(**pause_keys)
    except InputError:
        cause = 'this scenario cannot run with kind = "steady"'
        print_advice(f"the check does not guard against shorter timeouts, because {cause}")
        return file_text(sections)
    paused = _check_table(f"{name}, leader pause", keys | pause_keys, _PAUSE_THRESHOLDS)
    return file_text([*sections, [_PAUSE_COMMENT, *paused]])


def _pause_keys(scenario: Scenario) -> dict[str, Any]:
    """Return the keys that pause the leader once, for up to twice the shortest timeout."""
    shortest_ms, longest_ms = map(math.ceil, scenario.timeouts.scaled_ms)
    length = {"uniform": [0, 2 * shortest_ms]}
    pause = {
        "do": "pause",
        "who": "leader",
        "at_ms": [longest_ms, 2 * longest_ms],
        "for_ms": length,
    }
    duration_ms = _PAUSE_TRIAL_TIMEOUTS * longest_ms
    keys = {"scenario.kind": "steady", "scenario.event": [pause], "stop.duration_ms": duration_ms}
    overruled = {"stop.on": "duration", "stop.limit_ms": duration_ms}
    return keys | {key: value for key, value in overruled.items() if scenario.is_given(key)}


def _check_table(name: str, keys: dict[str, object], thresholds: dict[str, str]) -> list[str]:
    return ["[[scenario]]", *_lines({"name": name, **keys, "thresholds": thresholds})]


def _lines(keys: dict[str, object]) -> list[str]:
    return [f"{key} = {inline(value)}" for key, value in keys.items()]


def _scenario_keys(base: ScenarioSource, path: str) -> dict[str, object]:
    """Return the keys that describe a scenario in the file `path`."""
    from ..scenarios.layers import from_overrides
    from ..scenarios.resolve import with_absolute_paths, with_relative_paths

    keys: dict[str, object] = {}
    if is_preset_name(base.path):
        keys["preset"] = preset.full_name(str(base.path))
    elif base.path is not None:
        folder = os.path.dirname(os.path.abspath(path))
        keys["file"] = os.path.relpath(base.path, folder)
    for layer in from_overrides(base.overrides):
        for key, value in layer.values.items():
            keys[key] = with_absolute_paths(key, value, layer.folder)
    return dict(with_relative_paths(keys, os.path.dirname(path)))
