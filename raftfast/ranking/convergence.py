"""Searches for lasting faults under which elections do not converge.

A *fault* consists of crashed servers, links that are cut in both directions, and stale logs. Only
faults that leave a quorum fully connected are tried. The member of that quorum with the longest log
could then always win, so a failure is caused by the protocol or by its timeouts.

A trial is judged by a late window of time, by subtracting the results of two runs that differ only
in their duration. The search proves nothing: a longer backoff can outlast any window, and a few
trials can miss a rare failure.
"""

import random
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import fields
from functools import cache
from itertools import combinations, permutations, product
from typing import Any, Literal, NamedTuple, get_args

import numpy as np
from msgspec.structs import replace
from numpy.typing import NDArray

from raftfast._util.limits import NS_PER_MS, ns
from raftfast._util.wording import counted, duration, joined
from raftfast.core.config import EngineConfig
from raftfast.runs.engine_config import engine_config
from raftfast.runs.worker import Worker
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.schema import EVENTS, Cluster
from raftfast.scenarios.simulated import Simulated
from raftfast.scenarios.strategies.formulas import names_in
from raftfast.statistics.columns import COLUMNS

Outcome = Literal["converges", "flaps", "no working leader"]
OUTCOMES: tuple[Outcome, ...] = get_args(Outcome)
"""From best to worst. A trial *converges* if its window has neither an outage nor a new leader. It
has *no working leader* if it is unavailable for nine tenths of the window. Otherwise it *flaps*."""
CONVERGES, FLAPS, NO_LEADER = OUTCOMES
_LEADERLESS_FRACTION = 0.9
"""A cluster that only flaps can be unavailable for more than half the time."""


class Window(NamedTuple):
    """The part of the trials that is judged, in timeouts since the fault began."""

    start: int
    end: int
    trials: int


VERDICT = Window(100, 200, 16)
_SCREENS = (Window(10, 25, 8), Window(100, 200, 1))
"""A fault needs a verdict only if it fails one of these cheaper tests. An earlier window would miss
backoffs, and the late window finds timeouts that drift."""
_ENUMERATED_NODES_MAX = 5
_SAMPLED_FAULTS = 100  # Each is tried with and without writes, like the 89 faults of five servers.
_WRITES_PER_TIMEOUT = 20  # A server that is cut off then falls behind before it campaigns.
_BLACKOUT = 40  # Even a timeout that keeps doubling then ends before the verdict's window.
_CRASHES = 64  # The median time to detect a crash only sets a scale, so few trials are enough.


class Fault(NamedTuple):
    """A fault that begins at time 0, while `leader` leads, and never ends.

    In a *blackout*, all other links are cut too, but only for the first `_BLACKOUT` timeouts.
    """

    down: tuple[int, ...] = ()
    cut: tuple[tuple[int, ...], ...] = ()
    stale: tuple[int, ...] = ()
    has_writes: bool = False
    leader: int = 0
    has_blackout: bool = False

    @property
    def size(self) -> int:
        return len(self.down) + len(self.cut) + len(self.stale)

    def renumbered(self, ids: Sequence[int]) -> Fault:
        def renumber(servers: Iterable[int]) -> tuple[int, ...]:
            return tuple(sorted([ids[i] for i in servers]))

        cut = tuple(sorted(map(renumber, self.cut)))
        return self._replace(
            down=renumber(self.down), cut=cut, stale=renumber(self.stale), leader=ids[self.leader]
        )

    def spares_quorum(self, cluster: Cluster) -> bool:
        """Return whether a quorum is fully connected, and has a member that can win."""
        running = [i for i in cluster.voters if i not in self.down]
        for quorum in combinations(running, cluster.votes_needed):
            up_to_date = set(quorum) - set(self.stale) or set(quorum)
            eligible = up_to_date - set(cluster.witnesses)
            if eligible and set(self.cut).isdisjoint(combinations(quorum, 2)):
                return True
        return False

    def __str__(self) -> str:
        down = [f"S{server}" for server in self.down]
        behind = [f"S{server}" for server in self.stale]
        cut = [f"S{first}-S{second}" for first, second in self.cut]
        groups = {"down": down, "behind": behind, "cut": cut}
        parts: list[str] = []
        for how, names in groups.items():
            if names:
                verb = "are" if len(names) > 1 else "is"
                parts.append(f"{joined(names)} {verb} {how}")
        if self.has_blackout:
            parts.append("the whole network fails for a while")
        writes = "clients write" if self.has_writes else "nobody writes"
        return f"S{self.leader} led; {', '.join(parts) or 'nothing fails'}; {writes}"


