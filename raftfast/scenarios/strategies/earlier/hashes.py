"""The hashes by which releases up to 0.9.0 identified a class, an instance or a function.

They miss some of what a strategy can reach, but results files and baselines contain them. Do not
change their values.
"""

from __future__ import annotations

import inspect
from types import ModuleType
from typing import Any

from raftfast.scenarios.strategies.code_contents import module_source, text_hash
from raftfast.scenarios.strategies.code_parts import code_parts


def earlier_hashes(strategy: object) -> tuple[str, str]:
    """Return the 0.9.0 hash and the 0.3.0 hash. The latter ignored imported modules."""
    parts = code_parts(strategy)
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
