"""The text and the JSON output of fio give the same times."""

import pytest

from raftfast.readers.fio import sync_percentiles

TEXT = "sync percentiles (usec):\n | 50.00th=[ 4000], 99.00th=[35000]\n"
JSON = '{"sync": {"lat_ns": {"percentile": {"50.000000": 4000000, "99.000000": 35000000}}}}'


@pytest.mark.parametrize("text", [TEXT, JSON])
def test_times_are_in_milliseconds(text):
    assert sync_percentiles(text, "fio") == [pytest.approx(x) for x in ((0.5, 4), (0.99, 35))]