class JudgedFault(NamedTuple):
    """The worst outcome of a fault, the `share` of trials that had it, and the first such `trial`.

    `unavailable` is the fraction of the window without a working leader, over all trials.
    `scenario` shows the fault in `run` and `trace`. It is the searched scenario with `keys` set.
    """

    fault: Fault
    outcome: Outcome
    share: float
    trial: int
    unavailable: float
    scenario: Scenario
    keys: Mapping[str, Any]


class Judge:
    """Judges faults of one cluster, without the scenario's own faults and message loss.

    `timeout_ms` is the longest timeout, or the median time to detect a crash if that is longer.
    """

    def __init__(self, scenario: Scenario) -> None:
        self._scenario = scenario
        self._parts: dict[str, Scenario] = {}
        links = scenario.to_dict()["network"].get("link", [])
        lossless_links = [{**link, "loss": 0} if link.get("loss") else link for link in links]
        healthy = {
            "cluster.down": [],
            "cluster.log": "equal",
            "cluster.terms": scenario.cluster.terms and [1] * scenario.cluster.nodes,
            "network.loss": 0,
            "network.link": lossless_links,
            EVENTS: [],
        }
        self._healthy = {
            key: value for key, value in healthy.items() if scenario.value(key) != value
        }
        timeouts = scenario.timeouts
        scale = timeouts.scale or 1
        candidate_ms = timeouts.candidate_ms or ()
        longest_ms = scale * max(*timeouts.election_ms, *candidate_ms)
        crash = {"scenario.kind": "leader-crash", "stop.on": "leader"}
        crashing = scenario.replace(**self._healthy, **crash, stop={"limit_ms": 100 * longest_ms})
        values = self._run(engine_config(crashing), _CRASHES)
        detect_ms = float(np.median(values[COLUMNS.index("detect_ms")])) / NS_PER_MS
        self.timeout_ms = float(f"{max(longest_ms, detect_ms):.3g}")

    def faults(self, numberings: int = 3) -> tuple[list[list[Fault]], str]:
        """Return the forms of each fault, smallest fault first, and a phrase that describes them.

        Clusters of more than five servers get a sample of the faults. If the servers differ, a
        fault has a form for each of some `numberings`. The scenario's seed chooses the samples.
        """
        cluster = self._scenario.cluster
        rng = random.Random(self._scenario.seed)
        is_sample = cluster.nodes > _ENUMERATED_NODES_MAX
        differ = _servers_differ(self._scenario)
        faults = []
        for fault in _sampled_faults(cluster, rng) if is_sample else _all_faults(cluster.nodes):
            forms = [fault]  # A sampled fault already has a random numbering.
            if not is_sample:
                forms = _numberings(fault, cluster, numberings if differ else 1, rng)
            if forms:
                faults += [forms, [form._replace(has_writes=True) for form in forms]]
        scope = f"{'a sample of' if is_sample else 'all'} {counted(len(faults), 'combination')}"
        scope += " of crashes, cut links and stale logs"
        scope += f", for {duration(VERDICT.end * self.timeout_ms / 1000)} each"
        if differ and not is_sample:
            scope += f" and with {counted(numberings, 'random order')} of the server ids"
        return sorted(faults, key=lambda forms: forms[0].size), scope

    def screen(self, fault: Fault, negligible: float = 0.0) -> float:
        """Estimate `unavailable` in an eighth of the time, or return 1 if any trial is stuck.

        A fraction below `negligible` may be returned as 0, which takes even less time.
        """
        config = engine_config(self._assembled(fault))
        observed = (self._observe(config, window, negligible) for window in _SCREENS)
        return max(1.0 if NO_LEADER in outcomes else share for outcomes, share in observed)

    def __call__(self, fault: Fault) -> JudgedFault:
        keys = self._keys(fault)
        scenario = self._scenario.replace(**keys)
        config = engine_config(scenario)
        outcomes = [CONVERGES]
        unavailable = 0.0
        if self._fails_screen(config):
            outcomes, unavailable = self._observe(config, VERDICT)
        worst = max(outcomes, key=OUTCOMES.index)
        share = outcomes.count(worst) / len(outcomes)
        return JudgedFault(
            fault=fault,
            outcome=worst,
            share=share,
            trial=outcomes.index(worst),
            unavailable=unavailable,
            scenario=scenario,
            keys=keys,
        )

    def _fails_screen(self, config: EngineConfig) -> bool:
        for window in _SCREENS:
            outcomes, _ = self._observe(config, window)
            if any(outcome != CONVERGES for outcome in outcomes):
                return True
        return False

    def _assembled(self, fault: Fault) -> Simulated:
        """Return the scenario of `_keys`, from parts that are validated once for all faults."""
        keys = self._keys(fault)
        events = [
            self._part({**self._healthy, EVENTS: [event]}).scenario.event[0]
            for event in keys[EVENTS]
        ]
        base = self._part({**keys, EVENTS: []})
        tables = {field.name: getattr(base, field.name) for field in fields(Simulated)}
        tables["scenario"] = replace(base.scenario, event=tuple(events))
        return Simulated(**tables)

    def _part(self, keys: dict[str, Any]) -> Scenario:
        if (name := repr(keys)) not in self._parts:
            self._parts[name] = self._scenario.replace(**keys)
        return self._parts[name]

    def _keys(self, fault: Fault) -> dict[str, Any]:
        events = [{"do": "crash", "who": i, "at_ms": 0} for i in fault.down]
        events += [{"do": "block", "from": i, "to": j, "at_ms": 0} for i, j in fault.cut]
        if fault.has_blackout:
            isolate = {"do": "isolate", "at_ms": 0, "for_ms": _BLACKOUT * self.timeout_ms}
            events += [{**isolate, "who": i} for i in range(self._scenario.cluster.nodes)]
        writes_per_s = _WRITES_PER_TIMEOUT * 1000 / self.timeout_ms if fault.has_writes else 0
        logs = [1 if i in fault.stale else 2 for i in range(self._scenario.cluster.nodes)]
        return {
            **self._healthy,
            **({"cluster.log": logs} if fault.stale else {}),
            "trials": VERDICT.trials,
            "cluster.leader": fault.leader,
            "scenario.kind": "steady",
            "scenario.writes_per_s": float(f"{writes_per_s:.2g}"),
            EVENTS: events,
            "stop.on": "duration",
            "stop.duration_ms": VERDICT.end * self.timeout_ms,
            "stop.limit_ms": VERDICT.end * self.timeout_ms,
        }

    def _observe(
        self, config: EngineConfig, window: Window, negligible: float = 0.0
    ) -> tuple[list[Outcome], float]:
        """Return the outcome of each trial, and the mean fraction of time without a leader.

        If no trial's fraction can reach `negligible`, there are no outcomes and the mean is 0.
        """
        start_ns, end_ns = ns(window.start * self.timeout_ms), ns(window.end * self.timeout_ms)
        added = self._run(replace(config, duration_ns=end_ns), window.trials)
        if added[COLUMNS.index("unavailable_ms")].max() < negligible * (end_ns - start_ns):
            return [], 0.0
        added -= self._run(replace(config, duration_ns=start_ns), window.trials)
        shares = added[COLUMNS.index("unavailable_ms")] / (end_ns - start_ns)
        outcomes: list[Outcome] = []
        for share, changes in zip(shares, added[COLUMNS.index("leader_changes")], strict=True):
            if share >= _LEADERLESS_FRACTION:
                outcomes.append(NO_LEADER)
            elif share or changes:
                outcomes.append(FLAPS)
            else:
                outcomes.append(CONVERGES)
        return outcomes, float(shares.mean())

    def _run(self, config: EngineConfig, trials: int) -> NDArray[np.int64]:
        return Worker(config).run(self._scenario.seed, 0, trials)[0]


