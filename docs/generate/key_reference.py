"""Generates the documentation of scenario keys from raftfast/scenarios/schema.py.

It consists of the preset "default" and the tables in docs/reference/scenarios.md. test_docs.py
compares and updates both.
"""

import re
from inspect import cleandoc
from textwrap import wrap
from typing import Any, NamedTuple

from msgspec import NODEFAULT
from msgspec.structs import fields

from raftfast._util.toml import inline
from raftfast._util.wording import joined
from raftfast.scenarios.loading.consistency import NEEDS
from raftfast.scenarios.loading.resolve import resolve, written_value
from raftfast.scenarios.schema import KEYS, RECORD_KEYS, RECORDS, TABLES, dotted

_HEAD = """\
# Every key that a scenario can set, with its default. `raftfast strategies` explains the strings.
# Keys in comments are unset, or alternatives to others.
# Title: every key, with its default"""
_ENTRY = re.compile(r"^(\w+): (.*(?:\n {4}.*)*)", re.MULTILINE)
_LIMITS = re.compile(r"a (?:whole )?number (?:from|between) (\S+)(?: \(.*?\))? (?:to|and) (.*)")
_CHOICE = re.compile(r'"[^"]+"')
_EXAMPLE = re.compile(r"such as (.+?)(?:, from| or |$)")
_SENTENCE_END = re.compile(r"(?<=\.) (?=[A-Z`\"[])")
_USUAL = "1e9 milliseconds"
_LINK = re.compile(r"\[([^][]+)\]\([^)]+\)")
_WIDTH, _COLUMN = 100, 29
_LEFT_OUT = ("stop.limit_ms",)
"""Keys whose default depends on other keys, so that stating it would change the scenario."""


class Entry(NamedTuple):
    """A documented key: its default in TOML, "" if it is unset, and its effect in Markdown.

    The `summary` has only the first sentence of the effect, with the values and the limits.
    """

    default: str
    effect: str
    summary: str


def entries(table: str) -> dict[str, Entry]:
    """Return the keys of a table or of a list of tables, in the order of the documentation."""
    struct = {**TABLES, **RECORDS}[table]
    defaults = {field.encode_name: field.default for field in fields(struct)}
    scenario = resolve(())
    found = {}
    for name, text in _ENTRY.findall(cleandoc(struct.__doc__ or "")):
        key = dotted(table, name)
        value = written_value(scenario, key) if key in KEYS else defaults[name]
        effect = " ".join(text.split())
        summary = _SENTENCE_END.split(effect)[0]
        is_unset = value is None or value is NODEFAULT or value == ()
        texts = (" ".join([one, *_rules(table, name, one)]) for one in (effect, summary))
        found[name] = Entry("" if is_unset else _in_toml(value), *texts)
    return found


def _rules(table: str, name: str, text: str) -> list[str]:
    """Return the sentences on a key's values and limits that a description lacks."""
    key = dotted(table, name)
    shape = KEYS[key] if key in KEYS else RECORD_KEYS[table][name]
    parts = []
    choices = _CHOICE.findall(shape.expected.partition("such as")[0])
    if others := [choice for choice in choices if choice not in text]:
        parts.append("Values:" if others == choices else "Other values:")
        parts.append(", ".join(f"`{choice}`" for choice in others) + ".")
    if (limits := _LIMITS.fullmatch(shape.expected)) and limits[2] != _USUAL:
        low = "Up" if name.endswith("_ms") else f"From {limits[1]}"
        parts.append(f"{low} to {limits[2]}.")
    if key in NEEDS and table != "clients":  # All of these need its first key.
        other, (first, *more) = NEEDS[key]
        ways = [f"{other} = {inline(first)}", *map(inline, more)]
        parts.append(f"Only with {joined([f'`{way}`' for way in ways], 'or')}.")
    if table in RECORDS and shape.needed:
        parts.append("Required.")
    return parts


def _in_toml(value: Any) -> str:
    return f"{value:_}" if type(value) is int and value >= 10_000 else inline(value)


def default_file() -> str:
    """Return the text of a scenario file with all defaults, and comments that say what they do."""
    lines = [_HEAD]
    for table in TABLES:
        lines += _table(table)
        for key in RECORDS:
            lines += _table(key) if key.rpartition(".")[0] == table else []
    return "\n".join(lines) + "\n"


def _table(table: str) -> list[str]:
    """Return the lines of a table, commented out if a scenario lacks the table by default."""
    is_list = table in RECORDS
    start = "# " if is_list or table == "node.persist" else ""
    lines = [f"{start}[[{table}]]" if is_list else f"\n{start}[{table}]"] if table else []
    for name, entry in entries(table).items():
        shape = RECORD_KEYS[table][name] if is_list else KEYS[dotted(table, name)]
        value, is_set = entry.default, not start and dotted(table, name) not in _LEFT_OUT
        if not value:
            is_set, found = False, _EXAMPLE.search(shape.expected)
            value = found[1] if found else "..."
        if name == "name":
            value = '"default"'
        effect = _LINK.sub(r"\1", entry.effect).replace("`", "")
        line = f"{'' if is_set else '# '}{name} = {value}"
        for comment in wrap(effect, _WIDTH - _COLUMN - 2, break_on_hyphens=False):
            lines.append(f"{line:{_COLUMN - 1}} # {comment}")
            line = ""
    return lines
