"""`raftfast init`: write an example sweep file, check file, system file or GitHub workflow."""

from __future__ import annotations

import os
import shlex

import click

from .._util.files import whole_file
from .._util.printable import as_argument
from .._util.toml import file_text, inline
from ..errors import InputError
from ..output import formats
from ..output.reports.document import Lines
from ..scenarios import preset
from .messages import advise
from .scenario_options import is_preset_name

_SWEEP, _CHECK, _WORKFLOW = "sweep.toml", "raftfast.toml", ".github/workflows/raftfast.yml"
_SYSTEM = "system.toml"
_USUAL_KEYS = (
    "cluster.nodes", "network.latency_ms", "network.loss", "node.persist_ms",
    "timeouts.election_ms", "timeouts.heartbeat_ms", "protocol.pre_vote",
)  # fmt: skip


@click.command("init", short_help="Write an example file for `sweep`, `check` or `measure`.")
@click.argument("path", required=False, metavar="[FILE|PRESET]")
@click.option("-o", "--output", "--out", "out", metavar="FILE", help="The file to write.")
@click.option("--sweep", is_flag=True, help=f"Write {_SWEEP}, which is the default.")
@click.option("--check", is_flag=True, help=f"Write {_CHECK} for `raftfast check` instead.")
@click.option(
    "--workflow", is_flag=True,
    help=f"Write {_WORKFLOW} instead, which runs the check on every pull request.",
)  # fmt: skip
@click.option("--measure", is_flag=True, help=f"Write {_SYSTEM} for `raftfast measure` instead.")
@click.option("--force", is_flag=True, help="Overwrite an existing file.")
def command(
    path: str | None,
    out: str | None,
    sweep: bool,
    check: bool,
    workflow: bool,
    measure: bool,
    force: bool,
) -> None:
    """Write a commented example file that you can edit.

    By default, this writes the sweep file sweep.toml for `raftfast sweep`. The example sweep and
    the example check both run in a few seconds. With a preset and -o, this writes a scenario file,
    or with --check a check file, that starts from the preset.
    """
    from ..checks import checklist, git
    from ..harness import system
    from ..sweeps.specs import spec

    kinds = {"--sweep": sweep, "--check": check, "--workflow": workflow, "--measure": measure}
    if sum(kinds.values()) > 1:
        raise InputError("cannot be combined", key=", ".join(x for x in kinds if kinds[x]))
    start = None if sweep or workflow or measure else _preset(path, out, is_check=check)
    if path is not None and out is not None and not start:
        raise InputError(f"cannot be combined with the file name {path}", key="--output")
    path = path if out is None else out
    folder = git.subfolder() if workflow else ""
    if path is None:
        path = _CHECK if check else _WORKFLOW if workflow else _SYSTEM if measure else _SWEEP
        if workflow:  # GitHub looks only in the root of the repository.
            path = "../" * folder.count("/") + path
            os.makedirs(os.path.dirname(path), exist_ok=True)
    if os.path.exists(path) and not force:
        remedy = "use --force to overwrite it with the example, or give a new name"
        if check and path != _CHECK:
            remedy += "; to check a scenario file, pass it to `raftfast check`"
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
        text = checklist.template(start)
        named = "" if path == _CHECK else f" {quoted}"
        lines += [f"  raftfast check{named} {x} baseline.json" for x in ("--save", "--against")]
    elif measure:
        text = system.template()
        lines.append(f"  raftfast measure {quoted} -n 3")
    elif start:
        text = _scenario(start)
        lines.append(f"  raftfast run {quoted}")
    else:
        text = spec.template()
        lines.append(f"  raftfast sweep {quoted}")
    with whole_file(path) as file:
        file.write(text.encode())
    formats.say([Lines(lines, indent=0)])


def _preset(word: str | None, out: str | None, *, is_check: bool) -> str | None:
    """Return the preset that the argument names. Without -o, the argument is the file to write."""
    if not is_preset_name(word):
        return None
    if out is None:
        other = f"--check {word} -o {_CHECK}" if is_check else f"{word} -o cluster.toml"
        advise(f"{word} is taken as a file name; for the preset, run `raftfast init {other}`")
        return None
    return preset.full_name(str(word))


def _scenario(name: str) -> str:
    """Return a scenario file that has the preset's values of the usual keys as comments."""
    from ..scenarios.scenario import Scenario

    values = {key: Scenario.preset(name).value(key) for key in _USUAL_KEYS}
    lines = [f"# {key} = {inline(value)}" for key, value in values.items() if value is not None]
    advice = "# Uncomment a key to change it. `raftfast presets default` lists all keys."
    return file_text([[f'preset = "{name}"'], [advice, *lines]])
