"""The search finds the winner of measuring every point precisely, whatever the sweep's size."""

import dataclasses
import json
import random

import msgspec
import numpy as np
import pytest

import raftfast
from raftfast.runs.long_run.evidence import Effort
from raftfast.runs.long_run.faults import Faults
from raftfast.sweeps.analysis.conclusion import conclude
from raftfast.sweeps.analysis.preparation import prepare_search
from raftfast.sweeps.analysis.readings import Question
from raftfast.sweeps.analysis.recommender import run_search
from raftfast.sweeps.analysis.shown_rows import Shown
from raftfast.sweeps.cluster_runs import measuring
from raftfast.sweeps.columns import running_clusters
from raftfast.sweeps.point_judge import PointJudge, stored_evidence
from tests.conftest import HAS_COMPILED
from tests.support.command import raftfast as run_command
from tests.support.examples import seeds

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not HAS_COMPILED, reason="needs years of stalls"),
    pytest.mark.filterwarnings("ignore::raftfast.Notice"),
]

PAUSES = {"do": "pause", "who": "leader", "every_ms": "1 day", "for_ms": "100..1500"}
ETCD = {"preset": "etcd", "nodes": 3, "scenario": {"event": [PAUSES]}}


def random_sweep(rng):
    """Return the arguments of a sweep in which some timeouts are too short."""
    vary = {"latency": rng.sample([1, 5, 20], 2)}
    preset = rng.choice(["paper", "etcd"])
    if preset == "etcd":
        vary["election-timeout"] = list(range(1000, 2600, 200))
        vary["heartbeat-interval"] = [100, 200]
        median_ms = rng.uniform(250, 450)
    else:
        vary["election.low"] = list(range(200, 650, 75))
        vary["election.ratio"] = [1.5, 2]
        vary["strategy"] = rng.sample(["uniform", "slots", "adaptive", "quick-retry"], 2)
        median_ms = rng.uniform(50, 110)
    stalls = 1, {"lognormal": [median_ms, 0.7]}
    trials = rng.choice([100, 1000])
    return {
        "spec": preset,
        "vary": vary,
        "stalls": stalls,
        "trials": trials,
        "seed": rng.randrange(99),
    }


def default_search(result):
    return prepare_search(result, Question(result, None, (), None, None))


def all_precise(result):
    search = default_search(result)
    cells = [tuple(cell) for cell in np.argwhere(search.known.setup.is_usable).tolist()]
    tasks = [measuring(int(search.known.setup.grid.points[cell]), Effort.PRECISE) for cell in cells]
    with search.measurements.session(None):
        for cell, evidence in zip(cells, search.measurements.results(tasks), strict=True):
            search.known.record(cell, Effort.PRECISE, evidence)
        search.known.hopes.refresh(slice(None))
        return conclude(result, search, search.decide())


def only_winner(result):
    search = default_search(result)
    with search.measurements.session(None):
        return run_search(result, search, Shown(1, is_explained=False))


@pytest.mark.parametrize("seed", seeds(3))
def test_the_winner_is_as_good_as_that_of_measuring_every_point(seed):
    with raftfast.sweep(**random_sweep(random.Random(seed)), jobs=1) as result:
        found = result.recommend()
        exact = all_precise(result)
    assert exact.stalls.is_precise.all()
    assert found.stalls.is_precise[found.winner].all()
    assert not found.stalls.is_precise.all()
    assert exact.qualifies(found.winner)
    assert exact.regret(found.winner) <= exact.regret(exact.winner) + 0.02
    assert found.regret(found.winner) == pytest.approx(exact.regret(found.winner), abs=0.02)
    assert found.stalls.is_precise[found.decision.leaders, [0, 1]].all()


def test_a_rough_time_rules_out_no_point_whose_trials_are_fast(monkeypatch):
    precise_ms = [1000, 900]

    def measure(_judge, point, effort):
        time_ms = precise_ms[point] if effort == Effort.PRECISE else 1200
        return stored_evidence([time_ms, time_ms - 10, time_ms + 10] * 3 + [0, 0, 0])

    monkeypatch.setattr(PointJudge, "measure", measure)
    vary = {"election_ms": ["150..300", "200..400"]}
    with raftfast.sweep("paper", vary=vary, stalls=(1, 10), trials=100, jobs=1) as result:
        assert only_winner(result).winner == 1


