"""Runs the clusters of all variants side by side, and collects their rows."""

from __future__ import annotations

import re
import threading
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path

from .._util.interrupts import POLL_S, Background
from ..comparisons.failovers import Failover
from ..errors import RunError
from ..readers.method import Method
from .cluster import RealCluster, ServerError
from .faults import Injector
from .processes import ProcessGroups, StoppedError
from .server import environment_of, last_lines
from .system import System


class WorseVariantError(RunError):
    """The error for a variant whose servers broke down in a row that the first variant finished."""


class Session:
    """A context manager for one measurement. No process of a system is left when it exits.

    Attributes:
        rows: For each system, the rows of each of its clusters.
    """

    def __init__(self, systems: Mapping[str, System], clusters: int) -> None:
        self.rows: list[list[list[Failover]]] = [[[] for _ in range(clusters)] for _ in systems]
        self._names, self._systems, self._clusters = [*systems], [*systems.values()], clusters
        self._changed = threading.Condition()
        self._threads: list[Background[None]] = []
        self._size = 0
        # Waiting for each other would hide the effect of a different `settle_s`.
        self._is_in_step = len({system.settle_s for system in self._systems}) == 1

    def __enter__(self) -> Session:
        self._processes = ProcessGroups()
        return self

    def __exit__(self, *_: object) -> None:
        self._processes.close()
        for thread in self._threads:
            thread.join()
        self._processes.close()  # A thread may have made a folder in the meantime.

    def version(self, system: System) -> str:
        """Return the version of a system, or "". Raises InputError if it is not installed."""
        if not system.version:
            return ""

        def any_value(name: str) -> object:
            return self._processes.folder if name == "dir" else 1

        words, environment = system.words("version", any_value), environment_of(system, any_value)
        folder = self._processes.folder
        succeeded, output = self._processes.run(words, folder, environment, system.limit_s)
        if not succeeded:
            error = system.missing("version", "the command failed")
            error.add_note("\n".join(last_lines("its output", output)))
            raise error
        match = re.search(r"\d+(?:\.\d+)+[\w.+-]*", output)
        return match[0] if match else output.strip().partition("\n")[0][:40]

    def start(
        self, method: Method, record: Callable[[int, Failover], None], logs: Path | None
    ) -> None:
        """Start the clusters. `record` gets the index of the system and each row as it arrives."""

        def run(variant: int, index: int) -> None:
            name = f"cluster{index + 1}"
            if len(self._systems) > 1:
                name = f"variant{variant + 1}-{name}"
            cluster = RealCluster(self._systems[variant], method, self._processes, name, logs)
            injector = Injector(cluster)
            try:
                with suppress(StoppedError):
                    while True:
                        self._await_turn(variant, index)
                        row = injector.trial()._replace(cluster=index + 1)
                        with self._changed:
                            record(variant, row)
                            self.rows[variant][index].append(row)
                            self._changed.notify_all()
            except ServerError as error:
                if variant and cluster.faults:
                    raise self._worse(variant, index, error) from None
                raise
            finally:
                cluster.close()

        for variant in range(len(self._systems)):
            for index in range(self._clusters):
                thread = Background(lambda v=variant, i=index: run(v, i))  # type: ignore[misc]
                thread.start()
                self._threads.append(thread)

    def collect(self, size: int, progress: Callable[[int, int], None] | None) -> None:
        """Wait until each system has `size` rows. Raises the first error of a cluster."""
        total = size * len(self._systems)
        self._size = size
        while True:
            with self._changed:
                self._changed.notify_all()
                self._changed.wait(POLL_S)
                done = sum(len(rows) for clusters in self.rows for rows in clusters)
            for thread in self._threads:
                if thread.error is not None:
                    raise thread.error
            if progress is not None:
                progress(done, total)
            if done == total:
                return

    def _worse(self, variant: int, index: int, cause: ServerError) -> WorseVariantError:
        """Wait for the same row of the first variant, whose own error would take precedence."""
        done = len(self.rows[variant][index])
        with self._changed:
            while len(self.rows[0][index]) <= done and not self._processes.is_closed:
                self._changed.wait(POLL_S)
        error = WorseVariantError(f"{self._names[variant]} broke down: {cause}")
        error.__notes__ = getattr(cause, "__notes__", [])
        return error

    def _await_turn(self, variant: int, index: int) -> None:
        """Wait until a cluster may begin its next row.

        Each cluster contributes a fixed share, because the first rows to arrive would favour short
        failovers. It also keeps in step with its counterparts in the other variants, so that a
        change in the machine's load affects equally many rows of each variant.
        """
        done = len(self.rows[variant][index])
        partners = [clusters[index] for clusters in self.rows] if self._is_in_step else []
        with self._changed:
            while done * self._clusters + index >= self._size or any(
                len(rows) < done for rows in partners
            ):
                if self._processes.is_closed:
                    raise StoppedError
                self._changed.wait(POLL_S)
