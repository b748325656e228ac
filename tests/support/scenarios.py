"""Hypothesis strategies for random valid scenarios, including extreme values."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from hypothesis import strategies as st

from raftfast import InputError, Scenario

ms = st.sampled_from([0.0, 0.5, 1.0, 5.0, 30.0, 120.0])
chances = st.sampled_from([0.0, 0.05, 0.3, 0.8])


def _simple_latencies() -> st.SearchStrategy[Any]:
    return st.one_of(
        ms,
        st.tuples(ms, ms).map(lambda p: {"uniform": sorted(p)}),
        st.sampled_from([{"exponential": 7.0}, {"lognormal": [10.0, 1.0]}, {"pareto": [2.0, 1.1]}]),
        st.sampled_from(
            [
                {"normal": [5.0, 3.0]},
                {"normal": [2.0, 4.0], "below": "clamp"},
                {"normal": [10.0, 2.0], "plus": 3},
            ]
        ),
    )


def latencies() -> st.SearchStrategy[Any]:
    """Latencies: every distribution, and mixtures of two."""
    mixtures = st.tuples(_simple_latencies(), _simple_latencies()).map(
        lambda pair: {"mixture": [[0.75, pair[0]], [0.25, pair[1]]]}
    )
    return st.one_of(_simple_latencies(), mixtures)


@st.composite
def tables(draw: st.DrawFn, large: bool = True) -> dict[str, Any]:
    """The tables of a scenario. If `large`, a third of the clusters have 21 to 101 servers.

    Otherwise, no cluster has more than 9 servers.
    """
    sizes = [st.integers(1, 9), st.integers(1, 9), st.sampled_from([21, 64, 65, 101])]
    nodes = draw(st.one_of(sizes if large else sizes[:1]))
    low = draw(st.sampled_from([20.0, 150.0, 300.0]))
    high = low + draw(st.sampled_from([0.0, 5.0, 150.0]))
    kind = draw(st.sampled_from(["cold-start", "leader-crash", "steady"]))
    running = draw(st.integers((nodes + 2) // 2, nodes))
    order = draw(st.permutations(range(nodes)))
    witnesses = draw(st.sampled_from([0, 0, 0, 1, 2]))
    learners = draw(st.sampled_from([0, 0, 1, 3]))
    timeouts: dict[str, Any] = {
        "election_ms": [low, high],
        "heartbeat_ms": draw(st.sampled_from([7.0, 13.0])),
    }
    if draw(st.booleans()):
        timeouts["candidate_ms"] = draw(st.sampled_from([[23.0, 46.0], [100.0, 200.0], 80.0]))
    if draw(st.integers(0, 3)) == 0:
        timeouts |= {"election_ms": [20.0, 40.0], "candidate_ms": [20.0, 60.0], "tick_ms": 5.0}
        timeouts["tick_phase"] = draw(st.sampled_from(["random", "aligned"]))
    timeouts |= draw(timers(nodes, "tick_ms" in timeouts))
    protocol = draw(protocols(nodes))
    if timeouts.get("detector") == "dynatune" and protocol["check_quorum"] == "periodic":
        protocol["check_quorum"] = True
    happening = draw(st.lists(events(nodes, order[0]), max_size=4))
    stalls = any(event["do"] == "disk-stall" for event in happening)
    return {
        "cluster": {
            "nodes": nodes,
            "down": order[running:],
            "witnesses": sorted(order[1 : 1 + witnesses]),
            "learners": sorted(order[1 + witnesses : 1 + witnesses + learners]),
            "log": draw(
                st.one_of(
                    st.sampled_from(["equal", "equal", "distinct"]),
                    st.lists(st.integers(0, 3), min_size=nodes, max_size=nodes),
                )
            ),
        },
        "timeouts": timeouts,
        "protocol": protocol,
        "network": draw(networks(nodes)),
        "node": draw(nodes_tables("tick_ms" in timeouts)),
        "scenario": {
            "kind": kind,
            "crash_phase": draw(st.sampled_from(["uniform", "synchronised"])),
            "writes_per_s": draw(st.sampled_from([10.0, 3000.0] if stalls else [0.0, 0.0, 30.0])),
            "event": happening,
        },
        "stop": draw(stops(nodes)) | ({"on": "duration"} if kind == "steady" else {}),
    }


@st.composite
def timers(draw: st.DrawFn, nodes: int, ticks: bool) -> dict[str, Any]:
    """Keys of [timeouts]: timer policy, failure detector, backoff, ranges of single servers."""
    classes = ["redraw", "keep", "fixed", "boot"]
    classes += ["redraw-each-tick"] if ticks else ["poll", "poll-own-draw", "jitter"]
    timeouts: dict[str, Any] = {"timer": draw(st.sampled_from(classes))}
    if timeouts["timer"] == "redraw" and not ticks:
        detectors = ["none", "none", "ewma", "phi", "aten", "dynatune", "dynatune"]
        timeouts["detector"] = draw(st.sampled_from(detectors))
    if draw(st.integers(0, 3)) == 0:
        timeouts["first_ms"] = draw(st.sampled_from([[60.0, 90.0], 50.0]))
    if draw(st.integers(0, 3)) == 0:
        timeouts["fast_forward_ms"] = draw(st.sampled_from([10.0, 500.0]))
    if draw(st.integers(0, 3)) == 0:
        timeouts["rank_ms"] = 25.0
    if draw(st.integers(0, 3)) == 0:
        timeouts["start_factor"] = 2.5
    if draw(st.integers(0, 3)) == 0 and not ticks:
        timeouts["poll_ms"] = draw(st.sampled_from([9.0, [5.0, 40.0]]))
        timeouts["polled_by"] = draw(st.sampled_from(["server", "loop"]))
        timeouts["poll_step_ms"] = draw(st.sampled_from([0.0, 4.0]))
    if draw(st.integers(0, 2)) == 0:
        kinds = ["rejections", "failures", "lost-elections", "kafka-2024"]
        timeouts["backoff"] = draw(st.sampled_from(kinds))
        timeouts["backoff_factor"] = draw(st.sampled_from([1.5, 2.0]))
        timeouts["backoff_max_ms"] = draw(st.sampled_from([100.0, 30_000.0]))
    timeouts["escape_ms"] = draw(st.sampled_from([0.0, 10.0]))
    if draw(st.integers(0, 3)) == 0:
        timeouts["server"] = [{"id": nodes - 1, "election_ms": [30.0, 60.0]}]
        if draw(st.booleans()):
            timeouts["server"][0]["candidate_ms"] = 40.0
    return timeouts


@st.composite
def protocols(draw: st.DrawFn, nodes: int) -> dict[str, Any]:
    """The table [protocol]."""
    often = st.integers(0, 2).map(lambda i: i == 0)
    protocol: dict[str, Any] = {
        "pre_vote": draw(st.sampled_from(["off", "off", "on", "log", "heartbeat-dead", "dry-run"])),
        "step_down_timer": draw(st.sampled_from(["keep", "redraw"])),
        "sticky": draw(st.sampled_from(["off", "off", "min", "max", "until-own-timer", 35.0])),
        "refusals": draw(st.sampled_from(["explicit", "silent"])),
        "check_quorum": draw(st.sampled_from([False, False, True, "periodic"])),
        "check_quorum_ms": draw(st.sampled_from([0.0, 25.0])),
        "catch_up_ms": draw(st.sampled_from([0.0, 0.0, 150.0])),
        "recheck_ms": draw(st.sampled_from([None, 0, 3.0, {"uniform": [0, 9]}])),
        "on_rejection": draw(st.sampled_from(["wait", "wait", "follower"])),
        "wait_for": draw(st.sampled_from(["quorum", "quorum", "all", "higher"])),
        "priority": draw(
            st.sampled_from(
                ["none", "none", "tie-break", "decay", "decay-fixed", "decay-skip", "escape"]
            )
        ),
        "quirks": draw(
            st.sampled_from(
                [
                    [],
                    [],
                    ["refuse-new-term"],
                    ["restart-on-response"],
                    ["deaf-to-responses"],
                    ["pre-vote-own-term"],
                    ["vote-for-leader", "persist-pre-vote", "recheck-if-late"],
                    ["ignore-shorter-log", "pre-vote-any-log"],
                    ["wait-after-start", "ignore-old-leader"],
                    ["remember-leader", "leader-keeps-timer", "no-repeated-vote"],
                ]
            )
        ),
        "outdated_wait_ms": draw(st.sampled_from([0.0, 0.0, 0.0, 70.0])),
    }
    if draw(often):
        protocol["repoll_ms"] = draw(st.sampled_from([8.0, 60.0]))
        protocol["repoll_denied"] = draw(st.booleans())
    if draw(often):
        protocol["redraw_on_precandidate"] = draw(st.booleans())
    if draw(often):
        protocol["priorities"] = [1 + 7 * i % nodes for i in range(nodes)]
    return protocol


@st.composite
def events(draw: st.DrawFn, nodes: int, transferee: int) -> dict[str, Any]:
    """An entry of scenario.event. `transferee` is a server that can lead."""
    ids = st.integers(0, nodes - 1)
    kinds = ["crash", "crash", "restart", "pause", "resume", "partition", "heal", "transfer"]
    kinds += ["isolate", "disk-stall"]
    kinds += ["block", "unblock", "slow"] if nodes > 1 else []
    do = draw(st.sampled_from(kinds))
    event: dict[str, Any] = {"do": do}
    if draw(st.booleans()):
        event["at_ms"] = draw(st.sampled_from([0.0, 40.0, [10.0, 300.0], 250.0]))
    else:
        event["every_ms"] = draw(st.sampled_from([60.0, 300.0]))
    chosen = st.sampled_from(["leader", "random"])
    if do in ("crash", "pause", "isolate", "disk-stall"):
        event["who"] = draw(st.one_of(chosen, ids))
    elif do in ("restart", "resume"):
        event["who"] = draw(st.lists(ids, min_size=1, max_size=2))
    elif do == "partition":
        group: list[Any] = sorted(draw(st.sets(ids, min_size=1, max_size=3)))
        groups = [[group], [[*group, "leader"]], [[*group, "random"]], "random"]
        event["groups"] = draw(st.sampled_from(groups))
    elif do == "transfer":
        if draw(st.booleans()):
            event["to"] = transferee
    elif do != "heal":
        event["from"] = draw(ids)
        event["to"] = draw(
            st.lists(ids, min_size=1, max_size=2).filter(lambda to: set(to) != {event["from"]})
        )
        event["one_way"] = draw(st.booleans())
        if do != "unblock" and draw(st.booleans()):
            event[draw(st.sampled_from(["from", "to"]))] = draw(chosen)
    if do == "slow":
        event["add_ms"] = 30.0
    if do == "disk-stall":
        event["for_ms"] = draw(st.sampled_from([30.0, {"exponential": 100.0}]))
    elif do not in ("restart", "resume", "heal", "unblock", "transfer") and draw(st.booleans()):
        event["for_ms"] = draw(st.sampled_from([0.0, 70.0, {"exponential": 100.0}]))
    return event


@st.composite
def networks(draw: st.DrawFn, nodes: int) -> dict[str, Any]:
    """The table [network]."""
    network: dict[str, Any] = {
        "latency_ms": draw(latencies()),
        "loss": draw(chances),
        "duplicate": draw(chances),
        "ordered": draw(st.booleans()),
        "transport": draw(st.sampled_from(["datagram", "tcp"])),
        "idle_timeout_ms": draw(st.sampled_from([0.0, 0.0, 30.0, 200.0])),
    }
    if nodes > 1 and draw(st.booleans()):
        link: dict[str, Any] = {
            "from": 0,
            "to": sorted(draw(st.sets(st.integers(1, nodes - 1), min_size=1, max_size=3))),
            "one_way": draw(st.booleans()),
            "loss": draw(st.sampled_from([0.0, 0.5, 1.0])),
        }
        if draw(st.booleans()):
            link["latency_ms"] = draw(latencies())
        network["link"] = [link]
    return network


@st.composite
def nodes_tables(draw: st.DrawFn, ticks: bool) -> dict[str, Any]:
    """The table [node]."""
    node: dict[str, Any] = {"drift_ppm": draw(st.sampled_from([0.0, 0.0, 200.0, 100_000.0]))}
    if draw(st.integers(0, 2)) == 0:
        # 40 ms per message overloads the servers of a large cluster.
        node["process_ms"] = draw(
            st.sampled_from([0.1, 2.0, 40.0, {"exponential": 4.0}, {"uniform": [0, 9]}])
        )
    waits = ["everything", "nothing"] + ["sending", "sending"] * ticks
    node["writes_block"] = draw(st.sampled_from(waits))
    node["candidacy"] = draw(st.sampled_from(["before", "timer-first", "overlapped"]))
    persist = draw(st.integers(0, 3))
    if persist == 0:
        node["persist_ms"] = draw(st.sampled_from([1.0, 15.0, {"normal": [2.0, 1.5]}]))
    elif persist == 1:
        node["persist"] = {
            "candidate": 2.0,
            "term": draw(latencies()),
            "vote": {"normal": [1.0, 1.3], "below": "clamp"},
            "lead": 3.0,
        }
    elif node["candidacy"] == "before":
        node["persistence"] = draw(st.sampled_from(["durable", "none"]))
    return node


@st.composite
def stops(draw: st.DrawFn, nodes: int) -> dict[str, Any]:
    """The table [stop]. Half of the rules continue after the first leader."""
    limit = 1500.0 if nodes < 10 else 300.0
    on = draw(st.sampled_from(["leader", "followed", "committed", "stable", "duration"]))
    return {
        "on": on,
        "stable_ms": limit / 4,
        "duration_ms": limit / 2,
        "limit_ms": limit,
    }


NANOSECOND, LONGEST = 1e-6, 1e9
"""The shortest and the longest time of a scenario, in ms."""

TIMES = [NANOSECOND, LONGEST]
RANGES = [*TIMES, [NANOSECOND, LONGEST]]
DISTRIBUTIONS = [
    *TIMES,
    {"lognormal": [LONGEST, LONGEST]},
    {"pareto": [LONGEST, 1e-9]},
    {"exponential": LONGEST},
    {"normal": [-LONGEST, LONGEST], "below": "clamp"},
    {"mixture": [[0.5, {"uniform": [0, LONGEST]}], [0.5, NANOSECOND]]},
]
EXTREMES: dict[str, list[Any]] = {
    **dict.fromkeys(["timeouts.election_ms", "timeouts.candidate_ms", "timeouts.first_ms"], RANGES),
    **{
        f"timeouts.{name}_ms": TIMES
        for name in ("heartbeat", "fast_forward", "rank", "backoff", "backoff_max", "escape")
    },
    "timeouts.backoff_factor": [1, 1000],
    "timeouts.start_factor": [1000],
    "timeouts.tick_ms": TIMES,
    "timeouts.poll_ms": RANGES,
    "protocol.check_quorum_ms": TIMES,
    "protocol.recheck_ms": DISTRIBUTIONS,
    "protocol.catch_up_ms": TIMES,
    "protocol.sticky": TIMES,
    "protocol.repoll_ms": TIMES,
    "network.latency_ms": DISTRIBUTIONS,
    "network.loss": [1e-300, 1],
    "network.duplicate": [1],
    "network.idle_timeout_ms": TIMES,
    "scenario.writes_per_s": [1e-300, 1e6],
    "node.process_ms": DISTRIBUTIONS,
    "node.persist_ms": DISTRIBUTIONS,
    **{f"node.persist.{name}": DISTRIBUTIONS for name in ("candidate", "term", "vote", "lead")},
    "node.drift_ppm": [1e-300, 999_999.999_999],
}
"""The smallest and largest values of keys; `tables` covers integers, sizes and stop rules."""


def short(scenario: Scenario) -> Scenario:
    """Limit the scenario to 200 of its shortest intervals (40 if the cluster is large), so that the
    interpreted backend can run it."""
    timeouts = scenario.timeouts
    ranges = [timeouts.election_ms, timeouts.candidate_ms, timeouts.first_ms]
    for server in timeouts.server:
        ranges += [server.election_ms, server.candidate_ms]
    intervals = [low_high[0] for low_high in ranges if low_high is not None]
    intervals += [timeouts.heartbeat_ms, scenario.protocol.repoll_ms or LONGEST]
    intervals += [event.every_ms for event in scenario.scenario.event if event.every_ms is not None]
    if scenario.scenario.writes_per_s:
        intervals += [1000 / scenario.scenario.writes_per_s]
    count = 200 if scenario.cluster.nodes < 10 else 40
    limit_ms = min(max(count * min(intervals), 10 * NANOSECOND), LONGEST)
    stop = {"stable_ms": limit_ms / 4, "duration_ms": limit_ms / 2, "limit_ms": limit_ms}
    return scenario.replace(**{f"stop.{key}": value for key, value in stop.items()})


@st.composite
def extremes(draw: st.DrawFn, large: bool = True) -> Scenario:
    """A scenario with up to 200 events, and up to 4 keys at their smallest or largest value."""
    drawn = draw(tables(large))
    drawn["scenario"]["event"] *= draw(st.sampled_from([1, 8, 50]))
    scenario = Scenario.from_dict(drawn)
    for key in draw(st.lists(st.sampled_from(list(EXTREMES)), max_size=4)):
        # The value may conflict with other keys.
        with suppress(InputError):
            scenario = scenario.replace(**{key: draw(st.sampled_from(EXTREMES[key]))})
    return short(scenario)


def scenarios(large: bool = True) -> st.SearchStrategy[Scenario]:
    """Valid scenarios, with usual and with extreme values; `large` as for `tables`."""
    return st.one_of(tables(large).map(Scenario.from_dict), extremes(large))
