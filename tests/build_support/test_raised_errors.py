"""An error in a C function reaches the Python code that has called the core."""

import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from build_support import translation
from build_support.joining import join
from tests.support.command import ROOT
from .small_builds import checked, compiled

DIVIDING = """
class Part:
    def __init__(self, divisor: int) -> None:
        self.steps = 0
        self.share = self.divide(60, divisor)

    def divide(self, n: int, divisor: int) -> int:
        return n // divisor

    def count_down(self, divisor: int) -> int:
        left = 10
        while left > 0:  # This would never end if the error gave a result of 0.
            self.steps += 1
            left -= self.divide(10, divisor)
        return left

    def run(self, divisor: int) -> int:
        with nogil:
            left = self.count_down(divisor)
        return left
"""


@pytest.fixture(scope="module")
def part_class(tmp_path_factory):
    folder = tmp_path_factory.mktemp("dividing")
    return compiled(folder, checked(folder, {"part": DIVIDING}, ["run", "steps"]))["Part"]


@pytest.mark.slow
def test_an_error_without_the_gil_ends_the_call_at_once(part_class):
    part = part_class(1)
    with pytest.raises(ZeroDivisionError) as raised:
        part.run(0)
    assert raised.traceback[-1].name.endswith("Part.divide")
    assert part.steps == 1
    assert part.run(3) == -2


@pytest.mark.slow
def test_an_error_in_a_constructor_is_raised(part_class):
    with pytest.raises(ZeroDivisionError):
        part_class(0)


@pytest.mark.slow
def test_each_thread_gets_its_own_error(part_class):
    with ThreadPoolExecutor(4) as pool:
        futures = [pool.submit(part_class(1).run, divisor % 2) for divisor in range(400)]
    assert [future.exception() is None for future in futures] == [False, True] * 200


@pytest.mark.slow
@pytest.mark.parametrize("name", translation.CONTENTS)
def test_no_method_of_the_core_ignores_an_error(tmp_path, name):
    files = join(translation.read_core(name, ROOT), tmp_path / "core.py", {}, is_debug=False)
    translation.run_cython(files, tmp_path, tmp_path / "core.c")
    code = (tmp_path / "core.c").read_text("utf-8")
    assert 'CORE_RAISE("core.' in code
    assert '__Pyx_WriteUnraisable("core.' not in code
    # Only the getters of attributes need no target for the jump, because they call no method.
    unguarded = re.findall(r"= (__pyx_pf_4core\w+)\(", code)
    assert all(function.endswith("__get__") for function in unguarded)
