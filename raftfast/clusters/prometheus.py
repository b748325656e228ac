"""Asks a Prometheus for what it has kept of an etcd cluster."""

from __future__ import annotations

import base64
import http.client
import math
import os
import re
import ssl
import time
from urllib.parse import parse_qsl, unquote, urlencode, urlsplit

from .._util.printable import without_login
from ..errors import InputError
from .etcd_metrics import (
    IS_LEADER,
    LATE,
    LEADERS,
    READ,
    STARTED,
    MetricSeries,
    Page,
    pages_of,
    series_in,
)

_CONNECT_S = 10.0
_SILENT_S = 130.0
"""Prometheus answers only after it has evaluated a query, for which it allows two minutes."""
_ANSWER_S = 60.0
_TENANT = "X-Scope-OrgID"
_CERTIFICATE, _KEY = "RAFTFAST_CLIENT_CERT", "RAFTFAST_CLIENT_KEY"
_MIB_MAX = 256
_POINTS = 10_000
"""Prometheus gives at most 11,000 of a series."""
_STEP_S = 15
_OPTION = "--prometheus"
_ASK_LESS = "ask for less with --since"
# Only the end of a path is a page. Proxies of Kubernetes have /api/v1 in its middle.
_PAGE = re.compile(
    r"/(?:graph|query|targets|alerts|status|classic(?:/\w+)?|metrics|federate"
    r"|api/v1(?:/(?:query\w*|series|labels|targets|rules|alerts|metadata|status/\w+))?)/?$"
)
_ADDRESS = "must be the address of a Prometheus, such as http://localhost:9090"

# What etcd measures now, and what is needed over time; LABELS stands for those that the user wants.
_NOW = (
    '{__name__=~"etcd_network_peer_round_trip_time_seconds_.*|etcd_server_version|'
    'etcd_disk_wal_fsync_duration_seconds_(bucket|sum)"LABELS}'
)
_MEMBERS = 'count(etcd_server_id{job!=""LABELS})'
_OVER_TIME = (
    f'{{__name__=~"etcd_server_id|{LATE}|{LEADERS}|{IS_LEADER}"LABELS}}',
    "etcd_disk_wal_fsync_duration_seconds_bucket"
    '{le=~"0.256|0.512|1.024|2.048|4.096|8.192|[+]Inf"LABELS}',
    # All programs have this one.
    f'{STARTED}{{job!=""LABELS}} and on (job, instance) etcd_server_id',
)
_PINGS = (
    "etcd_network_peer_round_trip_time_seconds_bucket"
    '{le=~"0.0512|0.1024|0.2048|0.4096|0.8192|1.6384|3.2768|[+]Inf"LABELS}'
)
_PINGS_EVERY = 4
"""Pings are queried at this multiple of the usual step, because they have a series for each limit
and each pair of members."""
# All targets have this one, so it is only asked for those that are known.
_READS = (
    f"label_replace(max_over_time({READ}{{job=~JOBS,instance=~INSTANCES}}[STEPs]), "
    f'"__name__", "{READ}", "", "")'
)


def ask(address: str, since_s: float, notes: list[str]) -> list[Page]:
    """Return the metrics of all members of etcd in the latest `since_s` seconds.

    address: http or https, with user:password@ or bearer:TOKEN@ if needed. Its query selects
        a cluster:
        "http://localhost:9090/?job=etcd-prod" asks for what has the label `job="etcd-prod"`.
        X-Scope-OrgID=NAME in the query selects a tenant of Mimir or Cortex.
    notes: gets the warnings of the server.

    Only this address is contacted. Raises InputError, without the password, if it does not answer
    as a Prometheus does, or knows no etcd.
    """
    server = _Prometheus(address, notes)
    end_s = time.time()
    series = server.ask("query", _NOW, time=end_s)
    # A cluster that is down has no present values, and would lack its round trips and disks.
    if not series and (times_s := _scraped_s(server, end_s, since_s)):
        since_s, end_s = since_s - (end_s - max(times_s)), max(times_s)
        series = server.ask("query", _NOW, time=end_s)
    if series:
        since_s = _known_s(server, end_s, since_s)
    for query in _OVER_TIME:
        series += server.ask_range(query, end_s, since_s)
    if not series:
        raise server.refused("has no metrics of etcd; does it scrape the /metrics of its members?")
    reads = _READS.replace("STEP", f"{math.ceil(_step_s(since_s))}")
    for name in ("job", "instance"):
        known = sorted({re.escape(sery.labels.get(name, "")) for sery in series})
        reads = reads.replace(f"{name.upper()}S", _quoted("|".join(known)))
    series += server.ask_range(reads, end_s, since_s)
    series += server.ask_range(_PINGS, end_s, since_s, _PINGS_EVERY)
    pages = pages_of(series)
    if labels := _of_several_clusters(pages):
        problem = f"has metrics of several clusters; choose one with {' or '.join(labels)}"
        raise server.refused(problem)
    return pages


