"""Finds the tables in a JSON document, or in a file with one JSON value on each line."""

import json
import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import islice, tee
from typing import Any

from raftfast._util.units import readings
from raftfast.readers.text_files import TextFile
from .cells import NEVER, is_unit
from .text_tables import Row, TextTable, clean_cell

_START = re.compile(r"[\s\[]*\{|\s*\[")
_OBJECT_START = re.compile(r"[\s\[]*\{")
_BETWEEN = re.compile(r"[\s,]*")
_LAST_COMMA = re.compile(r'("(?>(?:[^"\\\n]|\\.)*)")|,(?=\s*+[\]}])')
_DEPTH_MAX = 8
_FIELDS_MAX = 50
_UNIT_KEYS = ("unit", "units", "time_unit")
LIST = "(list)"
"""The cell that stands for a list within a record."""


def decode(file: TextFile) -> tuple[Any, list[str]] | None:
    """Parse JSON with comments, code fences or trailing commas, or return None if it is not JSON.

    Several values become a list. The second result holds the last line if that is truncated.
    """
    code = ("" if line.lstrip().startswith(("#", "`", "//")) else line for line in file.lines)
    lines, preview = tee(code)
    if not _START.match(next(filter(str.strip, preview), "")):
        return None
    text = "\n".join(lines).rstrip()
    if re.search(r",\s*+[\]}]", text):
        text = _LAST_COMMA.sub(r"\1", text)
    decoder = json.JSONDecoder()
    at = 0
    values: list[Any] = []
    while (at := _BETWEEN.match(text, at).end()) < len(text):  # type: ignore[union-attr]
        try:
            value, at = decoder.raw_decode(text, at)
        except (ValueError, RecursionError) as error:
            if not _OBJECT_START.match(text):
                return None  # The file may be a list that Python or NumPy printed.
            if len(values) > 1 and "\n" not in text[at:]:
                return values, [text[at:]]
            reason = getattr(error, "msg", "a value is too large or too deeply nested")
            is_cut_off = getattr(error, "pos", 0) >= len(text) or "Unterminated" in reason
            problem = "it is cut off" if is_cut_off else reason[0].lower() + reason[1:]
            raise file.fail(f"is not valid JSON: {problem}", getattr(error, "lineno", 1)) from None
        values.append(value)
    return values[0] if len(values) == 1 else values, []


def json_tables(file: TextFile, document: Any) -> list[TextTable]:
    """Return a table for each list in a document, and for each object with a tabular structure.

    Any other keys in the objects that enclose a table are reported as left out. Raises InputError
    if the document has no table, or if a table has too many cells.
    """
    file = replace(file, position_noun="item", is_json=True, lines=())
    tables = list(_tables(file, document, (), []))
    if not tables and isinstance(document, dict) and document:  # One run wrote one record.
        if any(re.fullmatch(r"p\d+|mean|median", key.partition("_")[0]) for key in document):
            raise file.fail("is JSON without a list of times or records; it is a summary")
        tables = [_table_from_records(file, [document], "")]
    if not tables:
        raise file.fail("is JSON without a list of times or records")
    tables[0].document = document
    return tables


def joined_lists(file: TextFile, document: Any) -> list[TextTable]:
    """Return a table for each key under which records hold lists, with the items of all lists."""
    lists_by_path = defaultdict(list)
    for path, items, outer in _lists(document, (), {}):
        lists_by_path[path].append((items, outer))
    tables = []
    for path, lists in lists_by_path.items():
        records: list[dict[str, Any]] = []
        around = []
        for items, outer in lists:
            unit = {key: outer[key] for key in _UNIT_KEYS if is_unit(outer.get(key, ""))}
            records += (
                unit | (item if isinstance(item, dict) else {path[-1]: item}) for item in items
            )
            around += [outer] * len(items)
        if any(records):
            table = _table_from_records(file, records, path[-1])
            table.name = ".".join(path)
            table.outer = around
            table.fields += (text for _, outer in lists for text in _describe_fields(outer))
            if not all(items for items, _ in lists):
                table.report_ambiguity(f"left out the records in which {path[-1]} is empty")
            tables.append(table)
    return tables


