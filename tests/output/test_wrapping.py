"""No line ends between a number and its unit."""

import pytest
from matplotlib.text import Text

from raftfast._util.wrapping import split_at_breaks
from raftfast.output.formats import table
from raftfast.output.plots import legibility
from raftfast.output.reports.document import Listing, Table

QUANTITIES = ["3.25 s", "930 ms", "45.0 us", "6 h", "41 min", "15 days", "10 %", "4.8 s/month"]
SENTENCE = f"It takes {', or '.join(QUANTITIES)}."


@pytest.mark.parametrize("item", [SENTENCE, Table(["", ""], [["a", SENTENCE]], is_prose=True)])
def test_a_terminal_of_any_width(item, monkeypatch):
    for width in range(40, len(SENTENCE)):
        monkeypatch.setenv("COLUMNS", str(width))
        text = table.text(Listing(lambda _: [item]))
        assert all(quantity in text for quantity in QUANTITIES)
        assert max(map(len, text.splitlines())) <= width


def test_the_title_of_a_narrow_plot():
    title = Text(text=SENTENCE)
    legibility.wrap(title, 0.1)
    assert all(quantity in title.get_text() for quantity in QUANTITIES)


def test_a_word_that_begins_like_a_unit_can_start_a_line():
    assert split_at_breaks("5 servers in 2 s") == ["5", "servers", "in", "2 s"]
