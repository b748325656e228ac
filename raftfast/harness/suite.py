"""The fixed set of faults of `measure --suite`, and the rounds in which they are measured."""

import math
import time
from collections.abc import Mapping
from contextlib import ExitStack
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import median_low
from typing import NamedTuple

import msgspec

from raftfast._util.type_aliases import FilePath, Progress
from raftfast.comparisons.elections import CENSORED
from raftfast.errors import RunError
from raftfast.readers.method import CUTS
from .arguments import build_method, with_network
from .cluster import ServerError
from .session import MeasuredVariants, RowWriter, Session, WorseVariantError
from .system import System
from .times_file import writing
from .verdicts import FaultResult, SuiteResult


class SuiteFault(NamedTuple):
    """The size of a fault's rounds, and its time ranges as multiples of the median failover."""

    size: int
    length: tuple[float, float] | None = None
    latency: tuple[float, float] | None = None


FAULTS = {
    "kill": SuiteFault(48),
    "restart-all": SuiteFault(16),
    "overlap": SuiteFault(24, length=(0.5, 1.5)),
    "restart": SuiteFault(32, length=(0.5, 7), latency=(0.005, 0.06)),
    "isolate": SuiteFault(16, length=(1, 3)),
    "rejoin": SuiteFault(16, length=(2, 4)),
}
"""The faults in the order in which they run. Those that need network namespaces come last."""
SUITE_CLUSTERS = 8

_CALIBRATION_SIZE = 16
_FURTHER_ROUNDS = 3
_SUSPICIOUS = 1.5
"""A fault may get another round if a result exceeds its threshold by this many standard errors."""
_BUDGET_S = 510
_BUDGET_FACTOR = 1.3
"""A further round must be likely to end within this time, or this multiple of the first rounds."""
_LOOKS = len(FAULTS) * (1 + _FURTHER_ROUNDS)
"""The chance of a false alarm is divided among all checks that the suite might make."""
_LEADERLESS_MAX = 8
"""A fault ends after this many elections of the first variant find no leader in `limit_s`."""


@dataclass
class SuiteRun:
    """Fills in `result`, which stays valid throughout. `trials` replaces the rounds' sizes."""

    result: SuiteResult
    systems: Mapping[str, System]
    clusters: int
    trials: int | None = None
    output: FilePath | None = None
    logs: Path | None = None
    progress: Progress | None = None

    def __post_init__(self) -> None:
        self._sizes = {name: self.trials or fault.size for name, fault in FAULTS.items()}
        self._waiting = list(FAULTS)
        self._done = 0
        self._began_s = time.monotonic()
        self._first_rounds_s: dict[str, float] = {}

    def finish(self) -> None:
        """Run a round of each fault, and then further rounds of the faults that look worst."""
        self.result.unit_ms = self._calibrate()
        obstacle = self._network_obstacle()
        faults = self.result.faults = {name: self._planned(name, obstacle) for name in FAULTS}
        self._waiting = [name for name in FAULTS if not (obstacle and name in CUTS)]
        with ExitStack() as files:
            writers = {
                name: files.enter_context(writing(self._path(name), faults[name].variants))
                for name in self._waiting
            }
            for _ in range(len(self._waiting) + _FURTHER_ROUNDS):
                if name := self._next_fault():
                    self._run_round(name, writers[name])

    def _next_fault(self) -> str | None:
        faults = self.result.faults
        if self.result.rules.stops and self.result.breached:
            return None
        if self._waiting:
            return self._waiting.pop(0)
        budget_s = max(_BUDGET_S, _BUDGET_FACTOR * sum(self._first_rounds_s.values()))
        left_s = self._began_s + budget_s - time.monotonic()
        candidates = []
        for name, round_s in self._first_rounds_s.items():
            fault = faults[name]
            if round_s < left_s and (fault.suspicion > _SUSPICIOUS or fault.is_small):
                candidates.append(name)
        return max(candidates, key=lambda name: faults[name].suspicion, default=None)

    def _calibrate(self) -> float:
        """Return the first variant's median failover. These rows are not compared."""
        first = self.result.variants[0]
        size = min(_CALIBRATION_SIZE, self.trials or _CALIBRATION_SIZE)
        session = Session(self.systems, (first,), self.clusters)
        self._collect(session, size, "calibration")
        times_ms = [row.failover_ms or 1.0 for row in session.measured[0].failovers]
        if (unit_ms := median_low(times_ms)) == math.inf:
            problem = (
                f"most failovers of {first.name} produced no leader within {first.limit_s:g} s"
            )
            raise RunError(f"--suite: {problem}; put a working build first, or raise limit_s")
        return _rounded(unit_ms)

    def _network_obstacle(self) -> str:
        """Return why the first variant cannot run in network namespaces, or ""."""
        first = self.result.variants[0]
        method = with_network(msgspec.structs.replace(first.method, fault="start"), 0.1, 0)
        try:
            self._collect(Session(self.systems, (replace(first, method=method),), 1), 1, "network")
        except RunError as error:
            return str(error)
        return ""

    def _scaled_ms(self, bounds: tuple[float, float] | None) -> list[float] | None:
        """Convert a range from median failovers to ms."""
        if bounds is None:
            return None
        return [_rounded(bound * self.result.unit_ms) for bound in bounds]

    def _planned(self, name: str, obstacle: str) -> FaultResult:
        fault = FAULTS[name]
        base_method = self.result.variants[0].method
        lengths_ms = self._scaled_ms(fault.length)
        latency_ms = None if obstacle else self._scaled_ms(fault.latency)
        method = build_method(base_method.servers or 0, name, None, lengths_ms, None)
        method = with_network(method, latency_ms, 0)
        method = msgspec.structs.replace(
            method, looks=_LOOKS, hold_ms=base_method.hold_ms, write_ms=base_method.write_ms
        )
        variants = tuple(replace(variant, method=method) for variant in self.result.variants)
        omission = obstacle if name in CUTS else ""
        if obstacle and fault.latency:
            omission = "the follower returned without latency"
        return FaultResult(variants, self.result.rules, omission=omission)

    def _run_round(self, name: str, record: RowWriter) -> None:
        fault = self.result.faults[name]
        began_s = time.monotonic()
        session = Session(self.systems, fault.variants, self.clusters)
        try:
            self._collect(session, self._sizes[name], name, record)
        except (ServerError, WorseVariantError) as error:
            fault = replace(fault, error=error)
        finally:
            self.result.faults[name] = replace(fault, variants=session.measured)
        self._first_rounds_s.setdefault(name, time.monotonic() - began_s)

    def _collect(
        self, session: Session, size: int, name: str, record: RowWriter = lambda *_: None
    ) -> None:
        before = self._done
        after = len(self.systems) * sum(self._sizes[waiting] for waiting in self._waiting)

        def progress(done: int, total: int) -> None:
            self._done = before + done
            if self.progress is not None:
                self.progress(self._done, before + total + after)

        with session:
            session.start(record, self.logs and self.logs / name)
            session.collect(size, progress, self._is_enough)

    def _is_enough(self, variants: MeasuredVariants) -> bool:
        if variants[0].elections.hits(CENSORED) >= _LEADERLESS_MAX:
            return True
        return len(variants) > 1 and self.result.rules.has_certain_breach(variants)

    def _path(self, name: str) -> Path | None:
        if self.output is None:
            return None
        return (path := Path(self.output)).with_stem(f"{path.stem}-{name}")


def _rounded(ms: float) -> float:
    """Keep two digits, so that a command can state the exact time."""
    return float(f"{ms:.2g}")
