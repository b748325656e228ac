"""`raftfast tune`: which election timeout should I set?"""

from __future__ import annotations

import shlex

import click

from .._util.files import whole_file
from .._util.printable import in_line
from .._util.units import DAY_S, MONTH_DAYS
from ..output import formats
from ..tuning.places import PLACES
from .option_types import rate, rate_or_zero
from .options import (
    FILE,
    as_argument,
    clients_option,
    examples,
    format_option,
    is_preset_name,
    keys_option,
    preset_option,
    quiet_option,
    repeat,
    seconds,
    stall_ms_option,
)
from .output import picture_options, show


@click.command(
    "tune",
    short_help="Recommend an election timeout for your cluster.",
    epilog=examples(
        "raftfast tune logs/*.log metrics/*.txt",
        "raftfast tune --preset consul --stalls 1/day --stall-ms 200..5000",
        "raftfast tune --preset consul -p raft_multiplier=1 --stalls 1/day --stall-ms 200..5000",
    ),
)
@click.argument("files", nargs=-1)
@click.option(
    "--prometheus", metavar="URL",
    help="Read the metrics from this Prometheus, such as http://localhost:9090.",
)  # fmt: skip
@click.option(
    "--since", type=seconds, metavar="DURATION", default="90d", show_default=True,
    help="How much Prometheus history to read.",
)  # fmt: skip
@click.option("--demo", is_flag=True, help="Use the included sample data.")
@click.option(
    "--needless", type=rate_or_zero, metavar="RATE", default="1/month", show_default=True,
    help="Highest acceptable rate of needless elections, that is, changes of leader without a "
    "crash.",
)  # fmt: skip
@click.option(
    "--goal", type=click.Choice(["failover", "availability"]), default="failover",
    show_default=True,
    help="failover seeks the fastest failover within the limit of --needless; availability seeks "
    "the least total time without a leader.",
)  # fmt: skip
@click.option(
    "--crashes", type=rate, metavar="RATE", default="1/month", show_default=True,
    help="How often the leader crashes.",
)  # fmt: skip
@clients_option
@click.option(
    "--lost-leases", type=rate, metavar="RATE",
    help="Highest acceptable rate of lost leases, such as 1/year. The client is Kubernetes unless "
    "--clients names another.",
)  # fmt: skip
@preset_option("The system, instead of the one recognised in the files.")
@keys_option("Set a key or a setting, such as the current election-timeout=2500. Repeatable.")
@click.option(
    "--stalls", type=rate_or_zero, metavar="RATE",
    help="How often the leader stalls, such as 1/day. Count only the leader's stalls, which are "
    "about a fifth of the total with five servers.",
)  # fmt: skip
@stall_ms_option
@click.option(
    "--save", type=FILE, metavar="FILE",
    help="Write the cluster as a scenario, for `raftfast run` and other commands.",
)  # fmt: skip
@click.option(
    "--for", "--place", "place", type=click.Choice(PLACES),
    help="Write the settings for this place or distribution, and assume its defaults.",
)  # fmt: skip
@picture_options
@format_option(*formats.FORMATS)
@quiet_option
def command(
    files: tuple[str, ...],
    prometheus: str | None,
    since: float,
    demo: bool,
    needless: float,
    goal: str,
    crashes: float,
    clients: str | None,
    lost_leases: float | None,
    preset: str | None,
    overrides: tuple[str, ...],
    stalls: float | None,
    stall_ms: tuple[float, float] | None,
    save: str | None,
    place: str | None,
) -> None:
    """Recommend an election timeout from a cluster's logs and metrics.

    FILES are the members' logs (of etcd, k3s, RKE2, PD, Consul, Nomad or Vault), the /metrics pages
    of etcd, and output of `ping` or `fio`, in any mixture. They can be in folders and archives.
    You can also give one scenario file in which the leader stalls repeatedly, or only a preset.
    --stalls and --stall-ms replace the stalls in the files; a preset alone needs both.

    A shorter timeout replaces a crashed leader faster. But a leader also stalls now and then, and
    every stall that outlasts the timeout costs a needless election. If the files show why leaders
    stall, the answer begins with that cause.
    """
    from ..output.reports.tuning import TuningReport
    from ..scenarios.scenario import Scenario
    from ..tuning.api import tune
    from .progress import reporting

    if preset is None and files and is_preset_name(files[0]):
        preset, files = files[0], files[1:]
    if demo and files:
        raise click.UsageError("--demo cannot be combined with files")
    if (stalls is None) != (stall_ms is None) and stalls != 0:
        raise click.UsageError("--stalls and --stall-ms need each other")
    if not (files or prometheus or demo):
        if preset is None and (place is None or stalls is None):
            raise click.UsageError("needs logs and metrics of a cluster, --preset, or --demo")
        if stalls is None:
            raise click.UsageError("a preset without files needs --stalls and --stall-ms")
    with reporting(1, "simulations") as progress:
        advice = tune(
            files, goal=goal, needless_per_month=needless * MONTH_DAYS,
            crashes_per_month=crashes * MONTH_DAYS,
            lost_leases_per_month=None if lost_leases is None else lost_leases * MONTH_DAYS,
            clients=clients, preset=preset, overrides=overrides, stalls_per_day=stalls,
            stall_ms=stall_ms, place=place, prometheus=prometheus, since_days=since / DAY_S,
            demo=demo, progress=progress,
        )  # fmt: skip
    scenario = advice.cluster.scenario
    if save:
        with whole_file(save, "--save") as file:
            file.write(f"# {in_line(shlex.join(repeat()))}\n{scenario.to_short_toml()}".encode())
    elif preset is None and len(files) == 1 and files[0].endswith(".toml"):
        # Reuse the input file, so that we never suggest overwriting it.
        is_same = Scenario.load(files[0]).replace(trials=scenario.trials) == scenario
        save = files[0] if is_same else None
    show(TuningReport(advice, as_argument(save) if save else None))
