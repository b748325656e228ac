"""The notice of a slow run names only what proved to cost time, and says how to shorten the run."""

import re

import pytest

from raftfast import Scenario
from raftfast.cli import progress
from raftfast.runs import slow_causes
from raftfast.runs.engine_config import engine_config
from raftfast.runs.trial_time import Timing, time_trials
from tests.support.command import raftfast

STEADY = {"scenario.kind": "steady", "trials": 1000}
PAUSE = {"do": "pause", "who": 0, "at_ms": 9}


def told(capsys, scenarios, done=10, **details):
    """The lines of a reporter after `done` of 1,000 trials in 3 s, and twice as many in 4 s."""
    now = [0.0]
    reporter = progress.Reporter(1000, clock=lambda: now[0], scenarios=scenarios, **details)
    for now[0], trials in ((0.0, 0), (3.0, done), (4.0, 2 * done)):
        reporter(trials, 1000)
    return [line.removeprefix("raftfast: ") for line in capsys.readouterr().err.splitlines()]


def costing(monkeypatch, is_costly):
    """Make a trial take 100 times as long if `is_costly` holds for its engine configuration."""

    def timing(scenario, *_):
        return Timing(1, 100.0 if is_costly(engine_config(scenario)) else 1.0)

    monkeypatch.setattr(slow_causes, "time_trials", timing)


SUSPECTS = {
    "network.loss": ({"network.loss": 0.01}, lambda config: config.probabilities[0]),
    "the loss of network.link": (
        {"network.link": [{"from": 0, "to": 1, "loss": 0.01}]},
        lambda config: any(config.link_losses or ()),
    ),
    "node.process_ms": ({"node.process_ms": 0.1}, lambda config: config.node_distributions[0] >= 0),
    "scenario.writes_per_s": (
        {"scenario.writes_per_s": 9},
        lambda config: config.writes.interval >= 0,
    ),
    "timeouts.timer, with a new": ({"preset": "ratis"}, lambda config: config.timers.free_running),
    "timeouts.timer, with its": ({"preset": "mongodb"}, lambda config: config.timers.jitter_window),
    "timeouts.poll_ms": (
        {"preset": "braft", "timeouts.poll_ms": [1000, 2000], "protocol.check_quorum": False},
        lambda config: config.poll_range[1],
    ),
    "the strategy phi-accrual": ({"strategy": "phi-accrual"}, lambda config: config.strategy.kind),
}


@pytest.mark.parametrize("suspect", SUSPECTS)
def test_only_the_key_that_costs_time_is_named(suspect, monkeypatch, capsys):
    keys, is_costly = SUSPECTS[suspect]
    scenario = Scenario.from_dict({**STEADY, **keys, "scenario.event": [PAUSE]})
    costing(monkeypatch, is_costly)
    first = told(capsys, [scenario])[0]
    assert first.startswith(f"this will take about 5 min: {suspect}")
    assert first.endswith(" makes the trials about 100 times as slow") and ";" not in first

    costing(monkeypatch, lambda config: config.faults)
    assert told(capsys, [scenario])[0].startswith("this will take about 5 min: scenario.event, ")
    costing(monkeypatch, lambda _: True)
    assert told(capsys, [scenario])[0] == "this will take about 5 min"


def test_the_notice_comes_once_with_its_remedies(monkeypatch, capsys):
    costing(monkeypatch, lambda config: config.probabilities[0])
    lossy = Scenario.from_dict({**STEADY, "network.loss": 0.01})
    assert told(capsys, [lossy], on_interrupt="reports") == [
        "this will take about 5 min: network.loss makes the trials about 100 times as slow",
        "it would take about 9 s with -n 30, or about 3 s with -p network.loss=0",
        "Ctrl-C reports the trials that have finished",
    ]
    assert told(capsys, [lossy], has_all_scenarios=False) == [
        "this will take about 5 min: network.loss makes some trials about 100 times as slow",
        "it would take about 9 s with -n 30",
    ]
    assert told(capsys, [lossy], done=60) == []


def test_a_quick_scenario_is_not_blamed(monkeypatch, capsys):
    scenarios = [
        Scenario.from_dict({**STEADY, "strategy": "dynatune"}),
        Scenario.from_dict({"trials": 1000, "network.ordered": True}),
    ]
    costing(monkeypatch, lambda config: config.detector)
    assert told(capsys, scenarios)[0] == (
        "this will take about 5 min: the strategy dynatune turns off heartbeat skipping"
    )


def test_a_strategy_that_is_running_is_not_called(monkeypatch, capsys):
    monkeypatch.delattr(slow_causes, "time_trials")
    scenario = Scenario.from_dict(STEADY).with_strategy(lambda draw: draw.uniform_ms)
    first, remedy = told(capsys, [scenario])
    assert "turns off" in first and remedy.endswith("-n 30")


@pytest.mark.follows("with -n {}", "with -p {}=0")
def test_the_remedies_are_options_of_the_command(monkeypatch, capsys):
    costing(monkeypatch, lambda config: config.probabilities[0])
    remedies = told(capsys, [Scenario.from_dict({**STEADY, "network.loss": 0.01})])[1]
    options = " ".join(re.findall(r"with (-\w [\w.=]+)", remedies)).split()
    words = ["run", "-p", "scenario.kind=steady", "-p", "stop.duration_ms=200", "-p", "loss=0.01"]
    done = raftfast(*words, *options, "--format", "json")
    assert '"trials": 30' in done.stdout and '"loss": 0,' in done.stdout.replace("0.0,", "0,")


def test_a_timing_ends_with_its_trials_or_within_a_long_trial():
    assert time_trials(Scenario.from_dict({}), 700, 3600).trials == 700
    year = {**STEADY, "stop.duration_ms": "365 days", "network.duplicate": 0.1}
    assert time_trials(Scenario.from_dict(year), 700, 0).trials < 1
