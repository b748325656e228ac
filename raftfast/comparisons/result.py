"""The result of a comparison, and the rules that all comparisons share."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from .._util.deprecation import warn_renamed
from .._util.displayed import Displayed
from ..errors import InputError
from ..statistics.corrections import CORRECTIONS
from ..version import VERSION
from . import metrics as known
from .metric_rows import Comparison, Differences, judge

if TYPE_CHECKING:
    from ..runs.result import Result
    from ..scenarios.simulated import Simulated
    from ..statistics.quantiles import Sample
    from ..tuning.stall_rates import Stalls
    from .prices import Price

DECIDED = "decided"


@dataclass(frozen=True)
class Side:
    """One of the compared sides. Instead of a `result`, a point of a sweep has its number, and
    measured elections have their times."""

    name: str
    trials: int
    seed: int | None
    censored: int
    violations: int
    digest: str = ""
    result: Result | None = field(default=None, repr=False)
    point: int | None = None
    times: Sample | None = field(default=None, repr=False, compare=False)

    def to_dict(self) -> dict[str, Any]:
        """As a dict that strict JSON can hold, without the result."""
        names = ("name", "trials", "seed", "censored", "violations", "digest")
        head: dict[str, Any] = {} if self.point is None else {"point": self.point}
        strategy = None if self.result is None else self.result.strategy
        head |= {} if strategy is None else {"strategy": strategy}
        return {**head, **{name: getattr(self, name) for name in names}}


@dataclass(frozen=True)
class PairwiseResult:
    """One side compared with the reference: one row per metric.

    group: the other keys of the points of a sweep, which are equal on both sides; empty for
    scenarios. trials: those of the smaller side. paired: whether trial k used the same random
    numbers on both sides. have_leaders: whether the reference, and this side, had a leader in any
    trial.
    """

    name: str
    group: Mapping[str, Any]
    trials: int
    paired: bool
    rows: tuple[Comparison, ...]
    have_leaders: tuple[bool, bool] = (True, True)

    def to_dicts(self) -> list[dict[str, Any]]:
        """One dict per metric, which strict JSON can hold."""
        group = {"group": dict(self.group)} if self.group else {}
        return [{"name": self.name, **group, **row.to_dict()} for row in self.rows]


@dataclass(frozen=True, repr=False)
class Compared(Displayed):
    """The result of `compare`: every side compared with the reference.

    tests: the number of rows over which p is corrected (see `judge`). looks: the planned number of
    looks at a growing number of trials; look: how many there were. asked: the metrics that were
    asked for, empty for all. by: the key in which points of a sweep differ. skipped: the number of
    groups without the reference or without another point. prices: what each side costs while
    leaders stall, if that was asked for; stalls: how often and for how long, or "own".
    only_shown: whether only the headline metrics were compared, although none were asked for.

    Example:
        >>> [side.name for side in compare("etcd-3.4", "etcd-3.5", trials=100).sides]
        ['etcd-3.4', 'etcd-3.5']
    """

    reference: str
    sides: tuple[Side, ...]
    pairs: tuple[PairwiseResult, ...]
    band: float
    correction: str
    tests: int
    look: int = 1
    looks: int = 1
    asked: tuple[str, ...] = ()
    by: str | None = None
    skipped: int = 0
    prices: tuple[Price, ...] = ()
    stalls: Stalls | str | None = None
    only_shown: bool = False

    def __repr__(self) -> str:
        """One line with the most important difference of the first two sides."""
        pair, *others = self.pairs
        row = (self.shown_rows(pair) or pair.rows)[0]
        names = " with ".join(repr(name) for name in (pair.name, self.reference))
        finding = f"{row.metric} {row.words.partition(':')[0]}"
        more = f", and {len(others)} more" if others else ""
        return f"<Compared {self.by or ''}{' ' * bool(self.by)}{names}: {finding}{more}>"

    @property
    def paired(self) -> bool:
        """Whether trial k used the same random numbers on all sides."""
        return all(pair.paired for pair in self.pairs)

    @property
    def trials(self) -> int:
        """The number of trials of the smallest side."""
        return min(pair.trials for pair in self.pairs)

    @property
    def violations(self) -> int:
        """How often Raft's safety was violated, over all sides."""
        return sum(side.violations for side in self.sides)

    def shown_rows(self, pair: PairwiseResult) -> list[Comparison]:
        """The rows that were asked for, or else the headline metrics that can change."""
        if self.asked:
            return [*pair.rows]
        return [row for row in pair.rows if known.is_headline(row.metric) and _has_change(row)]

    @property
    def duels(self) -> tuple[PairwiseResult, ...]:
        """The earlier name of `pairs`."""
        warn_renamed("Compared.duels", "Compared.pairs")
        return self.pairs

    def shown(self, duel: PairwiseResult) -> list[Comparison]:
        """The earlier name of `shown_rows`."""
        warn_renamed("Compared.shown", "Compared.shown_rows")
        return self.shown_rows(duel)

    @property
    def is_settled(self) -> bool:
        """Whether more trials would settle none of the shown rows."""
        rows = (row for pair in self.pairs for row in self.shown_rows(pair))
        return not any(map(_needs_more_trials, rows))

    def rows(self) -> list[dict[str, Any]]:
        """A flat dict for each metric of each side but the reference, as for a data frame.

        For points of a sweep, the keys that both sides have in common come first.
        """
        keys = dict.fromkeys(key for pair in self.pairs for key in pair.group)
        return [
            {**{key: pair.group.get(key) for key in keys}, "name": pair.name, **row.cells()}
            for pair in self.pairs
            for row in pair.rows
        ]

    def to_dict(self) -> dict[str, Any]:
        """Return the output of `raftfast compare --format json`, as a dict that strict JSON can
        hold."""
        by = {} if self.by is None else {"by": self.by}
        return {
            "raftfast": {"version": VERSION},
            **by,
            "reference": self.reference,
            "trials": self.trials,
            "paired": self.paired,
            "band": self.band,
            "correction": self.correction,
            "tests": self.tests,
            "looks": {"done": self.look, "planned": self.looks},
            "sides": [side.to_dict() for side in self.sides],
            "comparisons": [row for pair in self.pairs for row in pair.to_dicts()],
            **({"prices": [price.to_dict() for price in self.prices]} if self.prices else {}),
        }


