"""Finds the user's code and values that a strategy can reach, and hashes them."""

from __future__ import annotations

import dis
import hashlib
import importlib
import importlib.util
import inspect
import os
import random
import sys
import sysconfig
import warnings
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import cache, lru_cache
from pathlib import Path
from types import (
    BuiltinMethodType,
    CodeType,
    FunctionType,
    MappingProxyType,
    MethodType,
    ModuleType,
)
from typing import Any, NamedTuple

from ..rules import Rules

HASH_DIGITS = 12
_LITERALS = (type(None), bool, float, complex, str, bytes, type(...))
_METHODS = (FunctionType, staticmethod, classmethod, property)
_PICKLE_PROTOCOL = 4

Described = tuple[str, Iterable[object]]
"""A value's label, and the values that it contains."""


class Contents:
    """Walks through everything that a strategy refers to, except for library code.

    Attributes:
        functions: The user's functions that the strategy can reach.
        hash: A hash that is the same in every process that has the same code and values.
    """

    def __init__(self, strategy: object, known_files: Collection[str] = ()) -> None:
        """The source code in `known_files` is left out, because the caller has hashed it."""
        self.functions: list[FunctionType] = []
        self._known_files = known_files
        self._package = _defining_package(strategy)
        self._visited: dict[int, tuple[int, object]] = {}
        with warnings.catch_warnings(action="ignore"):
            self.hash = self._hash([strategy, *_generator_states(strategy)])[:HASH_DIGITS]

    def _hash(self, root: object) -> str:
        digest = hashlib.sha256()
        pending = [root]
        while pending:
            label, parts = self._visit(pending.pop())
            parts = list(parts)
            digest.update(f"{label}/{len(parts)};".encode(errors="backslashreplace"))
            pending += parts
        return digest.hexdigest()

    def _visit(self, value: Any) -> Described:
        kind = type(value)
        if kind in _LITERALS:
            return repr(value), ()
        if kind is int:
            return hex(value), ()
        if kind is tuple:
            return "tuple", value
        if issubclass(kind, set | frozenset):
            return "set", sorted(map(self._hash_set_member, value))
        if id(value) in self._visited:
            return f"again {self._visited[id(value)][0]}", ()
        self._visited[id(value)] = len(self._visited), value  # The reference keeps the id unique.
        return self._describe(value)

    def _hash_set_member(self, member: object) -> str:
        """Hash a set member independently of the others, because their order varies by process."""
        count = len(self._visited)
        digest = self._hash(member)
        while len(self._visited) > count:
            self._visited.popitem()
        return digest

    def _describe(self, value: Any) -> Described:
        kind = type(value)
        if kind is list:
            return "list", value
        if kind in (dict, MappingProxyType):
            return "dict", value.items()
        if kind is FunctionType:
            return self._describe_function(value)
        if issubclass(kind, type):
            return self._describe_class(value)
        if issubclass(kind, ModuleType):
            return self._describe_module(value)
        return _describe_object(value)

    def _describe_function(self, function: FunctionType) -> Described:
        cells = []
        for cell in function.__closure__ or ():
            with suppress(ValueError):  # The cell is empty.
                cells.append(cell.cell_contents)
        if not self._is_user_module(function.__globals__.get("__name__", "")):
            # A library's decorator keeps the user's function in one of these places.
            return function.__qualname__, (*cells, vars(function))

        self.functions.append(function)
        code = function.__code__
        used = _names_used(code)
        scope = function.__globals__
        values = {name: scope[name] for name in used.globals if name in scope}
        values |= {f"import {name}": self._imported(name, scope) for name in used.imports}
        defaults = function.__defaults__, function.__kwdefaults__
        attributes = self._module_attributes([*values.values(), *cells], used.attributes)
        text = code.co_qualname if code.co_filename in self._known_files else _source_text(code)
        return text, (values, cells, defaults, vars(function), attributes)

    def _imported(self, name: str, scope: Mapping[str, Any]) -> ModuleType | None:
        """Return the user's module that a function imports when it is called, or None."""
        with suppress(Exception):
            full_name = importlib.util.resolve_name(name, scope.get("__package__"))
            package = full_name.partition(".")[0]
            spec = importlib.util.find_spec(package)
            if spec is None or spec.origin in self._known_files:
                return None
            is_user_file = spec.origin is None or _is_user_file(spec.origin)
            if is_user_file or package == self._package:
                return importlib.import_module(full_name)
        return None

    def _module_attributes(self, values: list[object], names: Iterable[str]) -> list[object]:
        """Look up `names` in each of the user's modules among `values`."""
        attributes = []
        visited = set()
        while values:
            module = values.pop()
            if not issubclass(type(module), ModuleType) or id(module) in visited:
                continue
            visited.add(id(module))
            members = vars(module)
            if self._is_user_module(members.get("__name__", "")):
                named = {name: members[name] for name in names if name in members}
                attributes.append(named)
                values += named.values()
        return list(attributes)

    def _describe_class(self, cls: type) -> Described:
        if not self._is_user_module(cls.__module__):
            return cls.__qualname__, ()
        members = {
            name: member
            for name, member in vars(cls).items()
            if isinstance(member, _METHODS) or not _is_internal(name)
        }
        defaults = []
        # A class that a library generated may store its field defaults elsewhere.
        if type(cls) is not type:
            with suppress(TypeError, ValueError):
                defaults = [
                    parameter.default for parameter in inspect.signature(cls).parameters.values()
                ]
        return "class", (cls.__bases__, members, defaults)

    def _describe_module(self, module: ModuleType) -> Described:
        path = vars(module).get("__file__") or ""
        name = vars(module).get("__name__", "")
        if path and path not in self._known_files and self._is_user_module(name):
            with suppress(OSError):
                return Path(path).read_text("utf-8", "replace"), ()
        return name, ()

    def _is_user_module(self, module_name: str) -> bool:
        package = str(module_name).partition(".")[0]
        if package == self._package:  # The user may have installed the strategy's package.
            return True
        path = getattr(sys.modules.get(module_name), "__file__", None)
        return _is_user_file(path) if path else package not in sys.stdlib_module_names


