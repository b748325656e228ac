"""Loads strategies that are written in Python or C, and identifies the version of their code.

Code is loaded only if a command-line option names it, or if it is passed as a Python argument. A
scenario stores only the `reference` of its code, so opening a scenario, a results file or a
baseline never runs any code.
"""

from __future__ import annotations

import ast
import hashlib
import importlib.abc
import importlib.util
import inspect
import os
import sys
import sysconfig
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from functools import lru_cache, partial
from importlib.machinery import ModuleSpec
from pathlib import Path
from types import ModuleType
from typing import Any

from .. import callbacks
from .._util import prints
from .._util.files import read_text
from .._util.wording import joined
from ..errors import InputError
from ..rules import Rules
from .named_strategies import CODE_FILE, RULES_ONLY
from .rule_methods import check_methods

_UNVERSIONED = "compiled"
_HASH_DIGITS = 12
MIB_MAX = 2
"""The size of the largest Python file that is read."""
Imports = tuple[tuple[str, str, str], ...]
"""The name, the path and the source code of each module, sorted by name."""


@dataclass(frozen=True, eq=False)
class Code:
    """A loaded strategy, which is a class, an instance or a function.

    Attributes:
        name: The name of the strategy in reports.
        version: A hash of the source code of the strategy and of the user's modules that it
            imports, or "compiled" if there is no source.
        implementation: The class, instance or function itself.
        origin: The file's path, its source code and the name of the class, if the strategy was
            loaded from a file. Otherwise it is None.
        imports: The name, path and source code of each module beside the file that it imports.
        earlier_version: The hash that release 0.3.0 computed, which ignored imported modules.
    """

    name: str
    version: str
    implementation: object
    origin: tuple[str, str, str] | None = None
    imports: Imports = ()
    earlier_version: str = ""

    @property
    def reference(self) -> str:
        """The value of the key `strategy` in scenarios that use this code."""
        if self.has_rules and not self.has_timeouts:
            return f"{self.name}@{self.version}{RULES_ONLY}"
        return f"{self.name}@{self.version}"

    @property
    def references(self) -> tuple[str, str]:
        """The `reference`, and the one that an earlier release may have stored for this code."""
        return self.reference, f"{self.name}@{self.earlier_version or self.version}"

    @property
    def has_source(self) -> bool:
        """Whether `version` changes with the code. This is false for a compiled function."""
        return self.version != _UNVERSIONED

    @property
    def is_python(self) -> bool:
        return callbacks.is_python(self.implementation)

    @property
    def has_timeouts(self) -> bool:
        return callbacks.has_timeouts(self.implementation)

    @property
    def has_rules(self) -> bool:
        return callbacks.has_rules(self.implementation)

    @property
    def is_class_or_function(self) -> bool:
        return isinstance(self.implementation, type) or callbacks.is_function(self.implementation)

    def takes(self, parameter: str) -> bool:
        """Return whether the strategy is a class or a function that accepts a parameter."""
        strategy: Any = self.implementation
        if not self.is_class_or_function:
            return False
        try:
            inspect.signature(strategy).bind_partial(**{parameter: 0})
        except (TypeError, ValueError):
            return False
        return True

    def __reduce__(self) -> tuple[Any, ...]:
        # Pickle the source, because a worker cannot import the file, and it may have changed since.
        if self.origin is not None:
            return _unpickled_file, (self.version, *self.origin, self.imports)
        modules = {
            module.__name__: _module_hash(module) for module in _modules(self.implementation)
        }
        return _unpickled_object, (self.name, self.version, self.implementation, modules)

    def reduce_for_worker(self) -> tuple[Any, ...]:
        """Pickle the code for a spawned worker, which must refuse it if it would act otherwise."""
        if not self.is_python:
            raise TypeError("the address of a compiled function is valid only in this process")
        if self.origin is not None:
            return self.__reduce__()
        return _unchanged, (_of_object(self.implementation).version, *self.__reduce__())


def _unchanged(version: str, load: Callable[..., Code], arguments: tuple[Any, ...]) -> Code:
    code = load(*arguments)
    if _of_object(code.implementation).version != version:
        raise ValueError(f"the program has changed a value that {code.name} uses")
    return code


