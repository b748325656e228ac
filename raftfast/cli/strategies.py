"""`raftfast strategies`: the named strategies, and the timers and voting rules of systems."""

from __future__ import annotations

import textwrap
from collections.abc import Iterable, Mapping, Sequence
from itertools import chain, groupby
from typing import TYPE_CHECKING

import click

from .._util.toml import inline, pairs
from .._util.wording import joined, time
from ..output import formats
from ..output.reports.document import Aside, CodeText, Heading, Lines, Listing, Strong, Table
from ..output.reports.words import WIDTH
from .options import format_option
from .output import show

if TYPE_CHECKING:
    from ..output.reports.document import Item
    from ..scenarios.named_strategies import NamedStrategy
    from ..scenarios.strategy_catalog import CatalogEntry

    Named = Mapping[str, NamedStrategy]

_NAME_WIDTH = 21
_BLANK = Lines([""], indent=0)
_CONDITIONS = (
    "The figures are the average failover time and the rate of needless elections, for five "
    "servers with election_ms = [1000, 2000] whose leader stalls once a day for 0.2 to 5 s."
)
_OWN = (
    "To try your own strategy, give a formula, such as --strategy 'low_ms + step*server + 5*u' -p "
    "timeouts.parameters.step=20. It can use server, nodes, campaigning, lost (campaigns lost in a "
    "row), low_ms, high_ms, u (random, from 0 to 1), uniform_ms, now_ms, term, previous_ms, "
    "campaign_ms, gap_ms, priority and rtt_ms. --strategy FILE.py:Class loads a class whose method "
    "timeout_ms(draw) receives the same fields. To find the best strategy, run raftfast rank."
)
_MORE = "For the timers and voting rules of real systems, add --verbose."
_FIELDS = ("key", "value", "what", "who", "hurts", "toml")


