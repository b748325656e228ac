"""Random scenarios that reach the edges of the shortcuts. Some of the scenarios are invalid."""

import itertools
import random
from pathlib import Path
from typing import get_args

from raftfast import Scenario
from raftfast.scenarios import preset
from raftfast.scenarios.schema import Quirk
from raftfast.scenarios.values.timer_policies import ALWAYS_REDRAW, TIMER_EVENTS

QUIRKS = get_args(Quirk)
STOP_RULES = ["leader", "leader", "followed", "committed"]
STRATEGIES = [
    "fixed",
    "exponential-backoff",
    "linear-backoff",
    "quick-retry",
    "adaptive",
    "slots",
    "by-log",
    "escape",
    "escape",
    "phi-accrual",
    "low_ms + 20*server + 25*lost + 5*u",
    "low_ms + (high_ms - low_ms) * u**2",
    "low_ms",
    "high_ms - (high_ms - low_ms) * u",
    "uniform_ms / 2",
    "uniform_ms * 2",
    "low_ms * (0.2 + u)",
    "uniform_ms / min(1 + 5 * lost, 8)",
    "low_ms + 10 * (u * 5 // 1)",
    "low_ms * (1 + 4 * u * (u - 0.9))",
    "uniform_ms + term % 3 * 7 + abs(now_ms) / 50",
    "max(uniform_ms - now_ms / 9, low_ms / 4)",
    "uniform_ms / min(term, 3) if term else 200",
    "low_ms / 2 + previous_ms / 3 + campaign_ms / 4 + 9 * u",
    "max(low_ms, uniform_ms - 30) if lost < 2 or server == 1 else low_ms + sqrt(u) * 40",
    "low_ms - log(1 - u) * 20 + exp(lost / 4) + gap_ms / nodes",
    "low_ms + (1 / lost if lost else 5 * u)",
    "low_ms / 9 if u < 0.01 else uniform_ms",
    # These return an invalid timeout now and then.
    "uniform_ms / (9 - lost)",
    "uniform_ms * (u > 0.00002)",
    "low_ms + sqrt(u - 0.00002)",
]


def distribution(rng: random.Random, scale_ms: float) -> object:
    """A distribution of times. Distributions with few values make events coincide."""
    return rng.choice(
        [
            0.0,
            scale_ms,
            scale_ms,
            {"uniform": [0, scale_ms]},
            {"uniform": [scale_ms / 5, scale_ms]},
            {"uniform": [0, 3e-6]},
            {"uniform": [scale_ms, scale_ms + 3e-6]},
            {"lognormal": [scale_ms, rng.choice([0.1, 0.5, 1.5, 4])]},
            {"lognormal": [scale_ms, 0.5]},
            {"exponential": scale_ms},
            {"normal": [scale_ms, scale_ms / 2]},
            {"mixture": [[0.5, scale_ms], [0.3, 2 * scale_ms], [0.2, 0]]},
            {"mixture": [[0.4, scale_ms], [0.3, 2 * scale_ms], [0.3, 3 * scale_ms]]},
        ]
    )


def _drawn(rng: random.Random, name: str, keys: dict) -> dict:
    """The tables of a scenario. `keys` holds the chance that each key is set, and its value."""
    drawn = {"preset": name}
    for key, (chance, value) in keys.items():
        if rng.random() < chance:
            table, _, name = key.partition(".")
            drawn.setdefault(table, {})[name] = value
    return drawn


