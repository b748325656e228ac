"""The state that servers keep from round to round, for one trial in each lane (vectors.py)."""

from ...config import LaneConfig
from ...constants import *
from ...primitives.arrays import integers
from ...primitives.functions import inline
from ...primitives.vectors import (
    Ints,
    Mask,
    any_lane,
    earlier,
    every,
    gather,
    later,
    negated,
    no_lanes,
    ones,
    pick,
)
from ..lanes.start import LaneStart
from ..lanes.timeouts import LaneTimeouts


class LaneRoundServers:
    """The running servers, by slot (lanes/start.py), and their timers.

    `report` and `apply` correspond to `Timeouts.apply`. They handle one event of every server at
    once, so that the draws of new timeouts overlap.
    """

    def __init__(self, start: LaneStart, config: LaneConfig) -> None:
        self.start = start
        self.links = self.start.links
        self.timeouts = LaneTimeouts(self.start.rng, config)
        self.slots = self.start.slots
        self.crash = config.crash
        self.tick_ns = config.tick_ns
        self.redraw_on = config.redraw_on
        self.restart_on = config.restart_on
        self.free_running = config.free_running != 0
        self.has_history = config.has_history
        self.uses_lost = (config.formula.inputs >> INPUT_LOST) & 1 != 0
        self.term_steps = integers(config.term_steps)
        self.has_steps = max(config.term_steps) > 1
        self.is_unsure: Mask = no_lanes()

        # The state that is constant during a trial.
        self.id: list[Ints] = [0] * ROUND_SERVERS
        self.term_step: list[Ints] = [0] * ROUND_SERVERS
        self.heard: list[Ints] = [0] * ROUND_SERVERS  # when the server's leases began
        # Raft's state.
        self.term: list[Ints] = [0] * ROUND_SERVERS
        self.role: list[Ints] = [0] * ROUND_SERVERS
        self.has_voted: list[Ints] = [0] * ROUND_SERVERS
        self.knows_leader: list[Ints] = [0] * ROUND_SERVERS  # 1 until the old leader is forgotten
        # The timers, as in `Timeouts` and `CustomTimeouts`.
        self.due: list[Ints] = [0] * ROUND_SERVERS
        self.timeout_ns: list[Ints] = [0] * ROUND_SERVERS
        self.is_candidacy: list[Ints] = [0] * ROUND_SERVERS
        self.election_draws: list[Ints] = [0] * ROUND_SERVERS
        self.candidacy_draws: list[Ints] = [0] * ROUND_SERVERS
        self.lost: list[Ints] = [0] * ROUND_SERVERS
        self.last_contact: list[Ints] = [0] * ROUND_SERVERS
        self.campaign_ns: list[Ints] = [0] * ROUND_SERVERS
        self.campaigning_since: list[Ints] = [0] * ROUND_SERVERS
        # An expiry that starts no campaign. It has been computed, but not yet counted.
        self.idle_at: list[Ints] = [0] * ROUND_SERVERS
        # The timer events that `apply` will handle, and their times.
        self.events: list[Ints] = [0] * ROUND_SERVERS
        self.event_at: list[Ints] = [0] * ROUND_SERVERS
        # The draws that `finish_draws` will complete: their slots, and 1 in the lanes that draw.
        self.draws = 0
        self.drawn_slot = [0] * ROUND_SERVERS
        self.drawn_lanes: list[Ints] = [0] * ROUND_SERVERS

    @inline
    def update(self, values: list[Ints], slot: int, changes: Mask, value: Ints) -> None:
        """Set an entry of an array in the lanes in which `changes` is true."""
        values[slot] = pick(changes, value, values[slot])

    @inline
    def next_term(self, slot: int) -> Ints:
        """Return the term for which a server would campaign."""
        return self.term[slot] + self.term_step[slot]

    @inline
    def forgets_at(self, slot: int) -> Ints:
        """Return the time from which a server no longer knows the old leader.

        A server forgets the leader when its timer expires, which is after simultaneous deliveries.
        """
        return pick(self.knows_leader[slot] != 0, self.due[slot] + 1, -LATE)

    # The start of a trial.

    def start_trials(self, starts: Mask) -> None:
        """Start the trials that `rng` has selected, in the lanes in which `starts` is true."""
        self.is_unsure &= negated(starts)
        # This gives the same values again in the lanes whose trials continue.
        self.start.choose_servers(self.id, self.heard)
        for slot in range(self.slots):
            self.start_server(slot, starts)
            self.draw(slot, starts, self.heard[slot])
        self.finish_draws()
        if self.tick_ns > 0:
            self.start.count_from_ticks(self.id, self.heard)
        for slot in range(self.slots):
            due = self.heard[slot] + self.timeout_ns[slot]
            if self.free_running and self.crash:
                timeout_ns = self.start.current_timeout(self.id[slot])
                self.update(self.timeout_ns, slot, starts, timeout_ns)
                due = self.start.first_expiry(self.id[slot], timeout_ns)
            self.update(self.due, slot, starts, due)
        if self.free_running:
            self.pass_idle_expiries()
        # The event loop postpones a timer that would expire before the trial starts.
        for slot in range(self.slots):
            self.is_unsure |= self.due[slot] < 0

    @inline
    def start_server(self, slot: int, starts: Mask) -> None:
        """Make a server a follower that has drawn no timeout yet."""
        zero = every(0)
        self.term_step[slot] = every(1)
        if self.has_steps:
            self.term_step[slot] = gather(self.term_steps, self.id[slot])
        self.update(self.term, slot, starts, every(self.crash))
        self.update(self.role, slot, starts, every(ROLE_FOLLOWER))
        self.update(self.knows_leader, slot, starts, every(1))
        self.update(self.is_candidacy, slot, starts, zero)
        self.update(self.election_draws, slot, starts, zero)
        self.update(self.candidacy_draws, slot, starts, zero)
        self.update(self.lost, slot, starts, zero)
        if self.free_running:
            self.update(self.last_contact, slot, starts, self.heard[slot])
            self.update(self.idle_at, slot, starts, every(LATE))
        if self.has_history:
            self.update(self.timeout_ns, slot, starts, zero)
            self.update(self.campaign_ns, slot, starts, zero)
            self.update(self.campaigning_since, slot, starts, every(LATE))

    # Free-running timers.

    @inline
    def is_idle(self, slot: int) -> Mask:
        """Return whether the next expiry of a server's timer starts no campaign."""
        is_early = self.start.is_idle(
            self.due[slot], self.last_contact[slot], self.timeout_ns[slot]
        )
        return is_early & (self.role[slot] == ROLE_FOLLOWER)

    def pass_idle_expiries(self) -> None:
        """Move `due` past an expiry that starts no campaign. Later contacts cannot change that."""
        for slot in range(self.slots):
            passes = self.is_idle(slot)
            if any_lane(passes):
                self.is_unsure |= passes & (self.idle_at[slot] < LATE)
                self.update(self.idle_at, slot, passes, self.due[slot])
                self.update(self.is_candidacy, slot, passes, every(0))
                self.update(self.lost, slot, passes, every(0))
                self.draw(slot, passes, self.due[slot])
        draws = self.draws
        self.finish_draws()
        for i in range(draws):
            slot = self.drawn_slot[i]
            self.due[slot] += pick(self.drawn_lanes[i] != 0, self.timeout_ns[slot], 0)
            self.is_unsure |= self.is_idle(slot)

    @inline
    def count_idle_expiries(self, end: Ints) -> Ints:
        """Return how many expiries that start no campaign have newly happened before `end`."""
        count = every(0)
        for slot in range(self.slots):
            has_happened = self.idle_at[slot] < end
            count += ones(has_happened)
            self.update(self.idle_at, slot, has_happened, every(LATE))
        return count

    # Timer events.

    @inline
    def report(self, slot: int, happens: Mask, events: Ints, at: Ints) -> None:
        """Leave timer events for `apply`, after the server's role has changed."""
        self.update(self.events, slot, happens, events)
        self.update(self.event_at, slot, happens, at)

    def apply(self) -> None:
        """Update all timers for the events that were reported."""
        for slot in range(self.slots):
            if any_lane(self.events[slot] != 0):
                self.prepare_restart(slot)
        self.finish_draws()
        for slot in range(self.slots):
            events = self.events[slot]
            started_at = self.event_at[slot]
            if self.tick_ns > 0:
                started_at = self.last_tick(slot, started_at, (events & ON_TIMER_EXPIRED) != 0)
            restarts = (events & (self.redraw_on | self.restart_on)) != 0
            self.update(self.due, slot, restarts, started_at + self.timeout_ns[slot])
            self.events[slot] = every(0)
            self.event_at[slot] = every(0)

    @inline
    def last_tick(self, slot: int, at: Ints, has_expired: Mask) -> Ints:
        """Return the tick from which a timeout counts, as in `Clock.expires_at`."""
        phase = self.start.first_tick[slot] - self.tick_ns
        tick = phase + self.timeouts.whole_ticks(later(at - phase, 0))
        return pick((tick == at) & negated(has_expired), tick - self.tick_ns, tick)

    @inline
    def prepare_restart(self, slot: int) -> None:
        """Record a server's timer events, and begin a draw if they need a new timeout."""
        events = self.events[slot]
        at = self.event_at[slot]
        happens = events != 0
        has_expired = (events & ON_TIMER_EXPIRED) != 0
        self.is_unsure |= self.due[slot] < at
        # A denied candidate keeps its count (`Timeouts.record_denial`), which is rare here.
        if self.uses_lost:
            self.is_unsure |= (events & ON_TIMER_RESET) != 0
        if self.has_history:
            self.record_campaign(slot, happens, has_expired, at)
        if self.free_running:
            self.update(self.last_contact, slot, (events & ON_VOTE_GRANTED) != 0, at)
            # The draw at an idle expiry assumed that the server would still be in the same term.
            if self.has_history:
                self.is_unsure |= happens & (self.idle_at[slot] >= at) & (self.idle_at[slot] < LATE)
        # A follower must not keep a timeout that it drew as a candidate.
        after_candidacy = self.redraw_on | (self.restart_on & ON_VOTE_GRANTED)
        redraws = (
            events & pick(self.is_candidacy[slot] != 0, after_candidacy, self.redraw_on)
        ) != 0
        campaigns = (events & (ON_CAMPAIGN | ON_PRE_CAMPAIGN)) != 0
        self.update(self.is_candidacy, slot, redraws | campaigns, ones(campaigns))
        lost = self.lost[slot] + ones(campaigns & has_expired)
        self.lost[slot] = pick(redraws & negated(campaigns), 0, lost)
        if any_lane(redraws):
            self.draw(slot, redraws, at)

    @inline
    def record_campaign(self, slot: int, happens: Mask, has_expired: Mask, at: Ints) -> None:
        """Keep the history that `CustomTimeouts.on_timer_events` keeps."""
        since = self.campaigning_since[slot]
        is_follower = self.role[slot] == ROLE_FOLLOWER
        campaign_ends = happens & (since < LATE) & (has_expired | is_follower)
        self.update(self.campaign_ns, slot, campaign_ends, at - since)
        since = pick(campaign_ends, LATE, since)
        campaigns = happens & negated(is_follower)
        self.campaigning_since[slot] = pick(campaigns, earlier(at, since), since)

    @inline
    def draw(self, slot: int, draws: Mask, at: Ints) -> None:
        """Begin to draw a server's next timeout, of the kind `is_candidacy`, in the given lanes."""
        is_candidacy = self.is_candidacy[slot] != 0
        ordinal = pick(is_candidacy, self.candidacy_draws[slot], self.election_draws[slot])
        self.candidacy_draws[slot] += ones(draws & is_candidacy)
        self.election_draws[slot] += ones(draws & negated(is_candidacy))
        i = self.draws
        self.draws += 1
        self.drawn_slot[i] = slot
        self.drawn_lanes[i] = ones(draws)
        self.timeouts.begin(i, self.id[slot], is_candidacy, ordinal, later(self.lost[slot] - 1, 0))
        if self.has_history:
            previous_ns = self.timeout_ns[slot]
            self.timeouts.describe_history(
                i, at, self.term[slot], previous_ns, self.campaign_ns[slot]
            )

    def finish_draws(self) -> None:
        """Complete all draws that have begun. The event loop reports an invalid timeout."""
        self.timeouts.finish(self.draws)
        for i in range(self.draws):
            draws = self.drawn_lanes[i] != 0
            self.is_unsure |= draws & (self.timeouts.drawn_ns[i] == 0)
            self.update(self.timeout_ns, self.drawn_slot[i], draws, self.timeouts.drawn_ns[i])
        self.draws = 0
