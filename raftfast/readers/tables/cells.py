"""Interprets the cells of a table: numbers, times, units, and the words for missing values.

A *heading* names one column, whereas a *title* is a line of text about the whole table. TIMES_MS
maps the name of each unit of time to its length in ms.
"""

import re
from collections.abc import Iterable, Sequence
from functools import lru_cache
from typing import NamedTuple

from raftfast._util import units
from raftfast._util.error_messages import show
from raftfast._util.units import MS_MAX, TIMES_MS
from raftfast._util.wording import joined
from raftfast.readers.text_files import TextFile

EMPTY = {"", "nan", "n/a", "#n/a", "na", "null", "none", "nil", *"-\u2013\u2014x*/\\."}
"""The lower-case strings that mark a cell as having no value."""
NEVER = re.compile(
    r"\+?inf(?:inity)?|∞|never|dnf|no (?:leader|election|quorum).*|not elected"
    r"|timed? ?out(?![_.(\[]|\s*[(\[][^\W\d]+[)\]]|ms$|s$).*|failed|failure|error|[>≥].*",
    re.IGNORECASE,
)
"""Matches the words for an election without a leader, but not a heading such as "timeout_ms"."""
FAILURE = re.compile(
    r"\b(?:fail(?:ed|ure)?|err(?:or)?|exception|panic(?:ked)?|time[d_ -]{0,2}out|censored"
    r"|abort(?:ed)?|cancell?ed|stuck|hung|dnf|ko|nok|invalid|incomplete|unsuccessful|leaderless"
    r"|gave[ _]up|not?[ _-]?(?:leader|quorum|ok|elected|converged))\b|[✗✘❌].?",
    re.IGNORECASE,
)
"""Matches the words with which a heading, a status or a remark reports a failure."""
STATISTIC = re.compile(
    r"(?:grand |column )?(?:totals?|totale|sum|average|avg|mean|median|geomean|count|variance|var"
    r"|s\.?d|st(?:d|andard)?\.?[ _]?(?:dev\w*|err\w*)|stdev\.[ps]|std|sem?|iqr|summe|mittelwert"
    r"|durchschnitt|gesamt\w*|anzahl|stabw\w*|standardabweichung|moyenne|somme|médiane|écart.type"
    r"|promedio|mediana|suma|somma|\d+(?:th)? percentile|[\d.]+ ?%|итого|среднее|合计|合計|平均.?)"
    r"[.:]?(?: (?:of |[(\[]|time|result|latency|rtt|failover|election|value).*)?",
    re.IGNORECASE,
)
"""Matches the label of a row or column that summarises the other rows or columns."""
STATISTIC_OR_NAME = re.compile(
    r"(?:min|max|minimum|maximum|m[eé]dia|n|p(?:25|50|75|90|95|99|99\.?9+))[.:]?", re.IGNORECASE
)
"""Matches labels, such as "max" or "p50", that could name either a statistic or a server."""
ROUND_TRIP = re.compile(r"rtt|round.?trip|\bping", re.IGNORECASE)
ONE_WAY = re.compile(r"one.?way", re.IGNORECASE)

