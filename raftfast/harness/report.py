"""The reports of `raftfast measure` on one fault: for one system, and for several variants."""

from collections.abc import Iterator, Sequence
from typing import Any

import numpy as np

from raftfast._util.wording import counted, decimals, duration, joined, percent
from raftfast.comparisons.elections import CENSORED, further_column
from raftfast.comparisons.failovers import Failovers
from raftfast.comparisons.result import Compared
from raftfast.output.reports.compare.elections import INCIDENT_NAMES, FilesReport, defects, row_noun
from raftfast.output.reports.document import (
    Chart,
    Document,
    Figure,
    Item,
    Medium,
    Report,
    Strong,
    Table,
)
from raftfast.output.reports.run import quantile_table, statistic_rows
from raftfast.readers.method import LEADER_CHANGED, RESTARTS
from raftfast.statistics.intervals import PERCENTILES
from raftfast.statistics.summary import histogram
lazy from raftfast.checks.verdict import Verdict
lazy from raftfast.output.plots.elections import draw_measured

_BARS = 10
_LOG_DELAY_MS = 100
"""A leader's line can arrive this long after its first write."""
_FAULTS = {
    "kill": "{} killed",
    "freeze": "{} frozen and restarted",
    "pause": "{} paused",
    "start": "cold start",
    "restart": "follower restarted",
    "overlap": "two leaders killed in a row",
    "restart-all": "all servers restarted with their data",
    "isolate": "leader cut off",
    "cut": "link between the leader and a follower cut",
    "rejoin": "follower cut off",
    "outage": "all links cut",
}


def experiment(measured: Failovers) -> str:
    """Describe the cluster, the fault and the network, as in "3 servers, leader killed"."""
    method = measured.method
    fault = _FAULTS[method.fault].format(method.who)
    if method.for_ms:
        is_exact = method.stall_ms or method.fault in ("outage", *RESTARTS)
        qualifier = "" if is_exact else "at least "
        absence = ", down" if method.fault in ("kill", "freeze", *RESTARTS) else ""
        fault += f"{absence} for {qualifier}{_span([ms / 1000 for ms in method.lengths_ms])} s"
    elif method.stall_ms is not None:
        fault += f" for {_span(method.stall_ms)} ms"
    elif method.fault == "pause":
        fault += " until it is replaced"
    latency = f", latency {_span(method.latency_ms)} ms" if method.latency_ms else ""
    loss = f", {100 * method.loss:g} % loss" if method.loss else ""
    return f"{counted(method.servers or 0, 'server')}, {fault}{latency}{loss}"


def _span(bounds: Sequence[float]) -> str:
    return " to ".join(dict.fromkeys(f"{bound:g}" for bound in bounds))


def caveats(measured: Failovers) -> Iterator[str]:
    """Yield the caveats about how the times were measured."""
    if measured.probe_ms is not None:
        yield (
            f"A probe looked for leaders every {measured.probe_ms:g} ms, so the times are too long "
            "by about half of that, plus the time that the probe takes."
        )
    yield from _write_caveats(measured)
    if measured.method.fault in ("start", "overlap", "restart-all"):
        yield "The times include the start of the servers' processes."
    if measured.method.is_timed_from_repair:
        yield "The times are measured from the repair."
        if measured.elections.hits(CENSORED):
            yield "If a slow reconnection may explain the missing leaders, raise limit_s."
    name = measured.name
    rows = measured.failovers
    if short_lived := sum(row.failover_ms not in (None, row.election_ms) for row in rows):
        yield (
            f"In {counted(short_lived, row_noun(measured.method))} of {name}, the first new "
            f"leader lasted less than {measured.method.hold_ms:g} ms. election_ms ends at that "
            "leader, and "
            "failover_ms at the first leader that lasted."
        )
    if (followed := measured.elections.columns.get("followed_ms")) and followed.size < len(rows):
        yield (
            f"followed_ms of {name} covers only the {followed.size:,} of {len(rows):,} rows in "
            "which all survivors matched `follows`."
        )
    if rivals := next((row.rivals for row in rows if row.rivals), None):
        yield (
            f"Two servers of {name} claimed the leadership, and neither matched `follows`, so the "
            f"cluster was restarted ({'; '.join(rivals)})."
        )
    if unplanned := sum(row.unplanned for row in rows):
        yield f"In total, {name} had {counted(unplanned, 'unplanned election')}."


