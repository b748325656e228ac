"""The assertions of the core hold, notice past mistakes, and reach the user as a bug of raftfast.

Only the interpreted backend and the debug build check assertions.
"""

import random

import numpy as np
import pytest

import raftfast
from raftfast import InputError, RunError, Scenario, engine as engines
from raftfast.core import constants
from raftfast.core.protocol.custom_timeouts import CustomTimeouts
from raftfast.core.protocol.timeouts import Timeouts
from raftfast.core.world.faults import Faults
from raftfast.core.world.network import Network
from raftfast.runs.engine_config import engine_config
from raftfast.runs.long_run.player import Player, episodes
from tests.support import shortcuts
from tests.support.examples import seeds
from tests.support.scenarios import SHAPES, Draft

pytestmark = pytest.mark.filterwarnings("ignore::raftfast.Notice")

EVENTS = 1500
"""The work for each random scenario. A limit on its time would not be repeatable."""
LONG_RUN_HEARTBEATS = 40
"""The most heartbeats in a timeout and a lease, because the cost of a long run grows with them."""


def prepare_and_keep_the_bound(self, index, *inputs, prepare=CustomTimeouts.prepare):
    bound = self.shortest[index]
    result = prepare(self, index, *inputs)
    self.shortest[index] = bound
    return result


def stall_for_the_whole_pause(self, server, now):
    self.clock.stall(server, self.paused_at[server], now)
    self.disks.skip_stall(server, self.paused_at[server], 1)
    self.timeouts.resume(server, now)


STEADY = {"kind": "steady", "duration": 3000}
CUT_LEADERS = {"do": "isolate", "who": "leader", "every_ms": 150, "for_ms": {"uniform": [0, 900]}}
BACKOFF = {
    "kind": "cold-start",
    "stop.on": "duration",
    "duration": 3000,
    "election_ms": [150, 170],
    "formula": "uniform_ms * (1 + lost)",
    "fast_forward_ms": 100,
    "on_rejection": "follower",
    "event": [CUT_LEADERS],
}
TWO_PAUSES = [
    {"do": "pause", "who": 0, "at_ms": 0, "for_ms": 200},
    {"do": "pause", "who": 0, "at_ms": 200, "for_ms": 70},
]
PAUSE_IN_A_WRITE = [
    {"do": "disk-stall", "who": "leader", "at_ms": 100, "for_ms": 700},
    {"do": "pause", "who": "leader", "at_ms": 200, "for_ms": 550},
]
# A preset and its keys, the method that had the mistake, and the message of the assertion.
PAST_MISTAKES = {
    "a formula's bound from an earlier trial": (
        ("paper", BACKOFF),
        (CustomTimeouts, "prepare", prepare_and_keep_the_bound),
        "a deferred timeout is shorter than its lower bound",
    ),
    "a timer that fires during a pause": (
        ("etcd", STEADY | {"nodes": 1, "event": TWO_PAUSES}),
        (Timeouts, "resume", lambda *_: None),
        "a timer fires before its server resumes",
    ),
    "a pause that ends a write's stall": (
        ("etcd", STEADY | {"writes_per_s": 200, "event": PAUSE_IN_A_WRITE}),
        (Faults, "resume_ticks", stall_for_the_whole_pause),
        "a stall shortens an earlier one",
    ),
}


@pytest.mark.parametrize("name", PAST_MISTAKES)
def test_an_assertion_notices_a_past_mistake(name, monkeypatch):
    (preset, keys), mistake, message = PAST_MISTAKES[name]
    scenario = Scenario.of(preset, **keys)
    raftfast.run(scenario, 20, engine="python")
    monkeypatch.setattr(*mistake)
    with pytest.raises(RunError, match=message):
        raftfast.run(scenario, 20, engine="python")


@pytest.fixture
def _stale_send_time(monkeypatch):
    """Send the messages that waited for a write at the time of the last handler."""

    def send_early(self, packet, term, now, send=Network.send_waiting):
        send(self, packet, term, self.raft.now)

    monkeypatch.setattr(Network, "send_waiting", send_early)


BUG = r"an assertion in run_loop failed at \d+\.\d+ ms \(simulated time went backwards .*a bug in"
SLOW_DISKS = {"node.persist_ms": 20, "network.ordered": True}


@pytest.mark.usefixtures("_stale_send_time")
def test_a_failed_assertion_names_the_trial_and_the_time():
    config = engine_config(Scenario.from_dict(SLOW_DISKS))
    with pytest.raises(RunError, match=f"^trial 7: {BUG}"):
        shortcuts.results(shortcuts.worker_with("none", config, "python"), 1, 7, 3)


@pytest.mark.parametrize("shortcut", ["first term", "none"])
def test_a_failed_assertion_names_a_later_trial_of_a_chunk(shortcut):
    """With lanes, trial 8 is the first of these trials that the event loop replays."""
    worker = shortcuts.worker_with(shortcut, engine_config(Scenario.of("etcd")), "python")

    def start_trial(seed, trial, start=worker.ensemble.start_trial):
        assert trial != 8
        start(seed, trial)

    worker.ensemble.start_trial = start_trial
    with pytest.raises(RunError, match=r"^trial 8: an assertion in start_trial "):
        worker.run(1, 5, 6)


