"""Keeps spawned workers from running the user's main script again."""

import ast
import linecache
import sys
import threading
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from types import ModuleType

_lock = threading.Lock()
_scripts: list[ModuleType] = []
"""The real main module, once for each open `hidden` block."""


@contextmanager
def hidden() -> Iterator[None]:
    """Within this block, `multiprocessing` starts processes that do not import the main script.

    `multiprocessing` has no option for this, but it skips a main module that has no file, as in a
    notebook.
    """
    with _lock:
        _scripts.append(_scripts[0] if _scripts else sys.modules["__main__"])
        copy = ModuleType("__main__")
        vars(copy).update(vars(_scripts[0]), __file__=None, __spec__=None)
        sys.modules["__main__"] = copy
    try:
        yield
    finally:
        with _lock:
            script = _scripts.pop()
            if not _scripts:
                sys.modules["__main__"] = script


def is_guarded() -> bool:
    """Return whether the main script has made this call under `if __name__ == "__main__":`."""
    script = vars(sys.modules["__main__"])
    lines = [line for frame, line in traceback.walk_stack(None) if frame.f_globals is script]
    try:
        statements = ast.parse("".join(linecache.getlines(script.get("__file__") or ""))).body
    except SyntaxError:  # The file has been edited since it started.
        return False
    if not lines:
        return False
    for statement in statements:
        if not isinstance(statement, ast.If):
            continue
        is_guard = ast.unparse(statement.test) == "__name__ == '__main__'"
        if is_guard and statement.lineno <= lines[-1] <= (statement.end_lineno or 0):
            return True
    return False
