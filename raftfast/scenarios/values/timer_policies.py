"""Timer policies, which define when a server draws a new election timeout or restarts its timer.

`redraw` is the policy of the Raft paper (Ongaro and Ousterhout 2014, section 5.2) and of LogCabin.
`keep` is the policy of etcd. `fixed` is like `redraw`, except that followers' timeouts are
not random. strategies.toml describes the other policies and names the systems that use them.
"""

from collections.abc import Iterable, Mapping

from msgspec.structs import replace

from raftfast.core import constants
from raftfast.core.config import TimersConfig

# Bit masks of the events in `core.constants`. If several events happen at once, a redraw takes
# precedence over a restart. An event that a policy does not list leaves the timer running.
_HEARD = constants.ON_CONTACT | constants.ON_VOTE_GRANTED
_EXPIRED = constants.ON_CAMPAIGN_SKIPPED | constants.ON_PRE_CAMPAIGN
_BEGINS = constants.ON_START | constants.ON_TIMER_RESET
_NEW_ROLE = _BEGINS | constants.ON_CAMPAIGN | constants.ON_FOLLOW_LEADER

_REDRAW = TimersConfig(redraw_on=_BEGINS | _HEARD | _EXPIRED | constants.ON_CAMPAIGN, restart_on=0)
# Heartbeats and granted votes do not affect a free-running timer; a role change within a term does.
_FREE_RUNNING = _NEW_ROLE | _EXPIRED

POLICIES: Mapping[str, TimersConfig] = {
    "redraw": _REDRAW,
    # As in etcd, where reset() draws a new timeout when the term or role changes. Other events only
    # restart the timer.
    "keep": TimersConfig(redraw_on=_NEW_ROLE | constants.ON_NEW_TERM, restart_on=_HEARD | _EXPIRED),
    "poll": TimersConfig(redraw_on=_FREE_RUNNING, restart_on=0, free_running=1),
    "poll-own-draw": TimersConfig(redraw_on=_FREE_RUNNING, restart_on=0, free_running=2),
    "boot": replace(_REDRAW, single_draw=True),
    "fixed": _REDRAW,
    # As in MongoDB (`DelayableTimeoutCallbackWithJitter`), where jitter does not depend on the
    # role. Only a leader that steps down always draws a new timeout.
    "jitter": TimersConfig(
        redraw_on=_BEGINS, restart_on=_HEARD | _EXPIRED | constants.ON_CAMPAIGN, jitter_window=True
    ),
    "redraw-each-tick": replace(_REDRAW, each_tick=True),
}
"""Every timer policy by its name in a scenario, assuming `step_down_timer = "keep"`."""

SIMPLE_POLICIES = ("redraw", "keep", "fixed", "boot")
"""The policies that work without the simulator and are offered by `runs.live.machine.Raft`."""

TIMER_EVENTS = (
    "start",
    "contact",
    "vote-granted",
    "new-term",
    "follow-leader",
    "candidate-step-down",
    "leader-step-down",
    "pre-campaign",
    "campaign",
    "campaign-skipped",
)
"""The events that timeouts.restart_on and timeouts.redraw_on can list."""
ALWAYS_REDRAW = ("start", "leader-step-down")
"""The events that must draw a new timeout, because the server has none to keep."""

_STEP_DOWN = {"keep": 0, "redraw": constants.ON_CANDIDATE_STEP_DOWN}


def policy(
    timer: str, step_down_timer: str, redraw_on_precandidate: bool | None = None
) -> TimersConfig:
    """Return the timer policy `timer`, adjusted for candidates that step down and for pre-votes.

    `redraw_on_precandidate` overrides what the policy does when a server asks for pre-votes. No
    policy covers the events HEARTBEAT_SENT and TIMER_EXPIRED. Raises ValueError, naming the
    argument, if `timer` or `step_down_timer` is unknown.
    """
    if timer not in POLICIES:
        raise ValueError(f"timer: must be one of {', '.join(POLICIES)}, not {timer!r}")
    if step_down_timer not in _STEP_DOWN:
        names = ", ".join(_STEP_DOWN)
        raise ValueError(f"step_down_timer: must be one of {names}, not {step_down_timer!r}")
    masks = POLICIES[timer]
    redraw_on = masks.redraw_on | _STEP_DOWN[step_down_timer]
    restart_on = masks.restart_on
    if redraw_on_precandidate:
        redraw_on |= constants.ON_PRE_CAMPAIGN
        restart_on &= ~constants.ON_PRE_CAMPAIGN
    elif redraw_on_precandidate is False:
        redraw_on &= ~constants.ON_PRE_CAMPAIGN
        restart_on |= constants.ON_PRE_CAMPAIGN
    return replace(masks, redraw_on=redraw_on, restart_on=restart_on)


def restarting_on_new_term(timers: TimersConfig) -> TimersConfig:
    """Return a policy in which a higher term draws a new timeout, and a granted vote has no effect.

    This is NuRaft's rule (raft_server.cxx, `update_term`). It changes only policies in which a
    contact restarts the timer.
    """
    if timers.free_running or timers.jitter_window:
        return timers
    redraw_on = (timers.redraw_on | constants.ON_NEW_TERM) & ~constants.ON_VOTE_GRANTED
    restart_on = timers.restart_on & ~constants.ON_VOTE_GRANTED
    return replace(timers, redraw_on=redraw_on, restart_on=restart_on)


def replace_events(
    timers: TimersConfig,
    restart_on: Iterable[str] | None,
    redraw_on: Iterable[str] | None,
    adjusted: int,
) -> TimersConfig:
    """Return a policy with one or both of its lists of events replaced.

    The events in the bit mask `adjusted` keep their effect unless a new list names them. An expired
    timer must start again, so it draws a new timeout unless a list says otherwise.
    """
    listed = mask(restart_on or ()) | mask(redraw_on or ())
    restarts = timers.restart_on & ~listed
    if restart_on is not None:
        restarts = mask(restart_on) | (restarts & adjusted)
    redraws = timers.redraw_on & ~listed
    if redraw_on is not None:
        redraws = mask(redraw_on) | (redraws & adjusted)
    expiries = (_EXPIRED | constants.ON_CAMPAIGN) & ~restarts
    return replace(timers, restart_on=restarts, redraw_on=redraws | _BEGINS | expiries)


def mask(events: Iterable[str]) -> int:
    bits = 0
    for event in events:
        name = "timer-reset" if event == "leader-step-down" else event
        bits |= getattr(constants, f"ON_{name.upper().replace('-', '_')}")
    return bits


def ranges(
    timer: str, election: tuple[float, float], candidate: tuple[float, float] | None
) -> tuple[tuple[float, float], tuple[float, float]]:
    """Return the timeout ranges of followers and of candidates, in the unit of the arguments.

    If `candidate` is None, candidates use the followers' range. With the `fixed` timer, followers
    always wait for the maximum, as in scenarios/presets/gist-2015.toml. Candidates that have their
    own range still draw from it.
    """
    if timer == "fixed":
        election = (election[1], election[1])
    if candidate is None:
        candidate = election
    return election, candidate
