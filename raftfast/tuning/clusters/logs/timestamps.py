"""Reads the timestamp of a log line, regardless of which program added the timestamp."""

import re
from datetime import UTC, datetime, timedelta
from typing import Literal, NamedTuple

from raftfast._util.units import DAY_S
from .month_names import MonthNames

_CLOCK = rb"(\d\d:\d\d:\d\d(?:[.,]\d+)?)"
_DATED = rb"(\d{4}[-/.]\d\d[-/.]\d\d)[ T]" + _CLOCK + rb" ?(Z|[+-]\d\d:?\d\d)?"
# These patterns match etcd's own timestamp, either in JSON or as text with fractions of a second.
_TS = re.compile(
    rb'"?\bts"?[:=]\s?"?(?:(\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d(?:[.,]\d+)?'
    rb"(?:Z| ?[+-]\d\d(?::?\d\d)?)?)|(\d{9,10}(?:\.\d+)?))"
)
_ETCD_TEXT = re.compile(_DATED + rb" (?:\[[\w.:]+\] )?[A-Z] \| ")
# In etcd 3.4, lines from the raft library begin with "raft2021/09/11 14:44:50 INFO: ".
_RAFT = re.compile(rb"\braft" + _DATED)
_ANY = re.compile(rb"(?<!\d)(?<!raft)" + _DATED)
# In dates with dots, the day always comes first.
_DOTS = re.compile(rb"(?<!\d)(\d\d)\.(\d\d)\.(\d{4}),? " + _CLOCK)
_DAY_OR_MONTH = re.compile(rb"(?<![\d/])(\d{1,2})/(\d{1,2})/\d{4},? \d")
_SLASHES = re.compile(rb"(?<![\d/])(\d{1,2})/(\d{1,2})/(\d{4}),? " + _CLOCK)
_TWELVE_HOURS = re.compile(rb"\b(\d{1,2})(:\d\d:\d\d(?:[.,]\d+)?)\s?([AP])M\b", re.IGNORECASE)
_NAME = rb"[a-zA-Z\x80-\xff]{3,20}\.?"
_WITH_MONTH_NAME = re.compile(
    rb"(?:(?P<day>\d{1,2})[ /-](?P<month>%(name)s)[ /-]"
    rb"|(?P<month2>%(name)s) (?P<day2>\d{1,2}),? )(?P<year>\d{4})[:, @T]{1,3}"
    % {b"name": _NAME}
    + _CLOCK
)
_SYSLOG = re.compile(
    rb"^(?:\xef\xbb\xbf)?[^\w\x80-\xff]{0,3}(?:<\d+>)?((?:\S{1,20} )?\S{1,40}) {1,2}(\d{1,2}) "
    + _CLOCK
    + rb"[ ,\"]"
)
# Matches a Unix time in seconds with a fraction, in milliseconds or in microseconds. Longer numbers
# are excluded because they can be member ids.
_UNIX = re.compile(rb"(?<![\w.])(1\d{9}(?:\.\d+|\d{3}|\d{6}))(?![\w.])")
_SINCE_BOOT = re.compile(rb"^\[ *(\d+\.\d{6})(?: *<[^>]*>)?\]")

_START_BYTES = 2**16


class Time(NamedTuple):
    """The time at which a log line was written."""

    at_s: float
    exact: bool
    """Whether the time has fractions of a second."""
    scale: Literal["unix", "guessed year", "since boot"] = "unix"
    """Whether `at_s` is a Unix time, a Unix time in a guessed year, or the machine's uptime."""


