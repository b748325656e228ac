"""A sweep compares its winner with the current setting, and gives a reason for each rejection."""

import re

import numpy as np
import pytest

import raftfast

pytestmark = pytest.mark.usefixtures("rough_rates")

TIMEOUT = "election-timeout"
STALLS = (1, (100, 1500))


def recommended(scenario, vary, where=(), **keys):
    with raftfast.sweep(scenario, vary=vary, trials=500, executor="threads", **keys) as result:
        found = result.recommend(where=where)
        return found, " ".join(str(found).split())


def reasons(found, key):
    return {str(row[key]): row["reason"] for row in found.rows()}


@pytest.mark.slow
def test_the_verdict_gives_the_gain_and_the_cost_of_the_change():
    found, text = recommended("etcd", {TIMEOUT: [500, 1000, 2000, 4000]}, stalls=STALLS)
    cost = r"That is \d+ % more than with your current 1000"
    assert re.search(rf"{cost}, which has \d\.\d needless elections a month\.", text)
    assert "x now 1000" in text
    assert reasons(found, TIMEOUT) == {
        "500": "unstable",
        "1000": "unstable",
        "2000": None,
        "4000": None,
    }


@pytest.mark.slow
def test_the_current_row_is_shown_however_slow_it_is():
    vary = {TIMEOUT: list(range(2000, 9001, 500))}
    _, text = recommended("etcd", vary, stalls=STALLS, **{TIMEOUT: 9000})
    assert "% less than with your current 9000" in text
    assert "now 9000" in text


def test_a_winner_that_is_the_current_setting_says_so():
    found, text = recommended("etcd", {TIMEOUT: [500, 1000, 2000]})
    assert "That is your current setting." in text
    assert reasons(found, TIMEOUT)["500"] == "safeguard"


def test_a_current_setting_that_ties_is_kept():
    vary = {"heartbeat": [49.9, 50]}
    _, text = recommended({"election_ms": [300, 600], "heartbeat_ms": 50}, vary)
    assert "Use heartbeat_ms = 50," in text and "That is your current setting." in text


@pytest.mark.parametrize(
    ("scenario", "vary"),
    [
        ("etcd", {TIMEOUT: [1500, 2000]}),
        (None, {"election": [[150, 300], [300, 600]]}),
        (None, {"preset": ["etcd", "k3s"], TIMEOUT: [5000, 6000]}),
    ],
    ids=["not in the grid", "only a default", "several presets"],
)
def test_a_sweep_may_have_no_current_setting(scenario, vary):
    found, text = recommended(scenario, vary)
    assert found.current is None
    assert "your current" not in text.replace("your current ones", "")


def test_a_missed_constraint_has_its_own_reason():
    found, _ = recommended("etcd", {TIMEOUT: [1000, 4000]}, where="p99<3s")
    assert reasons(found, TIMEOUT) == {"1000": None, "4000": "constraint"}


@pytest.mark.slow
@pytest.mark.parametrize("stalls", [None, STALLS])
def test_the_plot_marks_the_current_setting(stalls):
    vary = {TIMEOUT: [1000, 2000]}
    with raftfast.sweep("etcd", vary=vary, trials=200, stalls=stalls, jobs=1) as result:
        axes = np.ravel(result.plot())[0]
    texts = [text.get_text() for text in (*axes.texts, *axes.get_yticklabels())]
    assert sum("now" in text for text in texts) == 1
