"""Queries a Prometheus server for the stored metrics of an etcd cluster."""

import base64
import http.client
import math
import os
import re
import ssl
import time
from urllib.parse import parse_qsl, unquote, urlencode, urlsplit

from raftfast._secrets import without_secrets
from raftfast._util.wording import duration
from raftfast.errors import InputError
from .etcd_metrics import (
    HAS_LEADER,
    IS_LEADER,
    LATE,
    LEADERS,
    SCRAPE_DURATION,
    STARTED,
    MetricSeries,
    Page,
    group_into_pages,
    parse_response,
)

_CONNECT_S = 10.0
_SILENT_S = 130.0
"""The time in seconds to wait for a response to begin. Prometheus responds only after it has
evaluated a query, which may take up to two minutes."""
_RESPONSE_S = 60.0
_TENANT = "X-Scope-OrgID"
_CERTIFICATE = "RAFTFAST_CLIENT_CERT"
_KEY = "RAFTFAST_CLIENT_KEY"
_MIB_MAX = 256
_POINTS = 10_000
"""The number of values to request per series. Prometheus returns at most 11,000."""
_STEP_S = 15
_OPTION = "--prometheus"
_SHORTEN_PERIOD = "choose a shorter period with --since"
# Matches a Prometheus page or API endpoint, but only at the end of a path. The path of a Kubernetes
# proxy has /api/v1 in the middle.
_PAGE = re.compile(
    r"/(?:graph|query|targets|alerts|status|classic(?:/\w+)?|metrics|federate"
    r"|api/v1(?:/(?:query\w*|series|labels|targets|rules|alerts|metadata|status/\w+))?)/?$"
)
_ADDRESS = "must be the address of a Prometheus, such as http://localhost:9090"

# The queries for current values and for values over time. LABELS is a placeholder for the labels
# that the user selected.
_CURRENT_VALUES = (
    '{__name__=~"etcd_network_peer_round_trip_time_seconds_.*|etcd_server_version|'
    'etcd_disk_wal_fsync_duration_seconds_(bucket|sum)"LABELS}'
)
_MEMBERS = 'count(etcd_server_id{job!=""LABELS})'
_OVER_TIME = (
    f'{{__name__=~"etcd_server_id|{LATE}|{LEADERS}|{IS_LEADER}|{HAS_LEADER}"LABELS}}',
    "etcd_disk_wal_fsync_duration_seconds_bucket"
    '{le=~"0.256|0.512|1.024|2.048|4.096|8.192|[+]Inf"LABELS}',
    # Every program exports its start time, so restrict the query to etcd.
    f'{STARTED}{{job!=""LABELS}} and on (job, instance) etcd_server_id',
)
_PINGS = (
    "etcd_network_peer_round_trip_time_seconds_bucket"
    '{le=~"0.0512|0.1024|0.2048|0.4096|0.8192|1.6384|3.2768|[+]Inf"LABELS}'
)
_PINGS_EVERY = 4
"""The step size for the round-trip query, as a multiple of the usual step. The step is longer
because there is a series for each bucket and each pair of members."""
# Every target has a scrape duration, so query it only for the known etcd jobs and instances.
_SCRAPE_DURATIONS = (
    f"label_replace(max_over_time({SCRAPE_DURATION}{{job=~JOBS,instance=~INSTANCES}}[STEPs]), "
    f'"__name__", "{SCRAPE_DURATION}", "", "")'
)


def query_prometheus(address: str, since_s: float, notes: list[str]) -> list[Page]:
    """Return the metrics of all etcd members for a recent period.

    Only the given address is contacted.

    `address` is an http or https URL, with user:password@ or bearer:TOKEN@ if a login is needed.
    The query string selects a cluster by its labels. For example,
    "http://localhost:9090/?job=etcd-prod" selects the series with `job="etcd-prod"`.
    X-Scope-OrgID=NAME in the query string selects a tenant of Mimir or Cortex. `since_s` is the
    length of the period in seconds. `notes` is a list to which the server's warnings are appended.
    Raises InputError if the server does not respond like Prometheus, or has no etcd metrics. The
    error never contains the password.
    """
    server = _Prometheus(address, notes)
    end_s = time.time()
    series = server.query("query", _CURRENT_VALUES, time=end_s)
    # A cluster that is down has no current values. Query the time of its last scrape instead, to
    # get its round trips and disk latencies.
    if not series and (times_s := _scraped_s(server, end_s, since_s)):
        # Search the next step in detail, because the minutes before the last scrape matter most.
        step_s = _step_s(since_s)
        times_s += _scraped_s(server, min(max(times_s) + step_s, end_s), step_s)
        ago = duration(end_s - max(times_s))
        notes.append(f"The metrics of all members ended {ago} ago; check that the cluster is up.")
        since_s -= end_s - max(times_s)
        end_s = max(times_s)
        series = server.query("query", _CURRENT_VALUES, time=end_s)
    if series:
        since_s = _available_s(server, end_s, since_s)
    for query in _OVER_TIME:
        series += server.query_range(query, end_s, since_s)
    if not series:
        raise server.error("has no etcd metrics; check that it scrapes the members' /metrics")
    reads = _SCRAPE_DURATIONS.replace("STEP", f"{math.ceil(_step_s(since_s))}")
    for name in ("job", "instance"):
        values = sorted({re.escape(one_series.labels.get(name, "")) for one_series in series})
        reads = reads.replace(f"{name.upper()}S", _quoted("|".join(values)))
    series += server.query_range(reads, end_s, since_s)
    series += server.query_range(_PINGS, end_s, since_s, _PINGS_EVERY)
    pages = group_into_pages(series)
    if labels := _cluster_selectors(pages):
        problem = f"has metrics of several clusters; choose one with {' or '.join(labels)}"
        raise server.error(problem)
    return pages


