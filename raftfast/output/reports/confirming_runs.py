"""The sentences on a confirming run."""

from raftfast._util.arguments import spelled
from raftfast._util.wording import joined, time
from raftfast.runs.long_run.rate import ConfirmingRun
from raftfast.runs.long_run.stalls import MONTH_MS
from .rates import rate_text


def run_phrase(run: ConfirmingRun) -> str:
    return f"a confirming run of {time(run.months * MONTH_MS)} with your {joined(run.causes)}"


def run_caveats(run: ConfirmingRun | None, where: str = "") -> list[str]:
    """Say what a run cannot rule out if its budget has ended first, and how to find out."""
    if run is None or not run.is_cut_short:
        return []
    if not run.months:
        return [f"The confirming run with your {joined(run.causes)} failed{where}."]
    _, highest = run.interval
    command = spelled(
        '`run` with kind="steady", duration="730h" and trials=3',
        "`raftfast run` with -p kind=steady -p duration=730h -n 3",
    )
    return [
        f"There was time only for {run_phrase(run)}{where}, which cannot rule out "
        f"{rate_text(highest, 'needless election')}. For a monthly rate, read leader_changes in "
        f"{command}."
    ]
