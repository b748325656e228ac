"""`raftfast info`: the installed version, its backend, and the system."""

import os
import platform
import re
from pathlib import Path
from typing import Any
lazy from importlib import metadata

import click

from raftfast._util import cores
from raftfast.cli.options import format_option
from raftfast.cli.output import show
from raftfast.output import formats
from raftfast.output.reports.document import Item, Listing, Medium, Table
from raftfast.version import VERSION
lazy from raftfast import engine

_BUILDERS = {"GCC": rb"GCC: \([^)\0]*\) ([\w.+-]+)", "clang": rb"clang version ([\w.+-]+)"}
_CYTHON = rb"_cython_(\d+(?:_\w+?)*)\."


@click.command("info", short_help="Show the version, the backend and the system.")
@format_option(*formats.FORMATS)
def command() -> None:
    """Show the version, the backend in use and why it was chosen, the compilers, and the system.

    vector_path is the set of vector instructions that the engine uses to run several trials at
    once: avx512, avx2, neon, or portable if it uses none. All paths give the same results.
    """
    facts = _facts()
    rows = [[name, "unknown" if value is None else str(value)] for name, value in facts.items()]

    def items(medium: Medium) -> list[Item]:
        header = [] if medium.is_terminal else ["", "raftfast"]
        return [Table(header, rows, (0, 1))]

    show(Listing(items, facts, (["name", "value"], rows)))


def _facts() -> dict[str, Any]:
    backend = engine.name()
    built = _built_with() if backend == engine.COMPILED else None
    return {
        "version": VERSION,
        "backend": backend,
        "why": engine.reason(),
        "vector_path": engine.vector_path(),
        "extensions_built_with": built,
        "python": f"{platform.python_implementation()} {platform.python_version()}",
        "python_built_with": platform.python_compiler(),
        "platform": platform.platform(),
        "cores": os.cpu_count(),
        "cores_usable": cores.usable(),
        "numpy": metadata.version("numpy"),
    }


def _built_with() -> str | None:
    """Return the compilers that built the extension, or None if the binary does not name them."""
    binary = Path(str(engine.load(engine.COMPILED).__file__)).read_bytes()
    tools = []
    for name, pattern in _BUILDERS.items():
        if match := re.search(pattern, binary):
            tools.append(f"{name} {match[1].decode()}")
    if match := re.search(_CYTHON, binary):
        tools.append(f"Cython {match[1].decode().replace('_', '.')}")
    return ", ".join(tools) or None
