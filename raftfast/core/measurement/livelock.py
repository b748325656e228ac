"""Recognises a trial whose servers would campaign millions of times without electing a leader."""

from ..constants import *
from .availability import Availability
from .counters import Counters


class Livelock:
    """Times *stretches* of LIVELOCK_CAMPAIGNS campaigns and pre-campaigns within one outage.

    A trial is hopeless if the pace of a stretch would exceed TERMS_MAX terms, or four times as many
    campaigns, before its time limit. If the scenario has faults, the end of a fault may still bring
    a leader, so the campaigns must also be less than LIVELOCK_GAP_NS apart.
    """

    def __init__(self, counters: Counters, availability: Availability, end_ns: int) -> None:
        self.counters = counters
        self.availability = availability
        self.end_ns = end_ns
        # These describe the current stretch. `outage_ns` is the start of its outage, or -1.
        self.outage_ns = -1
        self.began_ns = 0
        self.began_term = 0
        self.campaigns = 0

    def clear(self) -> None:
        self.outage_ns = -1

    def is_hopeless(self, term: int, now: int, has_faults: bool) -> bool:
        """Count a campaign or a pre-campaign, and return whether the trial should be given up."""
        outage_ns = self.outage_began_ns()
        if outage_ns < 0:
            return False
        if term >= TERMS_MAX - 2 * SERVERS_SIZE and self.campaigns >= LIVELOCK_CAMPAIGNS // 2:
            return outage_ns == self.outage_ns
        if outage_ns != self.outage_ns:
            self.begin_stretch(outage_ns, term, now)
        self.campaigns += 1
        if self.campaigns % LIVELOCK_CAMPAIGNS != 0:
            return False

        took_ns = max(now - self.began_ns, 1)
        stretches_left = min((self.end_ns - now) // took_ns, TERMS_MAX)
        lacks_terms = term + stretches_left * (term - self.began_term) >= TERMS_MAX
        is_endless = stretches_left * LIVELOCK_CAMPAIGNS >= 4 * TERMS_MAX
        may_recover = has_faults and took_ns // LIVELOCK_CAMPAIGNS >= LIVELOCK_GAP_NS
        self.began_ns = now
        self.began_term = term
        return (lacks_terms or is_endless) and not may_recover

    def begin_stretch(self, outage_ns: int, term: int, now: int) -> None:
        self.outage_ns = outage_ns
        self.began_ns = now
        self.began_term = term
        self.campaigns = 0

    def outage_began_ns(self) -> int:
        """Return since when the cluster has had no working leader, or -1 if it has one."""
        if self.availability.enabled:
            return -1 if self.availability.available else self.availability.unavailable_since_ns
        return -1 if self.counters.leaders > 0 else self.counters.leaderless_since_ns
