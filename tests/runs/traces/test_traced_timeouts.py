"""A trace shows the timeouts that a user's strategy chose."""

import csv
import io

import pytest

import raftfast
from raftfast import Scenario
from raftfast.runs.traces.trace import trace
from tests.support.command import raftfast as command

FORMULA = "1000 + 100 * server + 500 * campaigning"


class Steps:
    def timeout_ms(self, draw):
        return 1000 + 100 * draw.server + 500 * draw.campaigning


class Postpones(Steps, raftfast.Rules):
    has_waited = False

    def on_timeout(self, me):
        if not self.has_waited:
            self.has_waited = True
            me.ignore()
            me.set_timer(40)


def timers(scenario, engine):
    events = trace(scenario, 0, engine=engine).events
    expired = [event for event in events if event.event == "timeout" and event.role != "leader"]
    campaigns = [event for event in events if event.role == "candidate" and event.before]
    return expired, campaigns


@pytest.mark.parametrize("strategy", [FORMULA, Steps])
@pytest.mark.parametrize("keys", [{}, {"timer": "keep"}, {"kind": "cold-start"}], ids=str)
def test_each_timer_has_its_length_and_its_start(strategy, keys, engine):
    expired, campaigns = timers(Scenario.of("paper", strategy=strategy, **keys), engine)
    assert expired and campaigns
    for event in expired:
        assert event.timeout_ms == 1000 + 100 * event.server
        assert event.began_ms + event.timeout_ms == pytest.approx(event.at_ms)
    assert all(event.timeout_ms == 1500 + 100 * event.server for event in campaigns)


def test_a_timer_that_a_rule_sets_has_the_length_of_the_rule(engine):
    (first, second), _ = timers(Scenario.of("paper", strategy=Postpones, nodes=3), engine)
    assert (second.began_ms, second.timeout_ms) == (first.at_ms, pytest.approx(40))


@pytest.mark.parametrize("strategy", [None, "slots"])
def test_other_traces_show_no_timeouts(strategy):
    transcript = raftfast.trace(Scenario.of("paper", strategy=strategy), 0)
    assert "timeout" not in "".join(transcript.lines() + transcript.summary_lines())


def test_every_format_has_the_timeouts():
    line = ("trace", "paper", "-p", "kind=cold-start", "--strategy", FORMULA, "--trial", "0")
    text = command(*line).stdout
    assert "timer expires in term 0 (timeout 1000.000, began at 0.000000)" in text
    assert "(was follower), new timeout 1500.000" in text
    summary = command(*line, "--summary").stdout
    assert "S0 campaigns with a timeout of 1500.0, after waiting 1000.0 since 0.0" in summary
    header, first, *_ = csv.reader(io.StringIO(command(*line, "--format", "csv").stdout))
    assert header[-2:] == ["timeout_ms", "began_ms"]
    assert list(map(float, first[-2:])) == [1000, 0]
    assert '"began_ms": 0' in command(*line, "--format", "json").stdout
