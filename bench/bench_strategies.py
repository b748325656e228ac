"""Every entry of `raftfast strategies`, and every preset."""

from __future__ import annotations

import tomllib

import pytest

from raftfast import Scenario
from raftfast.scenarios import preset, strategy_catalog

# Lost messages cause split votes and new attempts. Trials last until all follow the leader.
ROUGH = ("network.loss=0.05", "scenario.kind=leader-crash", "stop.on=followed")


@pytest.mark.parametrize("entry", strategy_catalog.entries(), ids=lambda entry: entry.name)
def bench_strategy(elections, entry):
    tables = tomllib.loads(entry.toml)
    elections(Scenario.from_dict(tables, overrides=ROUGH), "strategies, leader-crash, 5 % loss")


@pytest.mark.parametrize("name", preset.names())
def bench_preset(elections, name):
    elections(Scenario.preset(name), "presets")