def _lists(
    value: Any, path: tuple[str, ...], outer: dict[str, str]
) -> Iterator[tuple[tuple[str, ...], list[Any], dict[str, str]]]:
    """Yield the keys that lead to each list, the list, and the fields of the records around it."""
    if isinstance(value, list):
        if outer:
            yield path, value, outer
        for record in value:
            if isinstance(record, dict):
                yield from _lists(record, path, outer)
    elif isinstance(value, dict) and len(path) < _DEPTH_MAX:
        if _are_like_records(list(value.values())):
            records = [{"name": key, **record} for key, record in value.items()]
            yield from _lists(records, path, outer)
            return
        fields = islice(_fields(value, "", 0), _FIELDS_MAX)
        outer = outer | {key: to_cell(field) for key, field in fields if field != LIST}
        for key, part in value.items():
            yield from _lists(part, (*path, key), outer)


def _are_like_records(parts: Sequence[Any]) -> bool:
    """Return whether there are several objects, which all have the same keys."""
    if len(parts) < 2:
        return False
    return all(isinstance(part, dict) and part.keys() == parts[0].keys() for part in parts)


def to_cell(value: Any) -> str:
    if isinstance(value, float):
        text = str(int(value)) if value.is_integer() and abs(value) < 1e15 else repr(value)
        # Append a zero so that 1.125 cannot be misread as 1125.
        return f"{text}0" if readings(text) else text
    return "" if value is None else clean_cell(str(value))


def _tables(
    file: TextFile, value: Any, path: tuple[str, ...], around: list[Any]
) -> Iterator[TextTable]:
    if not isinstance(value, list | dict) or not value or len(path) > _DEPTH_MAX:
        return
    if table := _table(file, value, path[-1] if path else ""):
        table.name = ".".join(path)
        for key, outer in zip(path, around, strict=True):
            if isinstance(outer, dict):
                table.left_out["key"] += [other for other in outer if other != key]
                table.fields += _describe_fields(outer, key)
                units = (outer.get(name) for name in _UNIT_KEYS)
                table.titles += [unit for unit in units if isinstance(unit, str) and is_unit(unit)]
        yield table
        return
    for name, part in value.items() if isinstance(value, dict) else enumerate(value, 1):
        yield from _tables(file, part, (*path, str(name)), [*around, value])


def _describe_fields(record: Mapping[str, Any], without: str = "") -> list[str]:
    """Return "key: value" for the first fields of an object. The value of a list is its length."""
    fields = ((key, value) for key, value in record.items() if key != without)
    return [
        f"{key}: {len(value) if isinstance(value, list | dict) else str(value)[:40]}"
        for key, value in islice(fields, _FIELDS_MAX)
    ]


def _table(file: TextFile, value: list[Any] | dict[str, Any], name: str) -> TextTable | None:
    """Convert a JSON value to a table, or return None if it is at most a container of tables."""
    parts = list(value.values()) if isinstance(value, dict) else value
    if all(isinstance(part, dict) for part in parts):
        if isinstance(value, dict):
            return _table_from_named_records(file, value, name)
        # A few records that merely wrap long lists, such as one record per benchmark, are not a
        # table.
        lengths = (len(field) for part in parts for field in part.values() if _is_times(field))
        longest = max(lengths, default=0)
        return None if longest > max(len(parts), 7) else _table_from_records(file, parts, name)
    if isinstance(value, list):
        return _table_from_list(file, value, name)
    are_columns = all(_is_flat(part) and len(part) == len(parts[0]) for part in parts)
    if len(parts) < 2 or not are_columns:
        return None
    file.check_cells(sum(map(len, parts)))
    return _table_from_rows(file, [list(value), *zip(*parts, strict=True)], 0)


