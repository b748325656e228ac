"""Distributions of latencies and durations: parsed and validated here, sampled by the engine."""

from __future__ import annotations

import math
import numbers
import re
from collections.abc import Mapping
from pathlib import PurePath

from msgspec import Struct
from msgspec.structs import replace

from .._util.error_messages import Origin, mismatch, suggestions, unknown_key
from .._util.units import MS_MAX, TIMES_MS
from ..errors import InputError

_PAIRS = {
    "uniform": ("low", "high"),
    "normal": ("mean", "sigma"),
    "lognormal": ("median", "sigma"),
    "pareto": ("scale", "shape"),
}
_SINGLES = ("constant", "exponential")
FILES = ("samples", "ping")
"""The distributions that name a file."""
_FILE_OPTIONS = {"column": "samples", "unit": "samples", "host": "ping"}
FILE_KEYS = (*FILES, *_FILE_OPTIONS)
"""The keys of a distribution whose texts are no quantities."""
_NAMES = (*_SINGLES, *_PAIRS, "mixture", *FILES)
_OPTIONS = ("plus", "below", *_FILE_OPTIONS)
_PERCENTILE = re.compile(r"p\d+(\.\d+)?", re.ASCII)
_EXPECTED = "a number of milliseconds or a table such as { uniform = [1, 5] }"
_WEIGHT_TOLERANCE = 1e-9
_REDRAW_SHARE_MIN = 1e-6
_DEPTH_MAX = 8
_EXPONENT_MAX = 700.0  # exp of more would overflow


class Distribution(Struct, frozen=True, rename={"kind": "law"}):
    """A validated distribution of a latency or duration, in milliseconds; latencies are one-way.

    kind: "constant", "uniform", "normal", "exponential", "lognormal", "pareto", "mixture" or
        "samples" (also for `{ping = ...}`).
    parameters: constant (value,); uniform (low, high) over [low, high), or always low if they are
        equal; normal (mean, sigma); exponential (mean,); lognormal (median, sigma of the
        logarithm); pareto (scale, shape) with P(x > t) = (scale / t) ** shape for t >= scale;
        mixture its weights, which sum to 1 within 1e-9; samples ().
    plus_ms: added to every sample, after `below` is applied.
    below: how a normal sample below zero is handled: "redraw" draws again (at least one draw in a
        million is accepted), "clamp" replaces it by zero.
    components: the distributions of a mixture, one per weight.
    values_ms: the values of samples, in the order of the file; each is equally likely.
    answered: for `{ping = ...}`, the share of requests that were answered, in (0, 1]; otherwise
        None, also for a mixture with a ping among its components.

    Parameters are at most 1e9; samples of distributions without an upper end can be larger. Results
    files have `kind` as "law".
    """

    kind: str
    parameters: tuple[float, ...]
    plus_ms: float = 0.0
    below: str = "redraw"
    components: tuple[Distribution, ...] = ()
    values_ms: tuple[float, ...] = ()
    answered: float | None = None

    @property
    def is_nothing(self) -> bool:
        """Whether it is the constant 0."""
        return self.kind == "constant" and self.parameters[0] == 0.0 and self.plus_ms == 0.0


def parse(spec: object, at: Origin, folder: PurePath, depth: int = 0) -> Distribution:
    """Return the distribution that `spec`, a value from TOML, describes.

    spec: a number (a constant), or a table with exactly one of constant, uniform, normal,
        exponential, lognormal, pareto, mixture, samples, ping, or with two percentiles, such as
        p50 and p99.9, of a lognormal. `plus` can be added to each of them, `below` to normal only,
        `column` and `unit` to samples, and `host` to ping.
    at: where `spec` was given, for errors; nested parts extend its key ("...mixture[1].normal").
    folder: the folder that the paths of `samples` and `ping` are relative to; "~" is expanded.
    depth: in how many mixtures it is.

    Raises InputError, one line, for anything else: wrong types, numbers that are negative, not
    finite or over 1e9, ranges with low > high, percentiles that decrease, weights that do not sum
    to 1, unreadable files.
    """
    if isinstance(spec, Mapping):
        return _table(spec, at, folder, depth)
    if isinstance(spec, numbers.Real) and not isinstance(spec, bool):
        return Distribution("constant", (_number(spec, at),))
    hint = ""
    if isinstance(spec, str):
        hint = '; for a file, use { samples = "one_way.csv" } or { ping = "ping.txt" }'
    raise at.error(mismatch(spec, _EXPECTED) + hint)


