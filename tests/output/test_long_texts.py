"""Texts are shortened and wrapped only where their meaning survives."""

import pytest

from raftfast.output.pages.html import block
from raftfast.output.plots.style import new_figure
from raftfast.output.reports.document import Table

SENTENCE = "A takes 4.5 s; however, it causes many more elections. "


@pytest.mark.parametrize(
    ("facts", "kept"),
    [
        (f"{SENTENCE * 20}~ marks a tie", f"{SENTENCE * 8}~ marks a tie"),
        ("B is 0.5; " * 60, "B is 0.5; " * 47 + "B is 0.5."),
    ],
    ids=["sentences", "clauses"],
)
def test_a_long_caption_loses_whole_sentences(facts, kept):
    caption = " ".join(new_figure("Title", facts).get_supxlabel().split())
    assert caption == f"Simulated with raftfast: {kept}"


def test_a_heading_wraps_in_names_but_not_in_numbers():
    page = block(Table(["election_ms.p99.9", "1 / 0.001", "10..40", "1.5e-05"], []))
    assert page.count("<wbr>") == 1
    assert "election_ms.<wbr>p99.9" in page
    assert 'nowrap">1.5e-05<' in page
