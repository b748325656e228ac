"""A sweep compares a sample of its cached scenarios with scenarios that are built from nothing."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from raftfast import RunError, Scenario, Spec
from raftfast.scenarios import preset
from raftfast.scenarios.systems import settings
from raftfast.sweeps.specs.shared_tables import SharedTables

AXES = {"raft_multiplier": [1, 2, 5], "cluster.nodes": [3, 5], "network.loss": [0, 0.01]}


def test_a_forgotten_dependency_stops_the_sweep(monkeypatch):
    named = SharedTables._names
    monkeypatch.setattr(SharedTables, "_names", lambda *x: named(*x) - {"protocol"})
    with pytest.raises(RunError, match=r"wrong \[protocol\] in the cache"):
        Spec.from_dict({"base": {"preset": "consul"}, "sweep": AXES}).validate()


@pytest.mark.sampled
@pytest.mark.parametrize("name", [name for name in preset.names() if settings.declared(name)])
def test_each_point_has_the_tables_of_its_own_values(name):
    key = settings.election_setting(settings.declared(name)) or min(settings.declared(name))
    value = round(Scenario.preset(name).settings[key])
    axes = {"network.loss": [0, 0.01], f"settings.{key}": [value, value + max(1, value // 5)]}
    if name.startswith("hashicorp-raft"):  # Its two timeouts limit each other.
        axes[f"settings.{key}"] = [value, value // 2]
    spec, _ = Spec.from_dict({"base": {"preset": name}, "sweep": axes}).without_conflicts()
    for index in range(spec.size):
        cached, built = spec.simulated(index), spec.scenario(index)
        assert (cached.timeouts, cached.protocol) == (built.timeouts, built.protocol)


def test_another_thread_cannot_replace_the_scenario_that_is_being_built(monkeypatch):
    spec = Spec.from_dict({"sweep": {"nodes": [3, 5]}, "adaptive": {"max_trials": 10_000}})

    def interrupt(adaptive, scenario):
        if scenario.cluster.nodes == 3:
            with ThreadPoolExecutor() as pool:
                pool.submit(spec.scenario, 1).result()

    monkeypatch.setattr(type(spec.adaptive), "check_scenario", interrupt)
    assert spec.scenario(0).cluster.nodes == 3
