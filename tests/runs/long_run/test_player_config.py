"""A player configures a steady cluster without building another scenario."""

import pytest

from raftfast import Scenario
from raftfast.runs.engine_config import engine_config
from raftfast.runs.long_run import player
from raftfast.runs.long_run.probe import DURATION_MS, unreached_fault
from raftfast.runs.long_run.stalls import steady, with_stalls
from raftfast.scenarios import preset


@pytest.mark.parametrize("name", preset.names())
def test_the_configuration_equals_that_of_a_built_scenario(name):
    plain = with_stalls(Scenario.preset(name), (1, (100, 400)))
    faulty = Scenario.preset(name).under("flaky-link").replace(writes_per_s=5)
    for scenario, do in ((plain, "pause"), (faulty, "disk-stall")):
        built = steady(scenario, [unreached_fault(do)], DURATION_MS)
        assert engine_config(player._awaiting_faults(scenario)) == engine_config(built)
