"""Detects a compiled simulator that does not match the source code in a clone of the repository.

The build stores a *stamp* in the simulator. The stamp has a line for each source file, with a hash
of the file's bytes, a hash of its code, and its name. Comments and docstrings are not code, and
line endings are ignored.
"""

import hashlib
import importlib
import os
lazy import ast

lazy from raftfast.errors import RaftfastError

_PACKAGE = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
_SUFFIXES = {"core": (".py",), "_compiled": (".pxd", ".h")}


def current_stamp() -> str:
    return "\n".join(
        f"{_hash(content)} {_code_hash(name, content)} {name}"
        for name, content in _sources().items()
    )


def code_digest(stamp: str) -> str:
    """Return one hash of the names and the code of all files in a stamp."""
    without_bytes = [line.partition(" ")[2] for line in stamp.splitlines()]
    return _hash(repr(without_bytes).encode())


def is_fresh(stamp: str) -> bool:
    """Return whether the source files have the same code as when the stamp was made."""
    sources = _sources()
    lines = [line.split(" ", 2) for line in stamp.splitlines()]
    if [line[-1] for line in lines] != list(sources):
        return False
    for bytes_hash, code_hash, name in lines:
        if _hash(sources[name]) == bytes_hash:
            continue  # Parsing every file would delay every command.
        if _code_hash(name, sources[name]) != code_hash:
            return False
    return True


def check() -> None:
    """Raise RaftfastError if the extension was not built from the current source files."""
    simulator = importlib.import_module(f"{__package__}.simulator")

    if not is_fresh(getattr(simulator, "SOURCES", "")):
        raise RaftfastError(
            "the compiled simulator was not built from the current raftfast/core; run "
            "`pip install -e .`, or set RAFTFAST_PURE=1"
        )


def _sources() -> dict[str, bytes]:
    """Return the contents of the files that the build compiles, by their paths in the package."""
    sources = {}
    # Use `os.walk`, which is several times as fast as `Path.rglob`, because this runs at every
    # start in a clone.
    for top, suffixes in _SUFFIXES.items():
        for folder, _, names in sorted(os.walk(os.path.join(_PACKAGE, top))):
            for name in sorted(names):
                # Editors keep their locks and backups in hidden files, such as .#raft.py.
                if name.startswith(".") or not name.endswith(suffixes):
                    continue
                path = os.path.join(folder, name)
                inner_path = path.removeprefix(_PACKAGE + os.sep).replace(os.sep, "/")
                with open(path, "rb") as file:
                    sources[inner_path] = file.read().replace(b"\r\n", b"\n")
    return sources


def _code_hash(name: str, content: bytes) -> str:
    """Return a hash that ignores the comments, docstrings and layout of a Python file."""
    if not name.endswith(".py"):
        return _hash(content)
    try:
        tree = ast.parse(content)
    except SyntaxError, ValueError:
        return _hash(content)  # The build or the import reports the mistake, with its line.

    def is_docstring(statement: ast.stmt) -> bool:
        match statement:
            case ast.Expr(ast.Constant(str())):
                return True
        return False

    scopes: list[ast.Module | ast.ClassDef | ast.FunctionDef] = [tree]
    for scope in scopes:
        scope.body = [statement for statement in scope.body if not is_docstring(statement)]
        scopes += [x for x in scope.body if isinstance(x, ast.ClassDef | ast.FunctionDef)]
    return _hash(ast.dump(tree).encode())


def _hash(content: bytes) -> str:
    return hashlib.blake2b(content, digest_size=12).hexdigest()
