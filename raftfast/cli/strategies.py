"""`raftfast strategies`: the timer and voting strategies that a scenario can use."""

from __future__ import annotations

import textwrap
from collections.abc import Sequence
from itertools import chain, groupby
from typing import TYPE_CHECKING

import click

from .. import formats
from ..reports.document import Aside, Code, Heading, Lines, Listing, Strong, Table
from ..reports.words import WIDTH
from .options import format_option
from .output import show

if TYPE_CHECKING:
    from ..reports.document import Item
    from ..scenarios.strategies import Strategy

_LABEL_WIDTH = 16
_LINES = 2
_CONDITIONS = (
    "Average failover, and needless elections with a stall of 0.2 to 5 s a day; five servers, "
    "election_ms = [1000, 2000]."
)
_FIELDS = ("key", "value", "what", "who", "hurts", "toml")


def _complete(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:
    from ..scenarios.strategies import entries

    words = dict.fromkeys(
        word
        for entry in entries()
        for word in (entry.key, entry.value)
        if isinstance(word, str) and word.startswith(incomplete)
    )
    return list(words)


@click.command("strategies", short_help="List the timer and voting strategies, or show one.")
@click.argument("name", required=False, metavar="[NAME]", shell_complete=_complete)
@format_option(*formats.FORMATS)
def command(name: str | None) -> None:
    """List the timer and voting strategies, or show those called NAME: what each does, who uses it,
    when it hurts, and its TOML. NAME is a key such as timeouts.timer, a value such as poll, or
    both: timeouts.timer=poll."""
    from ..scenarios import strategies

    found = strategies.entries() if name is None else strategies.find(name)
    page = [_table(found), *_best()] if name is None else [*chain(*map(_page, found))]
    report = Listing(
        lambda width: page if width is None else _list(found) if name is None else [_toml(found)],
        {"strategies": [entry._asdict() for entry in found]},
        (_FIELDS, [[entry.key, entry.label, *entry[2:]] for entry in found]),
    )
    show(report)


def _table(found: Sequence[Strategy]) -> Table:
    header = ["strategy", "what it does", "who uses it", "when it hurts"]
    return Table(header, [[Code(x.name), x.what, x.who, x.hurts] for x in found], range(4))


def _list(found: Sequence[Strategy]) -> list[Item]:
    """Every value and what it does, grouped by key."""
    indent = " " * (_LABEL_WIDTH + 4)
    items: list[Item] = []
    for key, group in groupby(found, key=lambda entry: entry.key):
        lines: list[str] = []
        for entry in group:
            label = textwrap.shorten(entry.label, _LABEL_WIDTH, placeholder=" ...")
            lines += textwrap.wrap(
                entry.what,
                WIDTH,
                initial_indent=f"  {label:<{_LABEL_WIDTH}}  ",
                subsequent_indent=indent,
                max_lines=_LINES,
                placeholder=" ...",
            )
        items += [Strong(key), Lines(lines, indent=0)]
    hint = "Who uses one, when it hurts, what it costs, and its TOML: raftfast strategies NAME"
    return [*items, *_best(), Aside(hint)]


def _best() -> list[Item]:
    """Which strategies no other one beats in any situation."""
    from ..comparisons.prices import beats
    from ..scenarios.strategies import costs

    known = costs()
    beaten = {
        name
        for there in known.values()
        for name, cost in there.items()
        if any(beats(other, cost) for other in there.values())
    }
    rows = [
        [name.rpartition(".")[2], *(_cost(known[place][name]) for place in known)]
        for name in next(iter(known.values()))
        if name not in {*beaten, "default"}
    ]
    rows.append(["all others, about", *(_cost(known[place]["default"]) for place in known)])
    return [
        Strong("Fast failover or few needless elections: no other one is better in both"),
        Table(["", *known], rows),
        _CONDITIONS,
    ]


def _cost(cost: Sequence[float]) -> str:
    from ..reports.tuning_words import time

    return f"{time(cost[0])}, {cost[1]:.0f}/month"


def _costs(entry: Strategy) -> str:
    """What a strategy costs in each situation, beside the default."""
    from ..scenarios.strategies import costs

    parts = (
        f"{place}: {_cost(cost[entry.name])} (default {_cost(cost['default'])})"
        for place, cost in costs().items()
        if entry.name in cost
    )
    return f"{'; '.join(parts) or 'not simulated yet'}. {_CONDITIONS}"


def _toml(found: Sequence[Strategy]) -> Lines:
    """Valid scenario files: the TOML of each strategy, with the texts as comments."""
    lines: list[str] = []
    for entry in found:
        texts = [f"{entry.name}: {entry.what}", *map(": ".join, _details(entry))]
        lines += [""] if lines else []
        lines += (f"# {line}" for text in texts for line in textwrap.wrap(text, WIDTH - 2))
        lines += entry.toml.strip().splitlines()
    return Lines(lines, indent=0)


def _details(entry: Strategy) -> list[tuple[str, str]]:
    """What is said of a strategy after what it does, each with its title."""
    titles = "Who uses it", "When it hurts", "What it costs"
    return [*zip(titles, (f"{entry.who}.", entry.hurts, _costs(entry)), strict=True)]


def _page(entry: Strategy) -> list[Item]:
    details = (part for title, text in _details(entry) for part in (Heading(title, 3), text))
    toml = Lines(entry.toml.strip().splitlines(), "toml")
    return [Heading(Code(entry.name)), entry.what, *details, toml]