def is_valid(distribution: Distribution) -> bool:
    """Return whether `parse` can return this distribution.

    One from a results file may be damaged or forged, and the engine does not check it again.
    """
    kind, parts = distribution.kind, distribution.components
    if kind == "samples":
        return (
            (distribution.parameters, distribution.below, parts) == ((), "redraw", ())
            and min(distribution.values_ms, default=-1.0) >= 0.0
            and distribution.plus_ms >= 0.0
            and _longest_ms(distribution) <= MS_MAX
            and (distribution.answered is None or 0.0 < distribution.answered <= 1.0)
        )
    if kind == "mixture":
        # Check the weights with constants as components, then the components by themselves.
        written: object = [[weight, 0] for weight in distribution.parameters]
        zeros = (Distribution("constant", (0.0,)),) * len(parts)
        distribution = replace(distribution, components=zeros)
    else:
        parameters = distribution.parameters
        written = parameters if kind in _PAIRS else next(iter(parameters), None)
    table = {kind: written, "plus": distribution.plus_ms}
    if kind == "normal":
        table["below"] = distribution.below
    try:
        parsed = parse(table, Origin("", None), PurePath())
    except InputError:
        return False
    return parsed == distribution and all(map(is_valid, parts))


def _table(spec: Mapping[object, object], at: Origin, folder: PurePath, depth: int) -> Distribution:
    spec = _with_whole_percentiles(spec)
    kind = _kind_of(spec, at)
    for name, needed in _FILE_OPTIONS.items():
        if name in spec and kind != needed:
            raise at.part(name).error(f"only a file of {needed} can have {name}, not {kind}")
    if _PERCENTILE.fullmatch(kind):
        parsed = _from_percentiles(spec, at)
    elif kind in FILES:
        parsed = (_of_ping if kind == "ping" else _of_samples)(spec, at, folder)
    else:
        parsed = _parse_kind(kind, spec[kind], at.part(kind), folder, depth)
    if "below" in spec:
        if kind != "normal":
            raise at.part("below").error(f"only a normal can have below, not {kind}")
        if spec["below"] not in ("redraw", "clamp"):
            raise at.part("below").mismatch(spec["below"], '"redraw" or "clamp"')
        parsed = replace(parsed, below=str(spec["below"]))
    if "plus" in spec:
        parsed = replace(parsed, plus_ms=_number(spec["plus"], at.part("plus")))
    if kind == "normal" and parsed.below == "redraw":
        _check_redraw(parsed.parameters, at.part("normal"))
    if (longest_ms := _longest_ms(parsed)) > MS_MAX:
        raise at.error(f"adds up to {longest_ms:.12g} ms; must be at most 1e9 ms")
    return parsed


def _kind_of(spec: Mapping[object, object], at: Origin) -> str:
    """Return the only distribution that the table names, after checking all its keys; for
    percentiles, the first of them."""
    percentiles = _percentiles(spec)
    known = (*_NAMES, *_OPTIONS, *percentiles)
    for name in spec:
        if name not in known:
            near = suggestions(str(name), known)
            problem = f"unknown key; did you mean {near[0]}?" if near else ""
            raise at.part(name).error(problem or unknown_key(name, known, "it"))
    kinds = [*(kind for kind in _NAMES if kind in spec), *percentiles[:1]]
    if not kinds:
        problem = f"has no distribution; must have one of {', '.join(_NAMES)}, or two "
        raise at.error(f"{problem}percentiles such as p50 and p99")
    if len(kinds) > 1:
        raise at.error(f"has {' and '.join(kinds)}; must have only one of them")
    return kinds[0]


