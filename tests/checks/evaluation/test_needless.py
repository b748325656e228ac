"""Thresholds on needless_per_month, and the threshold that `init --check` writes."""

import csv
import json
import re
import tomllib
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import pytest

import raftfast
from raftfast.checks.evaluation import own_cluster
from raftfast.checks.templates import timeout_gate
from raftfast.cli import main
from raftfast.runs.long_run import judge

pytestmark = [
    pytest.mark.usefixtures("in_tmp_path", "untimed_checks"),
    pytest.mark.filterwarnings("ignore::raftfast.Notice"),
]

RATE = "needless_per_month"
SPIKES = {"latency_ms": {"lognormal": [3, 1]}}
ORDERED_SPIKES = {**SPIKES, "ordered": True}
DISK = {"writes_per_s": 50, "persist_ms": {"p50": 2, "p99": 15, "max": 3000}}


def pauses(for_ms, who="leader"):
    return {"event": [{"do": "pause", "who": who, "every_ms": "1 day", "for_ms": for_ms}]}


def checked(limit=1, **keys):
    """Return the exit code with --strict, and the result of the threshold."""
    verdict = raftfast.check("paper", thresholds=f"{RATE}<={limit}", strict=True, trials=9, **keys)
    return verdict.exit_code, next(one for one in verdict.results if one.metric == RATE)


@pytest.mark.parametrize(("limit", "code"), [(28, 3), (33, 0)])
def test_a_long_pause_each_day_causes_thirty_elections_a_month(limit, code):
    assert checked(limit, pre_vote="on", **pauses(2000))[0] == code


@pytest.mark.slow
@pytest.mark.parametrize("keys", [DISK, SPIKES, {"loss": 0.01}], ids=["disk", "spikes", "loss"])
def test_the_rate_agrees_with_a_plain_run(keys):
    hours = raftfast.run("paper", 30, kind="steady", duration_ms="1h", limit_ms="1h", **keys)
    plain_per_month = 730 * hours["leader_changes.mean"]
    code, result = checked(**keys)
    assert code == 3
    assert plain_per_month / 2 < result.value < 2 * plain_per_month


@pytest.mark.slow
def test_a_rate_near_its_limit_is_as_precise_as_that_of_a_run():
    keys = pauses({"uniform": [50, 200]})
    rate = raftfast.run("paper", 9, stalls="own", **keys).expectation.needless_per_month
    code, result = checked(rate, **keys)
    assert (code, result.status, result.value) == (0, "undecided", rate)
    assert "more trials would not settle it" in result.words


@pytest.mark.parametrize(
    ("keys", "reason"),
    [
        ({"under": "slow-disk"}, "built-in scenario"),
        ({"event": [{"do": "pause", "who": 1, "at_ms": 9}]}, "never undone"),
        ({"heartbeat_ms": 0.05}, "5,000 heartbeats"),
        (DISK | {"nodes": 2, "kind": "cold-start", "election_ms": [4000, 8000]}, "spare voter"),
    ],
)
def test_a_scenario_that_cannot_be_measured_is_unchecked(keys, reason):
    code, result = checked(**keys)
    assert (code, result.status) == (4, "unchecked")
    assert reason in result.words


def test_a_missing_baseline_is_not_blamed_for_an_unchecked_limit():
    verdict = raftfast.check("paper", under="slow-disk", thresholds=f"{RATE}<=1", trials=9)
    report = " ".join(str(verdict).split())
    assert "1 threshold could not be checked" in report
    assert "(there is no baseline)" not in report


@pytest.mark.slow
def test_the_elections_of_stalls_and_of_spikes_add_up():
    spikes = {"latency": {"mixture": [[1 - 1e-7, 2], [1e-7, 3000]]}, "ordered": True}
    _, alone = checked(**spikes)
    code, result = checked(35, **spikes, **pauses(3000))
    assert alone.value == pytest.approx(4 * 35.04e6 * 1e-7, rel=0.1)  # The heartbeats of four links
    assert (code, result.value) == (3, pytest.approx(alone.value + 30, rel=0.1))


def test_history_says_that_it_cannot_track_the_rate():
    with pytest.raises(raftfast.InputError, match="only the trials"):
        raftfast.history(metrics=RATE)


@pytest.mark.slow
@pytest.mark.parametrize(("timeout", "status"), [(1000, "ok"), (500, "breached")])
def test_every_format_shows_the_threshold_of_the_guide(timeout, status, capsys, monkeypatch):
    guide = (Path(__file__).parents[3] / "docs/guides/checks-in-ci.md").read_text("utf-8")
    example = re.search(r"(?s)```toml\n(\[\[scenario.*?)```", guide)[1]
    Path("raftfast.toml").write_text(example, "utf-8")
    raftfast.check(save="b.json").assert_passed()
    monkeypatch.setenv("GITHUB_STEP_SUMMARY", "summary.md")
    words = ["check", "--against=b.json", "--allow-changed", f"-pelection-timeout={timeout}"]
    main([*words, "--format=json"])
    (entry,) = (entry for entry in json.loads(capsys.readouterr().out) if RATE in entry["name"])
    main([*words, "--format=csv"])
    rows = {row["metric"]: row for row in csv.DictReader(capsys.readouterr().out.splitlines())}
    assert (entry["status"], entry["value"]) == (status, float(rows[RATE]["value"]))
    main([*words, "--github", "--junit=a.xml", "--plot=a.svg", "--report=a.html"])
    annotation = "needless elections a month, must be <= 1 a month"
    assert (annotation in capsys.readouterr().out) == (status == "breached")
    for name in "summary.md", "a.xml", "a.svg", "a.html":
        assert RATE in Path(name).read_text("utf-8")