@pytest.mark.parametrize(("last_ms", "regret"), [(950, 1 / 9), (800, 1 / 4)])
def test_a_better_leader_is_measured_only_if_it_could_raise_the_winners_regret(
    monkeypatch, last_ms, regret
):
    # Each of four configurations has two latencies. The trials of point 5 promise too much.
    times_ms = [500, 1000, 450, 1500, 2000, 990, 2000, last_ms]
    trials_ms = [*times_ms[:5], 700, *times_ms[6:]]

    def measure(_judge, point, effort):
        time_ms = times_ms[point]
        low_ms = time_ms if effort == Effort.PRECISE else 0
        return stored_evidence([time_ms, low_ms, time_ms] * 3 + [0, 0, 0])

    monkeypatch.setattr(PointJudge, "measure", measure)
    monkeypatch.setattr(PointJudge, "further_trials", lambda _, point, *__: [trials_ms[point], 0])
    vary = {"election_ms": ["150..300", "200..400", "250..500", "300..600"], "latency": [1, 2]}
    with raftfast.sweep("paper", vary=vary, stalls=(1, 10), trials=100, jobs=1) as result:
        found = only_winner(result)
    assert found.winner == 0
    assert found.regret(0) == pytest.approx(regret)
    assert found.stalls.is_precise[3].tolist() == [False, last_ms == 800]


def test_hopeless_points_change_no_advice():
    pauses = {**PAUSES, "every_ms": "2 days", "for_ms": {"p50": 150, "p99": 1200}}
    base = {"heartbeat_ms": 50, "pre_vote": "on", "scenario": {"event": [pauses]}}
    answers = []
    for last_ms in 850, 900, 5000:
        vary = {"election.low": list(range(400, last_ms + 1, 50))}
        vary["election.ratio"] = [1.1, 1.25, 1.5, 2, 3]
        with raftfast.sweep({"base": base, "sweep": vary, "trials": 500}, jobs=1) as result:
            answers.append(result.recommend().rows(1))
            strict = result.recommend(where="needless_per_month<0.5").rows(1)[0]
            assert strict["recommended"] and strict["needless_per_month"] < 0.5
    names = "timeouts.election_ms.low", "timeouts.election_ms.ratio", "failover_tail_ms"
    assert len({tuple(row[name] for name in names) for (row,) in answers}) == 1


def test_the_first_sample_is_not_biased_against_a_long_memory():
    tables = {"base": {"preset": "paper", "strategy": "adaptive", "timer": "boot"}}
    spec = raftfast.Spec.from_dict({**tables, "sweep": {"seed": list(range(12))}})
    judge = PointJudge(spec, Faults.given((1, {"lognormal": [100, 0.8]}), 1))
    means_ms = [
        np.mean([judge.measure(point, effort).figures.failover_ms for point in range(12)])
        for effort in (Effort.ROUGH, Effort.PRECISE)
    ]
    assert means_ms[0] == pytest.approx(means_ms[1], rel=0.04)


@pytest.mark.parametrize("latencies", [2, 17])
def test_each_group_gets_a_stable_recommendation(latencies):
    vary = {"election-timeout": [500, 1000, 2000], "latency": list(range(1, latencies + 1))}
    with raftfast.sweep({"base": ETCD, "sweep": vary, "trials": 200}, jobs=1) as result:
        rows = result.top(per="latency")
        assert [row["election-timeout"] for row in rows] == [2000] * latencies
        for row in rows[:2]:
            alone = result.recommend(where=f"latency={row['latency']}").rows(1)[0]
            assert row["failover_tail_ms"] == alone["failover_tail_ms"]


@pytest.mark.parametrize("stalls", [None, (0, 0), (0.01, (1, 5))])
def test_the_only_configuration_of_a_group_must_be_stable(stalls):
    vary = {"election_ms": [[150, 300], [1000, 2000]], "latency": [1, 140]}
    with raftfast.sweep("paper", vary=vary, stalls=stalls, trials=200, jobs=1) as result:
        rows = result.top(per="latency", where="election_ms.low=150")
        assert [row["point"] for row in rows] == [0, None]


