"""The state machine of Raft's leader election: votes, heartbeats, pre-votes and step-downs.

`RaftServers` has a handler for each kind of message and one for an expired timer. The class does no
I/O, reads no clock and draws no random numbers: the caller passes the time as `now`, in ns. A
handler changes the state of one server and leaves all side effects to the caller. It describes the
side effects in these attributes, which the next handler overwrites:

- `timer_events`: the events that may restart the server's timer (bits, see constants.py)
- `to_persist`: the state that the server must write to disk (PERSIST_ bits)
- `has_message`, `out_packet`, `out_to`, `out_term`: the message to send, if any

In a simulation, `Ensemble.apply_effects` carries out these side effects. `raftfast.runs.live` runs
the same code as one server of a real cluster.

Sources: Ongaro and Ousterhout 2014, sections 5.2 and 5.4.1 (elections); Ongaro's dissertation,
sections 3.10 (leadership transfer), 4.2.3 (leader lease) and 9.6 (pre-vote).
"""

from __future__ import annotations

from array import array

from ..config import VotingConfig
from ..constants import *
from ..primitives.arrays import integers
from ..primitives.functions import *


class RaftServers:
    """The state of servers 0 .. nodes - 1, with one array per field, such as `term[i]`.

    A candidate needs `quorum` votes, including its own vote. All times are in ns.

    `pre_vote` is 0 if servers campaign without a pre-vote. Otherwise it selects the condition for
    granting a pre-vote, which applies in addition to the term and log checks:

    - PRE_VOTE_BY_LEASE: The voter has not heard from a leader for `lease_ns`.
    - PRE_VOTE_BY_LOG: There is no further condition.
    - PRE_VOTE_HEARTBEAT_DEAD: The voter has no known leader.

    `checks_quorum` makes a leader step down if no quorum responds to it. The leader checks only
    when a heartbeat is due. With QUORUM_CHECK_BY_AGE, the leader steps down if no quorum has
    responded within the last `check_quorum_ns`. With QUORUM_CHECK_PERIODIC, the leader checks once
    every `heartbeats_per_check` heartbeats whether a quorum has responded since the last check. It
    can therefore survive for up to two check periods without a quorum (etcd, `tickHeartbeat` and
    MsgCheckQuorum).
    """

    def __init__(self, voting: VotingConfig) -> None:
        nodes = len(voting.voters)
        self.nodes = nodes
        self.quorum = voting.quorum
        self.pre_vote = voting.pre_vote
        # 0 for learners, which do nothing but follow a leader and respond to it.
        self.voter = integers(voting.voters)
        self.voters = sum(voting.voters)  # how many servers vote
        self.vote_targets = ALL_PEERS if self.voters == nodes else ALL_VOTERS
        self.heartbeat_targets = HEARTBEAT_DUE if voting.own_intervals else ALL_PEERS

        # Options of real systems that the Raft paper does not describe (see `VotingConfig`).
        self.explicit_leases = 0  # leases end at `lease_until` and `sticky_until`
        self.sticky = voting.sticky
        self.silent_refusals = voting.silent_refusals
        self.tie_break = voting.tie_break
        self.refuses_new_term = voting.refuses_new_term
        self.restart_on_response = voting.restart_on_response
        self.ignores_responses = voting.ignores_responses
        self.votes_for_leader = voting.votes_for_leader
        self.persists_pre_votes = voting.persists_pre_votes
        self.counts_refusals = voting.counts_refusals
        self.steps_down_on_rejection = voting.steps_down_on_rejection
        self.wait_for = voting.wait_for
        self.checks_quorum = voting.checks_quorum
        self.checks_again = voting.checks_again
        self.pre_votes_own_term = voting.pre_votes_own_term
        self.pre_votes_any_log = voting.pre_votes_any_log
        self.ignores_shorter_logs = voting.ignores_shorter_logs
        self.reports_outdated_log = voting.reports_outdated_log
        # Whether on_vote_request has more to check than the paper's rules.
        self.extra_vote_rules = int(
            self.tie_break > 0
            or self.refuses_new_term > 0
            or self.sticky > 0
            or self.silent_refusals > 0
            or self.ignores_shorter_logs > 0
            or voting.transfers > 0
        )
        self.priority = integers(voting.priorities)
        self.set_times(voting)
        self.entry_shift = ENTRY_SHIFT
        self.logs_grow = 0  # leaders append an entry when elected, and followers copy their log
        self.new_entries = 0  # 1 if clients have written since the last append request
        self.newest_term = 0  # the highest term in which a leader has appended an entry
        self.got_unknown = 0

        self.role = [0] * SERVERS_SIZE
        self.term = [0] * SERVERS_SIZE
        self.voted_for = [0] * SERVERS_SIZE
        self.leader = [0] * SERVERS_SIZE
        self.log = [0] * SERVERS_SIZE
        self.contact = [0] * SERVERS_SIZE  # when the server last heard from a leader
        self.votes_granted = [0] * SERVERS_SIZE
        self.votes_refused = [0] * SERVERS_SIZE
        self.term_step = [0] * SERVERS_SIZE  # the amount by which a campaign raises the term
        for i in range(nodes):
            self.term_step[i] = voting.term_steps[i]
        # The voters that granted and refused their votes, as bit sets of BALLOT_WORDS 64-bit words
        # per candidate.
        self.granted_by = array("Q", bytes(8 * nodes * BALLOT_WORDS))
        self.refused_by = array("Q", bytes(8 * nodes * BALLOT_WORDS))
        # When a follower last responded to a leader, at index leader * nodes + follower.
        self.last_response = integers(nodes * nodes if self.checks_quorum else 1)
        # For QUORUM_CHECK_PERIODIC: when a leader last checked, and how many heartbeats remain
        # until its next check.
        self.checked_at = integers(nodes)
        self.heartbeats_left = integers(nodes)
        # Whether a leader missed its quorum at its last check (for `checks_again`).
        self.missed_quorum = integers(nodes)
        # The term in which a server campaigns because its leader asked it to.
        self.transfer_term = integers(nodes)
        # The term in which a leader is transferring its leadership, and so refuses entries.
        self.transferring_in = integers([NO_TERM] * nodes)
        self.lease_until = integers(nodes)
        self.sticky_until = integers(nodes)

        # The outputs of the last handler, which the module's docstring describes.
        self.clear_outputs(0)
        self.out_packet = 0
        self.out_to = 0
        self.out_term = 0

    def become_follower(
        self, server: int, term: int, voted_for: int, leader: int, contact: int
    ) -> None:
        """Make `server` a follower that last heard from a leader at `contact`.

        `voted_for` and `leader` are server ids or NONE.
        """
        self.role[server] = ROLE_FOLLOWER
        self.term[server] = term
        self.voted_for[server] = voted_for
        self.leader[server] = leader
        self.contact[server] = contact

    def forget_leader(self, server: int) -> None:
        """Make a server forget its leader when its timer expires without starting a campaign."""
        self.leader[server] = NONE

    def stop(self, server: int) -> None:
        """Reset the role and leader of a crashed server. Its term, vote and log are kept."""
        self.role[server] = ROLE_FOLLOWER
        self.leader[server] = NONE
        self.clear_outputs(self.now)

    def start_as_leader(self, server: int, term: int, now: int, heartbeats_left: int) -> None:
        """Make `server` the leader of `term`, as if all servers had elected it before the trial.

        If quorum checks are periodic, `heartbeats_left` is the number of heartbeats until the
        leader's next check.
        """
        self.become_follower(server, term, server, server, now)
        self.role[server] = ROLE_LEADER
        self.votes_granted[server] = self.nodes
        if self.checks_quorum:
            self.start_quorum_checks(server, now)
            self.heartbeats_left[server] = heartbeats_left
            # All followers have responded since the last check.
            self.checked_at[server] = now - 1

    def lose_state(self, server: int) -> None:
        """Clear the term and vote of a server that restarts without having persisted them."""
        self.term[server] = 0
        self.voted_for[server] = NONE
        self.transfer_term[server] = 0

    def set_lease(self, server: int, until: int, sticky_until: int) -> None:
        """Set when `server` may resume granting pre-votes (`until`) and votes (`sticky_until`).

        Both times take effect only after `use_explicit_leases` has been called.
        """
        self.lease_until[server] = until
        self.sticky_until[server] = sticky_until

    def set_log(self, server: int, log: int) -> None:
        """Set the length of a server's log. Lengths are only compared with each other."""
        self.log[server] = log

    def let_logs_grow(self, end_ns: int) -> None:
        """Make leaders append an entry when they are elected and whenever `new_entries` is 1.

        At the start of a trial, every log length must be less than the number of servers. A trial
        must end by `end_ns`.
        """
        self.logs_grow = 1
        # The length of a log must leave room for TRANSFER_FLAG in a packet.
        while (end_ns >> self.entry_shift) + self.nodes >= TRANSFER_FLAG:
            self.entry_shift += 1

    def forget_entries(self) -> None:
        """Start a trial in which no leader has appended an entry yet."""
        self.newest_term = 0
        self.new_entries = 0

    def append_entry(self, server: int) -> None:
        """Append an entry to a leader's log.

        The length of the log is represented by the time of its last entry. A deposed leader's log
        does not grow: its entries could not make it more up to date than the log of a newer leader,
        whose entries have a higher term.
        """
        if self.term[server] >= self.newest_term:
            self.newest_term = self.term[server]
            self.log[server] = self.nodes + (self.now >> self.entry_shift)

    def copy_log(self, server: int, log: int) -> None:
        """Give a follower the log that its leader had when it sent a request.

        An older request that arrives late removes no entries. A log can shrink only if it dates
        from before the trial, which is the case if its length is less than the number of servers.
        """
        if log > self.log[server] or self.log[server] < self.nodes:
            self.log[server] = log

    # Options of real systems that the Raft paper does not describe.

    def set_times(self, voting: VotingConfig) -> None:
        """Set the lease durations and quorum check intervals, the only changeable options."""
        self.lease_ns = integers(voting.lease_ns)
        self.sticky_ns = integers(voting.sticky_ns)
        self.check_quorum_ns = integers(voting.check_quorum_ns)
        self.heartbeats_per_check = integers(voting.heartbeats_per_check)

    def use_explicit_leases(self) -> None:
        """Make leases end at the times passed to `set_lease`, not a fixed time after a contact.

        Explicit leases are needed if clocks tick or drift, or if timeouts are tuned (see
        leases.py).
        """
        self.explicit_leases = 1

    # Handlers.

    @inline
    def step(self, server: int, packet: int, term: int, now: int) -> None:
        """Handle a message. functions.py describes the format of `packet`.

        If the packet is not a message, `got_unknown` is set and the trial has no result.
        """
        kind = kind_of(packet)
        sender = sender_of(packet)
        payload = payload_of(packet)
        if kind == PACKET_VOTE_REQUEST:
            self.on_vote_request(server, sender, term, payload, now)
        elif kind == PACKET_VOTE_RESPONSE:
            self.on_vote_response(server, sender, term, payload, now)
        elif kind == PACKET_APPEND_REQUEST:
            self.on_append_request(server, sender, term, now)
            if self.logs_grow and payload != self.log[server] and self.timer_events & ON_CONTACT:
                self.copy_log(server, payload)
        elif kind == PACKET_APPEND_RESPONSE:
            self.on_append_response(server, sender, term, now)
        elif kind == PACKET_PRE_VOTE_REQUEST:
            self.on_pre_vote_request(server, sender, term, payload, now)
        elif kind == PACKET_PRE_VOTE_RESPONSE:
            self.on_pre_vote_response(server, sender, term, payload, now)
        elif kind == PACKET_TIMEOUT_NOW:
            self.on_timeout_now(server, term, payload, now)
        else:
            self.clear_outputs(now)
            self.got_unknown = 1

    def on_timeout(self, server: int, now: int) -> None:
        """Handle an expired timer: a leader sends heartbeats, and any other server campaigns."""
        self.clear_outputs(now)
        self.timer_events = ON_TIMER_EXPIRED
        if self.role[server] == ROLE_LEADER:
            if unlikely(self.checks_quorum) and self.has_lost_quorum(server):
                self.miss_quorum(server)
            else:
                self.send_heartbeat(server)
        # A candidate that has a quorum of votes stops waiting for further responses when its timer
        # expires.
        elif (
            unlikely(self.wait_for)
            and self.role[server] >= ROLE_PRE_CANDIDATE
            and self.has_vote_quorum(server)
        ):
            self.win(server)
        elif self.pre_vote:
            self.become_pre_candidate(server)
        else:
            self.become_candidate(server)

    def on_vote_request(self, server: int, sender: int, term: int, log: int, now: int) -> None:
        """In each term, vote for the first candidate whose log is at least as long as the voter's.

        `log` is the length of the candidate's log. TRANSFER_FLAG is added to it if the leader asked
        the candidate to campaign.
        """
        self.clear_outputs(now)
        if unlikely(self.extra_vote_rules):
            if log & TRANSFER_FLAG:
                # The leader itself asked for this election, so the leader's lease does not apply
                # (dissertation, section 4.2.3; etcd, `raft.go`, Step, campaignTransfer).
                log -= TRANSFER_FLAG
            elif self.protects_leader(server, sender):
                if not self.silent_refusals:
                    self.send(PACKET_VOTE_RESPONSE, server, sender, self.term[server], 0)
                return
            if term < self.term[server] and self.silent_refusals:
                return
            if self.ignores_shorter_logs and log < self.log[server]:
                # openraft compares logs before terms (`handle_vote_req`).
                self.send(PACKET_VOTE_RESPONSE, server, sender, self.term[server], 0)
                return
        # Decide before calling `step_down`, because one of the rules applies only while the voter
        # is itself a candidate.
        granted = self.grants_vote(server, sender, term, log)
        if term > self.term[server]:
            self.step_down(server, term)
        if granted:
            self.record_vote(server, sender)
        self.send(PACKET_VOTE_RESPONSE, server, sender, self.term[server], granted)

    def on_vote_response(self, server: int, sender: int, term: int, granted: int, now: int) -> None:
        """Count one vote per sender in the current term. Become leader on reaching a quorum."""
        self.clear_outputs(now)
        if unlikely(not granted and self.reports_outdated_log):
            self.compare_logs(server, sender)
        if unlikely(term > self.term[server]):
            self.on_higher_term(server, term)
        elif self.role[server] != ROLE_CANDIDATE:
            return
        elif term == self.term[server] and granted:
            self.count_vote(server, sender)
            if self.has_won(server):
                self.become_leader(server)
        elif (
            unlikely(self.counts_refusals)
            and not granted
            # A voter that protects its leader responds with its own term, because it does not adopt
            # the candidate's term.
            and (term == self.term[server] or self.sticky or self.ignores_shorter_logs)
        ):
            self.count_refusal(server, sender)

    def on_append_request(self, server: int, sender: int, term: int, now: int) -> None:
        """Follow a leader from the current or a later term, and reject one from an earlier term.

        The response carries the server's own term, so that an old leader steps down.
        """
        self.clear_outputs(now)
        if term > self.term[server]:
            self.step_down(server, term)
        # A leader does not follow another leader of the same term. safety.py reports that case as a
        # violation.
        success = 0
        if term == self.term[server] and self.role[server] != ROLE_LEADER:
            success = 1
            if self.role[server] != ROLE_FOLLOWER:
                self.role[server] = ROLE_FOLLOWER
                self.timer_events |= ON_FOLLOW_LEADER
            self.leader[server] = sender
            self.contact[server] = now
            self.timer_events |= ON_CONTACT
        self.send(PACKET_APPEND_RESPONSE, server, sender, self.term[server], success)

    def on_timeout_now(self, server: int, term: int, log: int, now: int) -> None:
        """Campaign at once, without a pre-vote, for a leadership transfer (dissertation, 3.10).

        `log` is the length of the leader's log. The server copies that log, because the leader
        sends all missing entries before it starts a transfer.
        """
        self.clear_outputs(now)
        if term > self.term[server]:
            self.step_down(server, term)
        if term == self.term[server] and self.role[server] == ROLE_FOLLOWER:
            self.copy_log(server, log)
            self.timer_events |= ON_CAMPAIGN_TRANSFER
            self.become_candidate(server)
            if self.role[server] == ROLE_CANDIDATE:
                self.transfer_term[server] = self.term[server]
                # The flag makes voters ignore the lease of the leader that requested the transfer.
                self.out_packet += make_packet(0, 0, 0, TRANSFER_FLAG)

    def on_append_response(self, server: int, sender: int, term: int, now: int) -> None:
        """Step down if the response has a higher term. Otherwise record it for check-quorum."""
        self.clear_outputs(now)
        if term > self.term[server]:
            if not self.ignores_responses:
                self.step_down(server, term)
        elif unlikely(self.checks_quorum) and term == self.term[server]:
            self.last_response[server * self.nodes + sender] = now

    def on_pre_vote_request(self, server: int, sender: int, term: int, log: int, now: int) -> None:
        """Tell `sender` whether `server` would vote for it in `term`, without adopting the term.

        The payload of the response is `term` if the pre-vote is granted, and 0 if not.
        """
        self.clear_outputs(now)
        answer = self.answer_pre_vote(server, sender, term, log)
        if answer != ANSWER_SILENT:
            granted_term = term if answer == ANSWER_GRANTED else 0
            self.send(PACKET_PRE_VOTE_RESPONSE, server, sender, self.term[server], granted_term)

    def on_pre_vote_response(
        self, server: int, sender: int, term: int, granted_term: int, now: int
    ) -> None:
        """Count one pre-vote per sender, and start the election on reaching a quorum.

        `granted_term` is the term for which the pre-vote was granted, or 0 for a refusal.
        """
        self.clear_outputs(now)
        proposed = self.term[server] + self.term_step[server]
        if term > (proposed if self.pre_votes_own_term else self.term[server]):
            self.on_higher_term(server, term)
        elif self.role[server] == ROLE_PRE_CANDIDATE:
            if granted_term == proposed:
                self.count_vote(server, sender)
                if self.has_won(server):
                    self.become_candidate(server)
            elif granted_term == 0 and self.counts_refusals:
                self.count_refusal(server, sender)

    # How voters decide.

    def grants_vote(self, server: int, sender: int, term: int, log: int) -> int:
        """Return whether `server` votes for `sender` in `term`, if no leader lease applies."""
        if unlikely(self.extra_vote_rules) and self.refuses_vote(server, sender, term, log):
            return 0
        free = self.voted_for[server] == NONE or self.voted_for[server] == sender
        return log >= self.log[server] and (
            term > self.term[server] or (term == self.term[server] and free)
        )

    def answer_pre_vote(self, server: int, sender: int, term: int, log: int) -> int:
        """Return how `server` answers a pre-vote request, as an ANSWER_ constant."""
        if (
            self.in_leader_lease(server) or self.in_pre_vote_lease(server)
        ) and not self.is_own_leader(server, sender):
            return ANSWER_SILENT if self.silent_refusals else ANSWER_REFUSED
        if (
            (term > self.term[server] or (self.pre_votes_own_term and term == self.term[server]))
            and (log >= self.log[server] or self.pre_votes_any_log)
            and not (self.tie_break and self.outranks(server, sender, log))
        ):
            return ANSWER_GRANTED
        return ANSWER_REFUSED

    def in_leader_lease(self, server: int) -> int:
        """Return whether `server` refuses votes to protect a leader (dissertation, 4.2.3).

        STICKY_BY_AGE protects a leader for `sticky_ns` after the last contact. STICKY_UNTIL_TIMEOUT
        protects a leader until the server's own timer expires.
        """
        if self.sticky == 0:
            return 0
        if self.role[server] == ROLE_LEADER:
            return 1
        if self.leader[server] == NONE:
            return 0
        if self.sticky == STICKY_UNTIL_TIMEOUT:
            return 1
        if self.explicit_leases:
            return self.now < self.sticky_until[server]
        return self.now - self.contact[server] < self.sticky_ns[server]

    def protects_leader(self, server: int, sender: int) -> int:
        """Return whether `server` refuses to vote for `sender` in order to protect a leader."""
        return self.in_leader_lease(server) and not self.is_own_leader(server, sender)

    def is_own_leader(self, server: int, sender: int) -> int:
        """Return whether `server` may vote for `sender` because `sender` is its known leader.

        This rule lets hashicorp/raft re-elect a leader that has stepped down (`requestVote`).
        """
        return self.votes_for_leader and self.leader[server] == sender

    def in_pre_vote_lease(self, server: int) -> int:
        """Return whether `server` refuses pre-votes to protect a leader (see `pre_vote`)."""
        # Even a leader grants the pre-vote, because a real vote request would make it step down.
        if self.pre_vote == PRE_VOTE_BY_LOG:
            return 0
        if self.pre_vote == PRE_VOTE_HEARTBEAT_DEAD:
            return self.leader[server] != NONE
        if self.role[server] == ROLE_LEADER:
            return 1
        if self.explicit_leases:
            return self.now < self.lease_until[server]
        return self.now - self.contact[server] < self.lease_ns[server]

    def refuses_vote(self, server: int, sender: int, term: int, log: int) -> int:
        """Return whether an option makes `server` refuse a vote that standard Raft would grant."""
        if self.refuses_new_term and term > self.term[server] and self.is_campaigning(server):
            return 1
        return self.tie_break and self.outranks(server, sender, log)

    def outranks(self, server: int, sender: int, log: int) -> int:
        """Return whether `server` has a higher priority than `sender` and an equally long log.

        raft-rs and Ratis (`VoteContext`) refuse the vote in this case.
        """
        return log == self.log[server] and self.priority[server] > self.priority[sender]

    def on_higher_term(self, server: int, term: int) -> None:
        """Handle a vote or pre-vote response with a higher term: step down."""
        if self.ignores_responses:
            return
        self.step_down(server, term)
        # Report ON_LEADER_STEP_DOWN, because every timer policy draws a new timeout for that event.
        if self.restart_on_response:
            self.timer_events |= ON_LEADER_STEP_DOWN

    # Options for candidates and leaders.

    def compare_logs(self, server: int, voter: int) -> None:
        """Report ON_LOG_OUTDATED if a candidate was refused by a voter with a longer log.

        In a real system, the response carries the voter's last entry. Packets have no room for the
        entry, so this method reads the voter's current log instead.
        """
        if self.role[server] == ROLE_CANDIDATE and self.log[voter] > self.log[server]:
            self.timer_events |= ON_LOG_OUTDATED

    def has_won(self, server: int) -> int:
        """Return whether a candidate has a quorum of votes and needs no further responses.

        A quorum is normally enough. If `wait_for` is WAIT_FOR_ALL, all voters must also have
        responded. If it is WAIT_FOR_HIGHER, all voters with a higher priority must have responded.
        """
        if not self.has_vote_quorum(server):
            return 0
        if unlikely(self.wait_for):
            if self.wait_for == WAIT_FOR_HIGHER:
                return self.has_higher_priority_answers(server)
            return self.votes_granted[server] + self.votes_refused[server] >= self.voters
        return 1

    def has_higher_priority_answers(self, server: int) -> int:
        """Return whether every voter with a higher priority than `server` has answered."""
        for i in range(self.nodes):
            if (
                self.voter[i]
                and self.priority[i] > self.priority[server]
                and self.answer_of(server, i) == ANSWER_SILENT
            ):
                return 0
        return 1

    def has_vote_quorum(self, server: int) -> int:
        """Return whether `server` has a quorum of votes or pre-votes."""
        return self.votes_granted[server] >= self.quorum

    def win(self, server: int) -> None:
        """Promote a server that has a quorum: candidate to leader, pre-candidate to candidate."""
        if self.role[server] == ROLE_CANDIDATE:
            self.become_leader(server)
        else:
            self.become_candidate(server)

    def count_refusal(self, server: int, sender: int) -> None:
        """Count a refusal, once per sender, and end the election if the outcome is now certain."""
        word = server * BALLOT_WORDS + (sender >> 6)
        bit = bit_of(sender)
        if self.refused_by[word] & bit:
            return
        self.refused_by[word] |= bit
        self.votes_refused[server] += 1

        vetoed = self.wait_for == WAIT_FOR_HIGHER and self.priority[sender] > self.priority[server]
        if vetoed:
            # In Ratis (`LeaderElection`), a candidate loses as soon as one voter with a higher
            # priority refuses it.
            self.timer_events |= ON_ELECTION_LOST | ON_LEADER_STEP_DOWN
            self.role[server] = ROLE_FOLLOWER
        elif self.wait_for and self.has_won(server):
            self.win(server)
        # Report only the refusal that puts a quorum out of reach, and not the later refusals.
        elif self.votes_refused[server] == self.voters - self.quorum + 1:
            self.timer_events |= ON_ELECTION_LOST
            if self.steps_down_on_rejection:
                self.role[server] = ROLE_FOLLOWER
                self.timer_events |= ON_LEADER_STEP_DOWN

    def answer_of(self, server: int, sender: int) -> int:
        """Return how `sender` answered the current request, as an ANSWER_ constant."""
        word = server * BALLOT_WORDS + (sender >> 6)
        bit = bit_of(sender)
        if self.granted_by[word] & bit:
            return ANSWER_GRANTED
        return ANSWER_REFUSED if self.refused_by[word] & bit else ANSWER_SILENT

    def is_campaigning(self, server: int) -> int:
        """Return whether `server` is a candidate or pre-candidate."""
        return self.role[server] == ROLE_CANDIDATE or self.role[server] == ROLE_PRE_CANDIDATE

    def repoll(self, server: int, now: int) -> None:
        """Repeat the current vote or pre-vote request to voters that have not answered.

        If `repoll_denied` is set, the network also sends the request to voters that refused.
        """
        self.clear_outputs(now)
        kind = PACKET_VOTE_REQUEST
        term = self.term[server]
        if self.role[server] == ROLE_PRE_CANDIDATE:
            kind = PACKET_PRE_VOTE_REQUEST
            term += self.term_step[server]
        log = self.log[server]
        if self.transfer_term[server] == term:
            log += TRANSFER_FLAG
        self.send(kind, server, UNANSWERED, term, log)

    def start_quorum_checks(self, server: int, now: int) -> None:
        """Start a new leader's quorum checks, as if all followers had just responded."""
        self.checked_at[server] = now
        self.heartbeats_left[server] = self.heartbeats_per_check[server]
        self.missed_quorum[server] = 0
        for i in range(self.nodes):
            self.last_response[server * self.nodes + i] = now

    def has_lost_quorum(self, server: int) -> int:
        """Return whether a leader must step down instead of sending the heartbeat that is due."""
        if self.checks_quorum == QUORUM_CHECK_BY_AGE:
            if not self.has_quorum_responded(server, self.now - self.check_quorum_ns[server]):
                return 1
            self.missed_quorum[server] = 0
            return 0
        self.heartbeats_left[server] -= 1
        if self.heartbeats_left[server] > 0:
            return 0
        since = self.checked_at[server]
        self.checked_at[server] = self.now
        self.heartbeats_left[server] = self.heartbeats_per_check[server]
        return not self.has_quorum_responded(server, since)

    def miss_quorum(self, server: int) -> None:
        """Make a leader step down because it has lost its quorum.

        If `checks_again` is set, the leader gets a second chance, because it may have been paused
        and missed its heartbeats. It sends heartbeats, and checks again at a time that the caller
        chooses. These heartbeats restart the followers' timers, whatever the second check finds.
        """
        if self.checks_again and not self.missed_quorum[server]:
            self.missed_quorum[server] = 1
            self.timer_events |= ON_QUORUM_MISSED
            self.send_heartbeat(server)
        else:
            self.resign(server)

    def has_quorum_responded(self, server: int, since: int) -> int:
        """Return whether a quorum, counting `server` itself, has responded after `since` (ns)."""
        count = 1
        for i in range(self.nodes):
            recent = self.last_response[server * self.nodes + i] > since
            if recent and i != server and self.voter[i]:
                count += 1
        return count >= self.quorum

    def transfer_leadership(self, server: int, transferee: int, now: int) -> None:
        """Ask `transferee` to campaign. `server` remains leader until it sees the higher term.

        The leader first sends all of its entries, and then accepts no new entries. The caller must
        keep `new_entries` at 0 during the transfer.
        """
        self.clear_outputs(now)
        if self.logs_grow and self.new_entries:
            self.append_entry(server)
            self.new_entries = 0
        self.transferring_in[server] = self.term[server]
        self.send(PACKET_TIMEOUT_NOW, server, transferee, self.term[server], self.log[server])

    def is_transferring(self, server: int) -> int:
        """Return whether `server` is handing over its leadership."""
        return self.transferring_in[server] == self.term[server]

    def clear_transfers(self) -> None:
        """Forget the leadership transfers of the previous trial."""
        for i in range(self.nodes):
            self.transfer_term[i] = 0
            self.transferring_in[i] = NO_TERM

    def resign(self, server: int) -> None:
        """Demote a leader to follower without changing its term."""
        self.role[server] = ROLE_FOLLOWER
        self.leader[server] = NONE
        self.timer_events |= ON_LEADER_STEP_DOWN

    # Changes of role.

    def become_pre_candidate(self, server: int) -> None:
        """Ask the voters for pre-votes for the next term, without entering that term."""
        self.role[server] = ROLE_PRE_CANDIDATE
        self.leader[server] = NONE
        self.timer_events |= ON_PRE_CAMPAIGN
        if unlikely(self.persists_pre_votes):
            self.to_persist |= PERSIST_CANDIDACY
        self.reset_votes(server)
        if self.has_vote_quorum(server):
            self.become_candidate(server)
        else:
            term = self.term[server] + self.term_step[server]
            self.send(PACKET_PRE_VOTE_REQUEST, server, self.vote_targets, term, self.log[server])

    def become_candidate(self, server: int) -> None:
        """Make `server` enter the next term, vote for itself, and request votes."""
        self.role[server] = ROLE_CANDIDATE
        self.term[server] += self.term_step[server]
        self.voted_for[server] = server
        self.leader[server] = NONE
        self.to_persist |= PERSIST_CANDIDACY
        self.timer_events |= ON_CAMPAIGN
        self.reset_votes(server)
        if self.has_vote_quorum(server):
            self.become_leader(server)
        else:
            self.send(
                PACKET_VOTE_REQUEST, server, self.vote_targets, self.term[server], self.log[server]
            )

    def become_leader(self, server: int) -> None:
        """Become the leader of the current term and send the first heartbeat."""
        self.role[server] = ROLE_LEADER
        self.leader[server] = server
        self.to_persist |= PERSIST_LEAD
        if unlikely(self.checks_quorum):
            self.start_quorum_checks(server, self.now)
        if unlikely(self.logs_grow):
            self.append_entry(server)
        self.send_heartbeat(server)

    def step_down(self, server: int, term: int) -> None:
        """Adopt a higher term and become a follower with no vote cast and no known leader."""
        if self.role[server] == ROLE_LEADER:
            self.timer_events |= ON_LEADER_STEP_DOWN
        elif self.role[server] == ROLE_FOLLOWER:
            self.timer_events |= ON_NEW_TERM
        else:
            self.timer_events |= ON_CANDIDATE_STEP_DOWN
        self.role[server] = ROLE_FOLLOWER
        self.term[server] = term
        self.voted_for[server] = NONE
        self.leader[server] = NONE
        self.to_persist |= PERSIST_TERM

    def record_vote(self, server: int, candidate: int) -> None:
        """Vote for `candidate` in the current term."""
        self.timer_events |= ON_VOTE_GRANTED
        # A repeated request gets the same vote again, and that vote is already on disk.
        if self.voted_for[server] != candidate:
            self.voted_for[server] = candidate
            self.to_persist |= PERSIST_VOTE

    # Votes and the outbox.

    def clear_outputs(self, now: int) -> None:
        """Clear the outputs of the previous handler. Every handler calls this method first."""
        self.now = now
        self.timer_events = 0
        self.to_persist = 0
        self.has_message = 0

    def reset_votes(self, server: int) -> None:
        """Start counting votes for `server`, which has only its own vote so far."""
        self.votes_granted[server] = 1
        self.votes_refused[server] = 0
        for word in range(server * BALLOT_WORDS, server * BALLOT_WORDS + (self.nodes + 63) // 64):
            self.granted_by[word] = 0
            self.refused_by[word] = 0

    def count_vote(self, server: int, sender: int) -> None:
        """Count a granted vote, once per sender."""
        word = server * BALLOT_WORDS + (sender >> 6)
        bit = bit_of(sender)
        if not self.granted_by[word] & bit:
            self.granted_by[word] |= bit
            self.votes_granted[server] += 1

    def send_heartbeat(self, server: int) -> None:
        """Send a heartbeat (an append request) to the followers."""
        self.timer_events |= ON_HEARTBEAT_SENT
        self.send_append(server)

    def send_append(self, server: int) -> None:
        """Send an append request to the followers, with the length of the leader's log."""
        log = 0
        if unlikely(self.logs_grow):
            if self.new_entries:
                self.append_entry(server)
                self.new_entries = 0
            log = self.log[server]
        self.send(PACKET_APPEND_REQUEST, server, self.heartbeat_targets, self.term[server], log)

    def replicate(self, server: int, now: int) -> None:
        """Make a leader send a client's entry to its followers."""
        self.clear_outputs(now)
        self.new_entries = 1
        self.send_append(server)

    def send(self, kind: int, server: int, to: int, term: int, payload: int) -> None:
        """Put a message in the outbox, which holds only one message.

        `to` is a server, or a group that the network resolves: ALL_PEERS, ALL_VOTERS (except the
        sender), UNANSWERED (see `repoll`) or HEARTBEAT_DUE. The receiver is not yet set in
        `out_packet`.
        """
        self.out_packet = make_packet(kind, server, 0, payload)
        self.out_to = to
        self.out_term = term
        self.has_message = 1
