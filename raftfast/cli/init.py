"""`raftfast init`: write an example sweep file, check file, system file or GitHub workflow."""

from __future__ import annotations

import os
import shlex

import click

from .._util.files import whole_file
from .._util.printable import as_argument
from ..errors import InputError
from ..output import formats
from ..output.reports.document import Lines
from .messages import advise
from .scenario_options import is_preset_name

_SWEEP, _CHECK, _WORKFLOW = "sweep.toml", "raftfast.toml", ".github/workflows/raftfast.yml"
_SYSTEM = "system.toml"


@click.command("init", short_help="Write an example file for `sweep`, `check` or `measure`.")
@click.argument("path", required=False, metavar="[FILE]")
@click.option("-o", "--output", "--out", "out", metavar="FILE", help="Another way to give FILE.")
@click.option("--check", is_flag=True, help=f"Write {_CHECK} for `raftfast check` instead.")
@click.option(
    "--workflow", is_flag=True,
    help=f"Write {_WORKFLOW} instead, which runs the check on every pull request.",
)  # fmt: skip
@click.option("--measure", is_flag=True, help=f"Write {_SYSTEM} for `raftfast measure` instead.")
@click.option("--force", is_flag=True, help="Overwrite an existing file.")
def command(
    path: str | None, out: str | None, check: bool, workflow: bool, measure: bool, force: bool
) -> None:
    """Write a commented example file that you can edit.

    By default, this writes the sweep file sweep.toml for `raftfast sweep`. The example sweep and
    the example check both run in a few seconds.
    """
    from ..checks import checklist, git
    from ..harness import system
    from ..sweeps.specs import spec

    kinds = {"--check": check, "--workflow": workflow, "--measure": measure}
    if sum(kinds.values()) > 1:
        raise InputError("cannot be combined", key=", ".join(x for x in kinds if kinds[x]))
    if is_preset_name(path):
        remedy = f"`raftfast presets {path}` prints the preset as a scenario file"
        advise(
            f"{path} is taken as the name of the file, and does not change the example; {remedy}"
        )
    if path is not None and out is not None:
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
        text = checklist.template()
        named = "" if path == _CHECK else f" {quoted}"
        lines += [f"  raftfast check{named} {x} baseline.json" for x in ("--save", "--against")]
    elif measure:
        text = system.template()
        lines.append(f"  raftfast measure {quoted} -n 3")
    else:
        text = spec.template()
        lines.append(f"  raftfast sweep {quoted}")
    with whole_file(path) as file:
        file.write(text.encode())
    formats.say([Lines(lines, indent=0)])
