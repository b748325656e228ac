"""The definition of a sweep: what all points share, what varies, and the scenario of each point.

The `parser` module reads the tables of a sweep file. It uses `base` for [base], `axes` for lists
and ranges, and `sampling` for [sample]. The `grid` module numbers the points. None of these modules
simulates anything.
"""

from __future__ import annotations

import os
import random
import tomllib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property
from importlib import resources
from pathlib import Path
from typing import TYPE_CHECKING, Any

from ..._util.aliases import Progress
from ..._util.deprecation import warn_renamed
from ..._util.error_messages import show
from ..._util.plain_data import plain_data
from ...errors import InputError, RunError
from ...scenarios.consistency import CHECKS, uses_parameter
from ...scenarios.given import Layer
from ...scenarios.layers import read_toml
from ...scenarios.named_strategies import is_parameter
from ...scenarios.preset import is_preset
from ...scenarios.scenario import Scenario
from ...scenarios.schema import FORMULA, PARAMETERS, STRATEGY, Timeouts, checked
from ...scenarios.simulated import Simulated
from . import identity
from .adaptive import Adaptive
from .axes import (
    BASE_KEYS,
    POINTS_MAX,
    TOP_KEYS,
    Axis,
    layer_key,
    parse_list,
    parse_range,
    parts_of,
    scenario_key,
)
from .contents import comparable_value, digest
from .grid import CHECKED_DRAWS, Grid
from .parser import SpecParser, SpecParts, is_scenario, varying_key_error
from .shared_tables import TABLES, SharedTables

if TYPE_CHECKING:
    from ..._util.array_types import Ints
    from ...scenarios.strategy_code import Code

__all__ = ["Adaptive", "Axis", "Point", "Spec", "parse_list", "parse_range", "template"]


_SHOWN_MAX = 200
_PROGRESS_EVERY = 1000
_TRIED_MAX = 20
_REBUILT = 12


@dataclass(frozen=True, slots=True)
class Point:
    """One combination of values in a sweep.

    Attributes:
        index: The number of the point, from 0.
        name: The name that a [[point]] table gives the point, or None.
        values: The values that the point sets, written as in a scenario file. The keys may include
            "preset", "file" and "under". A [[point]] table may omit keys that vary elsewhere.
            `Spec.effective_values` includes those keys, too.
    """

    index: int
    name: str | None
    values: dict[str, Any]


