"""`SweepResult.recommend`: which keys are chosen, and which points take part."""

import json
import random

import pytest

import raftfast
from raftfast import InputError

from ..support.examples import seeds

TIMEOUT, HEARTBEAT, VOTE = "timeouts.election_ms", "timeouts.heartbeat_ms", "protocol.pre_vote"
LATENCY, LOSS, NODES = "network.latency_ms", "network.loss", "cluster.nodes"
CHOICES = (TIMEOUT, HEARTBEAT, VOTE)
RANGES = [[60, 70], [100, 200], [150, 300], [300, 400]]


def swept(tables, **options):
    return raftfast.sweep({"trials": 20, **tables}, jobs=1, executor="threads", **options)


def random_sweep(rng):
    """A grid with a [[zip]], gaps, further points, and a time limit that censors some trials."""
    ranges = rng.sample(RANGES, 3)
    latencies = rng.sample([1, 5, 20, 45], 3)
    tables = {
        "seed": rng.randrange(1000),
        "base": {"stop.limit_ms": rng.choice([600, 1500, 60_000])},
        "sweep": {VOTE: ["off", "on"], LATENCY: latencies},
        "zip": [{TIMEOUT: ranges, HEARTBEAT: [10, 20, 30]}],
    }
    if rng.random() < 0.5:
        tables["zip"].append({LOSS: [0, 0.1], NODES: [3, 5]})
    gaps = [
        {TIMEOUT: rng.choice(ranges), LATENCY: rng.choice(latencies)},
        {VOTE: "on", HEARTBEAT: 10},
    ]
    tables["exclude"] = rng.sample(gaps, rng.randrange(3))
    if len(tables["zip"]) == 1:
        # These points fill a gap or repeat a point, and add a setting in some or all conditions.
        points = [{TIMEOUT: ranges[0], HEARTBEAT: 10, VOTE: "on", LATENCY: latencies[0]}]
        for latency in latencies[: rng.choice([2, 3, 3])]:
            points.append({TIMEOUT: [80, 160], HEARTBEAT: 15, VOTE: "off", LATENCY: latency})
        tables["point"] = points
    return tables


def shuffled(tables, rng):
    """The same sweep, with its keys and values in another order."""

    def mixed(items):
        return rng.sample(list(items), len(items))

    zips = []
    for table in mixed(tables["zip"]):
        order = mixed(range(len(next(iter(table.values())))))
        zips.append({key: [values[i] for i in order] for key, values in mixed(table.items())})
    axes = {key: mixed(values) for key, values in mixed(tables["sweep"].items())}
    return {**tables, "sweep": axes, "zip": zips, "point": mixed(tables.get("point", []))}


def plain_regrets(rows, keys, by, most_terms):
    """Return the worst regret of each setting that qualifies."""
    table = {}
    for row in rows:
        setting = json.dumps([row[key] for key in CHOICES])
        condition = json.dumps([row[key] for key in keys if key not in CHOICES])
        if row[by] is not None and row["censored"] < row["trials"]:
            table.setdefault(setting, {})[condition] = row
    conditions = {condition for own in table.values() for condition in own}
    qualified = {}
    for setting, own in table.items():
        terms = [row["terms.p50"] for row in own.values()]
        meets = most_terms is None or all(x is not None and x <= most_terms for x in terms)
        if set(own) == conditions and meets:
            qualified[setting] = {condition: row[by] for condition, row in own.items()}
    if not qualified:
        return {}
    best = {
        condition: min(own[condition] for own in qualified.values()) for condition in conditions
    }
    floor = sum(set(best.values())) / len(set(best.values())) / 10
    return {
        setting: max(max(own[at], floor) / max(best[at], floor) for at in conditions) - 1
        for setting, own in qualified.items()
    }


@pytest.mark.slow
def test_the_rule_agrees_with_a_plain_loop_whatever_the_order_is():
    outcomes = set()
    for seed in seeds(6):
        rng = random.Random(seed)
        tables = random_sweep(rng)
        with swept(tables) as first, swept(shuffled(tables, rng)) as second:
            rows = list(first.rows())
            for by in ("election_ms.mean", "election_ms.p50"):
                for most_terms in (None, 2, 1, 0):
                    expected = plain_regrets(rows, first.keys_swept, by, most_terms)
                    where = [] if most_terms is None else [f"terms.p50<={most_terms}"]
                    outcomes.add(bool(expected))
                    for result in (first, second):
                        assert_agrees(result.recommend(by, where=where), expected)
    assert outcomes == {True, False}


def assert_agrees(answer, expected):
    def name(values):
        return json.dumps([values[key] for key in CHOICES])

    found = {name(row): row["regret"] for row in answer.rows() if row["qualifies"]}
    assert found == pytest.approx(expected)
    if expected:
        assert expected[name(answer.setting)] == min(expected.values())
    else:
        assert answer.setting is None


@pytest.fixture(scope="module")
def grid():
    with swept({"sweep": {TIMEOUT: RANGES[1:], LATENCY: [1, 9], NODES: [3, 7]}}) as result:
        yield result


