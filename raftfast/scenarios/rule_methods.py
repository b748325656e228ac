"""Finds the methods of a strategy that look like rules, but that raftfast would never call."""

from __future__ import annotations

import difflib
import inspect
import warnings

from .. import callbacks
from .._util.wording import joined
from ..errors import InputError, Notice
from ..rules import METHODS, Rules

_CALLED = (*METHODS, "timeout_ms")
_TYPO_SIMILARITY = 0.85  # "onRequest" is a typo, but "my_request" and "timeout" are helpers.


def check_methods(strategy: object, name: str) -> None:
    """Raise InputError if a rule has a wrong name or signature, or lacks the base class."""
    cls = strategy if isinstance(strategy, type) else type(strategy)
    methods = [member for member in dir(cls) if callable(getattr(cls, member, None))]
    if callbacks.has_rules(strategy):
        for method in methods:
            _check_spelling(method, name)
        for method in METHODS:
            _check_parameters(cls, method, name)
        return

    uncalled = [method for method in METHODS if method in methods]
    if not uncalled:
        return
    problem = f"{name} does not derive from raftfast.Rules"
    problem += f", so raftfast never calls {joined(uncalled, 'or')}"
    problem += f"; write class {cls.__name__}(raftfast.Rules)"
    if not callbacks.has_timeouts(strategy):
        raise InputError(problem, key="strategy")
    # A class for timeouts is valid as it is, and may have a helper of such a name.
    warnings.warn(problem, Notice, stacklevel=2)


def _check_spelling(method: str, name: str) -> None:
    if method in _CALLED or method.startswith("_"):
        return
    similar = difflib.get_close_matches(method.lower(), _CALLED, 1, _TYPO_SIMILARITY)
    if similar or method.startswith("on_"):
        meant = joined(similar or METHODS, "or")
        remedy = f"rename it to {meant}, or to _{method} if it is a helper"
        raise InputError(f"{name}: raftfast never calls {method}; {remedy}", key="strategy")


def _check_parameters(cls: type, method: str, name: str) -> None:
    own = inspect.getattr_static(cls, method)
    if not inspect.isfunction(own):  # A static method, for example, gets other arguments.
        return
    parameters = list(inspect.signature(getattr(Rules, method)).parameters)
    try:
        inspect.signature(own, follow_wrapped=False).bind(*parameters)
    except TypeError:
        remedy = f"write {method}({', '.join(parameters)})"
        problem = f"{name}: {method} has the wrong parameters; {remedy}"
        raise InputError(problem, key="strategy") from None
