"""What `raftfast tune` says: the finding, how far it can be trusted, and what to do next."""

from __future__ import annotations

import math
import shlex
from bisect import bisect_right
from collections.abc import Sequence
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from ..printable import joined
from ..tuning.decision import VOUCHING_DAYS
from ..units import DAY_MS, DAY_S, MONTH_DAYS
from .document import Lines
from .words import duration

if TYPE_CHECKING:
    from ..clusters.cluster_data import ClusterData, Stall
    from ..tuning.recommendation import Option, Recommendation
    from .document import Item

DAYS = {"hour": 1 / 24, "day": 1.0, "week": 7.0, "month": MONTH_DAYS, "year": 365.25}
"""In each unit of a rate."""

_NEEDLESS = "needless election"
_LOOK = "look at the network, restarts and clocks"
_RARE = 0.005
"""Elections a month."""
_YEARLY = MONTH_DAYS / DAYS["year"]
_USUAL = ("flags", "environment", "configuration")
"""The texts to paste that need no option."""
_DAY = 0.95
"""From so many days of logs on, their time is given in whole days."""
_STEP = 1.1
"""A timeout is about as long as the shortest one that is advised, if it is longer by less."""
_DEARER = 1.1
"""A longer time without a leader is worth a sentence."""
_SURE = 2.0
"""Ratio of the ends of an interval that is too narrow to matter."""

_MUCH = 0.01
"""Share of time without a leader that is shown as such."""


def finding(found: Recommendation) -> str:
    """What was found out, and what to do."""
    accepted = often(found.objective.needless_per_month, _NEEDLESS)
    expected = often(found.best.expectation.needless_per_month, _NEEDLESS)
    outcome = f"expect {expected}.{_why_not_fewer(found)}"
    value = _named(found, found.best)
    keep = f"{'Keep' if found.present else 'Start with'} {value}."
    none = f"no election timeout up to {time(found.longest_ms)}"
    if found.reason in ("leases", "longer for leases"):
        end = "longest" if found.reason == "leases" else "shortest"
        lost = yearly(found.objective.lost_leases_per_month, "lost lease")
        return (
            f"{value} is about the {end} election timeout with at most {lost}: expect {expected}."
        )
    if found.objective.goal == "availability":
        crashes = often(found.objective.crashes_per_month)
        return f"{value} gives the least time without a leader (crashes: {crashes})."
    if found.reason in ("chosen", "longer") and not found.is_possible:
        now = found.present and often(found.present.expectation.needless_per_month)
        return (
            f"Fix the stalls first: {none} keeps to {accepted}. Until then, {value} leaves "
            f"{expected}{f' (now {now})' if now else ''}, but a crash costs "
            f"{time(found.best.expectation.failover_ms)}."
        )
    has_worse_stalls = not found.reached and found.data is not None and bool(found.data.stalls)
    texts = {
        "chosen": (
            f"{value} is the shortest election timeout with at most {accepted}."
            if found.reached
            else f"{value} survives {_most(found)} stalls: {outcome}"
        ),
        "longer": f"{_trouble(found)} {value} survives {_most(found)} of them: {outcome}",
        "shorter": (
            f"You can shorten the election timeout: {value} still keeps to {accepted}, and a "
            f"crashed leader is replaced in {_failovers(found)}."
        ),
        "keep": (
            f"{keep} {_so_far(found)}"
            if has_worse_stalls
            else f"{keep} You have no more needless elections than you accept, and no much "
            f"shorter election timeout keeps to {accepted}."
        ),
        "few days": (
            f"{keep} {_so_far(found)} {_enough_days(found)}"
            if has_worse_stalls
            else f"{keep} {recorded(found)} cannot vouch for {accepted} with a shorter "
            f"election timeout. {_enough_days(found)}"
        ),
        "stalls": (
            f"{_trouble(found)} Keep {value}, and find out why leaders stall, often a slow disk: "
            f"{none} has much fewer elections."
        ),
        "unexplained": (
            f"{keep} {_unexplained(found)}, and nothing shows that a longer election "
            f"timeout avoids them: {_LOOK}."
        ),
    }
    return texts[found.reason] + _others(found)


def _most(found: Recommendation) -> str:
    """How many of the stalls that cost an election now do not with the new settings."""
    now = found.present and found.present.expectation.needless_per_month
    left = found.best.expectation.needless_per_month
    share = left / now if now else 0.0
    return "nearly all" if share <= 0.1 else "most" if share <= 0.5 else "more"


