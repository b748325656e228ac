"""`raftfast init`: write an example sweep file, check file, system file or GitHub workflow."""

from __future__ import annotations

import os
import shlex
from contextlib import suppress

import click

from .._util.files import whole_file
from .._util.printable import as_argument
from .._util.toml import file_text, inline, pairs
from ..errors import InputError
from ..output import formats
from ..output.reports.document import Lines
from ..scenarios import preset
from ..scenarios.source import is_preset_name
from .messages import advise
from .option_types import OUTPUT
from .scenario_options import ScenarioSource, keys_option

_SWEEP, _CHECK, _WORKFLOW = "sweep.toml", "raftfast.toml", ".github/workflows/raftfast.yml"
_SYSTEM, _CLUSTER = "system.toml", "cluster.toml"
_USUAL_KEYS = (
    "cluster.nodes",
    "network.latency_ms",
    "network.loss",
    "node.persist_ms",
    "timeouts.election_ms",
    "timeouts.heartbeat_ms",
    "protocol.pre_vote",
)
_THRESHOLDS = """\
# `raftfast init --check example.toml` writes a longer example, which explains all thresholds.

[thresholds]                # relative to the baseline; "<= 5s" would be an absolute limit
mean = "<= +5%"
p99 = "<= +10%"\
"""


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
@click.option("--force", is_flag=True, help="Overwrite an existing file.")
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

    kinds = {"--check": check, "--workflow": workflow, "--measure": measure}
    if sum(kinds.values()) > 1:
        raise InputError("cannot be combined", key=", ".join(x for x in kinds if kinds[x]))
    if overrides and (workflow or measure):
        raise InputError("applies only to a scenario file or a check file", key="-p")
    start = ScenarioSource(overrides=overrides) if overrides else None
    if not (workflow or measure) and _is_start(path, bool(out or overrides), check and not force):
        start, path = ScenarioSource(path, overrides=overrides), None
    path = _file_name(path, out, is_check=check)
    folder = git.subfolder() if workflow else ""
    if path is None:
        plain = _CLUSTER if start else _SWEEP
        path = _CHECK if check else _WORKFLOW if workflow else _SYSTEM if measure else plain
        if workflow:  # GitHub looks only in the root of the repository.
            path = "../" * folder.count("/") + path
            os.makedirs(os.path.dirname(path), exist_ok=True)
    if os.path.exists(path) and not force:
        remedy = "use --force to overwrite it with the example, or give a new name"
        if start:  # With --force alone, `init --check FILE` would overwrite the scenario file.
            remedy = f"choose another name with -o, or add -o {shlex.quote(path)} --force"
        raise InputError(f"already exists; {remedy}", source=path)
    quoted = shlex.quote(as_argument(path))
    lines = [f"{path} written. Edit it, then run:"]
    if workflow:
        text = checklist.workflow(folder)
        lines = [
            f"{path} written: it runs `raftfast check`",
            "on every pull request. Set RAFTFAST in it to the source that pip should install.",
            "Then run:",
            "  raftfast init --check",
            "  raftfast check --save baseline.json",
        ]
    elif check:
        text = _check_file(start, path) if start else checklist.template()
        named = "" if path == _CHECK else f" {quoted}"
        lines += [f"  raftfast check{named} {x} baseline.json" for x in ("--save", "--against")]
    elif measure:
        from ..harness import system

        text = system.template()
        lines.append(f"  raftfast measure {quoted} -n 3")
    elif start:
        text = _scenario_file(start, path)
        lines.append(f"  raftfast run {quoted}")
    else:
        text = spec.template()
        lines.append(f"  raftfast sweep {quoted}")
    with whole_file(path) as file:
        file.write(text.encode())
    formats.say([Lines(lines, indent=0)])


def _is_start(word: str | None, has_options: bool, is_check: bool) -> bool:
    """Return whether the argument is a scenario to start from, rather than the file to write."""
    if word is not None and os.path.isfile(word) and is_check and not has_options:
        with suppress(InputError):
            return bool(ScenarioSource(word).load(warns=False))
    return has_options and word is not None and (is_preset_name(word) or os.path.isfile(word))


def _file_name(word: str | None, out: str | None, *, is_check: bool) -> str | None:
    if word is not None and out is not None:
        raise InputError(f"cannot be combined with the file name {word}", key="--output")
    if is_preset_name(word):
        other = f"--check {word} -o {_CHECK}" if is_check else f"{word} -o {_CLUSTER}"
        remedy = f"for the preset, delete that file and run `raftfast init {other}`"
        advise(f"{word} is taken as a file name; {remedy}")
    return word if out is None else out


def _scenario_file(start: ScenarioSource, path: str) -> str:
    """Return a scenario file, with the values of the usual keys as comments."""
    scenario = start.load()
    if start.path is not None and not is_preset_name(start.path):
        return scenario._short_toml(path)
    values = {key: scenario.value(key) for key in _USUAL_KEYS if not scenario.is_given(key)}
    lines = [f"# {key} = {inline(value)}" for key, value in values.items() if value is not None]
    advice = "# Uncomment a key to change it. `raftfast presets default` lists all keys."
    return file_text([_keys(start, path), [advice, *lines]])


def _check_file(start: ScenarioSource, path: str) -> str:
    start.load()
    name = preset.label(start.path or "default")
    return file_text([[_THRESHOLDS], ["[[scenario]]", *pairs({"name": name}), *_keys(start, path)]])


def _keys(start: ScenarioSource, path: str) -> list[str]:
    """Return the lines that describe a scenario in the file `path`."""
    from ..scenarios.layers import from_overrides
    from ..scenarios.rules import with_absolute_paths, with_relative_paths

    keys: dict[str, object] = {}
    if is_preset_name(start.path):
        keys["preset"] = preset.full_name(str(start.path))
    elif start.path is not None:
        keys["file"] = os.path.relpath(start.path, os.path.dirname(os.path.abspath(path)))
    for layer in from_overrides(start.overrides):
        keys |= {key: with_absolute_paths(key, x, layer.folder) for key, x in layer.values.items()}
    keys = with_relative_paths(keys, os.path.dirname(path))
    return [f"{key} = {inline(value)}" for key, value in keys.items()]