_BOOLEANS = {
    **dict.fromkeys(("true", "t", "yes", "y", "1", "1.0", "wahr", "ja", "vrai", "oui"), True),
    **dict.fromkeys(("false", "f", "no", "n", "0", "0.0", "falsch", "nein", "faux", "non"), False),
}
_LATENCY_MAX_MS = 5000
"""It is implausible for every latency in a network to exceed this many milliseconds."""
# These limits decide whether a number such as 1.180 could plausibly mean 1180.
_PLAUSIBLE_ELECTION_MS = 60_000
_PLAUSIBLE_LATENCY_MS = 2000
_BYTE = r"(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)"
_ADDRESS = re.compile(rf"{_BYTE}(?:\.{_BYTE}){{3}}")
_DURATIONS = (
    # Python, pandas and spreadsheets. Without a fraction or days, 9:30:00 is a time of day.
    re.compile(r"(\d{1,3}) days?,? (\d\d?):(\d\d):(\d\d(?:[.,]\d+)?)"),
    re.compile(r"()(?:(\d\d?):)?(\d\d?):(\d\d[.,]\d+)"),
    re.compile(r"()(00?):(0\d):(\d\d)"),
    # ISO 8601, as Java writes it.
    re.compile(r"P(?:(\d{1,3})D)?T(?=\d)(?:(\d{1,3})H)?(?:(\d{1,3})M)?(?:(\d{1,9}(?:[.,]\d+)?)S)?"),
)
"""Each pattern has four groups, which may be empty: days, hours, minutes and seconds."""
_SETTING = re.compile(
    r"timeout|interval|heartbeat|pause|sleep|wait|limit|deadline|period|tick|ttl|lease|warm|between",
    re.IGNORECASE,
)
_VALUES = re.compile(r"times?\b|failover|latenc|rtt|round.?trip|values|results|unit", re.IGNORECASE)
_NUMBER_IN_TITLE = re.compile(r"(?:[)\]]|[:=]|_\w+)\s*[:=]?\s*\d|\d\s*[(\[]")
"""Matches where a title states a number of its own, as in "nodes: 5" or "150 (ms)"."""
_ENDS_WITH_VALUE = re.compile(r"[:=]\s*[\d.]+\s*$")
_CLAUSE_END = re.compile(r"[;|]|,(?![^(]*\))")
"""Matches the punctuation between the clauses of a title, but not a comma in parentheses."""
_SIMPLE = re.compile(r"\d+(?:\.\d+)?")
_DECORATION = "~≈ *†‡"

_WORD = re.compile(r"[^\W\d_]+")
_CAMEL_CASE = re.compile(r"(?<=[a-z]{2})(?=[A-Z])")
_IN_OR_UNIT = re.compile(r"(?<![^\W_])(in|unit)(?![^\W_])", re.IGNORECASE)
# The places where a unit may stand: "RTT (ms)", "RTT in ms", "RTT ms", and in a title "rtt_ms".
_IN_BRACKETS = re.compile(r"[(\[{](?:[^()\[\]]*[, ])?\s*([^\W\d_]+)\.?\s*[)\]}]")
_AFTER_IN = re.compile(r"(?<![^\W_])(?:in|en|unit:?)[ _]([^\W\d_]+)(?![^\W_]|-|[ _](?:east|west))")
_AT_END = re.compile(r"(?:^|(?<!\d)[\s_/,.-])([^\W\d_]+)[.:*]?$")
_PLACE_OF_UNIT = re.compile(r"[(\[{][^()\[\]]*[)\]}]|(?<=[\s_/,])[^\s_/,]{1,4}$")
"""Matches brackets, and a short last word, as in "failover, µs"."""
_AT_END_OF_TITLE = re.compile(r"(?:^|_)([^\W\d_]+)$")
_UNIT_AFTER_NUMBER = re.compile(r"(\b\d+|\b(?:per|every|each|a)) [^\W\d_]+\.?(?=\s*[)\]}])")
"""Matches a unit in a title that does not apply to the table, as in "(one ping per 10 s)"."""
_IGNORED_UNITS = {
    "m",
    "h",
    "d",
    "w",
    "y",
    "day",
    "days",
    "week",
    "weeks",
    "month",
    "months",
    "year",
    "years",
    "hour",
    "minute",
    "mins",
}
"""The unit names that are ignored in headings, where they usually refer to dates or are
abbreviations of other words."""
_UNITS_LIKE_WORDS = {"s", "us", "ns", "second", "min", "с"}  # noqa: RUF001
"""The units that count only in the usual places for a unit, because they have other meanings."""
_HEADING_MAX = 200
_TITLE_MAX = 1000
_AMOUNTS = (
    "[km]?ops|operations|reqs?|requests|[kmg]i?b|[kmg]?bits?|bytes|msgs|messages|txns|writes|reads"
    "|commits|throughput"
)
_PLURAL = r"(?!times|durations|latencies|temps)[a-z]{2,}s"
_RATE = re.compile(
    r"(?<![a-z])(?:"
    r"per[\W_]?(?:[mµun]?s|secs?|seconds?|min|minute|h|hour)"
    rf"|(?:{_AMOUNTS}|[km]?op|txn?|msg|it|b|[1#]) ?/ ?(?:[mµun]?s|secs?|seconds?|min|h)"
    rf"|{_PLURAL} ?/ ?(?:s|secs?|seconds?)"
    rf"|(?:{_AMOUNTS})(?:[_ ]|per)(?:s|sec|second)"
    r"|(?:[qrt]ps|iops|[kmg]?bps|throughput)(?=[\W_]*$)"
    r")(?![a-z])"
)
"""Matches a rate, but not "failover/s" or "write_s", which name a time and its unit."""
_EVENTS = "ops|operations|reqs?|requests|bytes|msgs|messages|txns|writes|reads|commits"
_RATE_OR_TIME = re.compile(
    r"(?<![a-z])(?:"
    rf"(?<=[a-z][_ ])(?:{_EVENTS})(?:[_ ]| / )"
    rf"|(?!ops|bytes)(?:{_EVENTS})[_ ]"
    rf"|(?!(?:{_AMOUNTS}) ){_PLURAL} / "
    r")(?:s|sec|second)(?![a-z])"
)
"""Matches the rates that could also name a time in seconds, as "no_writes_s" or "Outages / s"."""
ELECTION_WORD = re.compile(r"(?:re)?elect.*|failover|unavailab.*|outage|downtime|recover.*")
TIME_WORDS = {"time", "times", "duration", "elapsed", "took", "latency"}
_AMBIGUOUS_UNITS = {
    "US": "microseconds or a region",
    "min": "minutes or a minimum",
    "ticks": "any time",
    "cycles": "any time",
}


