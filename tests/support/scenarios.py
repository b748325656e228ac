"""Random valid scenarios, from every preset and every key of the schema.

Each scenario uses only a few features and a few kinds of event, so that these meet often. Its times
lie near its own timers, where the order of events is in doubt. A key gets its values from its type,
so a new key needs an entry here only if its type is new or most of its values are refused.
"""

import random
import tempfile
import types
import typing
import warnings
from collections import defaultdict
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Any

from hypothesis import strategies as st

from raftfast import InputError, Scenario
from raftfast.scenarios import preset, schema
from raftfast.scenarios.faults import builtin, fault_events
from raftfast.scenarios.strategies import named_strategies

EVENTS = "scenario.event"
SHAPES = ("any_faults", "leader_faults", "bad_links", "election", "built_in", "recovery")
"""The methods of `Draft` that add the faults and the stop rule."""
WITHOUT_EFFECT = {"name", "trials", "cluster.groups"}
"""These keys change no single election. tests/runs/test_groups.py adds groups to such scenarios."""
_SET_ELSEWHERE = {"seed", "cluster.nodes", "scenario.kind", EVENTS}
_SET_ELSEWHERE |= {"stop.on", "stop.duration_ms", "stop.limit_ms"}
FREE_KEYS = [key for key in schema.KEYS if key not in WITHOUT_EFFECT | _SET_ELSEWHERE]
_COMMON_KEYS = ("timeouts.strategy", "network.latency_ms", "network.loss", "node.persist_ms")
_PREREQUISITES = {
    "network.places": "network.matrix_ms",
    "timeouts.parameters": "timeouts.strategy",
}
_DELAYS = ("latency", "overhead", "process", "persist", "poll_step", "recheck")
_MAY_PREVENT_RECOVERY = {
    "cluster.down",
    "cluster.quorum",
    "timeouts.detector",
    "network.loss",
    "network.link",
    "network.idle_timeout_ms",
    "node.persistence",
    "node.drift_ppm",
}
_FORMULAS = ("uniform_ms", "low_ms * (1 + u * u)", "uniform_ms * (1 + min(lost, 3) / 2)")
_MATRICES = tempfile.TemporaryDirectory()


def load(keys):
    keys = dict(keys)
    with warnings.catch_warnings(action="ignore"):
        return Scenario.of(keys.pop("preset"), keys.pop("under", None), **keys)


@cache
def _presets_by_rare_feature():
    presets = defaultdict(list)
    for name in preset.names():
        tables = Scenario.preset(name).to_dict()
        for key, value in (tables["timeouts"] | tables["protocol"]).items():
            presets[key, value if isinstance(value, str) else bool(value)].append(name)
    return [names for names in presets.values() if len(names) < 10]


