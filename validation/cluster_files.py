"""Writes the logs and metrics of a synthetic etcd cluster, whose true history is known."""

import json
from collections import defaultdict
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime
from pathlib import Path
from typing import Literal

import numpy as np

IDS = ("a1a1a1a1a1a1a1a1", "b2b2b2b2b2b2b2b2", "c3c3c3c3c3c3c3c3")
DAY_S = 86_400
START_S = 1_772_400_000
MEMBERS = range(len(IDS))
SYNC_LIMITS_S = 0.001 * 2.0 ** np.arange(14)
_LATE = "leader failed to send out heartbeat on time; took too long, leader is overloaded likely"
_LOST = "lost TCP streaming connection with remote peer"
_NO_QUORUM = "stepped down to follower since quorum is not active"
_WARNINGS = (_LATE, _LOST, _NO_QUORUM, "slow fdatasync", "took too long")
_SCRAPE_S = 3600

Form = Literal["json", "text", "k3s", "rke2", "pd"]
"""The logs of etcd 3.5, of etcd 3.4, or of a program that embeds etcd."""


class History:
    """What happens to three members. Times are seconds since the start, and must not decrease."""

    def __init__(self, heartbeat_ms: int = 100, timeout_ms: int = 1000) -> None:
        self.heartbeat_ms, self.timeout_ms = heartbeat_ms, timeout_ms
        self.leader, self.term = 0, 2
        self._lines: list[tuple[int, float, str, dict[str, str]]] = []
        self._counts: defaultdict[tuple[int, str], list[float]] = defaultdict(list)
        """The times at which a counter of a member has grown by one."""
        self._syncs: defaultdict[int, list[tuple[float, float]]] = defaultdict(list)
        self._leaders = [(0.0, 0)]
        self._starts_s = [-1.0]
        self._restarts_s: defaultdict[int, list[float]] = defaultdict(list)

    def _log(self, member: int, at_s: float, message: str, **fields: str) -> None:
        self._lines.append((member, at_s, message, fields))

    def start(self, at_s: float, timeout_ms: int | None = None, version: str = "3.5.16") -> None:
        """Start or restart all members, which then elect the same leader again."""
        self.timeout_ms = timeout_ms or self.timeout_ms
        self._starts_s.append(at_s)
        for member, id_ in enumerate(IDS):
            settings = {"heartbeat-interval": f"{self.heartbeat_ms}ms"}
            settings |= {"election-timeout": f"{self.timeout_ms}ms", "etcd-version": version}
            self._log(member, at_s, "starting an etcd server", name=f"m{member}", **settings)
            state = f"[peers: [{','.join(IDS)}], term: {self.term}, commit: 9, applied: 9]"
            self._log(member, at_s, f"newRaft {id_} {state}")
        self.elect(at_s + 1, self.leader, has_pre_vote=version >= "3.5")

    def shut_down(self, at_s: float) -> None:
        """Stop all members, as an operator does."""
        for member in MEMBERS:
            self._log(member, at_s, "received signal; shutting down")

    def elect(
        self, at_s: float, leader: int, *, has_pre_vote: bool = True, absent: int | None = None
    ) -> None:
        """Let a member win the next term."""
        if has_pre_vote:
            self._log(leader, at_s, f"{IDS[leader]} became pre-candidate at term {self.term}")
        old, self.leader, self.term = self.leader, leader, self.term + 1
        self._log(leader, at_s, f"{IDS[leader]} became candidate at term {self.term}")
        self._log(leader, at_s, f"{IDS[leader]} became leader at term {self.term}")
        change = f"changed leader from {IDS[old]} to" if old != leader else "elected leader"
        for member, id_ in enumerate(IDS):
            if member == absent:
                continue
            self._log(member, at_s, f"raft.node: {id_} {change} {IDS[leader]} at term {self.term}")
            self._counts[member, "leader_changes_seen"].append(at_s)
        self._leaders.append((at_s, leader))

    def transfer(self, at_s: float, leader: int) -> None:
        """Hand the leadership to another member, as an operator does."""
        message = f"[term {self.term}] starts to transfer leadership to {IDS[leader]}"
        self._log(self.leader, at_s, f"{IDS[self.leader]} {message}")
        self.elect(at_s + 0.01, leader, has_pre_vote=False)

    def crash(self, at_s: float, down_s: float = 20) -> None:
        """Let the leader die and come back."""
        old, term = self.leader, self.term
        for other in {*MEMBERS} - {old}:
            self._log(other, at_s, _LOST, **{"remote-peer-id": IDS[old]})
        self.elect(at_s + 1.3 * self.timeout_ms / 1000, (old + 1) % len(IDS), absent=old)
        self.restart(at_s + down_s, old, term)

    def restart(self, at_s: float, member: int, term: int | None = None, **fields: str) -> None:
        """Let one member start again, and find the leader."""
        id_ = IDS[member]
        self._restarts_s[member].append(at_s)
        self._log(member, at_s, "starting an etcd server", name=f"m{member}", **fields)
        state = f"[peers: [{','.join(IDS)}], term: {term or self.term}, commit: 9, applied: 9]"
        self._log(member, at_s, f"newRaft {id_} {state}")
        found = f"raft.node: {id_} elected leader {IDS[self.leader]} at term {self.term}"
        self._log(member, at_s + 0.1, found)
        self._counts[member, "leader_changes_seen"].append(at_s + 0.1)

    def cut_off(self, at_s: float) -> None:
        """Let the network separate the leader from the others for a while."""
        self._log(self.leader, at_s + 1.9, f"{IDS[self.leader]} {_NO_QUORUM}")
        self.elect(at_s + 1.4, (self.leader + 1) % len(IDS))

    def slow_sync(self, at_s: float, member: int, length_ms: float) -> None:
        """Let a write that begins now take long."""
        self._syncs[member].append((at_s, length_ms / 1000))
        if length_ms > 1000:
            self._log(member, at_s + length_ms / 1000, "slow fdatasync", took=f"{length_ms:.1f}ms")

    def stall(
        self, at_s: float, length_ms: float, luck: float = 0.3, *, has_pre_vote: bool = True
    ) -> None:
        """Let the leader's disk hang. The first follower times out after 1 + `luck` timeouts."""
        old, gap_ms = self.leader, length_ms + self.heartbeat_ms / 2
        self.slow_sync(at_s, old, length_ms)
        if gap_ms > (patience_ms := (1 + luck) * self.timeout_ms):
            new = (old + 1) % len(IDS)
            self.elect(at_s + patience_ms / 1000, new, has_pre_vote=has_pre_vote)
        if (exceeded_ms := gap_ms - 2 * self.heartbeat_ms) > 0:
            fields = {"heartbeat-interval": f"{self.heartbeat_ms}ms"}
            fields |= {"exceeded-duration": f"{exceeded_ms:.3f}ms"}
            for other in {*MEMBERS} - {old}:
                self._log(old, at_s + length_ms / 1000, _LATE, to=IDS[other], **fields)
                self._counts[old, "heartbeat_send_failures"].append(at_s)

    def lose_leader(self, at_s: float, member: int) -> None:
        """Let one follower lose its leader, and find the same one again."""
        for after_s, what in ((0, "lost leader"), (2, "elected leader")):
            message = f"raft.node: {IDS[member]} {what} {IDS[self.leader]} at term {self.term}"
            self._log(member, at_s + after_s, message)
        self._counts[member, "leader_changes_seen"].append(at_s)

    def campaign(self, at_s: float, member: int, for_s: float) -> None:
        """Let a member lose its leader, and ask for pre-votes in vain."""
        id_, term = IDS[member], f"at term {self.term}"
        self._log(member, at_s, f"raft.node: {id_} lost leader {IDS[self.leader]} {term}")
        for after_s in np.linspace(0, for_s, 2 + int(for_s / 10)):
            self._log(member, at_s + after_s, f"{id_} became pre-candidate {term}")
        self._counts[member, "leaderless"] += [at_s, at_s + for_s + 1]

    def rejoin(self, at_s: float, member: int) -> None:
        """Let a follower without pre-vote campaign alone, and then depose the leader."""
        for after_s in range(3):
            self.term += 1
            self._log(member, at_s + after_s, f"{IDS[member]} became candidate at term {self.term}")
        other = min({*MEMBERS} - {member, self.leader})
        self.elect(at_s + 5, other, has_pre_vote=False)

    def write_logs(
        self, folder: Path, days: float, form: Form = "json", *, has_info: bool = True
    ) -> list[str]:
        """Write a log for each member, which begins at 0 and ends after some days."""
        paths, usual = [], "compact tree index" if has_info else "apply request took too long"
        for member in MEMBERS:
            first_and_last = [(at_s, usual, {}) for at_s in (0.0, days * DAY_S)]
            member_lines = [line[1:] for line in self._lines if line[0] == member]
            member_lines = [
                line for line in member_lines if has_info or line[1].endswith(_WARNINGS)
            ]
            lines = sorted([*first_and_last, *member_lines], key=lambda line: line[0])
            path = folder / f"m{member}.log"
            path.write_text("".join(_line(form, f"m{member}", *line) for line in lines))
            paths.append(str(path))
        return paths

    def _metrics(
        self, member: int, at_s: np.ndarray, sync_ms: float
    ) -> Iterator[tuple[str, dict[str, str], np.ndarray]]:
        """Yield the name, the labels and the values at some times of each series of a member."""
        starts_s = np.sort([*self._starts_s, *self._restarts_s[member]])
        since_s = starts_s[np.searchsorted(starts_s, at_s) - 1]

        def counted(times_s: list[float]) -> np.ndarray:
            return np.searchsorted(times_s, at_s) - np.searchsorted(times_s, since_s)

        changes_s, leaders = map(np.array, zip(*self._leaders, strict=True))
        leads = leaders[np.searchsorted(changes_s, at_s) - 1] == member
        yield "etcd_server_id", {"server_id": IDS[member]}, np.ones_like(at_s)
        yield "etcd_server_is_leader", {}, leads
        turns = np.searchsorted(self._counts[member, "leaderless"], at_s)
        yield "etcd_server_has_leader", {}, turns % 2 == 0
        yield "process_start_time_seconds", {}, START_S + since_s
        yield "go_memstats_last_gc_time_seconds", {}, START_S + at_s
        for name in ("heartbeat_send_failures", "leader_changes_seen"):
            yield f"etcd_server_{name}_total", {}, counted(self._counts[member, name])
        for limit_s in (*SYNC_LIMITS_S, np.inf):
            usual = np.round(10 * (at_s - since_s)) * (1000 * limit_s >= sync_ms)
            slow = counted([when_s for when_s, s in self._syncs[member] if s <= limit_s])
            labels = {"le": f"{limit_s:g}".replace("inf", "+Inf")}
            yield "etcd_disk_wal_fsync_duration_seconds_bucket", labels, usual + slow
        for other in {*MEMBERS} - {member}:
            for limit in ("0.0004", "0.0008", "+Inf"):
                labels = {"To": IDS[other], "le": limit}
                probes = np.round((at_s - since_s) / 30) * (limit != "0.0004")
                yield "etcd_network_peer_round_trip_time_seconds_bucket", labels, probes

    def write_pages(
        self, folder: Path, days: float, syncs_ms: tuple[float, ...] = (2, 2, 2)
    ) -> list[str]:
        """Write each member's /metrics page after some days; `syncs_ms` are their usual writes."""
        paths = []
        for member in MEMBERS:
            lines = []
            series = self._metrics(member, np.array([days * DAY_S]), syncs_ms[member])
            for name, labels, (value,) in series:
                inside = ",".join(f'{key}="{text}"' for key, text in labels.items())
                lines.append(f"{name}{f'{{{inside}}}' if inside else ''} {value:.0f}\n")
            path = folder / f"m{member}.txt"
            path.write_text("".join(lines))
            paths.append(str(path))
        return paths

    def write_prometheus(self, folder: Path, days: float) -> list[str]:
        """Write Prometheus's response to a query for the whole period."""
        at_s = np.arange(_SCRAPE_S, days * DAY_S, _SCRAPE_S)
        times = (START_S + at_s).astype(int).tolist()
        result = [
            {
                "metric": {"__name__": name, "instance": f"m{member}", **labels},
                "values": [*zip(times, map(str, values.astype(int).tolist()), strict=True)],
            }
            for member in MEMBERS
            for name, labels, values in self._metrics(member, at_s, 2)
        ]
        response = {"status": "success", "data": {"resultType": "matrix", "result": result}}
        (path := folder / "prometheus.json").write_text(json.dumps(response))
        return [str(path)]


