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
_CLOSE, _NOISY, _REMEASURED = 0.04, 1.25, 4
"""Split votes make a rough tail noisy. Settings within `_CLOSE` of the best get `_REMEASURED` times
the crashes wherever the ends of their confidence interval have a ratio above `_NOISY`."""
_GRID_KEYS_MAX = 4
"""With more keys than this, the coarse grid varies only one key at a time."""
_SEARCH_SHARE = 0.6
"""The crashes for one setting in all environments together, as a share of those for a result."""
_SEARCH_CRASHES = 2
"""Leaders crash this many times as often during the search. The noise comes from too few crashes,
whereas most of the time goes into the stalls between them."""
_RESOLUTION, _SEARCH_RESOLUTION = 1.03, 1.2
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
    share_of_limit: float = 1.0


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
        limit = self.limit * attempt.share_of_limit
        crashes = self.crashes * (1 if attempt.is_final else _SEARCH_CRASHES)
        scenario = scenario.replace(seed=seed)
        return best_factor(
            scenario,
            fit(scenario, limit, crashes, attempt.size, attempt.guess),
            self.by,
            limit=limit,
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
        self._contest, self._entrant = contest, entrant
        self._bounds = bounds = contest.entrants[entrant].bounds
        self._scenarios = scenarios = contest.entrants[entrant].scenarios
        lossy = [i for i, x in enumerate(scenarios) if is_lossy(x)]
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
        guesses = {i: x.guess for i, x in self._tried.get(best, {}).items() if not x.problem}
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
        yield from self._try([*settings], environments)
        yield from self._remeasure([*settings])
        best = min(settings, key=self._cost)
        return best, settings[best]

    def _try_finalists(self) -> Steps[KeyValues]:
        """Try the best settings in the deferred environments, or all if they fail only there."""
        ranked = sorted(self._tried, key=self._cost)
        costs = {setting: self._cost(setting)[1] for setting in ranked}
        for settings in (ranked[:_FINALISTS], ranked):
            yield from self._try(settings, self._deferred)
            best = min(settings, key=self._cost)
            failed = {i for i, x in self._tried[best].items() if x.problem}
            if not failed or failed - {*self._deferred}:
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
        first, home, size = settings[0], environments[0], self._contest.search_size

        def scale(setting: KeyValues, i: int) -> float | None:
            fitted = self._tried.get(setting, {}).get(i)
            return None if fitted is None or fitted.problem else fitted.guess

        def guess(setting: KeyValues, i: int) -> float | None:
            base, own, there = scale(first, home), scale(setting, home), scale(first, i)
            return there * own / base if base and own and there else there or base

        pairs = [(x, i) for x in settings for i in environments if i not in self._tried.get(x, {})]
        for differences in range(3):
            now = [(x, i) for x, i in pairs if (x != first) + (i != home) == differences]
            yield from self._fit([Attempt(self._entrant, i, x, size, guess(x, i)) for x, i in now])

    def _remeasure(self, settings: list[KeyValues]) -> Steps[None]:
        """Repeat the noisy fits of the best settings with more crashes, if the race is close."""
        best = sorted(settings, key=self._cost)[:_FINALISTS]
        close = [x for x in best if self._cost(x) <= (0, self._cost(best[0])[1] + _CLOSE)]
        new = [x for x in close if x not in self._remeasured] if len(close) > 1 else []
        self._remeasured.update(new)
        size, attempts = _REMEASURED * self._contest.search_size, []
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
        others = [self._cost(x) for x in self._tried if {*best} - {*x} == {best[key]}]
        return not others or any(n != problems or abs(x - cost) > _FLAT for n, x in others)

    def _cost(self, setting: KeyValues) -> tuple[int, float]:
        """Return the number of problems, and the mean logarithm of the ranked figure."""
        fits = self._tried[setting].values()
        logs = (math.log(getattr(x.expectation, self._contest.by) + 1e-9) for x in fits)
        return sum(x.problem is not None for x in fits), sum(logs) / len(fits)

    def work_in_rough_fits(self) -> float:
        """Estimate the work of `steps`, as a multiple of one rough fit in the first environment."""
        costs = [x.cluster.nodes * (_LOSSY_COST if is_lossy(x) else 1) for x in self._scenarios]
        deferred = sum(costs[i] for i in self._deferred)
        tried = self._settings_max * (sum(costs) - deferred) + _FINALISTS * deferred
        searched = tried * self._contest.search_size if self._bounds else 0
        return (searched + sum(costs) * max(self._contest.size, ROUGH)) / (costs[0] * ROUGH)


def _grid(bounds: Bounds) -> list[Position]:
    if len(bounds) > _GRID_KEYS_MAX:
        return _around((0.5,) * len(bounds), 0.5, range(len(bounds)))
    return [*itertools.product((0.5, 0.0, 1.0), repeat=len(bounds))]


def _around(position: Position, step: float, keys: Sequence[int]) -> list[Position]:
    moved = (
        (*position[:i], share + by, *position[i + 1 :])
        for i, share in enumerate(position)
        if i in keys
        for by in (-step, step)
        if 0 <= share + by <= 1
    )
    return [position, *moved]


def _setting(bounds: Bounds, position: Position) -> KeyValues:
    """Return the values at a position. Ranges of positive numbers are divided geometrically."""
    values = []
    for (key, (low, high)), share in zip(bounds.items(), position, strict=True):
        value = low * (high / low) ** share if low > 0 else low + (high - low) * share
        digits = 2 - math.floor(math.log10(min(high - low, abs(value) or math.inf)))
        values.append((key, round(value, digits) if 0 < share < 1 else high if share else low))
    return (*values,)
