"""Names the parts in the report of a check."""

from collections.abc import Sequence

from raftfast._util.wording import joined
from raftfast.checks.check_run import CheckRun
from raftfast.checks.guards import short_guard_names

_NAMED_MAX = 4


def short_titles(run: CheckRun) -> dict[str, str]:
    """Return the name that the report uses for each part of a check, by its title.

    A guard, which is a generated variant of a scenario with a fault, is named after that fault.
    """
    titles = {part.title: part.title for part in run.parts}
    scenarios = run.checked
    guards = short_guard_names([scenario.name for scenario in scenarios])
    for scenario in scenarios:
        if scenario.entry.is_guard and scenario.name in guards:
            titles[scenario.name] = guards[scenario.name]
    return titles | run.short_names()


def name_list(names: Sequence[str]) -> str:
    """List the first few names, and count the others."""
    if len(names) > 1:
        # Without quotes, a comma in a name would look like the end of that name.
        names = [f'"{name}"' if ", " in name else name for name in names]
    # Show one extra name, because it takes no more room than "1 more".
    if len(names) <= _NAMED_MAX + 1:
        return joined(names)
    return joined([*names[:_NAMED_MAX], f"{len(names) - _NAMED_MAX} more"])