def _parse_kind(kind: str, value: object, at: Origin, folder: PurePath, depth: int) -> Distribution:
    if kind == "mixture":
        return _mixture(value, at, folder, depth)
    if kind in _SINGLES:
        return Distribution(kind, (_number(value, at),))
    return Distribution(kind, _pair(kind, value, at))


def _of_samples(spec: Mapping[object, object], at: Origin, folder: PurePath) -> Distribution:
    from ..readers.headings import LATENCIES, Wanted
    from ..readers.samples import read_samples

    column, unit = spec.get("column"), spec.get("unit")
    if column is not None and type(column) not in (str, int):
        raise at.part("column").mismatch(column, "a heading as a string, or a number from 1")
    if unit is not None and str(unit).lower() not in TIMES_MS:
        raise at.part("unit").mismatch(unit, '"ns", "us", "ms" or "s"')
    heading = None if column is None else str(column)
    wanted = Wanted(LATENCIES, heading, TIMES_MS.get(str(unit).lower()))
    values_ms = read_samples(spec["samples"], at.part("samples"), folder, wanted)
    return Distribution("samples", (), values_ms=values_ms)


def _of_ping(spec: Mapping[object, object], at: Origin, folder: PurePath) -> Distribution:
    from ..readers.pings import read_links
    from ..readers.reading import announce
    from ..readers.text_files import load, locate

    host = spec.get("host")
    if host is not None and not isinstance(host, str):
        raise at.part("host").mismatch(host, "a name or an address, as a string")
    links, reading = read_links(load(locate(spec["ping"], at.part("ping"), folder)), host)
    if len(links) > 1:
        mixed = 'every link draws from all hosts; to choose one, add host = "NAME"'
        reading = reading._replace(notes=(*reading.notes, mixed))
    announce(reading)
    replies = sorted((x for link in links for x in link.replies), key=lambda reply: reply[0])
    answered = sum(link.answered for link in links) / sum(link.sent for link in links)
    return Distribution("samples", (), values_ms=tuple(ms for _, ms in replies), answered=answered)


def _from_percentiles(spec: Mapping[object, object], at: Origin) -> Distribution:
    """Return the lognormal with the two percentiles in a table."""
    from statistics import NormalDist

    names = _percentiles(spec)
    values_ms: dict[float, float] = {}  # by the quantile of the standard normal
    for name in names:
        share = float(name[1:]) / 100.0
        if not 0.0 < share < 1.0:
            raise at.part(name).error("must be above p0 and below p100, such as p99.9")
        values_ms[NormalDist().inv_cdf(share)] = _number(spec[name], at.part(name))
    if len(names) != 2 or len(values_ms) != 2:
        problem = f"has {', '.join(names)}; must have two percentiles, such as "
        raise at.error(f"{problem}{{ p50 = 2, p99 = 20 }}")
    (low, low_ms), (high, high_ms) = sorted(values_ms.items())
    if not 0.0 < low_ms <= high_ms:
        problem = "the lower percentile must be above 0, and the higher one not below it"
        raise at.wrong(spec, problem)
    sigma = (math.log(high_ms) - math.log(low_ms)) / (high - low)
    median_ms = math.exp(min(math.log(low_ms) - sigma * low, _EXPONENT_MAX))
    # The last digits depend on the machine's mathematical library.
    rounded = [float(f"{number:.12g}") for number in (median_ms, sigma)]
    return Distribution("lognormal", _pair("lognormal", rounded, at))


