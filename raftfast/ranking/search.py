"""Searches each strategy's best setting.

The method is a compass search. It starts at the best point of a coarse grid, tries a step in both
directions of each key, moves to the best point, and halves the step. The objective is the number of
environments with a problem, and then the geometric mean of the ranked figure.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Generator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from .._util.limits import SEED_MAX
from ..runs.long_run.precision import ROUGH
from .entrants import Bounds, Entrant, KeyValues
from .fit import Fitted, fit, is_lossy
from .larger_factors import best_factor
from .scheduler import Found

_REFINEMENTS = 3
"""The last step is then a sixteenth of a key's range."""
_FLAT = 0.015
"""A key is not refined if its whole range changes the figure by less than this share."""
_FINALISTS = 3
"""Only this many of the best settings are also tried in the environments that lose messages."""
_LOSSY_SHARE_MAX = 0.25
"""If more of the environments lose messages, they weigh too much to be left to the finalists."""
_CLOSE = 0.04
_NOISY = 1.25
_REMEASURED = 4
"""Split votes make a rough tail noisy. Settings within `_CLOSE` of the best get `_REMEASURED` times
the crashes wherever the ends of their confidence interval have a ratio above `_NOISY`."""
_GRID_KEYS_MAX = 4
"""With more keys than this, the coarse grid varies only one key at a time."""
_SEARCH_SHARE = 0.6
"""The crashes for one setting in all environments together, as a share of those for a result."""
_SEARCH_CRASHES = 2
"""Leaders crash this many times as often during the search. The noise comes from too few crashes,
whereas most of the time goes into the stalls between them."""
_RESOLUTION = 1.03
_SEARCH_RESOLUTION = 1.2
"""Larger factors are tried if they might gain this ratio, for a result and during the search."""
_LOSSY_COST = 4
"""A fit takes about this many times as long if messages are lost, because it tries more factors."""


class Attempt(NamedTuple):
    """One fit of a factor."""

    entrant: int
    environment: int
    setting: KeyValues
    size: int
    guess: float | None
    is_final: bool = False


Position = tuple[float, ...]
"""A setting, as a share of each key's range."""
Steps = Generator[list[Attempt], list[Fitted], Found]
"""A computation that yields the fits that it needs next, and receives their results."""


@dataclass(frozen=True)
class Contest:
    """Everything that the fits of a ranking have in common. `by` is the figure to minimise."""

    entrants: Sequence[Entrant]
    limit: float
    crashes: float
    by: str
    size: int
    seed: int

    def run(self, attempt: Attempt) -> Fitted:
        """Fit a factor. All settings meet the same random numbers, and winners meet fresh ones."""
        seed = (self.seed + 2 * attempt.environment + attempt.is_final) & SEED_MAX
        scenario = self.entrants[attempt.entrant].scenario(attempt.environment, attempt.setting)
        crashes = self.crashes * (1 if attempt.is_final else _SEARCH_CRASHES)
        scenario = scenario.replace(seed=seed)
        return best_factor(
            scenario,
            fit(scenario, self.limit, crashes, attempt.size, attempt.guess),
            self.by,
            limit=self.limit,
            crashes=crashes,
            size=attempt.size,
            resolution=_RESOLUTION if attempt.is_final else _SEARCH_RESOLUTION,
        )

    @property
    def search_size(self) -> int:
        share = _SEARCH_SHARE / len(self.entrants[0].scenarios)
        return max(min(ROUGH, self.size), round(share * self.size))


