"""Ordinary edits give Python's result when compiled. test_refusals.py has the refused edits."""

import pytest

from build_support.options import VECTOR_FLAGS
from raftfast import engine
from .small_builds import checked, compiled, interpreted

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("both")]

SOURCE = '''"""A docstring with a line that begins like a
class Definition.
"""

class RoundCounts:  # The name does not suggest that the class has vectors.
    def __init__(self, shares: list[float]) -> None:
        self.total = sum(shares)
        self.cells = [0] * (
            WINDOW
        )
        self.is_on = True  # self.is_on = [0] * 4
        self.votes: list[Ints] = [0] * 4
        self.items = integers([len("# with gil: é")]); self.size = 1

    def grow(self) -> None:
        self.items = integers(  # self.items
            [self.items[0], -7]
        )

    def is_empty(self) -> bool:
        return self.cells[WINDOW - 1] == 0 if self.size else self.is_on

    def is_set(self) -> bool:
        return self.is_on

    def count(self) -> int:
        self.votes[1] += self.items[0] + self.items[1] % 3
        return lane_of(self.votes[1], WIDTH - 1)

    def count_flags(self) -> Any:
        return self.is_on + self.is_set(), self.is_set() + self.is_set()
'''


def results(part):
    part.grow()
    return repr([part.total, part.is_on, part.is_empty(), part.count(), part.count_flags()])


def test_names_layout_and_comments_do_not_matter(tmp_path):
    path = engine.vector_path(engine.COMPILED)
    flags = [flag for paths in VECTOR_FLAGS.values() for flag in paths.get(path, ())]
    sources = {"empty": "class Empty:\n    def __init__(self) -> None: pass", "part": SOURCE}
    program = checked(tmp_path, sources, ["total", "is_on", "is_empty", "count"])
    in_c = compiled(tmp_path, program, flags)["RoundCounts"]
    expected = results(interpreted(SOURCE)["RoundCounts"]([0.25, 0.5]))
    assert expected == "[0.75, True, True, 15, (2, 2)]"
    for part in [in_c([0.25, 0.5]) for _ in range(100)]:
        assert id(part) % (8 * engine.VECTOR_WIDTHS[path]) == 0
        assert results(part) == expected


def test_an_error_of_cython_names_the_line_in_the_core(tmp_path):
    program = checked(tmp_path, {"part": SOURCE.replace("self.total", "self.cdef")})
    with pytest.raises(SystemExit, match=r"part\.py:7: ") as failure:
        compiled(tmp_path, program)
    assert str(failure.value).count("Error compiling") == 1
