"""Summarises a traced trial, with one entry for each term and each fault."""

import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import groupby
from typing import Any

from raftfast._util.wording import counted, joined
from raftfast._util.wrapping import wrap
from raftfast.scenarios.scenario import Scenario
from .campaigns import Answer, Campaign, campaigns
from .events import Sides, TraceEvent, link_fault_text, servers_text

_WIDTH = 80
_TERM_COLUMN = 11
_SPLIT_VOTE = "split vote"


@dataclass(frozen=True)
class Term:
    """The campaigns and pre-campaigns for one term. A candidate needs `needed` votes."""

    number: int
    needed: int
    campaigns: list[Campaign] = field(default_factory=list)
    pre_campaigns: list[Campaign] = field(default_factory=list)

    @property
    def at_ms(self) -> float:
        """The time at which the term's first campaign or pre-campaign began."""
        return _first_campaign([self]).at_ms

    @property
    def end_ms(self) -> float:
        """The time at which the term's last campaign or pre-campaign ended.

        It is infinite if a campaign was still running when the trial ended.
        """
        end_times_ms = [campaign.end_ms for campaign in campaigns_in([self])]
        return max(math.inf if end_ms is None else end_ms for end_ms in end_times_ms)

    @property
    def winner(self) -> Campaign | None:
        """The campaign that won the term, or None if no campaign won."""
        return next((campaign for campaign in self.campaigns if campaign.end == "won"), None)

    @property
    def is_split(self) -> bool:
        """Whether no candidate won even though the candidates' votes add up to a quorum."""
        votes = sum(len(campaign.votes) for campaign in self.campaigns)
        return self.winner is None and len(self.campaigns) > 1 and votes >= self.needed

    @property
    def failure(self) -> str:
        """The reason why the term has no leader, such as "split vote".

        It is "" if the term has a leader or had no campaigns.
        """
        if self.winner is not None or not self.campaigns:
            return ""
        waiting = [
            campaign.server for campaign in self.campaigns if len(campaign.votes) >= self.needed
        ]
        if waiting:  # `wait_for` requires more responses than a majority.
            return f"{_server_list(waiting)} waited for more responses"
        return _SPLIT_VOTE if self.is_split else "no majority"

    def words(self) -> str:
        """Describe the term's candidates, their votes, and who won or why nobody did."""
        return "; ".join([*self._election(), *self._failed_pre_campaigns()])

    def to_dict(self) -> dict[str, Any]:
        winner = self.winner
        leader = leader_at_ms = None
        if winner is not None:
            leader = winner.server
            leader_at_ms = winner.end_ms
        return {
            "term": self.number,
            "at_ms": self.at_ms,
            "votes_needed": self.needed,
            "leader": leader,
            "leader_at_ms": leader_at_ms,
            "campaigns": [_campaign_dict(campaign) for campaign in self.campaigns],
            "pre_campaigns": [_campaign_dict(pre_campaign) for pre_campaign in self.pre_campaigns],
            "text": self.words(),
        }

    def _election(self) -> Iterator[str]:
        if not self.campaigns:
            return
        winner = self.winner
        others = [campaign for campaign in self.campaigns if campaign is not winner]
        if winner is not None:
            votes = servers_text(winner.votes)
            yield f"S{winner.server} wins at {winner.end_ms:.1f} with votes from {votes}"
            yield from (f"S{other.server} gets {_votes(other)}" for other in others)
            return
        votes = ", ".join(f"S{other.server} gets {_votes(other)}" for other in others)
        yield f"{self.failure}: {votes}; {self.needed} needed"
        yield from missing_votes(others, self.is_split)

    def _failed_pre_campaigns(self) -> Iterator[str]:
        """Yield a description of each server's last failed pre-campaign."""
        failed: dict[int, list[Campaign]] = {}
        for pre_campaign in self.pre_campaigns:
            if pre_campaign.end != "won":
                failed.setdefault(pre_campaign.server, []).append(pre_campaign)
        overtaken = [
            server
            for server, failures in failed.items()
            if len(failures) == 1 and failures[0].end == "overtaken"
        ]
        if overtaken:
            yield f"{_server_list(overtaken)} only pre-campaigned"
        for server, failures in failed.items():
            if server not in overtaken:
                repeats = f" {len(failures)} times, and last" if len(failures) > 1 else " and"
                votes = f"{_votes(failures[-1])} of {counted(self.needed, 'vote')}"
                text = f"S{server} pre-campaigned{repeats} got {votes}"
                reasons = ", ".join(missing_votes(failures[-1:], False))
                yield f"{text}: {reasons}" if reasons else text


def summary(scenario: Scenario, events: Sequence[TraceEvent]) -> list[Term]:
    """Return the terms of a trial, ordered by the start of their first campaign."""
    needed = scenario.cluster.votes_needed
    terms: dict[int, Term] = {}
    for campaign in campaigns(scenario, events):
        term = terms.setdefault(campaign.term, Term(campaign.term, needed))
        if campaign.is_pre:
            term.pre_campaigns.append(campaign)
        else:
            term.campaigns.append(campaign)
    return list(terms.values())


