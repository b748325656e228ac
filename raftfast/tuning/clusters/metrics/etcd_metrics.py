"""Reads the metrics of etcd members from their /metrics pages and from Prometheus."""

import json
import math
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import pairwise
from statistics import median
from typing import Any, NamedTuple

from raftfast.tuning.clusters.cluster_data import Histogram
from .handshakes import WITHOUT_TLS, Probes

_SERIES = re.compile(
    rb"^([a-z_]+)(?:\{(.*)\})? +([0-9.eE+-]+|\+Inf|NaN)(?: (\d+(?:\.\d+)?))?\s*(?:# .*)?$"
)
_LABEL = re.compile(r'(\w+)="([^"]*)"')
FSYNC = "etcd_disk_wal_fsync_duration_seconds"
_RTT = "etcd_network_peer_round_trip_time_seconds"
MEMBER = "etcd_server_id"
LATE = "etcd_server_heartbeat_send_failures_total"
"""The counter that increases by one per peer whenever the leader sends its heartbeats more than one
interval late."""
LEADERS = "etcd_server_leader_changes_seen_total"
IS_LEADER = "etcd_server_is_leader"
HAS_LEADER = "etcd_server_has_leader"
STARTED = "process_start_time_seconds"
SCRAPE_DURATION = "scrape_duration_seconds"
"""The metric for the time that Prometheus waited for a /metrics page. A stalled member responds
late."""
_KEPT = (LATE, LEADERS, IS_LEADER, HAS_LEADER, STARTED, SCRAPE_DURATION)
_SLOW_S = 0.25
"""History is kept only for disk-sync buckets whose limit exceeds this many seconds."""
_SLOW_PING_S = 0.05
"""History is kept only for round-trip buckets whose limit exceeds this many seconds."""
_LOWEST_BUCKET_S = 0.0001
"""The upper limit of etcd's lowest bucket for round trips."""
_VERSION = re.compile(r"\d{1,3}\.\d{1,3}\.")
_VALUE_MAX = 1e15
_LIMIT_MAX_S = 1e5
_PROBE_S = 15
"""The average time in seconds between two round-trip measurements. A member probes each peer twice
every 30 seconds."""
_PROBES_MIN = 4
_PING_FRACTION_MIN = 0.95  # A much shorter ping is that of a nearer member.
_WITH_ONE_PROBE = ("2.", "3.0.", "3.1.", "3.2.")
_WARNINGS_MAX = 3
_MS_TIMESTAMP_MIN = 1e11
"""The threshold above which a Unix time is read as milliseconds rather than seconds."""
_PREFIXES = (b"etcd_", b"process_start", b"go_memstats_last_gc", b"scrape_duration")
_NAMES = (FSYNC, _RTT, MEMBER, "etcd_server_version", "go_memstats_last_gc", *_KEPT)
_ETCD_LABELS = {"__name__", "le", "To", "server_id", "server_version"}
"""The labels that etcd itself puts on these metrics. All other labels are added by Prometheus, and
identify the member and the job."""

_NAMING_LABELS = ("pod", "host", "hostname", "instance")

TimedValue = tuple[float, float]
"""A Unix time in seconds, and a value."""


class MetricSeries(NamedTuple):
    """The values of one metric with one set of labels. A missing timestamp is stored as NaN."""

    name: str
    labels: dict[str, str]
    points: list[TimedValue]


