"""The strategies for timeouts and votes, from `strategies.toml`."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, NamedTuple

from .._util.error_messages import Origin, hint
from .._util.toml import file_text, inline
from .named_strategies import NamedStrategy, named
from .preset import packaged_toml
from .scenario import toml_sections

_LONG = re.compile(r"\b\d{5,}\b")
_IGNORED = re.compile(r"[\s\"']")


class CatalogEntry(NamedTuple):
    """One value of a scenario key, as an alternative to others.

    `what` it does, `who` uses it, when it `hurts`, and the `toml` lines that enable it.
    """

    key: str
    value: Any
    what: str
    who: str
    hurts: str
    toml: str

    @property
    def label(self) -> str:
        """The value as TOML, a string without its quotation marks."""
        return self.value if isinstance(self.value, str) else inline(self.value)

    @property
    def name(self) -> str:
        """KEY=VALUE, as `-p` takes it."""
        return f"{self.key}={self.label}"

    @property
    def words(self) -> tuple[str, ...]:
        """The names for `find`: the key with or without its table, the value, or both."""
        keys = self.key, self.key.rpartition(".")[2]
        return (*keys, self.label, *(f"{key}={self.label}" for key in keys))


def entries() -> tuple[CatalogEntry, ...]:
    """Return all strategies in the order of the file, grouped by key."""
    catalog = []
    for key, strategies in packaged_toml("strategies.toml").items():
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
    """Return by situation what each strategy, by name, and the "default" cost there: the ms until
    there is a new leader after a crash, and needless elections a month."""
    file = packaged_toml("strategy_prices.toml")
    places = enumerate(file["situations"])
    return {place: {name: row[i] for name, row in file["prices"].items()} for i, place in places}


def find(name: str) -> tuple[CatalogEntry, ...]:
    """Return the strategies with this name, one or more; see `CatalogEntry.words`.

    Spaces, quotation marks and case are ignored. Raises InputError for an unknown name.
    """
    known = entries()
    wanted = _plain(name)
    if matching := tuple(entry for entry in known if wanted in map(_plain, entry.words)):
        return matching
    keys = ", ".join(dict.fromkeys(entry.key for entry in known))
    words = (*named(), *(word for entry in known for word in entry.words))
    meant = hint(name, words, f"names: {', '.join(named())}; keys: {keys}")
    raise Origin("strategies").wrong(name, f"unknown strategy; {meant}")


def find_all(name: str | None) -> tuple[Mapping[str, NamedStrategy], tuple[CatalogEntry, ...]]:
    """Return the named strategy and the entries with a name, or all of both for None.

    Raises InputError if there is neither.
    """
    if name is None:
        return named(), entries()
    wanted = _plain(name)
    if wanted not in named():
        return {}, find(name)
    return {wanted: named()[wanted]}, tuple(x for x in entries() if wanted in map(_plain, x.words))


def _plain(text: str) -> str:
    return _IGNORED.sub("", text).lower()