def _line(form: Form, host: str, at_s: float, message: str, fields: Mapping[str, str]) -> str:
    at = datetime.fromtimestamp(START_S + at_s, UTC)
    if form == "pd":
        rest = "".join(f" [{name}={value}]" for name, value in fields.items())
        return f'[{at:%Y/%m/%d %H:%M:%S.%f} +00:00] [INFO] [raft.go:1] ["{message}"]{rest}\n'
    if form == "text":
        if message == _LATE:
            late = f"{fields['heartbeat-interval']} timeout for {fields['exceeded-duration']}"
            message = f"failed to send out heartbeat on time (exceeded the {late})"
        elif "took" in fields:
            message = f"sync duration of {fields['took']}, expected less than 1s"
        return f"{at:%Y-%m-%d %H:%M:%S.%f} I | etcdserver: {message}\n"
    level = "warn" if message.endswith(_WARNINGS) else "info"
    entry = {"level": level, "ts": at.isoformat(), "caller": "etcdserver/raft.go:1"}
    line = json.dumps({**entry, "msg": message, **fields}, separators=(",", ":"))
    return f"{line}\n" if form == "json" else f"{at:%b %d %H:%M:%S} {host} {form}[9]: {line}\n"


def write_ping(folder: Path, round_trip_ms: float) -> str:
    """Write what ping prints."""
    reply = f"64 bytes from 10.0.0.2: icmp_seq={{}} ttl=64 time={round_trip_ms:g} ms\n"
    path = folder / "ping.txt"
    path.write_text("PING b (10.0.0.2) 56(84) bytes\n" + "".join(map(reply.format, range(1, 6))))
    return str(path)
