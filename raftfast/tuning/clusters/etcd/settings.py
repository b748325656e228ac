"""Infers the timeouts, the pre-vote and the preset of an etcd cluster from its logs."""

import re
from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass
from typing import Any

from raftfast.scenarios import preset
from raftfast.scenarios.scenario import Scenario
from raftfast.tuning.clusters.cluster_data import HEARTBEATS_ASSUMED, HEARTBEATS_MIN
from .log import EtcdLog

_ETCD = "etcd-3.5"


@dataclass
class EtcdSettings:
    """The settings that a cluster's logs show. Each assumption is added to `notes`.

    See `EtcdSummary` for `current_settings` and `system`.
    """

    logs: Sequence[EtcdLog]
    removed: Set[str]
    current_settings: Mapping[str, float]
    system: str | None
    notes: list[str]

    def __post_init__(self) -> None:
        defaults = Scenario.preset(self.system or _ETCD).timeouts
        self.default_heartbeat_ms = defaults.heartbeat_ms
        self.default_election_ms = defaults.election_ms[0]

    def values(self, name: str) -> list[tuple[float, Any, str]]:
        """Return the time, the value and the writer of each line that shows a setting."""
        return sorted(
            (at_s, value, " ".join(sorted(log.own_ids)))
            for log in self.logs
            if not (log.own_ids and log.own_ids <= self.removed)
            for at_s, value in log.settings.get(name, ())
        )

    def latest(self, name: str) -> dict[str, tuple[float, Any]]:
        return {writer: (at_s, value) for at_s, value, writer in self.values(name)}

    def logged(self, name: str, what: str = "") -> Any:
        """Return the latest logged value of a setting, and note if members disagree on `what`."""
        if not (latest := self.latest(name).values()):
            return None
        value = max(latest)[1]
        others = sorted({other for _, other in latest} - {value})
        if what and others:
            shown = " and ".join(_show(other) for other in others)
            self.notes.append(f"Members differ in {what}: {_show(value)} is assumed, not {shown}.")
        return value

    def timeouts_ms(self) -> tuple[float | None, float | None]:
        heartbeat_ms = self.current_settings.get("heartbeat-interval")
        heartbeat_ms = heartbeat_ms or self.logged("heartbeat_ms", "heartbeat interval (ms)")
        election_ms = self.current_settings.get("election-timeout")
        election_ms = election_ms or self.logged("election_ms", "election timeout (ms)")
        # etcd rejects a timeout below five heartbeat intervals, so one of the two values must be
        # outdated. Treat the timeout as unknown.
        if election_ms and election_ms < HEARTBEATS_MIN * (heartbeat_ms or 0.0):
            election_ms = None
        return heartbeat_ms, election_ms

    def assumed_election_ms(self, heartbeat_ms: float) -> float:
        is_default = heartbeat_ms == self.default_heartbeat_ms
        return self.default_election_ms if is_default else HEARTBEATS_ASSUMED * heartbeat_ms

    def pre_vote(self, version: str | None) -> bool | None:
        """Return whether the members ask for pre-votes, and note what was inferred or assumed."""
        if (logged := self.logged("pre_vote", "pre-vote")) is not None:
            return bool(logged)
        campaigns = [campaign for log in self.logs for campaign in log.campaigns]
        if any(campaign.kind == "pre-vote" for campaign in campaigns):
            return True
        # Ignore campaigns after a leadership transfer, because they always skip the pre-vote.
        transfers = {
            event.term + 1 for log in self.logs for event in log.raft if event.kind == "transfer"
        }
        if version is not None:
            return None if self.system else version_numbers(version) >= (3, 5)
        if any(log.has_old_format for log in self.logs):
            self.notes.append("The logs have the format of etcd 3.4 or older, without pre-votes.")
            return False
        if any(
            campaign.kind == "vote" and campaign.term not in transfers for campaign in campaigns
        ):
            self.notes.append("Members campaigned without pre-votes, as in etcd 3.4.")
            return False
        if self.system is None:
            self.notes.append("No log shows a member starting, so etcd 3.5 is assumed.")
        return None


def version_numbers(version: str) -> tuple[int, ...]:
    return tuple(map(int, re.findall(r"\d{1,9}", version)))


def etcd_preset(version: str | None, pre_vote: bool | None) -> str:
    """Return the preset for an etcd version. Every cluster without pre-vote gets "etcd-3.4"."""
    if pre_vote is False:
        return "etcd-3.4"
    minor = version_numbers(version or "")[:2]
    name = f"etcd-{'.'.join(map(str, minor))}"
    return name if minor > (3, 5) and name in preset.names() else _ETCD


def _show(value: float | bool | str) -> str:
    return str(value).lower() if isinstance(value, bool | str) else f"{value:g}"
