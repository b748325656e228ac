"""`raftfast live`: run the servers of a scenario in real time."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import click

from ..errors import RunError
from .options import Source, option, scenario_options, seconds, seed_option

if TYPE_CHECKING:
    from ..scenarios.scenario import Scenario


@click.command("live", short_help="Run servers in real time and log their elections.")
@scenario_options
@option(
    "--for TIME", "Stop after this time, such as 500ms, 30s or 2m.  [default: run until Ctrl-C]",
    seconds, to="duration_s",
)  # fmt: skip
@option(
    "--kill-leader-every TIME", "Crash the leader at this interval, to see new elections.", seconds,
    to="kill_leader_every_s",
)  # fmt: skip
@seed_option
def command(
    source: Source,
    duration_s: float | None,
    kill_leader_every_s: float | None,
    seed: int | None,
) -> None:
    """Run the servers of a scenario in real time and log their elections.

    Default: three servers, election timeouts of 150 to 300 ms, and a heartbeat interval of a third
    of the lowest timeout. -p changes them.
    """
    is_default = source == Source(None, None, source.overrides)
    scenario = _default(source) if is_default else source.load()
    from ..live.cluster import live

    seed = scenario.seed if seed is None else seed
    outcome = live(scenario, duration_s, kill_leader_every_s, click.echo, seed)
    if outcome["violations"]:
        raise RunError(f"safety violated; violations: {outcome['violations']:,}")


def _default(source: Source) -> Scenario:
    tables: dict[str, Any] = {"name": "live", "cluster": {"nodes": 3}}
    # The heartbeat interval depends on the timeouts, which -p may set. Load the scenario with a
    # tiny interval, which suits every timeout, to find out what they are.
    scenario = source.load({**tables, "timeouts": {"heartbeat_ms": 1e-6}})
    heartbeat_ms = scenario.timeouts.election_ms[0] / 3
    return source.load({**tables, "timeouts": {"heartbeat_ms": heartbeat_ms}})
