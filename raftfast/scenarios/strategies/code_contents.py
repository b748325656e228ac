"""Hashes the source text of a class, an instance or a function. Nothing is imported or called.

The hash notices edits to rarely taken branches. All else that a strategy depends on, such as data
and environment variables, is left to the sample of trials in `sweeps.stored_code`.
"""

import ast
import dis
import hashlib
import inspect
import linecache
import os
import sys
import sysconfig
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import cache, cached_property, lru_cache, partial
from pathlib import Path
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any

HASH_DIGITS = 12
_WRAPPERS = {
    MethodType: ("__func__", "__self__"),
    staticmethod: ("__func__",),
    classmethod: ("__func__",),
    property: ("fget",),
}
_ASSIGNMENTS = ast.Assign, ast.AnnAssign, ast.AugAssign


class Contents:
    """Follows names from a strategy through the user's code, but does not look into data.

    With `skips_state`, it ignores two kinds of values that calling the strategy stores: those of
    cached properties, whose text it follows instead, and the globals that a constructor sets.

    Attributes:
        functions: The user's functions that the strategy can reach.
        modules: The modules that these functions use.
        data: The values that it can reach, and that the hash leaves out.
        hash: A hash of these functions' text, of the top-level statements that set the names which
            they use, and of `constants`.
        constants: The numbers and strings that they can reach by name but do not assign, except
            for absolute paths.
    """

    def __init__(self, strategy: object, *, skips_state: bool = False) -> None:
        self.functions: list[FunctionType] = []
        self.modules: list[ModuleType] = []
        self.data: list[object] = []
        self._texts: list[str] = []
        self._assigned: set[str] = set()
        defined = strategy.func if type(strategy) is partial else strategy
        self._package = str(getattr(defined, "__module__", "")).partition(".")[0]
        self._skips_state = skips_state
        # The user has constructed an instance, so its globals may hold the user's arguments.
        self._skips_set_globals = skips_state and isinstance(defined, type | FunctionType)
        constants = []
        visited: dict[int, object] = {}
        pending: list[tuple[str, Any]] = [("", strategy)]
        while pending:
            name, value = pending.pop()
            kind = type(value)
            if kind in (bool, int, float) or (kind is str and not os.path.isabs(value)):
                constants.append((name, f"{name}={hex(value) if kind is int else repr(value)}"))
            elif id(value) not in visited:
                visited[id(value)] = value
                pending += self._members(value)
        self.constants = [text for name, text in constants if name not in self._assigned]
        self.hash = text_hash("\n".join([*self._texts, *self.constants]))

    def _members(self, value: Any) -> Iterator[tuple[str, object]]:
        kind = type(value)
        if kind is partial:
            yield from (("", part) for part in (value.func, *value.args))
            yield from value.keywords.items()
        elif kind in _WRAPPERS:
            yield from ((name, getattr(value, name)) for name in _WRAPPERS[kind])
        elif kind is FunctionType:
            yield from self._function_members(value)
        elif issubclass(kind, ModuleType):
            self.modules.append(value)
            self._texts += filter(None, [module_source(value)])
        elif issubclass(kind, type):
            if self._is_users(value.__module__):
                yield from self._class_members(value)
        else:
            attributes = _attributes(value)
            if self._is_users(kind.__module__):
                yield "", kind
                for name, attribute in attributes.items():
                    if not self._is_skipped_cache(inspect.getattr_static(kind, name, None)):
                        yield name, attribute
            elif "__wrapped__" in attributes:  # a function with a cache
                yield "", attributes["__wrapped__"]
            else:
                self.data.append(value)

    def _class_members(self, kind: type) -> Iterator[tuple[str, object]]:
        yield from (("", base) for base in kind.__bases__)
        for name, member in vars(kind).items():
            if self._is_skipped_cache(member):
                yield name, member.func
            elif type(member) is FunctionType or not name.startswith("_"):
                yield name, member

    def _is_skipped_cache(self, member: object) -> bool:
        return self._skips_state and type(member) is cached_property

    def _function_members(self, function: FunctionType) -> Iterator[tuple[str, object]]:
        code, scope = function.__code__, function.__globals__
        if code.co_qualname.startswith("__create_fn__"):  # Dataclasses generate these.
            return
        is_users = self._is_users(scope.get("__name__", ""))
        for name, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
            with suppress(ValueError):  # The cell is empty.
                # A library's decorator keeps the user's function in a cell.
                if is_users or type(cell.cell_contents) is FunctionType:
                    yield name, cell.cell_contents
        if not is_users:
            return
        self.functions.append(function)
        self._texts.append(_source_text(code))
        yield from (("", default) for default in function.__defaults__ or ())
        yield from (function.__kwdefaults__ or {}).items()
        used = _names(code, "LOAD_GLOBAL", "LOAD_NAME")
        if code.co_name not in ("__init__", "__post_init__"):
            self._assigned.update(_names(code, "STORE_GLOBAL", "STORE_DEREF", "STORE_ATTR"))
        elif self._skips_set_globals:
            self._assigned.update(_names(code, "STORE_GLOBAL"))
        linecache.checkcache(code.co_filename)
        statements = _statements("".join(linecache.getlines(code.co_filename)))
        for name in filter(scope.__contains__, used):
            self._texts += statements.get(name, ())
            yield name, scope[name]
            if type(scope[name]) is ModuleType and self._is_users(scope[name].__name__):
                members = vars(scope[name])
                for key in _names(code, "LOAD_ATTR"):
                    if key in members and not key.startswith("__"):
                        yield key, members[key]

    def _is_users(self, module_name: str) -> bool:
        package = str(module_name).partition(".")[0]
        if package == "raftfast" or package in sys.stdlib_module_names - {"__main__"}:
            return False
        path = getattr(sys.modules.get(module_name), "__file__", None)
        # The user may have installed the strategy's package.
        return package == self._package or not path or _is_user_file(path)