def _unsupported(rng: random.Random, nodes: int) -> dict:
    """One key that some shortcut does not support, in the form that `_drawn` takes."""
    choice, server = rng.choice, rng.randrange(nodes)
    keys = {
        "cluster.log": choice(["distinct", [rng.randrange(2) for _ in range(nodes)]]),
        "cluster.terms": [rng.randrange(1, 4) for _ in range(nodes)],
        "cluster.witnesses": [server],
        "cluster.learners": [server],
        "cluster.quorum": choice([1, max(1, nodes // 2)]),
        "network.duplicate": 0.2,
        "network.link": [{"from": 0, "to": 1, "duplicate": 0.3}],
        "network.ordered": True,
        "network.idle_timeout_ms": choice([30, 200]),
        "node.drift_ppm": choice([500, 30_000]),
        "node.process_ms": choice([1, {"exponential": 2}]),
        "node.candidacy": choice(["timer-first", "overlapped"]),
        "protocol.wait_for": choice(["all", "higher"]),
        "protocol.priority": choice(["tie-break", "decay", "escape"]),
        "protocol.quirks": ["persist-pre-vote"],
        "scenario.writes_per_s": 50,
        "timeouts.timer": "redraw-each-tick",
        "timeouts.detector": choice(["ewma", "phi", "dynatune", "dynatune"]),
        "timeouts.poll_ms": choice([9, [5, 40]]),
        "timeouts.fast_forward_ms": 100,
        "timeouts.start_factor": 2.5,
        "timeouts.backoff": "kafka-2024",
    }
    key = choice([*keys])
    if rng.random() < 0.1:
        events = rng.sample(
            [x for x in TIMER_EVENTS if x not in ALWAYS_REDRAW], rng.randrange(4, 9)
        )
        restarts = rng.randrange(len(events))
        return {
            "timeouts.restart_on": (0.8, events[:restarts]),
            "timeouts.redraw_on": (0.8, events[restarts:]),
            "timeouts.scale": (0.3, choice([0.7, 1.05, 3])),
        }
    if rng.random() > 0.25:
        return {}
    return {key: (1, keys[key]), "timeouts.polled_by": (0.5 * (key == "timeouts.poll_ms"), "loop")}


def election(rng: random.Random) -> dict:
    """The tables of a scenario whose trials end with the first leader."""
    choice = rng.choice
    nodes = choice([2, 3, 3, 4, 5, 5, 5, 6, 7, 9, choice([10, 17, 63, 64])])
    scale_ms = choice([1, 1, 5, 10, 20, 60, 300])
    links = [
        {
            "from": 0,
            "to": [*range(1, min(nodes, 3))],
            "latency_ms": distribution(rng, scale_ms),
            "one_way": choice([True, False]),
        },
        {
            "from": 1,
            "to": nodes - 1,
            "latency_ms": distribution(rng, 2 * scale_ms),
            "loss": choice([0.0, 0.0, 0.2, 1.0]),
        },
    ]
    matrix = [
        {"from": i, "to": j, "latency_ms": scale_ms * choice([0.5, 1, 2, 3])}
        for i, j in itertools.combinations(range(nodes), 2)
    ]
    ranges = [[150, 155], [150, 300], [500, 1000], [200, 3000], [3000, 9000], [200, 200.00001]]
    ranges += [[150, 165], [1000, 1100], [1000, 1300]]
    server_timeouts = {
        "id": rng.randrange(nodes),
        choice(["election_ms", "candidate_ms"]): choice(ranges),
    }
    keys = {
        "cluster.nodes": (1, nodes),
        "cluster.quorum": (0.1, choice([nodes, nodes - 1, nodes // 2 + 1])),
        "cluster.down": (0.15, [rng.randrange(nodes)]),
        "cluster.learners": (0.15, rng.sample(range(nodes), choice([1, 2]))),
        "cluster.leader": (0.08, rng.randrange(nodes)),
        "scenario.kind": (1, choice(["cold-start", "leader-crash"])),
        "scenario.crash_phase": (0.2, "synchronised"),
        "network.latency_ms": (0.9, distribution(rng, scale_ms)),
        "network.loss": (0.35, choice([0.01, 0.1, 0.3])),
        "network.transport": (0.5, choice(["tcp", "datagram"])),
        "network.link": (0.25, choice([links, matrix])),
        "node.persist_ms": (0.25, distribution(rng, choice([1, 4, scale_ms]))),
        "node.writes_block": (0.3, choice(["everything", "sending", "nothing"])),
        "protocol.pre_vote": (0.5, choice(["off", "on", "log", "heartbeat-dead", "dry-run"])),
        "protocol.sticky": (0.3, choice(["off", "min", "max", "until-own-timer", 100])),
        "protocol.refusals": (0.3, choice(["explicit", "silent"])),
        "protocol.on_rejection": (0.3, choice(["wait", "follower"])),
        "protocol.step_down_timer": (0.3, choice(["keep", "redraw"])),
        "protocol.redraw_on_precandidate": (0.2, choice([True, False])),
        "protocol.quirks": (0.2, rng.sample(QUIRKS, choice([1, 2]))),
        "protocol.repoll_ms": (0.1, choice([10, 40, 500])),
        "protocol.outdated_wait_ms": (0.05, 300),
        "protocol.check_quorum": (0.15, choice([True, "periodic"])),
        "protocol.check_quorum_ms": (0.15, choice([5, 60, 110])),
        "timeouts.heartbeat_ms": (0.15, choice([2, 10, 20])),
        "protocol.catch_up_ms": (0.05, 2000),
        "timeouts.timer": (
            0.4,
            choice(["redraw", "keep", "poll", "poll-own-draw", "fixed", "boot", "jitter"]),
        ),
        "timeouts.tick_ms": (0.25, choice([0, 1, 10, 50])),
        "timeouts.tick_phase": (0.15, "aligned"),
        "timeouts.election_ms": (0.5, choice(ranges)),
        "timeouts.server": (0.1, [server_timeouts]),
        "timeouts.strategy": (0.5, choice(STRATEGIES)),
        "timeouts.candidate_ms": (0.15, choice([[20, 40], [150, 300], [100, 2000]])),
        "timeouts.backoff": (0.1, choice(["rejections", "failures", "lost-elections"])),
        "timeouts.first_ms": (0.05, [10, 20]),
        "stop.limit_ms": (1, choice([170, 300, 1200, *[5000, 20_000] * 6])),
        "stop.on": (1, choice(STOP_RULES)),
        "clients.lease": (0.2, choice(["kubernetes", "patroni", "pd", "cockroachdb"])),
    }
    if rng.random() < 0.25:
        # All times are multiples of the tick, so that every kind of event coincides with others.
        steps = [[0.25, 10 * step] for step in rng.sample(range(6), 4)]
        keys |= {
            "timeouts.tick_ms": (1, 10),
            "timeouts.tick_phase": (1, "aligned"),
            "timeouts.election_ms": (1, choice([[300, 600], [500, 650], [300, 340]])),
            "network.latency_ms": (1, {"mixture": steps}),
            "node.persist_ms": (0.3, {"mixture": [[0.5, 10], [0.3, 20], [0.2, 0]]}),
        }
    name = choice([choice(preset.names()), "default", "etcd-3.5", "consul", "paper", "kafka"])
    return _with_repeated_faults(rng, _drawn(rng, name, keys | _unsupported(rng, nodes)))


def _with_repeated_faults(rng: random.Random, tables: dict) -> dict:
    """Sometimes add faults that begin during a few of the elections, or during none."""
    if rng.random() < 0.2:
        kinds = ["crash", "pause", "isolate", "disk-stall", "block", "slow", "transfer"]
        duration_ms = rng.choice([10_000, 300_000, 1e9])
        events = [_event(rng, do, duration_ms, 50, 300) for do in rng.sample(kinds, 2)]
        tables.setdefault("scenario", {}).setdefault("event", events[: rng.choice([1, 2])])
    return tables


def close_election(rng: random.Random, name: str | None = None, quirk: str | None = None) -> dict:
    """The tables of any preset's election, with latencies and writes scaled to its timeout.

    The times of `election` are too short for a slow preset's candidates to compete, and its options
    are too sparse for a quirk to meet the three or four options with which it interacts.
    """
    choice = rng.choice
    name = name or choice(preset.names())
    preset_scenario = Scenario.preset(name)
    low_ms, high_ms = preset_scenario.timeouts.election_ms
    scale_ms = low_ms / choice([500, 100, 50, 20, 10])
    quirks = {
        *preset_scenario.protocol.quirks,
        quirk or choice(QUIRKS),
        *rng.sample(QUIRKS, choice([0, 2])),
    }
    keys = {
        "cluster.nodes": (0.8, choice([3, 4, 5, 6, 7, 9])),
        "cluster.learners": (0.2, rng.sample(range(4), choice([1, 2]))),
        "scenario.kind": (1, choice(["cold-start", "leader-crash"])),
        "network.latency_ms": (1, choice([scale_ms, distribution(rng, scale_ms)])),
        "network.loss": (0.35, choice([0.02, 0.1])),
        "network.transport": (0.3, choice(["tcp", "datagram"])),
        "node.persist_ms": (0.5, distribution(rng, scale_ms * choice([0.5, 1, 2]))),
        "node.writes_block": (0.4, choice(["everything", "sending", "nothing"])),
        "protocol.pre_vote": (0.7, choice(["off", choice(["on", "log", "heartbeat-dead"])])),
        "protocol.sticky": (0.3, choice(["off", "min", "max", "until-own-timer"])),
        "protocol.refusals": (0.6, choice(["explicit", "silent"])),
        "protocol.on_rejection": (0.3, choice(["wait", "follower"])),
        "protocol.quirks": (1, sorted(quirks)),
        "timeouts.tick_ms": (0.3, preset_scenario.timeouts.heartbeat_ms),
        "timeouts.strategy": (0.2, choice(["uniform_ms / 2", "low_ms * (0.8 + u)", "slots"])),
        "stop.limit_ms": (1, high_ms * choice([1, 5, 5, 5])),
        "stop.on": (1, choice(STOP_RULES)),
    }
    return _with_repeated_faults(rng, _drawn(rng, name, keys))


def unequal_election(rng: random.Random) -> dict:
    """The tables of an election with priorities, a server's own range, or clients that write."""
    choice = rng.choice
    tables = choice([election, close_election, lossy_election])(rng)
    nodes = tables.setdefault("cluster", {}).setdefault("nodes", 5)
    timeouts = tables.setdefault("timeouts", {})
    protocol = tables.setdefault("protocol", {})
    protocol["priority"] = choice(["none", "decay", "decay", "escape"])
    if rng.random() < 0.5:
        protocol["priorities"] = [choice([1, 3, 4, 4, 5]) for _ in range(nodes)]
    if rng.random() < 0.5:
        usual_ms = Scenario.preset(tables["preset"]).timeouts.election_ms
        factor = choice([0.5, 0.8, 1.2, 2])
        own_ms = [end_ms * factor for end_ms in timeouts.get("election_ms", usual_ms)]
        timeouts["server"] = [{"id": rng.randrange(nodes), "election_ms": own_ms}]
    if rng.random() < 0.3:
        tables["scenario"]["writes_per_s"] = choice([1e-9, 3, 20, 1e6])
    return tables


def lossy_election(rng: random.Random) -> dict:
    """The tables of an election over TCP, in which retransmissions overlap other campaigns."""
    choice = rng.choice
    tables = choice([election, close_election])(rng)
    tables["stop"] |= {"on": "leader", "limit_ms": choice([1500, 20_000, 20_000])}
    tables["cluster"] = {"nodes": choice([3, 4, 5, 5, 7, 9])}
    tables.pop("node", None)
    network = tables.setdefault("network", {})
    network |= {"transport": "tcp", "loss": choice([0.01, 0.05, 0.1, 0.3])}
    if rng.random() < 0.2:
        network["connection_timeout_ms"] = choice([100, 250, 440, 600])
    if rng.random() < 0.5:
        tables.setdefault("timeouts", {})["election_ms"] = choice([[500, 1000], [1000, 1300]])
        # A retransmission waits for 213 ms and a round trip, so these times can all coincide.
        ties = {"mixture": [[0.5, 71], [0.25, 35.5], [0.25, 106.5]]}
        network["latency_ms"] = choice([71, ties, {"uniform": [40, 60]}, {"uniform": [1, 5]}])
    if rng.random() < 0.6:  # Let the timeouts outlast a retransmission that the quorum needs.
        tables["preset"] = choice(["default", "etcd-3.5", "consul", "tikv", "mongodb"])
        tables["timeouts"] = {"election_ms": choice([[1000, 2000], [3000, 4000], [2000, 9000]])}
        tables["stop"]["limit_ms"] = 20_000
        network["loss"] = choice([0.05, 0.1, 0.15])
    return tables


def measured_distribution(rng: random.Random, scale_ms: float, depth: int = 0) -> object:
    """Percentiles, samples or a mixture, as users describe a disk or a network."""
    high_ms = scale_ms * rng.choice([1, 1.5, 3, 10])
    percentiles = {"p50": scale_ms, "p99": high_ms}
    tables = [
        percentiles,
        percentiles | {"max": high_ms * rng.choice([1, 2, 14, 1000])},
        percentiles | {"p99.9": 3 * high_ms},
        {"normal": [scale_ms * rng.choice([-1, 1, 5]), scale_ms]},
        {"samples": str(SPIKY_SAMPLES)},
    ]
    if depth < 2:
        weights = [1, *rng.choices([0, 1e-5, 1, 2, rng.random()], k=rng.randrange(6))]
        rng.shuffle(weights)
        parts = [distribution(rng, scale_ms) for _ in range(3)]
        parts += [{"uniform": [scale_ms, 3000]}, measured_distribution(rng, scale_ms, depth + 1)]
        mixture = [[weight / sum(weights), rng.choice(parts)] for weight in weights]
        tables += 2 * [{"mixture": mixture}]
    return rng.choice(tables) | {"plus": rng.choice([0, 0, scale_ms / 3])}


def measured_election(rng: random.Random) -> dict:
    """The tables of an election whose links and disks each have a `measured_distribution`."""
    tables = rng.choice([close_election, lossy_election])(rng)
    network = tables.setdefault("network", {})
    network["latency_ms"] = measured_distribution(rng, rng.choice([0.3, 2, 20]))
    if rng.random() < 0.5:
        network["link"] = [
            {"from": 0, "to": 1, "latency_ms": distribution(rng, 10)},
            {"from": 2, "to": [0, 1], "latency_ms": measured_distribution(rng, 10)},
        ]
    if rng.random() < 0.6:
        tables["node"] = {"persist_ms": measured_distribution(rng, rng.choice([1, 5]))}
        tables["scenario"]["writes_per_s"] = rng.choice([0, 20, 1000])
    return tables


def running_cluster(rng: random.Random, name: str | None = None, quirk: str | None = None) -> dict:
    """The tables of a long-running cluster, with loss and a few events of every kind."""
    choice = rng.choice
    usual = ["etcd-3.5", "consul", "hashicorp-raft", "paper", "default", "mongodb", "ratis"]
    name = name or choice([choice(preset.names()), choice(usual), choice(usual)])
    timeouts = Scenario.preset(name).timeouts
    beat_ms, (low_ms, high_ms), keys = timeouts.heartbeat_ms, timeouts.election_ms, {}
    if name in usual[1:] and rng.random() < 0.7:
        # Round numbers make timers, heartbeats and retransmissions coincide.
        beat_ms = choice([10, 30, 50, 70, 71, 100, 104, 106, 107, 200, 210, 213])
        low_ms = beat_ms * choice([1.5, 2, 2, 3, 4, 6]) + choice([0, 0, 0, 1, -1, 4])
        high_ms = low_ms + choice([0, 0.001, 3, beat_ms, low_ms])
        keys["timeouts.heartbeat_ms"] = 1, beat_ms
        keys["timeouts.election_ms"] = 1, [low_ms, high_ms]
    latencies = [
        0,
        1,
        5,
        beat_ms / 10,
        beat_ms / 2.01,
        beat_ms * choice([0.5, 0.8, 1, 2]),
        {"uniform": [1, 5]},
        {"uniform": [0, round(beat_ms * rng.random(), 1)]},
        {"uniform": [beat_ms / 5, beat_ms / 4]},
        {"lognormal": [beat_ms / 200, 0.4]},
        {"lognormal": [beat_ms / 10, choice([0.2, 0.7])]},
        {"exponential": beat_ms / 100},
        {"mixture": [[0.7, 1], [0.3, beat_ms * choice([0.4, 1.5, 2.5])]]},
    ]
    losses = [0.001, 0.01, 0.01, 0.03, 0.1, 0.25]
    nodes = choice([2, 3, 3, 3, 4, 5, 7])
    duration_ms = round(beat_ms * choice([20, 40, 100, 300, 1000]) * rng.uniform(0.5, 1))
    link = {"from": 0, "to": 1, "latency_ms": choice(latencies), "one_way": choice([True, False])}
    has_disk = rng.random() < 0.25
    faults = ["crash", "pause", "isolate", "partition", "slow", "block", "transfer"]
    faults += ["disk-stall"] * has_disk
    events = [
        _event(rng, choice(faults), duration_ms, beat_ms, high_ms)
        for _ in range(choice([0, 1, 1, 2, 3]))
    ]
    if rng.random() < 0.6:  # A last crash turns the followers' hidden timers into measured times.
        at_ms = round(duration_ms * rng.uniform(0.5, 0.9))
        events.append({"do": "crash", "who": "leader", "at_ms": at_ms})
    keys |= {
        "cluster.nodes": (1, nodes),
        "cluster.down": (0.05, [rng.randrange(nodes)]),
        "network.latency_ms": (1, choice(latencies)),
        "network.loss": (0.6, choice(losses)),
        "network.transport": (0.5, choice(["tcp", "datagram"])),
        "network.ordered": (0.15, True),
        "network.link": (0.2, [{**link, "loss": choice([0, choice(losses), 1])}]),
        "node.drift_ppm": (0.15, choice([500, 30_000])),
        "node.persist_ms": (has_disk, {"lognormal": [beat_ms / choice([25, 5]), 1]}),
        "node.writes_block": (0.2, choice(["everything", "sending", "nothing"])),
        "protocol.check_quorum": (0.25, choice([True, "periodic"])),
        "protocol.check_quorum_ms": (0.25, beat_ms * choice([1, 2, 2.5, 3, 4])),
        "protocol.pre_vote": (0.15, choice(["off", "on", "log"])),
        "protocol.quirks": (0.2, rng.sample(QUIRKS, 3)),
        "timeouts.timer": (0.2, choice(["redraw", "keep", "poll", "poll-own-draw", "jitter"])),
        "timeouts.tick_ms": (0.1, beat_ms / choice([1, 2])),
        "timeouts.first_ms": (0.05, [low_ms / 4, low_ms / 2]),
        "timeouts.candidate_ms": (0.1, [low_ms / 4, low_ms]),
        "timeouts.strategy": (0.4, choice(STRATEGIES)),
        "scenario.kind": (1, choice(["steady", "steady", "steady", "leader-crash", "cold-start"])),
        "scenario.writes_per_s": (has_disk, choice([2, 50]) * 100 / beat_ms),
        "scenario.event": (1, events),
        "stop.on": (1, "duration"),
        "stop.duration_ms": (1, duration_ms),
        "stop.limit_ms": (1, duration_ms),
    }
    if quirk:
        keys["protocol.quirks"] = 1, sorted({quirk, *Scenario.preset(name).protocol.quirks})
    return _drawn(rng, name, keys | _unsupported(rng, nodes))


def cut_cluster(rng: random.Random) -> dict:
    """The tables of a running cluster with long cuts, during which most servers are healthy."""
    choice, tables = rng.choice, running_cluster(rng)
    nodes = tables["cluster"]["nodes"] = choice([max(3, tables["cluster"]["nodes"]), 5])
    network, duration_ms = tables["network"], tables["stop"]["duration_ms"]
    if rng.random() < 0.7:
        network |= {"loss": 0, "latency_ms": choice([0, 1, {"uniform": [0, 4]}])}
    if rng.random() < 0.5:
        network["connection_timeout_ms"] = choice([250, 1000, 5000, 6000, 300_000])
    if rng.random() < 0.15:
        tables.setdefault("timeouts", {})["tick_phase"] = "aligned"
    if rng.random() < 0.3:
        tables["scenario"]["writes_per_s"] = choice([1, 50])
    events = tables["scenario"]["event"]
    del events[: choice([0, -1])]
    for _ in range(choice([1, 1, 2, 3])):
        first, *others = rng.sample(range(nodes), rng.randint(2, nodes))
        cut = choice(
            [
                {"do": "isolate", "who": choice(["leader", "random", first])},
                {"do": "partition", "groups": [others]},
                {"do": "block", "from": others, "to": first, "one_way": choice([True, False])},
            ]
        )
        length_ms = choice([duration_ms // 20, duration_ms // 4, {"uniform": [0, duration_ms]}])
        events.append({**cut, "at_ms": choice([0, [0, duration_ms // 2]]), "for_ms": length_ms})
    return tables


def distant_cluster(rng: random.Random) -> dict:
    """The tables of a running cluster with long round trips or pauses, under loss and writes."""
    choice = rng.choice
    tables = choice([running_cluster, running_cluster, running_cluster, cut_cluster])(rng)
    network, timeouts = tables["network"], tables.get("timeouts", {})
    beat_ms = timeouts.get("heartbeat_ms", Scenario.preset(tables["preset"]).timeouts.heartbeat_ms)
    network["loss"] = choice([0, 0, 0, 0.01, 0.01, 0.05, 0.15])
    if rng.random() < 0.8:
        high = beat_ms * choice([0.4, 0.5, 0.8, 1, 1.5, 2, 3])
        network["latency_ms"] = choice(
            [
                high,
                {"uniform": [0, high]},
                {"uniform": [high * choice([0.5, 0.75, 0.9]), high]},
                {"mixture": [[0.5, high], [0.5, choice([0, high / 2])]]},
            ]
        )
        if "election_ms" in timeouts:  # Otherwise, few of these clusters would skip heartbeats.
            longer_ms = high * choice([1, 2, 4])
            timeouts["election_ms"] = [x + longer_ms for x in timeouts["election_ms"]]
    if rng.random() < 0.6:
        part_ms = tables["stop"]["duration_ms"] / choice([2, 5])
        pause = {"do": "pause", "who": choice(["leader", "random"]), "every_ms": part_ms}
        tables["scenario"]["event"].append({**pause, "for_ms": {"uniform": [0, part_ms]}})
    if rng.random() < 0.3:
        tables["scenario"]["writes_per_s"] = choice([1, 50])
    return tables


def troubled_cluster(rng: random.Random) -> dict:
    """The tables of a cluster with leases, in which one server is flaky or partly cut off."""
    choice = rng.choice
    usual = ["etcd-3.5", "etcd-3.5", "etcd-3.4", "paper", "default", "consul", "jraft"]
    name = choice([*usual, choice(preset.names())])
    tables = running_cluster(rng, name)
    nodes = tables["cluster"]["nodes"] = choice([max(3, tables["cluster"]["nodes"]), 5])
    network, events = tables["network"], tables["scenario"]["event"]
    timeouts, protocol = tables.setdefault("timeouts", {}), tables.setdefault("protocol", {})
    beat_ms = timeouts.get("heartbeat_ms", Scenario.preset(name).timeouts.heartbeat_ms)
    duration_ms = tables["stop"]["duration_ms"]
    if rng.random() < 0.85:  # Remove what usually rules these shortcuts out.
        for key in ("strategy", "tick_phase", "detector", *["timer"] * choice([0, 1, 1])):
            timeouts.pop(key, None)
        high_ms = beat_ms * choice([0, 0.05, 0.05, 0.3, 0.5, 1, 1.5])
        network["latency_ms"] = choice([high_ms, {"uniform": [choice([0, high_ms / 2]), high_ms]}])
        network["loss"] = 0
        protocol["pre_vote"] = choice(["on", "on", "on", "heartbeat-dead", "log", "off"])
        lease_ms = beat_ms * choice([1, 1.5, 2, 3])
        protocol["sticky"] = choice(["off", "min", "min", "until-own-timer", lease_ms])
        protocol["refusals"] = choice(["silent", "explicit"])
    if rng.random() < 0.15:
        stable = {"on": "stable", "stable_ms": duration_ms // 2}
        tables["stop"] = {**choice([stable, {"on": "followed"}]), "limit_ms": duration_ms}
    del events[: choice([0, -1, len(events)])]
    one, *others = rng.sample(range(nodes), nodes)
    some = others[: choice([1, 2, nodes])]
    if rng.random() < 0.5:
        loss = choice([0.1, 0.5, 0.5, 0.8, 1])
        network["link"] = [{"from": one, "to": some, "loss": loss, "one_way": rng.random() < 0.2}]
    if "link" not in network or rng.random() < 0.2:
        cut = {"do": "block", "from": some, "to": one, "one_way": choice([True, False])}
        length_ms = {"uniform": [0, duration_ms]}
        events.append({**cut, "at_ms": [0, duration_ms // 4], "for_ms": length_ms})
    if rng.random() < 0.6:
        fault = {"do": choice(["crash", "pause"]), "who": "leader", "for_ms": duration_ms // 8}
        events.append({**fault, "at_ms": [duration_ms // 2, duration_ms]})
    return tables


def cluster_with_idle_timeout(rng: random.Random) -> dict:
    """The tables of a running cluster whose idle connections close, with servers that are down."""
    choice = rng.choice
    tables = choice([any_cluster, lambda rng: running_cluster(rng, "pysyncobj")])(rng)
    network, timeouts = tables["network"], tables.get("timeouts", {})
    beat_ms = timeouts.get("heartbeat_ms", Scenario.preset(tables["preset"]).timeouts.heartbeat_ms)
    network["idle_timeout_ms"] = beat_ms * choice([0.9, 1, 1.1, 1.5, 2, 2.5, 3, 7, 35])
    if rng.random() < 0.7:
        network["loss"] = 0
    if rng.random() < 0.7:
        part_ms = tables["stop"]["duration_ms"] / choice([2, 5])
        crash = {"do": "crash", "who": choice(["leader", "random"]), "every_ms": part_ms}
        tables["scenario"]["event"].append({**crash, "for_ms": {"uniform": [0, part_ms]}})
    return tables


def cluster_with_random_polls(rng: random.Random) -> dict:
    """The tables of a running cluster whose heartbeats are sometimes too far apart."""
    choice = rng.choice
    tables = choice([any_cluster, lambda rng: running_cluster(rng, "braft")])(rng)
    timeouts = tables.setdefault("timeouts", {})
    usual = Scenario.preset(tables["preset"]).timeouts
    low_ms = timeouts.get("election_ms", usual.election_ms)[0]
    longest_ms = low_ms * choice([0.1, 0.5, 0.9, 1, 1.1])
    timeouts["poll_ms"] = [longest_ms * choice([0.05, 0.5, 0.9]), longest_ms]
    timeouts["tick_ms"] = 0
    if rng.random() < 0.2:
        timeouts["polled_by"] = "loop"
        timeouts["poll_step_ms"] = choice([0, longest_ms / 20])
    if rng.random() < 0.7:
        tables["network"]["loss"] = 0
        timeouts["timer"] = choice(["redraw", "keep", "fixed", "poll", "poll-own-draw"])
    return tables


def cluster_with_processing(rng: random.Random) -> dict:
    """The tables of a running cluster whose servers take time to process messages and timers."""
    choice = rng.choice
    usual = ["figure16", "etcd-3.5", "paper", "tikv", "kafka"]
    tables = choice([any_cluster, lambda rng: running_cluster(rng, choice(usual))])(rng)
    timeouts = tables.setdefault("timeouts", {})
    beat_ms = timeouts.get("heartbeat_ms", Scenario.preset(tables["preset"]).timeouts.heartbeat_ms)
    process_ms = beat_ms * choice([0.0005, 0.005, 0.03, 0.1, 0.2])
    constant_or_random = choice([process_ms, distribution(rng, process_ms)])
    tables.setdefault("node", {})["process_ms"] = constant_or_random
    if rng.random() < 0.7:  # Remove what usually rules this shortcut out.
        high_ms = beat_ms * choice([0, 0.02, 0.1, 0.3])
        tables["network"]["latency_ms"] = choice([high_ms, {"uniform": [0, high_ms]}])
        tables["network"]["loss"] = 0
        timeouts["timer"] = choice(["redraw", "keep", "poll", "poll-own-draw"])
    return tables


def cluster_with_stalled_disks(rng: random.Random) -> dict:
    """The tables of a running cluster whose servers send nothing during long writes."""
    choice = rng.choice
    tables = running_cluster(rng, choice(["etcd-3.5", "etcd-3.5", "tikv", "paper", "consul"]))
    timeouts = tables.setdefault("timeouts", {})
    beat_ms = timeouts.get("heartbeat_ms", Scenario.preset(tables["preset"]).timeouts.heartbeat_ms)
    if tables["preset"] in ("paper", "consul"):
        timeouts["tick_ms"] = beat_ms  # Without ticks, a write blocks everything.
    tables["node"] = {"writes_block": "sending"}
    tables["scenario"]["writes_per_s"] = choice([0.1, 1, 10]) * 1000 / beat_ms
    if rng.random() < 0.7:  # Remove what usually rules this shortcut out.
        high_ms = beat_ms * choice([0, 0.02, 0.3, 1, 2])
        tables["network"]["latency_ms"] = choice([high_ms, {"uniform": [0, high_ms]}])
        tables["network"]["loss"] = 0
    for _ in range(choice([1, 2, 3])):
        stall = {"do": "disk-stall", "who": choice(["leader", "random", "follower", [0, 1]])}
        stall["every_ms"] = tables["stop"]["duration_ms"] / choice([2, 5, 15])
        stall["for_ms"] = choice([{"uniform": [0, 30 * beat_ms]}, beat_ms * choice([2, 3, 8])])
        tables["scenario"]["event"].append(stall)
    return tables


def cluster_with_slow_writes(rng: random.Random) -> dict:
    """The tables of any running cluster, with slow writes that are mostly harmless."""
    choice = rng.choice
    if rng.random() < 0.5:
        tables = running_cluster(rng, choice(["etcd-3.5", "etcd-3.4", "consul", "paper", None]))
    else:
        tables = choice([any_cluster, cluster_with_stalled_disks, cluster_with_tails])(rng)
    timeouts = tables.setdefault("timeouts", {})
    preset_timeouts = Scenario.preset(tables["preset"]).timeouts
    beat_ms = timeouts.get("heartbeat_ms", preset_timeouts.heartbeat_ms)
    blocks = choice(["sending", "sending", "nothing"])
    if blocks == "sending" and not preset_timeouts.tick_ms:
        timeouts["tick_ms"] = beat_ms / choice([1, 1, 2, 5])
    curve = {"p50": beat_ms / 20, "p99": beat_ms * choice([0.5, 2]), "max": 12 * beat_ms}
    slow = choice([beat_ms, 2 * beat_ms, {"uniform": [0, beat_ms * choice([1, 3, 6, 12])]}])
    disk = choice([curve, {"mixture": [[0.9, beat_ms / 50], [0.1, slow]]}])
    tables.setdefault("node", {}).update(writes_block=blocks, persist_ms=disk)
    tables["scenario"]["writes_per_s"] = choice([0.1, 0.5, 1, 2, 5]) * 1000 / beat_ms
    if rng.random() < 0.3:
        tables["network"]["latency_ms"] = measured_distribution(rng, beat_ms / choice([10, 50]))
    if rng.random() < 0.9:
        for links in (tables["network"], *tables["network"].get("link", [])):
            links["loss"] = 0
    return tables


def cluster_with_coinciding_writes(rng: random.Random) -> dict:
    """The tables of a cluster whose times are a few ns, so that writes tie with other events."""
    choice = rng.choice
    beat_ms = choice([20, 50, 100, 200]) * 1e-6
    low_ms = beat_ms * choice([3, 4, 5, 10])
    delay_ms = beat_ms * choice([0, 0.1, 0.3, 0.45, 0.6, 1])
    spiky = {"mixture": [[0.98, delay_ms], [0.02, 2 * low_ms]]}
    write_ms = beat_ms * choice([0.5, 1, 2, 3, 6])
    ticks = rng.random() < 0.7
    timers = ["keep", "redraw"] if ticks else ["keep", "redraw", "poll", "poll-own-draw"]
    kinds = ["crash", "pause", "isolate", "disk-stall", "block", "partition"]
    duration_ms = 300 * beat_ms
    events = [
        _event(rng, kind, duration_ms, beat_ms, 3 * low_ms) | {"every_ms": duration_ms / 5}
        for kind in rng.sample(kinds, choice([0, 1, 1, 2]))
    ]
    keys = {
        "cluster.nodes": (1, choice([2, 3, 3, 5])),
        "timeouts.heartbeat_ms": (1, beat_ms),
        "timeouts.election_ms": (1, [low_ms, choice([low_ms + beat_ms, 2 * low_ms])]),
        "timeouts.timer": (1, choice(timers)),
        "timeouts.tick_ms": (ticks, beat_ms / choice([1, 2, 10])),
        "timeouts.tick_phase": (0.3 * ticks, "aligned"),
        "protocol.pre_vote": (0.5, "on"),
        "protocol.check_quorum": (0.6, choice([True, "periodic"])),
        "network.latency_ms": (1, choice([delay_ms, {"uniform": [0, delay_ms]}, spiky])),
        "node.writes_block": (1, "sending" if ticks else "nothing"),
        "node.persist_ms": (1, choice([write_ms, {"uniform": [0, write_ms]}])),
        "scenario.kind": (1, "steady"),
        "scenario.writes_per_s": (1, min(1e6, choice([0.03, 0.1, 0.3]) * 1000 / beat_ms)),
        "scenario.event": (1, events),
        "stop.on": (1, "duration"),
        "stop.duration_ms": (1, duration_ms),
    }
    return _drawn(rng, "default", keys)


def _with_timed_writes(rng: random.Random, tables: dict) -> dict:
    """Let the writes block everything, or the links lose messages, or both."""
    choice = rng.choice
    if rng.random() < 0.6:
        tables["node"]["writes_block"] = "everything"
    network = tables.setdefault("network", {})
    if rng.random() < 0.6 or tables["node"]["writes_block"] != "everything":
        network["loss"] = choice([0.001, 0.005, 0.02, 0.05])
        network["transport"] = choice(["tcp", "datagram"])
        for link in network.get("link", []):
            link["loss"] = choice([0, 0.01, 0.05])
    return tables


def cluster_with_timed_writes(rng: random.Random) -> dict:
    """The tables of any running cluster whose slow writes block everything, or meet losses."""
    return _with_timed_writes(rng, cluster_with_slow_writes(rng))


def cluster_with_coinciding_timed_writes(rng: random.Random) -> dict:
    """The tables of such a cluster whose times are a few ns."""
    tables = _with_timed_writes(rng, cluster_with_coinciding_writes(rng))
    timeouts = tables["timeouts"]
    if "tick_ms" not in timeouts and rng.random() < 0.5:
        timeouts["poll_ms"] = timeouts["heartbeat_ms"] * rng.choice([0.2, 0.5, 1, 1.5])
    if tables["network"].get("transport") == "tcp" and rng.random() < 0.5:
        beat_ms = tables["timeouts"]["heartbeat_ms"]
        tables["network"]["connection_timeout_ms"] = beat_ms * rng.choice([1, 2, 3, 5])
    return tables


def lossy_regions(rng: random.Random) -> dict:
    """The tables of a cluster in which a response can take as long as TCP waits for a lost one."""
    choice = rng.choice
    beat_ms = choice([20, 50, 75, 100, 200])
    nodes = choice([2, 3, 3, 5])

    def latency():
        usual_ms = choice([0.5, 10, 40, 80, 150])
        wide = {"mixture": [[0.7, usual_ms / 10], [0.3, choice([100, 150, 200, 300])]]}
        tail = {"p50": usual_ms, "p99": usual_ms * choice([1.5, 3])}
        return choice([usual_ms, {"uniform": [0, 2 * usual_ms]}, wide, tail, tail])

    pairs = itertools.permutations(range(nodes), 2)
    links = [{"from": i, "to": j, "one_way": True, "latency_ms": latency()} for i, j in pairs]
    low_ms = choice([600, 1000, 2000, 5000])
    duration_ms = 1500 * beat_ms
    kinds = ["crash", "pause", "isolate", "disk-stall", "block", "slow", "transfer"]
    events = [
        _event(rng, kind, duration_ms, beat_ms, 3 * low_ms) | {"every_ms": duration_ms / 5}
        for kind in rng.sample(kinds, choice([0, 1, 1, 2]))
    ]
    write_ms = beat_ms * choice([0.5, 1, 4])
    keys = {
        "cluster.nodes": (1, nodes),
        "timeouts.heartbeat_ms": (1, beat_ms),
        "timeouts.election_ms": (1, [low_ms, 2 * low_ms]),
        "network.latency_ms": (1, latency()),
        "network.link": (0.6, links),
        "network.loss": (1, choice([0.001, 0.003, 0.01, 0.03])),
        "network.transport": (1, choice(["tcp", "tcp", "datagram"])),
        "node.writes_block": (0.9, "nothing"),
        "node.persist_ms": (1, {"mixture": [[0.9, 1], [0.1, {"uniform": [0, write_ms]}]]}),
        "scenario.kind": (1, "steady"),
        "scenario.writes_per_s": (1, choice([0, 0.1, 0.3, 1, 2]) * 1000 / beat_ms),
        "scenario.event": (1, events),
        "stop.on": (1, "duration"),
        "stop.duration_ms": (1, duration_ms),
    }
    return _drawn(rng, choice(["consul", "consul", "default", "etcd-3.5", "jraft", "ratis"]), keys)


def cluster_with_wide_latencies(rng: random.Random) -> dict:
    """The tables of a cluster whose latencies vary by up to a heartbeat interval."""
    choice = rng.choice
    generators = [running_cluster, troubled_cluster, cluster_with_stalled_disks, cluster_with_gaps]
    generators += [cluster_with_coinciding_writes, cluster_with_idle_timeout]
    tables = choice(generators)(rng)
    preset_beat_ms = Scenario.preset(tables["preset"]).timeouts.heartbeat_ms
    beat_ms = tables.get("timeouts", {}).get("heartbeat_ms", preset_beat_ms)
    high_ms = beat_ms * choice([0.3, 0.5, 0.7, 0.95, 1.2])
    often_slow = {"mixture": [[0.7, high_ms / 10], [0.3, high_ms]]}
    spiky = {"mixture": [[0.9, high_ms / 10], [0.098, high_ms], [0.002, 20 * beat_ms]]}
    network = tables.setdefault("network", {})
    network["latency_ms"] = choice([{"uniform": [0, high_ms]}, often_slow, spiky])
    network["loss"] = choice([0, 0, 0.002, 0.02])
    network["transport"] = choice(["tcp", "datagram"])
    return tables


def any_cluster(rng: random.Random) -> dict:
    return rng.choice([running_cluster, cut_cluster, distant_cluster])(rng)


def cluster_with_gaps(rng: random.Random) -> dict:
    """The tables of a running cluster whose timeouts rise or fall with the heartbeats' gaps."""
    tables = any_cluster(rng)
    tables.setdefault("timeouts", {})["strategy"] = rng.choice(
        [
            "phi-accrual",
            "uniform_ms + gap_ms",
            "gap_ms * (1.3 + u) + low_ms / 20",
            "gap_ms * 3 + 9 * u + low_ms / 20",
            "max(2 * uniform_ms - 3 * gap_ms, low_ms / 9)",
            "uniform_ms if 2 * gap_ms < low_ms < 4 * gap_ms else low_ms / 4",
        ]
    )
    if rng.random() < 0.8:
        tables["network"]["loss"] = 0
    return tables


SPECIAL_CLUSTERS = [
    troubled_cluster,
    cluster_with_idle_timeout,
    cluster_with_random_polls,
    cluster_with_processing,
    cluster_with_stalled_disks,
    cluster_with_wide_latencies,
]
WRITING_CLUSTERS = [
    cluster_with_slow_writes,
    cluster_with_coinciding_writes,
    cluster_with_timed_writes,
    cluster_with_coinciding_timed_writes,
    lossy_regions,
]


def _event(rng: random.Random, do: str, duration_ms: float, beat_ms: float, high_ms: float) -> dict:
    event = {"do": do, "every_ms": round(duration_ms / rng.choice([1, 3, 10]))}
    if do == "transfer":
        return event
    event["for_ms"] = rng.choice([2 * beat_ms, {"exponential": high_ms * rng.choice([0.2, 1, 3])}])
    if do == "partition":
        return event | {"groups": rng.choice([[[0, "leader"]], "random"])}
    if do == "block":
        ends = rng.sample(["leader", "random"], 2)
        return event | {"from": ends[0], "to": ends[1], "one_way": True}
    if do == "slow":
        return event | {
            "from": "leader",
            "to": "random",
            "add_ms": beat_ms / rng.choice([1, 2, 20]),
        }
    return event | {"who": rng.choice(["leader", "random"])}


SPIKY_SAMPLES = Path(__file__).parents[1] / "data" / "spiky_latencies.csv"


def cluster_with_tails(rng: random.Random) -> dict:
    """The tables of any running cluster, with a few latencies that are as long as a timeout."""
    choice = rng.choice
    others = [running_cluster, running_cluster, cut_cluster, distant_cluster, cluster_with_gaps]
    others += [troubled_cluster, cluster_with_processing]
    tables = choice([*others, *SPECIAL_CLUSTERS])(rng)
    timeouts = tables.get("timeouts", {})
    usual = Scenario.preset(tables["preset"]).timeouts
    beat_ms = timeouts.get("heartbeat_ms", usual.heartbeat_ms)
    low_ms = timeouts.get("election_ms", usual.election_ms)[0]
    network = tables["network"]
    for link in (network, *network.get("link", ())):
        body_ms = beat_ms * choice([0.01, 0.1, 0.3, 1])
        spike_ms = choice([beat_ms, low_ms]) * choice([0.5, 1, 1, 2, 4])
        spike = choice([spike_ms, {"uniform": [0, spike_ms]}, {"exponential": spike_ms}])
        share = choice([0.001, 0.005, 0.02])
        nested = {"mixture": [[1 - share, body_ms], [share, spike]]}
        link["latency_ms"] = choice(
            [
                {"p50": body_ms, "p99.9": max(body_ms, spike_ms)},
                {"p50": body_ms, "p99": body_ms * choice([3, 10]), "plus": choice([0, body_ms])},
                {"pareto": [body_ms / 4, choice([1, 1.5, 3])]},
                {"exponential": spike_ms / 7},
                {"normal": [body_ms, spike_ms / 4]},
                {"mixture": [[1 - share, body_ms], [share, spike]]},
                {"mixture": [[1 - share, {"uniform": [0, body_ms]}], [share, spike]]},
                {"mixture": [[0.7, {"exponential": body_ms}], [0.3, nested]], "plus": body_ms / 3},
                {"samples": str(SPIKY_SAMPLES), "plus": choice([0, body_ms])},
            ]
        )
    if rng.random() < 0.5:
        network["loss"] = 0
    if rng.random() < 0.2:
        network["ordered"] = True
    return tables