class SettingSearch:
    """The search for one entrant. Its `steps` only ask for fits, which scheduler.py runs."""

    def __init__(self, contest: Contest, entrant: int) -> None:
        self._contest = contest
        self._entrant = entrant
        self._bounds = bounds = contest.entrants[entrant].bounds
        self._scenarios = scenarios = contest.entrants[entrant].scenarios
        lossy = [i for i, scenario in enumerate(scenarios) if is_lossy(scenario)]
        self._deferred = lossy if len(lossy) <= _LOSSY_SHARE_MAX * len(scenarios) else []
        self._tried: dict[KeyValues, dict[int, Fitted]] = {}
        self._remeasured: set[KeyValues] = set()
        self._settings_max = len(_grid(bounds)) + 2 * _REFINEMENTS * len(bounds) if bounds else 0
        self.fits_at_most = (self._settings_max + 1) * len(scenarios)  # apart from repeated fits

    def steps(self) -> Steps[tuple[KeyValues, list[Fitted]]]:
        """Find the best setting, and measure it anew in each environment."""
        best: KeyValues = ()
        if self._bounds:
            best = yield from self._descend()
            if self._deferred:
                best = yield from self._try_finalists()
        tried = self._tried.get(best, {})
        guesses = {i: fitted.guess for i, fitted in tried.items() if not fitted.problem}
        fits = yield [
            Attempt(self._entrant, i, best, self._contest.size, guesses.get(i), is_final=True)
            for i in range(len(self._scenarios))
        ]
        return best, fits

    def _descend(self) -> Steps[KeyValues]:
        best, position = yield from self._best_of(_grid(self._bounds))
        # Decide this now, because later steps are too small to tell a flat key from noise.
        keys = [i for i in range(len(self._bounds)) if self._matters(best, i)]
        for halvings in range(2, 2 + _REFINEMENTS):
            if 2 * self._cost(best)[0] > len(self._tried[best]):
                break  # Small steps will not mend a setting that fails in most environments.
            best, position = yield from self._best_of(_around(position, 0.5**halvings, keys))
        return best

    def _best_of(self, positions: list[Position]) -> Steps[tuple[KeyValues, Position]]:
        settings = {_setting(self._bounds, position): position for position in positions}
        environments = [i for i in range(len(self._scenarios)) if i not in self._deferred]
        yield from self._try(list(settings), environments)
        yield from self._remeasure(list(settings))
        best = min(settings, key=self._cost)
        return best, settings[best]

    def _try_finalists(self) -> Steps[KeyValues]:
        """Try the best settings in the deferred environments, or all if they fail only there."""
        ranked = sorted(self._tried, key=self._cost)
        costs = {setting: self._cost(setting)[1] for setting in ranked}
        for settings in (ranked[:_FINALISTS], ranked):
            yield from self._try(settings, self._deferred)
            best = min(settings, key=self._cost)
            failed = {i for i, fitted in self._tried[best].items() if fitted.problem}
            if not failed or failed - set(self._deferred):
                break
        first = ranked[0]
        if self._cost(first)[0] or costs[best] - costs[first] <= _FLAT:
            return best
        # With loss, a rough factor can be off by a quarter, so it must not overturn a clear lead.
        size = _REMEASURED * self._contest.search_size
        yield from self._fit(
            [
                Attempt(self._entrant, i, setting, size, self._tried[best][i].guess)
                for setting in (first, best)
                for i in self._deferred
            ]
        )
        return min(first, best, key=self._cost)

    def _try(self, settings: list[KeyValues], environments: list[int]) -> Steps[None]:
        """Fit the new settings. The first setting and environment predict the others' factors."""
        first = settings[0]
        home = environments[0]
        size = self._contest.search_size

        def scale(setting: KeyValues, i: int) -> float | None:
            fitted = self._tried.get(setting, {}).get(i)
            return None if fitted is None or fitted.problem else fitted.guess

        def guess(setting: KeyValues, i: int) -> float | None:
            base = scale(first, home)
            own = scale(setting, home)
            there = scale(first, i)
            if base and own and there:
                return there * own / base
            return there or base

        # A fit's stage is the number of ways in which it differs from the first fit.
        stages: list[list[tuple[KeyValues, int]]] = [[], [], []]
        for setting, i in itertools.product(settings, environments):
            if i not in self._tried.get(setting, {}):
                differences = (setting != first) + (i != home)
                stages[differences].append((setting, i))
        for stage in stages:
            yield from self._fit(
                [
                    Attempt(self._entrant, i, setting, size, guess(setting, i))
                    for setting, i in stage
                ]
            )

    def _remeasure(self, settings: list[KeyValues]) -> Steps[None]:
        """Repeat the noisy fits of the best settings with more crashes, if the race is close."""
        best = sorted(settings, key=self._cost)[:_FINALISTS]
        close_cost = (0, self._cost(best[0])[1] + _CLOSE)
        close = [setting for setting in best if self._cost(setting) <= close_cost]
        new = []
        if len(close) > 1:
            new = [setting for setting in close if setting not in self._remeasured]
        self._remeasured.update(new)
        size = _REMEASURED * self._contest.search_size
        attempts = []
        for setting in new:
            for i, fitted in self._tried[setting].items():
                low, high = fitted.expectation.interval(self._contest.by)
                if high > _NOISY * low:
                    attempts.append(Attempt(self._entrant, i, setting, size, fitted.guess))
        yield from self._fit(attempts)

    def _fit(self, attempts: list[Attempt]) -> Steps[None]:
        for attempt, fitted in zip(attempts, (yield attempts), strict=True):
            self._tried.setdefault(attempt.setting, {})[attempt.environment] = fitted

    def _matters(self, best: KeyValues, key: int) -> bool:
        """Return whether changing only one key of the best setting has changed the result."""
        problems, cost = self._cost(best)
        neighbours = [other for other in self._tried if set(best) - set(other) == {best[key]}]
        if not neighbours:
            return True
        for neighbour in neighbours:
            other_problems, other_cost = self._cost(neighbour)
            if other_problems != problems or abs(other_cost - cost) > _FLAT:
                return True
        return False

    def _cost(self, setting: KeyValues) -> tuple[int, float]:
        """Return the number of problems, and the mean logarithm of the ranked figure."""
        fits = self._tried[setting].values()
        logs = (math.log(getattr(fitted.expectation, self._contest.by) + 1e-9) for fitted in fits)
        return sum(fitted.problem is not None for fitted in fits), sum(logs) / len(fits)

    def work_in_rough_fits(self) -> float:
        """Estimate the work of `steps`, as a multiple of one rough fit in the first environment."""
        costs = [
            scenario.cluster.nodes * (_LOSSY_COST if is_lossy(scenario) else 1)
            for scenario in self._scenarios
        ]
        deferred = sum(costs[i] for i in self._deferred)
        tried = self._settings_max * (sum(costs) - deferred) + _FINALISTS * deferred
        searched = tried * self._contest.search_size if self._bounds else 0
        return (searched + sum(costs) * max(self._contest.size, ROUGH)) / (costs[0] * ROUGH)


def _grid(bounds: Bounds) -> list[Position]:
    if len(bounds) > _GRID_KEYS_MAX:
        return _around((0.5,) * len(bounds), 0.5, range(len(bounds)))
    return list(itertools.product((0.5, 0.0, 1.0), repeat=len(bounds)))


def _around(position: Position, step: float, keys: Sequence[int]) -> list[Position]:
    positions = [position]
    for i, share in enumerate(position):
        if i not in keys:
            continue
        for moved in (share - step, share + step):
            if 0 <= moved <= 1:
                positions.append((*position[:i], moved, *position[i + 1 :]))
    return positions


def _setting(bounds: Bounds, position: Position) -> KeyValues:
    """Return the values at a position. Ranges of positive numbers are divided geometrically."""
    values = []
    for (key, (low, high)), share in zip(bounds.items(), position, strict=True):
        value = low * (high / low) ** share if low > 0 else low + (high - low) * share
        digits = 2 - math.floor(math.log10(min(high - low, abs(value) or math.inf)))
        if 0 < share < 1:
            values.append((key, round(value, digits)))
        else:
            values.append((key, high if share else low))
    return tuple(values)