def test_over_names_the_conditions(grid):
    assert grid.recommend("mean").setting == {TIMEOUT: [100, 200]}
    assert grid.recommend("mean", over="latency").setting == {TIMEOUT: [100, 200], NODES: 7}
    assert list(grid.recommend("mean", over=[]).setting) == [TIMEOUT, LATENCY, NODES]
    assert grid.recommend(over="election,latency,nodes").setting is None


def test_a_condition_on_a_key_selects_points_and_is_no_limit(grid):
    answer = grid.recommend("mean", where="election.low>100 and latency=9")
    assert (answer.setting, answer.points.shape) == ({TIMEOUT: [150, 300]}, (2, 2))
    assert not answer.limits
    assert "because no finished point has nodes=4" in words(grid.recommend(where="nodes=4"))


def test_an_edge_is_an_end_of_the_whole_sweep(grid):
    assert grid.recommend("mean").edges == {TIMEOUT: "smallest"}
    assert grid.recommend("mean", where="election.low>100").edges == {}
    assert grid.recommend("mean", where="mean>280").edges == {TIMEOUT: "largest"}
    assert grid.recommend("mean", over=[]).edges == {TIMEOUT: "smallest"}  # Two values say little.


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"over": "loss"}, "over: .*is not swept"),
        ({"metric": "nodes"}, "must be a metric"),
    ],
)
def test_invalid_arguments_are_refused(grid, arguments, message):
    with pytest.raises(InputError, match=message):
        grid.recommend(**arguments)


def test_keys_that_vary_with_a_condition_are_conditions():
    tables = {"sweep": {VOTE: ["off", "on"]}, "zip": [{LATENCY: [1, 9], HEARTBEAT: [10, 20]}]}
    with swept(tables) as result:
        assert list(result.recommend().setting) == [VOTE]


def test_a_point_outside_the_conditions_of_the_grid_disqualifies_no_setting():
    points = [{"name": "other", "preset": "etcd-3.5"}, {VOTE: "on", TIMEOUT: [40, 90]}]
    tables = {"base": {"preset": "paper", HEARTBEAT: 10}, "sweep": {TIMEOUT: RANGES[1:]}}
    with swept({**tables, "point": points}) as result:
        answer = result.recommend("mean")
    assert answer.setting == {TIMEOUT: [40, 90], VOTE: "on"}
    assert 'leaves out the point "other"' in " ".join(str(answer).split())


@pytest.mark.slow
def test_a_sample_gets_an_answer_unless_it_mixes_choices_and_conditions():
    keys = {"election.low": {"low": 100, "high": 300}}
    with swept({"trials": 2, "sample": {"points": 30, "keys": keys}}) as result:
        assert len(result.recommend("mean").rows()) == 30
    with swept({"sample": {"points": 9, "keys": {VOTE: {"choice": ["off", "on"]}}}}) as result:
        assert len(result.recommend().rows()) == 2
    keys["latency"] = {"low": 1, "high": 9}
    mixed = {"trials": 2, "sample": {"points": 30, "keys": keys}}
    with swept(mixed) as result:
        assert result.recommend().setting is None
        assert words(result).startswith("No setting is recommended, because the sample draws")


def test_unfinished_points_are_named():
    tables = {"sweep": {TIMEOUT: RANGES[1:], LATENCY: [1, 9]}}
    with swept(tables, shard=(1, 2)) as result:
        assert "leaves out latency_ms = 9, where no point is finished" in words(result.recommend())
        assert "leaves out" not in words(result.recommend(where="latency=1"))
    with swept(tables, shard=(1, 3)) as result:
        assert result.recommend().setting is None
        assert "3 settings do not qualify, because a point is not" in words(result.recommend())


def test_a_condition_without_an_election_is_left_out():
    tables = {"sweep": {TIMEOUT: RANGES[1:3], "under": ["leader-crash", "rejoin"]}}
    with swept(tables) as result, pytest.warns(raftfast.Notice, match="always 0"):
        answer = result.recommend("election_ms.p50")
    assert answer.points.tolist() == [[0], [2]]
    assert "leaves out rejoin, where the trials cannot measure the election" in words(answer)


def words(answer):
    return " ".join(str(answer).split())


def test_each_row_has_the_figures_of_its_worst_point(grid):
    points = list(grid.rows())
    for row in grid.recommend("mean", where="messages.mean<1e6").rows():
        own = [point for point in points if point[TIMEOUT] == row[TIMEOUT]]
        for column in ("election_ms.mean", "messages.mean"):
            assert row[column] == max(point[column] for point in own)
        assert row["election_ms.mean"] == points[row["worst_point"]]["election_ms.mean"]


@pytest.mark.parametrize(
    ("axes", "is_at_edge"),
    [
        ({TIMEOUT: RANGES[2:]}, True),
        ({TIMEOUT: RANGES[2:], VOTE: ["off", "on"]}, False),
        ({TIMEOUT: RANGES[1:], VOTE: ["off", "on"]}, True),
    ],
)
def test_one_of_two_values_is_an_edge_only_if_it_is_the_only_choice(axes, is_at_edge):
    with swept({"base": {LATENCY: 1}, "sweep": axes}) as result:
        assert result.recommend("mean").edges == ({TIMEOUT: "smallest"} if is_at_edge else {})
