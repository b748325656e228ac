"""Partitions with random sides, and the sides that a trace reports."""

import itertools
from collections import Counter
from math import comb
from typing import Any

import pytest
from scipy.stats import chisquare

from raftfast import Scenario, run
from raftfast.runs.traces.events import TraceEvent
from raftfast.runs.traces.term_summary import faults
from raftfast.runs.traces.timeline import timeline
from raftfast.runs.traces.trace import trace

RANDOM = {"do": "partition", "groups": "random"}


def steady(*events: dict[str, Any], nodes: int = 5, duration_ms: float = 1000) -> Scenario:
    return Scenario.from_dict(
        {
            "cluster": {"nodes": nodes, "leader": 0},
            "scenario": {"kind": "steady", "event": list(events)},
            "stop": {"duration_ms": duration_ms},
        }
    )


def partition(groups: list[list[int]], at_ms: float, **keys: Any) -> dict[str, Any]:
    return {"do": "partition", "groups": groups, "at_ms": at_ms, **keys}


def link_faults(scenario: Scenario) -> list[TraceEvent]:
    return [event for event in trace(scenario, 0).events if event.is_link_fault]


@pytest.mark.parametrize("nodes", [2, 4, 5])
def test_each_split_has_the_documented_probability(nodes: int) -> None:
    scenario = steady({**RANDOM, "every_ms": 0.01}, nodes=nodes, duration_ms=15)
    counts = Counter(event.sides for event in link_faults(scenario))
    assert len(counts) == 2 ** (nodes - 1) - 1
    assert {len(sides) for sides in counts} == {2}
    if nodes > 2:
        shares = [2 / ((nodes - 1) * comb(nodes, len(sides[0]))) for sides in counts]
        expected = [share * counts.total() for share in shares]
        assert chisquare(list(counts.values()), expected).pvalue > 0.001


def test_a_single_server_cannot_be_split() -> None:
    (event,) = link_faults(steady({**RANDOM, "at_ms": 5}, nodes=1))
    assert event.sides == ((0,),)


@pytest.mark.parametrize("for_ms", [None, 80])
def test_messages_are_lost_exactly_between_the_traced_sides(for_ms: int | None) -> None:
    """A new repetition must undo its predecessor once, and must leave other cuts alone."""
    repeated = {**RANDOM, "every_ms": 100} | ({"for_ms": for_ms} if for_ms else {})
    heal = {"do": "heal", "at_ms": 1000}
    fixed = partition([[0, 1]], 1000, for_ms=500)
    everyone = ((0, 1, 2, 3, 4),)
    for trial in range(3):
        sides = drawn = everyone
        began_ms = 0.0
        scenario = steady(repeated, heal, fixed, duration_ms=2000)
        for event in trace(scenario, trial).events:
            if event.event in ("send", "lose"):
                is_cut = not any({event.server, event.peer} <= set(side) for side in sides)
                assert is_cut == (event.event == "lose")
            if not event.is_link_fault:
                continue
            if event.event == "heal":
                drawn = everyone
            elif event.event == "partition" and event.at_ms != 1000:
                drawn, began_ms = event.groups, event.at_ms
            elif event.event == "partition end" and event.at_ms != 1500:
                assert event.at_ms == pytest.approx(began_ms + for_ms)
                drawn = everyone
            is_fixed = event.event != "heal" and 1000 <= event.at_ms < 1500
            pairs = itertools.product(drawn, [{0, 1}, {2, 3, 4}] if is_fixed else everyone)
            parts = [tuple(sorted(set(one) & set(other))) for one, other in pairs]
            sides = tuple(sorted(part for part in parts if part))
            assert event.sides in (None, sides)


@pytest.mark.filterwarnings("ignore:the partitions .* add up")
def test_a_trial_forgets_the_sides_of_the_previous_trial() -> None:
    scenario = steady(partition([[0]], 0), {**RANDOM, "at_ms": 10})
    lost = [trace(scenario, trial).outcome["lost"] for trial in range(8)]
    assert run(scenario, 8)["lost"].tolist() == lost


def test_the_trace_shows_the_sides_that_all_cuts_leave() -> None:
    scenario = steady(
        partition([[0, 1]], 10, for_ms=20),
        partition([[0, 1, 2]], 20, for_ms=20),
        {"do": "isolate", "who": [3, 4], "at_ms": 50},
        {"do": "block", "from": 0, "to": 1, "one_way": True, "at_ms": 55},
        partition([[2]], 60),
        partition([[0]], 60),
    )
    assert [text for _, text in faults(link_faults(scenario))] == [
        "partition: S0 S1 | S2 S3 S4",
        "partition: S0 S1 | S2 | S3 S4 (earlier cuts remain)",
        "partition ends: S0 S1 | S2 S3 S4 (other cuts leave S0 S1 S2 | S3 S4)",
        "partition ends: S0 S1 S2 | S3 S4",
        "all links of S3 S4 blocked",
        "link S0 -> S1 blocked",
        "partition: S0 S1 | S2 | S3 | S4 (earlier cuts remain)",
        "partition: S0 | S1 | S2 | S3 | S4 (earlier cuts remain)",
    ]


def test_the_plot_shows_a_server_as_cut_off_until_its_last_partition_ends() -> None:
    scenario = steady(partition([[0]], 10, for_ms=20), partition([[0, 1]], 20, for_ms=20))
    troubles = timeline(trace(scenario, 0)).troubles
    assert {(bar.server, bar.from_ms, bar.to_ms) for bar in troubles} == {(0, 10, 40), (1, 20, 40)}
