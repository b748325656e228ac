"""Finds the user's own modules that a strategy imports, and runs it with exactly those."""

from __future__ import annotations

import ast
import importlib.abc
import importlib.util
import os
import sys
import sysconfig
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from importlib.machinery import ModuleSpec
from pathlib import Path
from types import ModuleType

from .._util.files import read_text

MIB_MAX = 2
"""The size of the largest Python file that is read."""

Imports = tuple[tuple[str, str, str], ...]
"""The name, the path and the source code of each module, sorted by name."""


def beside(path: str, source: str) -> Imports:
    """Return the modules in a file's folder that the file imports, directly or through others."""
    folder = Path(os.path.abspath(path)).parent
    found: dict[str, tuple[str, str]] = {}
    waiting = [*_imported(source, "")]
    while waiting:
        name = waiting.pop()
        stem = folder.joinpath(*name.split("."))
        files = [x for x in (stem / "__init__.py", stem.with_suffix(".py")) if x.is_file()]
        if files and name not in found and name.partition(".")[0] != "raftfast":
            found[name] = str(files[0]), read_text(files[0], "a Python file", most_mib=MIB_MAX)
            package = name if files[0].stem == "__init__" else name.rpartition(".")[0]
            waiting += _imported(found[name][1], package)
    return tuple((name, *found[name]) for name in sorted(found))


def _imported(source: str, package: str) -> Iterator[str]:
    """Yield the names that may be modules which the source imports, and their packages."""
    with suppress(SyntaxError, ValueError, ImportError, RecursionError):
        for node in ast.walk(ast.parse(source)):
            if isinstance(node, ast.Import | ast.ImportFrom):
                start = ""
                if isinstance(node, ast.ImportFrom):
                    relative = "." * node.level + (node.module or "")
                    start = f"{importlib.util.resolve_name(relative, package)}."
                for alias in node.names:
                    parts = f"{start}{alias.name}".split(".")
                    yield from (".".join(parts[: i + 1]) for i in range(len(parts)))


def source_of(module: ModuleType) -> str | None:
    """Return the source code of a user's own module, or None for a library."""
    path = getattr(module, "__file__", None) or ""
    libraries = sysconfig.get_path("stdlib"), f"{Path(__file__).parents[1]}{os.sep}"
    if not path.endswith(".py") or "-packages" in path or path.startswith(libraries):
        return None
    with suppress(OSError):
        return Path(path).read_text("utf-8", "replace")
    return None


class _Finder(importlib.abc.SourceLoader):
    def __init__(self, imports: Imports) -> None:
        self._paths = {name: path for name, path, _ in imports}
        self._sources = {path: source for _, path, source in imports}

    def find_spec(self, name: str, *_: object) -> ModuleSpec | None:
        return importlib.util.spec_from_loader(name, self) if name in self._paths else None

    def get_filename(self, fullname: str) -> str:
        return self._paths[fullname]

    def get_data(self, path: str) -> bytes:
        return self._sources[path].encode()


@contextmanager
def importing(imports: Imports, folder: str) -> Iterator[None]:
    """Import the given modules from their source code, whatever the disk or `sys.modules` holds."""
    finder = _Finder(imports)
    before = {name: sys.modules.pop(name) for name, *_ in imports if name in sys.modules}
    sys.meta_path.insert(0, finder)
    sys.path.insert(0, folder)  # for compiled modules
    try:
        yield
    finally:
        sys.path.remove(folder)
        sys.meta_path.remove(finder)
        sys.modules.update(before)
