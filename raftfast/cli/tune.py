"""`raftfast tune`: which election timeout should I set?"""

from __future__ import annotations

import math
import shlex
from dataclasses import replace
from pathlib import Path

import click

from .. import formats
from ..files import whole_file
from ..printable import in_line
from ..reports.tuning_words import DAYS
from ..units import DAY_S
from .options import (
    FILE,
    as_argument,
    clients_option,
    examples,
    format_option,
    keys_option,
    option,
    preset_option,
    quiet_option,
    repeat,
    seconds,
)
from .output import picture_options, show
from .values import lengths_ms, rate

PLACES = ("flags", "environment", "file", "kubeadm", "k3s", "rke2", "talos", "openshift")
"""Keys of `Recommendation.text`."""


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
@option("--prometheus URL", "A Prometheus that scrapes the members, such as http://localhost:9090.")
@option("--since DURATION", "How far back to ask it.", seconds, "90d")
@option("--demo", "Use the included sample data.")
@option("--needless RATE", "How many needless elections you accept.", rate, "1/month")
@option(
    "--goal failover|availability", "The shortest failover for --needless, or the least time "
    "without a leader.", default="failover",
)  # fmt: skip
@option("--crashes RATE", "How often the leader crashes.", rate, "1/month")
@clients_option
@option(
    "--lost-leases RATE", "How often it may lose it, such as 1/year; by default of kubernetes.",
    rate,
)  # fmt: skip
@preset_option("The system, instead of that of the files; without files, needs --stalls.")
@keys_option("Set a key or a setting, such as the present election-timeout=2500. Repeatable.")
@option(
    "--stalls RATE", "How often the leader stalls. With five servers, that is a fifth of all "
    "stalls.", rate,
)  # fmt: skip
@option("--stall-ms LOW..HIGH", "For how long; all lengths between are equally likely.", lengths_ms)
@option(
    "--save FILE", "Write the cluster as a scenario, for `raftfast run` and other commands.",
    FILE,
)  # fmt: skip
@option("--for", "Where to paste the settings of etcd.", click.Choice(PLACES), to="place")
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
    """Recommend an election timeout, from the logs and metrics of an etcd cluster.

    FILES are logs of the members (from etcd, journalctl, kubectl or log collectors), their /metrics
    pages, and output of `ping` between them, in any mixture, also in folders and archives; or one
    scenario file with repeated stalls of the leader. --stalls and --stall-ms replace these.

    A shorter timeout replaces a crashed leader faster. But a leader also stalls now and then, and
    with a short timeout every longer stall costs an election that nobody needed.
    """
    from ..reports.tuning import TuningReport
    from ..scenarios.scenario import Scenario
    from ..tuning import clusters, places
    from ..tuning.recommendation import Objective, recommend
    from .progress import reporting

    if demo and files:
        raise click.UsageError("--demo cannot be combined with files")
    if demo:
        sample = Path(__file__).parents[1] / "clusters" / "sample"
        files = tuple(map(str, sorted(sample.iterdir())))
    if (stalls is None) != (stall_ms is None):
        raise click.UsageError("--stalls and --stall-ms need each other")
    if not files and not prometheus and preset is None:
        raise click.UsageError("needs logs and metrics of a cluster, --preset, or --demo")
    if not files and not prometheus and stalls is None:
        raise click.UsageError("--preset without files needs --stalls and --stall-ms")

    month = DAYS["month"]
    accepted = math.inf if lost_leases is None else lost_leases * month
    objective = Objective(goal, needless * month, crashes * month, accepted)
    if clients:
        overrides = (f"clients.lease={clients}", *overrides)
    given = None if stalls is None or stall_ms is None else (stalls, stall_ms)
    cluster = clusters.read(files, preset, overrides, given, prometheus, since / DAY_S)
    if lost_leases is not None and cluster.scenario.clients.lease == "none":
        cluster = replace(
            cluster, scenario=cluster.scenario.overridden(["clients.lease=kubernetes"])
        )
    if place not in (None, "flags") and places.ETCD not in cluster.scenario.settings:
        raise click.UsageError(
            f"--for {place} needs a cluster of etcd, not {cluster.scenario.system}"
        )
    toml = cluster.scenario.to_short_toml()
    if save:
        with whole_file(save, "--save") as file:
            file.write(f"# {in_line(shlex.join(repeat()))}\n{toml}".encode())
    shown = [*places.PROFILES.values()] if place == "openshift" else []
    with reporting(1, "simulations") as progress:
        found = recommend(cluster, objective, progress, shown)
    if not save and preset is None and len(files) == 1 and files[0].endswith(".toml"):
        # Or the advice to save the cluster would overwrite the file that has it.
        in_file = Scenario.load(files[0]).replace(trials=cluster.scenario.trials)
        save = files[0] if in_file == cluster.scenario else None
    show(TuningReport(found, place, as_argument(save) if save else None))
