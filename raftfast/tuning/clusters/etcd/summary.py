"""Combines the facts from all of an etcd cluster's files.

A *page* holds the metrics of one member, from its /metrics endpoint or from Prometheus. Its `kept`
holds the (time, value) pairs of some series, by name. A log's `own_ids` are the members that wrote
it, and its `other_ids` are the leaders and heartbeat recipients that it names. It `is_from_leader`
if it reports late heartbeats. Its `unreachable` are the peers of failed probes, but only if it has
no info lines.

A *pause* is a member's late heartbeat or slow disk write, and a *stall* is a pause of the leader.
In a *shutdown*, a majority or every member with a log had stopped. A `Sign` is evidence about an
outage, such as that a member "lacks" a leader at some time. `Spans` merges periods that overlap.
"""

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from functools import cached_property
from itertools import chain, pairwise

from raftfast._util.units import DAY_S
from raftfast._util.wording import counted, joined
from raftfast.tuning.clusters.cluster_data import (
    ClusterData,
    Election,
    Histogram,
    LoggedFailure,
    Member,
    Outage,
    Shutdown,
    Unreachable,
    needless,
)
from raftfast.tuning.clusters.file_labels import file_labels
from raftfast.tuning.clusters.logs.process_log import ProcessEvent
from raftfast.tuning.clusters.metrics.etcd_metrics import (
    HAS_LEADER,
    LATE,
    LEADERS,
    MEMBER,
    STARTED,
    Page,
)
from raftfast.tuning.clusters.metrics.handshakes import Handshakes, infer_handshakes
from raftfast.tuning.clusters.metrics.member_series import Spans, removed_members, series_by_member
from raftfast.tuning.clusters.metrics.unanswered_probes import drop_unanswered_probes
from raftfast.tuning.clusters.outages import (
    COLLECTED_S,
    GAP_S,
    MEMBERS_MIN,
    Sign,
    distinct_outages,
    down_periods,
    outages,
    outages_in_history,
    outages_in_last_pages,
    probe_signs,
)
from raftfast.tuning.clusters.shutdowns import (
    Downtime,
    Events,
    add_unnamed_files,
    as_outages,
    crashes,
    downtimes,
    overlapping_downtimes,
    shutdowns,
)
from raftfast.tuning.clusters.unreachable import PeerReport, still_unreachable
from .causes import EtcdCauses
from .log import EtcdLog, Pause
from .member_facts import add_hint_and_syncs, add_log_facts, add_metric_facts
from .metric_history import COVERAGE_FACTOR, MetricHistory, infer_history
from .settings import EtcdSettings, etcd_preset, version_numbers
from .term_history import TermHistory

_BEFORE_START_S = 3600
"""If a log begins at least this many seconds before its first startup message, the settings before
that startup are treated as unknown."""
_INFO_FRACTION_MIN = 0.9
"""Elections count as hidden unless logs with info lines cover this fraction of the time."""
_PAGE_LAG_S = 120
"""A page may have been read up to this many seconds after its `taken_s`, which can be merely the
time of etcd's last garbage collection."""
_EXIT_S = 10
"""Kubernetes controllers that lose their leases within this many seconds count as one loss."""
_LATE_INTERVALS = 2
"""etcd reports a heartbeat as late if it follows the previous one by over this many intervals."""
_UNNAMED = "leader"
"""The made-up id of a leader that no log names. It counts as a member, unlike the next two keys."""
_ANY_LEADER = ""
_ANY_MEMBER = "?"
"""The keys in `covered` for the logs of an unidentified leader, and of any other such member."""


