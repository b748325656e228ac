"""Known rates of stalls and elections, under gaps, new labels, second jobs and replaced members."""

import json
import random
from collections import defaultdict

import pytest

from raftfast import InputError
from raftfast.tuning.clusters.cluster_files import read_cluster
from raftfast.tuning.clusters.metrics.etcd_metrics import (
    FSYNC,
    IS_LEADER,
    LATE,
    LEADERS,
    MEMBER,
    STARTED,
)
from raftfast.tuning.inputs import cluster_from_data
from tests.support.examples import seeds

STEPS, STEP_S, START_S = 960, 900, 1_780_000_000
STALLS_A_DAY, ELECTIONS_A_DAY = 24, 8
PINGS = "etcd_network_peer_round_trip_time_seconds_bucket"


def states(size, replaced_at):
    """Yield the values of each member at each step: a stall every hour, an election every three."""
    members = [{"id": f"a{i}", "late": 0, "seen": 1, "start": -1} for i in range(size)]
    probes = [{} for _ in members]
    for step in range(STEPS):
        leader = step // 12 % size
        for slot in (slot for slot, at in replaced_at.items() if at == step):
            members[slot] = {"id": f"b{slot}", "late": 0, "seen": 1, "start": step - 0.5}
            probes[slot] = {}
        members[(step - 1) // 12 % size]["late"] += (size - 1) * (step % 4 == 0 < step)
        for slot, member in enumerate(members):
            member["seen"] += step % 12 == 0 < step and member["start"] < step - 1
            for other in (other["id"] for other in members if other is not member):
                probes[slot][other] = probes[slot].get(other, 0) + 60
            yield step, slot, {**member, "leads": int(slot == leader), "probes": {**probes[slot]}}


def range_response(rng, size, without=()):
    """A Prometheus response to a range query, with some of the faults."""

    def some_steps(chance):
        start = rng.randrange(50, STEPS - 400)
        return range(start, start + rng.randrange(20, 350)) if rng.random() < chance else ()

    replaced_at = {x: rng.randrange(100, 800) for x in rng.sample(range(size), rng.randrange(4))}
    gap, member_gaps = some_steps(0.5), [some_steps(0.6 / size) for _ in range(size)]
    relabelled_at = rng.choice([STEPS, rng.randrange(STEPS)])
    jobs = {"etcd": 0, **({"agent": rng.randrange(3)} if rng.random() < 0.5 else {})}
    is_local, keeps_address = rng.random() < 0.3, rng.random() < 0.5
    series = defaultdict(list)
    for step, slot, state in states(size, replaced_at):
        if step in gap or step in member_gaps[slot]:
            continue
        host = f"host-{slot if keeps_address else state['id']}"
        place = {"instance": "localhost:2381", "host": host} if is_local else {"instance": host}
        values = [
            (MEMBER, {"server_id": state["id"]}, 1),
            (LATE, {}, state["late"]),
            (LEADERS, {}, state["seen"]),
            (IS_LEADER, {}, state["leads"]),
            (STARTED, {}, START_S + STEP_S * state["start"]),
            (f"{FSYNC}_bucket", {"le": "+Inf"}, 100 * (step - state["start"])),
            *((PINGS, {"To": to, "le": "+Inf"}, count) for to, count in state["probes"].items()),
        ]
        for job, lag in jobs.items():
            labels = {**place, "job": job, "env": "old" if step < relabelled_at else "new"}
            for name, series_labels, value in values:
                if step + lag < STEPS and name not in without:
                    key = (("__name__", name), *labels.items(), *series_labels.items())
                    series[key].append([START_S + STEP_S * (step + lag), str(value)])
    result = [{"metric": dict(key), "values": values} for key, values in series.items()]
    rng.shuffle(result)
    return json.dumps({"status": "success", "data": {"resultType": "matrix", "result": result}})


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(3))
def test_rates_from_random_metrics_match_the_true_rates(tmp_path, seed):
    rng = random.Random(seed)
    size = rng.choice([3, 3, 5])
    (tmp_path / "answer.json").write_text(range_response(rng, size), "utf-8")
    data = read_cluster([tmp_path / "answer.json"])
    assert len(data.members) == size
    assert len(data.stalls) / data.leader_days == pytest.approx(STALLS_A_DAY, rel=0.1)
    assert len(data.elections) / data.leader_days == pytest.approx(ELECTIONS_A_DAY, rel=0.1)
    assert not any("Bring back" in note for note in data.notes)


@pytest.mark.slow
@pytest.mark.parametrize("name", [MEMBER, LATE, STARTED, f"{FSYNC}_bucket"])
def test_a_missing_series_is_named(tmp_path, name):
    (tmp_path / "answer.json").write_text(
        range_response(random.Random(1), 3, without=[name]), "utf-8"
    )
    with pytest.raises(InputError, match=name):
        cluster_from_data(read_cluster([tmp_path / "answer.json"]), (), None, None)