def _unpickled_file(version: str, *arguments: Any) -> Code:
    code = _from_source(*arguments)
    return code if code.version == version else replace(code, version=version)


def _unpickled_object(name: str, version: str, strategy: object, modules: dict[str, str]) -> Code:
    """Raise InputError if this process has its own version of a module that the strategy uses."""
    for module in _modules(strategy):
        if modules.get(module.__name__) not in (None, _module_hash(module)):
            problem = f"this worker has another version of {module.__file__}, which {name} uses"
            raise InputError(f"{problem}; give all workers the same file", key="strategy")
    return Code(name, version, strategy)


def loaded(strategy: object) -> tuple[str, Mapping[str, Code]]:
    """Load a strategy. Return the value for the `strategy` key, and the code keyed by reference.

    `strategy` is a name, a formula, "FILE.py:Class", a class, an instance or a function. A
    name or a formula has no code. Raises InputError if the argument is anything else, or if the
    file cannot be read or run.
    """
    if isinstance(strategy, Code):
        code = strategy
    elif not isinstance(strategy, str):
        code = _of_object(strategy)
    elif match := CODE_FILE.fullmatch(strategy):
        path = match["path"]
        source = read_text(path, "a Python file", most_mib=MIB_MAX)
        code = _from_source(path, source, match["name"] or "", beside(path, source))
    else:
        return strategy, {}
    return code.reference, {code.reference: code}


def _of_object(strategy: object) -> Code:
    name = callbacks.name_of(strategy)
    check_methods(strategy, name)
    if not callbacks.is_python(strategy):
        callbacks.address(strategy)
        return Code(name, _UNVERSIONED, strategy)
    parts = list(_description(strategy, set()))
    if inspect.isfunction(strategy):
        # The source is not enough, because several lambdas may share a line.
        code = strategy.__code__
        constants = [constant for constant in code.co_consts if not inspect.iscode(constant)]
        body = [code.co_code, code.co_names, constants] if name == "<lambda>" else []
        parts.append(([body, strategy.__kwdefaults__],))
    without_modules = [part for part in parts if not inspect.ismodule(part)]
    earlier = [part if isinstance(part, str) else repr(part[0]) for part in without_modules]
    texts = filter(None, map(_text, parts))
    return Code(name, _hash("\n".join(texts)), strategy, earlier_version=_hash("\n".join(earlier)))


def _modules(strategy: object) -> list[ModuleType]:
    """Return the user's own modules that a class or instance uses or is defined in."""
    if not callbacks.is_python(strategy):
        return []
    used = (inspect.getmodule(strategy), *_description(strategy, set()))
    modules = [part for part in used if inspect.ismodule(part)]
    return [module for module in modules if module.__name__ != "__main__" and source_of(module)]


def _module_hash(module: ModuleType) -> str:
    return _hash(source_of(module) or "")


def _text(part: str | ModuleType | tuple[object]) -> str | None:
    if isinstance(part, tuple):
        return _stable_repr(part[0])
    return part if isinstance(part, str) else source_of(part)


def _stable_repr(value: Any) -> str:
    """Return `repr`, but with sorted sets, whose order differs from process to process."""
    if isinstance(value, set | frozenset):
        return f"{{{', '.join(sorted(map(_stable_repr, value)))}}}"
    if type(value) not in (list, tuple, dict):
        return repr(value)
    text = repr(value)
    parts = list(value)
    if isinstance(value, dict):
        parts += value.values()
    for part in parts:
        if isinstance(part, set | frozenset | list | tuple | dict) and part is not value:
            text = text.replace(repr(part), _stable_repr(part))
    return text


