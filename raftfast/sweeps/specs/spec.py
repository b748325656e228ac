"""The spec of a sweep: what all points share, what varies, and the scenario of each point.

`parser` reads the tables of a spec: [base] with `base`, lists and ranges with `axes`, [sample] with
`sampling`. `grid` numbers the points. Nothing is simulated here.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, fields, replace
from functools import cached_property
from importlib import resources
from operator import itemgetter
from pathlib import Path
from typing import TYPE_CHECKING, Any

from ..._util.aliases import Progress
from ..._util.deprecation import warn_renamed
from ..._util.error_messages import show
from ...errors import InputError
from ...scenarios import builtin
from ...scenarios.consistency import CHECKS, uses_parameter
from ...scenarios.given import Layer
from ...scenarios.layers import read_toml
from ...scenarios.named_strategies import is_parameter
from ...scenarios.preset import is_preset
from ...scenarios.rules import DEPENDENT
from ...scenarios.scenario import Scenario
from ...scenarios.schema import FORMULA, PARAMETERS, STRATEGY, Timeouts, checked
from ...scenarios.settings import is_setting
from ...scenarios.simulated import Simulated
from . import identity
from .adaptive import Adaptive
from .axes import (
    BASE_KEYS,
    POINTS_MAX,
    Axis,
    layer_key,
    parse_list,
    parse_range,
    parts_of,
    scenario_key,
)
from .contents import comparable_value, digest
from .grid import Grid
from .parser import SpecParser, SpecParts, is_scenario, varying_key_error

if TYPE_CHECKING:
    from ...scenarios.strategy_code import Code

__all__ = ["Adaptive", "Axis", "Point", "Spec", "parse_list", "parse_range", "template"]


_SHOWN_MAX = 200
_PROGRESS_EVERY = 1000
_TRIED_MAX = 20
_BUILT_MAX = 1 << 17  # structs that are kept of each table, mostly of some hundred bytes
_TABLES = [field.name for field in fields(Simulated) if field.name != "seed"]


@dataclass(frozen=True, slots=True)
class Point:
    """One point of a sweep: its number from 0, its name or None, and the values it sets.

    `values` maps keys to values as a scenario file has them; the keys may include "preset", "file"
    and "under". A [[point]] may leave out keys that vary elsewhere; `Spec.effective_values` returns
    the values of all of them.
    """

    index: int
    name: str | None
    values: dict[str, Any]


class Spec:
    """The spec of a sweep: `size` points, each a scenario. Immutable.

    Create one with `load`, `from_dict` or `from_resolved`. These check the spec itself; `validate`
    checks the scenario of every point.

    Example:
        >>> Spec.from_dict({"sweep": {"cluster.nodes": [3, 5, 7]}}).point(1).values
        {'cluster.nodes': 5}
    """

    def __init__(self, parts: SpecParts) -> None:
        self.parts = parts
        self.name = parts.name
        """The name of the sweep, or an empty string."""
        self.source = parts.base.source
        """The name of the spec in errors: its file, as it was given, or None."""
        self.seed = parts.seed
        """The random seed. By default, it comes from the file or preset that [base] names, or else
        it is 1."""
        self.trials = parts.trials
        """The trials of each point, before [adaptive] adds any; the default is as for `seed`, else
        10,000."""
        self.common_random_numbers = parts.common_random_numbers
        """Whether all points use the seed of the sweep. Otherwise the seed of a point is a function
        of that seed and the point's values."""
        self.adaptive = parts.adaptive
        """The rule for adding trials to a point; None if no trials are added."""
        self.is_scenario = parts.base.is_scenario
        """Whether it was read from a scenario file, so that only options say what varies."""
        self._base = parts.base
        self._grid = Grid(parts.axes, parts.excludes, parts.base.source)
        self._is_valid = False
        self._last: Scenario | None = None
        self._comparable: dict[tuple[str, str], Any] = {}
        if self.size > POINTS_MAX:
            problem = f"{self.size:,} points with those of the grid; at most {POINTS_MAX:,}"
            raise InputError(problem, key="point", source=self.source)

    def __repr__(self) -> str:
        """One line for a reader; `to_dict` returns the spec in full."""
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
        """Read the spec in a TOML file, or a scenario file, in which only `axes` vary.

        preset: the name of a preset for the keys that a scenario file does not have, instead of the
            file's own preset.
        The other arguments are those of `from_dict`. File names in the file are relative to its
        folder, those in overrides and axes to the working directory. Raises InputError, one line,
        for an invalid file.
        """
        tables = read_toml(path, what="a scenario or a sweep's spec")
        if preset is not None:
            if not is_scenario(tables):
                problem = "cannot be combined with a spec; set preset in its [base]"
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
        """Read a spec from tables as a TOML file has them.

        source: the name of the spec in errors.
        folder: where the files are that the spec names.
        overrides: "KEY=VALUE" as for -p. They replace keys of [base], and `name`, `seed` and
            `trials` of the spec; a key that varies cannot be overridden.
        axes: results of `parse_range` and `parse_list`. An axis replaces the axis of the same key
            in [sweep], in its place; others follow those of the spec and vary faster.
        under: the name of a built-in scenario for all points, instead of the one in [base].
        Raises InputError for an invalid spec, and for one in which nothing varies.
        """
        parser = SpecParser(tables, source, Path(os.path.abspath(folder)))
        return cls(parser.parts(overrides, axes, under))

    @classmethod
    def from_resolved(cls, stored: Mapping[str, Any]) -> Spec:
        """Read what `to_dict` returned, on any machine: no other file is read. Raises
        InputError."""
        from .stored import from_stored

        return cls(from_stored(stored))

    def replace(self, *, seed: int | None = None, trials: int | None = None) -> Spec:
        """Return the same spec with another seed, or another number of trials.

        Raises InputError for an invalid number, and for a seed if `seed` varies in the spec.
        """
        if seed is not None and "seed" in self.keys:
            raise varying_key_error("seed", seed, None, self.source)
        replaced = {"seed": seed, "trials": trials}
        changes = {key: checked(key, value) for key, value in replaced.items() if value is not None}
        if self.adaptive is not None:
            self.adaptive.check_trials(changes.get("trials", self.trials))
        return Spec(replace(self.parts, **changes))

    def with_strategy(self, strategy: object) -> Spec:
        """Return the same spec with one strategy for all points: see `Scenario.with_strategy`.

        Raises InputError for an invalid strategy, and if the strategy varies in the spec.
        """
        from ...scenarios.strategy_code import loaded

        text, codes = loaded(strategy)
        if STRATEGY in map(scenario_key, self.keys):
            raise varying_key_error("strategy", text, None, self.source)
        *below, last = self._base.over or (Layer(None, self._base.folder, {}),)
        over = (*below, replace(last, values={**last.values, STRATEGY: text}))
        return Spec(replace(self.parts, base=replace(self._base, over=over), codes=codes))

    def with_code(self, codes: Mapping[str, Code]) -> Spec:
        """Return the same spec with the code that its strategies refer to, by these references."""
        return Spec(replace(self.parts, codes=codes)) if codes else self

    def with_presets_of(self, other: Spec) -> Spec:
        """Return the same spec with its presets as they were when `other` was made."""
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
        """The keys that vary: those of the axes in order, then those that only a [[point]] sets."""
        explicit = (key for _, values in self.parts.points for key in values)
        return tuple(dict.fromkeys((*self._grid.keys, *explicit)))

    def point(self, index: int) -> Point:
        """Return a point by its number. Raises IndexError if there is none."""
        if not 0 <= index < self.size:
            raise IndexError(f"point {index} of {self.size}")
        if index < len(self._grid):
            return Point(index, None, self._grid.values(index))
        name, values = self.parts.points[index - len(self._grid)]
        return Point(index, name, dict(values))

    def points(self) -> Iterator[Point]:
        """Yield all points in order."""
        return map(self.point, range(self.size))

    def effective_values(self, index: int) -> dict[str, Any]:
        """Return the value that every key of `keys` has at a point, whether or not it sets it.

        Values are as a scenario file has them; None for an unset key, and without a preset, a file
        or a built-in scenario. Raises the errors of `scenario`.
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
            elif key == "seed":  # That of the scenario may be derived from the point's values.
                values[key] = self.seed
            else:
                scenario = scenario or self.scenario(index)
                value = scenario.value(layer_key(key))
                for part in parts_of(key):
                    value = value.get(part) if isinstance(value, Mapping) else None
                values[key] = value
        return values

    def in_force(self, index: int) -> dict[str, Any]:
        """The earlier name of `effective_values`."""
        warn_renamed("Spec.in_force", "Spec.effective_values")
        return self.effective_values(index)

    def scenario(self, index: int) -> Scenario:
        """Return the scenario of a point, with its seed and `trials`.

        Raises IndexError if there is no such point, and InputError for an invalid scenario: one
        line with the spec, the key, the value, and the point with its values.
        """
        point = self.point(index)
        try:
            return self._scenario(point.values)
        except InputError as error:
            raise self._point_error(point, error) from None

    def simulated(self, index: int) -> Simulated:
        """Return what is simulated at a point of a valid spec, as `scenario` has it.

        This is much faster, as points share most tables with others.
        """
        if index >= len(self._grid):
            return self.scenario(index)
        positions = self._grid.positions(index)
        tables = [built.get(place(positions)) for place, built in self._tables]
        if None in tables:
            return self._with_tables_kept(index)
        is_common = self.common_random_numbers and "seed" not in self.keys
        seed = self.seed if is_common else self._seed(self._grid.values(index))
        return Simulated(seed, *tables)  # type: ignore[arg-type]

    def table(self, name: str, index: int) -> Any:
        """Return one table of `simulated`, such as "timeouts", without building the others."""
        if index < len(self._grid):
            place, built = self._tables[_TABLES.index(name)]
            if (table := built.get(place(self._grid.positions(index)))) is not None:
                return table
        return getattr(self._with_tables_kept(index), name)

    def distinct_points(self, table: str) -> list[int]:
        """Return some points, in order, among which a table has all of its values."""
        return self._first_points([self._axes_of([table])])

    def strategy_points(self) -> list[int]:
        """Return some points, in order, among which all strategies and detectors occur."""
        return self._first_points([self._axes_of([STRATEGY, FORMULA, "timeouts.detector"])])

    def _check_parameters(self) -> None:
        """Raise InputError for a parameter that varies, or is set by -p, and that no point uses."""
        all_keys = (*self.keys, *(key for layer in self._base.over for key in layer.values))
        for key in filter(is_parameter, all_keys):
            name = key.removeprefix(f"{PARAMETERS}.")
            tables: list[Timeouts] = [self.table("timeouts", i) for i in self.strategy_points()]
            if not any(uses_parameter(timeouts, name) for timeouts in tables):
                known = {other for x in tables for other, _ in x.parameters or ()} - {name}
                others = f"; the other parameters are {', '.join(sorted(known))}" if known else ""
                raise InputError(f"no formula or class of this sweep uses {name}{others}", key=key)

    def _with_tables_kept(self, index: int) -> Scenario:
        """Return the scenario of a point, and keep its tables for the points that share them."""
        scenario = self.scenario(index)
        if index < len(self._grid):
            positions = self._grid.positions(index)
            for table, (place, built) in zip(_TABLES, self._tables, strict=True):
                # With places, each network has a matrix of its own, which can take megabytes.
                if len(built) < _BUILT_MAX and not (table == "network" and scenario.network.places):
                    built[place(positions)] = getattr(scenario, table)
        return scenario

    @cached_property
    def _tables(self) -> list[tuple[Callable[[Sequence[int]], Any], dict[Any, Any]]]:
        """For each table: a function that picks a point's positions on the axes that decide the
        table, and the structs that were built so far, by these positions."""
        # The network depends on the cluster only through places, and is not kept then.
        sources = {table: source for source, table in DEPENDENT.items() if table != "network"}
        deciding = (self._axes_of({table, sources.get(table, table)}) for table in _TABLES)
        return [(itemgetter(*axes) if axes else len, {}) for axes in deciding]

    def swept_values(
        self, points: Sequence[int], convert: Callable[[Any], Any]
    ) -> dict[str, list[Any]]:
        """Return the `effective_values` of many points by key, each passed through `convert`."""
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
        """Build the scenario of a point from the last one, which is mostly its neighbour."""
        *below, own = self._base.layers(values)
        top = {**own.values, "seed": self._seed(values), "trials": self.trials}
        layers = (*below, Layer(own.source, own.folder, top))
        self._last = Scenario.from_layers(layers, self.parts.known, self._last, self.parts.codes)
        if self.adaptive is not None:
            self.adaptive.check_stop(self._last.stop.on)
        return self._last

    def validate(self, progress: Progress | None = None) -> None:
        """Check the scenario of every point, so that a sweep does not fail halfway.

        A second call returns at once. Raises the error of `scenario` for the first invalid point.
        """
        for index in self._reporting(() if self._is_valid else self._to_check(), progress):
            self._with_tables_kept(index)
        if not self._is_valid:
            self._check_parameters()
        self._is_valid = True

    def without_conflicts(self, progress: Progress | None = None) -> tuple[Spec, list[str]]:
        """Return the spec without combinations that are refused, though each value is valid by
        itself, and a line for each that says why.

        An election timeout, for instance, may be too short for some of the heartbeat intervals.
        Raises the error of `scenario` for points that are invalid for another reason.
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
                # The options gave the values, not the file that the error names.
                reasons.append(f"{_shown(point)}: {InputError(error.problem, key=error.key)}")
        spec = Spec(replace(self.parts, excludes=(*self.parts.excludes, *excludes)))
        spec._check_parameters()
        spec._is_valid = True
        return spec, reasons

    def _to_check(self) -> Sequence[int]:
        """Return points in order; if all of them are valid, so are the others.

        Each rule concerns the values of few keys. Of the points in which these are the same, it is
        enough to check the first.
        """
        each_axis = {(i,) for i in range(len(self._grid.axes))}
        return self._first_points(each_axis | {*map(self._axes_of, CHECKS.values())})

    def _first_points(self, groups: Iterable[tuple[int, ...]]) -> list[int]:
        """Return the first point with each combination of each group of axes, and all [[point]]."""
        import numpy as np

        firsts = map(self._grid.first_points, groups if self._grid.axes else ())
        explicit = np.arange(len(self._grid), self.size)
        return sorted({*np.concatenate([*firsts, explicit]).tolist()})

    def _axes_of(self, concerned: Iterable[str]) -> tuple[int, ...]:
        """Return the axes that set any of these tables and keys."""
        names = {*BASE_KEYS, *concerned}
        return tuple(
            i
            for i, axis in enumerate(self._grid.axes)
            if any(not names.isdisjoint(self._named_in_checks(key)) for key in axis.keys)
        )

    def _named_in_checks(self, key: str) -> set[str]:
        """Return the names by which `CHECKS` refers to a key, and "under" if all rules concern it.

        A setting sets times in two tables, and so does a strategy.
        """
        whole = scenario_key(key)
        names = {whole, whole.rpartition(".")[0]}
        sets_others = is_setting(whole) or whole in (STRATEGY, FORMULA)
        if sets_others:
            names |= {"timeouts", "protocol", "protocol.priority"}
        # The events of a built-in scenario depend on these.
        decides = sets_others or whole in builtin.DECIDING_KEYS
        has_builtin = self._base.sources.under is not None or "under" in self.keys
        return names | {"under"} if has_builtin and decides else names

    def _reporting(self, points: Sequence[int], progress: Progress | None) -> Iterator[int]:
        """Yield points, and report the progress among all of the spec."""
        for number, index in enumerate(points):
            if progress is not None and number % _PROGRESS_EVERY == 0:
                progress(index, self.size)
            yield index
        if progress is not None:
            progress(self.size, self.size)

    def to_dict(self) -> dict[str, Any]:
        """Return the spec, ready for JSON, with the contents of all presets and files it uses.

        `from_resolved` turns it back into an equal spec. The order of keys matters: keep it.
        """
        from .stored import to_stored

        return to_stored(self.parts)

    @cached_property
    def identity(self) -> identity.Identity:
        """All that determines the results; see `fingerprint`. Raises InputError for an unreadable
        file."""
        return identity.identity(self.parts, self._grid)

    def fingerprint(self) -> str:
        """Return a SHA-256, in hex, of all that determines the results of a trial.

        Names and the number of trials are not part of it, so that a sweep can add trials to results
        with the same fingerprint.
        """
        return identity.fingerprint(self.identity)

    def differences(self, other: Spec, places: tuple[str, str] = ("here", "there")) -> list[str]:
        """Return what differs in the identities of two specs, one line each.

        `places` says where this spec and the other one are. Equal fingerprints give an empty list.
        """
        return identity.differences(self.identity, other.identity, places)

    def _seed(self, values: Mapping[str, Any]) -> int:
        """Return the seed of a point: the sweep's, or a hash of that and the point's values."""
        seed: int = checked("seed", values["seed"], self.source) if "seed" in values else self.seed
        if self.common_random_numbers:
            return seed
        others = {key: self._comparable_value(key, values[key]) for key in values if key != "seed"}
        return int(digest([seed, others])[:16], 16)  # The first 64 bits.

    def _comparable_value(self, key: str, value: Any) -> Any:
        """Return a value as in the fingerprint, so that equal specs give their points equal seeds.

        The contents of a file are hashed once, not for every point.
        """
        if type(value) in (int, float, bool):
            return value
        at = key, repr(value)
        if at not in self._comparable:
            base, known = self._base, self.parts.known
            self._comparable[at] = comparable_value(key, value, base.source, base.folder, known)
        return self._comparable[at]

    def _point_error(self, point: Point, error: InputError) -> InputError:
        """Add the point to an error, and the option that gave the wrong value."""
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
        """Return whether an invalid point is a combination of values that are valid by themselves:
        for at least two axes, another value of that axis alone makes the point valid."""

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
    """The values of a point, for a message."""
    values = ", ".join(f"{key} = {show(value)}" for key, value in point.values.items())
    values = values or "[base] unchanged"
    return values if len(values) <= _SHOWN_MAX else values[: _SHOWN_MAX - 3] + "..."


def template() -> str:
    """Return the text of an example spec, with comments that explain what else can be set."""
    return (resources.files(__package__) / "template.toml").read_text(encoding="utf-8")


def needed_columns(spec: Spec) -> tuple[str, ...]:
    """Return the columns of a point's row that `has_enough` takes."""
    return ("trials", *(spec.adaptive.columns if spec.adaptive else ()))


def has_enough(spec: Spec, trials: int, *cells: float | None) -> bool:
    """Return whether a point needs no more trials; the arguments are its `needed_columns`."""
    if trials < spec.trials:
        return False
    return spec.adaptive is None or spec.adaptive.is_enough(trials, *cells)
