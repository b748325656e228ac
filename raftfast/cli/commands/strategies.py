"""`raftfast strategies`: the named strategies, and the timers and voting rules of systems."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import groupby

import click
lazy from msgspec.structs import asdict

from raftfast._util.toml import inline, pairs
from raftfast._util.wording import joined, time
from raftfast._util.wrapping import wrap
from raftfast.cli.options import format_option
from raftfast.cli.output import show
from raftfast.output import formats
from raftfast.output.reports.descriptions import WIDTH
from raftfast.output.reports.document import (
    Aside,
    CodeText,
    Heading,
    Item,
    Lines,
    Listing,
    Medium,
    Strong,
    Table,
)
lazy from raftfast.comparisons.prices import dominates
lazy from raftfast.scenarios.strategies import strategy_catalog
lazy from raftfast.scenarios.strategies.named_strategies import NamedStrategy, all_strategies
lazy from raftfast.scenarios.strategies.strategy_catalog import CatalogEntry, costs, entries

type Named = Mapping[str, NamedStrategy]

_NAME_WIDTH = 21
_BLANK = Lines([""], indent=0)
_COST_NOTE = (
    "The values are the average failover time and the rate of needless elections, for five "
    "servers with election_ms = [1000, 2000] whose leader stalls once a day for 0.2 to 5 s."
)
_CUSTOM_STRATEGY_HELP = (
    "To try your own strategy, give a formula, such as --strategy 'low_ms + step*server + 5*u' -p "
    "timeouts.parameters.step=20. It can use server, nodes, campaigning, lost (campaigns lost in a "
    "row), low_ms, high_ms, u (random, from 0 to 1), uniform_ms, now_ms, term, previous_ms, "
    "campaign_ms, gap_ms, priority and rtt_ms. --strategy FILE.py:Class loads a class whose method "
    "timeout_ms(draw) receives the same fields. To find the best strategy, run raftfast rank."
)
_VERBOSE_HINT = "For the timers and voting rules of real systems, add --verbose."
_FIELDS = ("key", "value", "what", "who", "hurts", "toml")

_Description = tuple[str, str, list[tuple[str, str]], str]
"""The name of a strategy or a rule, what it does, its titled details, and its TOML text."""


def _complete(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:
    words = list(all_strategies())
    for entry in entries():
        words.append(entry.key)
        if isinstance(entry.value, str):
            words.append(entry.value)
    return [word for word in dict.fromkeys(words) if word.startswith(incomplete)]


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
    named, entries = strategy_catalog.find_all(name)

    def items(medium: Medium) -> list[Item]:
        if name is not None:
            return [_toml(named, entries)] if medium.is_terminal else _sections(named, entries)
        if medium.is_terminal:
            return _list(named, entries if verbose else ())
        return [_named_table(named), _table(entries), *_pareto_table()]

    json = {
        "named": [{"name": name, **asdict(strategy)} for name, strategy in named.items()],
        "strategies": [entry._asdict() for entry in entries],
    }
    show(Listing(items, json, (_FIELDS, _csv_rows(named, entries))))


def _csv_rows(named: Named, entries: Sequence[CatalogEntry]) -> list[list[str]]:
    rows = []
    for entry in entries:
        rows.append([entry.key, entry.label, entry.what, entry.who, entry.hurts, entry.toml])
    for name, strategy in named.items():
        rows.append(["strategy", name, strategy.what, strategy.source, "", _selection(name)])
    return rows


def _named_table(named: Named) -> Table:
    rows = [
        [CodeText(name), _strip_backticks(strategy.what), _definition(strategy), strategy.source]
        for name, strategy in named.items()
    ]
    return Table(["named strategy", "what it does", "definition", "source"], rows, range(4))


def _strip_backticks(text: str) -> str:
    return text.replace("`", "")


def _definition(strategy: NamedStrategy) -> str:
    """Return the formula and the keys of a named strategy in one line."""
    parts = [strategy.formula, *pairs(strategy.parameters)]
    for key, value in strategy.keys.items():
        parts.append(f"{key} = {inline(value)}")
    for key, factor in strategy.widths.items():
        parts.append(f"{key} = {factor:g} times the width of the range")
    for key, (low, high) in strategy.bounds.items():
        parts.append(f"rank searches {key} from {low:g} to {high:g}")
    timers = [inline(timer) for timer in strategy.timers]
    parts.append(f"timer {joined(timers, 'or')}")
    return "; ".join(filter(None, parts))


def _selection(name: str) -> str:
    return f"strategy = {inline(name)}\n"


def _named_details(strategy: NamedStrategy) -> list[tuple[str, str]]:
    flaw = [("Known flaw", strategy.flaw)] if strategy.flaw else []
    return [*flaw, ("Definition", f"{_definition(strategy)}."), ("Source", f"{strategy.source}.")]


def _descriptions(named: Named, entries: Sequence[CatalogEntry]) -> Iterator[_Description]:
    for name, strategy in named.items():
        what = _strip_backticks(strategy.what)
        yield f"--strategy {name}", what, _named_details(strategy), _selection(name)
    for entry in entries:
        yield entry.name, entry.what, _details(entry), entry.toml


def _sections(named: Named, entries: Sequence[CatalogEntry]) -> list[Item]:
    """Return a section for each named strategy and each rule."""
    items: list[Item] = []
    for name, what, details, toml in _descriptions(named, entries):
        items += [Heading(CodeText(name)), what]
        for title, text in details:
            items += [Heading(title, 3), text]
        items.append(Lines(toml.strip().splitlines(), "toml"))
    return items


def _table(entries: Sequence[CatalogEntry]) -> Table:
    header = ["strategy", "what it does", "who uses it", "when it hurts"]
    rows = [[CodeText(entry.name), entry.what, entry.who, entry.hurts] for entry in entries]
    return Table(header, rows, range(4))


def _list(named: Named, entries: Sequence[CatalogEntry]) -> list[Item]:
    """Return a list of the named strategies, followed by the given rules, grouped by key."""

    def table(rows: Iterable[tuple[str, str]]) -> Table:
        cells = [(f"  {name}".ljust(_NAME_WIDTH), _strip_backticks(text)) for name, text in rows]
        return Table([], cells, (0, 1), 1, is_prose=True)

    items: list[Item] = [Strong("Named strategies, for --strategy NAME")]
    items.append(table((name, strategy.what) for name, strategy in named.items()))
    items += [_BLANK, _CUSTOM_STRATEGY_HELP, _BLANK]
    for key, group in groupby(entries, key=lambda entry: entry.key):
        items += [Strong(key), table((entry.label, entry.what) for entry in group)]
    if entries:
        items += [_BLANK, *_pareto_table()]
    else:
        items.append(Aside(_VERBOSE_HINT))
    return [*items, Aside("For the details of a strategy, run: raftfast strategies NAME")]


def _pareto_table() -> list[Item]:
    """Return a table of the rules that are not dominated in any of the simulated networks."""
    costs_by_network = costs()
    dominated = set()
    for network in costs_by_network.values():
        for name, cost in network.items():
            if any(dominates(other, cost) for other in network.values()):
                dominated.add(name)

    def cells(name: str) -> list[str]:
        return [_cost(network[name]) for network in costs_by_network.values()]

    rows = []
    first_network = next(iter(costs_by_network.values()))
    for name in first_network:
        if name not in dominated and name != "default":
            rows.append([name.rpartition(".")[2], *cells(name)])
    rows.append(["default, for comparison", *cells("default")])
    return [
        Strong("Rules that no other rule beats in both failover time and needless elections"),
        Table(["", *costs_by_network], rows),
        _COST_NOTE,
    ]


def _cost(cost: Sequence[float]) -> str:
    return f"{time(cost[0])}, {cost[1]:,.0f}/month"


def _costs(entry: CatalogEntry) -> str:
    """Return the cost of a strategy in each network, beside the cost of the default."""
    parts = (
        f"{place}: {_cost(cost[entry.name])} (default {_cost(cost['default'])})"
        for place, cost in costs().items()
        if entry.name in cost
    )
    return f"{'; '.join(parts) or 'not simulated yet'}. {_COST_NOTE}"


def _toml(named: Named, entries: Sequence[CatalogEntry]) -> Lines:
    """Return each strategy and each rule as lines of a scenario file, described in comments."""
    lines: list[str] = []
    for name, what, details, toml in _descriptions(named, entries):
        if lines:
            lines.append("")
        paragraphs = [f"{heading}: {text}" for heading, text in details]
        for paragraph in [f"{name}: {what}", *paragraphs]:
            lines += [f"# {line}" for line in wrap(paragraph, WIDTH - 2)]
        lines += toml.strip().splitlines()
    return Lines(lines, indent=0)


def _details(entry: CatalogEntry) -> list[tuple[str, str]]:
    """Return the paragraphs that follow the description of a strategy, each with its title."""
    return [
        ("Who uses it", f"{entry.who}."),
        ("When it hurts", entry.hurts),
        ("What it costs", _costs(entry)),
    ]
