"""The presets agree with the recorded results of Raft libraries, and the judge can tell if not."""

import tomllib
from dataclasses import replace

import numpy as np
import pytest

from raftfast import Scenario
from tests.conftest import HAS_COMPILED
from validation.twins import __main__ as command, judge, study
from validation.twins.history import measure
from validation.twins.libraries import LIBRARIES
from validation.twins.scripts import DURATION_MS, Script, generate_commit, shrink
from validation.twins.wrong_rules import RULES

compiled = pytest.mark.skipif(not HAS_COMPILED, reason="takes minutes without the compiler")

HEALTHY = Script(0, "etcd-3.5", 3, "steady", (1, 5), 0, ())
CRASH = {"do": "crash", "who": [0], "at_ms": 500, "for_ms": 3000}


def columns(**changed):
    same = {name: np.full(1000, 100.0) for name in (*judge.COUNTS, *judge.TIMES)}
    return same | {name: np.resize(x, 1000) for name, x in ({"last_winner": 0} | changed).items()}


@pytest.mark.slow
@compiled
@pytest.mark.parametrize("name", LIBRARIES)
def test_recorded_scripts_have_no_unexplained_difference(name):
    recorded = study.read_records(name)
    assert len(recorded) == 50
    for seed, records in recorded.items():
        script = LIBRARIES[name].script(seed)
        verdict = study.verdict(records, study.simulate(script.scenario()))
        assert not verdict.is_unexplained, command.report(script, verdict)


@compiled
@pytest.mark.slow
def test_recorded_commits_agree_and_would_show_an_extra_delay():
    recorded = study.read_records("etcd-commits")
    assert len(recorded) == 100
    for seed, records in recorded.items():
        script = generate_commit(seed, LIBRARIES["etcd"].presets)
        model = study.simulate(script.scenario())
        assert not study.verdict(records, model).is_unexplained, seed
        model["commit_gap_ms"] += script.latency_ms[0]
        assert script.loss or study.verdict(records, model).is_unexplained, seed


@compiled
@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name, rule in RULES.items() if not rule.method])
def test_recorded_scripts_catch_a_wrong_rule(name):
    """The rules that replace a method run interpreted, for minutes; wrong_rules.py runs all ten."""
    assert RULES[name].caught_by() is not None


@pytest.mark.parametrize(
    ("library", "model", "expected"),
    [
        ({}, {"campaigns": 102.9}, []),
        ({}, {"campaigns": 103.1}, ["campaigns.mean"]),
        ({"campaigns": [0, 200]}, {"campaigns": [0, 220]}, []),  # two standard errors
        ({"campaigns": 0}, {"campaigns": [0] * 199 + [1]}, []),
        (
            {"unavailable_ms": [50, 100, 100, 100, 150]},
            {},
            ["unavailable_ms.p10", "unavailable_ms.p90"],
        ),
        ({"last_winner": [0, 1]}, {"last_winner": [0, 2]}, ["won_by_1", "won_by_2"]),
    ],
)
def test_the_judge_compares_means_distributions_and_winners(library, model, expected):
    found = judge.differences(judge.summarise(columns(**library)), columns(**model))
    assert [gap.name for gap in found] == expected


def test_a_difference_that_only_shrinks_is_not_explained():
    records = [
        study.Record(0, without, judge.summarise(columns(campaigns=[shift, 200 + shift])))
        for without, shift in (([], 27), (["a"], 18), (["a", "b"], 0))  # 6, 4 and 0 standard errors
    ]
    model = columns(campaigns=[0, 200])
    assert study.verdict(records[:2], model).is_unexplained
    assert study.verdict(records, model).cause == "b"


def test_a_history_is_measured_like_a_simulated_trial():
    history = [
        (-900, "lead", 0, 1),
        (1500, "pre-campaign", 2, 1),
        (1504, "campaign", 2, 2),
        (1506, "vote", 1, 2),
        (1510, "lead", 2, 2),
        (3600, "campaign", 0, 3),
        (5500, "unheard", 1, 2),  # The last supporter counts for two more seconds.
    ]
    measured = measure(replace(HEALTHY, faults=(CRASH,)), [history])
    assert {name: values[0] for name, values in measured.items()} == {
        "campaigns": 2,
        "pre_campaigns": 1,
        "leader_changes": 1,
        "unavailable_ms": 1010 + DURATION_MS - 7500,
        "longest_outage_ms": 1010,
        "last_winner": 2,
    }


def test_shrinking_finds_faults_that_matter_only_together():
    a, b, c, d = (CRASH | {"at_ms": at_ms} for at_ms in range(4))
    script = replace(HEALTHY, faults=(a, b, c, d))
    assert shrink(script, lambda x: b in x.faults and d in x.faults).faults == (b, d)


@compiled
@pytest.mark.slow
def test_a_script_that_differs_is_shrunk_and_printed_as_a_scenario(monkeypatch, capsys):
    """PySyncObj itself runs here, beside the preset of another library."""
    harmless = {"do": "isolate", "who": [1], "at_ms": 100, "for_ms": 5}
    script = replace(HEALTHY, faults=(harmless, CRASH))
    monkeypatch.setattr(type(LIBRARIES["pysyncobj"]), "script", lambda *_: script)
    arguments = ["pysyncobj", "--scripts=1", "--trials=20"]
    assert command.main(arguments) == 1
    printed = Scenario.from_dict(tomllib.loads(capsys.readouterr().out))
    assert printed.to_dict() == replace(script, faults=(CRASH,)).scenario().to_dict()
    script = replace(script, preset="pysyncobj")
    assert command.main(arguments) == 0