def summary_lines(terms: Iterable[Term], events: Sequence[TraceEvent]) -> list[str]:
    """Return the terms and faults in chronological order, as lines of at most 80 columns."""
    entries = list(_chosen_timeouts(events))
    entries += [(term.at_ms, f"term {term.number:<3} {term.words()}") for term in terms]
    entries += faults(events)
    entries += _rule_actions(events)
    entries.sort(key=lambda entry: entry[0])
    indent = " " * (_TERM_COLUMN + 9)
    lines = []
    for at_ms, text in entries:
        lines += wrap(
            f"{at_ms:9.1f}  {text}", _WIDTH, subsequent_indent=indent, break_on_hyphens=False
        )
    return lines


def _chosen_timeouts(events: Iterable[TraceEvent]) -> Iterator[tuple[float, str]]:
    """Yield each campaign under a user's strategy, with the expired timeout and the new one."""
    expired: dict[int | None, TraceEvent] = {}
    for event in events:
        if event.timeout_ms is None:
            continue
        if event.event == "timeout":
            expired[event.server] = event
            continue
        verb = "campaigns" if event.role == "candidate" else "pre-campaigns"
        text = f"S{event.server} {verb} with a timeout of {event.timeout_ms:.1f}"
        timer = expired.pop(event.server, None)
        if timer is not None and timer.at_ms == event.at_ms:
            text += f", after waiting {timer.timeout_ms:.1f} since {timer.began_ms:.1f}"
        yield event.at_ms, text


def _rule_actions(events: Iterable[TraceEvent]) -> Iterator[tuple[float, str]]:
    """Yield when each server first took each action of a rule, and how often it did so."""
    times_ms: dict[tuple[int | None, str], list[float]] = {}
    for event in events:
        if event.action is not None:
            name, _, _ = event.action.partition("(")
            times_ms.setdefault((event.server, name), []).append(event.at_ms)
    for (server, name), call_times_ms in times_ms.items():
        repeats = (
            f" {len(call_times_ms):,} times, last at {call_times_ms[-1]:.1f}"
            if len(call_times_ms) > 1
            else ""
        )
        if name != "attach":  # A note alone changes nothing.
            yield call_times_ms[0], f"S{server} calls {name}(){repeats}"


def faults(events: Iterable[TraceEvent]) -> Iterator[tuple[float, str]]:
    """Yield the time and description of each fault, commit, and leader that steps down."""
    led: dict[int | None, int | None] = {}
    for (at_ms, _, _, _), group in groupby(events, _fault_key):
        same = list(group)
        if same[0].is_link_fault:
            yield at_ms, link_fault_text(same)
            continue
        for event in same:
            if event.event == "lead" or event.role == "leader":
                led[event.server] = event.term
            if event.event == "lead":
                yield at_ms, f"S{event.server} leads term {event.term}"
            elif event.event == "crash" and event.broadcast_ms is not None:
                yield at_ms, f"S{event.server} crashes as the leader of term {event.term}"
            elif event.event in ("crash", "restart", "pause", "resume", "commit"):
                yield at_ms, f"S{event.server} {event.words()}"
            elif event.before == "leader":
                # Without a higher term, only check-quorum makes a leader step down.
                resigned = led.get(event.server) == event.term
                why = "no quorum responds" if resigned else f"it hears of term {event.term}"
                yield at_ms, f"S{event.server} steps down: {why}"


def _fault_key(event: TraceEvent) -> tuple[float, str, float | None, Sides | None]:
    """Return a grouping key that is equal for link faults that differ only in their link."""
    return event.at_ms, event.event, event.add_ms, event.groups


def _votes(campaign: Campaign) -> str:
    return f"{len(campaign.votes)} ({servers_text(campaign.votes)})"


def _server_list(servers: Iterable[int]) -> str:
    return joined([f"S{server}" for server in servers])


def missing_votes(
    campaigns: Sequence[Campaign], is_split: bool = False, *, omit_down: bool = False
) -> Iterator[str]:
    """Yield each reason why candidates did not get votes, naming the voters and candidates.

    After a split vote, voters that chose another candidate or were down are not mentioned. With
    `omit_down`, voters that were down are never mentioned.
    """
    candidates: dict[tuple[str, tuple[int, ...]], list[int]] = {}
    for campaign in campaigns:
        voters: dict[str, list[int]] = {}
        for server, response in campaign.answers.items():
            if server in campaign.votes:
                continue
            if response.state == "down" and (is_split or omit_down):
                continue
            if response.has_voted and is_split:
                continue
            voters.setdefault(_reason(campaign, response), []).append(server)
        for reason, missing in voters.items():
            candidates.setdefault((reason, tuple(missing)), []).append(campaign.server)
    alone = len(campaigns) == 1
    for (reason, servers), asking in candidates.items():
        yield reason.format(
            voters=_server_list(servers),
            candidate="it" if alone else _server_list(asking),
            requests="its requests" if alone else f"requests from {_server_list(asking)}",
        )