def _scraped_s(server: _Prometheus, end_s: float, since_s: float) -> list[float]:
    """Return the times at which there are metrics of some member."""
    series = server.ask_range(_MEMBERS, end_s, since_s)
    return [at_s for metric in series for at_s, _ in metric.points]


def _known_s(server: _Prometheus, end_s: float, since_s: float) -> float:
    """Return for how long there are metrics, at most `since_s`: the shorter, the finer they are."""
    while since_s > _POINTS * _STEP_S:
        known_s = end_s - min(_scraped_s(server, end_s, since_s), default=end_s)
        if known_s > since_s / 2:
            break
        since_s = max(known_s + _step_s(since_s), since_s / _POINTS)
    return since_s


def _step_s(since_s: float) -> float:
    """Return the time between two values."""
    return max(_STEP_S, since_s / _POINTS)


def _of_several_clusters(pages: list[Page]) -> list[str]:
    """Return a query for each cluster, as far as its labels differ; none if there is only one."""
    clusters: list[tuple[set[str], list[Page]]] = []
    for page in filter(lambda page: page.ids, pages):
        ids, members = set(page.ids), [page]
        for other in [other for other in clusters if other[0] & ids]:
            clusters.remove(other)
            ids |= other[0]
            members += other[1]
        clusters.append((ids, members))
    if len(clusters) < 2:
        return []
    common = [
        set.intersection(*(set(page.labels.items()) for page in members)) for _, members in clusters
    ]
    own = [labels - set.union(*common[:i], *common[i + 1 :]) for i, labels in enumerate(common)]
    queries = [f"?{urlencode([label])}" for label in sorted(map(min, filter(None, own)))]
    return queries or ["a label in a query"]


