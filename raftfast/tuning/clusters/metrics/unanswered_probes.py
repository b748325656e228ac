"""Removes the zeros that etcd records as round trips before a peer has first answered.

etcd's smoothed round trip begins at 0. While a peer does not answer, etcd records that value every
5 s instead of every 30 s, so a member that starts late can leave its peers with mostly zeros. They
share the lowest bucket, up to 0.1 ms, with the real round trips of a fast link.
"""

from __future__ import annotations

from collections.abc import Sequence

from .etcd_metrics import Page

_SLOW_LINK_MS = 1.0
"""A link that one end measures as this slow has no real round trips in the lowest bucket."""


def drop_unanswered_probes(pages: Sequence[Page]) -> None:
    """Empty the lowest bucket of each link whose other end shows that it is slow."""
    slow_directions = set()
    for page in pages:
        for peer in page.round_trips:
            if (page.round_trip_ms(peer, pings_ms=()) or 0.0) >= _SLOW_LINK_MS:
                slow_directions.add((page.member, peer))

    for page in pages:
        for peer, probes in page.round_trips.items():
            if (peer, page.member) in slow_directions:
                page.round_trips[peer] = probes.without_zeros()
