"""The part of a scenario that decides its results."""

from __future__ import annotations

from dataclasses import dataclass

from . import schema
from .clients import Clients


@dataclass(frozen=True)
class Simulated:
    """The values that decide the results of a trial: the seed and the tables of a valid
    scenario."""

    seed: int
    cluster: schema.Cluster
    timeouts: schema.Timeouts
    protocol: schema.Protocol
    network: schema.Network
    node: schema.Node
    scenario: schema.Start
    stop: schema.Stop
    clients: Clients

    @property
    def outage_ms(self) -> float | None:
        """The length of an outage to assume if none was seen: the longest election timeout.

        None unless trials end after a fixed duration.
        """
        return None if self.stop.lasting_ms is None else self.timeouts.election_ms[1]
