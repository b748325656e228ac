"""Dynatune: its formulas, the timeouts that followers tune in a cluster, and their effect.

Statistical tests allow four standard errors, with fixed seeds.
"""

import math
from typing import Any

import numpy as np
import pytest
from hypothesis import given, strategies as st

import raftfast
from raftfast import InputError, Scenario, engine as engines
from raftfast.core import constants
from raftfast.runs import worker
from raftfast.runs.engine_config import engine_config
from raftfast.runs.worker import Worker
from raftfast.statistics.columns import COLUMNS
from tests.support.examples import seeds
from tests.support.scenarios import Draft, short

MS = 1_000_000
CONFIGURED = {"election_ms": [1000, 2000], "heartbeat_ms": 100}
CRASH = {"kind": "leader-crash"}
STEADY = {"kind": "steady"}


def new_dynatune(engine: str, nodes: int = 1) -> Any:
    """The engine's `Dynatune` with a configured heartbeat interval of 100 ms."""
    return engines.load(engine).Detector(nodes, constants.DETECTOR_DYNATUNE, 100 * MS, 1).dynatune


def tuned(engine: str, round_trips: list[int], numbers: list[int] | None = None) -> tuple[int, int]:
    """Tuned timeout and heartbeat interval of a follower after these measurements, in ns.

    `numbers` are those of the heartbeats that arrived, by default 1, 2, 3 and so on.
    """
    dynatune = new_dynatune(engine)
    numbers = numbers or list(range(1, len(round_trips) + 1))
    for number, round_trip in zip(numbers, round_trips, strict=True):
        dynatune.add_measurement(0, number, round_trip)
        dynatune.tune(0)
    return dynatune.timeout[0], dynatune.interval[0]


def scenario(latency_ms: Any, duration_ms: float = 10_000, **changes: Any) -> Scenario:
    """A cluster with the detector Dynatune; `changes` are merged into the tables of that name."""
    tables: dict[str, Any] = {"timeouts": {**CONFIGURED, "detector": "dynatune"}}
    tables["network"] = {"latency_ms": latency_ms}
    tables["stop"] = {"on": "duration", "duration_ms": duration_ms}
    for name, table in changes.items():
        tables[name] = {**tables.get(name, {}), **table}
    if changes.get("scenario") == CRASH:
        tables["stop"] = {"on": "leader"}
    return Scenario.from_dict(tables)


def run_trial(of: Scenario, engine: str, trial: int = 0) -> tuple[dict[str, int], Any]:
    """The columns of a trial, and the engine's `Dynatune` at its end."""
    worker = Worker(engine_config(of), engine)
    values, _ = worker.run(of.seed, trial, 1)
    row = dict(zip(COLUMNS, values[:, 0].tolist(), strict=True))
    return row, worker.ensemble.dynatune


def of_followers(row: dict[str, int], column: Any) -> list[float]:
    """The values of all servers except the leader, in ms."""
    return [value / MS for server, value in enumerate(column) if server != row["leader"]]


# Formulas.


@pytest.mark.parametrize(
    ("lost", "sent", "needed"),
    # ceil(log(0.001) / log(loss)).
    [
        (0, 100, 1),
        (1, 1000, 1),
        (1, 100, 2),
        (10, 100, 3),
        (20, 60, 7),
        (50, 100, 10),
        (90, 100, 66),
    ],
)
def test_a_heartbeat_arrives_within_a_timeout(
    engine: str, lost: int, sent: int, needed: int
) -> None:
    """With a probability of 99.9 %, one of the `needed` heartbeats of a timeout arrives."""
    # Losses are counted between the first and the last heartbeat that arrived.
    arrived = [1, *range(lost + 2, sent + 1)]
    timeout, interval = tuned(engine, [300 * MS] * len(arrived), arrived)
    assert timeout == 300 * MS
    assert interval == timeout // needed


@pytest.mark.parametrize("count", [10, 11, 150, 1000, 2500])
def test_the_timeout_is_the_mean_round_trip_plus_two_standard_deviations(
    engine: str, count: int
) -> None:
    draws = np.random.default_rng(5)
    round_trips = draws.integers(20 * MS, 400 * MS, count)
    numbers = np.cumsum(draws.integers(1, 3, count))
    timeout, interval = tuned(engine, round_trips.tolist(), numbers.tolist())
    last = round_trips[-1000:]
    assert timeout == pytest.approx(last.mean() + 2 * last.std(), abs=2)
    arrived = numbers[-1000:]
    lost = 1 - len(arrived) / (arrived[-1] - arrived[0] + 1)
    assert interval == timeout // math.ceil(math.log(0.001) / math.log(lost))