@dataclass
class Cumulative:
    """A Prometheus histogram, in which the count of each bucket includes all lower buckets."""

    counts: dict[float, int] = field(default_factory=dict)
    """The cumulative count of each bucket, keyed by the bucket's upper limit in seconds."""
    sum_s: float = math.nan

    @property
    def total(self) -> int:
        return max(self.counts.values(), default=0)

    def histogram(self) -> Histogram | None:
        """Convert to non-cumulative counts. Return None if the histogram is empty or truncated."""
        if not self.counts.get(math.inf):
            return None
        limits = sorted(self.counts)
        before = [0, *(self.counts[limit] for limit in limits)]
        counts = tuple(max(0, b - a) for a, b in pairwise(before))
        return Histogram(tuple(1000 * limit for limit in limits), counts)

    def without_zeros(self) -> Cumulative:
        """Return the histogram without the values of its lowest bucket, which count as 0."""
        zeros = self.counts.get(_LOWEST_BUCKET_S, 0)
        counts = {limit_s: max(0, count - zeros) for limit_s, count in self.counts.items()}
        return Cumulative(counts, self.sum_s)

    def median_ms(self) -> float | None:
        """Estimate the median in ms. Return None if the histogram is empty or truncated.

        If the mean lies in the same bucket as the median, the mean is returned, because it is exact
        when all values are similar. Otherwise, a few long values have distorted the mean, and the
        median is interpolated within its bucket.
        """
        if self.histogram() is None:
            return None
        low_s, limit_s = self._bucket(0.5)
        if low_s < self._mean_s <= limit_s:
            return 1000 * self._mean_s
        if limit_s == math.inf:
            return 1000 * low_s
        below = self.counts.get(low_s, 0)
        part = (self.total / 2 - below) / (self.counts[limit_s] - below)
        return 1000 * (low_s + part * (limit_s - low_s))

    def probes(self) -> Probes | None:
        """Return the two kinds of etcd's probes, or None if the histogram shows only one.

        Buckets double in size, so the two probes never share a bucket.
        """
        if self.histogram() is None or self._bucket(0.25) == self._bucket(0.75):
            return None
        return Probes(1000 * self._mean_s, self._bucket_ms(0.25), self._bucket_ms(0.75))

    def round_trip_ms(self, pings_ms: Sequence[float], trips: int = WITHOUT_TLS) -> float | None:
        """Estimate the network's round trip from etcd's two probes, and from a ping that agrees.

        One probe opens a new connection each time, and thus takes `trips` round trips.
        """
        probes = self.probes()
        if probes is None:
            return self.median_ms()
        low_ms, limit_ms = probes.plain_bucket_ms
        probed_ms = probes.round_trip_ms(trips)
        if probed_ms <= limit_ms and (low_ms < probed_ms or trips != WITHOUT_TLS):
            low_ms = _PING_FRACTION_MIN * probed_ms
        else:  # Stalls or unknown handshakes have distorted the mean, so only the bucket is known.
            probed_ms = limit_ms
            low_ms = max(low_ms, _PING_FRACTION_MIN * probes.round_trip_ms(trips + 1))
        return max((ms for ms in pings_ms if low_ms < ms <= probed_ms), default=probed_ms)

    def _bucket_ms(self, fraction: float) -> tuple[float, float]:
        low_s, limit_s = self._bucket(fraction)
        return 1000 * low_s, 1000 * limit_s

    @property
    def _mean_s(self) -> float:
        return self.sum_s / self.total

    def _bucket(self, fraction: float) -> tuple[float, float]:
        """Return the limits in seconds of the bucket that holds a quantile."""
        buckets = pairwise([0.0, *sorted(self.counts)])
        return next(ends for ends in buckets if self.counts[ends[1]] >= fraction * self.total)


@dataclass
class Page:
    """The metrics of one member, from a single /metrics page or from the history in Prometheus."""

    member: str | None = None
    has_id: bool = False
    name: str | None = None
    """The name of the member in Prometheus."""
    labels: dict[str, str] = field(default_factory=dict)
    version: str | None = None
    leads: bool = False
    started_s: float | None = None
    taken_s: float | None = None
    """The Unix time at which the metrics were read. It is taken from the last value or from the
    latest garbage collection, which Go runs at least every two minutes."""
    fsyncs: Cumulative = field(default_factory=Cumulative)
    round_trips: dict[str, Cumulative] = field(default_factory=dict)
    kept: dict[str, list[TimedValue]] = field(default_factory=dict)
    """The history of each metric that gives evidence of stalls, keyed by the metric's name."""
    slow: dict[float, list[TimedValue]] = field(default_factory=dict)
    """The history of each disk-sync bucket, keyed by its upper limit in seconds. A bucket counts
    the syncs that took no longer than its limit."""
    pings: dict[tuple[str, float], list[TimedValue]] = field(default_factory=dict)
    """The history of each round-trip bucket, keyed by peer id and upper limit in seconds. A bucket
    counts how often the average round trip to that peer was within the limit."""
    file: str | None = None
    """The file that contains this page, unless the file also contains other members' pages."""
    values: int = 0

    @property
    def ids(self) -> set[str]:
        ids = set(self.round_trips)
        if self.member:
            ids.add(self.member)
        return ids

    @property
    def probes(self) -> list[Probes]:
        """The two kinds of probes on each link that shows both."""
        if (self.version or "").startswith(_WITH_ONE_PROBE):
            return []
        return list(filter(None, map(Cumulative.probes, self.round_trips.values())))

    def round_trip_ms(
        self, peer: str, pings_ms: Sequence[float], trips: int = WITHOUT_TLS
    ) -> float | None:
        if self.round_trips[peer].sum_s == 0:  # The peer has never answered.
            return None
        if (self.version or "").startswith(_WITH_ONE_PROBE):
            return self.round_trips[peer].median_ms()
        return self.round_trips[peer].round_trip_ms(pings_ms, trips)

    @property
    def has_history(self) -> bool:
        """Whether the values come from regular scrapes, and not from one or two single pages."""
        return any(len(points) > 2 for points in self.kept.values())

    def add(self, series: MetricSeries) -> None:
        name, labels, points = series
        at_s, value = points[-1]
        self.values += len(points)
        if name.startswith(FSYNC):
            limit_s = _add_part(self.fsyncs, name, labels, value)
            if limit_s and limit_s > _SLOW_S:
                self.slow[limit_s] = points
        elif name.startswith(_RTT) and "To" in labels:
            round_trips = self.round_trips.setdefault(labels["To"], Cumulative())
            limit_s = _add_part(round_trips, name, labels, value)
            if limit_s and limit_s > _SLOW_PING_S:
                self.pings[labels["To"], limit_s] = points
        elif name == MEMBER:
            self.member = labels.get("server_id")
            self.has_id = True
        elif name == "etcd_server_version" and _VERSION.match(labels.get("server_version", "")):
            self.version = labels["server_version"]
        elif name == "go_memstats_last_gc_time_seconds" and value > 0:
            self.taken_s = max(value, self.taken_s or 0.0)
        elif name in _KEPT:
            self.kept[name] = points
        if name == IS_LEADER:
            self.leads = value == 1
        elif name == STARTED:
            self.started_s = value
        if at_s > 0:
            self.taken_s = max(at_s, self.taken_s or 0.0)


