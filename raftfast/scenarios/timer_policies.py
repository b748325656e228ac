"""Timer policies: which events draw a new election timeout, restart the timer, or leave it running.

`redraw` is the policy of the Raft paper (Ongaro and Ousterhout 2014, section 5.2) and LogCabin,
`keep` that of etcd, and `fixed` is `redraw` with followers that do not draw at random.
strategies.toml describes the others and names the systems that use them.
"""

from __future__ import annotations

from collections.abc import Mapping

from ..core import constants

REDRAW = "redraw"
"""The timer restarts with a newly drawn timeout."""

RESTART = "restart"
"""The timer restarts with the timeout it already has."""

LEAVE = "leave"
"""The timer continues."""

TimerPolicy = Mapping[int, str]
"""What each timer event of `core.constants` does to the timer.

If several events happen at once, a redraw takes precedence.
"""

_REDRAW: TimerPolicy = {
    constants.START: REDRAW,
    constants.CONTACT: REDRAW,
    constants.VOTE_GRANTED: REDRAW,
    constants.NEW_TERM: LEAVE,
    constants.CANDIDATE_STEP_DOWN: LEAVE,
    constants.LEADER_STEP_DOWN: REDRAW,
    constants.FOLLOW_LEADER: LEAVE,
    constants.CAMPAIGN_SKIPPED: REDRAW,
    constants.PRE_CAMPAIGN: REDRAW,
    constants.CAMPAIGN: REDRAW,
}
# As in etcd, where reset() draws at a change of term or role. Heartbeats and votes only restart.
_KEEP: TimerPolicy = {
    constants.START: REDRAW,
    constants.CONTACT: RESTART,
    constants.VOTE_GRANTED: RESTART,
    constants.NEW_TERM: REDRAW,
    constants.CANDIDATE_STEP_DOWN: LEAVE,
    constants.LEADER_STEP_DOWN: REDRAW,
    constants.FOLLOW_LEADER: REDRAW,
    constants.CAMPAIGN_SKIPPED: RESTART,
    constants.PRE_CAMPAIGN: RESTART,
    constants.CAMPAIGN: REDRAW,
}

# Heartbeats and granted votes do not affect a free-running timer; a change of role in a term does.
_FREE_RUNNING: TimerPolicy = {
    **_REDRAW,
    constants.CONTACT: LEAVE,
    constants.VOTE_GRANTED: LEAVE,
    constants.FOLLOW_LEADER: REDRAW,
}
# As in MongoDB (`DelayableTimeoutCallbackWithJitter`), where jitter does not depend on the role.
# Only a leader that steps down always draws.
_JITTER: TimerPolicy = {
    **_REDRAW,
    constants.CONTACT: RESTART,
    constants.VOTE_GRANTED: RESTART,
    constants.CAMPAIGN_SKIPPED: RESTART,
    constants.PRE_CAMPAIGN: RESTART,
    constants.CAMPAIGN: RESTART,
}

POLICIES: Mapping[str, TimerPolicy] = {
    "redraw": _REDRAW,
    "keep": _KEEP,
    "poll": _FREE_RUNNING,
    "poll-own-draw": _FREE_RUNNING,
    "boot": _REDRAW,
    "fixed": _REDRAW,
    "jitter": _JITTER,
    "redraw-each-tick": _REDRAW,
}
"""Every timer policy by its name in a scenario, for `step_down_timer = "keep"`.

Some policies share a table and differ elsewhere: `boot` redraws its first timeout every time, a
`jitter` that is older than its window is redrawn at a restart, and `redraw-each-tick` draws from
another distribution.
"""

SIMPLE_POLICIES = ("redraw", "keep", "fixed", "boot")
"""The policies that `live.machine.Raft` offers: they need no part of the simulator."""

STEP_DOWN_TIMERS: Mapping[str, str] = {"keep": LEAVE, "redraw": REDRAW}
"""What happens to the timer of a candidate that steps down, by the name in a scenario."""


def masks(
    timer: str, step_down_timer: str, redraw_on_precandidate: bool | None = None
) -> tuple[int, int]:
    """Bit masks of the events that redraw and of those that restart, as `TimersConfig` has them.

    `redraw_on_precandidate` overrides what the policy does when a server asks for pre-votes. No
    policy covers the events HEARTBEAT_SENT and TIMER_EXPIRED. Raises ValueError, naming the
    argument, for an unknown `timer` or `step_down_timer`.
    """
    if timer not in POLICIES:
        raise ValueError(f"timer: must be one of {', '.join(POLICIES)}, not {timer!r}")
    if step_down_timer not in STEP_DOWN_TIMERS:
        names = ", ".join(STEP_DOWN_TIMERS)
        raise ValueError(f"step_down_timer: must be one of {names}, not {step_down_timer!r}")
    rows = {**POLICIES[timer], constants.CANDIDATE_STEP_DOWN: STEP_DOWN_TIMERS[step_down_timer]}
    if redraw_on_precandidate is not None:
        rows[constants.PRE_CAMPAIGN] = REDRAW if redraw_on_precandidate else RESTART
    redraw_on = sum(event for event, rule in rows.items() if rule == REDRAW)
    restart_on = sum(event for event, rule in rows.items() if rule == RESTART)
    return redraw_on, restart_on


def ranges(
    timer: str, election: tuple[float, float], candidate: tuple[float, float] | None
) -> tuple[tuple[float, float], tuple[float, float]]:
    """The timeout ranges of followers and of candidates, in the unit of the arguments.

    Candidates without a range of their own (None) use that of followers. Under `fixed`, followers
    always wait the maximum, as in presets/gist-2015.toml; candidates still draw from their own
    range.
    """
    if timer == "fixed":
        election = (election[1], election[1])
    return election, election if candidate is None else candidate
