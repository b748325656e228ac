"""Keys such as timeouts.election_ms.low, which read or change one part of a range.

The parts are low, high, width and ratio, and any two of them determine a range. If only `low` is
given, the range keeps its ratio. If only one of the other parts is given, the range keeps its low
end.
"""

from collections.abc import Mapping
from dataclasses import replace

from raftfast._util.error_messages import Origin
from raftfast._util.units import MS_MAX
from raftfast._util.wording import joined
from raftfast.scenarios.schema import KEYS, Timeouts, check_value
from raftfast.scenarios.values.user_values import Given

PARTS = ("low", "high", "width", "ratio")

RANGES = tuple(key for key, shape in KEYS.items() if shape.is_range)
"""The keys whose values are ranges. All of them are in [timeouts]."""

PART_KEYS: Mapping[str, tuple[str, str]] = {
    f"{key}.{part}": (key, part) for key in RANGES for part in PARTS
}
"""Maps the key of each range part to the key of the whole range and the name of the part."""


def timeout_range(timeouts: Timeouts, key: str) -> tuple[float, float]:
    """Return the value of a key in RANGES, or the election timeout range if the key is unset."""
    return getattr(timeouts, key.partition(".")[2]) or timeouts.election_ms


def range_part(bounds: tuple[float, float], part: str) -> float | None:
    """Return a part of a range. The ratio of a range that begins at 0 is None."""
    low, high = bounds
    if part == "ratio":
        return _tidy(high / low) if low else None
    return _tidy({"low": low, "high": high, "width": high - low}[part])


def apply(merged: Given) -> Given:
    """Return the merged values with all range parts replaced by the ranges that they describe.

    If more than two parts of a range are given, the two from the highest layers are used. Raises
    InputError if that choice is ambiguous, or if the parts do not describe a valid range.
    """
    if merged.values.keys().isdisjoint(PART_KEYS):
        return merged
    values = {key: value for key, value in merged.values.items() if key not in PART_KEYS}
    rank = {key: merged.rank[key] for key in values}
    for key in RANGES:
        if keys := determining_parts(merged, key):
            bounds = timeout_range(base_ranges(values, merged), key)
            values[key] = changed_range(bounds, keys, merged)
            rank[key] = merged.rank[keys[0]]
    return replace(merged, values=values, rank=rank)


def determining_parts(merged: Given, key: str) -> list[str]:
    """Return the keys of the parts, at most two, that determine a range."""
    # Ignore parts from layers below the range itself. Merging removes most such parts, but not
    # if a setting in a higher layer has replaced the range.
    part_keys = [f"{key}.{part}" for part in PARTS]
    lowest = merged.rank.get(key, 0)
    keys = [part_key for part_key in part_keys if merged.rank.get(part_key, -1) >= lowest]
    keys.sort(key=lambda part_key: -merged.rank[part_key])
    if len(keys) > 2 and merged.rank[keys[1]] == merged.rank[keys[2]]:
        names = joined([PART_KEYS[key][1] for key in keys])
        raise merged.error(f"{names} are given; two parts determine a range, so omit one", keys[2])
    return keys[:2]


def base_ranges(values: Mapping[str, object], merged: Given) -> Timeouts:
    """Return the ranges in `values` as they are before any parts are applied."""
    keys = [key for key in RANGES if key in values]
    ranges = {
        key.partition(".")[2]: check_value(key, values[key], merged.layer(key).source)
        for key in keys
    }
    return Timeouts(**ranges)


def changed_range(bounds: tuple[float, float], keys: list[str], merged: Given) -> list[float]:
    """Return the range that results from changing one or two parts of `bounds`."""
    parts = {PART_KEYS[key][1]: _number(key, merged) for key in keys}
    if len(parts) == 1 and "low" in parts:
        parts["ratio"] = bounds[1] / bounds[0] if bounds[0] else 1.0
    elif len(parts) == 1:
        parts["low"] = bounds[0]
    if "low" in parts:
        low = parts["low"]
    elif "high" in parts and "width" in parts:
        low = parts["high"] - parts["width"]
    elif "high" in parts:
        low = parts["high"] / parts["ratio"]
    elif parts["ratio"] > 1:
        low = parts["width"] / (parts["ratio"] - 1)
    else:
        raise merged.error("a width and a ratio of 1 do not determine a range; give low", *keys)
    if "high" in parts:
        high = parts["high"]
    elif "width" in parts:
        high = low + parts["width"]
    else:
        high = low * parts["ratio"]
    if not 0 <= low <= high:
        problem = f"gives the range [{low:.12g}, {high:.12g}]; it must have 0 <= low <= high"
        raise merged.error(problem, *keys)
    return [_tidy(low), _tidy(high)]


def _number(key: str, merged: Given) -> float:
    value = merged.values[key]
    is_ratio = PART_KEYS[key][1] == "ratio"
    lowest = 1 if is_ratio else 0
    if isinstance(value, int | float) and not isinstance(value, bool) and lowest <= value <= MS_MAX:
        return value
    expected = "a number from 0 to 1e9 milliseconds"
    if is_ratio:
        expected = "a number from 1 to 1e9, the high end divided by the low end"
    raise Origin(key, merged.layer(key).source).mismatch(value, expected)


def _tidy(number: float) -> float:
    """Round to 12 digits, which removes floating-point errors. Whole numbers become integers."""
    rounded = float(f"{number:.12g}")
    return int(rounded) if rounded.is_integer() else rounded
