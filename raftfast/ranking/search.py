"""Searches each strategy's best setting, and shares the simulations between the processor cores."""

from __future__ import annotations

import heapq
import itertools
import math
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
from .fit import Fitted, fit

Found = TypeVar("Found")

_REFINEMENTS = 3
_FLAT = 0.015
"""A key is not refined if its whole range changes the figure by less than this share."""
_GRID_KEYS_MAX = 4
"""With more keys than this, the coarse grid varies only one key at a time."""
_SEARCH_SHARE = 0.6
"""The crashes for one setting in all environments together, as a share of those for a result."""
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
        """Return the most fits that `best` can need."""
        bounds = self.entrants[entrant].bounds
        settings = len(_grid(bounds)) + 2 * _REFINEMENTS * len(bounds) if bounds else 0
        return (settings + 1) * len(self._environments)

    def best(self, entrant: int) -> Steps[tuple[Setting, list[Fitted]]]:
        """Search a coarse grid, refine its best point, and measure the winner anew."""
        bounds = self.entrants[entrant].bounds
        tried: dict[Setting, list[Fitted]] = {}
        guesses: list[float | None] = [None for _ in self._environments]
        best: tuple[float, ...] = ()
        keys: Sequence[int] = range(len(bounds))
        for step in range(_REFINEMENTS + 1 if bounds else 0):
            places = _around(best, 0.5 ** (step + 1), keys) if step else _grid(bounds)
            settings = {_setting(bounds, place): place for place in places}
            new = [setting for setting in settings if setting not in tried]
            fits = yield [
                Attempt(entrant, i, setting, self._search_size, guesses[i])
                for setting in new
                for i in self._environments
            ]
            count = len(self._environments)
            tried |= {x: fits[k * count : (k + 1) * count] for k, x in enumerate(new)}
            winner = min(settings, key=lambda setting: self._cost(tried[setting]))
            best, guesses = settings[winner], [x.scale for x in tried[winner]]
            if step == 0:
                keys = [i for i in keys if self._matters(tried, winner, i)]
            if all(x.problem for x in tried[winner]):
                break
        setting = _setting(bounds, best)
        final = [Attempt(entrant, i, setting, self.size, x, True) for i, x in enumerate(guesses)]
        return setting, (yield final)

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

    def _matters(self, tried: dict[Setting, list[Fitted]], best: Setting, key: int) -> bool:
        """Return whether changing only one key of the best setting has changed the result."""
        problems, cost = self._cost(tried[best])
        others = [x for x in tried if x != best and (*x[:key], best[key], *x[key + 1 :]) == best]
        costs = [self._cost(tried[setting]) for setting in others]
        most = cost + _FLAT * len(self._environments)
        return not costs or max(costs) > (problems, most)

    def _cost(self, fits: Sequence[Fitted]) -> tuple[int, float]:
        figures = (getattr(x.expectation, self.by) for x in fits)
        return sum(x.problem is not None for x in fits), sum(math.log(x + 1e-9) for x in figures)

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
                    done, left[i] = done + 1, left[i] - 1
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
