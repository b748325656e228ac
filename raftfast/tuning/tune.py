"""Recommends an election timeout for a cluster."""

from __future__ import annotations

import os
from collections.abc import Iterable
from typing import Any

from ..errors import InputError
from ..scenarios.scenario import Scenario
from .clusters import of_steady, read
from .recommendation import Objective, Recommendation, recommend


def tune(
    files: str | os.PathLike[str] | Iterable[str | os.PathLike[str]] | Scenario | dict[str, Any],
    *,
    goal: str = "failover",
    needless_per_month: float = 1.0,
    crashes_per_month: float = 1.0,
) -> Recommendation:
    """Recommend an election timeout.

    files: logs, metrics and pings of an etcd cluster (see `read_cluster`), one or several; or a
        scenario with repeated stalls of the leader, its tables or its file.
    goal: "failover": the shortest time to a new leader with at most `needless_per_month` changes of
        leader without a crash; "availability": the least time without a working leader.

    Raises InputError for files that cannot be read or tell too little.
    """
    objective = Objective(goal, needless_per_month, crashes_per_month)
    if isinstance(files, Scenario | dict):
        return recommend(of_steady(Scenario.of(files)), objective)
    paths = [files] if isinstance(files, str | os.PathLike) else [*files]
    if not paths:
        raise InputError("no files; must be logs and metrics of a cluster, or a scenario")
    return recommend(read(paths), objective)
