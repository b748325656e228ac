"""Loads strategies that are written in Python or C, and identifies the version of their code.

Code is loaded only if a command-line option names it, or if it is passed as a Python argument. A
scenario stores only the `reference` of its code, so opening a scenario, a results file or a
baseline never runs any code.
"""

from __future__ import annotations

import hashlib
import inspect
import os
import sys
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import lru_cache
from types import ModuleType
from typing import Any

from .. import callbacks
from .._util.files import read_text
from .._util.wording import joined
from ..errors import InputError
from .named_strategies import CODE_FILE

_UNVERSIONED = "compiled"
_HASH_DIGITS = 12
_MIB_MAX = 2


@dataclass(frozen=True, eq=False)
class Code:
    """A loaded strategy, which is a class, an instance or a compiled function that draws timeouts.

    Attributes:
        name: The name of the strategy in reports.
        version: A hash of the strategy's source code, or "compiled" if there is no source.
        implementation: The class, instance or function itself.
        origin: The file's path, its source code and the name of the class, if the strategy was
            loaded from a file. Otherwise it is None.

    Example:
        >>> class Constant:
        ...     def timeout_ms(self, draw):
        ...         return 200
        >>> Scenario.preset("paper").with_strategy(Constant).timeouts.code.is_python
        True
    """

    name: str
    version: str
    implementation: object
    origin: tuple[str, str, str] | None = None

    @property
    def reference(self) -> str:
        """The value of the key `strategy` in scenarios that use this code."""
        return f"{self.name}@{self.version}"

    @property
    def has_source(self) -> bool:
        """Whether `version` changes with the code. This is false for a compiled function."""
        return self.version != _UNVERSIONED

    @property
    def is_python(self) -> bool:
        """Whether the strategy is a Python class or an instance of a Python class."""
        return callbacks.is_python(self.implementation)

    def takes(self, parameter: str) -> bool:
        """Return whether the strategy is a class whose constructor accepts a parameter.

        Args:
            parameter: The name of the parameter.
        """
        if not isinstance(self.implementation, type):
            return False
        try:
            inspect.signature(self.implementation).bind_partial(**{parameter: 0})
        except (TypeError, ValueError):
            return False
        return True

    def __reduce__(self) -> tuple[Any, ...]:
        # Pickle the source, because a worker cannot import the file, and it may have changed since.
        if self.origin is not None:
            return _from_source, self.origin
        return Code, (self.name, self.version, self.implementation)


def loaded(strategy: object) -> tuple[str, Mapping[str, Code]]:
    """Load a strategy. Return the value for the `strategy` key, and the code keyed by reference.

    `strategy` is a name, a formula, "FILE.py:Class", a class, an instance or a compiled function. A
    name or a formula has no code. Raises InputError if the argument is anything else, or if the
    file cannot be read or run.
    """
    if not isinstance(strategy, str):
        code = _of_object(strategy)
    elif match := CODE_FILE.fullmatch(strategy):
        source = read_text(match["path"], "a Python file", most_mib=_MIB_MAX)
        code = _from_source(match["path"], source, match["name"] or "")
    else:
        return strategy, {}
    return code.reference, {code.reference: code}


def _of_object(strategy: object) -> Code:
    name = callbacks.name_of(strategy)
    if not callbacks.is_python(strategy):
        callbacks.address(strategy)
        return Code(name, _UNVERSIONED, strategy)
    return Code(name, _hash("\n".join(_description(strategy, set()))), strategy)


@lru_cache(maxsize=16)
def _from_source(path: str, source: str, name: str) -> Code:
    """Run the source code of a file, and return the strategy that it defines as `name`."""
    version = _hash(source.replace("\r\n", "\n"))
    module = ModuleType(f"raftfast_strategy_{version}")
    module.__file__ = path
    sys.modules[module.__name__] = module  # Dataclasses look up their module.
    folder = os.path.dirname(os.path.abspath(path))
    sys.path.insert(0, folder)
    try:
        exec(compile(source, path, "exec", dont_inherit=True), vars(module))
    except (Exception, SystemExit) as error:
        raise callbacks.failure(error, path, "while the file was loaded") from error
    finally:
        sys.path.remove(folder)
    if name not in vars(module):
        classes = [
            f"{path}:{key}"
            for key, value in vars(module).items()
            if isinstance(value, type) and callbacks.is_python(value) and key != "Strategy"
        ]
        problem = f"does not define {name}" if name else "needs the name of a class"
        remedy = f"use {joined(classes, 'or')}" if classes else "no class has a method timeout_ms"
        raise InputError(f"{problem}; {remedy}", source=path)
    strategy = vars(module)[name]
    if not callbacks.is_python(strategy):
        callbacks.address(strategy)
    return Code(f"{os.path.basename(path)}:{name}", version, strategy, (path, source, name))


def _hash(text: str) -> str:
    return hashlib.sha256(text.encode(errors="replace")).hexdigest()[:_HASH_DIGITS]


def _description(value: object, seen: set[int]) -> Iterator[str]:
    """Yield strings that describe the behaviour of a class or instance, for hashing.

    The strings cover its methods' source code and its attribute values. They also recursively cover
    the global names that the methods use. Modules and the rest of the file are not covered.
    """
    if inspect.ismodule(value) or id(value) in seen:
        return
    members: Mapping[str, object] = {}
    value = getattr(value, "__func__", None) or getattr(value, "fget", None) or value
    if inspect.isfunction(value):
        seen.add(id(value))
        try:
            yield inspect.getsource(value)
        except OSError:  # There is no source file, as in an interactive session.
            yield repr((value.__code__.co_code, value.__code__.co_consts, value.__code__.co_names))
        used = inspect.getclosurevars(value)
        members = {**used.globals, **used.nonlocals, "defaults": value.__defaults__}
    elif isinstance(value, type):
        seen.add(id(value))
        own = (base for base in reversed(value.__mro__) if base.__module__ != "builtins")
        members = {
            name: member
            for base in own
            for name, member in vars(base).items()
            if name in ("__init__", "__post_init__") or not name.startswith(("__", "_abc", "_is_"))
        }
    elif callbacks.is_python(value):
        seen.add(id(value))
        members = {"class": type(value), "state": value.__getstate__()}
    else:
        yield repr(value)
    for name in sorted(members):
        yield name
        yield from _description(members[name], seen)
