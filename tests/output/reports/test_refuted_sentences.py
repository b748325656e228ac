"""Sentences that are printed only if they are true."""

import json

import numpy as np
import pytest

import raftfast
from raftfast import InputError, Scenario
from raftfast.output.reports.descriptions import describe
from raftfast.runs.timeout_samples import follower_timeouts
from raftfast.scenarios import preset
from tests.support.command import raftfast as command

pytestmark = pytest.mark.filterwarnings("ignore::raftfast.Notice")


def said(*words, cwd=None):
    done = command(*words, **({"cwd": cwd} if cwd else {}))
    return " ".join((done.stdout + done.stderr).split())


@pytest.mark.parametrize("timer", ["keep", "redraw", "redraw-each-tick"])
def test_the_heading_has_the_timeouts_that_ticks_allow(timer):
    keys = {"election_ms": [250, 600], "tick_ms": 100, "tick_phase": "aligned", "timer": timer}
    scenario = Scenario.of("default", nodes=1, kind="cold-start", heartbeat_ms=100, **keys)
    drawn_ms = 100 * np.ceil(raftfast.run(scenario, 500).samples["detect_ms"] / 100)
    assert f"election timeout {drawn_ms.min():g} to {drawn_ms.max():g} ms" in describe(scenario)


@pytest.mark.parametrize(("high_ms", "is_fixed"), [(400, True), (401, False)])
def test_a_range_of_one_tick_gets_the_warning_about_equal_timeouts(high_ms, is_fixed):
    keys = ["-ptick=100", "-pheartbeat=100", f"-pelection=[300,{high_ms}]", "-plimit=2s"]
    assert ("the same for every server" in said("run", "default", "-n5", *keys)) == is_fixed


@pytest.mark.sampled
@pytest.mark.parametrize("words", [["run"], ["compare", "-Lnodes=3,5"]], ids=["run", "compare"])
@pytest.mark.parametrize("timeout_ms", [1000, 50_000, 200_000])
def test_a_limit_that_is_short_beside_the_timeouts_is_named(words, timeout_ms):
    text = said(*words, "paper", f"-pelection=[{timeout_ms},{2 * timeout_ms}]", "-n300")
    assert ("is short compared with election timeouts" in text) == (timeout_ms > 1000)
    assert "identical results" not in text


@pytest.mark.sampled
@pytest.mark.parametrize("name", preset.names()[::4])
def test_no_interval_of_a_mean_begins_below_zero(name):
    summary = raftfast.run(name, 3).summary()
    intervals = [entry["ci95"]["mean"] for entry in summary["metrics"].values()]
    assert min(ends[0] for ends in intervals if ends) >= 0


def test_a_timeout_of_term_zero_is_no_timeout_of_a_follower():
    first = Scenario.of("nats", strategy="50 if term == 0 else uniform_ms")
    assert follower_timeouts(first).shortest_ms >= 4000
    assert follower_timeouts(Scenario.of("nats", strategy="50 + u")).shortest_ms < 52


def test_a_rejected_value_is_not_suggested():
    event = {"do": "partition", "groups": "leader", "at_ms": 5}
    with pytest.raises(InputError, match=r'\[\["leader"\]\] cuts that one server off'):
        Scenario.of("paper", event=[event])
    Scenario.of("paper", event=[{**event, "groups": [["leader"]]}])


@pytest.mark.slow
def test_a_key_that_decides_which_timeouts_are_allowed_cannot_be_ignored(tmp_path):
    axes = ["-Lelection-timeout=300,500,1000,2000", "-Lheartbeat-interval=50,100", "-Lloss=0,1e-5"]
    path = str(tmp_path / "a.db")
    said("sweep", "etcd", *axes, "-n4000", "-o", path)
    assert "you can ignore" not in said("top", path, "--importance")


@pytest.mark.slow
def test_a_range_in_which_most_points_fail_is_not_shown(tmp_path):
    sample = '"election_ms.low" = { log = [100, 2000] }\nlatency_ms = { log = [1, 100] }'
    spec = f'trials = 50\n[base]\npreset = "paper"\n[sample]\npoints = 200\n[sample.keys]\n{sample}'
    (tmp_path / "s.toml").write_text(spec, "utf-8")
    assert command("sweep", "s.toml", "-j1", cwd=tmp_path).returncode == 0
    words = ["top", "s.db", "--per", "latency_ms", "--where", "p90<500", "--format", "json"]
    rows = json.loads(command(*words, cwd=tmp_path).stdout)
    shares = [row["range.qualifying_share"] for row in rows]
    ranges = [row["timeouts.election_ms.low.range"] for row in rows]
    assert [share is None for share in shares] == [span is None for span in ranges]
    assert all(share >= 0.9 for share in shares if share is not None)
    assert any(
        share is None and row["point"] is not None for share, row in zip(shares, rows, strict=True)
    )


@pytest.mark.slow
@pytest.mark.follows("to compare the elections alone")
@pytest.mark.parametrize(("delay_ms", "is_blamed"), [(120, True), (3000, False), (-150, False)])
def test_polling_is_blamed_only_for_commits_that_are_slightly_late(tmp_path, delay_ms, is_blamed):
    times_ms = raftfast.run("etcd", 60, seed=7, **{"stop.on": "committed"}).samples["election_ms"]
    header = "# raftfast measure 0.7.0\n# fault: kill\n# write_ms: 100\nelection_ms,committed_ms"
    rows = np.column_stack([times_ms + min(0, delay_ms), times_ms + delay_ms])
    np.savetxt(tmp_path / "t.csv", rows, "%.1f", ",", header=header, comments="")
    text = said("compare", "etcd", "t.csv", "-pstop.on=committed", "-n2000", cwd=tmp_path)
    assert "differ from the simulation" in text
    assert ("tries to write only every 100 ms" in text) == is_blamed
    if is_blamed:
        text = said("compare", "etcd", "t.csv", "-pstop.on=leader", "-n2000", cwd=tmp_path)
        assert "differ from the simulation" not in text
