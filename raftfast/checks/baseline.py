"""A baseline: the results of scenarios, saved in a file that later runs are compared with.

The file is JSON with sorted keys and one value per line, so that a diff shows what changed. For
each scenario it holds the keys with their effective values (a file by a hash of its contents), the
seed, trials, digest and summary, and the distribution of every column in a few kilobytes. It does
not depend on the time, on paths or on host names.
"""

from __future__ import annotations

import base64
import json
import math
import os
import platform
import shlex
import zlib
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, NamedTuple

import msgspec
import numpy as np

from .._util.aliases import FilePath
from .._util.error_messages import show
from .._util.files import read_text, whole_file
from .._util.units import MS_MAX
from ..comparisons.measured import Elections, elections
from ..comparisons.metrics import OF_LEASES
from ..comparisons.sides import Trials
from ..errors import BaselineError, InputError
from ..readers.elections import default_name
from ..scenarios.layers import flatten
from ..scenarios.scenario import Scenario
from ..scenarios.schema import STRATEGY, Stop
from ..statistics.histograms.format_2 import to_format_3
from ..statistics.histograms.histograms import Histograms
from ..sweeps.specs import contents
from ..sweeps.specs.identity import Identity, differences, fingerprint
from ..version import VERSION
from . import git
from .throughput import Throughput

if TYPE_CHECKING:
    from ..runs.result import Result

FORMAT = 2
"""The version of the file format."""

_MIB_MAX = 16
_TRIALS_MAX = 4_000_000
"""The most trials of a record, unless the scenario has as many: a comparison takes some 200 bytes
of memory per trial, but a small file can claim any number."""


class StaleError(BaselineError):
    """The baseline has another scenario than the checklist; `key` is what differs."""

    def __init__(self, problem: str, scenario: Scenario, key: str) -> None:
        super().__init__(problem)
        self.scenario = scenario
        self.key = key


class Record(msgspec.Struct, frozen=True, kw_only=True):
    """The results of a scenario: its `identity`, the summary and, in base64, its histograms."""

    fingerprint: str
    scenario: dict[str, Any]
    seed: int
    trials: int
    digest: str
    censored: int
    violations: int
    metrics: dict[str, dict[str, Any]]
    rates: dict[str, dict[str, Any]]
    distribution: str
    throughput: Throughput

    @classmethod
    def of(cls, result: Result, throughput: Throughput) -> Record:
        """The record of a run and of the engine's throughput."""
        summary = result.summary()
        names = ("seed", "trials", "digest", "censored", "violations", "metrics", "rates")
        scenario = identity(result.scenario)
        return cls(
            fingerprint=fingerprint(scenario),
            scenario=dict(scenario),
            distribution=base64.b64encode(result.histograms().to_bytes()).decode(),
            throughput=throughput,
            **{name: summary[name] for name in names},
        )

    def histograms(self) -> Histograms:
        """The distribution of every column. Raises ValueError if it is damaged."""
        return Histograms.from_bytes(base64.b64decode(self.distribution, validate=True))

    def side(self) -> Trials:
        """The trials for a comparison. They have no seed, as their order is not known."""
        stop_values = {key: self.scenario.get(f"stop.{key}") for key in Stop.__struct_fields__}
        stop = Stop(**{key: value for key, value in stop_values.items() if value is not None})
        return Trials(self.histograms().samples(), stop)

    def repeats(self, before: Record) -> bool:
        """Whether the results are those of `before`: the digest, and leases, which it omits."""
        return self.digest == before.digest and all(
            self.metrics[name].get(key) == before.metrics[name].get(key)
            for name in before.metrics.keys() & OF_LEASES
            for key in ("mean", "restricted_mean", "max")
        )


class Reference(NamedTuple):
    """The baseline's record of a scenario, if there is a baseline, and what has changed since.

    own: what the user has changed, one line each. others: what else may be why a digest differs.
    """

    record: Record | None = None
    own: Sequence[str] = ()
    others: Sequence[str] = ()


class Machine(msgspec.Struct, frozen=True, kw_only=True):
    """The machine on which throughput was measured."""

    cores: int | None
    processor: str
    python: str
    system: str
    zlib: str

    @classmethod
    def here(cls) -> Machine:
        """This machine."""
        return cls(
            cores=os.cpu_count(),
            processor=platform.machine(),
            python=f"{platform.python_implementation()} {platform.python_version()}",
            system=platform.system(),
            zlib=zlib.ZLIB_RUNTIME_VERSION,
        )


class _Origin(msgspec.Struct, frozen=True):
    version: str
    backend: str


class _Format(msgspec.Struct):
    format: int


_Times = list[Annotated[float, msgspec.Meta(ge=0, le=MS_MAX)] | None]
"""The times of measured elections; None stands for one that elected nobody."""


class _Benchmark(msgspec.Struct, frozen=True, omit_defaults=True):
    """times_ms: they are left out if they are those of `measured_ms`."""

    times_ms: _Times = []
    are_means: bool = False