class LogClock:
    """Reads the timestamps of the lines in one file.

    A timestamp may lack the year, or give only the time since the machine booted. Such a timestamp
    can be dated only after all lines have been read. At that point, call `settled` to get its Unix
    time.
    """

    def __init__(self, written_until_s: float) -> None:
        """`written_until_s` is the file's modification time, used to infer missing years."""
        self._until_s = written_until_s
        self._until = datetime.fromtimestamp(written_until_s, UTC) + timedelta(days=1)
        self._months = MonthNames(datetime.fromtimestamp(written_until_s, UTC).month)
        self._before: datetime | None = None
        self._latest: datetime | None = None
        self._years_ahead: int | None = None
        self._uptime_s = 0.0
        self._day: int | None = None
        """The position (1 or 2) of the day in dates with slashes, or None if it is unknown."""

    def look_at(self, block: bytes) -> None:
        """Detect whether the slash-separated dates in a block put the day or the month first.

        The day is whichever field exceeds 12 or has more distinct values.
        """
        if self._day is None and _DAY_OR_MONTH.search(block, 0, _START_BYTES):
            dates = set(_DAY_OR_MONTH.findall(block))
            first, second = ({int(date[i]) for date in dates} for i in (0, 1))
            if max(first) > 12 or len(first) > len(second):
                self._day = 1
            elif max(second) > 12 or len(second) > len(first):
                self._day = 2

    def read(self, line: bytes) -> Time | None:
        line = _TWELVE_HOURS.sub(_to_24_hours, line, 1)
        if match := _TS.search(line):
            return _parse_iso(match[1]) if match[1] else Time(float(match[2]), b"." in match[2])
        if match := _ETCD_TEXT.search(line) or _ANY.search(line):
            return _parse_dated(match)
        if match := _DOTS.search(line):
            return _parse_iso(b"%s-%s-%sT%s" % match.group(3, 2, 1, 4))
        if self._day and (match := _SLASHES.search(line)):
            day = int(match[self._day])
            month = int(match[3 - self._day])
            return _parse_iso(b"%s-%02d-%02dT%s" % (match[3], month, day, match[4]))
        if match := _WITH_MONTH_NAME.search(line):
            return self._read_with_month_name(match)
        return self._read_prefix(line) or _raft_time(line)

    def _read_prefix(self, line: bytes) -> Time | None:
        """Return the time from a syslog prefix, from the time since boot, or from a Unix time."""
        if match := _SYSLOG.match(line):
            return self._read_without_year(match, line)
        if match := _SINCE_BOOT.match(line):
            self._uptime_s = max(self._uptime_s, float(match[1]))
            return Time(float(match[1]), True, "since boot")
        return next(filter(None, map(unix_time, _UNIX.findall(line))), None)

    def settled(self, logged: Time) -> float:
        """Convert a result of `read` to a Unix time."""
        if logged.scale == "unix":
            return logged.at_s
        if logged.scale == "since boot":
            return self._until_s - self._uptime_s + logged.at_s
        time = datetime.fromtimestamp(logged.at_s, UTC)
        ahead = self._years_ahead
        if ahead is None:
            latest = self._latest or time
            ahead = latest.year - self._until.year
            ahead += _in_year(latest, latest.year - ahead) > self._until
        return _in_year(time, time.year - ahead).timestamp()

    def _read_with_month_name(self, match: re.Match[bytes]) -> Time | None:
        month = self._months.number(_text(match["month"] or match["month2"]))
        day = int(match["day"] or match["day2"])
        clock = match[match.re.groups]
        return _parse_iso(b"%s-%02d-%02dT%s" % (match["year"], month, day, clock))

    def _read_without_year(self, match: re.Match[bytes], line: bytes) -> Time | None:
        """Read a timestamp with no year, choosing the year that is closest to the previous line."""
        month = self._months.number(_text(match[1]))
        day = int(match[2])
        before = self._before or self._until
        if not (in_leap_year := _parse_iso(b"2000-%02d-%02dT%s" % (month, day, match[3]))):
            return None
        date = datetime.fromtimestamp(in_leap_year.at_s, UTC)
        candidates = [_in_year(date, year) for year in range(before.year - 1, before.year + 2)]
        if self._before is None:
            candidates = [time for time in candidates if time <= self._until]
        time = min(candidates, key=lambda time: abs(time - before))
        self._before = time
        self._latest = max(time, self._latest or time)
        if self._years_ahead is None and (at := _raft_time(line)):
            # Lines from the raft library include the year, which dates the whole file.
            self._years_ahead = round((time.timestamp() - at.at_s) / DAY_S / 365.25)
        return Time(time.timestamp(), b"." in match[3], "guessed year")


def unix_time(value: object) -> Time | None:
    """Return the time in a JSON field, or None if the field holds no time.

    A number must be a Unix time after about 2013, in seconds, milliseconds, microseconds or
    nanoseconds.
    """
    try:
        number = float(value) if isinstance(value, str | bytes | int | float) else 0.0
    except ValueError:
        match = _ANY.search(str(value).encode())
        return _parse_dated(match) if match else None
    for digits in (9, 12, 15, 18):  # Seconds, milliseconds, microseconds, nanoseconds.
        if 1.35 * 10**digits < number < 5 * 10**digits:
            return Time(number / 10 ** (digits - 9), True)
    return None


def without_times(text: bytes) -> bytes:
    for pattern in (_TS, _ANY, _DOTS, _WITH_MONTH_NAME, _SYSLOG, _UNIX, _SINCE_BOOT):
        text = pattern.sub(b"", text, 1)
    return text


def _to_24_hours(match: re.Match[bytes]) -> bytes:
    return b"%02d%s" % (int(match[1]) % 12 + 12 * (match[3] in b"pP"), match[2])


def _raft_time(line: bytes) -> Time | None:
    """Return the timestamp that the raft library wrote into a line."""
    match = _RAFT.search(line)
    return _parse_dated(match) if match else None


def _parse_dated(match: re.Match[bytes]) -> Time | None:
    date = match[1].replace(b"/", b"-").replace(b".", b"-")
    return _parse_iso(date + b"T" + match[2] + (match[3] or b""))


def _parse_iso(text: bytes) -> Time | None:
    """Parse an ISO timestamp, or return None if it is invalid. The default time zone is UTC."""
    try:
        time = datetime.fromisoformat(re.sub(r" (?=[+-])", "", text.decode("ascii", "replace")))
    except ValueError:
        return None
    at_s = (time if time.tzinfo else time.replace(tzinfo=UTC)).timestamp()
    return Time(at_s, b"." in text or b"," in text)


def _in_year(time: datetime, year: int) -> datetime:
    try:
        return time.replace(year=year)
    except ValueError:  # The date is February 29th, and the year is not a leap year.
        return time.replace(year=year, day=28)


def _text(name: bytes) -> str:
    try:
        return name.decode()
    except UnicodeDecodeError:
        return name.decode("cp1252", "replace")
