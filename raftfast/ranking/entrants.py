"""The strategies of a ranking, and the keys that are searched for each."""

import warnings
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from raftfast._util.error_messages import Origin
from raftfast.errors import InputError, Notice
from raftfast.scenarios.keys.short_keys import full_key
from raftfast.scenarios.loading.keywords import as_parameter
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.schema import PARAMETERS
from raftfast.scenarios.strategies import named_strategies
from raftfast.scenarios.strategies.formulas import names_in
from .accepted import follows_range, has_fixed_ratio

RATIO = "timeouts.election_ms.ratio"
_RATIOS = (1.5, 3.0)
_UNUSED = "has no effect, because none of the strategies uses it"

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

    def scenario(self, environment: int, configuration: KeyValues) -> Scenario:
        """Return the strategy in an environment, with the given values of the searched keys."""
        return self.scenarios[environment].replace(**dict(configuration))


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
        _check_bound(key, low, high)
        if not searches:
            raise InputError("has bounds, but parameters are fixed; give it one value", key=key)

    by_name: dict[str, Entrant] = {}
    for strategy in strategies:
        scenarios = _scenarios(strategy, environments, bounds)
        name = scenarios[0].strategy or "default"
        if name in by_name and by_name[name].scenarios != scenarios:
            raise InputError(f"two strategies are called {name}; rename one", key="strategy")
        searched = _bounds(scenarios[0], environments[0], bounds) if searches else {}
        by_name[name] = Entrant(name, scenarios, searched)
        _warn_of_overridden_input(by_name[name], environments[0], bounds)

    found = list(by_name.values())
    for key in bounds:
        if not any(key in entrant.bounds for entrant in found):
            raise InputError(_UNUSED, key=key)
    _warn_of_unused_parameters(found, environments[0])
    return found


def _check_bound(key: str, low: float, high: float) -> None:
    if key == RATIO:
        if not 1 <= low < high:
            raise Origin(key).wrong([low, high], "must be two ascending numbers of at least 1")
    elif not named_strategies.is_parameter(key):
        problem = f"only {RATIO} and {PARAMETERS}.NAME can have bounds; to vary a key, use -L"
        raise InputError(problem, key=key)
    elif not low < high:
        raise Origin(key).wrong([low, high], "must be two ascending numbers")


def _scenarios(
    strategy: object, environments: Sequence[Scenario], bounds: Bounds
) -> tuple[Scenario, ...]:
    if strategy is None:
        return tuple(environments)
    # A formula is valid only once its parameters have values.
    values = {key: low for key, (low, _) in bounds.items() if key != RATIO}
    return tuple(scenario.replace(**values).with_strategy(strategy) for scenario in environments)


def _warn_of_overridden_input(entrant: Entrant, environment: Scenario, wanted: Bounds) -> None:
    """Warn of the user's keys that a strategy replaces, and of the bounds that it widens."""
    for key in entrant.scenarios[0]._resolved.given.replaced:
        if environment.is_given(key):
            problem = f"has no effect on {entrant.name}, which sets it"
            warnings.warn(f"{key}: {problem}", Notice, stacklevel=5)
    for key, (low, high) in entrant.bounds.items():
        if key in wanted and (low, high) != tuple(wanted[key]):
            problem = f"is searched from {low:g} to {high:g} for {entrant.name}"
            reason = "given bounds only widen the usual range"
            warnings.warn(f"{key}: {problem}, because {reason}", Notice, stacklevel=5)


def _warn_of_unused_parameters(found: Iterable[Entrant], environment: Scenario) -> None:
    used = set(environment.parameters)
    for entrant in found:
        used.update(entrant.scenarios[0].parameters)
    given = dict(environment.timeouts.parameters or ())
    for name in sorted(given.keys() - used):
        warnings.warn(f"{PARAMETERS}.{name}: {_UNUSED}", Notice, stacklevel=5)


def _bounds(scenario: Scenario, environment: Scenario, wanted: Bounds) -> Bounds:
    """Return the declared bounds of the keys that the user has not set, widened by `wanted`."""
    timeouts = scenario.timeouts
    if timeouts.detector != "none":
        return {}
    named = named_strategies.all_strategies().get(timeouts.strategy or "")
    declared = {RATIO: _RATIOS}
    for name, interval in (named.bounds if named else {}).items():
        declared[RATIO if name == "ratio" else f"{PARAMETERS}.{name}"] = interval
    if has_fixed_ratio(scenario) and follows_range(scenario):
        del declared[RATIO]  # No setting of the system could give another one.
    used = [f"{PARAMETERS}.{name}" for name in scenario.parameters]
    if named or not timeouts.formula or names_in(timeouts.formula) & {"high_ms", "uniform_ms"}:
        used.insert(0, RATIO)
    bounds = {}
    for key in used:
        values = list(wanted.get(key, ()))
        if not environment.is_given(key):
            values += declared.get(key, ())
        if values:
            bounds[key] = min(values), max(values)
    return bounds
