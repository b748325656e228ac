import pytest

from raftfast.runs.long_run.lengthening import lengthened


@pytest.mark.parametrize(
    ("per_month", "limit", "value"),
    [(1.001, 1, 1020), (1.5**3, 1, 1500), (0.1 * 1.5**3, 0.1, 1500), (9, 1, 2000), (1, 0, 2000)],
)
def test_a_timeout_grows_with_the_cube_root_of_the_excess_within_bounds(per_month, limit, value):
    assert lengthened(1000, per_month, limit) == pytest.approx(value)
