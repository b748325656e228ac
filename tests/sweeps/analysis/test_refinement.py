"""`sweep --refine` finds a faster value that can be deployed, and all advice leads to an end."""

import json
import re
import shlex
from pathlib import Path

import pytest

import raftfast
from raftfast import InputError, SweepResult
from raftfast.runs.margins import margin_ms
from raftfast.sweeps import point_judge
from tests.conftest import HAS_COMPILED
from tests.support.command import raftfast as run_command
from tests.support.invented_sweeps import clearly_rated, script_checks

pytestmark = [
    pytest.mark.skipif(not HAS_COMPILED, reason="needs thousands of trials"),
    pytest.mark.filterwarnings("ignore::raftfast.errors.Notice"),
]
COARSE = "etcd -L election-timeout=1000,1400"


@pytest.fixture(autouse=True)
def known_limit(monkeypatch, in_tmp_path):
    """Replace the simulations by a rule: a cluster is stable from a margin of 1050 ms."""

    monkeypatch.setattr("raftfast.runs.long_run.own_faults.begins_with_crash", lambda _: False)

    script_checks(monkeypatch, lambda cluster, _: clearly_rated((1050 / margin_ms(cluster)) ** 10))
    monkeypatch.setattr(point_judge, "tolerated_stall_ms", lambda cluster, _: margin_ms(cluster))


def sweep(arguments, code=0):
    done = run_command("sweep", "-n", "3000", *shlex.split(arguments), cwd=Path.cwd())
    assert done.returncode == code, done.stderr
    return " ".join((done.stderr if code else done.stdout).split())


def tried(preset, vary, **keys):
    with raftfast.sweep(preset, vary=vary, trials=1000, refine=True, **keys) as result:
        return [tuple(point.values.values()) for point in result.spec.points()]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("preset", "key", "coarse", "fine"),
    [
        ("etcd", "election-timeout", [5000, 1300, 900], [900, 1000, 1100, 1200, 1300]),
        ("etcd", "election.low", [900, 1250], [900, 1000, 1100, 1250]),
        ("etcd", "timeouts.scale", [0.9, 1.2], [0.9, 1, 1.1, 1.2]),
        ("paper", "election.low", [900, 1200], [900, 950, 1000, 1100, 1200]),
        ("vault", "performance_multiplier", [1, 4], [1, 2, 3, 4]),
        (
            "paper",
            "election",
            [[1000, 2000], [1200, 3000]],
            [[1000, 2000], [1100, 2500], [1200, 3000]],
        ),
        ("k3s", "election.low", [2000, 3500], [2500, 3000, 3500]),
    ],
)
@pytest.mark.usefixtures("without_safeguards")
def test_the_values_are_round_and_can_be_deployed(preset, key, coarse, fine):
    assert tried(preset, {key: coarse}) == [(value,) for value in fine]


def test_each_value_has_whole_ticks_of_its_own_heartbeat():
    points = tried("etcd", {"election-timeout": [1000, 1500], "heartbeat-interval": [100, 250]})
    assert [timeout for timeout, tick in points if tick == 100] == list(range(1000, 1600, 100))
    assert [timeout for timeout, tick in points if tick == 250] == [1250, 1500]


@pytest.mark.slow
def test_the_report_warns_of_a_winner_near_the_limit():
    assert "sweep a.db --refine" in sweep(f"{COARSE} -o a.db")
    text = sweep("a.db --refine")
    assert text.startswith("a.fine.db: 5 of 5 points")
    assert re.search(r" 1400 2\d{3} (tied, )?\d+ % slower", text)  # This was the coarse winner.
    assert (
        "The estimate of 0.63 needless elections a month is near the limit of 1. The next safer "
        "election-timeout is 1300."
    ) in text
    assert "Try" not in text and "--refine" not in text
    answer = json.loads(sweep("a.db --refine --json"))
    assert (answer["path"], answer["recommended"]) == ("a.fine.db", {"election-timeout": 1200})
    assert "recommended" not in json.loads(sweep("a.db --json"))


def test_a_rate_below_half_the_limit_needs_no_safer_value():
    text = sweep("vault -L performance_multiplier=1,3 --stalls 0/day --refine")
    assert "Refining found no better configuration." in text and "safer" not in text


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        ("etcd -L election-timeout=1100,1200", "no untried value"),
        (f"{COARSE} -p 'latency={{p50=20,p99=200}}' -p ordered=true", None),
        (f"{COARSE} -p loss=0.06", None),
        (f"{COARSE} -p 'persist_ms={{p50=5,p99=60}}' -p writes_per_s=1", None),
        ("etcd -L election-timeout=2000,4000", "no untried value"),
        ("etcd -L election-timeout=500,1000", "no configuration is recommended"),
        ("etcd -L latency=1,5", "no configurations to compare"),
    ],
)
def test_refining_is_suggested_exactly_if_it_tries_new_values(arguments, reason):
    assert ("--refine" in sweep(f"{arguments} -o a.db")) == (reason is None)
    assert (reason or "a.fine.db") in sweep("a.db --refine").lower()
    assert Path("a.fine.db").exists() == (reason is None)


def test_shards_and_the_files_of_other_sweeps_are_rejected():
    assert "--refine: needs all points" in sweep(f"{COARSE} -o a.db --refine --shard 1/2", code=2)
    assert "needs all points" in sweep(f"{COARSE} --dry-run --refine --shard 1/2", code=2)
    assert not Path("a.db").exists()
    sweep("etcd -L nodes=3,5 -o a.fine.db")
    before = Path("a.fine.db").read_bytes()
    with pytest.raises(InputError, match=r"a\.fine\.db: .* move or delete the file"):
        raftfast.sweep("etcd", "a.db", election_timeout=[1000, 1400], trials=500, refine=True)
    assert Path("a.fine.db").read_bytes() == before