@lru_cache(maxsize=16)
def _from_source(path: str, source: str, name: str, imports: Imports = ()) -> Code:
    sources = [source, *(f"{module}\n{text}" for module, _, text in imports)]
    version = _hash("\n".join(sources).replace("\r\n", "\n"))
    earlier = _hash(source.replace("\r\n", "\n"))
    prints.follow_parent()
    module = ModuleType(f"raftfast_strategy_{version}")
    module.__file__ = path
    sys.modules[module.__name__] = module  # Dataclasses look up their module.
    try:
        with importing(imports, os.path.dirname(os.path.abspath(path))):
            exec(compile(source, path, "exec", dont_inherit=True), vars(module))
    except (Exception, SystemExit) as error:
        raise callbacks.failure(error, path, "while the file was loaded") from error
    if name not in vars(module):
        classes = [
            f"{path}:{key}" for key, value in vars(module).items() if _is_strategy(key, value)
        ]
        problem = f"does not define {name}" if name else "needs the name of a class"
        remedy = "no class has a method timeout_ms, or derives from raftfast.Rules"
        if classes:
            remedy = f"use {joined(classes, 'or')}"
        raise InputError(f"{problem}; {remedy}", source=path)
    strategy = vars(module)[name]
    shown = f"{os.path.basename(path)}:{name}"
    check_methods(strategy, shown)
    if not callbacks.is_python(strategy):
        callbacks.address(strategy)
    return Code(shown, version, strategy, (path, source, name), imports, earlier)


def _is_strategy(name: str, value: object) -> bool:
    """Return whether a global of a strategy's file is worth suggesting as the strategy."""
    if isinstance(value, type):
        return callbacks.is_python(value) and name != "Strategy" and value is not Rules
    return inspect.isfunction(value) and value.__code__.co_varnames[:1] == ("draw",)


def _hash(text: str) -> str:
    return hashlib.sha256(text.encode(errors="replace")).hexdigest()[:_HASH_DIGITS]


def _description(value: object, seen: set[int]) -> Iterator[str | ModuleType | tuple[object]]:
    """Yield the parts that describe the behaviour of a class or instance, for hashing.

    The parts are its methods' source code, and its attribute values, each in a tuple. They also
    recursively cover the global names and modules that the methods use, but not the rest of the
    file.
    """
    if inspect.ismodule(value):
        yield value
        return
    if id(value) in seen:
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
        members = _class_members(value)
    elif isinstance(value, partial):
        members = {"function": value.func, "arguments": value.args, **value.keywords}
    elif callbacks.is_python(value):
        seen.add(id(value))
        members = {"class": type(value), "state": value.__getstate__()}
    else:
        yield (value,)
    for name in sorted(members):
        yield name
        yield from _description(members[name], seen)


def _class_members(cls: type) -> dict[str, object]:
    """Return the methods and attributes that the user defined in a class and its bases."""
    members = {}
    for base in reversed(cls.__mro__):
        if base.__module__ == "builtins" or base is Rules:
            continue
        for name, member in vars(base).items():
            if name in ("__init__", "__post_init__") or not name.startswith(("__", "_abc", "_is_")):
                members[name] = member
    return members


def beside(path: str, source: str) -> Imports:
    """Return the modules in a file's folder that the file imports, directly or through others."""
    folder = Path(os.path.abspath(path)).parent
    found: dict[str, tuple[str, str]] = {}
    waiting = list(_imported(source, ""))
    while waiting:
        name = waiting.pop()
        stem = folder.joinpath(*name.split("."))
        files = [file for file in (stem / "__init__.py", stem.with_suffix(".py")) if file.is_file()]
        if not files or name in found or name.partition(".")[0] == "raftfast":
            continue
        file = files[0]
        text = read_text(file, "a Python file", most_mib=MIB_MAX)
        found[name] = str(file), text
        package = name if file.stem == "__init__" else name.rpartition(".")[0]
        waiting += _imported(text, package)
    return tuple((name, *found[name]) for name in sorted(found))


def _imported(source: str, package: str) -> Iterator[str]:
    """Yield the names that may be modules which the source imports, and their packages."""
    with suppress(SyntaxError, ValueError, ImportError, RecursionError):
        for node in ast.walk(ast.parse(source)):
            if not isinstance(node, ast.Import | ast.ImportFrom):
                continue
            start = ""
            if isinstance(node, ast.ImportFrom):
                relative = "." * node.level + (node.module or "")
                start = f"{importlib.util.resolve_name(relative, package)}."
            for alias in node.names:
                parts = f"{start}{alias.name}".split(".")
                for length in range(1, len(parts) + 1):
                    yield ".".join(parts[:length])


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