class _Prometheus:
    """A Prometheus. It is asked without a proxy, and redirects are not followed."""

    def __init__(self, address: str, notes: list[str]) -> None:
        self._notes = notes
        try:
            parts = urlsplit(address)
            port = parts.port
        except ValueError:
            raise InputError(_ADDRESS, key=_OPTION) from None
        if parts.scheme not in ("http", "https") or not parts.hostname:
            raise InputError(_ADDRESS, key=_OPTION)
        # The address of a page, as browsers show it, has a query of its own.
        self._path = _PAGE.sub("", parts.path).rstrip("/")
        is_page = self._path != parts.path.rstrip("/")
        query = parse_qsl(parts.query, keep_blank_values=True)
        tenants = [value for name, value in query if name.lower() == _TENANT.lower()]
        labels = [] if is_page else [pair for pair in query if pair[0].lower() != _TENANT.lower()]
        if any(not re.fullmatch(r"[a-zA-Z_]\w*", name, re.ASCII) for name, _ in labels):
            raise InputError("the query must have labels, such as ?job=etcd", key=_OPTION)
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
            user, password = unquote(parts.username), unquote(parts.password or "")
            login = base64.b64encode(f"{user}:{password}".encode()).decode()
            is_token = user.lower() == "bearer"
            self._headers["Authorization"] = f"Bearer {password}" if is_token else f"Basic {login}"
        self._name = f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}{self._path}"

    def refused(self, problem: str) -> InputError:
        """Return an error with the address, but without the password."""
        return InputError(problem, source=self._name)

    def ask_range(
        self, query: str, end_s: float, since_s: float, steps: int = 1
    ) -> list[MetricSeries]:
        """Return the values over time, `steps` apart; the last one is that at the end."""
        step_s = steps * _step_s(since_s)
        start_s = end_s - step_s * int(since_s / step_s)
        return self.ask("query_range", query, start=start_s, end=end_s, step=step_s)

    def ask(self, endpoint: str, query: str, **times: float) -> list[MetricSeries]:
        """Return the answer to a query. Raises InputError if there is none."""
        fields = {"query": query.replace("LABELS", self._labels), **times}
        path = f"{self._path}/api/v1/{endpoint}?{urlencode(fields)}"
        waited = f"did not accept a connection within {_CONNECT_S:g} s"
        try:
            self._connection.request("GET", path, headers=self._headers)
            waited = f"did not answer within {_SILENT_S:g} s; {_ASK_LESS}"
            self._connection.sock.settimeout(_SILENT_S)
            response = self._connection.getresponse()
            status, where = response.status, response.getheader("Location")
            text = self._read(response)
        except TimeoutError:
            raise self.refused(waited) from None
        except ssl.SSLCertVerificationError as error:
            problem = f"has a certificate that is not trusted ({error.verify_message})"
            raise self.refused(f"{problem}; set SSL_CERT_FILE to the file of your CA") from None
        except http.client.IncompleteRead:
            raise self.refused("gave only a part of its answer; try again") from None
        except (OSError, http.client.HTTPException, ValueError) as error:
            reason = getattr(error, "strerror", None) or str(error) or type(error).__name__
            if isinstance(self._connection, http.client.HTTPSConnection) and _is_rejection(error):
                reason += f"; if it wants a client certificate, set {_CERTIFICATE} and {_KEY}"
            raise self.refused(f"cannot be asked: {reason}") from None
        if where and 300 <= status < 400:
            target = without_login(where)
            raise self.refused(f"sends to another address; if it is right, give {target}")
        if status in (400, 401) and b"no org id" in text:
            raise self.refused(f"wants a tenant; add ?{_TENANT}=NAME to the address")
        if status in (401, 403):
            logins = "//USER:PASSWORD@HOST or //bearer:TOKEN@HOST"
            raise self.refused(f"wants a login ({status}): {logins}")
        try:
            return series_in(text, self._notes)
        except ValueError as error:
            reason = f"{status} {response.reason}" if status != 200 else "no answer of a Prometheus"
            raise self.refused(f"cannot be read: {error.args[0] or reason}") from None

    def _read(self, response: http.client.HTTPResponse) -> bytes:
        until_s = time.monotonic() + _ANSWER_S
        parts, size = [], 0
        while part := response.read1(2**20):
            parts.append(part)
            size += len(part)
            if size > _MIB_MAX * 2**20:
                raise self.refused(f"answers with over {_MIB_MAX} MiB; {_ASK_LESS}")
            if time.monotonic() > until_s:
                raise self.refused(f"took over {_ANSWER_S:g} s to answer; {_ASK_LESS}")
        if response.length:  # `read1` does not complain.
            raise http.client.IncompleteRead(b"", response.length)
        response.close()  # Nor does it do that, and the next query would fail.
        return b"".join(parts)


def _tls() -> ssl.SSLContext:
    """Return the settings of TLS. Raises InputError for a client certificate that is unusable."""
    context = ssl.create_default_context()
    if certificate := os.environ.get(_CERTIFICATE):
        try:
            context.load_cert_chain(certificate, os.environ.get(_KEY) or None, password="")
        except OSError as error:
            problem = f"must be a certificate in PEM, with its unencrypted key there or in {_KEY}"
            raise InputError(f"{problem} ({error.strerror})", key=_CERTIFICATE) from None
    return context


def _is_rejection(error: Exception) -> bool:
    """Return whether a server has ended a TLS connection, as it does without a certificate."""
    is_ended = isinstance(error, ssl.SSLEOFError | ConnectionResetError | BrokenPipeError)
    return is_ended or "ALERT" in str(error)


def _quoted(value: str) -> str:
    return '"' + value.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n") + '"'
