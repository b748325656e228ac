"""Explains how to write the ranges and lists of -p and -L, if a user has guessed another form.

The option -p (OVERRIDE) sets a scenario's key to one value, and -L tries several values in turn.
Each hint is a whole option, so that following it corrects all values at once.

A *part* is a key for one number of a range or a distribution, such as its low end or its p99.
`full_key` expands an abbreviated key, and `whole_key` also expands a real system's setting.
"""

import re
from pathlib import Path

from raftfast._util.command_lines import quoted
from raftfast._util.error_messages import Origin
from raftfast._util.units import ambiguous
from raftfast.errors import InputError
from raftfast.scenarios.keys.event_fields import key_shape
from raftfast.scenarios.keys.notation import in_numbers, takes_whole_numbers
from raftfast.scenarios.keys.range_parts import PART_KEYS
from raftfast.scenarios.keys.short_keys import full_key
from raftfast.scenarios.loading.layers import OVERRIDE, from_keys, parse_value
from raftfast.scenarios.loading.resolve import parse_value as parse_key_value
from raftfast.scenarios.strategies.named_strategies import is_parameter
from raftfast.scenarios.systems import settings
lazy from raftfast.sweeps.specs.axes import parse_list

_TIME = r"\d+(?:\.\d+)?(?:[mun]?s)?"
_RANGE_WITH_DASH = re.compile(rf"({_TIME})[-\u2013]({_TIME})")
_PLAIN_LIST = re.compile(r"[\w.%-]+(?:,[\w.%-]+)+")


def with_dots(values: str) -> str:
    """Rewrite each range such as 150-300 as 150..300, in a list with commas."""
    rewritten = []
    for value in values.split(","):
        match = _RANGE_WITH_DASH.fullmatch(value.strip())
        rewritten.append(f"{match[1]}..{match[2]}" if match else value)
    return ",".join(rewritten)


def check_list(text: str) -> None:
    """Raise InputError if the KEY=A,B,... of -L has ranges with a dash."""
    name, _, written = text.partition("=")
    if corrected := _corrected_ranges(name, written):
        option = "-L" if "," in written else OVERRIDE  # A single range is not a list.
        raise _dash_error(name, written, "-L", f"{option} {corrected}")


def check_override(text: str, *, takes_lists: bool) -> None:
    """Raise InputError if the KEY=VALUE of -p has a range with a dash, or several values.

    `takes_lists` says whether the command has the option -L.
    """
    name, _, written = text.partition("=")
    corrected = _corrected_ranges(name, written)
    if corrected and "," not in written:
        raise _dash_error(name, written, OVERRIDE, f"-p {corrected}")
    if corrected:
        raise _several_values_error(name, written, corrected, takes_lists)
    if not _PLAIN_LIST.fullmatch(written) or _is_valid(name, written):
        return

    bracketed = f"[{written}]"
    if _is_valid(name, bracketed):
        problem = f"a list needs brackets; did you mean -p {quoted(f'{name}={bracketed}')}?"
        raise Origin(name, OVERRIDE).wrong(written, problem)
    if ambiguous(written) and takes_whole_numbers(settings.whole_key(full_key(name))):
        return  # "1,500" probably has a thousands separator, which a later error explains.
    if can_be_listed(name, written):
        raise _several_values_error(name, written, text, takes_lists)


def can_be_listed(name: str, written: str) -> bool:
    """Return whether -L accepts the key, and each of these values with commas between them."""
    try:
        parse_list(f"{name}={written}")
    except InputError:
        return False
    return all(_is_valid(name, value) for value in written.split(","))


def _corrected_ranges(name: str, written: str) -> str | None:
    """Return KEY=VALUES with dots in each range, or None if dashes are not the mistake."""
    values = with_dots(written)
    if values == written:
        return None
    key = full_key(name)
    if name == "timeout":  # No such key exists, so the hint corrects the name as well.
        name = "election"
    elif key in PART_KEYS:  # A part takes no range, so name the whole range.
        name = key.rpartition(".")[0]
    shape = key_shape(full_key(name))
    if shape is None or not (shape.is_range or shape.is_distribution):
        return None
    return f"{name}={values}"


def _dash_error(name: str, written: str, option: str, meant: str) -> InputError:
    problem = f"a range is written LOW..HIGH; did you mean {meant}?"
    return Origin(name, option).wrong(written, problem)


def _several_values_error(name: str, written: str, listed: str, takes_lists: bool) -> InputError:
    if takes_lists:
        problem = f"must be one value; did you mean -L {listed}?"
    else:
        problem = f"must be one value; to try each value, use raftfast sweep -L {listed}"
    return Origin(name, OVERRIDE).wrong(written, problem)


def _is_valid(name: str, written: str) -> bool:
    """Return whether -p accepts this value for the key, whatever the other keys are."""
    try:
        key = full_key(name)
        value = parse_value(written, key, OVERRIDE)
        layer = from_keys({key: value}, source=OVERRIDE, folder=Path.cwd())
        # The layer stores a part of a distribution under the key of the whole distribution.
        for layer_key, layer_value in layer.values.items():
            # A list, as in latency.uniform=[1,2], may be a whole distribution, so parse it below.
            if key.startswith(f"{layer_key}.") and not isinstance(value, list):
                without_unit = in_numbers(key="", value=value, is_time=True)
                return isinstance(without_unit, int | float)
            if layer_key in PART_KEYS or is_parameter(layer_key) or settings.is_setting(layer_key):
                return isinstance(layer_value, int | float)
            parse_key_value(layer_key, layer_value, layer, files={})
    except InputError:
        return False
    return True