# The sources of a unit, as messages name them.
HEADING = "the heading"
TITLE = "the title"


class Unit(NamedTuple):
    """The length of a time unit in ms, and its source, such as HEADING, TITLE or an option."""

    ms: float
    source: str


def split_words(heading: str) -> list[str]:
    """Split a heading into lower-case words. Words in camelCase are split as well."""
    return _WORD.findall(_CAMEL_CASE.sub(" ", heading).lower())


def is_unit(cell: str) -> bool:
    """Return whether a cell contains nothing but a unit of time, such as "ms" or "[s]"."""
    return _unit_factor(cell.strip("()[] ").removeprefix("in ")) is not None


def is_unit_word(word: str) -> bool:
    """Return whether a word of a heading is a unit. The only one-letter unit is "s"."""
    return word == "s" or (word in TIMES_MS and len(word) > 1)


def _unit_factor(word: str) -> float | None:
    return None if word.lower() in _IGNORED_UNITS else TIMES_MS.get(word.lower())


@lru_cache(maxsize=256)
def is_rate(heading: str) -> bool:
    """Return whether a heading names a rate, unlike "failover_ms at 500 req/s"."""
    rest, rates = _RATE.subn(" ", _in_lower_case(heading))
    return rates > 0 and not _units_in(rest) and TIME_WORDS.isdisjoint(split_words(rest))


def may_be_time(heading: str) -> bool:
    """Return whether a heading for which `is_rate` holds could also name a time in seconds."""
    return is_rate(heading) and not _RATE.search(_RATE_OR_TIME.sub(" ", _in_lower_case(heading)))


def is_definite_rate(heading: str) -> bool:
    return is_rate(heading) and not may_be_time(heading)


def _in_lower_case(heading: str) -> str:
    return _CAMEL_CASE.sub("_", heading[:_HEADING_MAX]).lower()


@lru_cache(maxsize=256)
def unit_words(heading: str, *, is_title: bool = False) -> tuple[str, ...]:
    """Return the units that a heading names, such as "µs" for "RTT (µs)".

    A unit is expected in brackets, after the word "in", or at the end of the heading. A unit
    elsewhere counts only if there is none in these positions. A title is a sentence, so its last
    word counts only if it stands alone or follows an underscore, as in "time_s". A rate has no unit
    of time.
    """
    return () if is_rate(heading) and not is_title else _units_in(heading, is_title=is_title)