def test_equal_round_trips_have_no_standard_deviation(engine: str) -> None:
    """Rounding errors do not add up, even after many measurements."""
    assert tuned(engine, [20_000_001] * 3000) == (20_000_001, 20_000_001)


def test_tuning_starts_after_ten_round_trips(engine: str) -> None:
    assert tuned(engine, [20 * MS] * 9) == (0, 0)
    assert tuned(engine, [20 * MS] * 10) == (20 * MS, 20 * MS)
    # The first heartbeat carries no round trip (-1).
    assert tuned(engine, [-1] + [20 * MS] * 9) == (0, 0)
    assert tuned(engine, [-1] + [20 * MS] * 10) == (20 * MS, 20 * MS)


def test_the_interval_is_at_least_a_millisecond(engine: str) -> None:
    """The timeout is raised to contain as many of these intervals as the loss requires."""
    assert tuned(engine, [0] * 10) == (MS, MS)
    arrived = [1, *range(12, 101)]
    assert tuned(engine, [MS // 5] * 90, arrived) == (3 * MS, MS)


@given(st.lists(st.integers(1, 40), min_size=1, max_size=60))
def test_duplicates_and_reordering_do_not_count_as_loss(
    both: tuple[str, str], numbers: list[int]
) -> None:
    arrived = set(numbers)
    sent = max(arrived) - min(arrived) + 1
    expected = 1
    if sent > len(arrived):
        lost = 1 - len(arrived) / sent
        expected = math.ceil(math.log(0.001) / math.log(lost) - 1e-9)
    for engine in both:
        dynatune = new_dynatune(engine)
        for number in numbers:
            dynatune.add_measurement(0, number, -1)
        assert dynatune.heartbeats_per_timeout(0) == expected


def test_loss_is_measured_over_the_last_thousand_heartbeats(engine: str) -> None:
    dynatune = new_dynatune(engine)
    for number in [1, *range(1001, 2001)]:
        dynatune.add_measurement(0, number, -1)
    assert dynatune.heartbeats_per_timeout(0) == 1
    # A heartbeat older than all of these is ignored.
    dynatune.add_measurement(0, 999, -1)
    assert dynatune.heartbeats_per_timeout(0) == 1


def test_a_reset_follower_needs_ten_new_measurements(engine: str) -> None:
    dynatune = new_dynatune(engine)
    for number in range(1, 11):
        dynatune.add_measurement(0, number, 20 * MS)
    dynatune.tune(0)
    dynatune.reset_follower(0)
    assert (dynatune.timeout[0], dynatune.interval[0]) == (0, 0)
    for number in range(11, 20):
        dynatune.add_measurement(0, number, 30 * MS)
        dynatune.tune(0)
    assert dynatune.timeout[0] == 0
    dynatune.add_measurement(0, 20, 30 * MS)
    dynatune.tune(0)
    assert dynatune.timeout[0] == 30 * MS


# A cluster without faults.


@pytest.mark.slow
@pytest.mark.parametrize("start", [STEADY, {"kind": "cold-start"}], ids=["steady", "cold start"])
def test_with_constant_latency_the_timeout_is_the_round_trip(
    engine: str, start: dict[str, str]
) -> None:
    row, dynatune = run_trial(scenario(10, scenario=start), engine)
    assert of_followers(row, dynatune.timeout) == [20.0] * 4
    assert of_followers(row, dynatune.interval) == [20.0] * 4
    assert row["needless_campaigns"] == 0
    if start == STEADY:
        # 500 heartbeats to each of 4 followers and their responses; the last may come too late.
        assert 3988 <= row["messages"] <= 4000


@pytest.mark.slow
def test_loss_makes_heartbeats_more_frequent(engine: str) -> None:
    """A loss of 0.139 needs 4 heartbeats per timeout of 20 ms, so the interval is 5 ms.

    0.139 is in the middle of the range that needs 4, 0.1 to 0.178; the standard error of the loss
    measured over a thousand heartbeats is 0.011. 86.1 % of the heartbeats get a response.
    """
    of = scenario(10, network={"loss": 0.139}, scenario=STEADY, protocol={"pre_vote": "on"})
    row, dynatune = run_trial(of, engine)
    assert of_followers(row, dynatune.timeout) == [20.0] * 4
    assert of_followers(row, dynatune.interval) == [5.0] * 4
    # 4 followers * 2000 heartbeats: the standard deviation of the responses is 31. The other 100
    # allow for the phase, and for a follower that falls back for ten heartbeats.
    assert abs(row["messages"] - 8000 * 1.861) < 4 * 31 + 100


@pytest.mark.slow
def test_every_follower_has_its_own_interval(engine: str) -> None:
    link = {"from": [0, 1, 2, 3], "to": 4, "latency_ms": 40}
    of = scenario(10, network={"link": [link]}, scenario=STEADY)
    row, dynatune = run_trial(of, engine, next(k for k in range(99) if leader_of(of, k) != 4))
    assert sorted(of_followers(row, dynatune.interval)) == [20.0, 20.0, 20.0, 80.0]
    assert 2 * (3 * 500 + 125) - 9 <= row["messages"] <= 2 * (3 * 500 + 125)


def leader_of(of: Scenario, trial: int) -> int:
    return int(raftfast.run(of, trial + 1, jobs=1).samples["leader"][trial])


@pytest.mark.slow
def test_without_latency_a_heartbeat_comes_every_millisecond(engine: str) -> None:
    row, dynatune = run_trial(scenario(0, 1000, scenario=STEADY), engine)
    assert of_followers(row, dynatune.timeout) == [1.0] * 4
    assert 7992 <= row["messages"] <= 8000


def test_a_crashed_server_is_sent_heartbeats_at_the_configured_interval(engine: str) -> None:
    of = scenario(10, cluster={"nodes": 4, "down": [3]}, scenario=STEADY)
    row, dynatune = run_trial(of, engine)
    assert sorted(of_followers(row, dynatune.timeout)) == [0.0, 20.0, 20.0]
    assert abs(row["messages"] - (2 * 2 * 500 + 100)) <= 9
    assert abs(row["lost"] - 100) <= 1


# Elections.


def test_a_crash_is_detected_within_two_tuned_timeouts() -> None:
    """All four followers received a heartbeat U[0, 20) ms before the crash and draw U[20, 40) ms.

    The mean of the smallest draw is 20 + 20 / 5 ms, less 10 ms for the phase of the heartbeat. Its
    variance is 20^2 * 4 / (25 * 6), plus 20^2 / 12 for the phase.
    """
    start = {"kind": "leader-crash", "crash_phase": "synchronised"}
    trials = 2000 if engines.name() == "compiled" else 60
    of = scenario(10, scenario=start, stop={"on": "leader"})
    x = raftfast.run(of, trials, 3).samples["detect_ms"]
    assert (raftfast.run(of, 5, 3, engine="python").samples["detect_ms"] == x[:5]).all()
    assert abs(x.mean() - 14.0) < 4 * math.sqrt(400 * 4 / 150 + 400 / 12) / math.sqrt(trials)
    assert 0 < x.min() < x.max() < 40


def test_detection_is_faster_than_with_the_configured_timeouts() -> None:
    of = scenario(1, scenario=CRASH)
    untuned = of.replace(**{"timeouts.detector": "none"})
    tuned, configured = (raftfast.run(s, 500).samples for s in (of, untuned))
    # The configured timeout is at least 1000 ms, of which a heartbeat interval may be over.
    assert configured["detect_ms"].min() > 900
    assert tuned["detect_ms"].max() < 6
    assert tuned["election_ms"].mean() < 0.6 * configured["election_ms"].mean()


@pytest.mark.slow
def test_a_leader_crash_starts_in_the_state_of_a_steady_cluster() -> None:
    """Crashes at the start and after one second are detected equally fast."""
    crash = {**STEADY, "event": [{"do": "crash", "who": "leader", "at_ms": 1000}]}
    trials = 5000
    of = scenario(10, scenario=CRASH), scenario(10, 1200, scenario=crash)
    at_once, later = (raftfast.run(s, trials).samples["detect_ms"] for s in of)
    later = later - 1000
    error = math.sqrt((at_once.var() + later.var()) / trials)
    assert abs(at_once.mean() - later.mean()) < 4 * error
    assert abs(np.median(at_once) - np.median(later)) < 4 * 1.5 * error
    # A heartbeat may still arrive after the crash.
    assert max(at_once.max(), later.max()) < 50


def test_followers_start_untuned_if_all_their_responses_were_lost() -> None:
    """Only heartbeats that got a response give round trips, whichever direction loses messages."""
    for one in range(2):
        link = {"from": one, "to": 1 - one, "one_way": True, "loss": 0.999}
        keys = {"cluster.nodes": 2, "network.link": [link], "stop.limit_ms": 5000}
        detect_ms = raftfast.run(scenario(1, scenario=CRASH).replace(**keys), 50).samples[
            "detect_ms"
        ]
        assert np.median(detect_ms) > 900


def test_the_lease_of_a_leader_is_as_short_as_the_timeout() -> None:
    """With the configured lease, no pre-vote would be granted for a second after a heartbeat."""
    of = scenario(1, scenario=CRASH, protocol={"pre_vote": "on", "sticky": "min"})
    x = raftfast.run(of, 2000).samples["election_ms"]
    assert (x < 20).mean() > 0.3
    # Timeouts are 2 to 4 ms, so a lease of 4 ms lasts until the voter's own timer expires.
    longest = raftfast.run(of.replace(**{"protocol.sticky": "max"}), 2000).samples["election_ms"]
    fixed = raftfast.run(of.replace(**{"protocol.sticky": 1000}), 200).samples["election_ms"]
    assert 0.1 < (longest < 20).mean() < (x < 20).mean() - 0.05
    np.testing.assert_array_equal(longest[:200], fixed)


SLOWED = {
    "kind": "steady",
    "event": [{"do": "slow", "from": [0, 1], "to": [1, 2], "add_ms": 100, "at_ms": 1005}],
}


def test_followers_fall_back_when_the_latency_rises(engine: str) -> None:
    """Their timers expire, they return to the configured timeout, and then tune it again.

    With pre-vote the leader remains: its heartbeats arrive before the pre-vote responses.
    """
    of = scenario(10, cluster={"nodes": 3}, scenario=SLOWED, protocol={"pre_vote": "on"})
    soon, dynatune = run_trial(of.replace(**{"stop.duration_ms": 1050}), engine)
    assert of_followers(soon, dynatune.timeout) == [0.0, 0.0]
    assert soon["needless_campaigns"] == 2
    late, dynatune = run_trial(of, engine)
    # The round trip is now 220 ms. The first one measured was still 20 ms, hence the deviation.
    assert all(220 < timeout < 300 for timeout in of_followers(late, dynatune.timeout))
    assert late["leader_changes"] == 0
    assert late["needless_campaigns"] == 2


@pytest.mark.slow
def test_jitter_alone_causes_needless_campaigns() -> None:
    """Without loss there is one heartbeat per timeout, so a small delay makes the timer expire."""
    calm, nervous = (
        raftfast.run(
            scenario(distribution, scenario=STEADY, protocol={"pre_vote": "on"}), 50
        ).samples
        for distribution in (3, {"uniform": [1, 5]})
    )
    assert calm["needless_campaigns"].max() == 0
    assert nervous["needless_campaigns"].min() > 0


def test_a_restarted_server_uses_the_configured_timeout(engine: str) -> None:
    event = {"do": "crash", "who": 0, "at_ms": 100, "for_ms": 50}
    of = scenario(10, 300, scenario={**STEADY, "event": [event]})
    trial = next(k for k in range(99) if leader_of(of, k) != 0)
    _, dynatune = run_trial(of, engine, trial)
    assert dynatune.timeout[0] == 0
    _, dynatune = run_trial(of.replace(**{"stop.duration_ms": 1500}), engine, trial)
    assert dynatune.timeout[0] == 20 * MS


# Both backends, and invalid combinations.


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::raftfast.Notice")
@pytest.mark.parametrize("seed", seeds(10))
def test_both_backends_agree(both, seed):
    of = short(Draft(seed, given={"preset": "default", "timeouts.detector": "dynatune"}).scenario)
    python, compiled = (raftfast.run(of, 2, seed, jobs=1, engine=engine) for engine in both)
    assert python.digest == compiled.digest
    assert python.events == compiled.events
    assert python.violations == 0


@pytest.mark.slow
def test_a_growing_queue_changes_nothing(engine: str, monkeypatch: pytest.MonkeyPatch) -> None:
    of = scenario({"pareto": [2.0, 1.1]}, 300, scenario=STEADY)
    expected = raftfast.run(of, 3, engine=engine).digest
    monkeypatch.setattr(worker, "_FIRST_CAPACITY", 1)
    assert raftfast.run(of, 3, engine=engine).digest == expected


@pytest.mark.parametrize(
    ("tables", "message"),
    [
        ({"timeouts": {"tick_ms": 10}}, 'detector "dynatune" needs timer "redraw" and tick_ms = 0'),
        ({"timeouts": {"timer": "keep"}}, 'needs timer "redraw"'),
    ],
)
def test_incompatible_timers_are_refused(tables: dict[str, Any], message: str) -> None:
    with pytest.raises(InputError) as caught:
        scenario(1, **tables)
    assert message in str(caught.value)


def test_heartbeats_that_tcp_sends_again_keep_their_measurements() -> None:
    """Without them, a leader once took a round trip of -1 for the interval that was wanted."""
    keys = {
        "preset": "etcd-3.5",
        "strategy": "dynatune",
        "network.loss": 0.05,
        "scenario.kind": "steady",
        "stop.duration_ms": 600_000,
    }
    result = raftfast.run(keys, 1)
    # Four followers get at most one heartbeat a millisecond, and respond to it.
    assert 0 < result.samples["messages"][0] < 8 * 600_000
