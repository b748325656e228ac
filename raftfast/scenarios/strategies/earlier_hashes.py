"""The hashes by which releases up to 0.9.0 identified a class, an instance or a function.

They miss some of what a strategy can reach, but results files and baselines contain them. Do not
change their values.
"""

from __future__ import annotations

import inspect
from collections.abc import Iterator, Mapping
from functools import partial
from types import ModuleType
from typing import Any

from raftfast import callbacks
from raftfast.rules import Rules
from .code_contents import module_source, text_hash


def earlier_hashes(strategy: object) -> tuple[str, str]:
    """Return the 0.9.0 hash and the 0.3.0 hash. The latter ignored imported modules."""
    parts = _parts(strategy)
    if inspect.isfunction(strategy):
        # The source is not enough, because several lambdas may share a line.
        code = strategy.__code__
        constants = [constant for constant in code.co_consts if not inspect.iscode(constant)]
        body = [code.co_code, code.co_names, constants] if strategy.__name__ == "<lambda>" else []
        parts.append(([body, strategy.__kwdefaults__],))
    without_modules = [part for part in parts if not inspect.ismodule(part)]
    earliest = [part if isinstance(part, str) else repr(part[0]) for part in without_modules]
    texts = filter(None, map(_text, parts))
    return text_hash("\n".join(texts)), text_hash("\n".join(earliest))


def user_modules(strategy: object) -> list[ModuleType]:
    """Return the user's own modules that a class or instance uses or is defined in."""
    if not callbacks.is_python(strategy):
        return []
    used = (inspect.getmodule(strategy), *_parts(strategy))
    modules = [part for part in used if inspect.ismodule(part)]
    return [module for module in modules if module.__name__ != "__main__" and module_source(module)]


def module_hash(module: ModuleType) -> str:
    return text_hash(module_source(module) or "")


def _text(part: str | ModuleType | tuple[object]) -> str | None:
    if isinstance(part, tuple):
        return _stable_repr(part[0])
    return part if isinstance(part, str) else module_source(part)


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


def _parts(strategy: object) -> list[str | ModuleType | tuple[object]]:
    try:
        return list(_description(strategy, set()))
    except ValueError:  # A closure variable has no value yet, which made those releases fail.
        return []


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
