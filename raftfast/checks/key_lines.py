"""Finds the line of a TOML file that sets a key. The TOML parser does not report positions."""

import os
import re
import tomllib
from collections.abc import Collection, Iterator, Mapping
from typing import Any, NamedTuple

from raftfast._util.error_messages import show
from raftfast._util.files import read_text
from raftfast.errors import InputError
from raftfast.scenarios.schema import dotted
from raftfast.scenarios.systems.settings import whole_key
from raftfast.scenarios.values.user_values import SETTINGS
from raftfast.statistics.metric import full_metric
lazy from raftfast.scenarios.scenario import Scenario

_SCENARIO = "scenario"
_MEASURED = "measured"
_SOURCES = ("preset", "under")
_MIB_MAX = 2
_PART = re.compile(
    r'"""[\s\S]*?"""|\'\'\'[\s\S]*?\'\'\'|"(?:\\.|[^"\\\n])*"|\'[^\'\n]*\'|#[^\n]*|[\[\]{}\n]'
)
"""A pattern for brackets and newlines, and for the strings and comments that may contain them.

Matching whole strings and comments ensures that the brackets and newlines inside them are ignored.
"""
_NUMBERED = re.compile(r"scenario\[(\d+)\]\.?")


class Place(NamedTuple):
    """A file and a 1-based line number. If `line` is None, the place is the whole file."""

    file: str
    line: int | None = None


class _Statement(NamedTuple):
    """A TOML table header, or a key with its value.

    Attributes:
        line: The line on which the statement begins.
        keys: The dotted keys that the statement sets.
        scenario: The index of the enclosing [[scenario]] table, or None if there is no such table.
    """

    line: int
    keys: frozenset[str]
    scenario: int | None


def locate_key(source: str, scenario: Scenario, key: str) -> Place:
    """Return the place where a key is set for a scenario in the checklist `source`.

    The search covers the [[scenario]] table, then the scenario's file, then the top level of the
    checklist. A setting that determines the key's value also counts as a match. If nothing matches,
    the result is the line that names the preset or the scenario.
    """
    tables, check_statements = _read(source)
    number = _number(tables, source, error_source(source, scenario.name))
    if number is None:
        return Place(source)
    places: list[tuple[str, int | None, list[_Statement]]] = [(source, number, check_statements)]
    if file := tables[_SCENARIO][number].get("file"):
        path = os.path.join(os.path.dirname(source), os.path.expanduser(file))
        places.append((path, None, _read(path)[1]))
    places.append((source, None, check_statements))
    setting_names = [
        name for name, setting in scenario.declared_settings.items() if key in setting.sets
    ]
    setting_keys = [f"{SETTINGS}.{name}" for name in setting_names]
    for keys in ((key, *setting_keys), _SOURCES, ("name",)):
        for path, scenario_number, statements in places:
            if line := _line(statements, scenario_number, keys):
                return Place(path, line)
    return Place(source)


def locate_error(error: InputError, checklist: str) -> Place | None:
    """Locate the input that caused an error. Return None if that input is not in a file."""
    path = error.source if os.path.isfile(error.source or "") else checklist
    if path is None or not os.path.isfile(path):
        return None
    if error.line is not None:
        return Place(path, error.line)
    tables, statements = _read(path)
    number = _number(tables, path, error.source)
    key = error.key or ""
    if error.source == error_source(path):
        key = f"{_MEASURED}.{key}"
    elif number is None and error.source != path:
        return None
    if match := _NUMBERED.match(key):
        number = int(match[1])
        key = key[match.end() :]
    # Shorten the key step by step, because a.b.uniform[0] may be set on the line for a.b.
    while key:
        if line := _line(statements, number, _meanings(key)):
            return Place(path, line)
        separator = "[" if key.endswith("]") else "."
        key = key.rpartition(separator)[0]
    return Place(path, _line(statements, number, ("",)))


def _number(tables: Mapping[str, Any], path: str, source: str | None) -> int | None:
    """Return the index of the scenario that errors name as `source`."""
    scenarios = tables.get(_SCENARIO)
    if not isinstance(scenarios, list):
        return None
    for i, table in enumerate(scenarios):
        if isinstance(table, Mapping) and error_source(path, table.get("name", "")) == source:
            return i
    return None


def _line(statements: list[_Statement], scenario: int | None, keys: Collection[str]) -> int | None:
    """Return the first line that sets one of the keys in a scenario (None means the top level)."""
    for statement in statements:
        if statement.scenario == scenario and not statement.keys.isdisjoint(keys):
            return statement.line
    return None


def _read(path: str) -> tuple[dict[str, Any], list[_Statement]]:
    """Return the tables and the statements of a TOML file.

    Both are empty if the file is not valid TOML, or if it is a pipe, which cannot be read a second
    time.
    """
    try:
        text = read_text(path, "a TOML file", most_mib=_MIB_MAX, pipes=False)
        text = text.replace("\r\n", "\n").replace("\r", "\n")
        return tomllib.loads(text), list(_statements(text))
    except InputError, ValueError, RecursionError:
        return {}, []


def _statements(text: str) -> Iterator[_Statement]:
    header: list[str] = []
    line = 1
    start = 0
    depth = 0
    scenarios = 0
    for part in _PART.finditer(f"{text}\n"):
        if part[0] in ("[", "{"):
            depth += 1
        elif part[0] in ("]", "}"):
            depth -= 1
        if part[0] != "\n" or depth:
            continue
        statement = text[start : part.start()]
        tables = tomllib.loads(statement)
        is_header = statement.lstrip().startswith("[")
        if is_header:
            header = _path(tables)
            if header == [_SCENARIO] and statement.lstrip().startswith("[["):
                scenarios += 1
        inside = scenarios > 0 and header[:1] == [_SCENARIO]
        table = ".".join(header[1:] if inside else header)
        keys = [table] if is_header else [key for key, _ in dotted_items(tables, table)]
        if keys:
            number = scenarios - 1 if inside else None
            full_keys = frozenset(meaning for key in keys for meaning in _meanings(key))
            yield _Statement(line, full_keys, number)
        line += statement.count("\n") + 1
        start = part.end()


def _meanings(key: str) -> list[str]:
    """Return the full names that the key of a scenario or of a threshold can have."""
    start, table, metric = key.partition("thresholds.")
    if table:
        primary_metrics = ("election_ms", "unavailable_ms", "committed_ms")
        return [
            start + table + full_metric(metric, primary_metric)
            for primary_metric in primary_metrics
        ]
    try:
        return [whole_key(key)]
    except InputError:  # The key is ambiguous.
        return [key]


def _path(tables: Any) -> list[str]:
    """Return the parts of the dotted name in a parsed table header."""
    names = []
    while tables:
        ((name, tables),) = tables.items()
        if isinstance(tables, list):
            tables = tables[0]
        names.append(name)
    return names


def dotted_items(tables: Mapping[str, Any], start: str = "") -> Iterator[tuple[str, Any]]:
    """Yield the dotted key and the value of every entry in nested tables, including subtables."""
    for name, value in tables.items():
        key = dotted(start, name)
        yield key, value
        if isinstance(value, Mapping):
            yield from dotted_items(value, key)


def error_source(path: str, scenario: object = None) -> str:
    """Return the error source for a check file's [[scenario]] table or [measured] table."""
    return f"{path}: measured" if scenario is None else f"{path}: scenario {show(scenario)}"
