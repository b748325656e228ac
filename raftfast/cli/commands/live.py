"""`raftfast live`: run the servers of a scenario in real time."""

import click

from raftfast._util.wording import joined
from raftfast.cli.option_types import seconds
from raftfast.cli.options import combine_options, examples, seed_option
from raftfast.cli.scenario_options import (
    ScenarioSource,
    builtin_option,
    keys_option,
    point_option,
    preset_option,
    strategy_option,
)
from raftfast.errors import RunError
lazy from raftfast.runs.live.cluster import live

PRESETS = ("availsim", "default", "gist-2015", "paper")
"""The presets that can run in real time. They are listed here because loading all presets would
slow down --help."""

_DEFAULTS = {"name": "live", "nodes": 3, "heartbeat": "election.low/3"}


@click.command(
    "live",
    short_help="Run servers in real time and log their elections.",
    epilog=examples("raftfast live --kill-leader-every 2s", "raftfast live --preset gist-2015"),
)
@combine_options(
    "source",
    ScenarioSource,
    click.argument("path", required=False, metavar="[SCENARIO.toml]"),
    preset_option(f"Start from a preset: {joined(PRESETS, 'or')}."),
    builtin_option("Use leader-crash to start with a leader crash."),
    # Strategies cannot run in real time. The option exists only to give a clear error.
    strategy_option(hidden=True),
    keys_option("Set a scenario key, such as cluster.nodes=7. Repeatable."),
    point_option,
)
@click.option(
    "--for",
    "--duration",
    "duration_s",
    type=seconds,
    metavar="TIME",
    help="Stop after this time, such as 500ms, 30s or 2m.  [default: run until Ctrl-C]",
)
@click.option(
    "--kill-leader-every",
    "kill_leader_every_s",
    type=seconds,
    metavar="TIME",
    help="Crash the leader at this interval, to see new elections.",
)
@seed_option
def command(
    source: ScenarioSource,
    duration_s: float | None,
    kill_leader_every_s: float | None,
    seed: int | None,
) -> None:
    """Run the servers of a scenario in real time and log their elections.

    By default, there are three servers with election timeouts of 150 to 300 ms, and the heartbeat
    interval is a third of the shortest timeout. Use -p to change these values.

    Real-time runs support the rules of the Raft paper, pre-vote, and networks with latency and
    loss. Ticks, disks, faults and the rules of most real systems are available only in simulations.
    """
    is_default = source == ScenarioSource(overrides=source.overrides)
    scenario = source.load(_DEFAULTS if is_default else None)
    if seed is None:
        seed = scenario.seed
    outcome = live(scenario, duration_s, kill_leader_every_s, click.echo, seed)
    if outcome["violations"]:
        raise RunError(f"safety violated; violations: {outcome['violations']:,}")
