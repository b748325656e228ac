"""The longest round trip at which a preset still behaves like its real system.

round_trips.toml lists each system's limits, with their reasons and sources. A cluster with
check-quorum has one more limit: if the round trip reaches it, new leaders step down.
"""

import math
from collections.abc import Callable, Mapping
from functools import cache
from typing import NamedTuple

from raftfast._util.wording import time
from raftfast.scenarios import preset as presets
from raftfast.scenarios.keys.scaling import scaled
from raftfast.scenarios.schema import quorum_window_ms
from raftfast.scenarios.simulated import Simulated, shortest_timeout_ms
from raftfast.scenarios.values.distributions import Distribution, median_ms
from .settings import Setting


class RoundTripLimit(NamedTuple):
    """An entry of round_trips.toml."""

    preset: str
    reason: str
    source: str
    key: str = ""
    factor: float = 1.0
    fixed_ms: float = math.inf
    in_heartbeats: bool = False
    includes_write: bool = False

    def limit_ms(self, scenario: Simulated) -> float:
        """Return the limit in a scenario, or inf if the scenario has turned the mechanism off."""
        if not self.key:
            return self.fixed_ms
        limit_ms = self.factor * _value_ms(self.key, scenario)
        if self.in_heartbeats and limit_ms >= scenario.timeouts.heartbeat_ms:
            limit_ms -= limit_ms % scenario.timeouts.heartbeat_ms
        return round(limit_ms, 6)

    def write_ms(self, scenario: Simulated) -> float:
        """Return the typical time of the disk write that counts as part of a round trip."""
        node = scenario.node
        write = node.persist.vote if node.persist else node.persist_ms
        return median_ms(write) if write is not None and self.includes_write else 0.0


@cache
def preset_limits(preset: str | None) -> tuple[RoundTripLimit, ...]:
    """Return a preset's limits, including the limits of the preset that it is based on."""
    if preset not in presets.names():
        return ()
    entries = presets.packaged_toml("systems/round_trips.toml")["limit"]
    direct = [RoundTripLimit(**entry) for entry in entries if entry["preset"] == preset]
    return (*direct, *preset_limits(presets.base_preset(preset)))


def round_trip_ms(scenario: Simulated) -> float:
    """Return the longest median round trip between a possible leader and its nearest majority."""
    return max(_round_trips_ms(scenario).values(), default=0.0)


def _round_trips_ms(scenario: Simulated) -> dict[int, float]:
    """Return the median round trip between each possible leader and its nearest majority."""
    cluster = scenario.cluster
    voters = set(cluster.running) & set(cluster.voters)
    leaders = sorted(voters.difference(cluster.witnesses))
    needed = min(cluster.votes_needed, len(voters)) - 1
    if needed < 1:
        return {}
    overhead_ms = 2 * scenario.network.constant_overhead_ms
    if not scenario.network.link and scenario.network.latency_ms is not None:
        return dict.fromkeys(leaders, 2 * median_ms(scenario.network.latency_ms) + overhead_ms)
    one_way_ms = one_way_medians_ms(scenario, median_ms)
    to_majority_ms = {}
    for leader in leaders:
        peers = voters - {leader}
        trips_ms = [one_way_ms[leader][peer] + one_way_ms[peer][leader] for peer in peers]
        to_majority_ms[leader] = sorted(trips_ms)[needed - 1] + overhead_ms
    return to_majority_ms


def _first_quorum_checks_ms(scenario: Simulated) -> list[float]:
    """Return how soon after its election each server must hear from a quorum, in ms."""
    timeouts, protocol = scaled(scenario.timeouts, scenario.protocol)
    ranges_ms = [timeouts.election_ms] * scenario.cluster.nodes
    for server in timeouts.server:
        if server.election_ms is not None:
            ranges_ms[server.id] = server.election_ms
    interval_ms = timeouts.heartbeat_ms
    if timeouts.tick_ms:
        interval_ms = _rounded_up(interval_ms, timeouts.tick_ms)
    recheck_ms = 0.0
    has_second_chance = protocol.check_quorum is True and "recheck-if-late" not in protocol.quirks
    if has_second_chance and protocol.recheck_ms is not None:
        recheck_ms = median_ms(protocol.recheck_ms)
    checks_ms = []
    for range_ms in ranges_ms:
        window_ms = quorum_window_ms(protocol, range_ms)
        # A leader checks its quorum when a heartbeat is due.
        checks_ms.append(_rounded_up(window_ms, interval_ms) + recheck_ms)
    return checks_ms


