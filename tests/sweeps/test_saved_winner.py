"""`sweep --save` writes a scenario that `run` and `init --check` take."""

import shlex
from pathlib import Path

import pytest

import raftfast
from raftfast import InputError, Scenario
from raftfast.runs.long_run.stalls import MONTH_MS
from tests.support.command import raftfast as command

compiled = pytest.mark.skipif(raftfast.backend != "compiled", reason="it measures running clusters")
slow = pytest.mark.slow
STALLS = (1, (50, 400))
SWEEPS = {
    "etcd": {"election-timeout": [1000, 2000]},
    "consul": {"raft_multiplier": [5, 7]},
    "paper": {"election.low": [150, 500], "election.ratio": [2]},
    "tikv": {"election.high": [20_000, 30_000]},
    "kafka": {"timeouts.scale": [1, 2]},
}
SMALL = "etcd -L election-timeout=1000,2000 -L latency=1,20 -n 200"
LATER = "class Later:\n    def timeout_ms(self, draw):\n        return draw.uniform_ms + 1\n"


@pytest.fixture(autouse=True)
def own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def output(line, code=0):
    done = command(*shlex.split(line), cwd=".")
    assert done.returncode == code, done.stderr
    return " ".join((done.stdout + done.stderr).split())


def saved_row(scenario, vary, **options):
    """Save the winner as best.toml, and return its row."""
    with raftfast.sweep(scenario, vary=vary, trials=1000, **options) as points:
        recommendation = points.recommend()
        recommendation.save("best.toml")
        return recommendation.by, recommendation.rows()[0]


@compiled
@slow
@pytest.mark.parametrize("stalls", [None, STALLS])
@pytest.mark.parametrize("preset", SWEEPS)
def test_a_run_repeats_the_headline_and_a_generated_check_passes(preset, stalls):
    metric, row = saved_row(preset, SWEEPS[preset] | {"latency": [1, 10]}, stalls=stalls)
    result = raftfast.run("best.toml")
    figure = getattr(result.expectation, metric) if stalls else result[metric]
    assert row[f"{metric}.low"] <= figure <= row[f"{metric}.high"]
    assert figure == pytest.approx(row[metric], rel=0.03)
    assert result.scenario.network.latency_ms.parameters in [(1,), (10,)]
    assert "in its worst condition: latency_ms = " in Path("best.toml").read_text()
    output("init --check best.toml")
    output("check --save baseline.json")
    assert "PASSED" in output("check")


@compiled
@pytest.mark.parametrize("stalls", [None, STALLS])
def test_the_file_has_the_fault_of_the_worst_condition(stalls):
    vary = SWEEPS["etcd"] | {"scenario": ["partition-heal", "rolling-restart"]}
    metric, row = saved_row("etcd", vary, stalls=stalls)
    assert "scenario = rolling-restart" in Path("best.toml").read_text()
    assert raftfast.run("best.toml")[metric] == pytest.approx(row[metric], rel=0.01)


@compiled
@pytest.mark.follows("repeats its figures.")
@pytest.mark.parametrize("stalls", [(0, 0), STALLS])
def test_the_command_in_the_comment_has_the_stalls_and_crashes_of_the_sweep(stalls):
    own = [{"do": "pause", "who": "leader", "every_ms": "1 min", "for_ms": "5 s"}]
    scenario = Scenario.of("etcd", event=own)
    metric, row = saved_row(scenario, SWEEPS["etcd"], stalls=stalls, crashes_per_month=4)
    _, line, _ = Path("best.toml").read_text().split("`")
    report = output(line.removeprefix("raftfast "))
    assert f" {row[metric] / 1000:.2f} s " in report
    assert "hardly any needless" in report
    events = Scenario.load("best.toml").scenario.event
    assert [event.do for event in events] == (["pause", "crash"] if stalls[0] else ["crash"])
    assert events[-1].every_ms == pytest.approx(MONTH_MS / 4)


@compiled
def test_the_names_of_files_are_relative_to_the_saved_file():
    Path("pauses.csv").write_text("pause_ms\n100\n300\n")
    Path("ops").mkdir()
    output(f"sweep {SMALL} --stalls 1/day --stall-ms {{samples=pauses.csv}} -o s.db")
    output("top s.db --save ops/best.toml")
    assert '"../pauses.csv"' in Path("ops/best.toml").read_text()
    assert Scenario.load("ops/best.toml").scenario.event[0].for_ms.kind == "samples"