class _BaselineFile(msgspec.Struct, frozen=True, omit_defaults=True):
    format: int
    raftfast: _Origin
    machine: Machine
    scenarios: dict[str, Record]
    # Earlier releases ignore what they do not know of these, so the format is the same.
    measured_ms: _Times = []
    benchmarks: dict[str, _Benchmark] = {}


def save(
    path: FilePath, records: dict[str, Record], backend: str, measured: Mapping[str, Elections]
) -> None:
    """Write a baseline, completely or not at all. Raises InputError if that is impossible."""
    times = {
        name: [ms if math.isfinite(ms) else None for ms in times.sample.by_trial.tolist()]
        for name, times in measured.items()
    }
    main = default_name([*measured])
    benchmarks = {
        name: _Benchmark([] if name == main else times[name], series.are_means)
        for name, series in measured.items()
        if name or series.are_means or name != main
    }
    measured_ms = [] if main is None else times[main]
    origin = _Origin(VERSION, backend)
    file = _BaselineFile(FORMAT, origin, Machine.here(), records, measured_ms, benchmarks)
    text = json.dumps(msgspec.to_builtins(file), indent=1, sort_keys=True, allow_nan=False)
    if len(text) >= _MIB_MAX * 2**20:
        raise InputError(f"would be over {_MIB_MAX} MiB; check fewer elections", key="--save")
    with whole_file(path, "--save") as out:
        out.write(f"{text}\n".encode())


class Baseline(_BaselineFile, frozen=True, kw_only=True):
    """Records by the names of the scenarios, measured elections, and what has made them.

    source: the path, or REVISION:PATH, as the user wrote it.
    """

    source: str

    @classmethod
    def load(cls, path: FilePath) -> Baseline:
        """Read a baseline from a file, or from git if the path is REVISION:PATH.

        Raises BaselineError if there is no such file, and InputError if it is damaged, no baseline,
        or of a later format.
        """
        source = os.fspath(path)
        if git.is_revision(source):
            try:
                content = git.content(source, _MIB_MAX)
            except InputError as error:
                raise BaselineError(f"{source}: no such baseline; {error.problem}") from None
            return cls.parse(content, source)
        if not os.path.exists(path):
            problem = f"{source}: no such baseline; save one with --save {shlex.quote(source)}"
            raise BaselineError(problem)
        return cls.parse(read_text(path, "a baseline", most_mib=_MIB_MAX), source)

    @classmethod
    def parse(cls, data: str | bytes, source: str, *, whole: bool = True) -> Baseline:
        """Return the baseline with some content. Raises InputError as `load` does.

        whole: whether the distributions are needed. If not, they are neither converted nor checked.
        """
        if isinstance(data, bytes):
            is_wide = data.startswith((b"\xff\xfe", b"\xfe\xff"))
            data = data.decode("utf-16" if is_wide else "utf-8-sig", "replace")
        return cls(**msgspec.structs.asdict(_read(data, source, whole)), source=source)

    @property
    def path(self) -> str:
        """The name of its file, without any revision."""
        return self.source.partition(":")[2] if git.is_revision(self.source) else self.source

    def reference(self, scenario: Scenario, *, changed: bool) -> Reference:
        """The record that a scenario is compared with, and how they differ.

        Raises BaselineError if there is none, or if its keys, seed or trials differ from those of
        the scenario and `changed` is False.
        """
        record = self.scenarios.get(scenario.name)
        where = f"{self.source}: scenario {show(scenario.name)}"
        if record is None:
            problem = f"{where} is not in the baseline; {self.renew}"
            raise StaleError(problem, scenario, "name")
        own, corrected = changes(scenario, record)
        if own and not changed:
            more = f", and {len(own) - 1} more" if own[1:] else ""
            problem = (
                f"{where} differs from the baseline: {own[0]}{more}; add --allow-changed to "
                f"compare it, or {self.renew}"
            )
            raise StaleError(problem, scenario, own[0].partition(": ")[0])
        if record.trials > max(scenario.trials, _TRIALS_MAX):
            problem = f"has {record.trials:,} trials in the baseline; to compare them, run as many"
            raise BaselineError(f"{where} {problem}: -n {record.trials}")
        others = [f"{line} (raftfast corrected the preset)" for line in corrected]
        code = scenario.timeouts.code
        if code is not None and not own and code.reference != record.scenario.get(STRATEGY):
            others.append(f"the source of {code.name} has changed")
        if self.raftfast.version != VERSION:
            others.append(f"raftfast: {self.raftfast.version} in the baseline, {VERSION} now")
        return Reference(record, own, others)

    def elections(self) -> dict[str, Elections]:
        """The measured elections by the name of their benchmark, which may be empty."""
        by_name = {}
        for name, benchmark in (self.benchmarks or {"": _Benchmark()}).items():
            times_ms = np.array(benchmark.times_ms or self.measured_ms, dtype=np.float64)
            if not np.isnan(times_ms).all():
                by_name[name] = Elections(elections(times_ms), benchmark.are_means)
        return by_name

    def measured(self, names: Sequence[str], *, changed: bool) -> dict[str, Elections]:
        """The elections that those with some names are compared with, by the same names.

        changed: compare a single benchmark with a single one of another name. Raises BaselineError
        if there is nothing to compare with.
        """
        known = self.elections()
        if not known:
            problem = f"{self.source}: has no measured elections; {self.renew} and --measured"
            raise BaselineError(problem)
        if common := {name: known[name] for name in names if name in known}:
            return common
        now, then = default_name(names), default_name([*known])
        if now is not None and then is not None and (changed or not (now and then)):
            return {now: known[then]}
        lists = [", ".join(x)[:100] or "elections without a name" for x in (known, names)]
        remedy = "add --allow-changed" if None not in (now, then) else "choose one with --column"
        problem = f"has {lists[0]}, not {lists[1]}; {remedy}, or {self.renew}"
        raise BaselineError(f"{self.source}: {problem}")

    @property
    def renew(self) -> str:
        """Return the advice for a baseline that no longer matches the scenarios."""
        return f"save a new baseline with --save {shlex.quote(self.path)}"