def _pair(kind: str, value: object, at: Origin) -> tuple[float, float]:
    names = _PAIRS[kind]
    if not isinstance(value, list | tuple) or len(value) != len(names):
        raise at.mismatch(value, f"a list [{', '.join(names)}]")
    # The mean of a normal can be negative: `below` handles samples below zero.
    first = _number(value[0], at, names[0], -MS_MAX if kind == "normal" else 0.0)
    second = _number(value[1], at, names[1])
    if kind == "uniform" and first > second:
        raise at.wrong(value, "must be [low, high] with low <= high")
    if kind in ("lognormal", "pareto") and first == 0.0:
        raise at.error(f"{names[0]} must be above 0")
    if kind == "pareto" and second == 0.0:
        raise at.error("shape must be above 0")
    return first, second


def _number(
    value: object, at: Origin, name: str = "", lowest: float = 0.0, highest: float = MS_MAX
) -> float:
    """Return a number of a distribution; `name` tells it apart if its key has several."""
    number = math.nan
    if isinstance(value, numbers.Real) and not isinstance(value, bool):
        try:
            number = float(value) + 0.0  # Adding 0.0 turns -0.0 into 0.0.
        except OverflowError:  # An integer of hundreds of digits.
            number = math.inf
    if lowest <= number <= highest:
        return number
    ends = f"from {lowest:g} to {highest:g}".replace("e+09", "e9")
    problem = mismatch(value, f"a number {ends}")
    raise at.error(f"{name} {problem}" if name else problem)


def _check_redraw(parameters: tuple[float, ...], at: Origin) -> None:
    mean, sigma = parameters
    if sigma > 0.0:
        accepted = 0.5 * math.erfc(-mean / (sigma * math.sqrt(2.0)))
    else:
        accepted = 1.0 if mean >= 0.0 else 0.0
    if accepted < _REDRAW_SHARE_MIN:
        problem = "is almost always below zero, and would be redrawn forever; raise the mean, "
        raise at.wrong(parameters, f'{problem}or set below = "clamp"')


def _mixture(value: object, at: Origin, folder: PurePath, depth: int) -> Distribution:
    if depth >= _DEPTH_MAX:
        raise at.error(f"mixtures can be nested at most {_DEPTH_MAX} deep")
    if not isinstance(value, list | tuple) or not value:
        raise at.mismatch(value, "a list [[weight, distribution], ...]")
    weights: list[float] = []
    components: list[Distribution] = []
    for i, entry in enumerate(value):
        if not isinstance(entry, list | tuple) or len(entry) != 2:
            raise at.item(i).mismatch(entry, "a list [weight, distribution]")
        weights.append(_number(entry[0], at.item(i), "weight", highest=1.0))
        components.append(parse(entry[1], at.item(i), folder, depth + 1))
    total = math.fsum(weights)
    if abs(total - 1.0) > _WEIGHT_TOLERANCE:
        raise at.error(f"the weights must sum to 1, not {total:.12g}")
    return Distribution("mixture", tuple(weights), components=tuple(components))


def _with_whole_percentiles(spec: Mapping[object, object]) -> Mapping[object, object]:
    """Return a table in which `p99.9 = 20` without quotes, a table p99 with a key 9, is one key."""
    whole: dict[object, object] = {}
    for name, value in spec.items():
        if isinstance(value, Mapping) and _PERCENTILE.fullmatch(str(name)):
            whole |= {f"{name}.{decimals}": ms for decimals, ms in value.items()}
        else:
            whole[name] = value
    return whole


def _percentiles(spec: Mapping[object, object]) -> list[str]:
    """Return the keys of a table that are percentiles."""
    return [name for name in spec if isinstance(name, str) and _PERCENTILE.fullmatch(name)]


def _longest_ms(distribution: Distribution) -> float:
    """Return the longest time among the parameters: the upper end, or the mean or median."""
    if distribution.components:
        longest_ms = max(map(_longest_ms, distribution.components))
    elif distribution.values_ms:
        longest_ms = max(distribution.values_ms)
    else:
        longest_ms = distribution.parameters[1 if distribution.kind == "uniform" else 0]
    return longest_ms + distribution.plus_ms