def _defining_package(strategy: Any) -> str | None:
    """Return the package that defines a strategy, unless that is raftfast or Python itself."""
    defined = getattr(strategy, "func", strategy)  # `functools.partial`
    package = str(getattr(defined, "__module__", "")).partition(".")[0]
    return None if package == "raftfast" or package in sys.stdlib_module_names else package


@cache
def _library_folders() -> tuple[str, str]:
    return sysconfig.get_path("stdlib"), f"{Path(__file__).parents[1]}{os.sep}"


def _is_user_file(path: str) -> bool:
    is_library = "-packages" in path or path.startswith(_library_folders())
    return path.endswith(".py") and not is_library


def module_source(module: ModuleType) -> str | None:
    """Return the source code of a user's own module, or None for a library."""
    path = getattr(module, "__file__", None) or ""
    if _is_user_file(path):
        with suppress(OSError):
            return Path(path).read_text("utf-8", "replace")
    return None


def _is_internal(name: str) -> bool:
    """Return whether Python or a library has put this attribute into a class."""
    return name == "_abc_impl" or (name.startswith("__") and name.endswith("__"))


def _is_generator(value: object) -> bool:
    is_from_numpy = str(type(value).__module__).startswith("numpy.random")
    return is_from_numpy or issubclass(type(value), random.Random)


def _generator_states(strategy: object) -> Iterator[object]:
    """Yield the states of a rule's random generators, because each copy starts from them."""
    if not isinstance(strategy, Rules):
        return
    for value in filter(_is_generator, vars(strategy).values()):
        generator = getattr(value, "bit_generator", value)
        with suppress(NotImplementedError):  # `random.SystemRandom`
            yield generator.__getstate__()


def _describe_object(value: Any) -> Described:
    kind = type(value)
    if kind in (MethodType, staticmethod, classmethod):
        return kind.__name__, (value.__func__, getattr(value, "__self__", None))
    if kind is BuiltinMethodType:
        return value.__name__, [value.__self__]
    if issubclass(kind, property):
        return "property", (value.fget, value.fset)
    if _is_generator(value) or value is os.environ:
        return kind.__name__, ()  # Their state differs from process to process.
    return "instance", (kind, _instance_state(value))


def _instance_state(value: Any) -> object:
    """Return the state that pickle would store for an instance, or else its attributes."""
    attributes = None
    with suppress(Exception):
        attributes = vars(value)
    if attributes and "__wrapped__" in attributes:  # a function with a cache, or a compiled one
        return attributes["__wrapped__"]
    try:
        reduced = value.__reduce_ex__(_PICKLE_PROTOCOL)
        if isinstance(reduced, str):
            return reduced
        arguments_and_state = reduced[1:3]
        items = [list(iterator or ()) for iterator in reduced[3:5]]
        return arguments_and_state, items
    except Exception:
        return attributes


class _Names(NamedTuple):
    globals: list[str]
    imports: list[str]
    attributes: list[str]


def walk_code(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in filter(inspect.iscode, code.co_consts):
        yield from walk_code(constant)


@lru_cache(maxsize=1024)
def _names_used(code: CodeType) -> _Names:
    global_names = set()
    imports = set()
    attributes: set[str] = set()
    for part in walk_code(code):
        strings = {constant for constant in part.co_consts if isinstance(constant, str)}
        attributes |= {*part.co_names, *strings}  # `getattr` takes a string.
        if "globals" in part.co_names:
            global_names |= strings
        instructions = [
            instruction
            for instruction in dis.get_instructions(part)
            if instruction.opname != "EXTENDED_ARG"
        ]
        for index, instruction in enumerate(instructions):
            if instruction.opname in ("LOAD_GLOBAL", "LOAD_NAME"):
                global_names.add(instruction.argval)
            elif instruction.opname == "IMPORT_NAME":
                level = instructions[index - 2].argval
                imports.add("." * level + instruction.argval)
    public = (
        sorted(name for name in names if not _is_internal(name))
        for names in (global_names, imports, attributes)
    )
    return _Names(*public)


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
