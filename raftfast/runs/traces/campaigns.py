"""Reconstructs the campaigns of a traced trial, with the voters' responses and the outcomes."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.schema import Protocol
from .events import TraceEvent

_ON_THE_WAY = ("sent", "lost", "down")
_BY_RULE = "by a rule"


@dataclass
class Answer:
    """What happened to a candidate's request to one voter, as far as the trace shows.

    Attributes:
        state: How far the request got. Initially this is "sent", "lost" (in transit), "down" (the
            voter was down) or "received". It may then become "ignored", "granted" or "refused",
            depending on what the voter did. "answer lost" means that the response was lost, and
            "answer ignored" that a rule of the candidate dropped it.
        reason: Why the voter denied or ignored the request, or "" if that is unknown.
        counted: Whether the response has reached the candidate.
        has_voted: Whether the voter denied the request because it had already voted in that term.
    """

    state: str = "sent"
    reason: str = ""
    counted: bool = False
    has_voted: bool = False


@dataclass
class Campaign:
    """One attempt to collect votes or, in a pre-campaign, pre-votes.

    Attributes:
        term: The term that the server wants to lead. A pre-candidate has not entered this term yet.
        votes: The servers that voted for the candidate, including itself, in order of arrival.
        answers: The state of the request to each other voter when the campaign ended.
        end: How the campaign ended, or "" if the trial ended first. "won" means that a quorum
            agreed. "repeated" means that the timer expired or the server was asked to campaign
            again. "crashed" means that the server crashed, and "overtaken" that it saw a higher
            term. "stopped" means that it lost, or began to follow a leader in the same term.
        overtaken_by: The higher term that ended the campaign, if any.
    """

    server: int
    term: int
    at_ms: float
    is_pre: bool
    votes: list[int]
    answers: dict[int, Answer] = field(default_factory=dict)
    end: str = ""
    end_ms: float | None = None
    overtaken_by: int | None = None


@dataclass
class _Request:
    """A vote request that a server has received.

    Attributes:
        refusal: The reason to report if the server denies the request.
        protection: The reason to report if the server denies it in order to protect a leader.
        has_voted: Whether the server had already voted for another candidate in that term.
    """

    term: int
    refusal: str
    protection: str
    has_voted: bool


@dataclass
class _TracedServer:
    """The state of a server, as far as the trace has shown it."""

    term: int = 0
    voted_for: int | None = None
    role: str = "follower"
    # The term of the last leader that the server has heard from since it started.
    leader_term: int | None = None
    alive: bool = True
    campaign: Campaign | None = None
    asked: dict[tuple[int, bool], _Request] = field(default_factory=dict)  # by (sender, is_pre)
    handling: Answer | None = None  # The state of the request that has just arrived.
    pre_votes: dict[int, int] = field(default_factory=dict)  # the last term granted to each server

    def has_voted(self, request: TraceEvent, is_pre: bool) -> bool:
        """Return whether the server has voted for another candidate in a vote request's term."""
        if is_pre or request.term != self.term:
            return False
        return self.voted_for not in (None, request.peer)

    def refusal(self, event: TraceEvent, is_pre: bool) -> str:
        """Return why Raft's own rules deny the request that has just arrived, or ""."""
        assert event.term is not None
        if event.term < self.term or (is_pre and event.term == self.term):
            return f"in term {self.term}"
        if self.has_voted(event, is_pre):
            is_self = self.voted_for == event.server
            return "voted for itself" if is_self else f"voted for S{self.voted_for}"
        if event.longer_log:
            return "longer log"
        return ""

    def refusal_by_option(self, is_pre: bool, protocol: Protocol) -> str:
        """Return why an option might deny the request that has just arrived, or "" if unknown."""
        if is_pre and protocol.priority != "tie-break":
            return self.protection(is_pre)
        if "refuse-new-term" in protocol.quirks and self.role in ("candidate", "pre-candidate"):
            return "campaigning"
        return ""

    def protection(self, is_pre: bool) -> str:
        """Return why the server would deny votes to protect a leader, or "" if it would not."""
        if self.role == "leader":
            return "leading"
        # A server can deny a pre-vote even if the last leader it heard from had an older term.
        may_protect = is_pre or self.leader_term == self.term
        if self.role != "follower" or not may_protect:
            return ""
        return "just started" if self.leader_term is None else "heard from the leader too recently"