@pytest.mark.parametrize("stalls", [None, (0.01, (1, 5))])
def test_a_group_for_each_value_of_the_only_choice_is_judged_in_its_worst_condition(stalls):
    vary = {"election.low": [150, 1000], "latency": [1, 140]}
    with raftfast.sweep("paper", vary=vary, stalls=stalls, trials=200, jobs=1) as result:
        assert [row["point"] for row in result.top(per="election.low")] == [None, 3]


def test_each_group_keeps_the_safeguards(tmp_path):
    sweep = "sweep etcd -L election-timeout=500,1000,2000 -L latency=1,5 -n 200 -o s.db"
    run_command(*sweep.split(), cwd=tmp_path)
    text = run_command("top", "s.db", "--per", "latency", cwd=tmp_path).stdout
    assert "all with election-timeout = 1000" in text
    assert "Shorter timeouts are not recommended" in " ".join(text.split())


def test_the_rows_of_a_group_name_the_flaw_of_its_strategy():
    vary = {"strategy": ["fixed", "slots", "uniform"], "election.low": [150, 300]}
    with raftfast.sweep("paper", vary=vary, trials=100, jobs=1) as result:
        rows = result.top(per="strategy", count=2)
    has_flaw = [(row["strategy"], "without a leader" in (row["problems"] or "")) for row in rows]
    assert has_flaw == [("fixed", False), *[("slots", True)] * 2, *[("uniform", False)] * 2]


def test_merged_shards_without_their_code_give_the_advice_of_the_whole_sweep(tmp_path):
    (tmp_path / "mine.py").write_text("def timeout(low_ms, u):\n    return low_ms * (1 + u)\n")

    def text(command):
        return " ".join(run_command(*command.split(), cwd=tmp_path).stdout.split())

    sweep = "sweep etcd -p nodes=3 --strategy mine.py:timeout -n 200 -j1"
    sweep += " -L election-timeout=1100,1200,1300,2000 --stalls 1/day --stall-ms 100..1500"
    text(f"{sweep} -o whole.db")
    for shard in 1, 2:
        text(f"{sweep} --shard {shard}/2 -o {shard}.db")
    text("merge s.db 1.db 2.db")
    whole, merged = (json.loads(text(f"top {name}.db --over= --json")) for name in ("whole", "s"))
    assert merged[0].items() <= whole[0].items() and merged[0]["recommended"]
    assert "~" not in text("top s.db").replace("~ ", "")
    assert json.loads(text("status s.db --json"))["left"] == 0


def test_the_only_configuration_of_a_group_must_keep_the_leases(tmp_path):
    vary = {"election-timeout": [1000, 10_000], "latency": [1, 5]}
    keys = {"clients.lease": "kubernetes", "stalls": (0.01, (100, 500)), "trials": 200, "jobs": 1}
    with raftfast.sweep("etcd", tmp_path / "s.db", vary=vary, **keys) as result:
        assert result.recommend().stability.lost_leases.keys() == {1}
        assert [row["point"] is None for row in result.top(per="election-timeout")] == [False, True]
    text = run_command("top", "s.db", "--per", "election-timeout", cwd=tmp_path).stdout
    assert "lose too many of the clients' leases" in " ".join(text.split())


MANY_ROWS = {"election-timeout": range(1500, 4500, 250), "latency": [1, 40], "nodes": [3, 5]}


@pytest.mark.parametrize(("trials", "has_rough_rows"), [(10_000, True), (10_001, False)])
def test_many_trials_leave_no_rough_row_in_a_report(trials, has_rough_rows):
    with raftfast.sweep({"base": ETCD, "sweep": MANY_ROWS, "trials": trials}, jobs=1) as result:
        assert ("small samples" in " ".join(str(result.recommend()).split())) == has_rough_rows


def test_a_few_runners_up_of_a_group_are_precise():
    with raftfast.sweep({"base": ETCD, "sweep": MANY_ROWS, "trials": 200}, jobs=1) as result:
        rows = result.top(per="latency", count=3)
    assert [row["rough"] for row in rows] == [False] * 6


def test_runners_up_are_precise_if_the_sweep_has_no_rough_points():
    vary = {"election-timeout": [2000, 3000], "latency": [1, 5]}
    with raftfast.sweep({"base": ETCD, "sweep": vary, "trials": 200}, jobs=1) as result:
        assert "rough" not in result
        rows = result.top(per="latency", count=2)
        stored_ms = result["failover_tail_ms"][[row["point"] for row in rows]]
    assert [row["failover_tail_ms"] for row in rows] == stored_ms.tolist() and len(rows) == 4


