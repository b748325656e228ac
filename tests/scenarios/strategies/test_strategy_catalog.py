"""Every entry of `raftfast strategies` is valid, changes the results, and can be found."""

import tomllib
from itertools import groupby
from typing import Any

import pytest

import raftfast
from raftfast import InputError, Scenario
from raftfast.scenarios import schema
from raftfast.scenarios.strategies import strategy_catalog
from raftfast.scenarios.strategies.strategy_catalog import CatalogEntry

ENTRIES = strategy_catalog.entries()
DEFAULT = Scenario.from_dict({})
BASES = (
    ("network.loss=0.4", "cluster.log=distinct", "scenario.kind=cold-start"),
    ("network.loss=0.4", "cluster.log=distinct", "scenario.kind=leader-crash"),
    # Continues after the first leader, with equal logs.
    ("network.loss=0.6", "stop.on=duration", "stop.duration_ms=20000"),
    # Servers restart, and candidates repeat their requests.
    (
        "network.loss=0.4",
        "stop.on=duration",
        "stop.duration_ms=3000",
        "protocol.repoll_ms=40",
        "scenario.event=[{do=crash, who=random, every_ms=200, for_ms=20}]",
    ),
    (
        "scenario.kind=steady",
        "stop.duration_ms=3000",
        "scenario.event=[{do=pause, who=leader, every_ms=500, for_ms=160}]",
    ),
    (
        "scenario.kind=steady",
        "stop.duration_ms=20000",
        "timeouts.election_ms=[2000, 4000]",
        "scenario.event=[{do=isolate, who=[0, 1, 2], at_ms=100, for_ms=4500}]",
    ),
)

every_entry = pytest.mark.parametrize("entry", ENTRIES, ids=lambda entry: entry.name)


def _tables(entry: CatalogEntry) -> dict[str, Any]:
    return tomllib.loads(entry.toml)


def _without(entry: CatalogEntry) -> dict[str, Any]:
    """The tables of the entry without its own key."""
    tables = _tables(entry)
    table, _, key = entry.key.rpartition(".")
    assert tables[table].pop(key) == entry.value
    return tables


@every_entry
def test_the_toml_is_a_valid_scenario_with_this_value(entry: CatalogEntry) -> None:
    scenario = Scenario.from_dict(_tables(entry))
    assert Scenario.from_dict(_without(entry), overrides=[entry.name]) == scenario
    is_default = entry.name == "timeouts.timer=redraw"
    assert (scenario == DEFAULT) == is_default


@pytest.mark.slow
@every_entry
def test_the_value_changes_the_results(entry: CatalogEntry) -> None:
    low, high = Scenario.from_dict(_tables(entry)).timeouts.election_ms
    # A latency that is long for the range of timeouts causes split votes and step-downs.
    rough = f"network.latency_ms={{uniform=[0, {(high - low) / 2}]}}"

    def digest(tables: dict[str, Any], base: list[str]) -> str:
        scenario = Scenario.from_dict(tables, overrides=[rough, *base])
        return raftfast.run(scenario, trials=40, seed=1).digest

    is_same = all(digest(_tables(entry), base) == digest(_without(entry), base) for base in BASES)
    is_default = entry.name == "timeouts.timer=redraw"
    assert is_same == is_default


def test_entries_are_grouped_by_key_and_have_unique_names() -> None:
    groups = [key for key, _ in groupby(ENTRIES, key=lambda entry: entry.key)]
    assert len(groups) == len(set(groups))
    assert len({entry.name for entry in ENTRIES}) == len(ENTRIES)


def test_every_timer_policy_has_an_entry() -> None:
    expected = schema.KEYS["timeouts.timer"].expected
    entries = [entry for entry in ENTRIES if entry.key == "timeouts.timer"]
    assert sorted(f'"{entry.value}"' for entry in entries) == sorted(
        expected.replace(" or ", ", ").split(", ")
    )


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("poll", ["timeouts.timer=poll"]),
        ("timeouts.timer=poll", ["timeouts.timer=poll"]),
        ('timeouts.timer = "Poll"', ["timeouts.timer=poll"]),
        ("timer=poll", ["timeouts.timer=poll"]),
        ("redraw", ["timeouts.timer=redraw", "protocol.step_down_timer=redraw"]),
        ("timeouts.candidate_ms=[23,46]", ["timeouts.candidate_ms=[23, 46]"]),
        (
            "redraw_on_precandidate",
            ["protocol.redraw_on_precandidate=true", "protocol.redraw_on_precandidate=false"],
        ),
        ("server", ["timeouts.server=[{ id = 0, election_ms = [300, 600] }]"]),
    ],
)
def test_catalog_entries_are_found_by_name(name: str, expected: list[str]) -> None:
    _, entries = strategy_catalog.find_all(name)
    assert [entry.name for entry in entries] == expected


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("timeouts.timer=pol", 'value "timeouts.timer=pol": unknown strategy; did you mean'),
        ("boots", "did you mean boot?"),
        ("step_down_timr", "did you mean step_down_timer?"),
        ("xyzzy", "keys: timeouts.timer, "),
        ("cluster.nodes", "unknown strategy"),
        ("", 'value "": unknown strategy'),
    ],
)
def test_an_unknown_name_is_rejected(name: str, message: str) -> None:
    with pytest.raises(InputError) as caught:
        strategy_catalog.find_all(name)
    assert message in str(caught.value)


def test_a_label_contains_the_whole_value() -> None:
    value = {"a key": list(range(30)), "word": "x" * 80, "flag": True}
    label = CatalogEntry("timeouts.timer", value, "", "", "", "").label
    assert tomllib.loads(f"value = {label}") == {"value": value}