def campaigns(scenario: Scenario, events: Iterable[TraceEvent]) -> list[Campaign]:
    """Return the campaigns of a trial in the order in which they began."""
    reader = _CampaignReader(scenario)
    for event, actions in _with_actions(events):
        reader.read(event, actions)
    return reader.campaigns


def _with_actions(events: Iterable[TraceEvent]) -> list[tuple[TraceEvent, list[str]]]:
    """Pair each event with the actions that a rule took before Raft handled the event."""
    pairs: list[tuple[TraceEvent, list[str]]] = []
    for event in events:
        if event.action is None:
            pairs.append((event, []))
        else:
            _, actions = pairs[-1]
            actions.append(event.action)
    return pairs


class _CampaignReader:
    """Tracks the state of each server through the events of a trial."""

    def __init__(self, scenario: Scenario) -> None:
        self.protocol = scenario.protocol
        self.votes_needed = scenario.cluster.votes_needed
        self.actions: Sequence[str] = ()  # What a rule did for the current event.
        down = scenario.cluster.down
        self.servers = [_TracedServer(alive=i not in down) for i in range(scenario.cluster.nodes)]
        self.campaigns: list[Campaign] = []

    def read(self, event: TraceEvent, actions: Sequence[str]) -> None:
        """Update the servers and campaigns with the next event."""
        self.actions = actions
        if event.server is None or event.term is None:
            return
        server = self.servers[event.server]
        if event.event in ("receive", "timeout"):
            server.handling = None
        if event.broadcast_ms is not None:
            for traced in self.servers:
                traced.term = traced.leader_term = event.term
                traced.voted_for = event.server
            server.role = "leader"
        if event.message is not None:
            self._read_message(event, server)
        elif event.event == "timeout":
            self._time_out(event, server)
        elif event.event == "adopt":
            server.term = event.term
            server.voted_for = None
            self._will_respond(server)
        elif event.event == "vote":
            server.voted_for = event.peer
            self._will_respond(server)
        elif event.event == "become":
            self._change_role(event, server)
        elif event.event == "crash":
            self._end(server, "crashed", event.at_ms)
            server.alive = False
            server.role = "follower"
        elif event.event == "restart":
            if event.term < server.term:
                server.voted_for = None
            server.alive = True
            server.term = event.term
            server.leader_term = None

    def _time_out(self, event: TraceEvent, server: _TracedServer) -> None:
        """End a campaign that a rule abandons. The next role could make it look like a win."""
        if server.campaign is None:
            return
        has_quorum = len(server.campaign.votes) >= self.votes_needed
        starts_anew = "skip_pre_vote()" in self.actions and "ignore()" not in self.actions
        if "give_up()" in self.actions:
            self._end(server, "stopped", event.at_ms)
        elif starts_anew and not has_quorum:
            self._end(server, "repeated", event.at_ms)

    def _change_role(self, event: TraceEvent, server: _TracedServer) -> None:
        assert event.server is not None and event.term is not None
        campaign = server.campaign
        server.role = event.role or ""
        if campaign is not None:
            entered = campaign.term - 1 if campaign.is_pre else campaign.term
            if event.role == "leader" or (event.role == "candidate" and campaign.is_pre):
                self._end(server, "won", event.at_ms)
            elif event.role != "follower":
                self._end(server, "repeated", event.at_ms)
            elif event.term > entered:
                campaign.overtaken_by = event.term
                self._end(server, "overtaken", event.at_ms)
            else:
                self._end(server, "stopped", event.at_ms)
        if event.role in ("candidate", "pre-candidate"):
            is_pre = event.role == "pre-candidate"
            term = event.term + 1 if is_pre else event.term
            server.campaign = Campaign(
                server=event.server,
                term=term,
                at_ms=event.at_ms,
                is_pre=is_pre,
                votes=[event.server],
            )
            self.campaigns.append(server.campaign)

    def _end(self, server: _TracedServer, end: str, at_ms: float) -> None:
        if server.campaign is not None:
            server.campaign.end = end
            server.campaign.end_ms = at_ms
            server.campaign = None

    # Requests and responses.

    def _read_message(self, event: TraceEvent, server: _TracedServer) -> None:
        assert event.peer is not None and event.term is not None and event.message is not None
        peer = self.servers[event.peer]
        is_pre = event.message.startswith("pre-vote")
        received = event.event == "receive"
        if event.message in ("vote request", "pre-vote request"):
            if received:
                self._receive_request(event, server, _current(peer, is_pre), is_pre)
            else:
                self._send_request(event, _current(server, is_pre), peer)
        elif event.message in ("vote response", "pre-vote response"):
            if received:
                self._receive_response(event, _current(server, is_pre), peer, is_pre)
            else:
                self._send_response(event, server, _current(peer, is_pre), is_pre)
        elif event.message == "append request" and received and event.term >= server.term:
            server.leader_term = event.term

    def _send_request(
        self, event: TraceEvent, campaign: Campaign | None, peer: _TracedServer
    ) -> None:
        assert event.peer is not None and event.term is not None
        if campaign is None or event.term < campaign.term:  # TCP can resend old requests.
            return
        campaign.term = event.term  # With priorities, the term can rise by more than 1.
        response = campaign.answers.setdefault(event.peer, Answer())
        if response.state in _ON_THE_WAY:
            if event.event == "send":
                response.state = "sent"
            else:
                response.state = "lost" if peer.alive else "down"

    def _receive_request(
        self, event: TraceEvent, server: _TracedServer, campaign: Campaign | None, is_pre: bool
    ) -> None:
        assert event.peer is not None and event.term is not None
        response = _find_response(campaign, event.server, event.term)
        if "ignore()" in self.actions:
            if response is not None and response.state in _ON_THE_WAY:
                response.state = "ignored"
                response.reason = _BY_RULE
            return
        refusal = server.refusal(event, is_pre)
        if "refuse()" in self.actions:
            refusal = refusal or _BY_RULE
        refusal = refusal or server.refusal_by_option(is_pre, self.protocol)
        protection = server.protection(is_pre)
        has_voted = server.has_voted(event, is_pre)
        server.asked[event.peer, is_pre] = _Request(event.term, refusal, protection, has_voted)
        server.handling = response
        if response is not None and response.state in _ON_THE_WAY:
            # This state is provisional. A response may follow at once, or after a disk write.
            reason = refusal if event.term < server.term else protection
            if reason and self.protocol.refusals == "silent":
                response.state = "ignored"
                response.reason = reason
            else:
                response.state = "received"
                response.reason = ""

    def _send_response(
        self, event: TraceEvent, server: _TracedServer, campaign: Campaign | None, is_pre: bool
    ) -> None:
        assert event.peer is not None and event.term is not None
        request = server.asked.get((event.peer, is_pre))
        if request is None:
            return
        if not is_pre and event.term < request.term:
            return  # This is the response to an earlier request.
        # A voter adopts a higher term unless it is protecting a leader.
        protects = not is_pre and server.term < request.term and request.protection
        if event.granted and is_pre:
            server.pre_votes[event.peer] = request.term
        response = _find_response(campaign, event.server, request.term)
        if response is None or response.counted:
            return
        response.reason = ""
        response.has_voted = False
        if event.event == "lose":
            response.state = "answer lost"
        elif event.granted:
            response.state = "granted"
        else:
            response.state = "refused"
            response.reason = request.protection if protects else request.refusal
            response.has_voted = request.has_voted and not protects

    def _receive_response(
        self, event: TraceEvent, campaign: Campaign | None, peer: _TracedServer, is_pre: bool
    ) -> None:
        assert event.peer is not None and event.server is not None
        if campaign is None or event.peer not in campaign.answers:
            return
        response = campaign.answers[event.peer]
        if "ignore()" in self.actions:
            if not response.counted:
                response.state = "answer ignored"
        elif event.granted:
            term = peer.pre_votes.get(event.server) if is_pre else event.term
            if term == campaign.term and event.peer not in campaign.votes:
                campaign.votes.append(event.peer)
                response.state = "granted"
                response.reason = ""
                response.counted = True
        elif response.state == "refused":
            response.counted = True

    def _will_respond(self, server: _TracedServer) -> None:
        """Mark the current request as not ignored, since it changed the server's state.

        The server responds once the change has been written to disk.
        """
        if server.handling is not None and server.handling.state == "ignored":
            server.handling.state = "received"
            server.handling.reason = ""


def _current(candidate: _TracedServer, is_pre: bool) -> Campaign | None:
    """Return the server's current campaign if it matches `is_pre`, and otherwise None."""
    campaign = candidate.campaign
    if campaign is None or campaign.is_pre != is_pre:
        return None
    return campaign


def _find_response(campaign: Campaign | None, voter: int | None, term: int) -> Answer | None:
    """Return a voter's response in a campaign, or None if the campaign is not for `term`."""
    if campaign is None or voter is None or campaign.term != term:
        return None
    return campaign.answers.get(voter)
