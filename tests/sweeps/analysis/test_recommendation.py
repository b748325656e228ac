"""`SweepResult.recommend`: which keys are chosen, and which points take part."""

import json
import random

import pytest

import raftfast
from raftfast import InputError
from raftfast.sweeps.analysis.recommender import recommend
from tests.support.examples import seeds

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


def eligible_times(rows, keys, by, most_terms):
    """Return the times of each configuration that has few censored trials and meets the limit."""
    table = {}
    for row in rows:
        if row["censored"] < row["trials"]:
            condition = json.dumps([row[key] for key in keys if key not in CHOICES])
            table.setdefault(name(row), {})[condition] = row
    conditions = sorted({condition for points in table.values() for condition in points})
    return {
        configuration: [points[condition][by] for condition in conditions]
        for configuration, points in table.items()
        if len(points) == len(conditions)
        and not any(row["censored"] for row in points.values())
        and all(row["terms.p50"] <= most_terms for row in points.values())
    }


def name(values):
    return json.dumps([values[key] for key in CHOICES])


def is_within(times, others, slack):
    """Whether no other configuration is faster by more than `slack` in any condition."""
    pairs = (pair for other in others for pair in zip(times, other, strict=True))
    return all(time <= (1 + slack) * other_time for time, other_time in pairs)


def winner_edges(recommendation):
    return recommendation.tried.edges(recommendation.setting)


@pytest.mark.slow
@pytest.mark.usefixtures("without_safeguards")
def test_each_regret_is_the_tightest_true_promise_whatever_the_order_is(short_runs):
    outcomes = set()
    for seed in seeds(2):
        rng = random.Random(seed)
        tables = random_sweep(rng)
        with swept(tables) as first, swept(shuffled(tables, rng)) as second:
            rows = list(first.rows())
            for by, most_terms in ("mean", 99), ("p50", 1), ("p50", 0):
                times = eligible_times(rows, first.keys_swept, f"election_ms.{by}", most_terms)
                where = [f"terms.p50<={most_terms}"]
                recommendations = [
                    recommend(x, by, where=where, listed=99) for x in (first, second)
                ]
                assert recommendations[0].setting == recommendations[1].setting
                outcomes.add(recommendations[0].setting is None)
                for recommendation in recommendations:
                    assert_regrets_hold(recommendation, times)
    assert outcomes == {True, False}


def assert_regrets_hold(recommendation, times):
    unstable = {name(recommendation.setting_at(row)) for row in recommendation.stability.unstable}
    stable = {key: value for key, value in times.items() if key not in unstable}
    regrets = {name(row): row["regret"] for row in recommendation.rows() if row["qualifies"]}
    assert regrets.keys() == stable.keys()
    for key, regret in regrets.items():
        assert is_within(stable[key], stable.values(), regret + 1e-9)
        assert not is_within(stable[key], stable.values(), regret - 1e-6)
    if regrets:
        assert regrets[name(recommendation.setting)] == min(regrets.values())


@pytest.fixture(scope="module")
def grid():
    with swept({"sweep": {TIMEOUT: RANGES[1:], LATENCY: [1, 9], NODES: [3, 7]}}) as result:
        yield result


@pytest.mark.slow
@pytest.mark.usefixtures("without_safeguards")
def test_over_names_the_conditions(grid):
    assert grid.recommend("mean").setting == {TIMEOUT: [100, 200]}
    assert grid.recommend("mean", over="latency").setting == {TIMEOUT: [100, 200], NODES: 7}
    assert list(grid.recommend("mean", over=[]).setting) == [TIMEOUT, LATENCY, NODES]
    assert grid.recommend(over="election,latency,nodes").setting is None


def test_a_condition_on_a_key_selects_points_and_is_no_limit(grid):
    recommendation = grid.recommend("mean", where="election.low>100 and latency=9")
    assert (recommendation.setting, recommendation.grid.points.shape) == (
        {TIMEOUT: [150, 300]},
        (2, 2),
    )
    assert not recommendation.limits
    assert "because no finished point has nodes>11" in words(grid.recommend(where="nodes>11"))


@pytest.mark.slow
@pytest.mark.usefixtures("without_safeguards")
def test_an_edge_is_an_end_of_the_whole_sweep(grid):
    assert winner_edges(grid.recommend("mean")) == {TIMEOUT: "smallest"}
    assert winner_edges(grid.recommend("mean", where="election.low>100")) == {}
    assert winner_edges(grid.recommend("mean", where="mean>280")) == {TIMEOUT: "largest"}
    # Two values say little.
    assert winner_edges(grid.recommend("mean", over=[])) == {TIMEOUT: "smallest"}


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"over": "loss"}, "over: .*not a swept key"),
        ({"metric": "nodes"}, "must be a metric"),
    ],
)
def test_invalid_arguments_are_rejected(grid, arguments, message):
    with pytest.raises(InputError, match=message):
        grid.recommend(**arguments)


