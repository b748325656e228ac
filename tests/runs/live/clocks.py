"""A simulated clock for `live`, a scenario, and functions that read its output."""

import re
from dataclasses import dataclass, field
from typing import Any

from raftfast.runs.live.cluster import live
from raftfast.scenarios.scenario import Scenario

LINE = re.compile(r"^\d\d:\d\d:\d\d\.\d{3}  (cluster|server \d+): \S")
VOTE = re.compile(r"server (\d+): votes for server (\d+), term (\d+)$")
FOLLOWS = re.compile(r"server (\d+): follows leader (\d+), term (\d+)$")
ELECTED = re.compile(
    r"server (\d+): elected with (\d+) of (\d+) votes in term (\d+), (\d+) ms after"
)


def quick(*overrides: str) -> Scenario:
    """Return a scenario of three servers with short timeouts."""
    tables = {
        "cluster": {"nodes": 3},
        "timeouts": {"election_ms": [60, 120], "heartbeat_ms": 20},
        "network": {"latency_ms": {"uniform": [0.2, 1.0]}},
    }
    return Scenario.from_dict(tables, overrides=overrides)


@dataclass
class Clock:
    """A clock that only `sleep` advances; it can raise KeyboardInterrupt."""

    now_ns: int = 5_000_000_000
    naps: list[float] = field(default_factory=list)
    interrupt_after_s: float = 1e12
    slept_s: float = 0.0

    def monotonic_ns(self) -> int:
        return self.now_ns

    def time(self) -> float:
        return self.now_ns / 1e9

    def sleep(self, seconds: float) -> None:
        assert seconds > 0
        self.naps.append(seconds)
        self.now_ns += round(seconds * 1e9)
        self.slept_s += seconds
        if self.slept_s > self.interrupt_after_s:
            raise KeyboardInterrupt


def run(
    scenario: Scenario,
    engine: str | None,
    duration_s: float | None = None,
    kill_leader_every_s: float | None = None,
    seed: int = 1,
) -> tuple[dict[str, Any], list[str]]:
    """Return the result of `live`, and the lines that it wrote."""
    lines: list[str] = []
    result = live(scenario, duration_s, kill_leader_every_s, lines.append, seed=seed, engine=engine)
    assert all(LINE.match(line) for line in lines)
    return result, lines


def found(pattern: re.Pattern[str], lines: list[str]) -> list[tuple[int, ...]]:
    hits = (pattern.search(line) for line in lines)
    return [tuple(map(int, hit.groups())) for hit in hits if hit]


def at_ms(line: str) -> int:
    """The time of a line, in ms since midnight."""
    hours, minutes, seconds = line.partition("  ")[0].split(":")
    return round((int(hours) * 60 + int(minutes)) * 60_000 + float(seconds) * 1000)


def when(lines: list[str], fragment: str) -> list[int]:
    return [at_ms(line) for line in lines if fragment in line]


def said(lines: list[str], fragment: str) -> int:
    return sum(fragment in line for line in lines)