def _write_caveats(measured: Failovers) -> Iterator[str]:
    if not (write_ms := measured.method.write_ms):
        return
    if measured.method.stall_ms is not None:
        yield "`write` was not run, because the leader may survive this fault."
    elif "committed_ms" not in measured.elections.columns:
        yield f"{measured.name} has no `write`, so its writes were not timed."
    else:
        yield (
            f"committed_ms has a resolution of {write_ms:g} ms, the interval between the attempts "
            "on each server (probe_ms). It includes the time that `write` itself takes."
        )
        if lagged := sum(row.writes_lagged for row in measured.failovers):
            yield (
                f"In {counted(lagged, row_noun(measured.method))} of {measured.name}, the machine "
                "was too busy to keep that interval, so committed_ms is coarser."
            )
        early = (measured["committed_ms"] + _LOG_DELAY_MS < measured.election_ms).sum()
        if early and measured.probe_ms is None:
            yield (
                f"In {counted(early, row_noun(measured.method))} of {measured.name}, `write` "
                "succeeded before there was a new leader. Check that it waits for the commit."
            )


class FailoversReport(Report):
    """The report for one system. `is_partial` is true if the measurement was interrupted."""

    def __init__(self, measured: Failovers, is_partial: bool = False) -> None:
        self.measured = measured
        self.is_partial = is_partial
        self.summary = measured.summary()
        self.are_stalls = measured.method.stall_ms is not None
        self.noun = row_noun(measured.method)
        self.elections = measured.elections
        self.main = "failover_ms" if self.elections.has_distinct("failover_ms") else "election_ms"

    def document(self, medium: Medium = Medium.MARKUP) -> Document:
        sections = self._stalls() if self.are_stalls else self._times(medium)
        notes = list(caveats(self.measured))
        return Document(
            [[Strong(self._headline())], *sections, notes, self.repeat(medium)], [self._about()]
        )

    def json(self) -> object:
        return {**self.summary, "interrupted": True} if self.is_partial else self.summary

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        header, rows = statistic_rows(self.summary, ("trials", "censored"))
        for part in self.summary.get("by_stall_ms", ()):
            name = f"{part['from_ms']:g}..{part['to_ms']:g} ms"
            rows.append([LEADER_CHANGED, name, part["value"], *(part["ci95"] or (None, None))])
        return header, rows

    def figure(self) -> Figure:
        sides = {self.measured.name: self.measured.elections}
        return draw_measured(sides, self._headline(), self._about(), made="Measured")

    def _about(self) -> str:
        measured = self.measured
        return f"{measured.system}: {experiment(measured)}; {counted(len(measured), self.noun)}"

    def _headline(self) -> str:
        size = len(self.measured)
        censored = self.summary["censored"]
        entry = self.summary["metrics"][self.main]
        rows = counted(size, self.noun)
        texts = [f"Interrupted after {rows}."] if self.is_partial else []
        if censored:
            texts.append(
                f"{censored:,} of {rows} had no leader within {duration(self.measured.limit_s)}."
            )
        for metric, name in INCIDENT_NAMES.items():
            if further_column(metric) in self.elections.columns and self.elections.hits(metric):
                texts.append(f"{self.elections.hits(metric):,} of {rows} had {name}.")
        if self.are_stalls:
            changes = entry["count"] + censored
            fraction, interval = percent(self.summary["rates"][LEADER_CHANGED], least=0)
            texts.append(
                f"{changes:,} of {rows} caused a leader change: {fraction} (95 % interval: "
                f"{interval})."
            )
        elif entry["p50"] is not None and size == 1:
            texts.append(f"The only {self.noun} took {entry['p50']:.0f} ms.")
        elif entry["p50"] is not None:
            places = decimals([entry["ci95"]["p50"]], least=0)
            slowest_ms = self.elections.sample_of(self.main).observed.exact.values[-1]
            slowest = (
                "the slowest with a leader" if entry["max"] is None else f"the slowest of {size:,}"
            )
            texts.append(
                f"The median {self.noun} takes {entry['p50']:.{places}f} ms, and {slowest} took "
                f"{slowest_ms:.{places}f} ms."
            )
        if (write_ms := self.summary["metrics"].get("committed_ms", {}).get("p50")) is not None:
            median = "a median of " if size > 1 else ""
            texts.append(f"The first write succeeded after {median}{write_ms:.0f} ms.")
        return " ".join(texts)

    def _times(self, medium: Medium) -> list[list[Item]]:
        times_ms = self.elections.sample_of(self.main).by_trial
        metrics = self.summary["metrics"]
        shown = (self.main, "election_ms", "followed_ms", "committed_ms")
        entries = {column: metrics[column] for column in shown if column in metrics}
        # A percentile is shown only if at least one row is expected beyond it.
        names = [
            name
            for name, level in PERCENTILES.items()
            if len(times_ms) * min(level, 1 - level) >= 0.999
        ]
        sections = [quantile_table(entries, medium, ("mean", *names))]
        edges, counts = histogram(times_ms[np.isfinite(times_ms)], _BARS)
        if (counts > 0).sum() > 1:
            title = f"{self.main} of {counted(int(counts.sum()), 'election')}"
            sections.append([Chart(title, edges.tolist(), [counts.tolist()])])
        return sections

    def _stalls(self) -> list[list[Item]]:
        if self.measured.method.for_ms and not self.measured.method.for_range_ms:
            return []
        rows = [
            [
                _span((part["from_ms"], part["to_ms"])),
                f"{part[LEADER_CHANGED]:,} of {part['stalls']:,}",
                *percent(part, least=0),
            ]
            for part in self.summary["by_stall_ms"]
        ]
        return [[Table(["stall (ms)", "leader changed", "fraction", "95 % interval"], rows)]]


