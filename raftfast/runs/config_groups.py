"""Groups the configurations of many scenarios by kind, so that each group needs only one ensemble.

Two configurations are of the same kind if they differ only in `RECONFIGURABLE` fields. Creating an
ensemble takes as long as running 500 trials, whereas reconfiguring it takes only as long as ten.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, TypeVar

from msgspec import Struct
from msgspec.msgpack import encode
from msgspec.structs import asdict, replace

from ..core.config import NETWORK_FIELDS, RECONFIGURABLE, EngineConfig
from ..scenarios.simulated import Simulated
from .engine_config import environment_fields, environment_inputs, server_fields, server_inputs

Grouped = TypeVar("Grouped")
Label = TypeVar("Label")

_NUMBERS_MAX = 1 << 20
"""The maximum number of samples and link latencies to hold before the groups are yielded.

This limits memory use, because one configuration can hold a whole file of samples or a latency
matrix.
"""


def config_groups(
    scenarios: Iterable[tuple[Label, Simulated]],
) -> Iterator[list[tuple[Label, Simulated, EngineConfig]]]:
    """Yield one list of (label, scenario, configuration) tuples per group of the same kind.

    Tables shared by several scenarios, such as the points of a sweep, are converted only once.
    """
    # Group by kind and then by the server fields, because changing only the network is fastest.
    groups: dict[object, dict[int, list[tuple[Label, Simulated, EngineConfig]]]] = {}
    servers, environments = _Halves(server_fields), _Halves(environment_fields)
    numbers = 0
    for label, scenario in scenarios:
        server, _, server_kind = servers[server_inputs(scenario)]
        environment, network, environment_kind = environments[environment_inputs(scenario)]
        same = groups.setdefault((server_kind, environment_kind), {}).setdefault(id(server), [])
        if same:
            config = replace(same[0][2], **network)
        else:
            config = EngineConfig(**server, **environment)
        same.append((label, scenario, config))
        numbers += len(config.pool) + len(config.link_latencies or ())
        if numbers > _NUMBERS_MAX:
            yield from map(_joined, groups.values())
            groups, numbers = {}, 0
            environments.clear()
    yield from map(_joined, groups.values())


def _joined(lists: Mapping[int, list[Grouped]]) -> list[Grouped]:
    return [item for items in lists.values() for item in items]


_Half = tuple[dict[str, Any], dict[str, Any], object]


class _Halves(dict[tuple[Any, ...], _Half]):
    """A cache for one half of a configuration, either the server fields or the environment fields.

    It maps the arguments of `convert` to the resulting fields, the NETWORK_FIELDS among them, and
    their kind.
    """

    def __init__(self, convert: Callable[..., dict[str, Any]]) -> None:
        self._convert = convert

    def __missing__(self, inputs: tuple[Any, ...]) -> _Half:
        fields = self._convert(*inputs)
        # Never group these configurations with others, because an ensemble reads the links only
        # once, and a detector reads the heartbeat interval only once.
        is_unique = fields.get("link_latencies") is not None or fields.get("detector")
        is_unique = is_unique or ("strategy" in fields and fields["strategy"].function)
        network = {name: fields[name] for name in NETWORK_FIELDS if name in fields}
        half = self[inputs] = fields, network, object() if is_unique else encode(_fixed(fields))
        return half


def _fixed(fields: Mapping[str, Any], prefix: str = "") -> list[Any]:
    """Return the values of the fields that `Ensemble.reconfigure` cannot change."""
    return [
        _fixed(asdict(value), f"{name}.") if isinstance(value, Struct) else value
        for name, value in fields.items()
        if prefix + name not in RECONFIGURABLE
    ]
