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
