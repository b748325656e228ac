"""Infers how many round trips etcd's connecting probe takes, which depends on TLS.

etcd sends two probes to each peer, and records both in one histogram. One probe takes a round trip.
The other opens a connection first, and takes two round trips in all, or three with TLS 1.3, or four
with TLS 1.2. The histogram alone often fits several of these numbers, so a ping decides.
"""

from collections.abc import Sequence
from typing import NamedTuple

WITHOUT_TLS = 2
_WITH_TLS = (3, 4)
_TOLERANCE = 0.05
"""The relative difference up to which two round trips agree."""
_DISTANT_MS = 10.0
"""Below this round trip, no recommendation depends on the handshakes."""


class Probes(NamedTuple):
    """The probes of one link: their mean, and the limits of the buckets of both kinds."""

    mean_ms: float
    plain_bucket_ms: tuple[float, float]
    connecting_bucket_ms: tuple[float, float]

    def round_trip_ms(self, trips: int) -> float:
        """Return the round trip that explains the mean, if the connecting probe takes `trips`."""
        return 2 * self.mean_ms / (1 + trips)

    def fits(self, trips: int) -> bool:
        round_trip_ms = self.round_trip_ms(trips)
        fits_plain_probe = _is_within(round_trip_ms, self.plain_bucket_ms)
        return fits_plain_probe and _is_within(trips * round_trip_ms, self.connecting_bucket_ms)

    def refutes(self, trips: int) -> bool:
        """Stalls can raise the mean, but nothing lowers it."""
        low_ms, _ = self.plain_bucket_ms
        return self.round_trip_ms(trips) < (1 - _TOLERANCE) * low_ms

    def agrees(self, ping_ms: float, trips: int) -> bool:
        return self.fits(trips) and _is_within(self.round_trip_ms(trips), (ping_ms, ping_ms))


class Handshakes(NamedTuple):
    """What the probes of a cluster show about its connections.

    Attributes:
        trips: The number of round trips of a connecting probe. If in doubt, it is the smallest
            number, so that no round trip is underestimated.
        may_have_tls: Whether TLS would also explain the probes, and no ping has decided.
        longest_probe_ms: The longest time that a probe with TLS can take on a healthy link, or 0.
    """

    trips: int = WITHOUT_TLS
    may_have_tls: bool = False
    longest_probe_ms: float = 0.0


def infer_handshakes(
    links: Sequence[Probes], pings_ms: Sequence[float], unmeasured: int
) -> Handshakes:
    """All links of a cluster use the same protocol, so each link is evidence for the others.

    `unmeasured` is the number of links without probes.
    """

    def agreeing_pings(trips: int) -> int:
        count = sum(any(link.agrees(ping_ms, trips) for link in links) for ping_ms in pings_ms)
        # The ping of a shorter link without probes can look like TLS on a longer link.
        return count if trips == WITHOUT_TLS else count - unmeasured

    distant = [link for link in links if link.round_trip_ms(WITHOUT_TLS) >= _DISTANT_MS]
    with_tls = [trips for trips in _WITH_TLS if not any(link.refutes(trips) for link in distant)]
    best = max([WITHOUT_TLS, *with_tls], key=agreeing_pings)  # Of equal ones, the first wins.
    is_decided = agreeing_pings(best) > 0
    if is_decided:
        with_tls = [trips for trips in with_tls if trips == best]
    tls_probes_ms = [
        trips * link.round_trip_ms(trips)
        for trips in with_tls
        for link in distant
        if link.fits(trips)
    ]
    return Handshakes(
        trips=best,
        may_have_tls=bool(tls_probes_ms) and not is_decided,
        longest_probe_ms=max(tls_probes_ms, default=0.0),
    )


def _is_within(time_ms: float, limits_ms: tuple[float, float]) -> bool:
    low_ms, high_ms = limits_ms
    return (1 - _TOLERANCE) * low_ms <= time_ms <= (1 + _TOLERANCE) * high_ms
