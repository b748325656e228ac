"""The error for code in the core that the build does not accept."""

import ast
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

REFUSED = 3
"""The exit code of a translation that has rejected the code."""


class RefusalError(Exception):
    """Code is outside the subset of Python that raftfast/core/README.md describes."""

    def __init__(self, node: ast.AST, problem: str) -> None:
        super().__init__(problem)
        self.line: int = getattr(node, "lineno", 1)
        self.path: Path | None = None

    def __str__(self) -> str:
        return f"{self.path}:{self.line}: {self.args[0]}"


@contextmanager
def refusals_in(path: Path) -> Iterator[None]:
    """Attach `path` to any RefusalError that this block raises."""
    try:
        yield
    except RefusalError as refusal:
        refusal.path = path
        raise