def _why_not_fewer(found: Recommendation) -> str:
    """Why no longer timeout is recommended although more elections are left than accepted."""
    if found.reached:
        return ""
    evidence = found.cluster.evidence
    known = evidence.days < math.inf
    if known and VOUCHING_DAYS / math.ceil(evidence.days) > found.objective.needless_per_month:
        return f" {recorded(found)} cannot vouch for fewer."
    return " To have fewer takes a much longer one."


def _failovers(found: Recommendation) -> str:
    """How fast a crashed leader is replaced, and how fast with the present settings."""
    now = found.present and found.present.expectation.failover_ms
    best = time(found.best.expectation.failover_ms)
    return f"{best} instead of {time(now)}" if now else best


def _so_far(found: Recommendation) -> str:
    """Why the logs show no trouble although some is expected."""
    expected = often(found.best.expectation.needless_per_month)
    return (
        f"Hardly any election was needless in {days(found)}, but by the length of the stalls, "
        f"expect {expected}."
    )


def _enough_days(found: Recommendation) -> str:
    """From when on the logs can tell more."""
    needed = math.ceil(VOUCHING_DAYS / found.objective.needless_per_month)
    return f"Run this again with {needed} days of {_source(found)}."


def _others(found: Recommendation) -> str:
    """What remains if stalls are not the only cause of too many elections."""
    evidence = found.cluster.evidence
    others = evidence.others / evidence.days * DAYS["month"]
    if found.reason not in ("longer", "stalls") or others <= found.objective.needless_per_month:
        return ""
    have = "has" if evidence.others == 1 else "have"
    return f" {_count(evidence.others, 'other')} {have} no known cause: {_LOOK}."


def _trouble(found: Recommendation) -> str:
    """What stalls cost now."""
    data, now = found.cluster.logs, found.present
    if now is None:
        return ""
    explained, _ = (0, 0) if data is None else data.needless
    lengths = [] if data is None else sorted(stall.length_ms for stall in data.stalls)
    if data is None or not lengths or now.timeout_ms > lengths[-1]:
        cost = often(now.expectation.needless_per_month, _NEEDLESS)
        return f"With {_named(found, now)}, stalls cost {cost}."
    if not explained:
        return (
            f"A leader stalled for {time(lengths[-1])}, longer than the election timeout of "
            f"{_named(found, now)}."
        )
    longest = lengths[-explained:]
    cost = f"cost {_count(explained, 'election')} in {days(found)}"
    return f"{'A stall' if explained == 1 else 'Stalls'} of {_between(longest)} {cost}."


def _between(lengths_ms: Sequence[float]) -> str:
    """The shortest and the longest of ascending times, such as "2.5 to 3.1 s"."""
    low, high = time(lengths_ms[0]), time(lengths_ms[-1])
    unit = f" {high.rpartition(' ')[2]}"
    return high if low == high else f"{low.removesuffix(unit)} to {high}"


def _unexplained(found: Recommendation) -> str:
    """How many elections have no known cause, in which time."""
    elections = () if found.data is None else found.data.elections
    broken = sum(one.cause == "connection" for one in elections)
    unknown = sum(one.cause == "unknown" for one in elections)
    parts = []
    if broken:
        what = "that nobody needed came when connections to a running leader broke"
        parts.append(f"{_count(broken, 'election')} {what}")
    if unknown:
        have = "has" if unknown == 1 else "have"
        parts.append(f"{_count(unknown, 'election')} {have} no known cause")
    return f"In {days(found)}, {' and '.join(parts)}"


def remarks(found: Recommendation, place: str | None = None) -> list[str]:
    """How far the answer can be trusted, and how to set it: a paragraph each."""
    data, cluster = found.data, found.cluster
    if found.reason == "unexplained":
        return [" ".join([*basis(found, data), *data.notes])] if data else []
    texts = []
    if found.best.timeout_ms < _STEP * cluster.shortest_ms:
        trips = time(cluster.shortest_ms)
        texts.append(f"Ten round trips are {trips}; etcd advises no shorter election timeout.")
    elif found.is_shortest and found.best.timeout_ms <= 5 * cluster.scenario.timeouts.heartbeat_ms:
        texts.append("Shorter timeouts need a shorter heartbeat interval, or a faster network.")
    texts += filter(None, (_lease(found), _lost_leases(found), _price(found)))
    if data is not None:
        texts.append(" ".join([*basis(found, data), *data.notes]))
    name = found.varied[-1]
    if found.present is None:
        now = found.cluster.scenario.settings[name]
        texts.append(f"Nothing tells the present {name}; add it, such as -p {name}={now:g}.")
    apply = cluster.scenario.declared_settings[name].apply
    if place == "openshift":
        profiles = "OpenShift has only the profiles Standard and Slower; the table has their cost."
        texts.append(f"{profiles} Its operator restarts the members.")
    elif found.is_new and apply:
        texts.append(apply)
    elif found.is_new:
        names = {} if data is None else {member.id: member.name for member in data.members}
        leader = names.get(data.leader) if data is not None and data.leader else None
        last = f"the leader (now {leader}) last" if leader else "the leader last"
        texts.append(f"All members need the same settings. Restart them one by one, {last}.")
        if place == "kubeadm":
            texts.append(
                "To save a manifest restarts its member: wait until it is healthy each time."
            )
    if found.is_new and place is None and len(found.text) > 2:
        others = [where for where in found.text if where not in _USUAL]
        texts.append(f"For other places: --for {joined(others, 'or')}.")
    return texts