def _table_from_list(file: TextFile, value: list[Any], name: str) -> TextTable | None:
    if all(map(_is_flat, value)) and len(value) > 1:
        table = _table_from_rows(file, value, 1)
        table.titles += [name] if name else []
        return table
    if not _is_flat(value):
        return None
    if all(isinstance(part, str) and part[:1].isalpha() for part in value):
        return None
    file.check_cells(len(value))
    rows = [[to_cell(part) or "-"] for part in value]
    return _table_from_rows(file, [[name], *rows], 0) if name else _table_from_rows(file, rows, 1)


def _is_flat(value: Any) -> bool:
    return isinstance(value, list) and not any(isinstance(part, list | dict) for part in value)


def _is_times(value: Any) -> bool:
    return _is_flat(value) and all(type(part) in (int, float) for part in value)


def _table_from_rows(file: TextFile, rows: Sequence[Sequence[Any]], first: int) -> TextTable:
    file.check_cells(sum(map(len, rows)))
    return TextTable(file, [Row(i, list(map(to_cell, row))) for i, row in enumerate(rows, first)])


def _table_from_named_records(
    file: TextFile, named: Mapping[str, Any], name: str
) -> TextTable | None:
    """Convert objects with similar keys, such as a matrix or a pandas export, to a table."""
    first, *others = named.values()
    if any(isinstance(field, list | dict) for part in named.values() for field in part.values()):
        return None
    if first and all(key.isdecimal() for key in first) and not all(map(str.isdecimal, named)):
        file.check_cells(len(first) * len(named))
        rows = [{column: cells.get(key) for column, cells in named.items()} for key in first]
        return _table_from_records(file, rows, name)
    is_matrix = any(key in named for key in first)
    share_keys = others and all(first.keys() & other.keys() for other in others)
    if not is_matrix and not share_keys:
        return None
    records = [{"": key, **part} for key, part in named.items()]
    if is_matrix:
        records[0] = {"": None, **dict.fromkeys(named), **records[0]}
    return _table_from_records(file, records, name)


def _table_from_records(
    file: TextFile, nested: Sequence[Mapping[str, Any]], name: str
) -> TextTable:
    file.check_cells(sum(map(len, nested[1:-1])))  # The first and the last record may be skipped.
    records = [dict(_fields(record, "", 0)) for record in nested]
    usual = set(Counter(map(tuple, records)).most_common(1)[0][0])
    # Skip an unusual first or last record. A log may begin with its settings and end with a
    # summary.
    others = {
        i
        for i in (0, len(records) - 1)
        if len(records) > 2 and _is_unusual_record(records[i], usual)
    }
    kept = [(i + 1, record) for i, record in enumerate(records) if i not in others]
    names = list(dict.fromkeys(key for _, record in kept for key in record))
    file.check_cells(len(names) * len(kept))
    rows = [Row(i, [to_cell(record.get(key)) for key in names]) for i, record in kept]
    heading = Row(0, [clean_cell(key) for key in names])
    table = TextTable(file, [heading, *rows], titles=[name] if name else [])
    table.left_out["record"] += [", ".join(records[i]) for i in sorted(others)]
    table.fields += (text for i in others for text in _describe_fields(records[i]))
    return table


def _is_unusual_record(record: Mapping[str, Any], usual: set[str]) -> bool:
    """Return whether a record differs in kind from the usual records and reports no failure."""
    texts = list(record)
    texts += [value for value in record.values() if isinstance(value, str)]
    is_unusual = 2 * len(record.keys() & usual) <= len(record) and not usual <= record.keys()
    has_false = any(value is False for value in record.values()) and bool(record.keys() & usual)
    return is_unusual and not has_false and not any(NEVER.fullmatch(text) for text in texts)


def _fields(record: Mapping[str, Any], prefix: str, depth: int) -> Iterator[tuple[str, Any]]:
    for key, value in record.items():
        if isinstance(value, dict) and depth < _DEPTH_MAX:
            yield from _fields(value, f"{prefix}{key}.", depth + 1)
        else:
            yield f"{prefix}{key}", LIST if isinstance(value, list | dict) else value
