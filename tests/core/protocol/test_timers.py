"""Timer policies, delays and failure detectors have the distributions of the systems they model."""

import numpy as np
import pytest

import raftfast
from raftfast import Scenario, engine as engines
from raftfast.core import constants
from raftfast.core.config import StrategyConfig, VotingConfig
from raftfast.scenarios.values.timer_policies import policy

TRIALS = 100_000


def delays(timeouts: dict[str, object], trials: int = TRIALS, **tables: object) -> np.ndarray:
    """Seconds until a single server campaigns, with its last contact at t = 0."""
    base = {"election_ms": [1000, 2000], "heartbeat_ms": 100}
    scenario = Scenario.from_dict({"cluster": {"nodes": 1}, "timeouts": base | timeouts, **tables})
    return raftfast.run(scenario, trials).samples["election_ms"] / 1000.0


def after_a_crash(timeouts: dict[str, object]) -> np.ndarray:
    """The same for a timer that was already running, beside a leader that crashes at t = 0."""
    base = {"election_ms": [1000, 2000], "heartbeat_ms": 0.001}
    tables = {"cluster": {"nodes": 2, "quorum": 1}, "scenario": {"kind": "leader-crash"}}
    tables |= {"timeouts": base | timeouts, "network": {"latency_ms": 0}}
    return raftfast.run(tables, TRIALS).samples["election_ms"] / 1000.0


@pytest.mark.parametrize(
    ("timer", "mean", "p99"),
    # From a separate Monte Carlo simulation with timeouts U[1, 2) s.
    [("redraw", 1.50, 1.99), ("poll", 1.78, 2.83)],
)
def test_the_delay_since_the_last_contact(timer: str, mean: float, p99: float) -> None:
    x = after_a_crash({"timer": timer})
    # Half a unit of the last digit, and four standard errors.
    assert abs(x.mean() - mean) < 0.005 + 4 * x.std() / TRIALS**0.5
    assert abs(np.percentile(x, 99) - p99) < 0.01
    assert x.max() < (2.0 if timer == "redraw" else 3.0)


def test_a_free_running_timer_with_poll_own_draw_waits_longer() -> None:
    """The first expiry comes after the rest r of an interval, with mean 7/9 s. No full timeout has
    passed then since the last contact, so the server waits for another draw of mean 3/2 s."""
    x = after_a_crash({"timer": "poll-own-draw"})
    assert abs(x.mean() - (7 / 9 + 1.5)) < 4 * x.std() / TRIALS**0.5


@pytest.mark.usefixtures("cold_start")
def test_drawing_each_tick_favours_early_ticks() -> None:
    """In etcd 2.3 the timer expires at tick 10 + d with probability d / 10 (etcd-io/etcd#4887)."""
    x = delays(
        {"timer": "redraw-each-tick", "tick_ms": 100, "tick_phase": "aligned"},
    )
    # The phase is uniform within a tick, so the k-th tick lies in ((k - 1), k] ticks.
    ticks = np.ceil(np.round(x * 10, 6)).astype(int)
    left, share = 1.0, {}
    for d in range(1, 11):
        share[10 + d] = left * d / 10
        left *= 1 - d / 10
    for k, p in share.items():
        assert abs((ticks == k).mean() - p) < 4 * (p * (1 - p) / TRIALS) ** 0.5 + 1e-9, k


@pytest.mark.usefixtures("cold_start")
def test_polling_adds_half_an_interval() -> None:
    """The next poll after a fixed timeout comes after a uniform delay."""
    x = delays({"election_ms": 1000, "poll_ms": 300})
    assert x.min() >= 1.0
    assert x.max() < 1.3
    assert abs(x.mean() - 1.15) < 4 * 0.3 / 12**0.5 / TRIALS**0.5


