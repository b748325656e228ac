"""Removes the zeros that etcd records as round trips before a peer has first answered.

etcd's smoothed round trip begins at 0. While a peer does not answer, etcd records that value every
5 s instead of every 30 s, so a member that starts late can leave its peers with mostly zeros. They
share the lowest bucket, up to 0.1 ms, with the real round trips of a fast link.
"""

from collections.abc import Sequence

from .etcd_metrics import Cumulative, Page

_SLOW_LINK_MS = 1.0
"""A link that one end measures as this slow has no real round trips in the lowest bucket."""
_TYPICAL_QUANTILE = 0.4
"""The quantile that shows whether a link is slow. It lies below the median, because half of the
probes open a new connection, which takes long with TLS even on a fast link. It is not much lower,
because this end can have zeros too."""
_SAME_LINK_FACTOR = 4.0
"""The probes that remain may be this many times as slow as the other end's probes. A bucket spans a
factor of two."""


def drop_unanswered_probes(pages: Sequence[Page]) -> None:
    """Empty the lowest bucket of a link's probes if the other end suggests that it holds zeros.

    A page is one member's /metrics. Its `round_trips` has a histogram for each peer.
    """
    slow_ms: dict[tuple[str | None, str | None], float] = {}
    for page in pages:
        for peer, probes in page.round_trips.items():
            if round_trip_ms := _slow_round_trip_ms(probes):
                slow_ms[page.member, peer] = round_trip_ms

    for page in pages:
        for peer, probes in page.round_trips.items():
            other_end_ms = slow_ms.get((peer, page.member))
            if other_end_ms is None:
                continue
            answered = probes.without_zeros()
            # If only much slower probes remain, they were stalls, and the link is fast after all.
            if _typical_ms(answered) <= _SAME_LINK_FACTOR * other_end_ms:
                page.round_trips[peer] = answered


def _slow_round_trip_ms(probes: Cumulative) -> float | None:
    if _typical_ms(probes) < _SLOW_LINK_MS:
        return None
    return probes.median_ms()


def _typical_ms(probes: Cumulative) -> float:
    histogram = probes.histogram()
    return 0.0 if histogram is None else histogram.quantile_ms(_TYPICAL_QUANTILE)
