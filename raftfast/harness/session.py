"""Runs the clusters of all variants side by side, and collects their rows."""

import itertools
import re
import threading
import time
from collections.abc import Callable, Mapping
from contextlib import closing, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

from raftfast._secrets import without_secrets
from raftfast._util.interrupts import POLL_S, Background
from raftfast._util.type_aliases import Progress
from raftfast.comparisons.failovers import Failover, Failovers
from raftfast.errors import RunError
from raftfast.readers.method import Method
from .cluster import RealCluster, ServerError
from .faults import Injector
from .processes import ProcessGroups, StoppedError
from .server import command_environment, last_lines
from .system import System

_FURTHER_ROWS = 4
"""After another variant breaks down, each cluster of the first variant runs this many more rows, to
show whether it breaks down too."""
_JUDGED_ROWS_PER_S = 200
"""This limits how often rows are checked, because a check holds the GIL and delays log lines."""

MeasuredVariants = tuple[Failovers, ...]
RowWriter = Callable[[int, Failover], None]


class WorseVariantError(RunError):
    """The error for a variant whose servers broke down while the first variant kept working."""

    def __init__(self, name: str, cause: ServerError, *, shares_file: bool = False) -> None:
        # The advice to check the system file is wrong if that file works for the first variant.
        problem = cause.problem if shares_file else str(cause)
        super().__init__(f"{name} broke down: {problem}")
        self.name = name
        self.cause = cause
        self.__notes__ = getattr(cause, "__notes__", [])


def unmeasured_variants(systems: Mapping[str, System], method: Method) -> MeasuredVariants:
    """Return the variants without rows. Raises InputError if a system is not installed."""
    variants = []
    for name, system in systems.items():
        title = f"{system.name} {_version(system)}" if system.version else system.name
        probe_ms = system.probe_ms if system.probe else None
        variants.append(
            Failovers(
                name=name,
                system=without_secrets(title.strip()),
                method=method,
                limit_s=system.limit_s,
                probe_ms=probe_ms,
            )
        )
    return (*variants,)


def _version(system: System) -> str:
    def any_value(name: str) -> object:
        return processes.folder if name == "dir" else 1

    with closing(ProcessGroups()) as processes:
        words = system.arguments("version", any_value)
        environment = command_environment(system, any_value)
        succeeded, output = processes.run(words, processes.folder, environment, system.limit_s)
    if not succeeded:
        error = system.missing("version", "the command failed")
        error.add_note("\n".join(last_lines("its output", output)))
        raise error
    match = re.search(r"\d+(?:\.\d+)+[\w.+-]*", output)
    return match[0] if match else output.strip().partition("\n")[0][:40]


class Session:
    """A context manager that adds rows to some variants. No server is left when it exits."""

    def __init__(
        self, systems: Mapping[str, System], variants: MeasuredVariants, clusters: int
    ) -> None:
        self._rows: list[list[list[Failover]]] = [[[] for _ in range(clusters)] for _ in variants]
        self._systems = [systems[variant.name] for variant in variants]
        self._variants = variants
        self._clusters = clusters
        self._changed = threading.Condition()
        self._threads: list[Background[None]] = []
        self._breakdown: WorseVariantError | None = None
        self._size = 0
        # Running in lockstep would hide the effect of a different `settle_s`.
        self._is_lockstep = len({system.settle_s for system in self._systems}) == 1

    def __enter__(self) -> Session:
        self._processes = ProcessGroups()
        return self

    def __exit__(self, *_: object) -> None:
        self._processes.close()
        for thread in self._threads:
            thread.join()
        self._processes.close()  # A thread may have made a folder in the meantime.

    @property
    def measured(self) -> MeasuredVariants:
        """The variants with all their rows so far."""
        variants = []
        with self._changed:
            for variant, clusters in zip(self._variants, self._rows, strict=True):
                added = sorted(itertools.chain(*clusters), key=lambda row: row.at_s)
                variants.append(replace(variant, failovers=(*variant.failovers, *added)))
        return tuple(variants)

    def start(self, record: RowWriter, logs: Path | None) -> None:
        """Start the clusters. `record` gets the index of the variant and each row as it arrives."""
        if logs is not None:
            logs.mkdir(parents=True, exist_ok=True)
        for index, variant in itertools.product(range(self._clusters), range(len(self._systems))):
            thread = Background(partial(self._run, variant, index, record, logs))
            thread.start()
            self._threads.append(thread)

    def collect(
        self,
        size: int,
        progress: Progress | None,
        is_enough: Callable[[MeasuredVariants], bool] | None = None,
    ) -> bool:
        """Wait until each variant has `size` new rows. Return False if fewer were enough.

        Raises the first error of a cluster.
        """
        total = size * len(self._systems)
        judged = 0
        next_s = 0.0
        self._size = size
        while True:
            with self._changed:
                self._changed.notify_all()
                self._changed.wait(POLL_S)
                counts = [sum(map(len, clusters)) for clusters in self._rows]
            for thread in self._threads:
                if thread.error is not None:
                    raise thread.error
            if self._breakdown and counts[0] >= self._size:
                raise self._breakdown
            done = sum(counts)
            if progress is not None:
                progress(done, total)
            if done == total:
                return True
            is_due = all(counts) and done > judged and time.monotonic() >= next_s
            if is_enough and is_due and not self._breakdown:
                if is_enough(self.measured):
                    return False
                judged = done
                next_s = time.monotonic() + done / _JUDGED_ROWS_PER_S

    def _run(self, variant: int, index: int, record: RowWriter, logs: Path | None) -> None:
        is_compared = len(self._systems) > 1
        method = self._variants[0].method
        name = f"variant{variant + 1}-cluster{index + 1}" if is_compared else f"cluster{index + 1}"
        cluster = RealCluster(
            system=self._systems[variant],
            method=method,
            processes=self._processes,
            name=name,
            logs=logs,
        )
        injector = Injector(cluster)
        rows = self._rows[variant][index]
        try:
            with suppress(StoppedError):
                for number in itertools.count(len(self._variants[0]) + index, self._clusters):
                    self._await_turn(variant, index)
                    # A single variant has no seed, so that its files can be pooled.
                    row = injector.trial(number if is_compared else None)
                    row = row._replace(cluster=index + 1)
                    with self._changed:
                        record(variant, row)
                        rows.append(row)
                        self._changed.notify_all()
        except ServerError as error:
            if not variant:
                raise
            shares_file = cluster.system.source == self._systems[0].source
            worse = WorseVariantError(self._variants[variant].name, error, shares_file=shares_file)
            with self._changed:
                self._breakdown = self._breakdown or worse
                self._is_lockstep = False
                self._size = min(self._size, (len(rows) + _FURTHER_ROWS) * self._clusters)
        finally:
            cluster.close()

    def _await_turn(self, variant: int, index: int) -> None:
        """Wait until a cluster may begin its next row.

        Each cluster contributes a fixed number of rows, because the first rows to arrive would
        favour short failovers. It also runs in lockstep with its counterparts in the other
        variants, so that a change in the machine's load affects equally many rows of each variant.
        """
        done = len(self._rows[variant][index])
        with self._changed:
            while self._must_wait(index, done):
                if self._processes.is_closed:
                    raise StoppedError
                self._changed.wait(POLL_S)

    def _must_wait(self, index: int, done: int) -> bool:
        """Return whether a cluster with `done` rows has enough, or is ahead of another variant."""
        if done * self._clusters + index >= self._size:
            return True
        return self._is_lockstep and any(len(clusters[index]) < done for clusters in self._rows)