def _reason(campaign: Campaign, response: Answer) -> str:
    """Return why a voter's vote is missing, as a template with fields for voters and candidate."""
    because = f" ({response.reason})" if response.reason else ""
    texts = {
        "refused": "{voters} refused {candidate}" + because,
        "ignored": "{voters} ignored {candidate}" + because,
        "down": "{voters} down",
        "lost": "{requests} to {voters} lost",
        "answer lost": "responses from {voters} to {candidate} lost",
        "answer ignored": "{candidate} ignored the responses from {voters}",
    }
    if response.state in texts:
        return texts[response.state]
    until = {
        "": "the trial ended",
        "crashed": "{candidate} crashed",
        "overtaken": f"{{candidate}} heard of term {campaign.overtaken_by}",
        "repeated": "{candidate} campaigned again",
        "stopped": "{candidate} gave up",
    }[campaign.end]
    return until + " before {voters} responded"


def _campaign_dict(campaign: Campaign) -> dict[str, Any]:
    no_votes = [
        {"server": server, "state": response.state, "reason": response.reason or None}
        for server, response in campaign.answers.items()
        if server not in campaign.votes
    ]
    return {
        "server": campaign.server,
        "at_ms": campaign.at_ms,
        "votes": campaign.votes,
        "end": campaign.end or None,
        "end_ms": campaign.end_ms,
        "overtaken_by": campaign.overtaken_by,
        "no_votes": no_votes,
    }


def caption(term: Term) -> str:
    """Return a term's plot caption, with the vote counts and the reasons for missing votes."""
    if term.winner is not None:
        result = f"S{term.winner.server} wins with {counted(len(term.winner.votes), 'vote')}"
        first = _first_campaign([term])
        return result if first.end == "won" else f"{_failure_text(first)}; then {result}"
    if not term.campaigns:
        return term.words()
    votes = (f"{len(campaign.votes)} for S{campaign.server}" for campaign in term.campaigns)
    reasons = missing_votes(term.campaigns, term.is_split)
    return "; ".join([f"{term.failure}: {', '.join(votes)}, {term.needed} needed", *reasons])


def finding(
    terms: Sequence[Term], leader: int | None, from_ms: float, to_ms: float, has_rules: bool = False
) -> str:
    """Return one or two sentences on how long an election took, and why.

    `terms` are the terms between `from_ms` and `to_ms`. `leader` is the server that has led since
    `from_ms`, or None.
    """
    # A rule may have ignored expired timers.
    inactivity = "no server campaigned" if has_rules else "no election timer expired"
    winner = next((term.winner for term in reversed(terms) if term.winner is not None), None)
    took_ms = to_ms - from_ms
    if winner is not None and winner.end_ms is not None:
        took_ms = winner.end_ms - from_ms
        result = f"S{winner.server} became leader after {took_ms:,.0f} ms"
    elif leader is not None:
        result = f"S{leader} led throughout"
    else:
        result = f"No leader within {took_ms:,.0f} ms"
    reasons = _failure_reasons(terms)
    if reasons:
        return f"{result}: {'; '.join(reasons)}."
    if not terms:
        return f"{result}." if leader is not None else f"{result}: {inactivity}."
    first = _first_campaign(terms)
    waited_ms = first.at_ms - from_ms
    voted_ms = took_ms - waited_ms
    is_quick = winner is not None and voted_ms < 0.1 * took_ms
    if first.end != "won" and not is_quick:
        return f"{result}. {_failure_text(first)}."
    if waited_ms <= 0:
        return f"{result}."
    slowness = "" if is_quick else f", and voting took {voted_ms:,.0f} ms"
    return f"{result}: {inactivity} for {waited_ms:,.0f} ms{slowness}."


def _failure_reasons(terms: Iterable[Term]) -> list[str]:
    """Return why terms had no leader, as in "split votes in terms 2 and 3"."""
    failures: dict[str, list[str]] = {}
    for term in terms:
        if term.failure:
            failures.setdefault(term.failure, []).append(str(term.number))
    reasons = []
    for failure, numbers in failures.items():
        is_plural = failure == _SPLIT_VOTE and len(numbers) > 1
        reason = "split votes" if is_plural else failure
        reasons.append(f"{reason} in {_terms(numbers)}")
    return reasons


def campaigns_in(terms: Iterable[Term]) -> Iterator[Campaign]:
    """Yield the pre-campaigns and campaigns of some terms."""
    for term in terms:
        yield from term.pre_campaigns
        yield from term.campaigns


def _first_campaign(terms: Iterable[Term]) -> Campaign:
    return min(campaigns_in(terms), key=lambda campaign: campaign.at_ms)


def _failure_text(campaign: Campaign) -> str:
    """Return a description of why a campaign or pre-campaign failed."""
    reasons = list(missing_votes([campaign], omit_down=True))
    because = f": {', '.join(reasons)}" if reasons else ""
    return f"S{campaign.server} campaigned unsuccessfully{because}"


def _terms(numbers: Sequence[str]) -> str:
    """Format term numbers as in "terms 2, 3 and 4", or give a count if there are more than five."""
    if len(numbers) == 1:
        return f"term {numbers[0]}"
    return f"{len(numbers)} terms" if len(numbers) > 5 else f"terms {joined(numbers)}"