class EtcdSummary:
    """Combines the logs, metrics and pings of one etcd cluster.

    `current_settings` holds the "heartbeat-interval" and "election-timeout" in ms, if the user gave
    them. `system` is the preset of a program that embeds etcd, and `disk` holds the syncs that fio
    measured. The constructor fills in the member of each log and page that does not name it, as far
    as possible.

    Attributes:
        pages: The last page of each process. `all_pages` also has the earlier pages.
        ids: The current voters or, if no log lists them, all members that were not removed.
        covered: The periods that each member's logs cover, by the member's id.
        lack: The error to report if stalls are needed, but the metrics lack a series for them.
    """

    def __init__(
        self,
        logs: Iterable[EtcdLog],
        pages: list[Page],
        pings_ms: list[float],
        current_settings: Mapping[str, float],
        system: str | None,
        disk: Histogram | None,
    ) -> None:
        self.disk = disk
        self.notes: list[str] = []
        self.lack: str | None = None
        self.logs = sorted(logs, key=lambda log: log.span or (0.0, 0.0))
        self.pings_ms = pings_ms
        self.all_pages = pages
        # A page has a history if it comes from regular scrapes, such as those of Prometheus.
        self._has_history = any(page.has_history for page in pages)

        voters = _latest_voters(self.logs)
        self.removed = removed_members(pages).union(*(log.removed_s for log in self.logs))
        self.removed |= _disconnected_peers(self.logs) - voters
        mentioned = _mentioned_members(self.logs, pages) - self.removed
        self.settings = EtcdSettings(
            logs=self.logs,
            removed=self.removed,
            current_settings=current_settings,
            system=system,
            notes=self.notes,  # Its methods append their assumptions to this list.
        )
        _name_page_owners(pages, mentioned)
        drop_unanswered_probes(pages)  # This needs the owners of the pages.
        self.pages = _last_pages(pages)

        self.ids = frozenset(voters - self.removed if voters else mentioned)
        self.is_size_known = bool(voters) or self._shows_all_members()
        known_ids = self.ids.union(*(log.unreachable for log in self.logs)) - self.removed
        self._infer_writers(known_ids)
        if not self.ids:
            self._invent_writers()
        self._known_size = max(len(known_ids), len(self.ids))
        self._assumed_size = self._known_size
        if not self.is_size_known:
            self._assumed_size = max(self._known_size, MEMBERS_MIN)
        self.covered = self._covered()

    def _infer_writers(self, known_ids: frozenset[str]) -> None:
        for log in self.logs:
            if log.own_ids:
                continue
            # A leader logs late heartbeats to every member but itself, so if a log mentions all
            # members but one, the remaining member wrote it.
            rest = known_ids - log.other_ids - log.unreachable
            if len(rest) == 1 and rest <= self.ids:
                log.own_ids |= rest
            elif log.is_from_leader and self.ids == log.other_ids:
                # The log contains only late heartbeats, and no other log names its writer.
                log.own_ids.add(_UNNAMED)
                self.ids |= log.own_ids

    def _shows_all_members(self) -> bool:
        if any(log.is_alone for log in self.logs):
            return True
        # A leader's page lists round trips to all its peers, unless the user has filtered it. The
        # id, the time and the version come from unrelated metrics, so they suggest a whole page.
        return any(
            page.leads and page.has_id and page.taken_s and page.version for page in self.pages
        )

    @cached_property
    def _file_labels(self) -> dict[str, str]:
        page_files = [page.file for page in self.all_pages if page.file]
        return file_labels([*(log.source for log in self.logs), *page_files])

    def _invent_writers(self) -> None:
        """Make up member ids for the logs, if no current member is known.

        Each host counts as one member. If the hosts are unknown, members are named by their
        files, so logs that overlap in time count as different members.
        """
        ends_s: dict[str, float] = {}
        for log in self.logs:
            start_s, end_s = log.span or (0.0, 0.0)
            # A file that begins after another one has ended may be its rotated successor.
            earlier = next((name for name in ends_s if ends_s[name] <= start_s), None)
            name = log.host or earlier or self._file_labels[log.source]
            log.own_ids = {name}
            ends_s[name] = end_s
        self.ids = frozenset(ends_s)

    def _covered(self) -> dict[str, list[tuple[float, float]]]:
        times = defaultdict(list)
        for log in self.logs:
            if log.span:
                for member in log.own_ids or (_ANY_LEADER if log.is_from_leader else _ANY_MEMBER,):
                    times[member].append(log.span)
        for page in self.pages:
            member = page.member or _ANY_LEADER
            last_s = max((end_s for _, end_s in times.get(member, ())), default=0.0)
            # A healthy member logs little, so extend its log to the time at which its metrics were
            # read.
            if (page.started_s or math.inf) <= last_s < (page.taken_s or 0.0):
                times[member].append((last_s, page.taken_s or 0.0))
        return {member: Spans(spans).spans for member, spans in times.items()}

    def data(self) -> ClusterData:
        """Return what the logs show, with the stalls from the metrics if those cover more time."""
        version = self._version()
        pre_vote = self.settings.pre_vote(version)
        heartbeat_ms, election_ms = self.settings.timeouts_ms()
        # Prefer the logged interval, because it determined which heartbeats were logged as late.
        interval_ms = (
            self.settings.logged("heartbeat_ms")
            or heartbeat_ms
            or self.settings.default_heartbeat_ms
        )
        current_ms = election_ms or self.settings.assumed_election_ms(interval_ms)
        timeline = self._timeline()
        pauses = list(self._pauses())
        stalls = timeline.stalls(pauses)
        members = [
            add_log_facts(member, timeline, self.covered, pauses, stalls)
            for member in self._members()
        ]
        events = self._process_events()
        causes = EtcdCauses(
            history=timeline,
            logs=self.logs,
            stalls=stalls,
            downtimes=downtimes(events),
            size=self._assumed_size,
            heartbeat_ms=interval_ms,
        )
        timeouts, elections = self._elections(causes, interval_ms, current_ms)
        logged = Spans(chain(*self.covered.values()))
        all_outages, stopped = self._outages(timeline, elections, events, current_ms)
        leader_days = self._leader_days(timeline, logged, all_outages)
        history = self._history(leader_days, interval_ms, current_ms)
        members = self._with_metric_facts(members, counts_stalls=history is not None)
        fsyncs, fsyncs_per_s = self._fsyncs()
        exits = Spans((at_s, at_s + _EXIT_S) for log in self.logs for at_s in log.lost_leases_s)
        # PD, which embeds etcd, logs an expiry when its leader steps down for lack of a lease.
        expiries_s = {at_s for log in self.logs for at_s in log.expiries_s}
        platform = max((log.platform or "" for log in self.logs), default="")
        data = ClusterData(
            members=tuple(members),
            leader=timeline.leader_at(math.inf),
            version=version,
            preset=self.settings.system or etcd_preset(version, pre_vote),
            heartbeat_ms=heartbeat_ms,
            election_ms=election_ms,
            rtt_ms=self._round_trips([member.id for member in members]),
            fsyncs=fsyncs,
            fsyncs_per_s=fsyncs_per_s,
            stalls=stalls,
            stall_threshold_ms=_LATE_INTERVALS * interval_ms if self.logs else None,
            elections=elections,
            days=_days(logged.spans),
            leader_days=leader_days or None,
            notes=tuple(self.notes),
            lack=self.lack,
            default_heartbeat_ms=self.settings.default_heartbeat_ms,
            pre_vote=pre_vote,
            platform=platform or None,
            share_at_timeout=_fraction_at_timeout(timeouts, current_ms, logged),
            timeout_changed=any(timeout_ms != current_ms for _, timeout_ms in timeouts),
            hides_elections=self._hides_elections(),
            is_size_known=self.is_size_known,
            timeouts_ms=self._mixed_timeouts_ms(members),
            expired_leases=len(expiries_s),
            slowest_trips_ms=self._slowest_trips_ms(),
            tls_probe_ms=self._handshakes.longest_probe_ms,
            outages=all_outages,
            shutdowns=stopped,
            leader_errors=_leader_errors(events, timeline),
            lost_leases=len(exits.spans),
            vacancy=causes.vacancy(),  # Why the last leader stepped down, if it has no successor.
            unreachable=tuple(self._unreachable(timeline.leader_at(math.inf), logged.end_s)),
        )
        if history:
            data = self._with_history(data, history, interval_ms)
        return replace(data, notes=(*data.notes, *self._missing_file_notes(data)))

    def _version(self) -> str | None:
        # With `what`, a note is added if the members disagree.
        logged: str | None = self.settings.logged("version", what="version")
        in_metrics = (page.version for page in self.pages if page.version)
        return logged or max(in_metrics, key=version_numbers, default=None)

    def _leader_days(
        self, timeline: TermHistory, logged: Spans, all_outages: Sequence[Outage]
    ) -> float:
        """Return the number of days for which the leader's own log is available."""
        days = timeline.leader_seconds(self.covered) / DAY_S
        last_leader = timeline.leader_at(math.inf) or _ANY_LEADER
        idle_s = logged.end_s - Spans(self.covered.get(last_leader, ())).end_s
        # Logs that end within COLLECTED_S of each other count as collected together. Without
        # outages, assume that the leader's log ends early because a healthy leader logs little.
        if days and idle_s < COLLECTED_S and not all_outages:
            days += idle_s / DAY_S
        return days

    def _with_metric_facts(self, members: list[Member], *, counts_stalls: bool) -> list[Member]:
        if counts_stalls:
            members = [replace(member, leader_days=None, stalls=0) for member in members]
        series = series_by_member(self.all_pages)
        return [add_metric_facts(member, series, counts_stalls=counts_stalls) for member in members]

    def _with_history(
        self, data: ClusterData, history: MetricHistory, interval_ms: float
    ) -> ClusterData:
        """Replace the logged stalls and elections with the ones that the metrics show."""
        return replace(
            data,
            leader=history.leader or data.leader,
            stalls=history.stalls,
            stall_threshold_ms=_LATE_INTERVALS * interval_ms,
            elections=history.elections,
            days=max(history.days, data.days or 0.0),
            leader_days=history.days,
            stalls_from="metrics",
            # This is the fraction of the covered time that follows any change of the timeout.
            share_at_timeout=history.share_since,
            timeout_changed=history.changed_s is not None,
            unmeasured_stalls=history.unmeasured,
            has_only_counters=not self._has_history,
            hides_elections=False,
            vacancy=None,
        )

    def _unreachable(self, leader: str | None, end_s: float) -> Iterator[Unreachable]:
        """Yield the voters that are unreachable at the end of any log that may be the leader's."""
        by_writer = defaultdict(list)
        for log in self.logs:
            is_from_follower = leader and log.own_ids and leader not in log.own_ids
            if not is_from_follower:
                by_writer[frozenset(log.own_ids), log.host].append(log)
        for logs in by_writer.values():
            for failure in _unreachable_peers(logs, self._assumed_size):
                is_learner = self.is_size_known and failure.member not in self.ids
                is_follower = not is_learner and failure.member not in {leader, *self.removed}
                lasts_until_end = failure.end_s > end_s - COLLECTED_S
                if is_follower and lasts_until_end:
                    yield failure

    def _hides_elections(self) -> bool:
        """Return whether too much of the logged time lacks the info lines that show elections."""
        logged = Spans(log.span for log in self.logs if log.span)
        shown = Spans(log.span for log in self.logs if log.span and log.has_info)
        return shown.seconds < _INFO_FRACTION_MIN * logged.seconds

    def _mixed_timeouts_ms(self, members: Sequence[Member]) -> dict[str, float]:
        """Return each member's election timeout if they differ and the user has given none."""
        if "election-timeout" in self.settings.current_settings:
            return {}
        latest_ms = {id_: ms for id_, (_, ms) in self.settings.latest("election_ms").items()}
        timeouts_ms = {
            member.label: latest_ms[member.id] for member in members if member.id in latest_ms
        }
        return timeouts_ms if len(set(timeouts_ms.values())) > 1 else {}

    def _slowest_trips_ms(self) -> float:
        """Return the 99th percentile of the round trips on the slowest link."""
        histograms = (
            trips.histogram() for page in self.pages for trips in page.round_trips.values()
        )
        return max(
            (histogram.quantile_ms(0.99) for histogram in histograms if histogram), default=0.0
        )

    def _outages(
        self,
        timeline: TermHistory,
        elections: Sequence[Election],
        events: Events,
        timeout_ms: float,
    ) -> tuple[tuple[Outage, ...], tuple[Shutdown, ...]]:
        """Return the outages and shutdowns in the logs, and the others that only metrics show."""
        logged_outages, logged_shutdowns = self._outages_in_logs(timeline, events, timeout_ms)
        pages = [page for page in self.all_pages if page.member not in self.removed]
        metric_outages, metric_shutdowns = self._outages_in_metrics(pages, timeout_ms)
        all_outages = distinct_outages(logged_outages, metric_outages)
        around_logged = Spans(
            (shutdown.start_s - GAP_S, shutdown.end_s + GAP_S) for shutdown in logged_shutdowns
        )
        all_shutdowns = list(logged_shutdowns)
        for shutdown in metric_shutdowns:
            if not around_logged.between(shutdown.start_s, shutdown.end_s).spans:
                all_shutdowns.append(shutdown)

        # Leave out the time for which the first member of a new cluster waited for the others.
        first_s = min(
            (election.at_s for election in elections if election.cause == "first"),
            default=-math.inf,
        )
        all_outages = [outage for outage in all_outages if outage.start_s > first_s]
        all_shutdowns = [each for each in all_shutdowns if each.end_s > first_s or each.is_ongoing]
        if not any(outage.is_ongoing for outage in all_outages):
            last_s = max((election.at_s for election in elections), default=0.0)
            all_outages += outages_in_last_pages(pages, self._known_size, last_s)
        return tuple(all_outages), tuple(all_shutdowns)

    def _outages_in_logs(
        self, timeline: TermHistory, events: Events, timeout_ms: float
    ) -> tuple[list[Outage], Sequence[Shutdown]]:
        covered = {
            member: Spans(spans)
            for member, spans in self.covered.items()
            if member not in self.removed
        }
        signs = chain(timeline.signs(timeout_ms), self._signs())
        leaderless = list(outages(signs, covered, self._known_size, timeout_ms))
        stopped = shutdowns(events, self._assumed_size, timeout_ms, leaderless)
        return [*leaderless, *as_outages(stopped, timeout_ms)], stopped

    def _outages_in_metrics(
        self, pages: list[Page], timeout_ms: float
    ) -> tuple[list[Outage], Sequence[Shutdown]]:
        series = series_by_member([page for page in pages if page.has_history])
        downs = (
            Downtime(*span, member) for member in series for span in down_periods(series[member])
        )
        # Treat every member as `observed`, so that a shutdown needs a majority to be down.
        stopped = list(
            overlapping_downtimes(
                downs, observed=self._assumed_size, size=self._assumed_size, timeout_ms=timeout_ms
            )
        )
        leaderless = outages_in_history(pages, self._known_size, timeout_ms)
        return [*leaderless, *as_outages(stopped, timeout_ms)], stopped

    def _signs(self) -> Iterator[Sign]:
        """Yield the signs of an outage that are not part of the term history."""
        for log in self.logs:
            yield from (Sign(at_s, member, "lacks") for at_s, member in log.campaigns_s)
            if len(log.own_ids) != 1 or not log.span:
                continue
            (writer,) = log.own_ids
            start_s, end_s = log.span
            if not log.campaigns_s:
                yield from _implied_campaigns(log, start_s)
            if not log.has_info:  # Campaigns are then not logged, so use failed probes of peers.
                failed = [
                    (at_s, peer) for at_s, peer in log.failed_probes if peer not in self.removed
                ]
                yield from probe_signs(writer, failed, self._known_size, end_s)

    def _process_events(self) -> Events:
        """Return the starts, exits and signs of life of each current member that has a log."""
        events: dict[str, list[ProcessEvent]] = {}
        for log in self.logs:
            if log.own_ids:
                for member, event in _events_with_members(log):
                    events.setdefault(member, []).append(event)
        unnamed = [(log.source, log.process.events()) for log in self.logs if not log.own_ids]
        events = add_unnamed_files(events, self.covered, unnamed)
        for page in self.pages:
            if page.member in events and page.taken_s:
                events[page.member].append(ProcessEvent(page.taken_s, "alive"))
        return {
            member: process_events
            for member, process_events in events.items()
            if member not in self.removed
        }

    def _elections(
        self, causes: EtcdCauses, interval_ms: float, current_ms: float
    ) -> tuple[list[tuple[float, float]], tuple[Election, ...]]:
        """Return the timeouts, each with the Unix time from which it applied, and the elections."""
        # If the members' timeouts differ, the member with the shortest timeout campaigns first.
        logged = []
        by_writer = {}
        for at_s, timeout_ms, writer in self.settings.values("election_ms"):
            by_writer[writer] = timeout_ms
            logged.append((at_s, min(by_writer.values())))
        first_s = min((log.span[0] for log in self.logs if log.span), default=0.0)
        timeouts = logged or [(first_s, current_ms)]
        elections = causes.elections(timeouts)
        default_ms = self.settings.assumed_election_ms(interval_ms)
        earliest_since_s, earliest_ms = timeouts[0]
        is_logged_early = bool(logged) and earliest_since_s < first_s + _BEFORE_START_S
        if is_logged_early or earliest_ms == default_ms:
            return timeouts, elections
        # No line shows the timeout at the start of the logs. Try the default, which the cluster
        # probably had before the timeout was changed.
        earlier = [(first_s, default_ms), *logged]
        by_default = causes.elections(earlier)
        explained, _unexplained = needless(elections)
        explained_by_default, _unexplained = needless(by_default)
        if not logged and explained_by_default <= explained:
            return timeouts, elections
        self.notes.append(
            f"The logs do not show the election timeout at their beginning; {default_ms:g} ms is "
            "assumed for that time."
        )
        return earlier, by_default

    def _history(
        self, logged_days: float, heartbeat_ms: float, election_ms: float
    ) -> MetricHistory | None:
        """Return the stalls and elections in the metrics, or None if the logs should be used.

        The metrics replace a leader's log only if they are regular scrapes of a much longer period.
        """
        if logged_days and not self._has_history:
            return None
        default_ms = self.settings.assumed_election_ms(heartbeat_ms)
        history = infer_history(
            self.all_pages, len(self.ids), heartbeat_ms, election_ms, self.removed, default_ms
        )
        if history is None and self._has_history and not logged_days:
            self.lack = self._describe_missing_series()
        if history is None or history.days < COVERAGE_FACTOR * logged_days:
            return None
        self._add_history_notes(history, default_ms)
        return history

    def _add_history_notes(self, history: MetricHistory, default_ms: float) -> None:
        if history.stalls:
            self.notes.append("Stall lengths are estimates; only logs show them exactly.")
        if history.changed_s is not None:
            day = datetime.fromtimestamp(history.changed_s, UTC).date()
            self.notes.append(
                f"All members restarted on {day}, and metrics do not show their election timeout "
                f"before that; {default_ms:g} ms is assumed."
            )
        if history.missing:
            self.notes.append(
                f"The metrics of {history.missing} of {len(self.ids)} members are missing, so "
                "their stalls as leader are unknown."
            )
        if history.silent:
            names = {page.member: page.name for page in self.pages}
            silent = " and ".join(sorted(names.get(id_) or id_ for id_ in history.silent))
            self.notes.append(f"Bring back {silent} first: the metrics have stopped.")

    def _describe_missing_series(self) -> str | None:
        available = {name for page in self.all_pages for name in page.kept}
        available |= {MEMBER for page in self.all_pages if page.has_id}
        missing = [name for name in (MEMBER, LATE, STARTED) if name not in available]
        if not missing:
            return None
        return (
            f"the metrics lack {joined(missing)}, so stalls cannot be counted; let Prometheus keep "
            "these series, or give the members' logs"
        )

    def _missing_file_notes(self, data: ClusterData) -> Iterator[str]:
        """Yield a note for each kind of file that is missing and would improve the result."""
        missing = self.ids - set(self.covered)
        if not data.leader_days:
            yield "Without a log of the leader, its stalls are unknown."
            if latest := [page.kept[LEADERS][-1] for page in self.pages if LEADERS in page.kept]:
                seen = counted(round(max(count for _, count in latest)), "new leader")
                yield f"Since they started, members have seen up to {seen}."
        elif missing and data.stalls_from == "logs":
            unseen = 0 if self.is_size_known else max(0, MEMBERS_MIN - len(self.ids))
            yield (
                f"Logs of {len(missing) + unseen} of {len(self.ids) + unseen} members are missing "
                "or do not name their member."
            )
        if data.stalls_from == "metrics" and not any(
            HAS_LEADER in page.kept for page in self.all_pages
        ):
            yield f"The metrics lack {HAS_LEADER}, so they can hide time without a leader."
        assumed = ["fast disks"] if data.fsyncs is None else []
        if any(None in row for row in data.rtt_ms):
            is_any_known = any(map(any, data.rtt_ms))
            assumed.append("the longest known round trips" if is_any_known else "short round trips")
        if assumed:
            yield f"Without the /metrics pages of all members, {' and '.join(assumed)} are assumed."

    def _members(self) -> tuple[Member, ...]:
        names = {page.member: page.name for page in self.pages if page.member and page.name}
        for log in self.logs:
            names.update(log.names)
        bare_members = (
            Member(id_, names.get(id_), _days(self.covered.get(id_, []))) for id_ in self.ids
        )
        # A hint, such as a host or a file name, labels a member that has no name.
        members = [
            add_hint_and_syncs(member, self.logs, self.pages, self._file_labels)
            for member in bare_members
        ]
        return tuple(sorted(members, key=lambda member: (member.name or "", member.id)))

    def _timeline(self) -> TermHistory:
        leaders = [page.member for page in self.pages if page.leads]
        for log in self.logs:
            if len(log.own_ids) == 1 and log.is_from_leader:
                leaders += log.own_ids
        events = (event for log in self.logs for event in log.raft)
        campaigns = (campaign for log in self.logs for campaign in log.campaigns)
        # The leader is used only if the logs show no term.
        return TermHistory(events, campaigns, leader=leaders[0] if leaders else None)

    def _pauses(self) -> Iterator[Pause]:
        """Yield all pauses. A pause without a member is attributed to the writer of its file."""
        for log in self.logs:
            member = next(iter(log.own_ids)) if len(log.own_ids) == 1 else None
            for pause in log.pauses:
                yield replace(pause, leader=pause.leader or member)

    def _fsyncs(self) -> tuple[Histogram | None, float | None]:
        """Return the disk sync durations of all members, and the syncs per second per member."""
        last_s = max((log.span[1] for log in self.logs if log.span), default=None)
        histograms = []
        count = 0
        seconds = 0.0
        for page in self.pages:
            if (histogram := page.fsyncs.histogram()) is None:
                continue
            histograms.append(histogram)
            until_s = page.taken_s or last_s
            if until_s and last_s and 0 < last_s - until_s < _PAGE_LAG_S:
                until_s = last_s  # Assume that the page was read when the logs were collected.
            if page.started_s and until_s and until_s > page.started_s:
                count += page.fsyncs.total
                seconds += until_s - page.started_s
        if not histograms:
            return self.disk, None
        limits_ms = histograms[-1].limits_ms
        counts = [h.counts for h in histograms if h.limits_ms == limits_ms]
        fsyncs = Histogram(limits_ms, tuple(map(sum, zip(*counts, strict=True))))
        return fsyncs, count / seconds if seconds else None

    @cached_property
    def _handshakes(self) -> Handshakes:
        links = [link for page in self.pages for link in page.probes]
        measured = {
            frozenset((page.member, peer)) for page in self.pages for peer in page.round_trips
        }
        members = {member for link in measured for member in link}
        return infer_handshakes(links, self.pings_ms, math.comb(len(members), 2) - len(measured))

    def _round_trips(self, ids: list[str]) -> tuple[tuple[float | None, ...], ...]:
        """Return the round trips between members, using ping where metrics are missing."""
        trips = self._handshakes.trips
        if self._handshakes.may_have_tls:
            self.notes.append(
                "If the members use TLS, the round trips are upper bounds. For exact values, add "
                "the output of ping, and the metrics of all members."
            )
        links_ms: dict[frozenset[str | None], float] = {}
        for page in self.pages:
            for other in page.round_trips:
                if (probed_ms := page.round_trip_ms(other, self.pings_ms, trips)) is not None:
                    link = frozenset((page.member, other))
                    # Both ends measure the same link. Take the shorter time, because a stall at one
                    # end can only lengthen the measurement.
                    links_ms[link] = min(probed_ms, links_ms.get(link, math.inf))
        ping_ms = max(self.pings_ms, default=None)
        rows = []
        for sender in ids:
            row = (
                0.0 if sender == peer else links_ms.get(frozenset((sender, peer)), ping_ms)
                for peer in ids
            )
            rows.append(tuple(row))
        return tuple(rows)