def identity(scenario: Scenario) -> Identity:
    """Every key of a scenario with its effective value, except name, seed and trials.

    A file is replaced by a hash of its contents. Raises InputError if it cannot be read.
    """
    values = flatten(scenario.to_dict(), None)
    return {
        key: contents.comparable_value(key, value, None, Path("/"), {})
        for key, value in values.items()
        if key not in ("name", "seed", "trials")
    }


def changes(scenario: Scenario, record: Record) -> tuple[list[str], list[str]]:
    """The differences between a scenario and that of a record, one line each: first those that the
    user made, then those of a preset that raftfast has corrected since."""
    differing = _differences(scenario, record)
    own = differing
    for earlier in scenario.with_earlier_presets() if differing else ():
        own = min(own, _differences(earlier, record), key=len)
    return own, [line for line in differing if line not in own]


def _differences(scenario: Scenario, record: Record) -> list[str]:
    """A key that only one of them has is at its default in the other."""
    default = identity(Scenario.from_dict({}))
    sides = record.scenario, identity(scenario)
    keys = {*sides[0], *sides[1]}
    then, now = ({key: side.get(key, default.get(key)) for key in keys} for side in sides)
    for side in (then, now) if STRATEGY in keys else ():
        # A change of the code is what such a check is for, like a change of raftfast.
        side[STRATEGY] = side[STRATEGY] and str(side[STRATEGY]).partition("@")[0]
    if then["stop.on"] == now["stop.on"] == "duration":
        # It has no effect, and earlier releases had another default.
        then["stop.limit_ms"] = now["stop.limit_ms"]
    before = {"seed": record.seed, "trials": record.trials}
    after = {"seed": scenario.seed, "trials": scenario.trials}
    places = "in the baseline", "now"
    return sorted(differences(then, now, places)) + differences(before, after, places)


def _read(data: str, source: str, whole: bool) -> _BaselineFile:
    try:
        version = msgspec.json.decode(data, type=_Format).format
        if version > FORMAT:
            problem = f"was saved by a newer raftfast (format {version})"
            raise InputError(f"{problem}; upgrade raftfast to read it", source=source)
        document = msgspec.json.decode(data, type=_BaselineFile)
        if version not in (1, FORMAT):
            raise ValueError(f"format {version}")
        if not whole:
            return document
        if version == 1:
            for name, record in document.scenarios.items():
                document.scenarios[name] = _from_format_1(record)
        for name, record in document.scenarios.items():
            _check(name, record)
    except (msgspec.DecodeError, RecursionError, ValueError, KeyError) as error:
        problem = f"not a baseline of `raftfast check --save`, or damaged: {error}"
        raise InputError(problem, source=source) from None
    return document


def _from_format_1(record: Record) -> Record:
    """Convert the histograms, the only difference. Raises ValueError if any is damaged."""
    converted = to_format_3(base64.b64decode(record.distribution, validate=True))
    return msgspec.structs.replace(record, distribution=base64.b64encode(converted).decode())


def _check(name: str, record: Record) -> None:
    """Raise ValueError if the record contradicts itself or lacks something."""
    if record.histograms().trials != record.trials:
        raise ValueError(f"scenario {show(name)}: the distribution has another number of trials")
    if fingerprint(record.scenario) != record.fingerprint:
        raise ValueError(f"scenario {show(name)}: its keys do not match the fingerprint")
    if "stop.limit_ms" not in record.scenario or "stop.on" not in record.scenario:
        raise ValueError(f"scenario {show(name)}: stop.on or stop.limit_ms is missing")
