"""Each kind of caveat appears where it is true, and not in a similar, healthy scenario."""

from dataclasses import replace
from itertools import chain

import pytest

from raftfast import Rules, Scenario
from raftfast.runs.problems import as_subjects, assess
from raftfast.scenarios import preset
from raftfast.scenarios.systems.caveats import CONDITIONS


class Idle(Rules):
    def on_timeout(self, me):
        pass


def event(do, **fields):
    return {"scenario.event": [{"at_ms": 1, "do": do, "who": "leader", **fields}]}


def lossy_link(loss, **fields):
    return {"link": [{"from": 0, "to": 1, "loss": loss, **fields}]}


PRIORITIES = {"priority": "decay", "priorities": [5, 4, 3, 2, 1]}
COMMIT = {"stop.on": "committed"}
KINDS = [
    # The preset, the keys that get the caveat, healthy keys, and some words of the caveat.
    (
        "default",
        {"heartbeat": 150, "kind": "cold-start"},
        {"heartbeat": 149},
        "Followers can time out",
    ),
    ("paper", {"strategy": "70 + u"}, {"strategy": "80 + u"}, "Followers can time out"),
    ("nomad", {"check_quorum_ms": 74}, {"check_quorum_ms": 75}, "without responses"),
    ("openraft", {"latency": 25}, {"latency": 24}, "is too long for this preset"),
    ("braft", {"latency": 600}, {"latency": 400}, "before a quorum can respond"),
    ("mongodb", {"nodes": 8}, {"nodes": 7}, "refuses 8"),
    ("rabbitmq-ra", {"election": [60, 200]}, {}, "change its source code"),
    ("consul", {"latency": 26}, {"latency": 25}, "manual asks"),
    ("consul", {"strategy": "low_ms"}, {"strategy": "low_ms", "timer": "redraw"}, "do not restart"),
    ("etcd", {"strategy": "dynatune"}, {"strategy": "slots"}, "timeouts.timer = "),
    ("etcd", {"heartbeat": 150}, {"heartbeat": 200}, "rounded up to ticks"),
    ("etcd", lossy_link(1, one_way=True), lossy_link(1), "A one-way cut"),
    ("nomad", event("isolate", for_ms=1e6), event("isolate", for_ms=9), "silent connection"),
    ("paper", PRIORITIES, {**PRIORITIES, "cluster.leader": 0}, "priorities prefer"),
    ("pysyncobj", {"raftMinTimeout": 500}, {"raftMinTimeout": 400}, "both settings change"),
    ("mongodb", {"strategy": Idle}, {"strategy": Idle, "writes_per_s": 1}, "do not take Idle"),
    ("vault", lossy_link(0.3), lossy_link(1), "a real Nomad"),
]
BY_CONDITION = {
    "logs differ": ("nats", {"log": [2, 2, 2, 2, 1]}, {}),
    "all servers start": ("redpanda", {"kind": "cold-start"}, {}),
    "links are cut": ("nats", event("isolate"), event("pause")),
    "servers stall or are cut off": ("ratis", event("pause"), event("crash")),
    "a disk stalls": (
        "tikv",
        {
            "scenario.event": [{"do": "disk-stall", "who": 0, "at_ms": 1, "for_ms": 50}],
            "writes_per_s": 1,
        },
        {"writes_per_s": 1},
    ),
    "a disk delays writes": ("nats", {"persist_ms": 5, "writes_per_s": 1}, {"persist_ms": 5}),
    "many messages are lost": ("nomad", {"loss": 0.11}, {"loss": 0.1}),
    "leadership is transferred": ("kafka", event("transfer"), {}),
    "servers have priorities": ("mongodb", PRIORITIES, {}),
    "clients are left out": ("cockroachdb", {}, {"clients.lease": "cockroachdb"}),
    "the leader crashes": ("kafka", {}, {"kind": "cold-start"}),
    "a failover is timed": ("redis-cluster", {}, {"kind": "steady"}),
    "a commit is timed": ("kafka", COMMIT, {}),
    "a commit waits for disks": ("nomad", {**COMMIT, "persist_ms": 5}, COMMIT),
    "nobody writes": ("mongodb", {}, {"writes_per_s": 1}),
    "the cluster keeps running": ("redis-cluster", {"kind": "steady"}, {}),
    "servers restart without state": ("pysyncobj", {**event("crash"), "persistence": "none"}, {}),
    "a server has a longer timeout": (
        "tikv",
        {"timeouts.server": [{"id": 0, "election_ms": "50s..60s"}]},
        {"timeouts.server": [{"id": 0, "election_ms": "9s..12s"}]},
    ),
    "timeouts are hardly random": ("logcabin", {"election": [500, 501]}, {"election": [500, 502]}),
    "only check quorum or the lease is on": ("raft-rs", {"check_quorum": True}, {}),
}
for condition in CONDITIONS:
    row = BY_CONDITION[condition]
    KINDS.append((*row, preset.describe(row[0]).caveats[condition][:40]))