def _lease(found: Recommendation) -> str:
    """When a leader gives up before others would replace it, which settings seldom tell."""
    settings = [f"{name}={value}" for name, value in found.best.settings.items()]
    scenario = found.cluster.scenario.overridden(settings)
    lease_ms = scenario.protocol.check_quorum_ms
    if not scenario.protocol.check_quorum or not 0 < lease_ms < found.best.timeout_ms:
        return ""
    value = _named(found, found.best)
    return (
        f"With {value}, a leader gives up when it has not heard from a majority for "
        f"{time(lease_ms)}, so longer stalls cost an election."
    )


def _lost_leases(found: Recommendation) -> str:
    """How much the timeout matters to a client that holds a lease."""
    best = found.best.expectation
    if best.lost_leases_per_month is None or best.leaseless_ms_per_month is None:
        return ""
    lost = [one.expectation.lost_leases_per_month or 0.0 for one in found.options]
    accepted = found.objective.lost_leases_per_month
    lease = found.cluster.scenario.clients.in_force
    if not max(lost):
        return f"With these timeouts, no outage cost a client of {lease.system} its lease."
    texts = [f"The leases are those of {lease.system}."]
    if best.lost_leases_per_month > accepted:
        texts.append(f"No election timeout keeps to {yearly(accepted, 'lost lease')}.")
    elif accepted == math.inf and best.lost_leases_per_month > max(_YEARLY, _SURE * min(lost)):
        texts.append("Another timeout loses far fewer: to count that, add --lost-leases 1/year.")
    crashes = 0.0
    if lease.holder != "client":
        crashes = found.objective.crashes_per_month
        texts.append(f"Every crash of a leader costs the lease (--crashes: {yearly(crashes)}).")
    if min(lost) > max(lost) / _SURE and min(lost) > _SURE * crashes and len(lost) > 1:
        texts.append(
            "The election timeout hardly matters to clients with a lease: they lose it when "
            "leaders stall, often on a slow disk."
        )
    if 12 * best.lost_leases_per_month >= _RARE:
        away = time(best.leaseless_ms_per_month / best.lost_leases_per_month)
        value = _named(found, found.best)
        texts.append(f"With {value}, a lost lease stops its service for {away} on average.")
    return " ".join(texts)


def _price(found: Recommendation) -> str:
    """What fewer elections cost, if there is less time with a leader."""
    if found.present is None or not found.is_new or found.objective.goal == "availability":
        return ""
    best, now = (one.expectation.outage_ms_per_month for one in (found.best, found.present))
    if best <= _DEARER * now:
        return ""
    crashes = often(found.objective.crashes_per_month, "crash")
    return (
        f"In return, there is no leader for {time(best)} a month instead of {time(now)}, with "
        f"{crashes}. --goal availability keeps that short instead."
    )


def check(found: Recommendation, saved: str | None) -> list[Item]:
    """How to check the answer; `saved` is the file that has the cluster."""
    if found.reason == "unexplained":
        return []
    name = found.varied[-1]
    save = "" if saved else "add --save cluster.toml, and "
    setting = f"{name}={found.best.settings[name]}"
    command = shlex.join(["raftfast", "run", saved or "cluster.toml", "-p", setting])
    return [f"To check this, {save}see the changes of leader in:", Lines([command])]


def _named(found: Recommendation, option: Option) -> str:
    """The setting that decides the election timeout, in the unit that people know."""
    name = found.varied[-1]
    value = option.settings[name]
    return f"{value} ms" if value == option.timeout_ms else f"{name} = {value}"