class Draft:
    """A random scenario, which grows key by key and keeps the keys that raftfast accepts.

    It starts with the keys in `given`, and tries to draw the keys in `wanted`.
    """

    def __init__(self, seed, shape=None, given=(), wanted=()):
        self.rng = rng = random.Random(seed)
        self.shape = shape or rng.choice(SHAPES)
        names = rng.choice([preset.names(), rng.choice(_presets_by_rare_feature())])
        self.keys = {"preset": rng.choice(names), "seed": rng.getrandbits(63)} | dict(given)
        self.scenario = load(self.keys)
        self.add({"cluster.nodes": rng.choice([1, 2, 3, 3, 3, 3, 4, 5, 5, 5, 5, 6, 7, 9])})
        self.nodes = self.scenario.cluster.nodes
        for name, value in self.scenario.settings.items():
            if rng.random() < 0.4:
                self.add({f"settings.{name}": round(value * rng.choice([0.1, 0.2, 0.5, 2]))})

        keys = [*wanted, *rng.sample(FREE_KEYS, rng.choice([0, 0, 2, 4, 8, 16, 32]))]
        keys += [key for key in _COMMON_KEYS if rng.random() < 0.3]
        keys += [_PREREQUISITES[key] for key in keys if key in _PREREQUISITES]
        if self.shape == "recovery":
            keys = [key for key in keys if key not in _MAY_PREVENT_RECOVERY]
        for key in keys * 2:  # A key may be valid only after another key.
            if key not in self.keys:
                self.add({key: self.value(key, schema.KEYS[key].kind)})
        getattr(self, self.shape)()

    def add(self, keys):
        """Add the keys that are not yet set, unless raftfast refuses them."""
        self.change(keys | self.keys)

    def add_event(self, event):
        self.change(self.keys | {EVENTS: [*self.keys.get(EVENTS, []), event]})

    def change(self, keys):
        with suppress(InputError):
            self.scenario = load(keys)
            self.keys = keys

    @property
    def low_ms(self):
        return self.scenario.timeouts.scaled_ms[0]

    @property
    def high_ms(self):
        return self.scenario.timeouts.scaled_ms[1]

    def protocol_timers_ms(self):
        timers_ms = {}
        for name in self.scenario.protocol.__struct_fields__:
            value = getattr(self.scenario.protocol, name)
            if name.endswith("_ms") and isinstance(value, int | float) and value > 0:
                timers_ms[f"protocol.{name}"] = value
        return timers_ms

    # Values.

    def time_ms(self, key=""):
        """Return a time near one of the scenario's timers, or a far shorter time for a delay."""
        if any(word in key for word in _DELAYS):
            shares = [0.001, 0.005]
            if self.shape != "recovery":
                shares += [0.02, 0.05, 0.1, 0.3]
            return round(self.low_ms * self.rng.choice(shares), 3)
        timeouts = self.scenario.timeouts
        timers = [*timeouts.scaled_ms, *timeouts.candidate_range_ms]
        timers += [timeouts.heartbeat_ms, timeouts.tick_ms]
        timers += self.protocol_timers_ms().values()
        timer_ms = self.rng.choice([ms for ms in timers if ms])
        factor = self.rng.choice([0.2, 0.5, 0.9, 1, 1, 1.1, 2, 3, 6])
        return round(max(timer_ms * factor, self.low_ms / 50), 3)

    def distribution(self, key=""):
        ms = self.time_ms(key)
        bounded = [ms, ms, {"uniform": [0, 2 * ms]}, {"uniform": [ms / 2, ms]}]
        if self.shape == "recovery":
            return self.rng.choice(bounded)
        with_tails = [
            {"exponential": ms},
            {"normal": [ms, ms / 3], "plus": ms / 2},
            {"normal": [ms / 2, ms], "below": "clamp"},
            {"lognormal": [ms, 0.7]},
            {"pareto": [ms / 2, 2.5]},
            {"mixture": [[0.9, ms / 4], [0.1, 8 * ms]]},
        ]
        return self.rng.choice([0, *bounded, *bounded, *with_tails])

    def server(self):
        return self.rng.randrange(self.nodes)

    def servers(self):
        count = self.rng.randint(1, min(3, (self.nodes + 1) // 2))
        return self.rng.sample(range(self.nodes), count)

    def target(self):
        roles = ["leader", "leader", "follower", "random"]
        return self.rng.choice([*roles, self.server(), self.servers()])

    def matrix_file(self):
        times_ms = [self.time_ms("latency") for _ in range(3)]
        places = [f"r{i}" for i in range(self.nodes)]
        lines = [",".join(["", *places])]
        for place in places:
            row = [0 if other == place else self.rng.choice(times_ms) for other in places]
            lines.append(",".join(map(str, [place, *row])))
        path = Path(_MATRICES.name, f"{self.rng.getrandbits(40)}.csv")
        path.write_text("\n".join(lines), "utf-8")
        return str(path)

    def number(self, key):
        if key.endswith(("_ms", "sticky")):
            return self.time_ms(key)
        return self.rng.choice([0.7, 1.5, 3])

    def record(self, key):
        fields = schema.RECORD_KEYS[key]
        names = [name for name in fields if fields[name].needed or self.rng.random() < 0.5]
        return {name: self.value(name, fields[name].kind) for name in names}

    def value(self, key, kind):
        """Return a random value of a type of the schema."""
        rng = self.rng
        by_key = {
            "timeouts.strategy": lambda: rng.choice(list(named_strategies.all_strategies())),
            "timeouts.formula": lambda: rng.choice(_FORMULAS),
            "timeouts.parameters": lambda: rng.choice([{"share": 0.5}, {"factor": 2}]),
            "network.places": lambda: [f"r{self.server()}" for _ in range(self.nodes)],
            "scenario.writes_per_s": lambda: round(1000 / self.time_ms(), 3),
            "node.drift_ppm": lambda: rng.choice([100, 10_000, 200_000]),
        }
        by_type = {
            schema.File: self.matrix_file,
            schema.Ids: self.servers,
            schema.IdOrIds: self.servers,
            schema.Share: lambda: rng.choice([0, 0.001, 0.02, 0.1, 0.3]),
            schema.Distribution: lambda: self.distribution(key),
            bool: lambda: rng.random() < 0.7,
            int: self.server,
            float: lambda: self.number(key),
        }
        if draw := by_key.get(key) or by_type.get(kind):
            return draw()
        if key in schema.RECORDS:
            return [self.record(key)]

        origin, parts = typing.get_origin(kind), typing.get_args(kind)
        if origin is typing.Annotated:
            return self.value(key, parts[0])
        if origin is typing.Literal:
            return rng.choice(parts)
        if origin in (typing.Union, types.UnionType):
            return self.value(key, rng.choice([part for part in parts if part is not type(None)]))
        assert origin is tuple, f"Draft.value cannot draw {key}"
        return self.items(key, parts)

    def items(self, key, parts):
        """Return a range, a few choices, or a value for each server."""
        rng = self.rng
        if parts[1] is not Ellipsis:
            low_ms = self.time_ms(key)
            return [low_ms, round(low_ms * rng.choice([1, 1.15, 2, 2]), 3)]
        if typing.get_origin(parts[0]) is typing.Literal:
            return rng.sample(typing.get_args(parts[0]), rng.randint(1, 4))
        return [self.value(key, parts[0]) for _ in range(self.nodes)]

    def event(self, do, until_ms, repeats):
        rng = self.rng
        fields = {
            "who": self.target(),
            "from": self.target(),
            "to": self.target(),
            "one_way": rng.random() < 0.6,
            "for_ms": self.distribution(),
            "add_ms": self.time_ms(),
            "groups": rng.choice(["random", [self.servers()], [[self.target(), self.server()]]]),
        }
        needed, optional = fault_events._KEYS[do]
        names = [*needed, *(name for name in optional if rng.random() < 0.8)]
        event = {"do": do} | {name: fields[name] for name in names}
        if repeats and rng.random() < 0.7:
            return event | {"every_ms": self.high_ms * rng.choice([0.5, 1, 2, 4, 8])}
        if rng.random() < 0.7:
            return event | {"at_ms": [0, until_ms]}
        return event | {"at_ms": rng.choice([0, min(self.time_ms(), until_ms)])}

    def add_events(self, count, until_ms, repeats=True):
        kinds = self.rng.sample(list(fault_events._KEYS), self.rng.choice([1, 2, 4, 12]))
        kinds.append(self.rng.choice(["crash", "pause", "isolate", "partition"]))
        if "disk-stall" in kinds:
            self.add({"scenario.writes_per_s": round(5000 / self.low_ms, 3)})
        for _ in range(count):
            self.add_event(self.event(self.rng.choice(kinds), until_ms, repeats))

    def add_stop(self, rules, timeouts):
        limit_ms = round(timeouts * self.high_ms)
        stop = {"stop.on": self.rng.choice(rules), "stop.limit_ms": limit_ms}
        kinds = ["cold-start", "leader-crash"]
        if stop["stop.on"] == "duration":
            stop["stop.duration_ms"] = limit_ms
            kinds += ["steady"] * 6
        self.add(stop)
        self.add({"scenario.kind": self.rng.choice(kinds)})

    # Shapes.

    def any_faults(self):
        self.add_stop(["leader", "followed", "committed", "stable", *["duration"] * 4], 30)
        self.add_events(self.rng.choice([1, 1, 2, 4, 8]), 5 * self.high_ms)

    def leader_faults(self):
        """Hit each new leader soon after its election, while the earlier leaders return."""
        self.add_stop(["stable", *["duration"] * 6], 30)
        # If the protocol's timers outlast an election, the next leader meets them.
        for key in self.protocol_timers_ms():
            if self.rng.random() < 0.7:
                self.change(self.keys | {key: self.high_ms * self.rng.choice([2, 4, 8])})
        for do in self.rng.sample(["pause", "isolate", "crash"], self.rng.randint(1, 3)):
            every_ms = self.high_ms * self.rng.choice([1, 2, 4])
            longest_ms = max([self.high_ms, *self.protocol_timers_ms().values()])
            for_ms = {"uniform": [0, 3 * longest_ms + self.time_ms()]}
            self.add_event({"do": do, "who": "leader", "every_ms": every_ms, "for_ms": for_ms})
        self.add_events(self.rng.choice([0, 0, 1, 2]), 20 * self.high_ms)

    def bad_links(self):
        """Add no events, so that the event loop takes its fast path."""
        self.add_stop(["followed", "committed", "stable", *["duration"] * 9], 20)
        losses = self.rng.choices([0.3, 0.7, 1, 1], k=self.rng.randint(1, 3))
        self.add({schema.LINKS: [self.record(schema.LINKS) | {"loss": loss} for loss in losses]})

    def election(self):
        self.add_stop(["leader", "leader", "followed", "committed"], 8)

    def built_in(self):
        self.add({"under": self.rng.choice(builtin.names())})

    def recovery(self):
        """Add faults that a test can end, in a cluster that should then recover."""
        self.add_stop(["duration"], 10)
        self.add_events(self.rng.choice([4, 8, 16]), 9 * self.high_ms, repeats=False)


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
"""The smallest and largest values of keys."""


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


def _with_extremes(draft):
    """Repeat the events up to 50 times, and give up to 4 keys their smallest or largest value."""
    events = draft.keys.get(EVENTS, []) * draft.rng.choice([1, 8, 50])
    draft.change(draft.keys | {EVENTS: events})
    for key in draft.rng.sample(list(EXTREMES), draft.rng.randint(1, 4)):
        draft.change(draft.keys | {key: draft.rng.choice(EXTREMES[key])})
    return draft


@st.composite
def scenarios(draw: st.DrawFn, large: bool = True) -> Scenario:
    """Short scenarios, half of them with extreme values. If `large`, a third have many servers."""
    given = {}
    if large and draw(st.integers(0, 2)) == 2:
        given = {"preset": "default", "cluster.nodes": draw(st.sampled_from([21, 64, 65, 101]))}
    draft = Draft(draw(st.integers(0, 2**32)), given=given)
    if draw(st.booleans()):
        draft = _with_extremes(draft)
    with warnings.catch_warnings(action="ignore"):
        return short(draft.scenario)
