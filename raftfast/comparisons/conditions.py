"""Splits a comparison of strategies by its conditions, and joins the results again.

A *condition* is what an operator cannot choose, as in a sweep: the network, the size of the
cluster, the fault, or a whole preset or file. One condition must never beat another.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import reduce
from typing import Any

from raftfast._util.result_parts import parts_of
from raftfast.scenarios.schema import FORMULA, STRATEGY
lazy from raftfast.sweeps.analysis.decision.configurations import is_condition
from .result import Compared, with_conditions, with_running
from .simulations.variants import KeyLabel, Variant

_STRATEGY_KEYS = ("strategy", STRATEGY, FORMULA)

Variants = Mapping[str, Variant[Any]]
"""The variants by the name of their side."""


def split_by_condition(variants: Variants) -> dict[str, Variants]:
    """Return the variants of each condition, whose labels omit that condition.

    The result is empty unless the sides differ both in their strategy and in a condition.
    """
    first = next(iter(variants.values()))
    differing = [
        key
        for key, text in first.values.items()
        if any(variant.values[key] != text for variant in variants.values())
    ]
    if len(differing) < 2 or set(differing).isdisjoint(_STRATEGY_KEYS):
        return {}
    # Bases that are neither presets nor files differ in the key "scenario".
    conditions = [key for key in differing if key == "scenario" or is_condition(key)]
    if not conditions:
        return {}
    groups: dict[str, dict[str, Variant[Any]]] = {}
    for name, variant in variants.items():
        condition = KeyLabel.of({key: variant.values[key] for key in conditions})
        groups.setdefault(str(condition), {})[name] = _without(variant, conditions)
    return dict(groups)


def _without(variant: Variant[Any], conditions: Sequence[str]) -> Variant[Any]:
    values = {key: text for key, text in variant.values.items() if key not in conditions}
    label: str = KeyLabel.of(values)
    if list(values) == ["strategy"]:
        label = label.removeprefix("strategy=")
    return replace(
        variant,
        label=label if variant.label else "",  # An empty label leaves the side its full name.
        varied=tuple(key for key in variant.varied if key not in conditions),
        values=values,
    )


def references(groups: Mapping[str, Variants], reference: str) -> dict[str, str]:
    """Return the side of each condition that has the same choices as the `reference`."""
    choices = next(group[reference].values for group in groups.values() if reference in group)
    return {
        condition: next(name for name, variant in group.items() if variant.values == choices)
        for condition, group in groups.items()
    }


def joined_conditions(by_condition: Mapping[str, Compared]) -> Compared:
    """Return one result with the sides, the pairs and the prices of all conditions."""
    return with_conditions(reduce(_joined, by_condition.values()), by_condition)


def _joined(first: Compared, second: Compared) -> Compared:
    labels = dict(first.labels or {})
    labels.update(second.labels or {})
    both = replace(
        first,
        sides=first.sides + second.sides,
        pairs=first.pairs + second.pairs,
        tests=first.tests + second.tests,
        look=max(first.look, second.look),
        labels=labels,
    )
    return with_running(both, parts_of(first).running.joined(parts_of(second).running))
