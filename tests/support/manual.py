"""Generates the reference pages on commands and on the Python API from the code."""

from __future__ import annotations

import inspect

import click

import raftfast
from raftfast import cli
from raftfast.sweeps.columns import SweepColumns

INTRODUCTION = (
    "This page lists the supported API, which you import from `raftfast`. The types of the "
    "parts of a result can be imported too, and `help()` describes their attributes.\n\n"
    "`to_pandas()` returns a result as a data frame. A row is a trial, a comparison, a point of a "
    "sweep, or a timeout that `tune` considered. `drop_constant=True` omits constant columns."
)
GENERATED = "<!-- Generated from the code by tests/support/manual.py. -->"


def commands_page() -> str:
    """The help of every command, as it appears on a terminal of 100 columns."""
    group = next(value for value in vars(cli).values() if isinstance(value, click.Group))
    settings = {**group.context_settings, "terminal_width": 100, "max_content_width": 100}
    root = click.Context(group, info_name="raftfast", **settings)
    parts = ["# Commands", GENERATED, f"```text\n{group.get_help(root)}\n```"]
    for name in group.list_commands(root):
        command = group.get_command(root, name)
        text = command.get_help(click.Context(command, root, name))
        parts += [f"## {name}", f"```text\n{text}\n```"]
    return "\n\n".join(parts) + "\n"


def _summary(value: object) -> str:
    return " ".join((inspect.getdoc(value) or "").partition("\n\n")[0].split()).replace("|", "/")


def _call(name: str, function: object) -> str:
    """A signature without its types."""
    parameters = inspect.signature(function).parameters.values()
    untyped = [x.replace(annotation=x.empty) for x in parameters if x.name not in ("self", "cls")]
    return f"{name}{inspect.Signature(untyped)}"


def _members(kind: type) -> list[str]:
    rows = []
    inherited = vars(SweepColumns) if issubclass(kind, SweepColumns) else {}
    for name, member in {**vars(kind), **inherited}.items():
        function = getattr(member, "__func__", member)
        if name[0] != "_" and inspect.isfunction(function):
            rows.append(f"| `{_call(name, function)}` | {_summary(function)} |")
        elif name[0] != "_" and (hasattr(member, "fget") or hasattr(member, "func")):
            rows.append(f"| `{name}` | {_summary(member)} |")
    return ["\n".join(["| member | purpose |", "|---|---|", *rows])] * bool(rows)


def python_page() -> str:
    """The docstrings of the public names."""
    parts = ["# Python API", GENERATED, INTRODUCTION]
    for name in raftfast.SUPPORTED:
        value = getattr(raftfast, name)
        text = inspect.getdoc(value)
        text = text if inspect.isclass(value) else f"{_call(name, value)}\n\n{text}"
        parts += [f"## {name}", f"```text\n{text}\n```"]
        parts += _members(value) if inspect.isclass(value) else []
    return "\n\n".join(parts) + "\n"