def test_a_frontier_has_each_configuration_in_its_worst_condition():
    vary = {"election.low": [300, 400, 500], "persist_ms": [1, 50]}
    with raftfast.sweep("paper", vary=vary, stalls=(1, (100, 600)), trials=200, jobs=1) as result:
        rows = result.top("failover_ms", frontier="needless_per_month")
        assert [row["election.low"] for row in rows] == [300, 400, 500]
        for name in "failover_ms", "needless_per_month":
            worst = result[name].reshape(3, 2).max(axis=1)
            assert [row[name] for row in rows] == worst.tolist()


def test_a_frontier_and_the_rows_of_top_have_the_metric_of_the_recommendation(tmp_path):
    vary = {"election.low": [200, 250, 300], "strategy": ["rotating-followers", "slots"]}
    options = {"stalls": (1, (50, 200)), "latency": 10, "trials": 1000, "jobs": 1}
    with raftfast.sweep("paper", tmp_path / "s.db", vary=vary, **options) as result:
        (winner,) = result.recommend().rows(1)
        frontier = result.top(frontier="needless_per_month")
        assert frontier == result.top("failover_tail_ms", frontier="needless_per_month")
        assert winner["worst_point"] in [row["point"] for row in frontier]
    first, *_ = json.loads(run_command("top", "s.db", "--format", "json", cwd=tmp_path).stdout)
    assert first["failover_tail_ms"] == winner["failover_tail_ms"]


def test_a_frontier_does_not_claim_one_condition_for_both_columns(tmp_path):
    sweep = "sweep ratis -L election_ms=150..300,300..600 -L latency=1,20 -n 200 -o s.db"
    run_command(*sweep.split(), "--stalls", "1/day", "--stall-ms", "20..300", cwd=tmp_path)
    text = run_command("top", "s.db", "--frontier", "needless_per_month", cwd=tmp_path).stdout
    assert "(2 of 2 configurations, each column at its worst)" in " ".join(text.split())
    assert "all with" not in text


def test_missing_points_are_not_blamed_on_a_constraint_or_on_all_points(tmp_path):
    sweep = "sweep etcd -L election-timeout=1000,2000 -L latency=1,2,3 --shard 1/2 -n 200 -o s.db"
    run_command(*sweep.split(), "--stalls", "1/day", "--stall-ms", "20..300", cwd=tmp_path)
    text = " ".join(run_command("top", "s.db", cwd=tmp_path).stdout.split())
    assert "No configuration qualifies. The closest is" in text
    text = run_command("top", "s.db", "--frontier", "needless_per_month", cwd=tmp_path).stdout
    assert "No configuration has a value of failover_tail_ms in every condition." in text


@pytest.mark.parametrize("timeouts", [[2000, 4000, 6000, 8000], [2000, 8000]])
def test_a_timeout_that_loses_the_clients_leases_does_not_qualify(timeouts):
    base = {**ETCD, "scenario": {"event": [{**PAUSES, "for_ms": "500..9000"}]}}
    tables = {"base": {**base, "clients": {"lease": "kubernetes"}}, "trials": 200}
    with raftfast.sweep({**tables, "sweep": {"election-timeout": timeouts}}, jobs=1) as result:
        found = result.recommend()
        text = " ".join(str(found).split())
        assert found.setting is None
        assert text.startswith("No configuration keeps both its leader and the clients' leases.")
        assert "The closest is election-timeout = 8000, but its clients lose" in text
        assert text.endswith(
            f"Try election-timeout between {timeouts[-2]} and 8000 with refine=True."
        )
        assert "larger" not in text
        lenient = result.recommend(where="needless_per_month<=100")
        assert lenient.qualifies(0) and lenient.qualifies(len(timeouts) - 1) is False