def text_hash(text: str) -> str:
    return hashlib.sha256(text.encode(errors="replace")).hexdigest()[:HASH_DIGITS]


def _attributes(value: object) -> Mapping[str, object]:
    with suppress(AttributeError):
        attributes = object.__getattribute__(value, "__dict__")
        return {name: attributes[name] for name in sorted(attributes)}
    return {}


@cache
def _library_folders() -> tuple[str, str]:
    return sysconfig.get_path("stdlib"), f"{Path(__file__).parents[2]}{os.sep}"


def _is_user_file(path: str) -> bool:
    is_installed = not {"site-packages", "dist-packages"}.isdisjoint(Path(path).parts)
    return path.endswith(".py") and not is_installed and not path.startswith(_library_folders())


def module_source(module: ModuleType) -> str | None:
    """Return the source code of a user's own module, or None for a library."""
    path = vars(module).get("__file__") or ""
    if _is_user_file(path):
        with suppress(OSError):
            return Path(path).read_text("utf-8", "replace")
    return None


def walk_code(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in filter(inspect.iscode, code.co_consts):
        yield from walk_code(constant)


@lru_cache(maxsize=1024)
def _names(code: CodeType, *operations: str) -> list[str]:
    steps = (step for part in walk_code(code) for step in dis.get_instructions(part))
    return sorted({step.argval for step in steps if step.opname in operations})


@lru_cache(maxsize=16)
def _statements(source: str) -> dict[str, list[str]]:
    """Return the text of a file's top-level assignments and classes, by the names that they set."""
    texts: dict[str, list[str]] = {}
    lines = source.split("\n")
    with suppress(SyntaxError, ValueError):
        for node in ast.parse(source).body:
            names = [node.name] if isinstance(node, ast.ClassDef) else []
            if isinstance(node, _ASSIGNMENTS):
                targets = node.targets if isinstance(node, ast.Assign) else [node.target]
                parts = (part for target in targets for part in ast.walk(target))
                names = [part.id for part in parts if isinstance(part, ast.Name)]
            for name in names:
                texts.setdefault(name, []).extend(lines[node.lineno - 1 : node.end_lineno])
    return texts


@lru_cache(maxsize=1024)
def _source_text(code: CodeType) -> str:
    """Return a function's source, which, unlike its bytecode, survives a Python upgrade."""
    if code.co_name != "<lambda>":  # Several lambdas may share a line.
        with suppress(OSError, TypeError, SyntaxError):
            return inspect.getsource(code)
    parts = []
    for part in walk_code(code):
        constants = [
            sorted(map(repr, constant)) if isinstance(constant, frozenset) else constant
            for constant in part.co_consts
            if not inspect.iscode(constant)
        ]
        parts.append((part.co_code, part.co_names, part.co_varnames, constants))
    return repr(parts)
