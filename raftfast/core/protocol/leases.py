"""Leader leases by clocks that tick or drift, or with tuned timeouts.

During a lease, a server that heard from a leader refuses votes or pre-votes to others. With exact
clocks and fixed timeouts, `RaftServers` measures leases itself, from the last contact.
"""

from __future__ import annotations

from ..config import EngineConfig
from ..primitives.arrays import integers
from ..world.clock import Clock
from .dynatune import Dynatune
from .raft import RaftServers


class Leases:
    """The length of every server's leases, by its own clock and timeouts.

    `lease_timeout` is how long pre-votes are refused, `sticky_timeout` how long votes are, in ns or
    ticks. A timeout tuned by Dynatune replaces the first. `sticky_factor` times the tuned timeout
    replaces the second, unless the factor is 0. `enabled` is 0 if `RaftServers` measures leases
    itself.
    """

    def __init__(self, clock: Clock, dynatune: Dynatune, raft: RaftServers) -> None:
        self.clock = clock
        self.dynatune = dynatune
        self.raft = raft

    def configure(self, config: EngineConfig) -> None:
        """Apply the lease settings of a scenario. Nothing else can be called before."""
        varies = config.tick_ns > 0 or config.drift_ppm > 0.0 or self.dynatune.enabled > 0
        self.enabled = int(varies and (config.voting.pre_vote > 0 or config.voting.sticky > 0))
        self.sticky_factor = config.voting.sticky_factor
        self.lease_timeout = integers(config.voting.lease_timeout)
        self.sticky_timeout = integers(config.voting.sticky_timeout)
        if self.enabled:
            self.raft.use_explicit_leases()

    def skip_stall(self, server: int, since: int) -> None:
        """Extend the leases of `server` by the ticks that it missed since `since` (ns)."""
        self.raft.set_lease(
            server,
            self.clock.after_stall(server, self.raft.lease_until[server], since),
            self.clock.after_stall(server, self.raft.sticky_until[server], since),
        )

    def renew(self, server: int, contact: int) -> None:
        """Start the leases of `server` at `contact`, when it heard from a leader."""
        lease = self.lease_timeout[server]
        sticky = self.sticky_timeout[server]
        tuned = self.dynatune.timeout[server]
        if tuned > 0:
            lease = tuned
            if self.sticky_factor > 0:
                sticky = self.sticky_factor * tuned
        until = self.clock.expires_at(server, lease, 0, contact)
        sticky_until = until
        if sticky != lease:
            sticky_until = self.clock.expires_at(server, sticky, 0, contact)
        self.raft.set_lease(server, until, sticky_until)