def _has_change(row: Comparison) -> bool:
    """Whether the row says anything: not if both sides are 0, nor if the number of leaders is the
    same in every trial, as it is when the first leader ends the trial."""
    if row.reference == row.value == 0:
        return False
    column = row.metric.partition(".")[0]
    return column != "leader_changes" or row.ci95 != (0.0, 0.0)


def _needs_more_trials(row: Comparison) -> bool:
    return row.verdict == "undecided" and (row.more_trials is not None or None in row.ci95)


def check_options(band: float, correction: str, until: str | None) -> None:
    """Raise InputError for an invalid option."""
    if not (band >= 0 and math.isfinite(band)):
        raise InputError(f"{band}: must be a share of the reference, 0 or above", key="band")
    if correction not in CORRECTIONS:
        raise InputError(f"{correction}: must be one of {', '.join(CORRECTIONS)}", key="correction")
    if until not in (None, DECIDED):
        raise InputError(f"{until}: must be {DECIDED}", key="until")


Unjudged = tuple[str, Mapping[str, Any], Differences]
"""The name of a side, its group, and its differences from the reference."""


def judged(
    pairs: Sequence[Unjudged], band: float, correction: str, looks: int = 1
) -> tuple[PairwiseResult, ...]:
    """The results of sides that are read together; `judge` describes the arguments."""
    unjudged = [differences for *_, differences in pairs]
    rows_of_each = judge(unjudged, band=band, correction=correction, looks=looks)
    return tuple(
        PairwiseResult(name, group, x.trials, x.paired, tuple(rows), x.have_leaders)
        for (name, group, x), rows in zip(pairs, rows_of_each, strict=True)
    )


def by_metric(rows_of_each: Iterable[Sequence[Comparison]]) -> dict[str, list[Comparison | None]]:
    """For each metric, the row of each side; None if it has none."""
    sides = [{row.metric: row for row in rows} for rows in rows_of_each]
    metrics = dict.fromkeys(metric for side in sides for metric in side)
    return {metric: [side.get(metric) for side in sides] for metric in metrics}


_STOP_KEYS = {"stable": ("stable_ms",), "duration": ("duration_ms",)}


def check_stops(names: Sequence[str], scenarios: Sequence[Simulated]) -> None:
    """Raise InputError if the trials stop by rules that cannot be compared."""
    first = scenarios[0].stop
    for name, scenario in zip(names, scenarios, strict=True):
        for key in ("on", *_STOP_KEYS.get(first.on, ())):
            mine, other = getattr(first, key), getattr(scenario.stop, key)
            if mine != other:
                # The events of the longer trials may be later than the end of the shorter ones.
                values = (getattr(scenario.stop, key) for scenario in scenarios)
                same = _plain(mine if isinstance(mine, str) else max(values))
                problem = (
                    f"{_plain(mine)} in {names[0]} but {_plain(other)} in {name}; must be equal to "
                    f"be compared, for example by -p stop.{key}={same}"
                )
                raise InputError(problem, key=f"stop.{key}")


def _plain(value: object) -> str:
    return f"{value:.15g}" if isinstance(value, float) else str(value)