def test_polling_at_random_intervals_adds_their_mean_residual() -> None:
    """By renewal theory, the mean time to the next poll is E[L^2] / (2 E[L]) for intervals L."""
    low, high = 0.1, 1.7
    x = after_a_crash({"election_ms": 1000, "poll_ms": [1000 * low, 1000 * high]})
    squared = (high**3 - low**3) / (3 * (high - low))
    expected = 1.0 + squared / (low + high)
    # The poll process is stationary at t = 0 and at any later time.
    assert abs(x.mean() - expected) < 4 * x.std() / TRIALS**0.5


def test_jitter_is_kept_for_its_window(engine: str) -> None:
    """MongoDB's `DelayableTimeoutCallbackWithJitter` draws a new jitter at the first contact after
    the window of 1000 ms is over. Here there is a contact every 50 ms."""
    classes = engines.load(engine)
    rng = classes.Rng()
    rng.start_trial(1, 1)
    ms = 1_000_000
    options = policy("jitter", "keep")
    clock, detector = classes.Clock(rng, 1), classes.Detector(1, 0, ms, 1)
    raft = classes.RaftServers(VotingConfig([1], 1, 0, [1], [0]))
    no_strategy = classes.CustomTimeouts(raft, StrategyConfig(), 0)
    timer = classes.Timeouts(clock, detector, [1000 * ms, 2000 * ms] * 2, [1], options, no_strategy)
    timer.clear(0)
    classes.FirstTimers(classes.FreeRunning(timer, options), options, False).start(0, 0, 1)
    waits = []
    for now in range(0, 10_000 * ms, 50 * ms):
        timer.apply(0, constants.ON_CONTACT, now)
        waits.append(timer.deadline(0) - now)
    drawn = [i for i in range(1, len(waits)) if waits[i] != waits[i - 1]]
    assert len(drawn) in (9, 10)
    assert set(np.diff(drawn)) == {20}
    assert all(1000 * ms <= wait < 2000 * ms for wait in waits)


@pytest.mark.parametrize(
    ("key", "value", "shift"),
    [("first_ms", 500, None), ("fast_forward_ms", 400, -0.4)],
)
@pytest.mark.usefixtures("cold_start")
def test_a_servers_first_timeout(key: str, value: float, shift: float | None) -> None:
    baseline, changed = delays({}, 1000), delays({key: value}, 1000)
    if shift is None:
        assert (changed == 0.5).all()
    else:
        np.testing.assert_allclose(changed, baseline + shift, atol=1e-9)


def test_the_rank_is_the_number_of_longer_logs() -> None:
    """Redis Cluster waits 500 + U[0, 500) + 1000 * rank ms, so the longest log always wins."""
    scenario = Scenario.from_dict(
        {
            "cluster": {"nodes": 5, "log": "distinct"},
            "timeouts": {"election_ms": [500, 1000], "rank_ms": 1000},
        }
    )
    result = raftfast.run(scenario, 5000)
    assert (result.samples["campaigns"] == 1).all()
    assert result.samples["election_ms"].max() < 1011


@pytest.mark.usefixtures("cold_start")
def test_a_server_can_have_its_own_timeouts() -> None:
    servers = [{"id": 3, "election_ms": [50, 60]}]
    result = raftfast.run(
        Scenario.from_dict({"timeouts": {"server": servers, "heartbeat_ms": 20}}), 2000
    )
    assert (result.samples["leader"] == 3).all()
    assert result.samples["detect_ms"].max() < 60


@pytest.mark.usefixtures("cold_start")
def test_with_timeouts_drawn_once_a_tie_lasts_forever() -> None:
    """openraft PR #1838: two servers that drew equal timeouts at boot split every vote.

    Here they draw one of three ticks, which are aligned, so a third of the clusters has no leader.
    """
    trials = 2000
    tables = {
        "cluster": {"nodes": 2},
        "timeouts": {"election_ms": [150, 300], "tick_ms": 50, "tick_phase": "aligned"},
        "network": {"latency_ms": 5},
        "stop": {"limit_ms": 20_000},
    }
    scenario = Scenario.from_dict(tables)
    tied = raftfast.run(scenario.replace(**{"timeouts.timer": "boot"}), trials)
    share = tied.samples["censored"].mean()
    assert abs(share - 1 / 3) < 4 * (2 / 9 / trials) ** 0.5
    assert raftfast.run(scenario, trials).samples["censored"].max() == 0.0


