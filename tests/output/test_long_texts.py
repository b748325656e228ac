"""Texts are shortened and wrapped only where their meaning survives."""

import pytest

from raftfast.output.pages.html import block
from raftfast.output.plots.style import new_figure
from raftfast.output.reports.document import Table


@pytest.mark.parametrize(
    "sentence", ["A takes 4.5 s; however, it causes many more elections. ", "B is 0.5; "]
)
def test_a_long_caption_loses_whole_sentences(sentence):
    caption = " ".join(new_figure("Title", sentence * 60).get_supxlabel().split())
    kept = sentence * (481 // len(sentence))
    assert caption == f"Simulated with raftfast: {kept[:-2]}."


def test_a_heading_wraps_in_names_but_not_in_numbers():
    page = block(Table(["election_ms.p99.9", "1 / 0.001", "10..40", "1.5e-05"], []))
    assert page.count("<wbr>") == 1
    assert "election_ms.<wbr>p99.9" in page
    assert 'nowrap">1.5e-05<' in page
