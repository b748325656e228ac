"""Groups the configurations of many scenarios by kind, so that each group needs only one ensemble.

Two configurations are of the same kind if they differ only in `RECONFIGURABLE` fields. Creating an
ensemble takes as long as running 500 trials, whereas reconfiguring it takes only as long as ten.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import cache
from itertools import chain
from typing import Any, TypeVar

from msgspec.msgpack import encode
from msgspec.structs import replace

from ..core.config import NETWORK_FIELDS, EngineConfig
from ..scenarios.simulated import Simulated
from .engine_config import (
    environment_fields,
    environment_inputs,
    retimed,
    server_fields,
    server_inputs,
    server_kind,
)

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
    kinds: dict[object, dict[str, Any]] = {}
    servers: dict[object, tuple[dict[str, Any], dict[str, Any]]] = {}
    firsts: dict[object, EngineConfig] = {}
    environments, numbers = cache(_environment), 0
    for label, scenario in scenarios:
        if (inputs := server_inputs(scenario)) not in servers:
            if (fields := kinds.get(kind := server_kind(*inputs))) is None:
                fields = kinds[kind] = server_fields(*inputs)
            servers[inputs] = fields, retimed(fields, scenario)
        fields, times = servers[inputs]
        fixed, network, environment_kind = environments(*environment_inputs(scenario))
        if (kind := (id(fields), environment_kind)) not in groups:
            groups[kind], firsts[kind] = {}, EngineConfig(**fields, **fixed, **network)
        config = replace(firsts[kind], **times, **network)
        groups[kind].setdefault(id(times), []).append((label, scenario, config))
        numbers += len(config.pool) + len(config.link_latencies or ())
        if numbers > _NUMBERS_MAX:
            yield from ([*chain(*group.values())] for group in groups.values())
            groups, firsts, numbers = {}, {}, 0
            environments.cache_clear()
    yield from ([*chain(*group.values())] for group in groups.values())


def _environment(*inputs: Any) -> tuple[dict[str, Any], dict[str, Any], object]:
    """Return an environment's fixed fields, its NETWORK_FIELDS, and its kind."""
    fields = environment_fields(*inputs)
    network = {name: fields.pop(name) for name in NETWORK_FIELDS}
    # An ensemble reads the links only once.
    return fields, network, encode(fields) if fields["link_latencies"] is None else object()
