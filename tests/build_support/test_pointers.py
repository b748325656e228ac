"""Which arrays of the core become pointers."""

import pytest

from build_support.pointers import find_pointers
from .small_builds import checked

OWNER = """
class Owner:
    def __init__(self, size: int) -> None:
        self.items: array[int] = integers(size)

    def grow(self, size: int) -> None:
        self.items = integers(size)
"""
USER = """
class User:
    def __init__(self, owner: Owner, other: array[int]) -> None:
        {}
"""


def pointers(folder, use, visible=()):
    program = checked(folder, {"owner": OWNER, "user": USER.format(use)}, visible)
    return find_pointers(program)["Owner"]


def test_an_array_that_is_only_allocated_and_indexed_becomes_a_pointer(tmp_path):
    assert pointers(tmp_path, "owner.items[0] = owner.items[1]") == {"items"}


@pytest.mark.parametrize(
    "use",
    [
        "self.alias = owner.items",
        "size = len(owner.items)",
        "owner.items = other",
        "owner.items = integers(1)",
    ],
)
def test_an_array_that_is_used_whole_stays_a_view(tmp_path, use):
    assert not pointers(tmp_path, use)


def test_an_array_that_python_reads_stays_a_view(tmp_path):
    assert not pointers(tmp_path, "pass", {"items"})
