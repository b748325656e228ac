"""The names of the metrics that are compared, and how a user selects them."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import cache

from .._util.error_messages import Origin, hint
from ..errors import InputError
from ..statistics.columns import COLUMNS, TIMES, UNDIGESTED
from ..statistics.summary import FLAGS, RATES

Chosen = Callable[[str], bool]
"""A function that returns whether a metric was asked for."""

QUANTILES = ("p50", "p99", "p99.9")
"""The quantiles of the times that are compared."""

COUNTS = tuple(x for x in COLUMNS if x not in (*TIMES, *FLAGS, "leader", "violations"))
"""Columns whose means are compared."""

OF_LEASES = ("lost_leases", "leaseless_ms")
ON_REQUEST = UNDIGESTED
"""Columns that are compared only if they are asked for: the more metrics there are, the larger is
the corrected p of each, and older results lack them. Lost leases are compared if there are any."""

AGAINST = {"election_ms.faster": 0.5, "election_ms.hazard_ratio": 1.0}
"""Metrics that compare both sides, so that neither has a value of its own, with their values if
nothing differs."""

ALL = "all"
"""Selects every metric."""

_MEANS = ("mean", "restricted_mean")
_HEADLINE = {
    *(f"election_ms.{x}" for x in ("mean", "p99", "p99.9", "hazard_ratio")),
    *(f"unavailable_ms.{x}" for x in ("mean", "p99", "p99.9")),
    *(f"{x}.mean" for x in ("messages", "leader_changes", "needless_campaigns", "lost_leases")),
    *(f"rate.{x}" for x in ("availability", "split_first_term", "censored")),
}


@cache
def names() -> Sequence[str]:
    """Every metric that two sides may have, in the order of a comparison."""
    listed: list[str] = []
    for name in TIMES:
        listed += (f"{name}.{statistic}" for statistic in (*_MEANS, *QUANTILES))
        listed += AGAINST if name == "election_ms" else ()
    listed += (f"{name}.{mean}" for name in COUNTS for mean in _MEANS)
    return (*listed, *(f"rate.{name}" for name in RATES), "rate.availability")


def is_rate(metric: str) -> bool:
    """Whether a metric is a rate, which is shown in per cent."""
    return metric.startswith("rate.")


def plain(metric: str) -> str:
    """The metric's name; that of a mean if it is a restricted one."""
    return metric.replace(".restricted_mean", ".mean")


def is_headline(metric: str) -> bool:
    """Whether a metric is shown if the user does not ask for any."""
    return plain(metric) in _HEADLINE


def choose(asked: Sequence[str], *, key: str = "metrics") -> Chosen:
    """A function that selects the metrics asked for.

    asked: metrics ("election_ms.p99"), groups ("election_ms", "rate") or "all". A mean selects also
    the restricted mean, which replaces it if trials were censored. Raises InputError, which names
    `key`, for an unknown metric.
    """
    known = names()
    chosen: set[str] = set()
    for name in asked:
        matching = [metric for metric in known if _is_asked(metric, name)]
        if not matching:
            groups = (metric.partition(".")[0] for metric in known)
            meant = hint(name, [*known, *groups], "use one like election_ms.p99, rate or all")
            raise Origin(key).wrong(name, f"unknown metric; {meant}")
        chosen.update(matching)
    return chosen.__contains__


def _is_asked(metric: str, name: str) -> bool:
    return name in (ALL, metric, plain(metric), metric.partition(".")[0])


def split(text: str) -> list[str]:
    """The names in a comma-separated list."""
    return [name.strip() for name in text.split(",") if name.strip()]


def no_metrics_error(asked: Iterable[str]) -> InputError:
    """The error if none of the metrics asked for is measured."""
    return Origin("metrics").wrong(", ".join(asked), "not measured under these stop rules")
