"""The Raft state machine of the reference model: campaigns, votes and leaders."""

from __future__ import annotations

from typing import Any

from .cluster import CANDIDATE, FOLLOWER, LEADER, NS, PRE_CANDIDATE, Message, Server
from .network import END
from .timers import FREE, Timers


class Voting(Timers):
    """The role, term and vote of every server, and the columns counted from them."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self.quirks: list[str] = self.model.protocol["quirks"]
        self.campaigns = self.pre_campaigns = self.needless = self.violations = 0
        self.detect: int | None = None
        self.candidates: dict[int, set[int]] = {}
        self.elections: list[tuple[int, int, int]] = []
        # By (server, term): its last vote. By term: the first leader.
        self.votes_cast: dict[tuple[int, int], int] = {}
        self.led: dict[int, int] = {}
        # The leader with the highest term, that term, its election time, and its followers.
        self.counting: Server | None = None
        self.counting_term = self.counting_since = 0
        self.followers: set[int] = set()
        self.awaited: set[int] = set()
        self.result: tuple[int, int] | None = None

    # -- timers that expired ---------------------------------------------------------------------

    def time_out(self, server: Server, kind: str) -> None:
        if kind == "heartbeat":
            self.beat(server)
        elif kind == "repoll":
            self.ask(server, again=True)
            server.repolls_next = True
        elif not self.is_overdue(server):
            self.draw(server, candidate=False)
            self.run_timer(server, 0)
        elif (more := self.rank_again(server)) > 0:
            assert server.draw is not None
            self.run_timer(server, server.draw - more)
        else:
            self.give_up(server)

    def rank_again(self, server: Server) -> int:
        """Count the competitors with a longer log. Returns how much longer the timeout becomes."""
        model = self.model
        if not (model.timeouts["rank_ms"] and (model.rule == "duration" or model.start["event"])):
            return 0
        competitors = (x for x in self.servers.values() if x.up and x.role != LEADER)
        ahead = (x for x in competitors if x.id in model.voters and x.log > server.log)
        return self.set_rank(server, sum(self.reaches(x, server) for x in ahead))

    def set_rank(self, server: Server, rank: int) -> int:
        more = (rank - server.rank) * self.counted(server, self.model.timeouts["rank_ms"])
        server.rank, server.draw = rank, server.draw and server.draw + more
        return more

    def give_up(self, server: Server) -> None:
        """The election timer of a server that does not lead has fired."""
        server.gave_up, self.served = True, None
        server.leader = None
        if server.role in (CANDIDATE, PRE_CANDIDATE) and len(server.votes) >= self.model.quorum:
            # It has a quorum and only waited for more responses.
            self.win(server)
            return
        if server.id not in self.model.voters:
            self.restart_timer(server, fresh=True)
            return
        if not self.may_campaign(server):
            # A free-running timer continues.
            self.restart_timer(server, fresh=self.model.timeouts["timer"] in FREE)
            return
        backoff = self.model.timeouts["backoff"]
        if server.role == CANDIDATE and not server.backing_off:
            # Raft Refloated counts a loss only if that many votes were refused.
            rejected = len(server.refusals) >= self.model.quorum - 1
            if backoff != "rejections" or rejected:
                server.lost += 1
            if backoff == "kafka-2024":
                self.back_off(server)
                return
        server.backing_off = False
        if self.detect is None:
            self.detect = self.now
        if self.model.protocol["pre_vote"] == "off":
            self.campaign(server)
            return
        self.pre_campaigns += 1
        self.needless += self.leading > 0
        self.restart_timer(server, fresh=False, candidate=True)
        server.role = PRE_CANDIDATE
        self.start_campaign(server)

    def campaign(self, server: Server, handed: bool = False) -> None:
        self.campaigns += 1
        if self.detect is None:
            self.detect = self.now
        self.needless += self.leading > 0 and not handed
        server.role = CANDIDATE
        server.term += 1
        server.handed = server.term if handed else None
        self.cast(server, server.id)
        server.writes.add("candidate")
        self.candidates.setdefault(server.term, set()).add(server.id)
        self.restart_timer(server, fresh=True, candidate=True)
        self.start_campaign(server)

    def cast(self, server: Server, candidate: int) -> None:
        """Vote. A second vote in a term is a violation, even if the server forgot the first."""
        server.voted_for, self.served = candidate, None
        if candidate != server.id:
            server.gave_up, server.lost_responses = False, 0
        key = server.id, server.term
        self.violations += self.votes_cast.get(key, candidate) != candidate
        self.votes_cast[key] = candidate

    def start_campaign(self, server: Server) -> None:
        server.votes, server.refusals = {server.id}, set()
        server.counts["repoll"] += 1
        if len(server.votes) < self.model.quorum:
            self.ask(server, again=False)
            server.repolls_next = True
        elif server.role == CANDIDATE:
            server.wins_alone = True
        else:
            self.campaign(server)

    def ask(self, server: Server, again: bool) -> None:
        """Ask for votes or pre-votes; if `again`, ask only servers that have not granted one."""
        forced = server.handed == server.term
        request = Message("vote-request", server.id, server.term, server.log, forced=forced)
        if server.role == PRE_CANDIDATE:
            request = Message("pre-request", server.id, server.term + 1, server.log)
        settled: set[int] = set()
        if again:
            settled |= server.votes
            if not self.model.protocol["repoll_denied"]:
                settled |= server.refusals
        asked = [i for i in self.model.voters if i != server.id and i not in settled]
        server.outbox += [(to, request) for to in asked]

    def after_send(self, server: Server) -> None:
        if server.leads_next:
            server.leads_next = False
            self.restart_heartbeat(server)
        if server.repolls_next:
            server.repolls_next = False
            self.restart_repoll(server)

    def end_campaign(self, server: Server) -> None:
        server.counts["repoll"] += 1
        server.repolls_next = False
        server.backing_off = False

    # -- responses -------------------------------------------------------------------------------

    def count_vote(self, server: Server, sender: int) -> None:
        server.votes.add(sender)
        server.refusals.discard(sender)
        self.count(server)

    def count_refusal(self, server: Server, sender: int) -> None:
        if sender in server.votes | server.refusals:
            return
        server.refusals.add(sender)
        self.count(server)
        model = self.model
        if len(server.refusals) != len(model.voters) - model.quorum + 1:
            return
        # It can no longer win.
        kafka = model.timeouts["backoff"] == "kafka-2024"
        if server.role == CANDIDATE and kafka and not server.backing_off:
            server.lost += 1
            self.back_off(server)
        if model.protocol["on_rejection"] == "follower":
            self.end_campaign(server)
            server.role = FOLLOWER
            self.restart_timer(server, fresh=True)

    def count(self, server: Server) -> None:
        """Win if there are enough votes and responses."""
        answered = len(server.votes | server.refusals)
        waits = self.model.protocol["wait_for"] == "all" and answered < len(self.model.voters)
        if len(server.votes) >= self.model.quorum and not waits:
            self.win(server)

    def win(self, server: Server) -> None:
        if server.role == CANDIDATE:
            self.become_leader(server)
        elif server.role == PRE_CANDIDATE:
            self.campaign(server)

    # -- messages --------------------------------------------------------------------------------

    def handle(self, server: Server, message: Message) -> None:
        if message.kind == "pre-request":
            self.on_pre_request(server, message)
            return
        if message.kind == "pre-response" and message.granted:
            if server.role == PRE_CANDIDATE and message.term == server.term + 1:
                self.count_vote(server, message.sender)
            return
        if message.kind == "vote-request" and not message.forced and self.refuses_votes(server):
            self.refuse_for_leader(server, message)
            return
        ahead = message.kind == "pre-response" and "pre-vote-own-term" in self.quirks
        if message.term > server.term + ahead:
            self.adopt(server, message.term)
        if message.kind == "vote-request":
            self.on_vote_request(server, message)
        elif message.kind == "append-request":
            self.on_append_request(server, message)
        elif message.kind == "timeout-now":
            if message.term == server.term and server.role == FOLLOWER:
                self.copy_log(server, message)
                self.campaign(server, handed=True)
        else:
            self.count_response(server, message)

    def count_response(self, server: Server, message: Message) -> None:
        if message.kind == "append-response":
            if message.granted and message.term == server.term:
                server.responded_at[message.sender] = self.now
        elif message.kind == "vote-response":
            if server.role == CANDIDATE and message.about == server.term:
                count = self.count_vote if message.granted else self.count_refusal
                count(server, message.sender)
        elif server.role == PRE_CANDIDATE and message.about == server.term + 1:
            self.count_refusal(server, message.sender)

    def adopt(self, server: Server, term: int) -> None:
        """Enter a higher term as a follower."""
        role, self.served = server.role, None
        server.term, server.voted_for, server.role = term, None, FOLLOWER
        server.leader = None
        server.writes.add("term")
        self.end_campaign(server)
        if role == LEADER:
            self.stop_leading(server)
        redraws = role == LEADER or self.model.timeouts["timer"] == "keep"
        if role in (CANDIDATE, PRE_CANDIDATE):
            self.forget_losses(server)
            redraws = self.model.protocol["step_down_timer"] == "redraw"
            # The timer continues. At the next contact the server draws a timeout as a follower.
            server.new_role = True
        if redraws:
            self.restart_timer(server, fresh=True)

    def refuses_votes(self, server: Server) -> bool:
        """Whether the server refuses to vote because it knows a leader."""
        sticky = self.model.protocol["sticky"]
        if sticky == "off" or server.leader is None:
            return False
        if server.role == LEADER or sticky == "until-own-timer":
            return True
        ms = {"min": server.ranges.low, "max": server.ranges.high}.get(sticky, sticky)
        return not self.is_ago(server, server.heard, ms)

    def refuse_for_leader(self, server: Server, request: Message) -> None:
        if self.model.protocol["refusals"] == "explicit":
            self.respond(server, request, False, server.term)

    def is_behind(self, server: Server, request: Message) -> bool:
        """Whether the candidate's log is shorter, or its priority lower if that breaks ties."""
        if self.model.protocol["priority"] == "tie-break" and request.log == server.log:
            priorities = self.model.priorities
            return priorities[server.id] > priorities[request.sender]
        return request.log < server.log

    def on_pre_request(self, server: Server, message: Message) -> None:
        mode = self.model.protocol["pre_vote"]
        # A pre-vote is granted only if the vote would be.
        refuses = self.refuses_votes(server)
        if mode == "heartbeat-dead":
            refuses = refuses or server.leader is not None
        elif mode == "on" and server.leader is not None:
            refuses = refuses or server.role == LEADER
            refuses = refuses or not self.is_ago(server, server.heard, server.ranges.low)
        if refuses:
            self.refuse_for_leader(server, message)
            return
        current = message.term > server.term
        if "pre-vote-own-term" in self.quirks:
            current = message.term >= server.term
        granted = current and not self.is_behind(server, message)
        self.respond(server, message, granted, message.term if granted else server.term)

    def on_vote_request(self, server: Server, message: Message) -> None:
        if message.term < server.term and self.model.protocol["refusals"] == "silent":
            return
        granted = (
            message.term == server.term
            and server.voted_for in (None, message.sender)
            and not self.is_behind(server, message)
        )
        if granted:
            if server.voted_for is None:
                self.cast(server, message.sender)
                server.writes.add("vote")
            server.contact = self.now
            self.restart_timer(server, fresh=False)
        self.respond(server, message, granted, server.term)

    def on_append_request(self, server: Server, message: Message) -> None:
        # A leader refuses another leader of its term, which can exist if the quorum is too small.
        current = message.term == server.term and server.role != LEADER
        if current:
            changed = server.role != FOLLOWER
            if changed:
                self.end_campaign(server)
            server.role = FOLLOWER
            server.leader = message.sender
            server.heard = server.contact = self.now
            self.copy_log(server, message)
            if server.rank and self.model.rule == "duration":
                self.set_rank(server, 0)
            server.target, server.skipped = self.model.top, False
            self.forget_losses(server)
            # A change of role draws a new timeout, except with a jitter.
            fresh = changed and self.model.timeouts["timer"] != "jitter"
            self.restart_timer(server, fresh=fresh)
        self.respond(server, message, current, server.term)
        leader = self.servers[message.sender]
        if current and leader is self.counting and server.term == self.counting_term:
            self.followers.add(server.id)
            self.check_followed()

    def copy_log(self, server: Server, request: Message) -> None:
        """Take over the leader's log, unless a newer request of that leader came before."""
        is_newer = request.log > server.log or server.log[0] == 0
        if is_newer and self.model.rule == "duration":
            server.log = request.log

    # -- a leader, and the stop ------------------------------------------------------------------

    def become_leader(self, server: Server) -> None:
        if len(server.votes) < self.model.majority:
            self.violations += 1
        self.violations += self.led.setdefault(server.term, server.id) != server.id
        self.end_campaign(server)
        self.forget_losses(server)
        self.start_leading(server)
        if self.model.rule == "leader":
            self.end(self.now, server)
            return
        if self.model.rule == "stable":
            due = self.now + round(self.model.stop["stable_ms"] * NS)
            self.at(due, END, self.check_stable, server, self.now)
        server.writes.add("lead")
        server.leads_next = True
        if self.model.rule == "duration":
            server.log = server.term, server.log[1] + 1
        server.grown_at = self.now
        self.append(server)
        self.check_followed()

    def start_leading(self, server: Server) -> None:
        server.role, server.gave_up, server.lost_responses = LEADER, False, 0
        server.leader = server.id
        server.responded_at = dict.fromkeys(range(self.model.n), self.now)
        # It needs new responses until the first periodic check.
        server.beats, server.checked_at = 0, self.now + 1
        server.counts["election"] += 1
        self.leading += 1
        self.served = None
        self.elections.append((self.now, server.id, server.term))
        # Only the leader with the highest term counts.
        if server.term > self.counting_term:
            self.counting, self.counting_term = server, server.term
            self.counting_since = self.now
            self.followers = set()
            others = [other for other in self.servers.values() if other is not server]
            self.awaited = {other.id for other in others if self.reaches(server, other)}

    def stop_leading(self, server: Server) -> None:
        if server is self.counting:
            self.counting = None
            if self.model.forgets:
                # All servers may have forgotten this term, so the next leader can have any term.
                self.counting_term = 0
        server.counts["heartbeat"] += 1
        server.leads_next = False
        self.leading -= 1
        self.served = None

    def beat(self, server: Server) -> None:
        if not self.keeps_quorum(server):
            server.role, server.leader = FOLLOWER, None
            self.stop_leading(server)
            self.restart_timer(server, fresh=True)
            return
        self.append(server)
        self.restart_heartbeat(server)

    def grow_log(self, leader: Server, written: bool = False) -> None:
        """Append what clients wrote since the last append request, which includes an entry if
        `written`."""
        rate = self.model.writes if self.model.rule == "duration" else 0
        if leader.transferring == leader.term:
            return  # It refuses entries.
        if rate and (written or self.model.next_entry(self.rng) < self.now - leader.grown_at):
            leader.log = leader.term, leader.log[1] + 1
        leader.grown_at = self.now

    def append(self, leader: Server) -> None:
        self.grow_log(leader)
        self.to_all(leader, Message("append-request", leader.id, leader.term, leader.log))

    def keeps_quorum(self, server: Server) -> bool:
        """Whether the leader may go on; it asks this at each heartbeat."""
        rule = self.model.protocol["check_quorum"]
        if not rule:
            return True
        since = self.now - self.quorum_time(server) + 1
        if rule == "periodic":
            server.beats += 1
            if server.beats < self.beats_to_check(server):
                return True
            server.beats, since, server.checked_at = 0, server.checked_at, self.now
        recent = [i for i in self.model.voters if server.responded_at[i] >= since]
        return len({server.id, *recent}) >= self.model.quorum

    def quorum_time(self, server: Server) -> int:
        ms = self.model.protocol["check_quorum_ms"] or server.ranges.low
        return round(ms * NS * server.factor)

    def beats_to_check(self, server: Server) -> int:
        """How many heartbeats are between two periodic checks of the quorum."""
        ms = self.model.protocol["check_quorum_ms"] or server.ranges.low
        return -(-round(ms * NS) // self.model.heartbeat)

    def check_followed(self) -> None:
        """End the trial if all servers follow that the leader could reach when it was elected."""
        if self.model.rule != "followed" or self.counting is None:
            return
        if self.awaited <= self.followers:
            self.end(self.counting_since, self.counting)

    def check_stable(self, server: Server, elected_at: int) -> None:
        if server is self.counting and self.counting_since == elected_at:
            self.end(elected_at, server)

    def end(self, elected_at: int, leader: Server) -> None:
        self.stopped = self.now
        self.result = (elected_at, leader.id)
