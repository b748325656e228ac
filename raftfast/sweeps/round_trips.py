"""Finds the points of a sweep whose round trip is too long for the real system of their preset."""

from __future__ import annotations

import math
from collections.abc import Iterable
from contextlib import suppress

from .._util.wording import counted, joined, plural
from ..errors import InputError
from ..scenarios.description import find_preset
from ..scenarios.round_trips import Excess, explanation, find_excess, preset_limits
from .specs.spec import Spec

_CHECKED_MAX = 20_000
"""Checking this many points takes about a second. In a larger sweep, every n-th is checked."""
_NAMED_MAX = 8


def beyond_limit(spec: Spec, points: Iterable[int]) -> dict[int, Excess]:
    """Return the excess at each of these points that reaches a limit of its preset."""
    base = spec.parts.base
    if not any(preset_limits(find_preset([layer])) for layer in base.all_layers()):
        return {}
    excesses = {}
    for point in points:
        layers = base.below(base.sources_of(spec.point(point).values))
        with suppress(InputError):  # The workers report an invalid point of a large sweep.
            if excess := find_excess(spec.simulated(point), preset_limits(find_preset(layers))):
                excesses[point] = excess
    return excesses


def round_trip_warning(spec: Spec) -> str | None:
    """Return a warning that says which points of a sweep reach a limit, and why that matters."""
    step = math.ceil(spec.size / _CHECKED_MAX)
    checked = range(0, spec.size, step)
    excesses = beyond_limit(spec, checked)
    if not excesses:
        return None
    extent = f"{len(excesses):,} of {counted(spec.size, 'point')}"
    if step > 1:
        extent = f"about {100 * len(excesses) / len(checked):.2g} % of the points"
    first = next(iter(excesses))
    return (
        f"the round trip is too long for the preset at {extent}: {named_points(list(excesses))}. "
        f"For point {first}: {explanation(excesses[first], spec.scenario(first))}"
    )


def named_points(points: list[int]) -> str:
    """Return a phrase such as "points 3, 4 and 9"."""
    names = [str(point) for point in points[:_NAMED_MAX]]
    if len(points) > _NAMED_MAX:
        names.append("others")
    return f"{plural('point', len(points))} {joined(names)}"
