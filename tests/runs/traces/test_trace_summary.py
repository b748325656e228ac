"""`raftfast trace --summary` and `--trial worst`."""

from typing import Any

import numpy as np
import pytest

from raftfast import Scenario, run
from raftfast.runs.traces import api
from raftfast.runs.traces.campaigns import Answer, Campaign, campaigns
from raftfast.runs.traces.term_summary import Term, finding
from raftfast.runs.traces.trace import trace

# Server 0 campaigns at 100 ms, the others later than the trial lasts.
FIRST = {
    "cluster": {"nodes": 3},
    "timeouts": {"election_ms": 1000, "server": [{"id": 0, "election_ms": 100}]},
    "network": {"latency_ms": 1},
    "stop": {"limit_ms": 150},
}
# Server 2 hears nothing from server 1, the leader, and campaigns. Server 0 still hears from it.
DEAF = {
    "cluster": {"nodes": 3, "log": [0, 5, 4]},
    "network": {"latency_ms": 1},
    "scenario": {
        "kind": "steady",
        "event": [{"do": "block", "at_ms": 0, "from": 1, "to": 2, "one_way": True}],
    },
    "stop": {"on": "duration", "duration_ms": 400},
}


def entries(*layers: dict[str, Any], trial: int = 0) -> list[str]:
    """The entries of a summary without their times, each in one line.

    The scenario is that of the first tables, with the keys of the others.
    """
    tables: dict[str, Any] = {}
    for layer in layers:
        for name, table in layer.items():
            tables[name] = {**tables.get(name, {}), **table}
    lines = trace(Scenario.from_dict(tables), trial).summary_lines()[1:-2]
    assert all(len(line) <= 80 for line in lines)
    found: list[str] = []
    for line in lines:
        if line[:11].strip():
            found.append(line[11:])
        else:
            found[-1] += " " + line.strip()
    return found


def link(sender: int, to: int, **keys: float) -> dict[str, Any]:
    return {"from": sender, "to": to, "one_way": True, **keys}