def _units_in(heading: str, *, is_title: bool = False) -> tuple[str, ...]:
    if is_title:
        text = _UNIT_AFTER_NUMBER.sub(r"\1", heading.strip())
    else:
        text = _CAMEL_CASE.sub("_", heading.strip())
    # Other capitals stay, because they distinguish the region "US" from the unit "us".
    searched = _IN_OR_UNIT.sub(lambda match: match[0].lower(), text)
    is_us_a_region = is_title or not (text.isupper() or text.endswith("_US"))
    for place in (_IN_BRACKETS, _AFTER_IN, _AT_END_OF_TITLE if is_title else _AT_END):
        words = [
            word
            for word in place.findall(searched)
            if _unit_factor(word) or word.lower() in _AMBIGUOUS_UNITS
        ]
        if place is not _IN_BRACKETS:
            # Outside brackets, "min" is taken for a minimum.
            words = [word for word in words if word.lower() != "min"]
            if is_us_a_region:
                words = [word for word in words if word != "US"]
        if words:
            # In a name such as RTT_US, capitals mean nothing.
            if text.isupper() or "_" in text:
                return tuple(word.lower() for word in words)
            return tuple(words)
    if is_title:
        return ()
    words = split_words(text)
    return tuple(word for word in words if _unit_factor(word) and word not in _UNITS_LIKE_WORDS)


def named_unit(file: TextFile, heading: str, titles: Iterable[str], remedy: str) -> Unit | None:
    """Return the unit named in the heading or else in the titles, or None if neither names one.

    Raises InputError if several units are named, or if a word might not be a unit. The error
    message ends with `remedy`.
    """
    clauses = (clause for title in titles for clause in _CLAUSE_END.split(title[:_TITLE_MAX]))
    about_values = list(filter(_may_describe_values, clauses))
    in_titles = [word for clause in about_values for word in unit_words(clause, is_title=True)]
    for words, source in ((unit_words(heading), HEADING), (in_titles, TITLE)):
        for word in words:
            if meanings := _AMBIGUOUS_UNITS.get(word if word == "US" else word.lower()):
                raise file.fail(f"{show(word)} in {source} could be {meanings}; {remedy}")
        factors = {TIMES_MS[word.lower()]: word for word in words}
        if len(factors) > 1:
            alternatives = joined(list(factors.values()), "or")
            raise file.fail(f"according to {source}, the unit could be {alternatives}; {remedy}")
        if factors:
            return Unit(next(iter(factors)), source)
        if not file.is_unicode:
            _check_letters(file, [heading] if source == HEADING else about_values, source, remedy)
    return None


def _check_letters(file: TextFile, texts: Iterable[str], source: str, remedy: str) -> None:
    """Raise InputError if a unit may have been garbled, because it would be taken for ms."""
    places = (match[0] for text in texts for match in _PLACE_OF_UNIT.finditer(text))
    for place in places:
        if not place.isascii():
            problem = f"{show(place)} in {source} may be a unit in another encoding"
            raise file.fail(f"{problem}; save the file as UTF-8, or {remedy}")


def _may_describe_values(title: str) -> bool:
    """Return False if a unit in this title belongs to a setting, or to the title's own number."""
    names_values = _VALUES.search(title) is not None
    if setting := _SETTING.search(title):
        if not names_values:
            return False  # "Timeout (ms)"
        if _NUMBER_IN_TITLE.search(title[setting.start() :]):
            # The values need their own unit before the setting: "Times (s) with timeout=150".
            return bool(unit_words(title[: setting.start()], is_title=True))
    if _NUMBER_IN_TITLE.search(title):
        return names_values and not _ENDS_WITH_VALUE.search(title)  # Not "Total time (s): 42".
    return True


@lru_cache(maxsize=2**16)
def _number_and_unit(cell: str) -> tuple[str, str]:
    """Split a cell into its number and its unit. Both strings are empty if it is not a number."""
    if _SIMPLE.fullmatch(cell):
        return cell, ""
    text = cell.strip(_DECORATION)
    if "_" in text or _ADDRESS.fullmatch(text):
        return "", ""
    if ":" in text or text[:1] == "P":
        for match in filter(None, (pattern.fullmatch(text) for pattern in _DURATIONS)):
            days, hours, minutes, seconds = (count or 0 for count in match.groups())
            text = f"{days}d{hours}h{minutes}m{seconds}s".replace(",", ".")
    if parts := units.split(text):
        number, unit = parts
        if not unit or unit.lower() in TIMES_MS:
            return number, unit
    # The time may have several units, as in "1m30s".
    duration_ms = units.compound_ms(text)
    return ("", "") if duration_ms is None else (f"{duration_ms:.6f}", "ms")