@pytest.mark.slow
def test_keys_that_vary_with_a_condition_are_conditions():
    tables = {"sweep": {VOTE: ["off", "on"]}, "zip": [{LATENCY: [1, 9], HEARTBEAT: [10, 20]}]}
    with swept(tables) as result:
        assert list(result.recommend().setting) == [VOTE]


@pytest.mark.usefixtures("without_safeguards")
def test_a_point_outside_the_conditions_of_the_grid_disqualifies_no_setting():
    points = [{"name": "other", "preset": "etcd-3.5"}, {VOTE: "on", TIMEOUT: [40, 90]}]
    tables = {"base": {"preset": "paper", HEARTBEAT: 10}, "sweep": {TIMEOUT: RANGES[1:]}}
    with swept({**tables, "point": points}) as result:
        recommendation = result.recommend("mean")
    assert recommendation.setting == {TIMEOUT: [40, 90], VOTE: "on"}
    assert 'leaves out the point "other"' in " ".join(str(recommendation).split())


@pytest.mark.slow
def test_a_sample_gets_a_recommendation_unless_it_mixes_choices_and_conditions():
    keys = {"election.low": {"low": 100, "high": 300}}
    with swept({"trials": 2, "sample": {"points": 30, "keys": keys}}) as result:
        assert len(result.recommend("mean").rows()) == 30
    with swept({"sample": {"points": 9, "keys": {VOTE: {"choice": ["off", "on"]}}}}) as result:
        assert len(result.recommend().rows()) == 2
    keys["latency"] = {"low": 1, "high": 9}
    mixed = {"trials": 2, "sample": {"points": 30, "keys": keys}}
    with swept(mixed) as result:
        assert result.recommend().setting is None
        assert words(result).startswith("No configuration is recommended, because the sample draws")


@pytest.mark.slow
def test_unfinished_points_are_named():
    tables = {"sweep": {TIMEOUT: RANGES[1:], LATENCY: [1, 9]}}
    with swept(tables, shard=(1, 2)) as result:
        assert "leaves out latency_ms = 9, where no point is finished" in words(result.recommend())
        assert "leaves out" not in words(result.recommend(where="latency=1"))
    with swept(tables, shard=(1, 3)) as result:
        assert result.recommend().setting is None
        table = words(result.recommend()).partition(" in ms")[2]
        assert table.count("a point is not finished") == 3


@pytest.mark.slow
def test_a_condition_without_an_election_is_left_out():
    tables = {"sweep": {TIMEOUT: RANGES[1:3], "under": ["leader-crash", "rejoin"]}}
    with swept(tables) as result, pytest.warns(raftfast.Notice, match="always 0"):
        recommendation = result.recommend("election_ms.p50")
    assert recommendation.grid.points.tolist() == [[0], [2]]
    assert "leaves out rejoin, where the trials cannot measure the p50 election" in words(
        recommendation
    )


def words(recommendation):
    return " ".join(str(recommendation).split())


@pytest.mark.slow
def test_each_row_has_the_values_of_its_worst_point(grid):
    points = list(grid.rows())
    for row in grid.recommend("mean", where="messages.mean<1e6").rows():
        its_points = [point for point in points if point[TIMEOUT] == row[TIMEOUT]]
        for column in ("election_ms.mean", "messages.mean"):
            assert row[column] == max(point[column] for point in its_points)
        assert row["election_ms.mean"] == points[row["worst_point"]]["election_ms.mean"]


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("axes", "is_at_edge"),
    [
        ({TIMEOUT: RANGES[2:]}, True),
        ({TIMEOUT: RANGES[2:], VOTE: ["off", "on"]}, False),
        ({TIMEOUT: RANGES[1:], VOTE: ["off", "on"]}, True),
    ],
)
@pytest.mark.usefixtures("without_safeguards")
def test_one_of_two_values_is_an_edge_only_if_it_is_the_only_choice(axes, is_at_edge):
    with swept({"base": {LATENCY: 1}, "sweep": axes}) as result:
        assert winner_edges(result.recommend("mean")) == (
            {TIMEOUT: "smallest"} if is_at_edge else {}
        )