def _rounded_up(time_ms: float, step_ms: float) -> float:
    return round(math.ceil(round(time_ms / step_ms, 9)) * step_ms, 6)


def step_down_warning(scenario: Simulated) -> str | None:
    """Return a clause if a new leader checks its quorum before any quorum can respond."""
    if not scenario.protocol.check_quorum:
        return None
    trips_ms = _round_trips_ms(scenario)
    checks_ms = _first_quorum_checks_ms(scenario)
    timeouts = scenario.timeouts
    # The first tick after an election comes early, and polls delay a leader's timer.
    early_ms = timeouts.tick_ms
    late_ms = timeouts.poll_ms[1] if timeouts.polled_by == "server" else 0.0
    margins_ms = {server: checks_ms[server] - trip_ms for server, trip_ms in trips_ms.items()}
    affected = [server for server, margin_ms in margins_ms.items() if margin_ms < early_ms]
    if not affected:
        return None
    worst = min(affected, key=margins_ms.__getitem__)
    is_certain = all(margin_ms < -late_ms for margin_ms in margins_ms.values())
    return (
        f"a new leader {'steps' if is_certain else 'may step'} down before a quorum can respond, "
        f"because the round trip takes {time(trips_ms[worst])} and the quorum is checked after "
        f"about {time(checks_ms[worst])}"
    )


def one_way_medians_ms(
    scenario: Simulated, median: Callable[[Distribution], float]
) -> list[list[float]]:
    """Return the median latency from each server to each other, without a constant overhead."""
    network = scenario.network
    nodes = scenario.cluster.nodes
    shared_ms = median(network.latency_ms) if network.latency_ms else 0.0
    matrix = [list(row) for row in network.matrix or [[shared_ms] * nodes] * nodes]
    for link in network.links_with_matrix():
        if link.latency_ms is not None:
            link_ms = median(link.latency_ms)
            for sender, receiver in link.pairs():
                matrix[sender][receiver] = link_ms
    return matrix


def _value_ms(key: str, scenario: Simulated) -> float:
    timeouts, _ = scaled(scenario.timeouts, scenario.protocol)
    if key == "timeouts.heartbeat_ms":
        return timeouts.heartbeat_ms
    if key == "timeouts.first_ms":
        return timeouts.first_ms[0] if timeouts.first_ms else math.inf
    if key == "timeouts.candidate_ms" and timeouts.candidate_ms:
        return timeouts.candidate_ms[0]
    if key == "protocol.check_quorum_ms":
        return scenario.quorum_window_ms
    return shortest_timeout_ms(scenario.timeouts, scenario.cluster)


def explanation(limit: RoundTripLimit, scenario: Simulated, declared: Mapping[str, Setting]) -> str:
    """Explain what the real system does beyond the limit, and which setting to raise."""
    text = (
        f"At round trips of {time(limit.limit_ms(scenario))} or more, {limit.reason}. The "
        "simulation may not show that."
    )
    names = (name for name in declared if limit.key in declared[name].sets)
    setting = next(names, None)
    return f"{text} To avoid it, raise {setting}." if setting else text


def stated_limit(preset: str, scenario: Simulated, declared: Mapping[str, Setting]) -> str | None:
    """Explain the shortest limit of a preset's scenario, or return None."""
    limits = preset_limits(preset)
    if not limits:
        return None
    limit = min(limits, key=lambda limit: limit.limit_ms(scenario))
    return f"{explanation(limit, scenario, declared)} Source: {limit.source}."
