"""Searches each strategy's best setting, and shares the simulations between the processor cores.

The method is a compass search. It starts at the best point of a coarse grid, tries a step in both
directions of each key, moves to the best point, and halves the step. The objective is the number of
environments with a problem, and then the geometric mean of the ranked figure.
"""

from __future__ import annotations

import heapq
import itertools
import math
import time
from collections.abc import Generator, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, wait
from dataclasses import dataclass
from typing import NamedTuple, TypeVar

from .._util import cores
from .._util.aliases import Progress
from .._util.limits import SEED_MAX
from .._util.processes import submitter
from ..runs.long_run.trials import ROUGH
from .entrants import Bounds, Entrant, Setting
from .fit import Fitted, fit, is_lossy

Found = TypeVar("Found")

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
_GUESSED_COST = 0.4
"""The time for a crash in a fit with a predicted factor, relative to the first rough fit."""
CURVE = (4.0, 0.25)
"""The further points of a plotted curve, as multiples of the limit on needless elections."""


class Attempt(NamedTuple):
    """One fit of a factor."""

    entrant: int
    environment: int
    setting: Setting
    size: int
    guess: float | None
    is_final: bool = False
    share_of_limit: float = 1.0


Tried = dict[Setting, dict[int, Fitted]]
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
        return fit(scenario.replace(seed=seed), limit, self.crashes, attempt.size, attempt.guess)

    @property
    def _environments(self) -> range:
        return range(len(self.entrants[0].scenarios))

    @property
    def _search_size(self) -> int:
        return max(
            min(ROUGH, self.size), round(_SEARCH_SHARE * self.size / len(self._environments))
        )

    def fits_at_most(self, entrant: int) -> int:
        """Return the most fits that `best` can need, apart from repeated fits."""
        bounds = self.entrants[entrant].bounds
        settings = len(_grid(bounds)) + 2 * _REFINEMENTS * len(bounds) if bounds else 0
        return (settings + 1) * len(self._environments)

    def estimated_s(self, jobs: int | None) -> float:
        """Estimate the time for the strategies in Python code, from one rough fit of each."""
        total_s, finals = 0.0, len(self._environments)
        for i, entrant in enumerate(self.entrants):
            if entrant.scenarios[0].timeouts.code:
                began_s = time.monotonic()
                self.run(Attempt(i, 0, (), min(ROUGH, self.size), None))
                crashes = (self.fits_at_most(i) - finals) * self._search_size + finals * self.size
                seconds = (time.monotonic() - began_s) * crashes / min(ROUGH, self.size)
                total_s += seconds / min(cores.workers(jobs), self.fits_at_most(i))
        return _GUESSED_COST * total_s

    def best(self, entrant: int) -> Steps[tuple[Setting, list[Fitted]]]:
        """Search a coarse grid, refine its best point, and measure the winner anew."""
        bounds = self.entrants[entrant].bounds
        slow = [i for i, x in enumerate(self.entrants[entrant].scenarios) if is_lossy(x)]
        slow = slow if len(slow) <= _LOSSY_SHARE_MAX * len(self._environments) else []
        quick = [i for i in self._environments if i not in slow]
        tried: Tried = {}
        remeasured: set[Setting] = set()
        best: tuple[float, ...] = ()
        winner: Setting = ()
        keys: Sequence[int] = range(len(bounds))
        for step in range(_REFINEMENTS + 1 if bounds else 0):
            places = _around(best, 0.5 ** (step + 1), keys) if step else _grid(bounds)
            settings = {_setting(bounds, place): place for place in places}
            yield from self._try(entrant, [*settings], quick, tried)
            yield from self._remeasure(entrant, [*settings], tried, remeasured)
            winner = min(settings, key=lambda setting: self._cost(tried[setting]))
            best = settings[winner]
            if step == 0:  # Later steps are too small to tell a flat key from noise.
                keys = [i for i in keys if self._matters(tried, winner, i)]
            if all(x.problem for x in tried[winner].values()):
                break
        ranked = sorted(tried, key=lambda setting: self._cost(tried[setting])) if slow else []
        for count in (_FINALISTS, len(ranked)) if ranked else ():
            yield from self._try(entrant, ranked[:count], slow, tried)
            winner = min(ranked[:count], key=lambda setting: self._cost(tried[setting]))
            problems = {i for i, x in tried[winner].items() if x.problem}
            if not problems or problems - {*slow}:
                break
        guesses = [tried[winner][i].scale if tried else None for i in self._environments]
        final = [Attempt(entrant, i, winner, self.size, x, True) for i, x in enumerate(guesses)]
        return winner, (yield final)

    def _try(
        self, entrant: int, settings: list[Setting], environments: list[int], tried: Tried
    ) -> Steps[None]:
        """Fit the settings that are new. The first setting and environment predict the others."""
        first, home = settings[0], environments[0]

        def guess(setting: Setting, i: int) -> float | None:
            own, model = tried.get(setting, {}), tried.get(first, {})
            known = model.get(i) or model.get(home)
            if known is None or known.problem:
                return None
            is_known = home in own and not (own[home].problem or model[home].problem)
            return known.scale * (own[home].scale / model[home].scale if is_known else 1)

        pairs = [(x, i) for x in settings for i in environments if i not in tried.get(x, {})]
        for distance in range(3):
            now = [(x, i) for x, i in pairs if (x != first) + (i != home) == distance]
            fits = yield [Attempt(entrant, i, x, self._search_size, guess(x, i)) for x, i in now]
            for (setting, i), fitted in zip(now, fits, strict=True):
                tried.setdefault(setting, {})[i] = fitted

    def _remeasure(
        self, entrant: int, settings: list[Setting], tried: Tried, done: set[Setting]
    ) -> Steps[None]:
        """Repeat the noisy fits of the best settings with more crashes, if the race is close."""
        best = sorted(settings, key=lambda setting: self._cost(tried[setting]))[:_FINALISTS]
        most = self._cost(tried[best[0]])[1] + _CLOSE * len(tried[best[0]])
        close = [x for x in best if self._cost(tried[x]) <= (0, most)]
        close = [x for x in close if x not in done] if len(close) > 1 else []
        done.update(close)
        attempts = [
            Attempt(entrant, i, setting, _REMEASURED * self._search_size, fitted.scale)
            for setting in close
            for i, fitted in tried[setting].items()
            for low, high in [fitted.expectation.interval(self.by)]
            if high > _NOISY * low
        ]
        for attempt, fitted in zip(attempts, (yield attempts), strict=True):
            tried[attempt.setting][attempt.environment] = fitted

    def curve(self, entrant: int, setting: Setting, scales: Sequence[float]) -> Steps[list[Fitted]]:
        """Fit the factors for the limits in CURVE, each in every environment."""
        size = 2 * self._search_size
        return (
            yield [
                Attempt(entrant, i, setting, size, scale * share ** (-1 / 3), True, share)
                for share in CURVE
                for i, scale in enumerate(scales)
            ]
        )

    def _matters(self, tried: Tried, best: Setting, key: int) -> bool:
        """Return whether changing only one key of the best setting has changed the result."""
        problems, cost = self._cost(tried[best])
        others = [x for x in tried if x != best and (*x[:key], best[key], *x[key + 1 :]) == best]
        costs = [self._cost(tried[setting]) for setting in others]
        flat = _FLAT * len(tried[best])
        return not costs or any(n != problems or abs(x - cost) > flat for n, x in costs)

    def _cost(self, fits: dict[int, Fitted]) -> tuple[int, float]:
        figures = (math.log(getattr(x.expectation, self.by) + 1e-9) for x in fits.values())
        return sum(x.problem is not None for x in fits.values()), sum(figures)

    def finish(
        self, searches: dict[int, Steps[Found]], expected: dict[int, int], jobs: int | None,
        progress: Progress | None,
    ) -> Generator[tuple[int, Found], None, None]:  # fmt: skip
        """Run a computation for each of some entrants, and yield each result once it is known.

        Earlier entrants go first, so that an interrupted ranking has some that are complete.
        `expected` holds the most fits that each computation needs.
        """
        workers = min(cores.workers(jobs), sum(expected.values()))
        waiting: list[tuple[int, int, Attempt]] = []
        results: dict[int, list[Fitted | None]] = {}
        running: dict[Future[Fitted], tuple[int, int]] = {}
        left, done, ready = dict(expected), 0, [*searches]
        with submitter(self.run, workers) as (submit, running_max):
            while ready or waiting or running:
                while ready:
                    i = ready.pop(0)
                    try:
                        attempts = searches[i].send(results.get(i))  # type: ignore[arg-type]
                    except StopIteration as stop:
                        left[i] = 0
                        yield i, stop.value
                        continue
                    results[i] = [None] * len(attempts)
                    ready += [i] if not attempts else []
                    for k, attempt in enumerate(attempts):
                        heapq.heappush(waiting, (i, k, attempt))
                if progress:
                    progress(done, done + sum(left.values()))
                while waiting and len(running) < running_max:
                    i, k, attempt = heapq.heappop(waiting)
                    running[submit(attempt)] = i, k
                for future in wait(running, return_when=FIRST_COMPLETED).done:
                    i, k = running.pop(future)
                    results[i][k] = future.result()
                    done, left[i] = done + 1, max(left[i] - 1, 1)
                    ready += [i] if None not in results[i] else []


def _grid(bounds: Bounds) -> list[tuple[float, ...]]:
    """Return the coarse grid. A place is a share of each key's range."""
    if len(bounds) > _GRID_KEYS_MAX:
        return _around((0.5,) * len(bounds), 0.5, range(len(bounds)))
    return [*itertools.product((0.5, 0.0, 1.0), repeat=len(bounds))]


def _around(place: tuple[float, ...], step: float, keys: Sequence[int]) -> list[tuple[float, ...]]:
    moved = (
        (*place[:i], share + by, *place[i + 1 :])
        for i, share in enumerate(place)
        if i in keys
        for by in (-step, step)
        if 0 <= share + by <= 1
    )
    return [place, *moved]


def _setting(bounds: Bounds, place: Sequence[float]) -> Setting:
    """Return the values at a place. Ranges of positive numbers are divided geometrically."""
    values = []
    for (key, (low, high)), share in zip(bounds.items(), place, strict=True):
        value = low * (high / low) ** share if low > 0 else low + (high - low) * share
        digits = 2 - math.floor(math.log10(min(high - low, abs(value) or math.inf)))
        values.append((key, round(value, digits) if 0 < share < 1 else high if share else low))
    return (*values,)
