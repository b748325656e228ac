"""Warns if a sweep varies the heartbeat interval in finer steps than its ticks allow."""

from __future__ import annotations

import warnings

from .._util.limits import ns
from ..errors import Notice
from ..runs.engine_config import heartbeat_interval_ns
from .specs.spec import Spec


def warn_if_rounded(spec: Spec) -> None:
    if "timeouts.heartbeat_ms" not in spec.keys:
        return
    for point in spec.distinct_points("timeouts"):
        timeouts = spec.table("timeouts", point)
        if (interval_ns := heartbeat_interval_ns(timeouts)) != ns(timeouts.heartbeat_ms):
            declared = spec.scenario(point).declared_settings
            names = (name for name, x in declared.items() if "timeouts.tick_ms" in x.sets)
            text = (
                f"all heartbeat intervals are rounded up to ticks of {timeouts.tick_ms:g} ms, so "
                f"{timeouts.heartbeat_ms:g} ms becomes {interval_ns / 1e6:g} ms; to change the "
                f"ticks, use {next(names, 'tick_ms')}"
            )
            warnings.warn(text, Notice, stacklevel=4)
            return
