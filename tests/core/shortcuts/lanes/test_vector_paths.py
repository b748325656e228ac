"""A trial has the same result whichever trials share its vector.

The portable path computes each trial alone, and is far cheaper than the event loop. These tests can
therefore afford enough trials to find a fault that affects one trial in 10,000.
"""

import numpy as np
import pytest

from raftfast import Scenario, engine as engines
from raftfast.core.shortcuts import lane_config
from raftfast.runs.engine_config import engine_config
from raftfast.scenarios import preset
from raftfast.statistics.columns import COLUMNS
from tests.support.shortcuts import worker_with
from .test_lanes import WITHOUT_LANES

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::raftfast.errors.Notice")]


def settle(path, kind, config, first, trials):
    """Return the columns, and then the number of events, which is 0 for an unsettled trial."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("RAFTFAST_VECTORS", path)
        lanes = getattr(engines.load_vectorised("compiled"), kind)(config)
    if kind == "LaneRounds":
        lanes.never_give_up()
    values = np.zeros((len(COLUMNS) + 1, trials), dtype=np.int64)
    lanes.settle(1, first, trials, values.ravel().data, values[-1].data)
    return values


def compare_paths(name, nodes, trials, kind="Lanes"):
    """Compare short and long latencies, and return the number of trials that lanes settled."""
    conditions = lane_config.FIRST_TERM if kind == "Lanes" else lane_config.ROUNDS
    timeout_ms = Scenario.preset(name).timeouts.election_ms[0]
    # Presets with equal rules then cover different trials.
    first = trials * list(preset.names()).index(name)
    settled = 0
    for latency in ((timeout_ms / 2000, timeout_ms / 500), timeout_ms / 50):
        scenario = Scenario.of(name, nodes=nodes, latency=latency, log="equal", down=[])
        config = engine_config(scenario)
        if lane_config.obstacle(config, conditions):
            continue
        settings = lane_config.lane_config(config)
        alone = settle(engines.PORTABLE, kind, settings, first, trials)
        settled += np.count_nonzero(alone[-1])
        for path in engines.vector_paths("compiled")[:-1]:
            together = settle(path, kind, settings, first, trials)
            differs = (together[-1] > 0) & (together != alone).any(axis=0)
            # The portable path may have left such a trial to the event loop.
            for row in np.flatnonzero(differs).tolist():
                values, events = worker_with("none", config, "compiled").run(1, first + row, 1)
                where = f"{path}, {nodes} servers, latency {latency}, trial {first + row}"
                assert together[:, row].tolist() == [*values[:, 0], events], where
    return settled


@pytest.mark.parametrize("name", preset.names())
def test_each_preset_agrees_with_the_portable_path(name, both):
    settled = compare_paths(name, 5, 5000, "LaneRounds")
    for nodes, trials in {3: 20_000, 7: 20_000, 13: 20_000, 31: 3000}.items():
        settled += compare_paths(name, nodes, trials)
    assert settled > 5000 or name in WITHOUT_LANES


@pytest.mark.parametrize("nodes", [33, 63])
@pytest.mark.parametrize("name", ["default", "etcd-3.5", "tikv", "consul"])
def test_large_clusters_agree_with_the_portable_path(name, nodes, both):
    assert compare_paths(name, nodes, 10_000) > 5000
