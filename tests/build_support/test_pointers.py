"""Which arrays of the core become pointers."""

import ast

import pytest

from build_support.c_types import Declarations
from build_support.pointers import Pointers

OWNER = """
class Owner:
    def __init__(self, size: int) -> None:
        self.items: array[int] = integers(
            size
        )  # a comment

    def grow(self, size: int) -> None:
        self.items = integers(size)
"""
USER = """
class User:
    def __init__(self, owner: Owner, other: array[int]) -> None:
        {}
"""


def rewritten(folder, use, visible=()):
    for name, text in {"config": "", "owner": OWNER, "user": USER.format(use)}.items():
        (folder / name).write_text(text)
    declarations = Declarations({}, folder / "config")
    declaration = declarations.declare(folder / "owner", visible)
    declarations.declare(folder / "user", ())
    return Pointers(declarations).rewrite(folder / "owner", declaration, OWNER)


def test_every_allocation_keeps_the_array_and_renews_the_pointer(tmp_path):
    declaration, source = rewritten(tmp_path, "owner.items[0] = owner.items[1]")
    assert "cdef int64_t* items" in declaration
    assert source.count("\n") == OWNER.count("\n")
    for method in ast.parse(source).body[0].body:
        keeps, points = map(ast.unparse, method.body)
        assert keeps.startswith("self.owner_of_items") and keeps.endswith("integers(size)")
        assert points.startswith("self.items = ") and "items_of(self.owner_of_items)" in points


@pytest.mark.parametrize(
    "use",
    [
        "self.alias = owner.items",
        "size = len(owner.items)",
        "part = owner.items[1:]",
        "owner.items = other",
        "owner.items = integers(1)",
    ],
)
def test_an_array_that_is_used_whole_stays_a_view(tmp_path, use):
    declaration, source = rewritten(tmp_path, use)
    assert "cdef int64_t[::1] items" in declaration and source == OWNER


def test_an_array_that_python_reads_stays_a_view(tmp_path):
    assert rewritten(tmp_path, "pass", {"items"})[1] == OWNER