class PageReader:
    """Reads the /metrics pages in a file.

    The file may contain one or more pages from a single member, or the metrics of all members as
    Prometheus exports them. Lines that are truncated or in another format are skipped.
    """

    def __init__(self) -> None:
        self._pages: list[Page] = []
        self._series: dict[bytes, MetricSeries] = {}

    def add(self, lines: Iterable[bytes]) -> None:
        for series, key in _parse_lines(lines):
            existing = self._series.get(key)
            if existing is None:
                self._series[key] = series
            elif series.points[0][0] > 0:  # The values have timestamps.
                existing.points.extend(series.points)
            else:
                self._pages += group_into_pages(self._series.values())
                self._series = {key: series}

    def pages(self) -> list[Page]:
        return [*self._pages, *group_into_pages(self._series.values())]


def _parse_lines(lines: Iterable[bytes]) -> Iterator[tuple[MetricSeries, bytes]]:
    for line in lines:
        if match := _SERIES.match(line) if line.startswith(_PREFIXES) else None:
            with suppress(ValueError):  # The value only resembles a number.
                if points := _points([(match[4] or "nan", match[3])]):
                    name = match[1].decode()
                    labels = dict(_labels(match[2] or b""))
                    key = line[: match.end(2) if match[2] else match.end(1)]
                    yield MetricSeries(name, labels, points), key


@lru_cache(maxsize=10_000)
def _labels(text: bytes) -> list[tuple[str, str]]:
    return _LABEL.findall(text.decode(errors="replace"))


def parse_response(text: bytes, notes: list[str]) -> list[MetricSeries]:
    """Return the series in a Prometheus response, and append its warnings to `notes`.

    Raises ValueError, with the reason if Prometheus gives one, unless the response is a success.
    """
    try:
        response = json.loads(text)
        if response["status"] == "success":
            warnings = (
                f"Prometheus warns: {str(warning)[:200]}."
                for warning in response.get("warnings") or ()
            )
            notes += [note for note in dict.fromkeys(warnings) if note not in notes][:_WARNINGS_MAX]
            return [_series(result) for result in response["data"]["result"]]
        reason = str(response["error"])
    except ValueError, LookupError, TypeError, AttributeError, RecursionError:
        reason = ""
    raise ValueError(reason)


def _series(result: dict[str, Any]) -> MetricSeries:
    labels = {name: str(value) for name, value in result["metric"].items()}
    points = _points(result.get("values") or [result["value"]])
    return MetricSeries(labels.get("__name__", ""), labels, points)


def group_into_pages(series: Iterable[MetricSeries]) -> list[Page]:
    """Group series into a page for each set of added labels. A member can have several pages."""
    pages: dict[frozenset[tuple[str, str]], Page] = {}
    used = [
        one_series
        for one_series in series
        if one_series.points and one_series.name.startswith(_NAMES)
    ]
    # Add the newest series last. If a member was replaced at the same address, the page then gets
    # the id of the new member.
    for metric in sorted(used, key=lambda metric: max(0.0, metric.points[-1][0])):
        labels = {key: value for key, value in metric.labels.items() if key not in _ETCD_LABELS}
        name = next(filter(None, map(labels.get, _NAMING_LABELS)), None)
        pages.setdefault(frozenset(labels.items()), Page(name=name, labels=labels)).add(metric)
    for page in pages.values():
        probes = [round_trip.total for round_trip in page.round_trips.values()]
        if page.taken_s is None and page.started_s and probes and min(probes) >= _PROBES_MIN:
            page.taken_s = page.started_s + _PROBE_S * median(probes)
    return list(pages.values())


def _points(written: Iterable[tuple[Any, Any]]) -> list[TimedValue]:
    """Parse (time, value) pairs. OpenMetrics uses seconds, and the older Prometheus format ms."""
    points = ((float(at), float(value)) for at, value in written)
    return [
        (at / 1000 if at > _MS_TIMESTAMP_MIN else at, n) for at, n in points if 0 <= n < _VALUE_MAX
    ]


def _add_part(
    histogram: Cumulative, name: str, labels: dict[str, str], value: float
) -> float | None:
    """Add a bucket or the sum to a histogram. Return the bucket's limit in seconds, or None."""
    if name.endswith("_bucket") and "le" in labels:
        try:
            limit_s = float(labels["le"])
        except ValueError:  # The line is damaged.
            return None
        if 0 < limit_s < _LIMIT_MAX_S or limit_s == math.inf:
            histogram.counts[limit_s] = int(value)
            return limit_s
    elif name.endswith("_sum"):
        histogram.sum_s = value
    return None
