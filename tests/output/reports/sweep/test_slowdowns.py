"""How a sweep's report words a regret."""

import pytest

from raftfast.output.reports.sweep.configuration_names import slowdown_text


@pytest.mark.parametrize(
    ("fraction", "text"),
    [(0, "0 %"), (0.99, "99 %"), (0.998, "2.0 times"), (2, "3.0 times"), (113, "114 times")],
)
def test_a_doubled_time_is_never_shown_as_a_percentage(fraction, text):
    assert slowdown_text(fraction) == text