def _scraped_s(server: _Prometheus, end_s: float, since_s: float) -> list[float]:
    """Return the Unix times for which at least one member has metrics."""
    series = server.query_range(_MEMBERS, end_s, since_s)
    return [at_s for metric in series for at_s, _ in metric.points]


def _available_s(server: _Prometheus, end_s: float, since_s: float) -> float:
    """Shorten `since_s` to roughly the period that has metrics, to get a finer resolution."""
    while since_s > _POINTS * _STEP_S:
        available_s = end_s - min(_scraped_s(server, end_s, since_s), default=end_s)
        if available_s > since_s / 2:
            break
        since_s = max(available_s + _step_s(since_s), since_s / _POINTS)
    return since_s


def _step_s(since_s: float) -> float:
    """Return the time in seconds between two values of a query that covers `since_s`."""
    return max(_STEP_S, since_s / _POINTS)


def _cluster_selectors(pages: list[Page]) -> list[str]:
    """Return a query string to select each cluster, or an empty list if there is only one cluster.

    A cluster gets a query string only if a label distinguishes it from the other clusters.
    """
    clusters: list[tuple[set[str], list[Page]]] = []
    for page in filter(lambda page: page.ids, pages):
        ids = set(page.ids)
        members = [page]
        for other in [other for other in clusters if other[0] & ids]:
            clusters.remove(other)
            ids |= other[0]
            members += other[1]
        clusters.append((ids, members))
    if len(clusters) < 2:
        return []
    common = []
    for _, members in clusters:
        label_sets = [set(page.labels.items()) for page in members]
        common.append(set.intersection(*label_sets))
    unique_labels = []
    for i, labels in enumerate(common):
        others = common[:i] + common[i + 1 :]
        unique_labels.append(labels - set.union(*others))
    queries = [f"?{urlencode([label])}" for label in sorted(map(min, filter(None, unique_labels)))]
    return queries or ["a label, such as ?job=NAME"]


def public_address(address: str) -> str:
    """Return an address that gives the same queries, except that it lacks the login."""
    parts = urlsplit(address)
    query = parts.query
    if _PAGE.search(parts.path):  # A browser's address can have a token under any name.
        query = urlencode([pair for pair in parse_qsl(query) if pair[0].lower() == _TENANT.lower()])
    host = parts.netloc.rpartition("@")[2]
    return without_secrets(parts._replace(netloc=host, query=query, fragment="").geturl())