def _latest_voters(logs: Iterable[EtcdLog]) -> frozenset[str]:
    configurations = (log.voters for log in logs if log.voters)
    _at_s, voters = max(configurations, default=(0.0, frozenset[str]()), key=lambda pair: pair[0])
    return voters


def _mentioned_members(logs: Iterable[EtcdLog], pages: Iterable[Page]) -> set[str]:
    mentioned = {id_ for page in pages for id_ in page.ids}
    for log in logs:
        mentioned |= log.own_ids | log.other_ids | log.all_voters
    return mentioned


def _name_page_owners(pages: Iterable[Page], members: set[str]) -> None:
    for page in pages:
        if not page.member and len(rest := members - page.ids) == 1:
            (page.member,) = rest


def _last_pages(pages: Iterable[Page]) -> list[Page]:
    """Return the last metrics page of each process, sorted by the start time of the process."""
    # A process's count of syncs only grows, so it puts the pages of that process in order.
    in_order = sorted(pages, key=lambda page: page.fsyncs.total)
    last = {(page.member, page.started_s): page for page in in_order}
    return sorted(last.values(), key=lambda page: page.started_s or 0.0)


def _implied_campaigns(log: EtcdLog, start_s: float) -> Iterator[Sign]:
    """Yield signs for the time between losing a leader and finding one.

    Filtering a log for "leader" keeps these two lines, but removes the campaigns between them.
    """
    # A "lost" event names a leader, too. A start between the two lines keeps them from pairing.
    events = [event for event in log.raft if event.leader or event.kind == "started"]
    for lost, found in pairwise(events):
        is_search = lost.kind == "lost" and found.kind in ("elected", "led")
        if is_search and lost.at_s >= start_s:
            # Repeat the sign, because a gap of more than `GAP_S` would end the outage.
            times_s = range(math.ceil(lost.at_s), int(found.at_s), int(GAP_S / 2))
            yield from (Sign(at_s, lost.member, "lacks") for at_s in times_s)


