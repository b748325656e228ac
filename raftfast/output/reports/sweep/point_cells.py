"""Formats the keys and the results of a sweep's points for tables and sentences."""

from collections.abc import Iterable, Mapping, Sequence
from decimal import Decimal
from typing import Any

from raftfast._util.wording import joined, number, round_as_typed
from raftfast.comparisons.metrics import is_rate
from raftfast.output.reports.document import KeyText, TwoLines
from raftfast.output.reports.metrics import value as metric_value
from raftfast.scenarios.keys.labels import key_label
from raftfast.scenarios.keys.notation import as_typed
from raftfast.scenarios.keys.short_keys import short_name
from raftfast.scenarios.strategies.named_strategies import without_formula, without_hash
from raftfast.statistics.metric import Metric
from raftfast.sweeps.analysis.bins import Span


def text(value: Any, column: str = "", *, key: str = "") -> str:
    """Format the value of a `key`, or of the result `column`. None is "-"."""
    if value is None:
        return "-"
    if is_rate(column):
        return f"{metric_value(column, value)} %"
    if isinstance(value, Span):
        return " to ".join(map(text, value))
    if isinstance(value, str):
        return without_hash(without_formula(key, value))
    if not column:
        value = round_as_typed(value)
    return number(value, 5) if isinstance(value, float) else as_typed(key, value)


def column_cells(values: Sequence[Any], column: str = "", *, key: str = "") -> list[str]:
    """Format values like `text`, but give all numbers the same decimals."""
    references = {value for value in values if isinstance(value, str)}
    names = {text(reference, key=key) for reference in references}
    if len(names) < len(references):  # Two formulas, or files in two folders, share a name.
        return [str(value) for value in values]
    is_number = [isinstance(value, int | float) and not isinstance(value, bool) for value in values]
    floats = (value for value in values if isinstance(value, float))
    places = max((_decimals(value, column) for value in floats), default=0)
    factor, unit = (100, " %") if is_rate(column) else (1, "")
    return [
        f"{Decimal(factor * value):.{places}f}{unit}"
        if is_aligned
        else text(value, column, key=key)
        for value, is_aligned in zip(values, is_number, strict=True)
    ]


def _decimals(value: float, column: str) -> int:
    """Return the decimals that one value needs. Results keep at least two significant digits."""
    least = 0
    if is_rate(column):
        written = metric_value(column, value)
    elif column:
        written = number(value, 2 if abs(value) < 1 else 3)
        least = int(Metric.of(column).is_time)
    else:
        written = text(value)
    return max(least, len(f"{Decimal(written):f}".partition(".")[2]))


def heading(name: str) -> str:
    """Return the heading of a column. Keys get their short names."""
    label = key_label(name)
    if label != short_name(name):  # These are words, which nobody can type as a key.
        return TwoLines(label)
    return name if label == name else KeyText(label)


def key_names(keys: Iterable[str]) -> str:
    return joined([key_label(key) for key in keys])


def key_values(values: Mapping[str, Any]) -> str:
    return ", ".join(f"{short_name(key)} = {text(value, key=key)}" for key, value in values.items())


def value_texts(values: Mapping[str, Any]) -> list[str]:
    return [text(value, key=key) for key, value in values.items()]