LOST = {"network": {"link": [link(0, 1, loss=1), link(2, 0, loss=1)]}}
SLOW = {"network": {"link": [link(0, 1, latency_ms=70), link(0, 2, latency_ms=70)]}}
REASONS: dict[str, tuple[list[dict[str, Any]], list[str]]] = {
    "a majority": (
        [FIRST],
        ["term 1   S0 wins at 102.0 with votes from S0 S1"],
    ),
    "longer logs": (
        [FIRST, {"cluster": {"log": [0, 5, 5]}}],
        ["term 1   no majority: S0 gets 1 (S0); 2 needed; S1 and S2 refused it (longer log)"],
    ),
    "down": (
        [FIRST, {"cluster": {"down": [1, 2]}}],
        ["term 1   no majority: S0 gets 1 (S0); 2 needed; S1 and S2 down"],
    ),
    "lost": (
        [FIRST, LOST],
        [
            "term 1   no majority: S0 gets 1 (S0); 2 needed; its requests to S1 lost; "
            "responses from S2 to it lost"
        ],
    ),
    "late": (
        [FIRST, SLOW],
        [
            "term 1   no majority: S0 gets 1 (S0); 2 needed; "
            "the trial ended before S1 and S2 responded",
        ],
    ),
    "voted already": (
        [
            FIRST,
            {"timeouts": {"server": [{"id": i, "election_ms": 100} for i in range(3)]}},
        ],
        ["term 1   split vote: S0 gets 1 (S0), S1 gets 1 (S1), S2 gets 1 (S2); 2 needed"],
    ),
    "waiting for all": (
        [FIRST, {"cluster": {"down": [2]}, "protocol": {"wait_for": "all"}}],
        ["term 1   S0 waited for more responses: S0 gets 2 (S0 S1); 2 needed; S2 down"],
    ),
    "just started": (
        [FIRST, {"protocol": {"pre_vote": "on", "quirks": ["wait-after-start"]}}],
        [
            "term 1   S0 pre-campaigned and got 1 (S0) of 2 votes: S1 and S2 refused it "
            "(just started)",
        ],
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize(("layers", "expected"), REASONS.values(), ids=REASONS)
@pytest.mark.usefixtures("cold_start")
def test_the_summary_says_why_a_candidate_won_or_not(layers, expected):
    assert entries(*layers) == expected


@pytest.mark.parametrize(
    ("refusals", "says"),
    [
        (
            "explicit",
            "S0 refused it (heard from the leader too recently); responses from S1 to it lost",
        ),
        ("silent", "S0 ignored it (heard from the leader too recently); S1 ignored it (leading)"),
    ],
)
def test_the_summary_names_voters_that_protect_their_leader(refusals, says):
    found = entries(DEAF, {"protocol": {"sticky": "max", "refusals": refusals}})
    assert found == [
        "S1 leads term 1",
        "link S1 -> S2 blocked",
        f"term 2   no majority: S2 gets 1 (S2); 2 needed; {says}",
    ]


def test_a_response_that_waits_for_a_write_is_not_missing():
    transcript = trace(Scenario.preset("etcd-3.4").under("slow-disk"), 8)
    terms = transcript.summary()
    assert [term.failure for term in terms] == ["split vote"] * 4 + [""]
    assert not any("ignored" in term.words() for term in terms)


def test_the_summary_shows_a_leader_that_steps_down():
    found = entries(DEAF)
    # S0 has received the leader's log.
    assert "S0 refused it (longer log)" in found[2]
    assert found[3] == "S1 steps down: it hears of term 2"


AGREEING = {
    "etcd-3.4": {},
    "etcd-3.5": {"network.loss": 0.2},
    "tikv": {"cluster.log": "distinct"},
    "paper": {"network.loss": 0.3, "network.duplicate": 0.3},
    "logcabin": {"node.persist_ms": 50},
    "redis-cluster": {},
    "openraft": {"network.loss": 0.5},
}


@pytest.mark.sampled
@pytest.mark.parametrize("preset", AGREEING)
def test_the_summary_agrees_with_the_results(preset):
    scenario = Scenario.preset(preset).replace(**AGREEING[preset])
    needed = scenario.cluster.votes_needed
    for trial in range(40):
        transcript = trace(scenario, trial)
        found = campaigns(scenario, transcript.events)
        elections = [one for one in found if not one.is_pre]
        assert len(elections) == transcript.outcome["campaigns"]
        assert len(found) - len(elections) == transcript.outcome["pre_campaigns"]
        # A quorum of votes ends a campaign or pre-campaign, and nothing else wins it.
        assert [len(one.votes) >= needed for one in found] == [one.end == "won" for one in found]
        winners = [(one.server, one.term) for one in elections if one.end == "won"]
        assert winners == [transcript.final_leader]
        assert winners[0][0] == transcript.outcome["leader"]


def test_the_worst_trial_is_the_slowest_or_the_first_censored_one():
    result = run(trials=500)
    assert result.samples["election_ms"][result.worst_trial] == result.samples["election_ms"].max()
    limit_ms = float(np.quantile(result.samples["election_ms"], 0.99))
    censored = run({"stop": {"limit_ms": limit_ms}}, trials=500)
    assert censored.worst_trial == censored.samples["censored"].argmax() > 0


def test_the_worst_trial_of_a_fixed_duration_has_the_longest_time_without_a_leader():
    result = run({"stop": {"on": "duration", "duration_ms": 1000}}, trials=500)
    unavailable_ms = result.samples["unavailable_ms"]
    assert unavailable_ms[result.worst_trial] == unavailable_ms.max() > unavailable_ms[0]


def term(number, end, at_ms=300, end_ms=None, votes=([0],)):
    """A term that needs three votes. The first candidate has no response from server 4."""
    tried = [Campaign(x[0], number, at_ms, False, x) for x in votes]
    tried[0].end, tried[0].end_ms, tried[0].overtaken_by = end, end_ms, 9
    tried[0].answers = {4: Answer()}
    return Term(number, 3, tried)


@pytest.mark.parametrize(
    ("terms", "leader", "ending"),
    [
        ([], 0, "S0 led throughout."),
        ([], None, "No leader within 900 ms: no election timer expired."),
        ([term(2, "won", 100, 150)], 0, "S0 became leader after 50 ms."),
        ([term(2, "won", 281, 300)], 0, "after 200 ms: no election timer expired for 181 ms."),
        ([term(2, "won", 279, 300)], 0, "expired for 179 ms, and voting took 21 ms."),
        ([term(2, "", votes=([0], [1]))], None, ": no majority in term 2."),
        ([term(n, "", votes=([0], [1, 2])) for n in range(5)], None,
         ": split votes in terms 0, 1, 2, 3 and 4."),
        ([term(n, "") for n in range(6)], None, ": no majority in 6 terms."),
    ],
)  # fmt: skip
def test_the_finding_says_how_long_an_election_took_and_why(terms, leader, ending):
    assert finding(terms, leader, 100, 1000).endswith(ending)


def test_a_missing_response_is_explained_by_the_end_of_the_campaign():
    ends = {"crashed": "crashed", "overtaken": "heard of term 9", "repeated": "campaigned again"}
    for end, words in (ends | {"stopped": "gave up"}).items():
        assert term(2, end).words().endswith(f"; it {words} before S4 responded")


@pytest.mark.usefixtures("cold_start")
def test_the_summary_as_data_has_the_winner_and_the_missing_votes():
    transcript = trace(Scenario.from_dict({**FIRST, "cluster": {"nodes": 3, "down": [1]}}), 0)
    found = transcript.summary()[0].to_dict()
    names = "term", "at_ms", "votes_needed", "leader", "leader_at_ms", "pre_campaigns"
    assert [found[name] for name in names] == [1, 100, 2, 0, 102, []]
    assert [[*x.values()] for x in found["campaigns"]] == [
        [0, 100, [0, 2], "won", 102, None, [{"server": 1, "state": "down", "reason": None}]]
    ]
    assert transcript.to_dict()["final_leader"] == {"server": 0, "term": 1}


def test_the_worst_trial_of_another_seed_is_searched_anew():
    result = run(trials=30)
    worst = api.trace(result, "worst", seed=2)
    assert (worst.seed, worst.slowest_of) == (2, 30)
    assert worst.trial == run(trials=30, seed=2).worst_trial != result.worst_trial