class VariantsReport(FilesReport):
    """The report of `raftfast measure` for several variants."""

    each = "of each variant"

    def __init__(
        self,
        compared: Compared,
        variants: Sequence[Failovers],
        is_partial: bool,
        verdict: Verdict | None = None,
    ) -> None:
        super().__init__(compared)
        self.variants = variants
        self.is_partial = is_partial
        self.verdict = verdict

    def _gate(self) -> list[Item]:
        if self.verdict is None:
            return []
        if not (breaches := self.verdict.breaches):
            outcome = "passed" if self.verdict.passed else "is incomplete"
            caveat_clause = f", but {joined(self.verdict.caveats)}" if self.verdict.caveats else ""
            finding = f"no variant is clearly worse than {self.first.path}{caveat_clause}"
            return [Strong(f"The check {outcome}: {finding}.")]
        problems = joined(defects(breaches) or ["elections take longer"])
        has_names = len(self.others) > 1
        if has_names:
            lines = [f"- {breach.scenario}: {breach}" for breach in breaches]
        else:
            lines = [f"- {breach}" for breach in breaches]
        return [Strong(f"The check failed: {problems}."), *lines]

    def json(self) -> dict[str, Any]:
        extra_fields: dict[str, Any] = {"interrupted": True} if self.is_partial else {}
        if self.verdict is not None:
            extra_fields |= {
                "passed": self.verdict.passed,
                "breaches": [str(breach) for breach in self.verdict.breaches],
            }
        return {
            **super().json(),
            "variants": [variant.summary() for variant in self.variants],
            **extra_fields,
        }

    def _sizes(self) -> str:
        systems = " and ".join(dict.fromkeys(variant.system for variant in self.variants))
        return f"{systems}: {experiment(self.variants[0])}; {super()._sizes()}"

    def _notes(self) -> Iterator[str]:
        yield from super()._notes()
        yield from dict.fromkeys(text for variant in self.variants for text in caveats(variant))
        if self.is_partial:
            yield "The measurement was interrupted."
