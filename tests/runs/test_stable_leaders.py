"""The report of a run says if a stable leader had no quorum."""

import pytest

import raftfast
from raftfast.output.reports.run import RunReport
from raftfast.runs.stable_leaders import count_without_quorum

SPLIT = {"do": "partition", "groups": [[0], [1]], "at_ms": 3000}
CRASH = {"do": "crash", "who": "leader", "at_ms": 2000}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("events", "count"),
    [
        ([], 0),
        ([CRASH], 0),
        ([SPLIT], 5),
        ([CRASH, {**SPLIT, "for_ms": 10}], 5),  # The first leader worked for longer than that.
    ],
)
@pytest.mark.usefixtures("cold_start")
def test_only_an_outage_after_the_last_election_counts(events, count):
    keys = {"cluster.nodes": 3, "stop": {"on": "stable", "stable_ms": 4000}}
    result = raftfast.run({**keys, "scenario.event": events}, 5, jobs=1)
    assert count_without_quorum(result) == count
    summary = " ".join(RunReport(result).document().sections[0])
    assert ("stable leader had no quorum for some time in every trial" in summary) == bool(count)
