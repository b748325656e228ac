"""The catalogue of timeout and voting strategies, which is read from `strategies.toml`."""

import re
from collections.abc import Mapping
from typing import Any, NamedTuple

from raftfast._util.error_messages import Origin, hint
from raftfast._util.toml import file_text, inline
from raftfast.scenarios.preset import packaged_toml
from raftfast.scenarios.schema import toml_sections
from .named_strategies import NamedStrategy, all_strategies

_LONG = re.compile(r"\b\d{5,}\b")
_IGNORED = re.compile(r"[\s\"']")


class CatalogEntry(NamedTuple):
    """One possible value of a scenario key, described as a strategy.

    Attributes:
        key: The dotted key.
        value: The value of the key.
        what: What the strategy does.
        who: The systems that use the strategy.
        hurts: The situations in which the strategy does harm.
        toml: The lines of a scenario file that enable the strategy.
    """

    key: str
    value: Any
    what: str
    who: str
    hurts: str
    toml: str

    @property
    def label(self) -> str:
        """The value in TOML syntax, except that a string has no quotation marks."""
        return self.value if isinstance(self.value, str) else inline(self.value)

    @property
    def name(self) -> str:
        """The entry in the form KEY=VALUE, as `-p` accepts it."""
        return f"{self.key}={self.label}"

    @property
    def words(self) -> tuple[str, ...]:
        """The names by which `find_all` can look up the entry.

        The names are the full key, the key without its table, the value, and KEY=VALUE.
        """
        keys = self.key, self.key.rpartition(".")[2]
        assignments = [f"{key}={self.label}" for key in keys]
        return (*keys, self.label, *assignments)


def entries() -> tuple[CatalogEntry, ...]:
    """Return all strategies in file order, grouped by key."""
    catalog = []
    for key, strategies in packaged_toml("strategies/strategies.toml").items():
        table, _, name = key.rpartition(".")
        for entry in strategies:
            file = entry.pop("file", {table: {name: entry["value"]}})
            catalog.append(CatalogEntry(key=key, **entry, toml=_toml(file)))
    return tuple(catalog)


def _toml(tables: Mapping[str, Mapping[str, Any]]) -> str:
    """Return a scenario file with one empty line between tables."""
    parts = [lines for lines in toml_sections(tables) if len(lines) > 1]  # No empty tables.
    return _LONG.sub(lambda number: f"{int(number[0]):_}", file_text(parts))


def costs() -> dict[str, dict[str, tuple[float, float]]]:
    """Return the costs of each strategy (including "default"), keyed by situation, then name.

    Each cost is a pair: the time in ms from a crash until there is a new leader, and the number of
    needless elections per month.
    """
    file = packaged_toml("strategies/strategy_prices.toml")
    by_situation = {}
    for column, situation in enumerate(file["situations"]):
        by_situation[situation] = {name: row[column] for name, row in file["prices"].items()}
    return by_situation


def find_all(name: str | None) -> tuple[Mapping[str, NamedStrategy], tuple[CatalogEntry, ...]]:
    """Return the named strategy with this name, and the entries whose `words` include the name.

    Spaces, quotation marks and case are ignored. If `name` is None, everything matches. Raises
    InputError if nothing matches.
    """
    catalog = entries()
    if name is None:
        return all_strategies(), catalog
    wanted = _normalised(name)
    matching = tuple(entry for entry in catalog if wanted in map(_normalised, entry.words))
    if wanted in all_strategies():
        return {wanted: all_strategies()[wanted]}, matching
    if matching:
        return {}, matching

    keys = ", ".join(dict.fromkeys(entry.key for entry in catalog))
    names = list(all_strategies())
    for entry in catalog:
        names += entry.words
    advice = hint(name, names, f"names: {', '.join(all_strategies())}; keys: {keys}")
    raise Origin("strategies").wrong(name, f"unknown strategy; {advice}")


def _normalised(text: str) -> str:
    return _IGNORED.sub("", text).lower()