class _Prometheus:
    """A connection to a Prometheus server. It uses no proxy and follows no redirects."""

    def __init__(self, address: str, notes: list[str]) -> None:
        self._notes = notes
        try:
            parts = urlsplit(address)
            port = parts.port
        except ValueError:
            raise InputError(_ADDRESS, key=_OPTION) from None
        if parts.scheme not in ("http", "https") or not parts.hostname:
            raise InputError(_ADDRESS, key=_OPTION)
        # An address copied from a browser points to a page. The query string of such an address
        # belongs to the page and contains no labels.
        self._path = _PAGE.sub("", parts.path).rstrip("/")
        is_page = self._path != parts.path.rstrip("/")
        query = parse_qsl(parts.query, keep_blank_values=True)
        tenants = [value for name, value in query if name.lower() == _TENANT.lower()]
        labels = [] if is_page else [pair for pair in query if pair[0].lower() != _TENANT.lower()]
        if any(not re.fullmatch(r"[a-zA-Z_]\w*", name, re.ASCII) for name, _ in labels):
            raise InputError("the query string must be labels, such as ?job=etcd", key=_OPTION)
        self._labels = "".join(f",{name}={_quoted(value)}" for name, value in labels)
        self._connection = (
            http.client.HTTPSConnection(parts.hostname, port, timeout=_CONNECT_S, context=_tls())
            if parts.scheme == "https"
            else http.client.HTTPConnection(parts.hostname, port, timeout=_CONNECT_S)
        )
        self._headers = {"Accept": "application/json"}
        if tenants:
            self._headers[_TENANT] = "|".join(tenants)
        if parts.username is not None:
            user = unquote(parts.username)
            password = unquote(parts.password or "")
            login = base64.b64encode(f"{user}:{password}".encode()).decode()
            is_token = user.lower() == "bearer"
            self._headers["Authorization"] = f"Bearer {password}" if is_token else f"Basic {login}"
        self._name = f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}{self._path}"

    def error(self, problem: str) -> InputError:
        """Return an error that names the server's address without the password."""
        return InputError(problem, source=self._name)

    def query_range(
        self, query: str, end_s: float, since_s: float, steps: int = 1
    ) -> list[MetricSeries]:
        """Run a range query that ends exactly at `end_s`, with `steps` times the usual step."""
        step_s = steps * _step_s(since_s)
        start_s = end_s - step_s * int(since_s / step_s)
        return self.query("query_range", query, start=start_s, end=end_s, step=step_s)

    def query(self, endpoint: str, query: str, **times: float) -> list[MetricSeries]:
        """Run a query and return its series. Raises InputError if the query fails."""
        fields = {"query": query.replace("LABELS", self._labels), **times}
        path = f"{self._path}/api/v1/{endpoint}?{urlencode(fields)}"
        waited = f"did not accept a connection within {_CONNECT_S:g} s"
        try:
            self._connection.request("GET", path, headers=self._headers)
            waited = f"did not respond within {_SILENT_S:g} s; {_SHORTEN_PERIOD}"
            self._connection.sock.settimeout(_SILENT_S)
            response = self._connection.getresponse()
            status = response.status
            where = response.getheader("Location")
            text = self._read(response)
        except TimeoutError:
            raise self.error(waited) from None
        except ssl.SSLCertVerificationError as error:
            problem = f"has a certificate that is not trusted ({error.verify_message})"
            raise self.error(f"{problem}; set SSL_CERT_FILE to the file of your CA") from None
        except http.client.IncompleteRead:
            raise self.error("sent an incomplete response; try again") from None
        except (OSError, http.client.HTTPException, ValueError) as error:
            reason = getattr(error, "strerror", None) or str(error) or type(error).__name__
            if isinstance(self._connection, http.client.HTTPSConnection) and _is_rejection(error):
                reason += f"; if it requires a client certificate, set {_CERTIFICATE} and {_KEY}"
            raise self.error(f"cannot be queried: {reason}") from None
        if where and 300 <= status < 400:
            target = without_secrets(where)
            raise self.error(f"redirects to another address; if you trust it, use {target}")
        if status in (400, 401) and b"no org id" in text:
            raise self.error(f"requires a tenant; add ?{_TENANT}=NAME to the address")
        if status in (401, 403):
            logins = "//USER:PASSWORD@HOST or //bearer:TOKEN@HOST"
            raise self.error(f"requires a login ({status}); use {logins}")
        try:
            return parse_response(text, self._notes)
        except ValueError as error:
            reason = f"{status} {response.reason}" if status != 200 else "not a Prometheus response"
            raise self.error(f"cannot be read: {error.args[0] or reason}") from None

    def _read(self, response: http.client.HTTPResponse) -> bytes:
        until_s = time.monotonic() + _RESPONSE_S
        parts = []
        size = 0
        while part := response.read1(2**20):
            parts.append(part)
            size += len(part)
            if size > _MIB_MAX * 2**20:
                raise self.error(f"sent a response of over {_MIB_MAX} MiB; {_SHORTEN_PERIOD}")
            if time.monotonic() > until_s:
                raise self.error(f"took over {_RESPONSE_S:g} s to respond; {_SHORTEN_PERIOD}")
        if response.length:  # `read1` does not report a truncated response.
            raise http.client.IncompleteRead(b"", response.length)
        response.close()  # `read1` leaves the response open, which would break the next query.
        return b"".join(parts)


def _tls() -> ssl.SSLContext:
    """Return the TLS settings. Raises InputError if the client certificate is unusable."""
    context = ssl.create_default_context()
    if certificate := os.environ.get(_CERTIFICATE):
        try:
            context.load_cert_chain(certificate, os.environ.get(_KEY) or None, password="")
        except OSError as error:
            problem = f"must be a PEM certificate, with its unencrypted key in it or in {_KEY}"
            raise InputError(f"{problem} ({error.strerror})", key=_CERTIFICATE) from None
    return context


def _is_rejection(error: Exception) -> bool:
    """Return whether the server closed a TLS connection, as it does if a certificate is missing."""
    is_ended = isinstance(error, ssl.SSLEOFError | ConnectionResetError | BrokenPipeError)
    return is_ended or "ALERT" in str(error)


def _quoted(value: str) -> str:
    return '"' + value.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n") + '"'
