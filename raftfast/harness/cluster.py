"""One cluster of real servers: its start, the faults, and the time until a new leader."""

from __future__ import annotations

import queue
import random
import shutil
import signal
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from statistics import median

from ..comparisons.failovers import Failover
from ..errors import RunError
from .processes import Ports, ProcessGroups, StoppedError, send
from .server import RealServer, Sighting, environment_of, last_lines, own_time_s
from .system import System

_POLL_S = 0.1
_AT_ONCE_S = 0.02
"""Two real elections do not end this close together."""
_SETTLINGS_MAX = 20


class RealCluster:
    """The servers of one system, numbered from 1. All methods must be called by one thread.

    The methods raise RunError if the servers do not behave as the system file says, and
    StoppedError once `processes` has been closed. `logs` is a folder in which to keep the logs.
    """

    def __init__(
        self,
        system: System,
        size: int,
        processes: ProcessGroups,
        name: str,
        logs: Path | None = None,
    ) -> None:
        self.system = system
        self.numbers = range(1, size + 1)
        self.ports = Ports()
        self.servers: dict[int, RealServer] = {}
        self.leader: int | None = None
        self.elected_s = 0.0
        """When the current leader was elected, on the monotonic clock."""
        self._processes, self._name, self._logs = processes, name, logs
        self._random = random.Random()
        self._sightings: queue.SimpleQueue[Sighting] = queue.SimpleQueue()
        self._joined: set[int] = set()
        self._claims: dict[int, Sighting] = {}
        """The servers that have matched `leads` since the last fault."""
        self._deposed: set[int] = set()
        """The former leaders that have not matched `follows` since."""
        self._changes = self._planned = 0
        self._repeats_leads = bool(system.probe)
        self._is_new = self._is_stalling = False
        self._removed: tuple[int, str] | None = None
        self._failovers_s: list[float] = []

    def crash(self, fault: str) -> Failover:
        """Wait until the cluster is calm, remove its leader, and wait for the next leader."""
        return self._remove_leader(fault, self._settle())

    def stall(self, stall_ms: tuple[float, float]) -> Failover:
        """Pause the leader for a random time, and see whether that costs it the leadership."""
        if not self._failovers_s and (row := self.crash("pause")).new_leader is None:
            return row._replace(stall_ms=1000 * self.system.limit_s, leader_changed=True)
        row = self._settle()
        old, changes = self.servers[row.old_leader or 0], self._changes
        self._is_stalling = True
        send(old.process, signal.SIGSTOP)
        began_s = time.monotonic()
        self.sleep(self._random.uniform(*stall_ms) / 1000)
        send(old.process, signal.SIGCONT)
        row = row._replace(stall_ms=1000 * (time.monotonic() - began_s), leader_changed=True)
        # An election that began in the last moment of the stall may need a second round.
        self.wait(lambda: self._changes != changes, 2 * median(self._failovers_s))
        self._is_stalling = False
        if self._changes != changes:
            self._planned += 1
            if self.leader != old.number and old.number in self._deposed:
                self._joined.discard(old.number)
            return self._completed(row, began_s)
        # Many systems draw new timeouts only in a new term. Without one, followers with long
        # timeouts would outlast one stall after another, and the rows would not be independent.
        if self._remove_leader("pause", row).new_leader is None:
            return row
        return row._replace(election_ms=None, new_leader=old.number, leader_changed=False)

    def cold_start(self) -> Failover:
        """Start all servers at once with empty folders, and wait for the first leader."""
        at_s = time.time()
        began_s = self._start_anew(stagger_s=0.0)
        row = Failover(float("inf"), at_s=at_s)
        if self._failovers_s and not self.wait(lambda: self.leader, self.system.limit_s):
            return row
        self._await_leader()
        row = self._completed(row, began_s)
        if not self._failovers_s:
            self._await_followers()  # This shows whether followers match `leads`, too.
        self._failovers_s.append(self.elected_s - began_s)
        return row

    def restore(self) -> None:
        """Start the cluster, or bring back its last leader, and wait until all have joined."""
        removed, self._removed = self._removed, None
        if not self.servers:
            # Servers that start together would also tick together.
            self._start_anew(stagger_s=self._spread_s() / 2)
        elif removed is not None and removed[1] == "pause":
            send(self.servers[removed[0]].process, signal.SIGCONT)
        elif removed is not None:
            self.kill(removed[0])
            self.sleep(self._random.uniform(0, min(1.0, self._spread_s())))
            self.start(removed[0])
        self._await_leader()
        self._await_followers()

    def start(self, number: int) -> None:
        """Start a server with the data that it already has."""
        log = self._logs and self._logs / f"{self._name}-server{number}.log"
        self._joined.discard(number)
        self._deposed.discard(number)
        self.servers[number] = RealServer(
            number, self.system, self._processes, self._folder(number),
            partial(self._value, number), self._sightings.put, log,
        )  # fmt: skip

    def kill(self, number: int) -> None:
        self.servers.pop(number).kill()

    def close(self) -> None:
        """End all servers."""
        for number in [*self.servers]:
            self.kill(number)
        self.ports.clear()
        self.leader = self._removed = None

    def wait(self, is_done: Callable[[], object], limit_s: float) -> bool:
        """Follow the servers until `is_done()` or for `limit_s`, and return whether it is done."""
        end_s = time.monotonic() + limit_s
        while not is_done():
            left_s = end_s - time.monotonic()
            try:
                sighting = self._sightings.get(timeout=min(_POLL_S, max(0.0, left_s)))
            except queue.Empty:
                sighting = None
            if self._processes.is_closed:
                raise StoppedError
            if sighting is not None:
                self._note(sighting)
            if left_s <= 0 and (sighting is None or sighting.at_s > end_s):
                return bool(is_done())
        return True

    def sleep(self, seconds: float) -> None:
        """Follow the servers for some time."""
        self.wait(lambda: False, seconds)

    def _remove_leader(self, fault: str, row: Failover) -> Failover:
        assert self.leader is not None
        old = self.leader
        self._claims.clear()
        self._joined.discard(old)
        self._removed = old, fault
        began_s = time.monotonic()
        send(self.servers[old].process, signal.SIGKILL if fault == "kill" else signal.SIGSTOP)
        if not self.wait(lambda: self.leader != old, self.system.limit_s):
            self.close()
            return row
        self._planned += 1
        self._failovers_s.append(self.elected_s - began_s)
        return self._completed(row, began_s)

    def _completed(self, row: Failover, began_s: float) -> Failover:
        election_ms = round(1000 * max(0.0, self.elected_s - began_s), 2)
        return row._replace(election_ms=election_ms, new_leader=self.leader)

    def _settle(self) -> Failover:
        """Wait for a random time in which the leader does not change, and begin a row."""
        self.restore()
        for _ in range(_SETTLINGS_MAX):
            settled_s = self.system.settle_s[0] + self._random.uniform(0, self._spread_s())
            changes = self._changes
            if not self.wait(lambda: self._changes != changes, settled_s):  # noqa: B023
                break
        else:
            problem = "the leader keeps changing without a fault; check that no follower matches it"
            raise self._error("leads", problem, self.leader)
        rivals = [x for x in self._claims.values() if x.server.number in self._deposed]
        if any(abs(rival.at_s - self.elected_s) < _AT_ONCE_S for rival in rivals):
            raise self._followers_lead()
        unplanned, self._planned = self._changes - self._planned, self._changes
        assert self.leader is not None
        return Failover(float("inf"), self.leader, None, settled_s, unplanned, time.time())

    def _spread_s(self) -> float:
        """Return the width of the random wait before a fault.

        A server joins when a heartbeat arrives, so a wait that varies by less than the heartbeat
        interval would put every fault at the same phase. The interval is unknown, but it is shorter
        than a failover.
        """
        low_s, high_s = self.system.settle_s
        usual_s = median(self._failovers_s or [0.0])
        return high_s - low_s if high_s - low_s >= usual_s / 5 else usual_s

    def _start_anew(self, stagger_s: float) -> float:
        """Start all servers with empty folders, and return when the first one was started."""
        self.close()
        shutil.rmtree(self._processes.folder / self._name, ignore_errors=True)
        for number in self.numbers:
            self._prepare(number)
        self._claims.clear()
        self._is_new, self._changes, self._planned = True, 0, 1
        began_s = time.monotonic()
        for number in self.numbers:
            self.start(number)
            self.sleep(self._random.uniform(0, min(0.5, stagger_s)))
        if self.system.after_start:
            self._run("after_start", 1, retry_s=self.system.limit_s)
        return began_s

    def _prepare(self, number: int) -> None:
        if self._processes.is_closed:
            raise StoppedError
        self._folder(number).mkdir(parents=True)
        for name, text in self.system.files.items():
            path = self._folder(number) / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(self.system.fill(text, partial(self._value, number)), encoding="utf-8")
            path.chmod(0o700 if text.startswith("#!") else 0o600)
        if self.system.setup:
            self._run("setup", number)

    def _run(self, key: str, number: int, retry_s: float = 0.0) -> None:
        """Run a command. It is tried again for `retry_s`, as the servers may not listen yet."""
        value_of, end_s = partial(self._value, number), time.monotonic() + retry_s
        words, environment = self.system.words(key, value_of), environment_of(self.system, value_of)
        folder, limit_s = self._folder(number), self.system.limit_s
        while not (result := self._processes.run(words, folder, environment, limit_s))[0]:
            self.sleep(_POLL_S)
            if time.monotonic() > end_s:
                error = self._error(key, "the command failed")
                error.add_note("\n".join(last_lines("its output", result[1])))
                raise error

    def _await_leader(self) -> None:
        if not self.wait(lambda: self.leader, self.system.limit_s):
            problem = f"no server matched it within {self.system.limit_s:g} s"
            raise self._error("leads", f"{problem}; check it, and `command` and `limit_s`", 1)

    def _await_followers(self) -> None:
        def late() -> list[int]:
            return [number for number in self.numbers if number not in self._joined]

        if not self.wait(lambda: not late(), self.system.limit_s / 2):
            # A NATS server that starts during an election often never reports the leader.
            for number in late():
                self.kill(number)
                self.start(number)
        if not self.wait(lambda: not late(), self.system.limit_s):
            problem = f"server {late()[0]} did not match it within {self.system.limit_s:g} s"
            raise self._error("follows", f"{problem}; check it and `limit_s`", late()[0])
        if self._is_new and len(self._claims) == len(self.numbers):
            raise self._followers_lead()
        self._is_new = False

    def _note(self, sighting: Sighting) -> None:
        number = sighting.server.number
        is_removed = self._removed is not None and self._removed[0] == number
        if self.servers.get(number) is not sighting.server or is_removed:
            return
        if sighting.kind == "ended":
            raise self._ended(number)
        if sighting.kind == "follows":
            self._deposed.discard(number)
        elif number in self._deposed and self._repeats_leads and not self._is_new:
            return  # A former leader that was paused still believes that it leads.
        elif number != self.leader or (self._is_stalling and not self._repeats_leads):
            self._elect(sighting)
        else:
            self._repeats_leads = True
        self._joined.add(number)

    def _elect(self, sighting: Sighting) -> None:
        number, at_s = sighting.server.number, sighting.at_s
        if self.system.time:
            try:
                at_s = own_time_s(self.system.time, sighting)
            except ValueError as error:
                problem = f"{error}; correct it, or remove it to use the arrival of the line"
                raise self._error("time", problem, number) from None
        self._deposed = (self._deposed | {self.leader or number}) - {number}
        self._claims[number] = sighting._replace(at_s=at_s)
        self.leader, self.elected_s = number, at_s
        self._changes += 1

    def _ended(self, number: int) -> RunError:
        words = self.system.words("command", partial(self._value, number))[1:]
        beside = [x for x in words if x not in self.system.files and x[:1] != "/"]
        beside = [x for x in beside if len(x) < 200 and (self.system.here / x).is_file()]
        remedy = "it must stay in the foreground"
        if beside:
            remedy = f"each server runs in a folder of its own, so write {{here}}/{beside[0]}"
        return self._error("command", f"server {number} ended; {remedy}", number)

    def _followers_lead(self) -> RunError:
        problem = "several servers match it at once; it must not match what a follower prints"
        error = self._error("leads", problem)
        for number, claim in sorted(self._claims.items()):
            if claim.line:
                error.add_note(f"  server {number}: {claim.line[:200]}")
        return error

    def _error(self, key: str, problem: str, number: int | None = None) -> RunError:
        error = RunError(f"{self.system.source}: {key}: {problem}")
        if number in self.servers:
            error.add_note("\n".join(self.servers[number].evidence()))
        return error

    def _folder(self, number: int) -> Path:
        return self._processes.folder / self._name / str(number)

    def _value(self, number: int, name: str) -> object:
        if name in ("peers", "others"):
            listed = (x for x in self.numbers if name == "peers" or x != number)
            peers = (self.system.fill(self.system.peer, partial(self._value, x)) for x in listed)
            return self.system.separator.join(peers)
        own = {"id": number, "dir": self._folder(number), "servers": len(self.numbers)}
        return own[name] if name in own else self.ports[number, name]