def test_lost_leases_in_one_condition_outlast_the_correction_of_a_worse_one():
    tables = {"base": {**ETCD, "clients": {"lease": "kubernetes"}}, "trials": 10}
    tables["sweep"] = {"election-timeout": [2000, 4000], "latency": [1, 5]}
    with raftfast.sweep(tables, jobs=1) as result:
        known = default_search(result).known
        stable = running_clusters(result).measurements.judge.measure(2, Effort.ROUGH)
    known.leases.current.update({0: 0.0, 1: 0.0})

    def record(column, effort, per_month):
        expectation = dataclasses.replace(stable.expectation, lost_leases_per_month=per_month)
        known.record((1, column), effort, msgspec.structs.replace(stable, expectation=expectation))

    record(0, Effort.PRECISE, 5.0)
    record(1, Effort.ROUGH, 9.0)
    assert known.leases.worst[1] == (9.0, 0.0, 1)
    record(1, Effort.PRECISE, 0.0)
    assert known.leases.worst[1] == (5.0, 0.0, 0)


def test_a_settled_rate_does_not_decide_the_lost_leases():
    tables = {"base": {**ETCD, "clients": {"lease": "kubernetes"}}, "trials": 10}
    with raftfast.sweep({**tables, "sweep": {"election-timeout": [2000, 4000]}}, jobs=1) as result:
        known = default_search(result).known
        stable = running_clusters(result).measurements.judge.measure(1, Effort.ROUGH)
    known.leases.current[0] = 1.0
    expectation = dataclasses.replace(stable.expectation, lost_leases_per_month=1.5)
    known.record((1, 0), Effort.ROUGH, msgspec.structs.replace(stable, expectation=expectation))
    known.record((1, 0), Effort.SETTLED, msgspec.structs.replace(stable, expectation=None))
    assert not known.has_verdict()[1]


def test_an_outdated_sweep_with_stalls_is_not_simulated_again(monkeypatch, tmp_path):
    options = {"stalls": (1, (200, 500)), "shard": (1, 1), "trials": 100, "jobs": 1}
    vary = {"election-timeout": [1000, 2000]}
    raftfast.sweep("etcd", tmp_path / "s.db", vary=vary, **options).close()
    monkeypatch.setattr("raftfast.sweeps.storage.meta_table.RESULTS_VERSION", "99")
    for name in "measure", "tolerated_ms", "leader_problem":
        monkeypatch.setattr(PointJudge, name, lambda *_: pytest.fail("simulated"))
    with raftfast.SweepResult.open(tmp_path / "s.db") as result:
        text = str(result.recommend())
        assert text.startswith("Use election-timeout = 1000") and "tolerates" not in text
        assert result.top(per="election-timeout", where="needless_per_month<1")


@pytest.mark.slow
@pytest.mark.filterwarnings("error::RuntimeWarning")
def test_a_condition_without_a_lasting_leader_rejects_its_row_quietly():
    vary = {"election-timeout": [500, 1000], "latency": [10, 220]}
    with raftfast.sweep("etcd", vary=vary, trials=200, stalls=(0, 0), jobs=1) as result:
        assert [row["reason"] for row in result.recommend().rows()] == [None, "unstable"]


@pytest.mark.filterwarnings("error::RuntimeWarning")
def test_a_sweep_without_any_lasting_leader_rejects_all_rows_quietly():
    vary = {"timeouts.scale": [0.3, 0.4], "strategy": ["adaptive"]}
    with raftfast.sweep("logcabin", vary=vary, trials=200, stalls=(0, 0), jobs=1) as result:
        assert [row["reason"] for row in result.recommend().rows()] == ["unstable"] * 2
        assert [row["point"] for row in result.top(per="scale")] == [None, None]
        assert result.recommend(where="scale=0.3").setting is None


@pytest.mark.parametrize(
    "query", ["--per latency", "--worst", "--by failover_ms --worst", "--frontier failover_ms"]
)
def test_a_point_that_an_export_could_not_measure_changes_no_later_report(tmp_path, query):
    sweep = "sweep etcd -L election-timeout=500,1000 -L latency=10,220 -n 200 -o s.db"
    run_command(*sweep.split(), "--stalls", "0/day", cwd=tmp_path)
    before = run_command("top", "s.db", *query.split(), cwd=tmp_path).stdout
    exported = run_command("export", "s.db", "-c", "point,failover_ms", cwd=tmp_path).stdout
    assert "1," in exported.splitlines()
    assert run_command("top", "s.db", *query.split(), cwd=tmp_path).stdout == before


def test_a_row_without_figures_is_not_called_rough():
    vary = {"timeouts.scale": [0.1, 0.3, 1], "strategy": ["adaptive"], "nodes": [3, 5]}
    with raftfast.sweep("logcabin", vary=vary, trials=200, stalls=(0, 0), jobs=1) as result:
        text = str(result.recommend())
    assert "cannot keep a leader" in text
    assert "small samples" not in " ".join(text.split())