def is_number(cell: str) -> bool:
    """Return whether a cell is a number, with or without a unit of time.

    Cells such as "10.0.0.1" and "1a" are names rather than numbers.
    """
    return cell.isdecimal() or bool(_number_and_unit(cell)[0])


def column_values(cells: Sequence[str]) -> list[float]:
    """Return the number in each cell, or [] unless all cells hold numbers of a usable size."""
    if not all(map(is_number, cells)):
        return []
    values = [value for value, _ in filter(None, numbers_in(cells)) if abs(value) < 1e100]
    return values if len(values) == len(cells) else []


def numbers_in(cells: Iterable[str]) -> list[tuple[float, int] | None]:
    """Return the value and the number of decimal places of each cell, ignoring any unit.

    The entry is None for a cell that is not a number.
    """
    numbers = [_number_and_unit(cell)[0] for cell in cells]
    if all(map(_SIMPLE.fullmatch, numbers)):  # This only saves time.
        return [(float(number), len(number.partition(".")[2])) for number in numbers]
    # A number such as 1,180 implies no decimal mark (None), so the other numbers decide.
    marks = set(map(units.decimal_mark, numbers)) - {None}
    parsed = []
    for number in numbers:
        mark = units.decimal_mark(number) or ("," if marks == {","} else ".")
        value = units.parse_decimal(number, mark)
        parsed.append(None if value is None else (value, len(number.partition(mark)[2])))
    return parsed


def rough_times_ms(cells: Sequence[str], unit: Unit | None) -> dict[int, float]:
    """Return the numbers among the cells in ms, by their index, without rejecting any cell."""
    default_ms = unit.ms if unit else 1.0
    times_ms = {}
    for i, number in enumerate(numbers_in(cells)):
        if number:
            value, _ = number
            _, own_unit = _number_and_unit(cells[i])
            times_ms[i] = value * TIMES_MS.get(own_unit.lower(), default_ms)
    return times_ms


def parse_bool(cell: str) -> bool | None:
    """Return the value of a cell such as "true", "no" or "1", or None for any other cell."""
    return _BOOLEANS.get(cell.lower())


def has_unit(cell: str) -> bool:
    return bool(_number_and_unit(cell)[1])


