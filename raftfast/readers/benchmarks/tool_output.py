"""The contents of a benchmark tool's output file, before a metric is chosen."""

import re
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from raftfast._util.units import TIMES_MS
from raftfast.readers.run_summary import ROUNDS_MAX
from raftfast.readers.tables.cells import is_rate, unit_words
from raftfast.readers.text_files import TextFile

Records = Sequence[Mapping[str, Any]]

TOOL_STATISTICS = {
    "min": "min",
    "p25": "q1",
    "p50": "median",
    "p75": "q3",
    "mean": "mean",
    "sd": "stddev",
}
"""The name of each statistic in pytest-benchmark and Google Benchmark."""

_TIME_UNITS = {name for name, unit_ms in TIMES_MS.items() if unit_ms <= 1e3}


@dataclass
class Rounds:
    """The values of one metric of a benchmark.

    Attributes:
        unit_ms: The length of the metric's unit, or None if the metric names no unit of time.
        is_custom: Whether the benchmark's own code has reported the values, instead of the tool.
        values: The value of each round. A failed round may be recorded as inf.
        counts: The number of rounds with each value, if the file has a histogram.
        stated: The statistics of the rounds, if the file does not list them.
        stated_size: The number of rounds behind `stated`.
        iterations: The fewest iterations of any round, or 0 if they are unknown.
    """

    unit_ms: float | None
    is_custom: bool
    values: list[float] = field(default_factory=list)
    counts: list[int] = field(default_factory=list)
    stated: dict[str, float] = field(default_factory=dict)
    stated_size: int = 0
    iterations: int = 0


@dataclass
class Benchmark:
    """One benchmark in a tool's output.

    Attributes:
        name: The shortest name that is unique in the file.
        full_name: The name with its package, program, mode or parameters, if the file states one.
        fallback_name: See `Method`.
        metrics: The rounds of each metric.
        are_means: Whether any value is the mean of several iterations.
        failures: The number of failed rounds that have no value.
        work: The work of one round, such as "678 trials", if the file states it.
    """

    name: str
    full_name: str = ""
    fallback_name: str | None = None
    metrics: dict[str, Rounds] = field(default_factory=dict)
    are_means: bool = False
    failures: int = 0
    work: str = ""

    def add(self, metric: str, value: float, unit: str | None, iterations: float = 1) -> None:
        """Record a round. `iterations` is 0 for the mean of an unknown number of iterations.

        `unit` is None for a custom metric, whose name may contain a unit.
        """
        self._rounds(metric, unit, iterations).values.append(float(value))
        self.are_means |= iterations != 1

    def state(
        self, metric: str, stated: dict[str, float], size: int, unit: str | None, iterations: float
    ) -> None:
        """Record the statistics of `size` rounds that the file does not list."""
        if not 0 < size <= ROUNDS_MAX:
            raise ValueError(f"{size} rounds")
        rounds = self._rounds(metric, unit, iterations)
        rounds.stated = stated
        rounds.stated_size = size
        self.are_means = True

    def _rounds(self, metric: str, unit: str | None, iterations: float) -> Rounds:
        whole = max(0, int(iterations))
        if metric not in self.metrics:
            self.metrics[metric] = Rounds(_unit_ms(metric, unit), unit is None, iterations=whole)
        rounds = self.metrics[metric]
        rounds.iterations = min(rounds.iterations, whole)
        return rounds


def _unit_ms(metric: str, unit: str | None) -> float | None:
    if unit:
        return TIMES_MS.get(unit.lower())
    if is_rate(metric) or metric.endswith("/s"):
        return None
    named = [word for word in re.split(r"[\W_]+", metric) if word.lower() in _TIME_UNITS]
    words = named or unit_words(metric)
    return TIMES_MS.get(words[0].lower()) if len(words) == 1 else None


@dataclass
class Output:
    """The benchmarks in a tool's output file, and the parts of the file that were left out.

    Attributes:
        processor: The processor model. The host name is not recorded, because it is random in CI.
        commit: The id of the commit, followed by "+" if the working tree had changes.
        failed_packages: See `Method`.
    """

    file: TextFile
    tool: str
    benchmarks: dict[str, Benchmark] = field(default_factory=dict)
    left_out: dict[str, list[str]] = field(default_factory=lambda: defaultdict(list))
    processor: str = ""
    commit: str = ""
    failed_packages: tuple[str, ...] = ()

    def benchmark(self, name: str, full_name: str = "") -> Benchmark:
        if name not in self.benchmarks:
            self.benchmarks[name] = Benchmark(name, full_name)
        return self.benchmarks[name]

    def require(self, record: Mapping[str, Any], name: str, *columns: str) -> None:
        """Raise InputError if any of these columns is empty in a record of benchmark `name`."""
        for column in columns:
            if record.get(column) == "":
                problem = f"a row of {name or 'a benchmark'} has an empty cell in {column}"
                raise self.file.fail(f"{problem}; fill it in, or delete the row")


Reader = Callable[[Output, Records, Any], None]
"""A function that fills in the output, given the records of a file and its whole JSON document."""


def nested_value(document: Any, *keys: str) -> Any:
    """Return the value at a path of keys in a JSON document, or None if there is none."""
    for key in keys:
        if not isinstance(document, dict):
            return None
        document = document.get(key)
    return document