@pytest.mark.parametrize("where", ["needless_per_month>1", "needless_per_month=3"])
def test_a_rate_below_a_constraint_is_not_called_too_high(where):
    vary = {"election-timeout": [1000, 2000]}
    with raftfast.sweep("etcd", vary=vary, trials=200, jobs=1) as result:
        text = str(result.recommend(where=where))
    assert f"misses {where}" in text
    assert "too many" not in text


class Plain:
    def timeout_ms(self, draw):
        return draw.uniform_ms


def test_the_flaw_of_a_rejected_row_is_not_stated_as_a_risk_of_the_winner(tmp_path):
    flaw = "running cluster replaces each new leader without any fault"
    options = {"vary": {"timeouts.scale": [0.1, 1]}, "strategy": Plain, "trials": 200, "jobs": 1}
    with raftfast.sweep("jraft", tmp_path / "s.db", **options) as result:
        text = " ".join(str(result.recommend()).split())
        assert "cannot keep a leader" in text
        assert flaw not in text
    text = " ".join(run_command("top", "s.db", cwd=tmp_path).stdout.split())
    assert f"A point has failed, because a {flaw}." in text


@pytest.mark.parametrize("latencies", [[220, 221], [10, 220]])
def test_a_single_configuration_without_a_lasting_leader_meets_no_constraint(latencies):
    tables = {"base": {"preset": "etcd", "election-timeout": 500}, "sweep": {"latency": latencies}}
    with raftfast.sweep(tables, trials=200, stalls=(0, 0), jobs=1) as result:
        text = " ".join(str(result.recommend()).split())
    assert text.startswith("The cluster does not qualify, because it cannot keep a leader")
    assert "the constraint" not in text


@pytest.mark.parametrize("shard", [None, (1, 1)])
def test_a_cluster_that_never_elects_a_leader_has_no_stall_metrics(shard):
    options = {"stalls": (1, 100), "heartbeat": 15, "latency": 30, "trials": 20, "shard": shard}
    with raftfast.sweep("paper", vary={"election.low": [20, 600]}, jobs=1, **options) as result:
        for name in "failover_ms", "needless_per_month":
            assert np.isnan(result[name]).tolist() == [True, False]
        assert result.ranked("p99", where="needless_per_month<=1") == [1]


def test_a_cluster_that_keeps_no_leader_is_the_worst_in_every_query(tmp_path):
    vary = {"election.low": [150, 600], "loss": [0.01, 0.1]}
    with raftfast.sweep("paper", tmp_path / "s.db", vary=vary, trials=200, jobs=1) as result:
        for name in "needless_per_month", "failover_ms":
            assert result.top(name, 1, worst=True)[0]["point"] == 1
            assert result.ranked(name)[-1] == 1
        _, rejected = result.recommend(where="needless_per_month<=100000").rows()
        assert (rejected["qualifies"], rejected["needless_per_month"]) == (False, None)
    words = ["top", "s.db", "--importance", "--by", "needless_per_month"]
    text = " ".join(run_command(*words, cwd=tmp_path).stdout.split())
    assert "because the running cluster gave no figures" in text and "time limit" not in text


def test_a_point_without_a_leader_inherits_no_rate_from_a_safer_one():
    vary = {"election.low": [20, 150, 300, 600], "latency": [1, 100]}
    options = {"stalls": (1, (50, 400)), "heartbeat": 10, "trials": 300, "jobs": 1}
    with raftfast.sweep("paper", vary=vary, **options) as result:
        (row,) = (row for row in result.recommend().rows() if row["reason"] == "censored")
    # Each of the 30 stalls in a month deposes the leader at a latency of 1 ms.
    assert row["needless_per_month"] == pytest.approx(30, rel=0.1)


def test_an_unfinished_sweep_without_a_winner_suggests_no_other_values():
    vary = {"election-timeout": [1000, 2000, 3000], "latency": [1, 20, 40]}
    options = {"stalls": (1, {"lognormal": [400, 0.8]}), "trials": 200, "shard": (1, 2), "jobs": 1}
    with raftfast.sweep("etcd", vary=vary, **options) as result:
        found = result.recommend()
        assert found.setting is None and "Try" not in str(found)
