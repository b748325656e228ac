"""Finds mistakes in a user's rules that would otherwise disable them silently."""

import ast
import difflib
import inspect
import warnings
from collections.abc import Iterator
from functools import lru_cache
from types import CodeType

from raftfast import callbacks
from raftfast._util.error_messages import show
from raftfast._util.wording import joined
from raftfast.errors import InputError, Notice
from raftfast.rules import METHODS, ROLES, Rules
from .code_contents import Contents, walk_code

_CALLED = (*METHODS, "timeout_ms")
_TYPO_SIMILARITY = 0.85  # "onRequest" is a typo, but "my_request" and "timeout" are helpers.


def check_methods(strategy: object, name: str) -> None:
    """Raise InputError if a rule has a wrong name or signature, or lacks the base class.

    Other likely mistakes get a warning.
    """
    cls = strategy if isinstance(strategy, type) else type(strategy)
    methods = [member for member in dir(cls) if callable(getattr(cls, member, None))]
    if callbacks.has_rules(strategy):
        for method in methods:
            _check_spelling(method, name)
        for method in METHODS:
            _check_parameters(cls, method, name)
        for problem in _likely_mistakes(strategy, name):
            warnings.warn(problem, Notice, stacklevel=2)
        return

    uncalled = [method for method in METHODS if method in methods]
    if not uncalled:
        return
    problem = f"{name} does not derive from raftfast.Rules"
    problem += f", so raftfast never calls {joined(uncalled, 'or')}"
    problem += f"; write class {cls.__name__}(raftfast.Rules)"
    if not callbacks.has_timeouts(strategy):
        raise InputError(problem, key="strategy")
    # Only warn, because a timeout class is valid as it is, and the method may be a helper.
    warnings.warn(problem, Notice, stacklevel=2)


def _check_spelling(method: str, name: str) -> None:
    if method in _CALLED or method.startswith("_"):
        return
    similar = difflib.get_close_matches(method.lower(), _CALLED, 1, _TYPO_SIMILARITY)
    if similar or method.startswith("on_"):
        intended = joined(similar or METHODS, "or")
        remedy = f"rename it to {intended}, or to _{method} if it is a helper"
        raise InputError(f"{name}: raftfast never calls {method}; {remedy}", key="strategy")


def _check_parameters(cls: type, method: str, name: str) -> None:
    function = inspect.getattr_static(cls, method)
    if not inspect.isfunction(function):  # A static method, for example, gets other arguments.
        return
    parameters = list(inspect.signature(getattr(Rules, method)).parameters)
    try:
        inspect.signature(function, follow_wrapped=False).bind(*parameters)
    except TypeError:
        remedy = f"write {method}({', '.join(parameters)})"
        problem = f"{name}: {method} has the wrong parameters; {remedy}"
        raise InputError(problem, key="strategy") from None


def _likely_mistakes(rules: object, name: str) -> Iterator[str]:
    methods = {method: getattr(rules, method) for method in METHODS}
    functions = {method: getattr(bound, "__func__", bound) for method, bound in methods.items()}
    is_inherited = all(functions[method] is getattr(Rules, method) for method in METHODS)
    if is_inherited and not callbacks.has_timeouts(rules):
        yield f"{name} overrides no method, so it changes nothing; define {joined(METHODS, 'or')}"

    roles = joined([show(role) for role in ROLES], "or")
    for function in Contents(rules).functions:
        for line, literal in _invalid_roles(function.__code__):
            where = f"{function.__code__.co_filename}:{line}"
            mistake = f"{name} compares me.role with {literal}, which is not a role"
            yield f"{where}: {mistake}; use {roles}"

    if isinstance(rules, Rules) and (error := callbacks.copy_problem(rules)):
        problem = f"the instance of {name} cannot be copied ({error})"
        yield f"{problem}, so all servers and trials share it; it must keep no state"


@lru_cache(maxsize=1024)
def _invalid_roles(code: CodeType) -> list[tuple[int, str]]:
    """Return the line and the text of each invalid role that `me.role` is compared with."""
    if not any("role" in part.co_names for part in walk_code(code)):
        return []
    try:
        lines, first_line = inspect.getsourcelines(code)
        # A method is indented, so it needs a block around it.
        tree = ast.parse("if True:\n" + "".join(f" {line}" for line in lines))
    except OSError, SyntaxError:
        return []
    servers = {"me", *code.co_varnames[1:2]} if code.co_name in METHODS else {"me"}
    literals = []
    for node in ast.walk(tree):
        for literal in _compared_with_role(node, servers):
            if literal.value not in ROLES:
                literals.append((first_line + literal.lineno - 2, ast.unparse(literal)))
    return literals


def _compared_with_role(node: ast.AST, servers: set[str]) -> Iterator[ast.Constant]:
    def is_role(operand: ast.AST) -> bool:
        return any(ast.unparse(operand) == f"{server}.role" for server in servers)

    others: list[ast.AST] = []
    if isinstance(node, ast.Match) and is_role(node.subject):
        patterns = (part for case in node.cases for part in ast.walk(case.pattern))
        others = [pattern.value for pattern in patterns if isinstance(pattern, ast.MatchValue)]
    elif isinstance(node, ast.Compare):
        tests_substring = isinstance(node.ops[0], ast.In | ast.NotIn)
        operands = [node.left, *node.comparators]
        if any(map(is_role, operands)):
            for operand in operands:
                others += getattr(operand, "elts", [] if tests_substring else [operand])
    yield from (other for other in others if isinstance(other, ast.Constant))
