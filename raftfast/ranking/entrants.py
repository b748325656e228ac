"""The strategies of a ranking, and the settings that are searched for them."""

from __future__ import annotations

import warnings
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from .._util.error_messages import Origin
from ..errors import InputError, Notice
from ..scenarios import named_strategies
from ..scenarios.formulas import names_in
from ..scenarios.keywords import as_parameter
from ..scenarios.scenario import Scenario
from ..scenarios.schema import PARAMETERS
from ..scenarios.short_keys import full_key

RATIO = "timeouts.election_ms.ratio"
_RATIOS = (1.5, 3.0)

KeyValues = tuple[tuple[str, float], ...]
"""The value of each key that is searched."""
Bounds = Mapping[str, tuple[float, float]]


@dataclass(frozen=True)
class Entrant:
    """A strategy to rank.

    Attributes:
        scenarios: The strategy in each environment.
        bounds: The range of each key that is searched.
    """

    name: str
    scenarios: tuple[Scenario, ...]
    bounds: Bounds

    def scenario(self, environment: int, setting: KeyValues) -> Scenario:
        """Return the strategy in an environment, with the given values of the searched keys."""
        return self.scenarios[environment].replace(**dict(setting))


def searched_key(name: str, strategies: Iterable[object]) -> str:
    """Return the full name of a key that has bounds. Only one range's ratio can be searched."""
    key = as_parameter(name, strategies)
    return RATIO if key == "ratio" else full_key(key)


def entrants(
    strategies: Iterable[object], environments: Sequence[Scenario], bounds: Bounds, searches: bool
) -> list[Entrant]:
    """Return the strategies with their bounds. A strategy of None is the scenario's own.

    Raises InputError if a strategy or a bound is invalid, or if no strategy uses a bound.
    """
    for key, (low, high) in bounds.items():
        if key != RATIO and not named_strategies.is_parameter(key):
            problem = f"only {RATIO} and {PARAMETERS}.NAME can have bounds; to vary a key, use -L"
            raise InputError(problem, key=key)
        if not low < high or (key == RATIO and low < 1):
            least = ", from 1 on" if key == RATIO else ""
            raise Origin(key).wrong([low, high], f"must be two ascending numbers{least}")
        if not searches:
            raise InputError("has bounds, but parameters are fixed; give it one value", key=key)
    # A formula is valid only once its parameters have values.
    values = {key: ends[0] for key, ends in bounds.items() if key != RATIO}
    found: dict[str, Entrant] = {}
    for strategy in strategies:
        scenarios = tuple(
            given if strategy is None else given.replace(**values).with_strategy(strategy)
            for given in environments
        )
        name = scenarios[0].strategy or "default"
        if name in found and found[name].scenarios != scenarios:
            raise InputError(f"two strategies are called {name}; rename one", key="strategy")
        for key in filter(environments[0].is_given, scenarios[0]._resolved.given.replaced):
            warnings.warn(f"{key}: has no effect on {name}, which sets it", Notice, stacklevel=4)
        own = _bounds(scenarios[0], environments[0], bounds) if searches else {}
        for key, (low, high) in own.items():
            if key in bounds and (low, high) != tuple(bounds[key]):
                problem = f"is searched from {low:g} to {high:g} for {name}"
                reason = "given bounds only widen the usual range"
                warnings.warn(f"{key}: {problem}, because {reason}", Notice, stacklevel=4)
        found[name] = Entrant(name, scenarios, own)
    for key in bounds.keys() - {key for entrant in found.values() for key in entrant.bounds}:
        raise InputError("has no effect, because none of the strategies uses it", key=key)
    used = {name for entrant in found.values() for name in entrant.scenarios[0].parameters}
    for name in sorted(dict(environments[0].timeouts.parameters or ()).keys() - used):
        if name not in environments[0].parameters:
            problem = "has no effect, because none of the strategies uses it"
            warnings.warn(f"{PARAMETERS}.{name}: {problem}", Notice, stacklevel=4)
    return list(found.values())


def _bounds(scenario: Scenario, given: Scenario, wanted: Bounds) -> Bounds:
    """Return the declared bounds of the keys that the user has not set, widened by `wanted`."""
    timeouts = scenario.timeouts
    if timeouts.detector != "none":
        return {}
    named = named_strategies.named().get(timeouts.strategy or "")
    declared = {RATIO: _RATIOS}
    for name, ends in (named.bounds if named else {}).items():
        declared[RATIO if name == "ratio" else f"{PARAMETERS}.{name}"] = ends
    used = [f"{PARAMETERS}.{name}" for name in scenario.parameters]
    if named or not timeouts.formula or names_in(timeouts.formula) & {"high_ms", "uniform_ms"}:
        used.insert(0, RATIO)
    bounds = {}
    for key in used:
        values = list(wanted.get(key, ()))
        if not given.is_given(key):
            values += declared.get(key, ())
        if values:
            bounds[key] = min(values), max(values)
    return bounds
