"""The verdict on measured times that a scenario does not fit."""

import json
import math
import shlex

import numpy as np
import pytest

import raftfast
from raftfast.comparisons.measurements.fit import compare_measured
from raftfast.comparisons.measurements.misfit import _Candidate, _Changes, _minimum, explain
from tests.support.command import raftfast as command
from tests.support.examples import examples

pytestmark = pytest.mark.skipif(raftfast.backend != "compiled", reason="takes minutes")
PRESETS = ("etcd-3.5", "paper", "nats", "nuraft", "consul", "kafka", "tikv", "ratis")


def times_of(preset, size, seed, **keys):
    scenario = raftfast.Scenario.preset(preset).replace(**keys)
    return raftfast.run(scenario, size, seed, jobs=1).samples["election_ms"]


def outcomes(cases):
    """Count the samples with one known change by whether it, nothing or another change is named."""
    rng, counts = np.random.default_rng(1), {"named": 0, "nothing": 0, "wrong": 0}
    for case in range(cases):
        preset, kind = PRESETS[case % len(PRESETS)], ("size", "delay", "disk")[case % 3]
        result = raftfast.run(raftfast.Scenario.preset(preset), jobs=1)
        ms, size = (
            rng.uniform(0.03, 0.2) * result.scenario.timeouts.election_ms[0],
            rng.integers(100, 400),
        )
        nodes = int(rng.choice([x for x in (3, 5, 7) if x != result.scenario.cluster.nodes]))
        keys = {"size": {"cluster.nodes": nodes}, "delay": {}, "disk": {"node.persist_ms": ms / 2}}
        times_ms = times_of(preset, int(size), 100 + case, **keys[kind]) + ms * (kind == "delay")
        times_ms = np.nan_to_num(times_ms, nan=np.inf)
        differs = compare_measured(times_ms, result.samples["election_ms"]).p < 0.05
        causes = explain(times_ms, result, jobs=1) if differs else []
        found = causes[0] if len(causes) == 1 else None
        is_right = found and found.kind == kind and (kind != "size" or found.value == nodes)
        counts["named" if is_right else "wrong" if found else "nothing"] += 1
    return counts


@pytest.mark.slow
def test_a_misfit_is_explained_correctly_or_not_at_all():
    counts = outcomes(cases := examples(6))
    assert counts["wrong"] <= 0.05 * cases
    # The promise is half of 200 cases. A few cases can fall short of half by chance.
    assert counts["named"] >= cases / 2 - (0 if cases >= 200 else cases**0.5 / 2)


def verdict(folder, times_ms, *words):
    cells = ("timeout" if x == np.inf else f"{x:.2f}" for x in times_ms)
    (folder / "t.csv").write_text("\n".join(["election_ms", *cells]), "utf-8")
    return json.loads(command("compare", "t.csv", *words, "--json", cwd=folder).stdout)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("keys", "delay_ms", "kind"),
    [({"cluster.nodes": 3}, 0, "size"), ({}, 120, "delay"), ({"node.persist_ms": 25}, 0, "disk")],
)
def test_the_suggested_option_makes_the_scenario_fit(tmp_path, keys, delay_ms, kind):
    times_ms = times_of("paper", 300, 5, **keys) + delay_ms
    found = verdict(tmp_path, times_ms, "paper")
    assert found["explanation"]["kind"] == kind
    option = shlex.split(found["words"][-1].partition(" add ")[2])
    again = verdict(tmp_path, times_ms, "paper", *option)
    assert again["statistic"] == found["explanation"]["statistic"]
    assert "do not differ clearly" in again["words"][0]


@pytest.mark.slow
def test_other_differences_are_described_without_a_cause(tmp_path):
    times_ms = times_of("paper", 300, 5)
    for changed in (2 * times_ms, np.where(np.arange(300) % 3, times_ms, times_ms + 900)):
        found = verdict(tmp_path, changed, "paper")
        assert found["explanation"] is None
        assert "ms longer" in found["words"][0]
        assert found["words"][1:] == [
            "no simple cause, such as a constant delay or a slow disk, was found"
        ]


@pytest.mark.slow
@pytest.mark.parametrize("size", [10, 12, 20, 30])
@pytest.mark.parametrize("preset", PRESETS)
def test_a_constant_delay_is_never_denied(tmp_path, preset, size):
    delay_ms = raftfast.Scenario.preset(preset).timeouts.election_ms[0] / 2
    found = verdict(tmp_path, times_of(preset, size, size) + delay_ms, preset, "-n", "1000")
    assert "-p measured.delay_ms=" in found["words"][-1]


def test_too_few_times_are_not_said_to_have_no_cause(tmp_path):
    found = verdict(tmp_path, times_of("paper", 9, 5) + 400, "paper", "-n", "500")
    assert found["words"][-1] == "there are too few measured times to look for a cause"


def test_elections_without_a_leader_come_first(tmp_path):
    found = verdict(tmp_path, [*times_of("paper", 120, 5), np.inf], "paper")
    assert found["words"][0].startswith("1 of 121 measured elections had no leader, against 0 of")


@pytest.mark.slow
def test_a_delay_that_the_user_gave_stays_in_the_changed_scenario(tmp_path):
    times_ms = times_of("paper", 300, 5, **{"cluster.nodes": 3}) + 120
    found = verdict(tmp_path, times_ms, "paper", "-p", "measured.delay_ms=120", "-n", "2000")
    assert found["explanation"]["kind"] == "size"


@pytest.mark.parametrize("best", [1, 3.5, 6.25, 4.875, 7.9375, 10.4375])
def test_the_search_finds_a_minimum_to_a_sixteenth_of_a_step(best):
    assert _minimum(lambda x: abs(x - best), range(1, 11)) == best


@pytest.mark.parametrize(
    ("kind", "value", "penalty"),
    [
        *(("size", size, 0) for size in (3, 5, 7)),
        ("size", 4, 4),
        ("delay", 0, 2),
        ("delay", -0.5, 6),
        ("disk", 0.5, 2),
    ],
)
def test_fitted_and_unusual_changes_must_fit_better(kind, value, penalty):
    assert _Candidate(kind, value, "", 10).score == 10 + penalty


def test_disks_are_tried_from_half_the_timeout_with_constant_and_varying_times(monkeypatch):
    tried = []

    def simulated(self, kind, value, override):
        tried.append(override)
        return _Candidate(kind, value, override, math.inf)

    monkeypatch.setattr(_Changes, "_simulated", simulated)
    result = raftfast.run("paper", 50)
    explain(result.samples["election_ms"] + 40, result)
    assert {"node.persist_ms=75", "node.persist_ms={uniform=[37.5,112.5]}"} <= set(tried)
    assert "node.persist_ms=0.15" in tried