class TimeReader:
    """Reads the cells of a table as milliseconds, or in `unit` if a cell has none.

    A number such as 1,180 is ambiguous, so the other `cells`, or the `others` that are not read,
    must reveal the decimal separator. A latency of "1.180" is usually read as about 1 ms.
    """

    def __init__(
        self,
        file: TextFile,
        cells: Iterable[str],
        *,
        unit: Unit | None,
        is_latency: bool,
        others: Iterable[str] = (),
    ) -> None:
        self._file = file
        self._unit = unit
        self._unit_ms = unit.ms if unit else 1.0
        parts = {_number_and_unit(cell) for cell in cells}
        cell_units = {cell_unit for _, cell_unit in parts}
        self._has_bare_numbers = "" in cell_units
        self._cell_units_ms = {TIMES_MS[name.lower()] for name in cell_units if name}
        numbers = [number for number, _ in parts]
        # `decimal_mark` returns a separator only if the number proves it: "." for 1.5, not 1.500.
        has_point = all(map(_SIMPLE.fullmatch, numbers)) and "." in map(units.decimal_mark, numbers)
        self._decimal = "." if has_point else self._decimal_mark(sorted(parts), others, is_latency)

    @property
    def has_units(self) -> bool:
        are_all_bare = self._has_bare_numbers and not self._cell_units_ms
        return self._unit is not None or not are_all_bare

    @property
    def unit_source(self) -> str:
        """Where the unit comes from, or an empty string if milliseconds are merely assumed."""
        if not self._has_bare_numbers:
            return "the cells"
        return self._unit.source if self._unit else ""

    @property
    def unit(self) -> str:
        """The units of the cells, as a string for a report."""
        units_ms = set(self._cell_units_ms)
        if self._has_bare_numbers:
            units_ms.add(self._unit_ms)
        return joined([units.time_symbol(unit_ms) for unit_ms in sorted(units_ms)] or ["ms"])

    @property
    def notes(self) -> tuple[str, ...]:
        """A note on how the unit for bare numbers was chosen, unless the heading names the unit."""
        if not self._has_bare_numbers or (self._unit and self._unit.source == HEADING):
            return ()
        if self._unit is None:
            return ("numbers without a unit are taken as ms",)
        return (f"the unit comes from {self._unit.source}",)

    def _decimal_mark(
        self, parts: Sequence[tuple[str, str]], others: Iterable[str], is_latency: bool
    ) -> str:
        """Return the decimal separator to use for ambiguous numbers such as 1,234.

        Raises InputError if the cells do not reveal the separator.
        """
        # `readings` returns both meanings of an ambiguous number, and None for any other number.
        ambiguous = [(number, unit) for number, unit in parts if units.readings(number)]
        if not ambiguous:
            return "."
        marks = {units.decimal_mark(number) for number, _ in parts} - {None}
        marks = marks or {units.decimal_mark(_number_and_unit(cell)[0]) for cell in others} - {None}
        if len(marks) == 1:
            return marks.pop() or "."
        with_comma = [number for number, _ in ambiguous if "," in number]
        has_only_dots = not marks and not with_comma
        if has_only_dots and not self._may_be_thousands(ambiguous, parts, is_latency):
            return "."

        first_number, _ = ambiguous[0]
        example = with_comma[0] if with_comma else first_number
        low, high = units.readings(example) or ("", "")
        problem = f"{example} could be {low} or {high}, and no other number shows which"
        remedy = f"write {low} or {high} without a thousands separator"
        if has_only_dots and not is_latency and not self.has_units:
            remedy += ", or add --unit s if the times are in seconds"
        raise self._file.fail(f"{problem}; {remedy}")

    def _may_be_thousands(
        self, dotted: Sequence[tuple[str, str]], parts: Sequence[tuple[str, str]], is_latency: bool
    ) -> bool:
        """Return whether the times are plausible if the dots in `dotted` separate thousands."""
        factors = [TIMES_MS.get(unit.lower(), self._unit_ms) for _, unit in dotted]
        pairs = zip(dotted, factors, strict=True)
        longest_ms = max(1000 * float(number) * factor for (number, _), factor in pairs)
        if not is_latency:
            return longest_ms < _PLAUSIBLE_ELECTION_MS
        if min(factors) < 1:
            return True  # Thousands of microseconds are an ordinary latency.
        # Beside a latency such as 950, 1.180 may well mean 1180.
        has_three_digits = any(number.isdecimal() and len(number) == 3 for number, _ in parts)
        return has_three_digits and longest_ms < _PLAUSIBLE_LATENCY_MS

    def ms(self, cell: str) -> float | None:
        """Return a cell's time in ms, or None if the cell is not a time from 0 to 1e9 ms."""
        number, unit = _number_and_unit(cell)
        value = units.parse_decimal(number, self._decimal) if number else None
        if value is None:
            return None
        unit_ms = TIMES_MS[unit.lower()] if unit else self._unit_ms
        value_ms = value * unit_ms + 0.0  # The addition turns -0.0 into 0.0.
        return value_ms if 0.0 <= value_ms <= MS_MAX else None

    def check_latencies(self, latencies_ms: Sequence[float]) -> None:
        """Raise InputError if latencies without a unit are too large to be milliseconds."""
        if not self.has_units and latencies_ms and min(latencies_ms) > _LATENCY_MAX_MS:
            problem = "the times look like microseconds; name their unit in a heading"
            raise self._file.fail(f"{problem}, such as RTT (us) or RTT (ms)")

    def required_ms(self, cell: str, line: int, where: str = "") -> float:
        """Return a cell's time in ms. If it is invalid, raise an InputError naming the line."""
        value_ms = self.ms(cell)
        if value_ms is None:
            problem = f"value {show(cell, 40)}: must be a number from 0 to 1e9 (ms)"
            raise self._file.fail(where + problem, line)
        return value_ms
