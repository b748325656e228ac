"""The notice that a run will take long."""

from raftfast._util.wording import duration
from raftfast.runs.shortcut_obstacles import Obstacle
from raftfast.runs.slow_causes import Diagnosis

_REASONS_MAX = 3
_SHORT_S = 10.0


def notice(seconds: float, diagnosis: Diagnosis, on_interrupt: str) -> list[str]:
    """Return lines on the time, its causes and the remedies.

    `on_interrupt` is a verb for what Ctrl-C does with the finished trials, or "" if they are lost.
    """
    first = f"this will take about {duration(seconds)}"
    if reasons := _reasons(diagnosis)[:_REASONS_MAX]:
        first += f": {'; '.join(reasons)}"
    lines = [first]
    if remedies := _remedies(seconds, diagnosis):
        lines.append(f"it would take {', or '.join(remedies)}")
    if on_interrupt:
        lines.append(f"Ctrl-C {on_interrupt} the trials that have finished")
    return lines


def _reasons(diagnosis: Diagnosis) -> list[str]:
    reasons = [_obstacle_text(obstacle) for obstacle in diagnosis.obstacles]
    named = {obstacle.suspect for obstacle in diagnosis.obstacles}
    trials = "the trials" if diagnosis.is_complete else "some trials"
    for suspect, factor in diagnosis.causes:
        if suspect not in named:
            reasons.append(f"{suspect} makes {trials} about {_rounded(factor):,} times as slow")
    return reasons


def _obstacle_text(obstacle: Obstacle) -> str:
    if obstacle.shortcut == "lanes":
        return f"{obstacle.suspect} prevents raftfast from computing several elections at once"
    return f"{obstacle.suspect} turns off heartbeat skipping"


def _remedies(seconds: float, diagnosis: Diagnosis) -> list[str]:
    remedies = []
    trial_s = seconds / diagnosis.trials
    fewer = _rounded(_SHORT_S / trial_s)
    if fewer < round(diagnosis.trials):
        remedies.append(f"about {duration(fewer * trial_s)} with -n {fewer}")
    for cause in diagnosis.causes:
        if cause.is_off_at_zero and diagnosis.is_complete:
            remedies.append(f"about {duration(seconds / cause.factor)} with -p {cause.suspect}=0")
    return remedies


def _rounded(number: float) -> int:
    """Round to one significant digit, and to at least 1."""
    return max(1, round(float(f"{number:.0e}")))
