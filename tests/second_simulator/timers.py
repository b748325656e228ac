"""The timers of the reference model: policies, delays, backoff and polling."""

from __future__ import annotations

import bisect
import math
from collections.abc import Callable

from .cluster import FOLLOWER, NS, Expiry, Server, pair
from .network import DELIVERY, TIMER
from .server_queue import World

FREE = ("poll", "poll-own-draw")


class Timers(World):
    """Every server's timers."""

    # -- clocks ----------------------------------------------------------------------------------

    def is_ago(self, server: Server, since: int, ms: float) -> bool:
        """Whether `ms` have passed since `since`, by the server's clock."""
        if self.model.tick:
            lowest = -(-round(ms * NS) // self.model.tick)
            return server.ticks_before(self.now) - server.ticks_before(since) >= lowest
        return self.now - since >= round(ms * NS * server.factor)

    def after(self, server: Server, ms: float, do: Callable[[Server], None]) -> None:
        """Call `do` after a time by the server's clock, in which its ticks do not stop."""
        at = self.now + round(ms * NS * server.factor)
        if self.model.tick:
            ticks = -(-round(ms * NS) // self.model.tick)
            at = server.time_of_tick(server.ticks_before(self.now) + ticks)
        self.at(at, DELIVERY, do, server)

    def residual(self, low: float, high: float) -> tuple[float, float]:
        """The length of the polling interval at a random moment, and the rest of it."""
        # The probability to be in an interval is proportional to its length.
        length = math.sqrt(low * low + self.rng.random() * (high * high - low * low))
        return length, self.rng.random() * length

    def draw_looks(self) -> None:
        low, high = (ms * NS for ms in pair(self.model.timeouts["poll_ms"]))
        if not high:
            return
        aligned = self.model.timeouts["tick_phase"] == "aligned"
        boots = self.model.start["kind"] == "cold-start" and low < high

        def first() -> int:
            return round(self.rng.uniform(low, high) if boots else self.residual(low, high)[1])

        shared = first()
        for server in self.servers.values():
            server.looks = [shared if aligned else first()]

    def noticed(self, server: Server, at: int) -> int:
        """When the server first checks its timers at `at` or later."""
        if not server.looks:
            return at
        low, high = pair(self.model.timeouts["poll_ms"])
        while server.looks[-1] < at:
            server.looks.append(server.looks[-1] + round(self.rng.uniform(low, high) * NS))
        return server.looks[bisect.bisect_left(server.looks, at)]

    # -- timers of every kind --------------------------------------------------------------------

    def set_timer(self, server: Server, kind: str, deadline: int) -> None:
        server.counts[kind] += 1
        self.at(deadline, TIMER, self.expire, server, Expiry(kind, server.counts[kind]))

    def set_tick_timer(self, server: Server, kind: str, ticks: int) -> None:
        """Let a timer expire with the given number of ticks from now.

        Messages are handled before timers of the same time. So a tick at this moment counts if a
        message started the timer, but not if an expired timer did.
        """
        done = server.ticks_before(self.now + 1 if self.expired else self.now)
        server.counts[kind] += 1
        server.due[kind] = server.counts[kind], done + ticks
        self.await_tick(server, kind)

    def await_tick(self, server: Server, kind: str) -> None:
        """Look again when the timer expires, if the server's ticks do not stop before."""
        count, tick = server.due[kind]
        if count == server.counts[kind] and server.stopped_at is None:
            time = max(self.now, server.time_of_tick(tick))
            self.at(time, TIMER, self.reach_tick, server, kind, count)

    def reach_tick(self, server: Server, kind: str, count: int) -> None:
        if server.due.get(kind, (0, 0))[0] != count or server.stopped_at is not None:
            return
        if self.now < server.time_of_tick(server.due[kind][1]):
            # Its ticks had stopped for a while.
            return
        del server.due[kind]
        self.expire(server, Expiry(kind, count))

    def stop_ticks(self, server: Server, why: str) -> None:
        if self.model.tick:
            server.stop_ticks(self.now, why)

    def resume_ticks(self, server: Server, why: str) -> None:
        if server.resume_ticks(self.now, why):
            for kind in sorted(server.due):
                self.await_tick(server, kind)

    def expire(self, server: Server, expiry: Expiry) -> None:
        if expiry.count == server.counts[expiry.kind]:
            self.arrive(server, expiry)

    def restart_heartbeat(self, server: Server) -> None:
        if self.model.tick:
            self.set_tick_timer(server, "heartbeat", self.model.heartbeat_ticks)
            return
        due = self.now + round(self.model.heartbeat * server.factor)
        self.set_timer(server, "heartbeat", self.noticed(server, due))

    def restart_repoll(self, server: Server) -> None:
        ms = self.model.protocol["repoll_ms"]
        if ms:
            self.set_timer(server, "repoll", self.now + round(ms * NS * server.factor))

    # -- the election timer ----------------------------------------------------------------------

    def boot_timer(self, server: Server, is_cold_start: bool = False) -> None:
        """Start the timer of a server that boots; a free-running one is in its stationary state."""
        of = self.model.timeouts
        server.contact = server.heard = self.now
        if of["first_ms"] is not None:
            server.draw = self.draw_from(server, *pair(of["first_ms"]))
            # Long ago, so that a jitter window is over and does not keep this draw.
            server.drawn_at = -self.model.end
        else:
            self.draw(server, candidate=False)
            # A random part of a jitter window is over.
            window = round((server.ranges.high - server.ranges.low) * NS)
            server.drawn_at -= int(self.rng.random() * window)
        skipped_ms = of["fast_forward_ms"]
        is_quick = is_cold_start and "quick-start" in self.model.protocol["quirks"]
        if is_quick and self.model.tcp and len(self.servers) >= 3:
            skipped_ms = pair(of["election_ms"])[0] - 2 * of["tick_ms"]
        self.run_timer(server, self.counted(server, skipped_ms))

    def join_timer(self, server: Server) -> None:
        """Start the timer of a follower that has been running and now hears its leader."""
        server.contact = server.heard = self.now
        kind = self.model.timeouts["timer"]
        if kind in FREE:
            self.start_stationary(server)
            return
        self.draw(server, candidate=False)
        if kind == "jitter":
            # The jitter was drawn at one of the heartbeats of the last window.
            window = (server.ranges.high - server.ranges.low) * NS
            beats = math.ceil(window / self.model.heartbeat)
            server.drawn_at -= self.rng.randrange(beats) * self.model.heartbeat
        self.run_timer(server, 0)

    def start_stationary(self, server: Server) -> None:
        """Start a free-running timer in its stationary state."""
        low, high = (ms * NS * server.factor for ms in server.ranges.follower)
        length, left = self.residual(low, high)
        server.draw = round(length)
        self.set_timer(server, "election", self.noticed(server, self.now + round(left)))

    def restart_timer(self, server: Server, fresh: bool, candidate: bool = False) -> None:
        """Start the election timer now; `fresh` says that even `keep` draws anew here."""
        kind = self.model.timeouts["timer"]
        if kind in FREE and not fresh and not candidate:
            return
        fresh = fresh or (server.new_role and not candidate and kind != "jitter")
        if kind == "jitter" and (candidate or not fresh):
            fresh = self.is_jitter_over(server, candidate)
        if fresh or kind not in ("keep", "jitter") or server.draw is None:
            server.new_role = False
            self.draw(server, candidate)
        server.restarted = True
        self.run_timer(server, 0)

    def postpone_timer(self, server: Server, until: int) -> None:
        if server.contact == self.now:
            server.contact = until
        if server.restarted:
            # Start the timer as if it were `until`.
            now, expired, self.now, self.expired = self.now, self.expired, until, False
            self.run_timer(server, 0)
            self.now, self.expired = now, expired

    def is_jitter_over(self, server: Server, candidate: bool) -> bool:
        """Whether to draw a new jitter: its window is over, or candidates have their own range."""
        apart = server.ranges.apart or self.model.timeouts["backoff"] != "none"
        if apart and (candidate or server.draws_as_candidate):
            return True
        return self.is_ago(server, server.drawn_at, server.ranges.high - server.ranges.low)

    def run_timer(self, server: Server, ahead: int) -> None:
        """Start the timer with its current timeout, of which `ahead` has already passed."""
        assert server.draw is not None
        if self.model.tick:
            self.set_tick_timer(server, "election", max(1, server.draw - ahead))
            return
        due = self.now + max(0, server.draw - ahead)
        self.set_timer(server, "election", self.noticed(server, due))

    def draw(self, server: Server, candidate: bool) -> None:
        """Draw a new timeout."""
        ranges = server.ranges
        low, high = ranges.candidate if candidate else ranges.follower
        server.drawn_at = self.now
        server.draws_as_candidate = candidate
        if self.model.timeouts["timer"] == "boot":
            whose = "candidate" if candidate and ranges.apart else "follower"
            if whose not in server.boot:
                server.boot[whose] = self.draw_from(server, low, high)
            server.draw = server.boot[whose]
        else:
            server.draw = self.draw_from(server, low, high)
        if candidate:
            server.draw = self.with_backoff(server, server.draw)

    def counted(self, server: Server, ms: float) -> int:
        """A time by the server's clock in the unit of its timeouts: ns, or whole ticks."""
        if self.model.tick:
            return round(ms * NS) // self.model.tick
        return round(ms * NS * server.factor)

    def draw_from(self, server: Server, low: float, high: float) -> int:
        model = self.model
        later = server.rank * self.counted(server, model.timeouts["rank_ms"])
        if model.timeouts["formula"]:
            ns = round(self.by_formula(server, low, high) * NS)
            return (-(-ns // model.tick) if model.tick else round(ns * server.factor)) + later
        if model.tick:
            return self.rng.choice(model.ticks(low, high)) + later
        return round(self.rng.uniform(low, high) * NS * server.factor) + later

    def by_formula(self, server: Server, low: float, high: float) -> float:
        """The timeout in ms, as Python evaluates it. A formula sees the range without the scale."""
        model, of, u = self.model, self.model.timeouts, self.rng.random()
        uniform = low + (high - low) * u
        if model.tick:
            ticks = model.ticks(low, high)
            uniform = ticks[int(u * len(ticks))] * model.tick / NS
        times = {"low_ms": low, "high_ms": high, "uniform_ms": uniform}
        names = {
            "sqrt": math.sqrt,
            "log": math.log,
            "exp": math.exp,
            "u": u,
            "now_ms": self.now / NS,
            "server": server.id,
            "nodes": model.n,
            "priority": model.priorities[server.id],
            "campaigning": server.draws_as_candidate,
            "lost": server.lost,
            "term": server.term,
            **{name: ms / of["scale"] for name, ms in times.items()},
            **{k: x[server.id] if isinstance(x, list) else x for k, x in of["parameters"].items()},
        }
        return eval(of["formula"], names) * of["scale"]

    def is_overdue(self, server: Server) -> bool:
        """Whether the server may campaign. A free-running timer can expire too early."""
        kind = self.model.timeouts["timer"]
        if kind not in FREE or server.role != FOLLOWER:
            return True
        if kind == "poll":
            return self.is_ago(server, server.contact, server.ranges.low)
        return self.now - server.contact >= (server.draw or 0)

    # -- lost elections --------------------------------------------------------------------------

    def with_backoff(self, server: Server, draw: int) -> int:
        """The timeout of a candidate, extended for each election it lost."""
        of = self.model.timeouts
        longest = self.counted(server, of["backoff_max_ms"])
        if of["backoff"] in ("rejections", "failures"):
            return min(int(draw * of["backoff_factor"] ** server.lost), max(draw, longest))
        if of["backoff"] == "lost-elections":
            return min(
                draw + server.lost * self.counted(server, of["backoff_ms"]), max(draw, longest)
            )
        return draw

    def back_off(self, server: Server) -> None:
        """Wait before the next campaign, as Kafka did in 2024."""
        of = self.model.timeouts
        times = self.rng.randint(0, 2 ** min(21, server.lost) - 1)
        wait_ms = min(of["backoff_ms"] * times, of["backoff_max_ms"])
        server.backing_off = True
        self.set_timer(server, "election", self.now + round(wait_ms * NS * server.factor))

    def may_campaign(self, server: Server) -> bool:
        """Whether its priority lets the server campaign now. If not, lower its target."""
        rule = self.model.protocol["priority"]
        if rule not in ("decay", "decay-fixed", "decay-skip"):
            return True
        if self.model.priorities[server.id] >= server.target:
            return True
        if rule == "decay-skip" and not server.skipped:
            server.skipped = True
        elif rule == "decay":
            server.target = server.target * (self.model.n - 1) / self.model.n
        else:
            server.target -= max(10, server.target / 5)
            server.skipped = False
            return rule == "decay-skip" and self.model.priorities[server.id] >= server.target
        return False

    def forget_losses(self, server: Server) -> None:
        """Reset the backoff: the server won, or follows a leader."""
        server.lost = 0
        server.backing_off = False