@pytest.mark.parametrize(
    ("detector", "silence_ms"),
    # 3 * 50; 50 + 3000 + 5.612 * 100, the minimum standard deviation; 1.5 * 50.
    [("ewma", 150.0), ("phi", 3611.2), ("aten", 75.0)],
)
def test_detectors_with_regular_heartbeats(detector: str, silence_ms: float) -> None:
    """The leader crashes U[0, 50) ms after its last heartbeat, which took 1 ms."""
    scenario = Scenario.from_dict(
        {
            "timeouts": {"election_ms": 1000, "heartbeat_ms": 50, "detector": detector},
            "network": {"latency_ms": 1},
            "scenario": {"kind": "leader-crash", "crash_phase": "synchronised"},
            "stop": {"limit_ms": 10_000},
        }
    )
    detected = raftfast.run(scenario, 2000).samples["detect_ms"]
    assert silence_ms - 50 < detected.min() < silence_ms - 49
    assert silence_ms - 1 < detected.max() < silence_ms + 0.01


@pytest.mark.parametrize("count", [1, 7, 150, 1000, 2500])
def test_detectors_with_random_heartbeats(engine: str, count: int) -> None:
    ms = 1_000_000
    gaps = np.random.default_rng(5).integers(20 * ms, 400 * ms, count)
    measured = np.concatenate([[50 * ms], gaps])
    classes = engines.load(engine)
    silences = []
    for kind in (constants.DETECTOR_EWMA, constants.DETECTOR_PHI):
        detector = classes.Detector(2, kind, 50 * ms, 1)
        detector.start(1, 0)
        for at in np.cumsum(gaps):
            detector.on_heartbeat(1, int(at))
        silences.append(detector.timeout(1))
    average = 50.0 * ms
    for gap in measured:
        average += (gap - average) / 5
    last = measured[-1000:]
    assert silences[0] == pytest.approx(min(max(3 * average, 100 * ms), 2000 * ms))
    deviation = max(last.std(), 100 * ms)
    assert silences[1] == pytest.approx(last.mean() + 3000 * ms + 5.6120012442 * deviation)


@pytest.mark.parametrize("distinct_gaps", [3, 300, 10**8])
def test_aten_follows_the_percentile_after_every_heartbeat(engine, distinct_gaps):
    rng = np.random.default_rng(distinct_gaps)
    detector = engines.load(engine).Detector(2, constants.DETECTOR_ATEN, 50, 1)
    # A restart forgets the gaps. The long gaps at the beginning later leave the window.
    for count in (1400, 150):
        detector.start(1, 0)
        gaps = rng.integers(0, distinct_gaps, count)
        gaps[:200] *= 100
        measured = np.append(50, gaps)
        for seen, at in enumerate(np.cumsum(gaps).tolist(), start=2):
            detector.on_heartbeat(1, at)
            last = np.sort(measured[:seen][-1000:])
            # 1.5 times the smallest gap that more than 99 % of the gaps do not exceed.
            assert detector.timeout(1) == last[len(last) * 99 // 100] * 3 // 2


def test_a_fast_clock_elects_nobody_before_the_crash():
    # Heartbeats wait for the tick at 15 ms, and a timeout of 4 ticks can be over after 13.5 ms.
    keys = ["timeouts.election_ms=[20, 40]", "timeouts.heartbeat_ms=13", "timeouts.tick_ms=5"]
    keys += ["node.drift_ppm=1e5", "network.latency_ms=0", "protocol.catch_up_ms=150"]
    scenario = Scenario.preset("default", [*keys, "scenario.kind=leader-crash"])
    assert raftfast.run(scenario, 300).samples["election_ms"].min() == 0