def generated_limits(*options):
    assert main(["init", "--check", "paper", "-o", "raftfast.toml", *options]) == 0
    tables = tomllib.loads(Path("raftfast.toml").read_text("utf-8"))["scenario"]
    return [table["thresholds"].get(RATE) for table in tables]


def test_init_limits_only_the_scenario_of_the_user():
    own, *guards = generated_limits()
    assert (own, any(guards)) == ("<= 1", False)


def test_init_allows_twice_the_current_rate():
    event = '{do="pause",who="leader",every_ms="1 day",for_ms=2000}'
    own, *_ = generated_limits(f"-pevent=[{event}]", "-ppre_vote=on")
    assert 60 <= float(own.removeprefix("<=")) <= 66


@pytest.mark.slow
def test_init_needs_no_precise_rate_for_a_limit_with_room(monkeypatch):
    monkeypatch.setattr(judge, "_SIZE_WITH_EARLY_ELECTIONS", None)
    monkeypatch.setattr(judge, "EXACT", 241)
    assert main(["init", "--check", "etcd-3.5", "-ploss=0.3", "-pthin_streams=false"]) == 0
    assert RATE in Path("raftfast.toml").read_text("utf-8")


@pytest.mark.parametrize(
    ("options", "has_limit"),
    [
        ([], True),
        (["-platency={lognormal=[3,1]}"], False),
        (["-pwrites_per_s=200", "-ppersist_ms={p50=2,p99=100}"], False),
    ],
)
def test_the_interpreted_backend_gets_no_limit_that_takes_minutes(options, has_limit, monkeypatch):
    interpreted = SimpleNamespace(name=lambda: "python", PYTHON="python")
    monkeypatch.setattr(timeout_gate, "engine", interpreted)
    assert any(generated_limits(*options)) == has_limit


@pytest.mark.slow
@pytest.mark.parametrize(
    ("disk", "limit", "sizes"),
    [
        ({"p50": 2, "p99": 100}, 1e5, [240]),
        ({"p50": 10, "p99": 200, "max": 1000}, 1, [240, 1333]),
        ({"p50": 10, "p99": 200, "max": 1000}, 0.1, [240, 1333, 4000]),
    ],
)
def test_a_busy_disk_gets_only_the_samples_that_its_limit_needs(disk, limit, sizes):
    cluster = raftfast.Scenario.of("etcd", nodes=3, writes_per_s=200, persist_ms=disk)
    own = own_cluster.own_judge(cluster)
    with mock.patch.object(own, "_estimate", wraps=own._estimate) as measured:
        own_cluster.settled_rate(own, limit)
    assert [call.args[0] for call in measured.call_args_list] == sizes


def test_init_writes_no_limit_that_would_be_unchecked(capsys):
    assert not any(generated_limits('-pevent=[{do="isolate",who=0,at_ms=9}]'))
    assert f"does not limit {RATE}: the needless elections were not" in capsys.readouterr().err


@pytest.mark.slow
def test_init_writes_no_limit_that_spikes_would_breach():
    spikes = {"latency": {"lognormal": [3, 1]}, "ordered": True}
    own, *_ = generated_limits("-platency={lognormal=[3,1]}", "-pordered=true")
    code, result = checked(float(own.removeprefix("<=")), **spikes)
    assert (code, result.status) == (0, "ok") and result.value > 10


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1, 6])
def test_a_busy_disk_fails_although_a_rough_estimate_sees_no_election(seed):
    disk = {"writes_per_s": 500, "persist_ms": {"p50": 10, "p99": 200, "max": 1000}}
    cluster = {"nodes": 3, "election_ms": [1000, 2000], "heartbeat_ms": 100, "seed": seed}
    verdict = raftfast.check("default", thresholds=f"{RATE}<=1", trials=9, **cluster, **disk)
    assert verdict.exit_code == 3


def test_a_file_of_stalls_is_found_from_another_folder(tmp_path):
    folder = tmp_path / "cluster"
    folder.mkdir()
    (folder / "long.csv").write_text("latency_ms\n900\n300\n2500\n")
    pauses = "{do='pause', who='leader', every_ms=8e7, for_ms={samples='long.csv'}}"
    (folder / "etcd.toml").write_text(f"preset = 'etcd'\nscenario.event = [{pauses}]")
    verdict = raftfast.check(folder / "etcd.toml", trials=50, thresholds="needless_per_month<=1")
    assert verdict.exit_code == 3
