"""What a recommendation says."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ..clusters.cluster_data import ClusterData
from ..tuning.places import PROFILES
from ..tuning.recommendation import Option, Recommendation
from .document import Document, Figure, Lines, Report, Strong, Table
from .tuning_words import basis, check, days, finding, often, remarks, time, without_leader, yearly

_LONG = 30


@dataclass
class TuningReport(Report):
    """The report of `raftfast tune`.

    place: where the settings are pasted, a key of `found.text`; None for the usual ones.
    saved: the file that the cluster was saved to, as an argument of a command.
    """

    found: Recommendation
    place: str | None = None
    saved: str | None = None

    def document(self, width: int | None = None) -> Document:
        found, place = self.found, self.place if width else None
        table = _table(found, place, width)
        texts = next(iter(found.text.values())) if place is None else found.text[place]
        lines, headline = texts.splitlines(), Strong(finding(found))
        if width is None:
            parts = [headline, Lines(lines, "sh"), table, *remarks(found), *self.repeat()]
            return Document([parts])
        if place is None and "environment" in found.text and "flags" in found.text:
            lines.append(f"or: {' '.join(found.text['environment'].splitlines())}")
        # YAML for a place is pasted as it is: with two more spaces, it would mean something else.
        settings = Lines(lines, indent=2 if place is None else 0)
        return Document(
            [
                [headline],
                [settings] if found.is_new else [],
                # If nothing explains the elections, there is nothing to compare.
                [table] if found.reason != "unexplained" else [],
                [*remarks(found, place), *check(found, self.saved)],
            ]
        )

    def json(self) -> object:
        found, data = self.found, self.found.data
        return {
            "preset": found.preset,
            "reached": found.reached,
            "text": found.text,
            "recommended": _entry(found.best),
            "present": None if found.present is None else _entry(found.present),
            "others": [*map(_entry, found.others)],
            "notes": [] if data is None else [*basis(found, data), *data.notes],
            "finding": finding(found),
            "observed": None if data is None else _observed(data),
        }

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        rows = self.found.rows()
        return [*rows[0]], [[*row.values()] for row in rows]

    def figure(self) -> Figure:
        from ..plots.trade_off import draw_tuning

        found, data = self.found, self.found.data
        if data is None or found.cluster.logs is None:
            facts = often(found.stalls_per_month, "stall")
        else:
            facts = f"{len(data.members)} members, {len(data.stalls)} stalls in {days(found)}"
        return draw_tuning(found, finding(found), f"{found.preset}: {facts}")

    def files(self) -> Mapping[str, str]:
        return {"Scenario": self.found.cluster.scenario.to_short_toml()}


def _table(found: Recommendation, place: str | None, width: int | None) -> Table:
    """The options, from short to long timeouts."""
    # Most of the time without a leader is the stalls themselves, whatever the timeout.
    shows_outage = found.objective.goal == "availability"
    # Long names leave no place for more.
    needless = "needless elections" if len("".join(found.varied)) < _LONG else "needless"
    header = [*found.varied, "failover", "99 % within", needless]
    # A client has a lease only if the user asked for it.
    shows_leases = found.best.expectation.lost_leases_per_month is not None
    header += [*["no leader"] * shows_outage, *["lost leases"] * shows_leases, ""]
    rows = []
    for option in found.options:
        what = option.expectation
        marks = {
            "now": found.present and found.present.settings,
            "best": found.best.settings,
            **(PROFILES if place == "openshift" else {}),
        }
        cells = [
            *(str(option.settings[name]) for name in found.varied),
            time(what.failover_ms),
            time(what.failover_p99_ms),
            often(what.needless_per_month),
        ]
        if shows_outage:
            cells.append(without_leader(what.outage_ms_per_month))
        if what.lost_leases_per_month is not None:
            cells.append(yearly(what.lost_leases_per_month))
        same = (mark for mark, settings in marks.items() if settings == option.settings)
        rows.append([*cells, ", ".join(same)])
    gap = 2 if len(found.varied) == 1 else 1
    columns = zip(header, *rows, strict=True)
    if width and sum(gap + max(map(len, column)) for column in columns) > width + gap:
        # The marks would get a table of their own. The lines above name the setting.
        header[header.index(needless)] = "needless"
        header[0] = "value" if len(header[0]) >= _LONG else header[0]
    return Table(header, rows, (-1,), gap)


def _entry(option: Option) -> dict[str, Any]:
    return {"settings": dict(option.settings), **vars(option.expectation)}


def _observed(data: ClusterData) -> dict[str, Any]:
    """What the logs, metrics and pings say. None is unknown."""
    present = {"heartbeat-interval": data.heartbeat_ms, "election-timeout": data.election_ms}
    return {
        "days": data.leader_days or data.days,
        "members": [member.name or member.id for member in data.members],
        "settings": present if any(present.values()) else None,
        "stalls": len(data.stalls),
        "stall_ms": [stall.length_ms for stall in data.stalls],
        "elections": dict(Counter(election.cause for election in data.elections)),
        "round_trip_ms": data.rtt_ms,
        "syncs_per_s": data.fsyncs_per_s,
        "notes": data.notes,
    }