def _events_with_members(log: EtcdLog) -> Iterator[tuple[str, ProcessEvent]]:
    events = log.process.events()
    first_id_by_host = {event.host: event.member for event in reversed(events) if event.member}
    hosts = {event.host for event in events}
    has_one_writer = len(log.own_ids) == 1 and (first_id_by_host or len(hosts) == 1)
    for event in events:
        if has_one_writer:
            yield min(log.own_ids), event
        else:
            yield event.member or first_id_by_host.get(event.host, event.host), event


def _disconnected_peers(logs: Iterable[EtcdLog]) -> set[str]:
    """Return the peers whose connections were closed, and not opened again.

    A member that applies a snapshot closes all its connections, and opens them again at once. If
    two timestamps are equal, the opening therefore counts as the later change.
    """
    changes = sorted(change for log in logs for change in log.connections)
    is_open = {peer: was_opened for _at_s, was_opened, peer in changes}
    return {peer for peer in is_open if not is_open[peer]}


def _unreachable_peers(logs: Sequence[EtcdLog], size: int) -> list[Unreachable]:
    """Return the peers that are unreachable at the end of one member's logs."""
    reports = []
    for log in logs:
        reports += [PeerReport(at_s, peer) for at_s, peer in log.failed_probes]
        reports += [PeerReport(at_s, peer, is_reached=True) for at_s, peer in log.reconnections]
    end_s = Spans(log.span for log in logs if log.span).end_s
    # A gap of over GAP_S between failed probes suggests a recovery, unless lines were skipped.
    gap_s = math.inf if any(log.skips_probes for log in logs) else GAP_S
    return still_unreachable(reports, end_s, size, gap_s)


def _leader_errors(events: Events, timeline: TermHistory) -> tuple[LoggedFailure, ...]:
    leader_crashes = (
        crash for crash in crashes(events) if timeline.leader_at(crash.start_s) == crash.member
    )
    return tuple(
        LoggedFailure(crash.start_s, crash.member, crash.error) for crash in leader_crashes
    )


def _fraction_at_timeout(
    timeouts: Sequence[tuple[float, float]], min_timeout_ms: float, logged: Spans
) -> float:
    """Return the fraction of the logged time with a timeout of at least `min_timeout_ms`."""
    changes_s = [at_s for at_s, _ in timeouts[1:]]
    periods = pairwise([-math.inf, *changes_s, math.inf])
    seconds = sum(
        logged.between(start_s, end_s).seconds
        for (start_s, end_s), (_, timeout_ms) in zip(periods, timeouts, strict=True)
        if timeout_ms >= min_timeout_ms
    )
    return seconds / logged.seconds if logged.seconds else 1.0


def _days(spans: list[tuple[float, float]]) -> float | None:
    return sum(end_s - start_s for start_s, end_s in spans) / DAY_S if spans else None
