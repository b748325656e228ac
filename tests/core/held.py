"""A reference model of the holds in docs/reference/scenarios.md. It uses nothing of raftfast."""

import math
from typing import NamedTuple

KINDS = {"crash": "down", "pause": "paused", "slow": "slow"}
KINDS |= dict.fromkeys(("isolate", "partition", "block"), "cut")
RELEASES = {"restart": "down", "resume": "paused", "unblock": "cut", "crash": "paused"}


class Hold(NamedTuple):
    kind: str
    target: object  # a server, or a link as (sender, receiver)
    entry: int = -1  # the event's place in the script
    until_ns: float = math.inf
    add_ns: int = 0
    since_ns: int = 0


def held(holds, kind, absent=()):
    """The targets that are held. `absent` are the servers of cluster.down."""
    return {hold.target for hold in holds if hold.kind == kind} | set(absent)


def delay_ns(holds, link):
    return sum(hold.add_ns for hold in holds if hold.kind == "slow" and hold.target == link)


def in_force(holds, now_ns):
    return frozenset(hold for hold in holds if hold.until_ns > now_ns)


def after(holds, entry, event, targets, now_ns, absent):
    """The holds after one occurrence of an event, which affects these servers or links."""
    do = event["do"]
    if do == "heal":
        return frozenset(hold for hold in holds if hold.kind not in ("cut", "slow"))
    if do in RELEASES:
        holds = {x for x in holds if x.kind != RELEASES[do] or x.target not in targets}
    if do not in KINDS:
        return frozenset(holds)

    earlier = {hold for hold in holds if hold.entry == entry}
    if event.get("groups") == "random":
        holds = holds - earlier
    if do in ("crash", "pause"):
        targets = set(targets) - {hold.target for hold in earlier}
    if do == "pause":
        targets = targets - held(holds, "down", absent)
    until_ns = now_ns + round(event["for_ms"] * 1e6) if "for_ms" in event else math.inf
    add_ns = round(event.get("add_ms", 0) * 1e6)
    new = {Hold(KINDS[do], target, entry, until_ns, add_ns, now_ns) for target in targets}
    return frozenset(holds | new)


class Disks:
    """The stalls that wait for each server's next write, and the end of its last stalled write."""

    def __init__(self):
        self.waiting_ns = {}
        self.busy_until_ns = {}

    def stall(self, servers, length_ns, now_ns):
        """Add a stall, and return the ways in which it meets other stalls."""
        meetings = []
        for server in servers:
            if self.waiting_ns.get(server):
                meetings.append("stalls wait for one write")
            if self.busy_until_ns.get(server, 0) > now_ns:
                meetings.append("a stall during a stalled write")
            self.waiting_ns[server] = max(self.waiting_ns.get(server, 0), length_ns)
        return meetings

    def write(self, server, now_ns):
        """Begin a stalled write, and return its end."""
        end_ns = max(self.busy_until_ns.get(server, 0), now_ns + self.waiting_ns.pop(server))
        self.busy_until_ns[server] = end_ns
        return end_ns

    def crash(self, server):
        self.busy_until_ns.pop(server, None)
