"""The warning about partitions that add up."""

from typing import Any
from unittest.mock import Mock

import pytest

from raftfast import Scenario
from raftfast.scenarios.diagnostics import event_warnings
from raftfast.scenarios.diagnostics.event_warnings import cumulative_partition_warnings

Table = dict[str, Any]


def partition(groups: Any, **keys: Any) -> Table:
    return {"do": "partition", "groups": groups, **keys}


FIRST = partition([[0, 1]], at_ms=100)
SECOND = partition([[0, 1, 2]], at_ms=1000)
ONE_SERVER = partition([["random"]], every_ms=500)
TWO_SIDES = partition("random", every_ms=500)

ADD_UP = {
    "two partitions": [FIRST, SECOND],
    "in reverse order": [SECOND, FIRST],
    "the first ends too late": [FIRST | {"for_ms": 901}, SECOND],
    "a heal before both": [{"do": "heal", "at_ms": 99}, FIRST, SECOND],
    "a heal just after the second": [FIRST, SECOND, {"do": "heal", "at_ms": 1000}],
    "a heal that may come too late": [FIRST, {"do": "heal", "at_ms": [500, 1500]}, SECOND],
    "one random server after another": [ONE_SERVER],
    "repetitions that last too long": [ONE_SERVER | {"for_ms": 2000}],
    "rare heals": [ONE_SERVER, {"do": "heal", "every_ms": 2000}],
    "random sides beside fixed sides": [FIRST, TWO_SIDES],
    "two events with random sides": [TWO_SIDES, TWO_SIDES],
}
APART = {
    "one partition": [FIRST],
    "the first ends in time": [FIRST | {"for_ms": 900}, SECOND],
    "a heal just before the second": [FIRST, {"do": "heal", "at_ms": 1000}, SECOND],
    "the same sides in other words": [FIRST, partition([[2, 3, 4]], at_ms=1000)],
    "the second splits a side of the first": [FIRST, partition([[0, 1], [2]], at_ms=1000)],
    "the second never happens": [FIRST, SECOND | {"at_ms": 9000}],
    "fixed sides that repeat": [partition([[0, 1]], every_ms=500)],
    "short repetitions": [ONE_SERVER | {"for_ms": 100}],
    "frequent heals": [ONE_SERVER, {"do": "heal", "every_ms": 100}],
    "random sides": [TWO_SIDES],
}


def warnings_of(events: list[Table]) -> list[str]:
    tables = {"scenario": {"kind": "steady", "event": events}, "stop": {"duration_ms": 3000}}
    return list(cumulative_partition_warnings(Scenario.from_dict(tables)))


@pytest.mark.parametrize("name", ADD_UP)
def test_partitions_that_add_up_get_one_warning_with_both_remedies(name: str) -> None:
    (warning,) = warnings_of(ADD_UP[name])
    assert '"heal"' in warning
    assert "for_ms" in warning


@pytest.mark.parametrize("name", APART)
def test_other_partitions_get_no_warning(name: str) -> None:
    assert warnings_of(APART[name]) == []


@pytest.mark.parametrize("ending", ["heals", "for_ms", "a repeating heal"])
def test_only_neighbouring_partitions_are_compared(ending: str, monkeypatch) -> None:
    count = 100
    events = [partition([[i % 5]], at_ms=20 * i) for i in reversed(range(count))]
    if ending == "heals":
        events += [{"do": "heal", "at_ms": 20 * i + 10} for i in range(count)]
    elif ending == "for_ms":
        events = [event | {"for_ms": 10} for event in events]
    else:
        events.append({"do": "heal", "every_ms": 10})
    precedes = Mock(wraps=event_warnings._precedes)
    monkeypatch.setattr(event_warnings, "_precedes", precedes)
    assert warnings_of(events) == []
    assert precedes.call_count <= 3 * count
    (warning,) = warnings_of([*events, partition([[1, 2]], at_ms=1005)])
    assert f"[49] and [{len(events)}]" in warning
