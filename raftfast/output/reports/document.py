"""The content of a report, independent of its format. `formats/` and `pages/` write it."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, NamedTuple, TypeAlias

from .words import shell

if TYPE_CHECKING:
    from matplotlib import figure

Figure: TypeAlias = "figure.Figure"
"""A plot. Only the code that draws one needs matplotlib."""


class Strong(str):
    """The sentence or the cell that matters most."""


class Aside(str):
    """Secondary text, such as the key to the marks in a table."""


class CodeText(str):
    """The name of a metric or key, and what follows in brackets, in a cell or heading."""


class Heading(NamedTuple):
    """The title of a part of a long document."""

    text: str
    level: int = 2


class Table(NamedTuple):
    """A header and its rows. On a terminal, a heading may have two lines.

    left: the columns of words; the others have numbers. gap: the spaces between columns on a
    terminal. is_prose: whether the last column has sentences, which can be broken.
    """

    header: Sequence[str]
    rows: Iterable[Sequence[str]]
    left: Collection[int] = (0,)
    gap: int = 2
    is_prose: bool = False


class Chart(NamedTuple):
    """Histograms side by side, for readers without a picture.

    edges: those of the bins; the last may be infinite. samples: the counts of each histogram.
    names: their headings.
    """

    title: str
    edges: Sequence[float]
    samples: Sequence[Sequence[int]]
    names: Sequence[str] = ()


class Lines(NamedTuple):
    """Text to copy: a command, settings, or a file in a language."""

    lines: Sequence[str]
    language: str = ""
    indent: int = 2


OnPage = str | Heading | Table | Lines
Item = OnPage | Chart


class Document(NamedTuple):
    """The text and tables of a report, for people to read.

    sections: paragraphs, tables and more, in groups that belong together; that of a page begins
    with the headline. about: what was simulated.
    """

    sections: Sequence[Sequence[Item]]
    about: Sequence[str] = ()

    def as_page(self) -> tuple[Any, str, list[OnPage]]:
        """The headline, a sentence about what was simulated, or "", and all else but charts."""
        headline, *items = (item for section in self.sections for item in section)
        about = f"{'; '.join(self.about)}." if self.about else ""
        return headline, about, [item for item in items if not isinstance(item, Chart)]


class Report:
    """A result in all its forms, each of which is made when a writer asks for it.

    command: the words that repeat it; none if nobody has typed any, as in a notebook.
    """

    command: Sequence[str] = ()

    def document(self, width: int | None = None) -> Document:
        """Return the content for lines of `width` characters. None stands for an HTML report, which
        has more room and can hold plots."""
        raise NotImplementedError

    def json(self) -> object:
        """A document without nan or infinity."""
        raise NotImplementedError

    def csv(self) -> tuple[Sequence[str], Iterable[Sequence[Any]]]:
        """A header and its rows."""
        raise NotImplementedError

    def figure(self) -> Figure:
        """Its picture. Raises ImportError without matplotlib."""
        raise NotImplementedError

    def files(self) -> Mapping[str, str]:
        """The names and texts of what was simulated."""
        return {}

    def repeat(self) -> list[Item]:
        """How to get the result again."""
        return ["To repeat:", Lines(shell(self.command))] if self.command else []


@dataclass
class Listing(Report):
    """A report whose parts are at hand; `items` makes those of `document`."""

    items: Callable[[int | None], Sequence[Item]]
    data: object = None
    rows: tuple[Sequence[str], Iterable[Sequence[Any]]] = ((), ())

    def document(self, width: int | None = None) -> Document:
        return Document([self.items(width)])

    def json(self) -> object:
        return self.data

    def csv(self) -> tuple[Sequence[str], Iterable[Sequence[Any]]]:
        return self.rows