@pytest.mark.usefixtures("_stale_send_time")
def test_a_failed_assertion_in_a_long_run_names_the_trial(monkeypatch):
    monkeypatch.setattr(engines, "name", lambda: "python")
    with pytest.raises(RunError, match=f"^trial 3: {BUG}"):
        Player(Scenario.from_dict(SLOW_DISKS)).play(1, 3, episodes(constants.FAULT_CRASH, [0]))


@pytest.mark.slow
@pytest.mark.parametrize("capacity", ["queue", "terms"])
def test_no_assertion_fails_in_a_trial_that_exceeds_a_capacity(capacity):
    scenario = Scenario.of("paper", **BACKOFF | {"duration": 30_000, "persist_ms": 5})
    small = shortcuts.worker_with("none", engine_config(scenario), "python")
    large = shortcuts.worker_with("none", engine_config(scenario), "python")
    setattr(small, capacity, 2)
    small.build()
    assert shortcuts.results(small, 1, 0, 1) == shortcuts.results(large, 1, 0, 1)
    assert getattr(small, capacity) > 2


def simulated_events(scenario):
    """Return how many events of the first trial the event loop handles one by one."""
    worker = shortcuts.worker_with("event loop", engine_config(scenario), "compiled")
    events = worker.run(scenario.seed, 0, 1)[1]
    return events - worker.ensemble.heartbeat_skipping.events


@pytest.mark.slow
@pytest.mark.parametrize("shape", SHAPES)
def test_the_assertions_hold_in_random_scenarios(shape, both):
    tried = 0
    for seed in seeds(40):
        scenario = Draft(f"assertions {seed} {shape}", shape).scenario
        trials = EVENTS // (simulated_events(scenario) + 50)
        worker = shortcuts.worker_with("event loop", engine_config(scenario), "python")
        if seed % 4 == 0:
            # A trial that exceeds a capacity goes on for a while before the worker repeats it.
            worker.queue = worker.terms = 4
            worker.build()
        try:
            worker.run(scenario.seed, 0, trials)
        except RunError as error:
            error.add_note(scenario.to_short_toml())
            raise
        tried += trials > 0
    assert tried >= len(seeds(40)) // 2


def random_episodes(rng, player, scenario):
    """Return a fault of each kind that the cluster can have, in a random order."""
    kinds = [constants.FAULT_CRASH, constants.FAULT_PAUSE, constants.FAULT_ISOLATE]
    if scenario.scenario.writes_per_s:
        kinds.append(constants.FAULT_DISK_STALL)
    if scenario.network.ordered and scenario.cluster.nodes > 1:
        kinds += [constants.HELD_REQUESTS, constants.HELD_RESPONSES]
    if not scenario.node.process_ms.is_nothing:
        kinds.append(constants.SLOW_STEP)
    rng.shuffle(kinds)
    lengths_ns = [rng.randrange(2 * player.timeout_ns) for _ in kinds]
    planned = episodes(kinds, np.zeros(len(kinds)), lengths_ns)
    planned[:, constants.EPISODE_LINKS] = scenario.cluster.nodes - 1
    return planned


@pytest.mark.slow
def test_the_assertions_hold_in_random_long_runs(both):
    tried = 0
    for seed in seeds(24):
        scenario = Draft(f"assertions {seed}", "election").scenario
        try:
            compiled = Player(scenario, LONG_RUN_HEARTBEATS)
        except InputError, RunError:  # The cluster cannot start with a leader, or is too slow.
            continue
        planned = random_episodes(random.Random(seed), compiled, scenario)
        expected, played = compiled.play(scenario.seed, 0, planned)
        if played < len(planned) or expected[:, constants.EPISODE_CAMPAIGNS].sum() > 100:
            continue  # Without a stable leader, the run would take long.
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(engines, "name", lambda: "python")
            found, _ = Player(scenario).play(scenario.seed, 0, planned)
        assert found.tolist() == expected.tolist(), scenario.to_short_toml()
        tried += 1
    assert tried >= len(seeds(24)) // 4


@pytest.mark.slow
@pytest.mark.parametrize("name", ["etcd", "consul"])
def test_passing_slow_writes_changes_no_long_run(name, monkeypatch):
    disk = {"p50": 5, "p99": 50, "max": 700}
    scenario = Scenario.of(name, persist_ms=disk, writes_per_s=20, latency={"p50": 2, "p99": 20})
    skipping = Player(scenario, keeps_writes=True)
    monkeypatch.setenv("RAFTFAST_EVERY_EVENT", "1")
    simulating = Player(scenario, keeps_writes=True)
    for seed in seeds(20):
        planned = random_episodes(random.Random(seed), skipping, scenario)
        found, _ = skipping.play(seed, 0, planned)
        expected, _ = simulating.play(seed, 0, planned)
        assert found.tolist() == expected.tolist()
    assert skipping.events == simulating.events
    assert skipping._simulators[0].driver.events < simulating._simulators[0].driver.events
