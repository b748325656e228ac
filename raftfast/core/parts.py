"""The parts of a simulation, made for one scenario."""

from __future__ import annotations

from .config import EngineConfig
from .constants import *
from .measurement.availability import Availability
from .measurement.counters import Counters
from .measurement.safety import Safety
from .measurement.stop import Stop
from .measurement.trace_buffer import TraceBuffer
from .primitives.arrays import integers
from .primitives.functions import *
from .protocol.backoff import Backoff
from .protocol.custom_timeouts import CustomTimeouts
from .protocol.detector import Detector
from .protocol.leases import Leases
from .protocol.raft import RaftServers
from .protocol.timeouts import Timeouts
from .shortcuts.quiet_time import QuietTime
from .shortcuts.undisturbed import Undisturbed
from .world.clock import Clock
from .world.disks import Disks
from .world.distributions import Distributions
from .world.faults import Faults
from .world.lease_holder import LeaseHolder
from .world.network import Network
from .world.queue import Queue
from .world.rng import Rng
from .world.server_queue import ServerQueue


class Parts:
    """All parts of an `Ensemble`, and the settings that it reads itself.

    The capacities limit the deliveries in flight or waiting, the terms, and the rows of the trace.

    `has_optional_features` is 1 if the scenario needs more than messages and timers: busy servers,
    repolls, faults, kept votes, Dynatune or a Python class. `uses_slow_path` is 1 if it does, or if
    the trial is traced. Other trials skip the methods for these features.
    """

    def __init__(
        self, config: EngineConfig, queue_capacity: int, term_capacity: int, trace_capacity: int
    ) -> None:
        nodes = config.nodes
        self.nodes = nodes
        self.rng = Rng()
        self.queue = Queue(queue_capacity)
        self.distributions = Distributions(self.rng, config.distributions, config.pool)
        self.trace_buffer = TraceBuffer(trace_capacity, nodes)
        self.clock = Clock(self.rng, nodes)
        self.clock.configure(config)
        detector = Detector(nodes, config.detector, config.heartbeat_ns, queue_capacity)
        self.raft = RaftServers(config.voting)
        self.strategy = CustomTimeouts(self.raft, config.strategy, config.tick_ns)
        self.timeouts = Timeouts(
            self.clock, detector, config.timeout_ranges, config.up, config.timers, self.strategy
        )
        self.dynatune = detector.dynatune
        self.uses_dynatune = self.dynatune.enabled
        self.leases = Leases(self.clock, self.dynatune, self.raft)
        self.leases.configure(config)
        self.uses_leases = self.leases.enabled
        self.backoff = Backoff(self.timeouts, self.raft, config.backoff, config.logs_can_differ)
        self.network = Network(
            self.queue, self.distributions, self.raft, self.trace_buffer, self.dynatune, config
        )
        self.repoll_ns = config.repoll_ns
        self.recheck = config.recheck
        self.catch_up_ns = config.catch_up_ns
        self.overlapped_writes = config.overlapped_writes
        self.timer_before_write = config.timer_before_write
        # Whether `continue_candidacy` has anything to do.
        self.has_candidacy_rules = int(
            self.repoll_ns > 0 or self.backoff.enabled > 0 or self.recheck != NONE
        )
        self.server_queue = ServerQueue(self.distributions, self.queue, config)
        self.disks = Disks(self.network, self.leases, self.timeouts, self.server_queue, config)
        self.clients_write = int(config.writes.interval != NONE)
        self.safety = Safety(config.voting.voters, config.loses_state, term_capacity)
        self.counters = Counters(nodes, config.loses_state, term_capacity)
        self.can_be_busy = self.server_queue.can_be_busy
        self.has_writes = self.server_queue.has_writes
        self.configure_start(config)
        self.stop = Stop(self.network, config)
        self.configure_faults(config)
        self.quiet_time = QuietTime(self.disks, self.stop)
        self.undisturbed = Undisturbed(
            self.timeouts, self.network, self.safety, self.counters, self.stop
        )
        self.configure_shortcuts(config)
        self.columns = integers(1)
        self.stride = 1
        self.row = 0  # of the trial that is running, for reports of progress
        self.lanes_row = integers(COLUMNS_SIZE)
        self.events = 0
        self.is_fresh = 0  # the servers are still as at the start of a trial
        # The server of the last event, which may continue with its queue.
        self.last_server = NONE
        self.cancelled = 0
        self.status = STATUS_DONE
        self.now = 0

    def reconfigure(self, config: EngineConfig) -> None:
        """Change to a configuration that differs only in `config.RECONFIGURABLE`."""
        self.raft.set_times(config.voting)
        self.leases.configure(config)
        self.timeouts.set_ranges(config.timeout_ranges)
        self.timeouts.heartbeat_ns = config.heartbeat_ns
        self.reconfigure_network(config)

    def reconfigure_network(self, config: EngineConfig) -> None:
        """Change to a configuration that differs only in `config.NETWORK_FIELDS`."""
        self.distributions.load(config.distributions, config.pool)
        self.disks.forget_period()
        self.network.set_latency(config.latency, config.probabilities)
        self.configure_shortcuts(config)

    def configure_shortcuts(self, config: EngineConfig) -> None:
        """Find out whether heartbeats can be skipped, and campaigns settled at once."""
        self.quiet_time.configure(config)
        self.has_quiet_time = self.quiet_time.enabled
        self.undisturbed.configure(config, self.has_optional_features)
        self.settles_campaigns = self.undisturbed.enabled
        # An expired timer begins a campaign, whatever happened before.
        self.settles_first = int(
            self.undisturbed.enabled
            and self.stop.ends_with_leader
            and not self.timeouts.free_running
            and not self.backoff.enabled
        )

    def configure_start(self, config: EngineConfig) -> None:
        """Set how trials start: which servers run, their logs, and whether one of them leads."""
        self.eligible = integers(config.eligible)
        self.logs = integers(config.logs)
        self.distinct_logs = config.distinct_logs
        self.ranked = int(config.timers.rank_delay > 0)
        self.crash = config.crash
        self.steady = config.steady
        self.synchronised = config.synchronised
        self.first_leader = config.leader
        self.first_terms = integers(config.terms or [config.crash or config.steady] * self.nodes)
        self.lowest_term = min(self.first_terms)
        for i in range(self.nodes):
            self.raft.set_log(i, self.logs[i])
        # With Dynatune, append requests carry its measurements instead.
        if config.stop_on == STOP_ON_DURATION and not self.uses_dynatune:
            self.raft.let_logs_grow(config.duration_ns)

    def configure_faults(self, config: EngineConfig) -> None:
        """Set up the faults of the scenario, and find out whether it needs extra checks."""
        self.faults = Faults(self.disks, self.safety, self.counters, self.stop, config)
        self.has_faults = int(self.faults.rows > 0)
        self.lease_holder = LeaseHolder(self.rng, config.lease)
        can_fail = int(self.has_faults or self.steady or self.lease_holder.enabled)
        self.availability = Availability(
            self.network, self.server_queue, self.lease_holder, can_fail
        )
        self.has_optional_features = int(
            self.can_be_busy
            or self.repoll_ns > 0
            or self.has_faults
            or self.safety.keeps_votes
            or self.uses_dynatune
            or config.tcp
            or config.strategy.kind == STRATEGY_PYTHON
        )
