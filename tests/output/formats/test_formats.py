"""What a report says, in every format. Each is one file."""

from collections.abc import Callable
from pathlib import Path

import pytest

from raftfast.output import formats
from raftfast.output.formats import md, table
from raftfast.output.pages.html import fragment
from raftfast.output.reports.document import (
    Aside,
    Chart,
    CodeText,
    Details,
    Document,
    Heading,
    Lines,
    Medium,
    Report,
    Strong,
    Table,
)

NAME = "<b>*a|b*</b> \x1b[1m\n> # `x` &amp;"
"""A name that means something in every format."""


class Named(Report):
    """A report with every kind of part, in which the user has chosen all names."""

    command = ("raftfast", "run", "my file")

    def document(self, medium: Medium = Medium.MARKUP) -> Document:
        rows = [[CodeText(f"{NAME} (%)"), "1.5"], ["  low", "1.2"]]
        return Document(
            [
                [Strong(f"{NAME} is best."), NAME],
                [Heading(NAME), Table([NAME, CodeText("election_ms.p99")], rows), Aside(NAME)],
                [Chart("times", [0.0, 1.0, 2.0], [[1, 3]]), Lines([NAME], "sh"), Lines([NAME])],
                self.repeat(medium),
            ],
            [NAME, "2 trials"],
        )


def test_every_output_format_has_its_own_module() -> None:
    files = {path.stem for path in Path(formats.__file__).parent.glob("[a-z]*.py")}
    assert {*formats.FORMATS} == files
    assert formats.FORMATS[0] == "table"


@pytest.mark.parametrize("write", [table.text, md.text, fragment])
def test_names_cannot_inject_terminal_control_sequences(write: Callable[[Report], str]) -> None:
    text = write(Named())
    assert "\x1b" not in text
    assert ("my file" in text) == (write is not table.text)  # A terminal shows no command.


def test_markdown_shows_names_as_text() -> None:
    headline, _, *lines = md.text(Named()).splitlines()
    escaped = r"\<b>\*a\|b\*\</b> \x1b\[1m\n> \# \`x\` \&amp;"
    assert headline == f"**{escaped} is best.** {escaped}; 2 trials."
    rows = [line for line in lines if line.startswith("| ")]
    assert rows[0] == f"| {escaped} | `election_ms.p99` |"
    assert rows[1:] == ["| --- | --: |", rf"| {escaped} (%) | 1.5 |", "| low | 1.2 |"]
    assert "times" not in " ".join(lines)


def test_html_shows_names_as_text() -> None:
    html = fragment(Named())
    assert "<b>" not in html
    assert "&lt;b&gt;*a|b*&lt;/b&gt; \\x1b[1m\\n&gt; # `x` &amp;amp;" in html
    assert '<th style="text-align:right"><code>election_ms.<wbr>p99</code></th>' in html


@pytest.mark.parametrize("columns", [40, 60, 200])
def test_text_fits_the_terminal(columns: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", str(columns))
    words = Document([[Strong("many words " * 30)]])
    names = [f"column{i}" for i in range(12)]
    wide = Document([[Table(names, [names])]])
    for document in (words, wide):
        report = Report()
        monkeypatch.setattr(report, "document", lambda medium, one=document: one)
        lines = table.text(report).splitlines()
        assert max(map(len, lines)) <= columns
    assert sum(line.startswith("column0") for line in lines) == 2 * (1 + lines.count(""))


class WithDetails(Report):
    def document(self, medium=Medium.MARKUP):
        folded = Details(["Second detail."], title="More <b>")
        empty = Details([], title="Nothing")
        return Document([[Strong("Verdict."), Details(["First detail."])], [folded, empty]])


@pytest.mark.parametrize("is_verbose", [False, True])
def test_text_has_details_only_if_it_is_verbose_and_html_always_has_them(is_verbose):
    report = WithDetails()
    report.is_verbose = is_verbose
    for detail in ("First detail.", "Second detail."):
        assert (detail in table.text(report)) == is_verbose
        assert detail in fragment(report)
    assert ("First detail." in md.text(report)) == is_verbose


def test_markdown_and_html_fold_details_that_have_a_title():
    summary = "<details><summary>More &lt;b&gt;</summary>"
    assert md.text(WithDetails()).endswith(f"{summary}\n\nSecond detail.\n\n</details>\n")
    assert fragment(WithDetails()).endswith(f"{summary}\n<p>Second detail.</p>\n</details>\n")