@pytest.mark.slow
def test_a_stored_sweep_keeps_its_stalls_and_the_length_of_its_fault(rough_rates):
    coarse = "k3s -L election-timeout=5000,7500,20000 -p nodes=3 --scenario partition-heal"
    coarse += " -p clients.lease=none"
    sweep(f"{coarse} --stalls 3/day --stall-ms {{lognormal=[800,1]}} --crashes 2/month -o a.db")
    assert "--report" not in sweep("a.db --refine --report a.html")
    assert "Use election-timeout" in Path("a.html").read_text("utf-8")
    with SweepResult.open("a.db") as coarse, SweepResult.open("a.fine.db") as fine:
        assert fine["election-timeout"].tolist() == [5000, 5500, 6000, 6500, 7000, 7500]
        for column in ("digest", "needless_per_month"):
            assert coarse[column][1] == fine[column][-1]


@pytest.mark.slow
def test_a_few_tied_configurations_are_swept_alone():
    ties = "-L heartbeat-interval=50,100 -n 500"
    text = sweep(f"etcd -P election-timeout=2000..10000:2000 {ties} -o a.db")
    command = re.search(r"To settle the tie: raftfast sweep (.*)", text)[1].replace("\\", "")
    assert sweep(command).startswith("a.tied.db: 2 of 2 points")
    assert "changes: -L election-timeout=2000 -L heartbeat-interval=50,100" in sweep("a.db -n 500")
    assert "More trials may settle" in sweep(f"etcd -P election-timeout=2000..8000:2000 {ties}")


def test_a_single_range_is_listed_so_that_the_command_accepts_it():
    ranges = ",".join(f"{low}..{2 * low}" for low in range(2000, 12000, 2000))
    text = sweep(f"paper -L election={ranges} -L heartbeat=20,25 -n 500")
    command = re.search(r"To settle the tie: raftfast sweep (.*)", text)[1].replace("\\", "")
    assert sweep(f"{command} -n 500").startswith("2 of 2 points")


def test_the_safer_value_may_lie_beyond_both_sweeps():
    assert "safer election-timeout is 1300" in sweep("etcd -L election-timeout=900,1200 --refine")


def test_few_trials_tie_only_similar_timeouts():
    with raftfast.sweep("etcd", election_timeout=[2000, 2100, 20_000], trials=100) as result:
        assert [row["tied"] for row in result.recommend().rows()] == [False, True, False]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("earlier", "start"),
    [
        ("-P election-timeout=900..1400:100 -L nodes=3", "a.fine.db: 6 of 6"),
        ("-P election-timeout=1100..1400:100 -L nodes=3", "a.fine2.db: 5 of 5"),
        ("-P election-timeout=1000..1400:100 -L nodes=3,5", "a.fine2.db: 5 of 5"),
    ],
)
def test_an_earlier_finer_sweep_is_continued_or_kept(earlier, start):
    sweep(f"etcd {earlier} -o a.fine.db --json")
    before = Path("a.fine.db").read_bytes()
    for _ in range(2):
        assert sweep(f"{COARSE} -L nodes=3 -o a.db --refine").startswith(start)
    if "fine2" in start:
        assert Path("a.fine.db").read_bytes() == before


@pytest.mark.slow
def test_a_dry_run_counts_the_finer_sweep_once_the_coarse_sweep_is_finished(rough_rates):
    dry_run = f"{COARSE} -o a.db --refine --dry-run"
    assert "omits the finer sweep" in sweep(dry_run)
    sweep(f"{COARSE} -o a.db --shard 1/2")
    assert "omits the finer sweep" in sweep(dry_run)
    sweep("a.db")
    for text in map(sweep, (dry_run, "a.db --refine --dry-run")):
        assert "for the finer sweep. 5 points of" in text and "omits the finer" not in text
    for change in ("-n 4000", "-p nodes=7", "--stalls 1/day --stall-ms 100"):
        assert "omits the finer sweep" in sweep(f"{dry_run} {change}")
    assert sweep("a.db --dry-run").startswith("2 points of")
    assert not Path("a.fine.db").exists()
    sweep("etcd -L election-timeout=1100,1200 -o b.db")
    assert "would not be refined, because no untried" in sweep("b.db --refine --dry-run")


@pytest.mark.slow
def test_planning_shows_progress(monkeypatch):
    monkeypatch.setattr("raftfast.cli.progress.LINE_EVERY_S", 0)
    done = run_command("sweep", *COARSE.split(), "-n", "500", "--refine", cwd=Path.cwd())
    assert "1 of up to 2 configurations planned" in done.stderr


@pytest.mark.slow
def test_the_finer_sweep_keeps_the_current_setting():
    text = sweep(
        "etcd -p election-timeout=3000 -L election-timeout=1000,1400,3000 --refine --stalls 0/day"
    )
    assert "Use election-timeout = 1200" in text and "than with your current 3000" in text


@pytest.mark.slow
def test_a_current_setting_that_is_listed_singly_is_not_repeated():
    tables = {"base": {"preset": "etcd", "election-timeout": 3000}}
    tables |= {"sweep": {"election-timeout": [1000, 1400]}, "point": [{"election-timeout": 3000}]}
    values = tried(tables, None, stalls=(0, 0))
    assert (1200,) in values and values.count((3000,)) == 1