def _complete(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:
    from ..scenarios.named_strategies import named
    from ..scenarios.strategy_catalog import entries

    words = (*named(), *(word for entry in entries() for word in (entry.key, entry.value)))
    return [x for x in dict.fromkeys(map(str, words)) if x in words and x.startswith(incomplete)]


@click.command(
    "strategies", short_help="List the timeout strategies and voting rules, or show one."
)
@click.argument("name", required=False, metavar="[NAME]", shell_complete=_complete)
@click.option(
    "-v",
    "--verbose",
    is_flag=True,
    help="Also list real systems' timers and voting rules. Only the table format omits them.",
)
@format_option(*formats.FORMATS)
def command(name: str | None, verbose: bool) -> None:
    """List the timeout strategies, or show the definition and the source of the strategy NAME.

    Choose a named strategy with --strategy in run, compare, rank, sweep, trace, check or tune.

    NAME can also be a timer or a voting rule used by real systems. Give a key such as
    timeouts.timer, a value such as poll, or both, as in timeouts.timer=poll. The output then shows
    which systems use the rule, and when it does harm.
    """
    from msgspec.structs import asdict

    from ..scenarios import strategy_catalog

    named, entries = strategy_catalog.find_all(name)

    def items(width: int | None) -> list[Item]:
        if name is not None and width:
            return [_toml(named, entries)]
        if name is not None:
            return [*chain(*map(_named_page, named.items())), *chain(*map(_page, entries))]
        if width:
            return _list(named, entries if verbose else ())
        return [_named_table(named), _table(entries), *_best()]

    described = [{"name": name, **asdict(strategy)} for name, strategy in named.items()]
    rows = [["strategy", name, x.what, x.source, "", _selection(name)] for name, x in named.items()]
    report = Listing(
        items,
        {"named": described, "strategies": [entry._asdict() for entry in entries]},
        (_FIELDS, [*([entry.key, entry.label, *entry[2:]] for entry in entries), *rows]),
    )
    show(report)


def _named_table(named: Named) -> Table:
    rows = [[CodeText(name), _plain(x.what), _definition(x), x.source] for name, x in named.items()]
    return Table(["named strategy", "what it does", "definition", "source"], rows, range(4))


def _plain(text: str) -> str:
    return text.replace("`", "")


def _definition(strategy: NamedStrategy) -> str:
    """Return the formula and the keys of a named strategy in one line."""
    parts = [strategy.formula, *pairs(strategy.parameters)]
    parts += (f"{key} = {inline(value)}" for key, value in strategy.keys.items())
    parts += (f"{key} = {x:g} times the width of the range" for key, x in strategy.widths.items())
    parts += (f"rank searches {k} from {a:g} to {b:g}" for k, (a, b) in strategy.bounds.items())
    parts.append(f"timer {joined([*map(inline, strategy.timers)], 'or')}")
    return "; ".join(filter(None, parts))


def _selection(name: str) -> str:
    return f"strategy = {inline(name)}\n"


def _named_details(strategy: NamedStrategy) -> list[tuple[str, str]]:
    return [("Definition", f"{_definition(strategy)}."), ("Source", f"{strategy.source}.")]


def _named_page(item: tuple[str, NamedStrategy]) -> list[Item]:
    name, strategy = item
    details = (x for title, text in _named_details(strategy) for x in (Heading(title, 3), text))
    toml = Lines([_selection(name).strip()], "toml")
    return [Heading(CodeText(f"--strategy {name}")), _plain(strategy.what), *details, toml]


def _table(entries: Sequence[CatalogEntry]) -> Table:
    header = ["strategy", "what it does", "who uses it", "when it hurts"]
    return Table(header, [[CodeText(x.name), x.what, x.who, x.hurts] for x in entries], range(4))


def _list(named: Named, entries: Sequence[CatalogEntry]) -> list[Item]:
    """Return a list of the named strategies, followed by the given rules, grouped by key."""

    def table(rows: Iterable[tuple[str, str]]) -> Table:
        cells = [(f"  {name}".ljust(_NAME_WIDTH), _plain(text)) for name, text in rows]
        return Table([], cells, (0, 1), 1, is_prose=True)

    items: list[Item] = [Strong("Named strategies, for --strategy NAME")]
    items += [table((name, x.what) for name, x in named.items()), _BLANK, _OWN, _BLANK]
    for key, group in groupby(entries, key=lambda entry: entry.key):
        items += [Strong(key), table((entry.label, entry.what) for entry in group)]
    items += [_BLANK, *_best()] if entries else [Aside(_MORE)]
    return [*items, Aside("For the details of a strategy, run: raftfast strategies NAME")]


def _best() -> list[Item]:
    """Return a table of the rules that no other rule beats in any of the simulated networks."""
    from ..comparisons.prices import beats
    from ..scenarios.strategy_catalog import costs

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
    rows.append(["default, for comparison", *(_cost(known[place]["default"]) for place in known)])
    return [
        Strong("Rules that no other rule beats in both failover time and needless elections"),
        Table(["", *known], rows),
        _CONDITIONS,
    ]


def _cost(cost: Sequence[float]) -> str:
    return f"{time(cost[0])}, {cost[1]:,.0f}/month"


def _costs(entry: CatalogEntry) -> str:
    """Return the cost of a strategy in each situation, beside the cost of the default."""
    from ..scenarios.strategy_catalog import costs

    parts = (
        f"{place}: {_cost(cost[entry.name])} (default {_cost(cost['default'])})"
        for place, cost in costs().items()
        if entry.name in cost
    )
    return f"{'; '.join(parts) or 'not simulated yet'}. {_CONDITIONS}"


def _toml(named: Named, entries: Sequence[CatalogEntry]) -> Lines:
    lines: list[str] = []
    parts = [
        (f"--strategy {name}: {_plain(x.what)}", _named_details(x), _selection(name))
        for name, x in named.items()
    ]
    parts += ((f"{entry.name}: {entry.what}", _details(entry), entry.toml) for entry in entries)
    for title, details, toml in parts:
        texts = [title, *map(": ".join, details)]
        lines += [""] if lines else []
        lines += (f"# {line}" for text in texts for line in textwrap.wrap(text, WIDTH - 2))
        lines += toml.strip().splitlines()
    return Lines(lines, indent=0)


def _details(entry: CatalogEntry) -> list[tuple[str, str]]:
    """Return the paragraphs that follow the description of a strategy, each with its title."""
    titles = "Who uses it", "When it hurts", "What it costs"
    return [*zip(titles, (f"{entry.who}.", entry.hurts, _costs(entry)), strict=True)]


def _page(entry: CatalogEntry) -> list[Item]:
    details = (part for title, text in _details(entry) for part in (Heading(title, 3), text))
    toml = Lines(entry.toml.strip().splitlines(), "toml")
    return [Heading(CodeText(entry.name)), entry.what, *details, toml]
