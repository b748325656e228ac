"""Expands short names of scenario keys, such as "latency" for network.latency_ms."""

from __future__ import annotations

import re
from collections.abc import Iterable
from functools import lru_cache

from .._util.wording import joined
from ..errors import InputError
from .named_strategies import named
from .range_parts import PART_KEYS
from .schema import KEYS, PARAMETERS, TABLES

_UNIT = re.compile(r"_ms\b")
_SYNONYMS = {"servers": "nodes", "prevote": "pre_vote", "scenario": "under"}


def key_among(name: str, keys: Iterable[str]) -> str | None:
    """Return the key that ends in `name`, in which `_ms` is optional, or None if there is none.

    The least nested key wins, and then the exact spelling. Raises InputError for a tie.
    """
    by_rank: dict[tuple[int, bool], list[str]] = {}
    other = _SYNONYMS.get(name, name.replace("_", "-"))
    for key in keys:
        for spelling in {key, _UNIT.sub("", key)}:
            if f".{spelling}".endswith((f".{name}", f".{other}")):
                by_rank.setdefault((key.count("."), spelling != key), []).append(key)
    if not by_rank:
        return None
    meanings = by_rank[min(by_rank)]
    if len(meanings) > 1:
        raise InputError(f"is ambiguous; write {joined(meanings, 'or')}", key=name)
    return meanings[0]


@lru_cache(maxsize=1024)
def full_key(name: str) -> str:
    """Expand a short key, also before a part as in "latency.plus". Other names stay unchanged.

    "strategy" stays, too, because results files store it under that name.
    """
    parts = name.split(".")
    for length in (3, 2, 1):
        start = ".".join(parts[:length])
        if start in KEYS or start in TABLES or start == "strategy":
            break
        if key := key_among(start, (*KEYS, *PART_KEYS)):
            return ".".join([key, *parts[length:]])
    else:
        parameters = {f"{PARAMETERS}.{x}" for one in named().values() for x in one.parameters}
        return key_among(name, parameters) or name
    return name