def _servers_differ(scenario: Scenario) -> bool:
    cluster = scenario.cluster
    timeouts = scenario.timeouts
    network = scenario.network
    lists = (name for name, value in scenario.parameters.items() if isinstance(value, tuple))
    reads_id = {"server", "priority", *lists} & names_in(timeouts.formula or "0")
    has_roles = cluster.witnesses or cluster.learners or scenario.protocol.priority != "none"
    return any((reads_id, has_roles, timeouts.code, timeouts.server, network.matrix, network.link))


def _subsets[Item](items: Sequence[Item], size_max: int) -> Iterator[tuple[Item, ...]]:
    return (subset for size in range(size_max + 1) for subset in combinations(items, size))


@cache
def _all_faults(nodes: int) -> list[Fault]:
    """Return the faults of a cluster that server 0 leads, in one numbering of the followers."""
    faults: list[Fault] = []
    seen: set[Fault] = set()
    minority = (nodes - 1) // 2
    for down in _subsets(range(nodes), minority):
        running = [i for i in range(nodes) if i not in down]
        links = list(combinations(running, 2))
        # A running leader overwrites stale logs, and its writes leave cut-off servers behind.
        stale_sets = _subsets(running, minority if 0 in down else 0)
        for cut, stale in product(_subsets(links, len(links)), stale_sets):
            if (fault := Fault(down, cut, stale)) not in seen:
                faults.append(fault)
                seen.update(fault.renumbered((0, *ids)) for ids in permutations(range(1, nodes)))
    return faults