def basis(found: Recommendation, data: ClusterData) -> list[str]:
    """What the recommendation rests on, and how far it can be trusted."""
    if not data.leader_days or found.counted_per_month is None:
        return []
    if data.stalls:
        stalled = _count(len(data.stalls), "time")
        about = "about " if data.stalls_from == "metrics" else ""
        seen = f"leaders stalled {stalled}, for up to {about}{time(found.longest_stall_ms)}"
    else:
        seen = f"no leader stalled for over {time(data.stall_threshold_ms or 0.0)}"
    explained, unexplained = data.needless
    total = explained + unexplained
    in_vain = f"{_count(total, 'election')} {'was' if total == 1 else 'were'} needless"
    if unexplained and found.reason != "unexplained":
        in_vain += f", {unexplained} of them for no known cause"
    texts = [f"In {recorded(found)}, {seen}, and {in_vain}."]
    low, high = found.counted_per_month
    if high > _SURE * low and found.is_new:
        least = "up to" if low < _RARE else f"{often(low)} to"
        value = _named(found, found.best)
        texts.append(
            f"This is little to go by: it could be {least} {often(high, _NEEDLESS)} with {value}."
        )
        if found.reason != "few days":  # That says so, too.
            texts.append("Run this again in a month.")
    if rhythm := habit(data.stalls):
        texts.append(rhythm)
    return texts


def days(found: Recommendation) -> str:
    """For how long the logs are there."""
    number = (found.data and found.data.leader_days) or 0.0
    return duration(DAY_S * number) if number < _DAY else _count(round(number), "day")


def recorded(found: Recommendation) -> str:
    """How much there is of what tells about stalls, such as "14 days of logs"."""
    return f"{days(found)} of {_source(found)}"


def _source(found: Recommendation) -> str:
    return found.data.stalls_from if found.data else "logs"


def _count(number: int, noun: str) -> str:
    return f"{number or 'no'} {noun}{'' if number == 1 else 's'}"


def often(per_month: float, noun: str = "") -> str:
    """A rate with the unit that gives a handy number, such as "3 a day"."""
    if per_month < _RARE:
        return f"hardly any {noun}".strip()
    for unit, article in (("hour", "an"), ("day", "a"), ("month", "a")):
        number = per_month * DAYS[unit] / DAYS["month"]
        if number >= 2 or unit == "month":
            what = f" {noun}{'' if number == 1 else 's'}" if noun else ""
            return f"{_short(number)}{what} {article} {unit}"
    raise AssertionError


def _short(number: float) -> str:
    """A number with two digits, or all those before the point."""
    if abs(number - 1) < 0.005:
        return "1"
    return f"{number:,.{2 if number < 0.995 else 1 if number < 9.95 else 0}f}"


def yearly(per_month: float, noun: str = "") -> str:
    """A rate of rare events, such as "1.2 a year"."""
    per_year = per_month / DAYS["month"] * DAYS["year"]
    if per_year < _RARE:
        return f"hardly any {noun}" if noun else "hardly ever"
    number = _short(per_year)
    return f"{number}{f' {noun}' if noun else ''}{'s' * (noun != '' and number != '1')} a year"


def without_leader(ms_per_month: float) -> str:
    """How long there is no leader: 32 s/month, or 2 % of time."""
    share = ms_per_month / (DAYS["month"] * DAY_MS)
    return f"{time(ms_per_month)}/month" if share < _MUCH else f"{100 * share:.0f} % of time"


def time(ms: float) -> str:
    return duration(ms / 1000)


_RHYTHMS = ((DAY_S, 900, "day", "%H:%M UTC"), (3_600, 90, "hour", "minute %M"))
"""A period in seconds, how close together stalls must be in it, its name, and how times in it are
written."""
_LONG = 1 / 3
"""Stalls count from this share of the longest one on."""
_STALLS_MIN = 4
_SHARE_MIN = 2 / 3


def habit(stalls: Sequence[Stall]) -> str:
    """Return a sentence about when most of the long stalls come, or "" if that is any time."""
    longest_ms = max((stall.length_ms for stall in stalls), default=0.0)
    ends = [stall.end_s for stall in stalls if stall.length_ms >= _LONG * longest_ms]
    for period_s, window_s, name, form in _RHYTHMS:
        phases = sorted(at_s % period_s for at_s in ends)
        twice = [*phases, *(phase + period_s for phase in phases)]
        counts = [bisect_right(twice, phase + window_s) - i for i, phase in enumerate(phases)]
        first_s = phases[counts.index(max(counts))] if counts else 0.0
        near = [at_s for at_s in ends if (at_s - first_s) % period_s <= window_s]
        # Several stalls in one period are one incident, not a habit.
        times = len({(at_s - first_s) // period_s for at_s in near})
        if times >= _STALLS_MIN and len(near) >= _SHARE_MIN * len(ends):
            at = datetime.fromtimestamp(first_s, UTC).strftime(form)
            share = "All" if len(near) == len(ends) else f"{len(near)} of the"
            return (
                f"{share} {len(ends)} longest stalls came at about {at}: look for a job "
                f"that runs then each {name}, such as a backup."
            )
    return ""