class Spec:
    """The immutable definition of a sweep, which has `size` points with one scenario each.

    Create a `Spec` with `load`, `from_dict` or `from_resolved`. These methods check the structure
    of the sweep, and `validate` checks the scenario of every point.

    Example:
        >>> Spec.from_dict({"sweep": {"cluster.nodes": [3, 5, 7]}}).point(1).values
        {'cluster.nodes': 5}
    """

    def __init__(self, parts: SpecParts) -> None:
        self.parts = parts
        self.name = parts.name
        """The name of the sweep, or an empty string."""
        self.source = parts.base.source
        """The sweep file's path as given, or None. It identifies the sweep in error messages."""
        self.seed = parts.seed
        """The random seed. It defaults to the seed in the file or preset named in [base], or 1."""
        self.trials = parts.trials
        """The number of trials per point, before [adaptive] adds any. It defaults to the number
        in the file or preset that [base] names, or to 10,000."""
        self.common_random_numbers = parts.common_random_numbers
        """Whether all points use the seed of the sweep. Otherwise each point's seed is derived from
        the sweep's seed and the point's values."""
        self.adaptive = parts.adaptive
        """The rule for adding trials to a point, or None if no trials are added."""
        self.is_scenario = parts.base.is_scenario
        """Whether the sweep came from a scenario file, in which case options define what varies."""
        self._base = parts.base
        self._grid = Grid(parts.axes, parts.excludes, parts.base.source)
        self._is_valid = self._may_start = False
        self._has_large_sample = bool(
            parts.sampling and parts.axes and len(parts.axes[0]) > CHECKED_DRAWS
        )
        self._last: Scenario | None = None
        self._comparable: dict[tuple[str, str], Any] = {}
        if self.size > POINTS_MAX:
            problem = f"{self.size:,} points including the grid; the limit is {POINTS_MAX:,}"
            raise InputError(problem, key="point", source=self.source)

    def __getstate__(self) -> dict[str, Any]:
        return {"parts": self.parts}

    def __setstate__(self, state: dict[str, Any]) -> None:
        Spec.__init__(self, state["parts"])

    def __repr__(self) -> str:
        """Return a one-line description. `to_dict` returns the full definition."""
        varied = ", ".join(self.keys)
        return f"<Spec {self.name!r}: {self.size} points over {varied}, {self.trials} trials each>"

    @classmethod
    def load(
        cls,
        path: str | os.PathLike[str],
        overrides: Sequence[str] = (),
        axes: Sequence[Axis] = (),
        preset: str | None = None,
        under: str | None = None,
    ) -> Spec:
        """Read a sweep file, or read a scenario file and vary it along `axes`.

        File names inside the file are relative to its folder. File names in `overrides` and in the
        results of `parse_list` are relative to the working directory.

        Args:
            path: The path of the TOML file.
            overrides: Strings of the form "KEY=VALUE", as for `from_dict`.
            axes: Additional or replacement axes, as for `from_dict`.
            preset: For a scenario file, a preset to use instead of the file's own preset.
            under: The name of a built-in scenario for all points, as for `from_dict`.

        Raises:
            InputError: The file is unreadable or invalid.
        """
        tables = read_toml(path, what="a scenario or a sweep file")
        if preset is not None:
            if not is_scenario(tables):
                problem = "cannot be combined with a sweep file; set preset in its [base]"
                raise InputError(problem, key="--preset")
            tables["preset"] = preset
        folder = Path(os.path.abspath(path)).parent
        return cls.from_dict(tables, os.fspath(path), folder, overrides, axes, under)

    @classmethod
    def from_dict(
        cls,
        tables: Mapping[str, Any],
        source: str | None = None,
        folder: str | os.PathLike[str] = ".",
        overrides: Sequence[str] = (),
        axes: Sequence[Axis] = (),
        under: str | None = None,
    ) -> Spec:
        """Create a sweep from a dict with the same structure as a sweep file.

        Args:
            tables: The contents of the sweep file. Values may be ranges or arrays, and `base` may
                be a `Scenario`.
            source: The name of the sweep in error messages.
            folder: The folder that file names in `tables` are relative to.
            overrides: Strings of the form "KEY=VALUE", as for -p. They replace keys of [base], or
                the sweep's `name`, `seed` and `trials`. A key that varies cannot be overridden.
            axes: Axes, such as those returned by `parse_range` and `parse_list`. Each replaces any
                axis in [sweep] with the same key. Other axes are appended, and so vary faster.
            under: The name of a built-in scenario for all points. It replaces `under` in [base].

        Raises:
            InputError: The sweep is invalid, or nothing varies in it.
        """
        tables, codes = plain_data(tables), {}
        if isinstance(tables, dict) and isinstance(base := tables.get("base"), Scenario):
            own = tomllib.loads(base.to_short_toml())
            tables = {key: own.pop(key) for key in TOP_KEYS if key in own} | tables | {"base": own}
            if (code := base.timeouts.code) is not None:
                own["timeouts"].pop("strategy", None)
                codes = {"strategy": code}
        parser = SpecParser(tables, source, Path(os.path.abspath(folder)))
        spec = cls(parser.parts(overrides, axes, under))
        return spec.with_strategy(codes["strategy"]) if codes else spec

    @classmethod
    def from_resolved(cls, stored: Mapping[str, Any]) -> Spec:
        """Restore the result of `to_dict`. No files are read, so this works on any machine."""
        from .stored import from_stored

        return cls(from_stored(stored))

    def replace(self, *, seed: int | None = None, trials: int | None = None) -> Spec:
        """Return a copy of the sweep with a different seed or number of trials.

        Args:
            seed: The new seed, or None to keep the current seed.
            trials: The new number of trials per point, or None to keep the current number.

        Raises:
            InputError: A number is invalid, or a seed is given for a sweep that varies `seed`.
        """
        if seed is not None and "seed" in self.keys:
            raise varying_key_error("seed", seed, None, self.source)
        replaced = {"seed": seed, "trials": trials}
        changes = {key: checked(key, value) for key, value in replaced.items() if value is not None}
        if self.adaptive is not None:
            self.adaptive.check_trials(changes.get("trials", self.trials))
        return Spec(replace(self.parts, **changes))

    def with_strategy(self, strategy: object) -> Spec:
        """Return a copy of the sweep in which all points use the given strategy.

        Args:
            strategy: The strategy, as for `Scenario.with_strategy`.

        Raises:
            InputError: The strategy is invalid, or the sweep varies the strategy.
        """
        from ...scenarios.strategy_code import loaded

        text, codes = loaded(strategy)
        if STRATEGY in map(scenario_key, self.keys):
            raise varying_key_error("strategy", text, None, self.source)
        *below, last = self._base.over or (Layer(None, self._base.folder, {}),)
        over = (*below, replace(last, values={**last.values, STRATEGY: text}))
        return Spec(replace(self.parts, base=replace(self._base, over=over), codes=codes))

    def with_code(self, codes: Mapping[str, Code]) -> Spec:
        """Return the sweep with the code of its strategies attached, which is keyed by
        reference."""
        return Spec(replace(self.parts, codes=codes)) if codes else self

    def with_presets_of(self, other: Spec) -> Spec:
        """Return a copy that uses another sweep's versions of its presets."""
        layers = {layer.source: layer for layer in other.parts.base.all_layers()}
        presets = {source: layers[source] for source in layers if is_preset(source)}
        return Spec(replace(self.parts, base=self.parts.base.with_layers(presets)))

    @property
    def size(self) -> int:
        """The number of points."""
        return len(self._grid) + len(self.parts.points)

    def __len__(self) -> int:
        return self.size

    @cached_property
    def keys(self) -> tuple[str, ...]:
        """The keys that vary: first those of the axes, then any that only a [[point]] sets."""
        explicit = (key for _, values in self.parts.points for key in values)
        return tuple(dict.fromkeys((*self._grid.keys, *explicit)))

    def point(self, index: int) -> Point:
        """Return the point with this number, from 0. Raises IndexError if there is none."""
        if not 0 <= index < self.size:
            raise IndexError(f"point {index} of {self.size}")
        if index < len(self._grid):
            return Point(index, None, self._grid.values(index))
        name, values = self.parts.points[index - len(self._grid)]
        return Point(index, name, dict(values))

    def points(self) -> Iterator[Point]:
        """Iterate over all points, in order."""
        return map(self.point, range(self.size))

    def effective_values(self, index: int) -> dict[str, Any]:
        """Return the value of every varying key at a point, even if the point does not set it.

        Returns:
            The value of each key in `keys`, written as in a scenario file. An unset key has the
                value None. This also applies to "preset", "file" and "under".

        Raises:
            IndexError: The sweep has no such point.
            InputError: A value must be read from the point's scenario, which is invalid.
        """
        own = self.point(index).values
        if all(key in own for key in self.keys):
            return {key: own[key] for key in self.keys}
        sources = self._base.sources_of(own)._asdict()
        scenario = None
        values: dict[str, Any] = {}
        for key in self.keys:
            if key in own or key in BASE_KEYS:
                values[key] = own.get(key, sources.get(key))
            elif key == "seed":  # The scenario's seed may be derived from the point's values.
                values[key] = self.seed
            else:
                scenario = scenario or self.scenario(index)
                value = scenario.value(layer_key(key))
                for part in parts_of(key):
                    value = value.get(part) if isinstance(value, Mapping) else None
                values[key] = value
        return values

    def in_force(self, index: int) -> dict[str, Any]:
        """Call `effective_values`, for which this method is a deprecated alias."""
        warn_renamed("Spec.in_force", "Spec.effective_values")
        return self.effective_values(index)

    def scenario(self, index: int) -> Scenario:
        """Return the scenario of a point.

        Returns:
            The scenario, with the point's seed and the sweep's number of trials.

        Raises:
            IndexError: The sweep has no such point.
            InputError: The scenario is invalid. The message names the sweep file, the key, its
                value, and the point with its values.
        """
        point = self.point(index)
        try:
            return self._scenario(point.values)
        except InputError as error:
            raise self._point_error(point, error) from None

    def simulated(self, index: int) -> Simulated:
        """Return the parts of a point's scenario that the simulator needs, if the sweep is valid.

        This is much faster than `scenario`, because points share most of their tables. The points
        of a large sample are checked here, because `validate_to_start` leaves most of them out.
        """
        if index >= len(self._grid):
            return self.scenario(index)
        shared = self._shared
        tables = shared.checked(index) if self._has_large_sample else shared.tables(index)
        is_common = self.common_random_numbers and "seed" not in self.keys
        seed = self.seed if is_common else self._seed(self._grid.values(index))
        return Simulated(seed, *tables)

    def table(self, name: str, index: int) -> Any:
        """Return one table of `simulated`, such as "timeouts"."""
        if index < len(self._grid):
            return self._shared.table(name, index)
        return getattr(self.scenario(index), name)

    def distinct_points(self, table: str) -> list[int]:
        """Return points that cover every variant of one table, in ascending order.

        In a large sample, they cover only the points that `validate_to_start` checks.
        """
        return self._first_points([self._shared.axes_of([table])], self._telling)

    def strategy_points(self) -> list[int]:
        """Return points that cover every strategy and failure detector, in ascending order."""
        axes = self._shared.axes_of([STRATEGY, FORMULA, "timeouts.detector"])
        return self._first_points([axes], self._telling)

    def _check_parameters(self) -> None:
        """Raise InputError if a parameter varies or is set by -p, but no point uses it."""
        all_keys = (*self.keys, *(key for layer in self._base.over for key in layer.values))
        for key in filter(is_parameter, all_keys):
            name = key.removeprefix(f"{PARAMETERS}.")
            tables: list[Timeouts] = [self.table("timeouts", i) for i in self.strategy_points()]
            if not any(uses_parameter(timeouts, name) for timeouts in tables):
                known = {other for x in tables for other, _ in x.parameters or ()} - {name}
                others = f"; the other parameters are {', '.join(sorted(known))}" if known else ""
                raise InputError(f"no formula or class of this sweep uses {name}{others}", key=key)

    @cached_property
    def _shared(self) -> SharedTables:
        return SharedTables(self._grid, self._base, self.scenario)

    @cached_property
    def _telling(self) -> Ints | None:
        """The points that stand for a large sample in checks and warnings, or None for all."""
        return self._grid.telling_points() if self._has_large_sample else None

    def swept_values(
        self, points: Sequence[int], convert: Callable[[Any], Any]
    ) -> dict[str, list[Any]]:
        """Return each varying key's `effective_values` at many points, after `convert`."""
        if self.parts.points or not points:
            rows = [*map(self.effective_values, points)]
            return {key: [convert(row[key]) for row in rows] for key in self.keys}
        values = {}
        for axis, positions in zip(self._grid.axes, self._grid.positions_of(points), strict=True):
            for key, column in zip(axis.keys, axis.columns, strict=True):
                converted = {position: convert(column[position]) for position in {*positions}}
                values[key] = [*map(converted.__getitem__, positions)]
        return values

    def _scenario(self, values: Mapping[str, Any]) -> Scenario:
        """Build a point's scenario, reusing parts of the previous one, which is usually similar."""
        self._last = self._built(values, self._last)
        if self.adaptive is not None:
            self.adaptive.check_stop(self._last.stop.on)
        return self._last

    def _built(self, values: Mapping[str, Any], like: Scenario | None) -> Scenario:
        *below, own = self._base.layers(values)
        top = {**own.values, "seed": self._seed(values), "trials": self.trials}
        layers = (*below, Layer(own.source, own.folder, top))
        return Scenario.from_layers(layers, self.parts.known, like, self.parts.codes)

    def _check_caches(self) -> None:
        """Build a sample of the points from nothing, as lanes replay a sample of their trials.

        The caches rest on hand-kept tables of dependencies, and a missing entry would otherwise
        simulate the wrong scenario in silence.
        """
        sample = random.Random(self.size).sample(range(self.size), min(self.size, _REBUILT))
        for index in sample:
            cached, fresh = self.simulated(index), self._built(self.point(index).values, None)
            for name in ("seed", *TABLES):
                if getattr(cached, name) != getattr(fresh, name):
                    problem = f"point {index} has a wrong [{name}] in the cache of scenarios"
                    raise RunError(f"{problem}; this is a bug in raftfast, so please report it")

    def validate(self, progress: Progress | None = None) -> None:
        """Check the scenario of every point, so that a sweep does not fail halfway.

        After a successful check, further calls return immediately.

        Args:
            progress: A function that is called regularly with the number of points checked so far
                and the total number of points.

        Raises:
            InputError: A point is invalid. The error describes the first invalid point.
        """
        self._check_points(() if self._is_valid else self._to_check(None), progress)
        self._is_valid = True

    def validate_to_start(self, progress: Progress | None = None) -> None:
        """Do the same as `validate`, but check only the `telling_points` of a large sample."""
        if self._has_large_sample:
            progress = None  # It would claim that all points were checked.
        self._check_points(() if self._may_start else self._to_check(self._telling), progress)

    def _check_points(self, points: Sequence[int], progress: Progress | None) -> None:
        for index in self._reporting(points, progress):
            if index < len(self._grid):
                self._shared.checked(index)
            else:
                self.scenario(index)
        if not self._may_start:
            self._check_parameters()
            self._check_caches()
        self._may_start = True

    def without_conflicts(self, progress: Progress | None = None) -> tuple[Spec, list[str]]:
        """Return the sweep without points whose values conflict, and a line on each conflict.

        For example, an election timeout may be too short for some of the heartbeat intervals. A
        point that is invalid for another reason raises InputError.
        """
        with suppress(InputError):
            self.validate(progress)
            return self, []
        excludes, reasons = [], []
        for index in self._reporting(range(self.size), progress):
            point = self.point(index)
            try:
                self._scenario(point.values)
            except InputError as error:
                if not self._is_conflict(point):
                    raise self._point_error(point, error) from None
                excludes.append(point.values)
                # Leave out the error's source: it names the file, but the values came from options.
                reasons.append(f"{_shown(point)}: {InputError(error.problem, key=error.key)}")
        spec = Spec(replace(self.parts, excludes=(*self.parts.excludes, *excludes)))
        spec._check_points((), None)
        spec._is_valid = True
        return spec, reasons

    def _to_check(self, among: Ints | None) -> Sequence[int]:
        """Return a sorted subset of the points whose validity implies that all points are valid.

        Each validation rule depends on only a few keys. If several points have the same values for
        these keys, it is enough to check the first point.
        """
        each_axis = {(i,) for i in range(len(self._grid.axes))}
        return self._first_points(each_axis | {*map(self._shared.axes_of, CHECKS.values())}, among)

    def _first_points(self, groups: Iterable[tuple[int, ...]], among: Ints | None) -> list[int]:
        """Return the first point for each combination in each group of axes, and each [[point]]."""
        import numpy as np

        firsts = (self._grid.first_points(axes, among) for axes in groups if self._grid.axes)
        explicit = np.arange(len(self._grid), self.size)
        return sorted({*np.concatenate([*firsts, explicit]).tolist()})

    def _reporting(self, points: Sequence[int], progress: Progress | None) -> Iterator[int]:
        for number, index in enumerate(points):
            if progress is not None and number % _PROGRESS_EVERY == 0:
                progress(index, self.size)
            yield index
        if progress is not None:
            progress(self.size, self.size)

    def to_dict(self) -> dict[str, Any]:
        """Return the full definition of the sweep, including all presets and files that it uses.

        Returns:
            A dict that can be written as JSON, and from which `from_resolved` restores an equal
                sweep. The order of its keys matters and must be preserved.
        """
        from .stored import to_stored

        return to_stored(self.parts)

    @cached_property
    def identity(self) -> identity.Identity:
        """Everything that determines the results. This is what `fingerprint` hashes.

        Raises InputError if a file that the sweep names is unreadable.
        """
        return identity.identity(self.parts, self._grid)

    def fingerprint(self) -> str:
        """Return a hash of everything that determines the results of the trials.

        Names and the number of trials are not included, so a sweep can add trials to existing
        results with the same fingerprint.

        Returns:
            A hexadecimal SHA-256 hash.
        """
        return identity.fingerprint(self.identity)

    def differences(self, other: Spec, places: tuple[str, str] = ("here", "there")) -> list[str]:
        """Return a line on each difference that affects results. `places` label the two sweeps."""
        return [*map(str, identity.differences(self.identity, other.identity, places))]

    def _seed(self, values: Mapping[str, Any]) -> int:
        """Return a point's seed: the sweep's seed, or a hash of that and the point's values."""
        seed: int = checked("seed", values["seed"], self.source) if "seed" in values else self.seed
        if self.common_random_numbers:
            return seed
        others = {key: self._comparable_value(key, values[key]) for key in values if key != "seed"}
        return int(digest([seed, others])[:16], 16)  # The first 64 bits.

    def _comparable_value(self, key: str, value: Any) -> Any:
        """Normalise a value as for the fingerprint, so that equal sweeps derive equal seeds.

        The contents of a file are hashed only once, instead of once for every point.
        """
        if type(value) in (int, float, bool):
            return value
        at = key, repr(value)
        if at not in self._comparable:
            base, known = self._base, self.parts.known
            self._comparable[at] = comparable_value(key, value, base.source, base.folder, known)
        return self._comparable[at]

    def _point_error(self, point: Point, error: InputError) -> InputError:
        """Return a new error that also names the point and any option that gave the bad value."""
        source = error.source
        for axis in self.parts.axes:
            keys = tuple(map(scenario_key, axis.keys))
            if error.key and source == self.source and error.key.startswith(keys):
                source = axis.source
        name = "" if point.name is None else f" {show(point.name)}"
        of = f" of {self.source}" if self.source and self.source not in (source or "") else ""
        problem = f"{error.problem} (point {point.index}{name}{of}: {_shown(point)})"
        if self._is_conflict(point):
            problem += "; use [[exclude]] to leave out this combination"
        return InputError(problem, key=error.key, source=source)

    def _is_conflict(self, point: Point) -> bool:
        """Return whether a point is invalid only because of the combination of its values.

        This is the case if at least two axes each offer a fix: changing that axis alone makes the
        point valid.
        """

        def is_valid(values: Mapping[str, Any]) -> bool:
            try:
                return bool(self._scenario({**point.values, **values}))
            except InputError:
                return False

        axes = self._grid.axes if point.index < len(self._grid) else ()
        helpful = (
            any(is_valid(axis.values(j)) for j in range(0, len(axis), len(axis) // _TRIED_MAX + 1))
            for axis in axes
        )
        return sum(helpful) > 1


def _shown(point: Point) -> str:
    values = ", ".join(f"{key} = {show(value)}" for key, value in point.values.items())
    values = values or "[base] unchanged"
    return values if len(values) <= _SHOWN_MAX else values[: _SHOWN_MAX - 3] + "..."


def template() -> str:
    """Return an example sweep file, with comments that explain what else can be set."""
    return (resources.files(__package__) / "template.toml").read_text(encoding="utf-8")


def needed_columns(spec: Spec) -> tuple[str, ...]:
    """Return the names of the columns whose values `has_enough` needs."""
    return ("trials", *(spec.adaptive.columns if spec.adaptive else ()))


def has_enough(spec: Spec, trials: int, *cells: float | None) -> bool:
    """Return whether a point needs no more trials, given the values of its `needed_columns`."""
    if trials < spec.trials:
        return False
    return spec.adaptive is None or spec.adaptive.is_enough(trials, *cells)