def _numberings(fault: Fault, cluster: Cluster, count: int, rng: random.Random) -> list[Fault]:
    """Return up to `count` numberings of a fault that spare a quorum, the original one first."""
    passive = {*cluster.witnesses, *cluster.learners}
    identity, *others = permutations(range(cluster.nodes))
    rng.shuffle(others)
    if not passive and not fault.spares_quorum(cluster):
        return []
    forms: list[Fault] = []
    for ids in (identity, *others):
        form = fault.renumbered(ids)
        if form not in forms and form.leader not in passive and form.spares_quorum(cluster):
            forms.append(form)
        if len(forms) == count:
            break
    return forms


def _sampled_faults(cluster: Cluster, rng: random.Random) -> list[Fault]:
    """Return random faults of all sizes, each of which spares a random quorum."""
    eligible = [i for i in cluster.voters if i not in cluster.witnesses]

    def some[Item: (int, tuple[int, int])](items: Sequence[Item]) -> tuple[Item, ...]:
        return tuple(sorted(rng.sample(items, rng.randint(0, len(items)))))

    faults = []
    for _ in range(_SAMPLED_FAULTS):
        leader = rng.choice(eligible)
        winner = rng.choice(eligible)
        voters = rng.sample([i for i in cluster.voters if i != winner], cluster.votes_needed - 1)
        quorum = {winner, *voters}
        down = some(some([i for i in range(cluster.nodes) if i not in quorum]))
        running = [i for i in range(cluster.nodes) if i not in down]
        cut = some([link for link in combinations(running, 2) if not quorum.issuperset(link)])
        stale = some(some([i for i in running if i != winner])) if leader in down else ()
        faults.append(Fault(down, cut, stale, leader=leader))
    return list(dict.fromkeys(faults))
