"""LOW..HIGH means the same as the long form, wherever a file takes a range of times."""

import pytest

from raftfast import InputError, Scenario, Spec
from raftfast.scenarios.schema import EVENTS, KEYS, LINKS, RECORD_KEYS, SERVERS

RANGE = [300, 450]
UNIFORM = {"uniform": RANGE}
ENTRIES = {
    SERVERS: {"id": 2},
    LINKS: {"from": 0, "to": 1},
    EVENTS: {"do": "pause", "who": 1, "at_ms": 5, "for_ms": 5},
}


def long_form(shape):
    return RANGE if shape.is_range else UNIFORM


FORMS = {
    f"{key}.{name}": (key, [{**entry, name: "0.3..0.45s"}], [{**entry, name: long_form(shape)}])
    for key, entry in ENTRIES.items()
    for name, shape in RECORD_KEYS[key].items()
    if shape.is_range or shape.is_distribution
}
FORMS["uniform"] = ("node.process_ms", {"uniform": "300..450", "plus": 1}, {**UNIFORM, "plus": 1})
FORMS["mixture"] = (
    LINKS,
    [{**ENTRIES[LINKS], "latency_ms": {"mixture": [[0.9, "2ms"], [0.1, "300..450"]]}}],
    [{**ENTRIES[LINKS], "latency_ms": {"mixture": [[0.9, 2], [0.1, UNIFORM]]}}],
)
FORMS["key"] = ("timeouts.election_ms", "300..450", long_form(KEYS["timeouts.election_ms"]))


@pytest.mark.parametrize(("key", "short", "long"), FORMS.values(), ids=FORMS)
def test_a_range_equals_its_long_form_in_scenarios_and_sweeps(key, short, long):
    expected = Scenario.from_dict({key: long})
    assert Scenario.from_dict({key: short}) == expected
    for tables in ({"sweep": {key: [short]}}, {"point": [{key: short}]}):
        scenario = Spec.from_dict({"trials": expected.trials, **tables}).scenario(0)
        assert scenario == expected


@pytest.mark.parametrize(
    ("key", "entry", "problem"),
    [
        (SERVERS, {"election_ms": "450..300"}, "low <= high"),
        (LINKS, {"latency_ms": "450..300"}, "low <= high"),
        (SERVERS, {"election_ms": "300..many"}, "300..many"),
        (LINKS, {"loss": "0..1"}, "0..1"),
        (EVENTS, {"every_ms": "300..450"}, "300..450"),
    ],
)
def test_an_invalid_or_misplaced_range_is_rejected(key, entry, problem):
    with pytest.raises(InputError, match=problem):
        Scenario.from_dict({key: [{**ENTRIES[key], **entry}]})