def gathered(name, keys, claim="trials"):
    return assess(as_subjects({"": Scenario.of(name, **keys)}, claim))


@pytest.mark.parametrize(("name", "affected", "healthy", "words"), KINDS)
def test_a_caveat_appears_once_and_only_where_it_is_true(name, affected, healthy, words):
    for keys, count in ((affected, 1), (healthy, 0)):
        assert sum(words in text for text in chain(*gathered(name, keys))) == count


@pytest.mark.sampled
@pytest.mark.parametrize("name", preset.names())
def test_a_preset_says_if_its_check_quorum_also_switches_the_lease(name):
    def has_note(**keys):
        return any("switches the voters' lease" in text for text in chain(*gathered(name, keys)))

    families = ("cockroachdb", "dragonboat", "etcd-3", "k3s", "pd", "raft-rs", "rke2", "tikv")
    is_coupled = name.startswith(families)
    assert not has_note()
    if is_coupled:
        assert has_note(check_quorum=True, sticky="off")
        assert has_note(check_quorum=False, sticky="min")
        assert not has_note(check_quorum=True, sticky="min")
        assert not has_note(check_quorum=False, sticky="off")
        assert not has_note(check_quorum=False, sticky=3000)
    else:
        assert not has_note(check_quorum=True, sticky="off")


@pytest.mark.parametrize(
    ("name", "keys", "counts"),
    [
        ("rabbitmq-ra", {}, [0, 1, 1]),
        ("nats", {}, [0, 0, 1]),
        ("consul", {"loss": 0.2}, [0, 1, 1]),
        ("consul", {}, [0, 0, 0]),
    ],
)
def test_a_note_on_stability_stands_beside_the_claims_that_it_limits(name, keys, counts):
    claims = "trials", "stability", "outages"
    assert [len(gathered(name, keys, claim).doubts) for claim in claims] == counts


def test_a_note_names_its_sides_unless_they_are_a_sample():
    sides = {"a": Scenario.of("etcd"), "b": Scenario.of("etcd", heartbeat=150)}
    points = {name: replace(side, is_point=True) for name, side in as_subjects(sides).items()}
    (note,) = assess(points).model
    assert assess(as_subjects(sides)).model == [f"b: {note}"]


@pytest.mark.parametrize(("places", "count"), [("aab", 1), ("abc", 0)])
def test_only_a_place_with_a_majority_gets_a_note_on_its_loss(tmp_path, places, count):
    matrix = tmp_path / "places.csv"
    matrix.write_text(",a,b,c\na,1,9,9\nb,9,1,9\nc,9,9,1\n")
    keys = {"under": "site-loss", "nodes": 3, "matrix_ms": str(matrix), "places": list(places)}
    assert sum("quorum" in note for note in gathered("paper", keys).model) == count