@compiled
@pytest.mark.parametrize(
    ("options", "timeout"),
    [("", 1000), ("--over latency", 1000), ("--where election-timeout>1000", None)],
)
def test_top_saves_what_it_recommends(options, timeout):
    output(f"sweep {SMALL} -o s.db")
    report = output(f"top s.db {options} --save best.toml", code=0 if timeout else 2)
    if timeout:
        assert Scenario.load("best.toml").settings["election-timeout"] == timeout
    else:
        assert "only one configuration" in report and not Path("best.toml").exists()


@compiled
@slow
def test_refining_saves_the_finer_winner():
    sweep = "sweep etcd -L election-timeout=1000,2000 --stalls 1/day --stall-ms 100..1500 -n 200"
    report = output(f"{sweep} --refine --save best.toml")
    timeout = Scenario.load("best.toml").settings["election-timeout"]
    assert 1000 < timeout < 2000 and f"Use election-timeout = {timeout:g}" in report


@compiled
@slow
def test_a_strategy_in_python_is_named_but_never_loaded():
    Path("later.py").write_text(LATER)
    output("sweep paper --strategy later.py:Later -L election.low=150,200 -n 50 -o s.db")
    Path("later.py").write_text("raise SystemExit(9)")
    output("top s.db --save best.toml")
    assert 'strategy = "later.py:Later"\n' in Path("best.toml").read_text()
    assert "never loads code" in output("run best.toml", code=2)
    Path("later.py").write_text(LATER)
    output("run best.toml --strategy later.py:Later")
    output("init --check best.toml -p strategy=later.py:Later")


@compiled
@pytest.mark.parametrize(
    ("lines", "why"),
    [
        ([f"sweep {SMALL} --shard 1/2 -o s.db"], "a shard has no winner"),
        ([f"sweep {SMALL} --shard 1/2 -o s.db", "top s.db"], "unfinished or a shard"),
        (["sweep etcd -L latency=1,2 -n 10"], "no configurations to compare"),
        ([f"sweep {SMALL} --stalls 9/day --stall-ms 5000"], "no configuration qualifies"),
        ([f"sweep {SMALL} -o s.db", "top s.db --per latency"], "needs a single winner"),
    ],
)
def test_without_a_winner_nothing_is_written(lines, why):
    *before, last = lines
    for line in before:
        output(line)
    assert why in output(f"{last} --save best.toml", code=2)
    assert not Path("best.toml").exists()


@compiled
@pytest.mark.follows("a shard has no winner")
def test_merged_shards_have_a_winner():
    for shard in (1, 2):
        output(f"sweep {SMALL} --shard {shard}/2 -o {shard}.db")
    output("merge all.db 1.db 2.db")
    output("top all.db --save best.toml")
    assert "election-timeout = 1000" in Path("best.toml").read_text()


@compiled
@pytest.mark.follows("has the figures that the sweep has stored", "`raftfast top` counts them")
def test_top_has_the_figures_that_a_comparison_cannot_measure_without_the_code():
    Path("later.py").write_text(LATER)
    stall = '{ do = "pause", who = "leader", every_ms = "24 h", for_ms = 300 }'
    Path("own.toml").write_text(f'preset = "etcd"\nevent = [{stall}]')
    output("sweep own.toml -L election-timeout=1000,2000 -n 200 --strategy later.py:Later -o s.db")
    compared = output("compare s.db --by election-timeout -v")
    assert "`raftfast top` has the figures" in compared
    assert "`raftfast top` counts them" in compared
    assert "at most 1 needless election a month" in output("top s.db")


@compiled
def test_stalls_stay_out_of_the_trials_that_judged_the_winner():
    fault = {"scenario": ["rolling-restart"], "election-timeout": [2000, 3000]}
    metric, row = saved_row("etcd", fault, stalls=(2880, (100, 800)))
    assert raftfast.run("best.toml")[metric] == row[metric]
    _, line, _ = Path("best.toml").read_text().split("`")
    assert "--stalls 2880/day" in line
    assert "needless elections" in output(line.removeprefix("raftfast "))


def test_python_cannot_save_without_a_recommendation():
    points = raftfast.sweep("paper", vary={"nodes": [3, 5]}, trials=5)
    with points, pytest.raises(InputError, match="no winner to save"):
        points.recommend().save("best.toml")


@compiled
def test_saving_names_a_file_of_lengths_that_is_gone():
    Path("pauses.csv").write_text("pause_ms\n120\n400\n")
    output(f"sweep {SMALL} --stalls 1/day --stall-ms pauses.csv -o points.db")
    Path("pauses.csv").unlink()
    error = output("top points.db --save best.toml", code=2)
    assert "pauses.csv: no such file; the saved scenario needs this file" in error
    assert not Path("best.toml").exists()
