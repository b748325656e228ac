"""Replaces the memory views of a class's own arrays with plain pointers.

Creating a memory view takes as long as a trial, and a sweep may create a simulator for each point.
An array needs none if the core only allocates it and accesses single items. A second attribute then
owns the array.
"""

from __future__ import annotations

import ast
import re
from collections import defaultdict
from pathlib import Path

from .c_types import ARRAYS, Declarations

_PRIVATE_VIEW = re.compile(r"^    cdef (?!readonly)([\w ]+)\[::1\] (\w+)$", re.MULTILINE)
Assignment = ast.Assign | ast.AnnAssign


class Pointers:
    """Finds the arrays that need no view, and rewrites their declarations and allocations."""

    def __init__(self, declarations: Declarations) -> None:
        methods = [x for of in declarations.methods.values() for x in of.values()]
        paths = {method.names["self"]: method.path for method in methods}
        self.allocations: dict[tuple[Path | None, str], list[Assignment]] = defaultdict(list)
        self.used_whole = set()
        for method in methods:
            for parent in ast.walk(method.node):
                for node in ast.iter_child_nodes(parent):
                    if not isinstance(node, ast.Attribute) or _accesses_item(parent):
                        continue
                    attribute = paths.get(declarations.type_of(node.value, method.names)), node.attr
                    if isinstance(parent, Assignment) and _allocates(parent):
                        self.allocations[attribute].append(parent)
                    else:
                        self.used_whole.add(attribute)

    def rewrite(self, path: Path, declaration: str, source: str) -> tuple[str, str]:
        """Return the declaration and the source of the class in `path`. No line of source moves."""
        lines = source.split("\n")

        def as_pointer(view: re.Match[str]) -> str:
            item, name = view.groups()
            if (path, name) in self.used_whole:
                return view[0]
            pointer, owner = f"self.{name}", f"self.owner_of_{name}"
            address = f"cython.cast(cython.typeof({pointer}), items_of({owner}))"
            for node in self.allocations[path, name]:
                first, last = node.lineno - 1, (node.end_lineno or node.lineno) - 1
                lines[first] = lines[first].replace(pointer, owner, 1)
                lines[last] = f"{lines[last].partition('#')[0]}; {pointer} = {address}"
            return f"    cdef {item}* {name}\n    cdef object owner_of_{name}"

        return _PRIVATE_VIEW.sub(as_pointer, declaration), "\n".join(lines)


def _accesses_item(node: ast.AST) -> bool:
    return isinstance(node, ast.Subscript) and not isinstance(node.slice, ast.Slice)


def _allocates(node: Assignment) -> bool:
    """Return whether a statement only stores a new array in an attribute of `self`."""
    is_own = re.match(r"self\.\w+(: .*?)? = ", ast.unparse(node))
    called = ast.unparse(node.value.func) if isinstance(node.value, ast.Call) else ""
    return bool(is_own) and called in ("array", *ARRAYS)
