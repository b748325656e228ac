"""Kills or pauses the leaders of real clusters, and compares with the simulation.

    pip install -e '.[real]'
    micromamba create -y -p ./systems -c conda-forge nomad vault
    PATH=$PWD/systems/bin:$PATH python validation/real_systems.py nomad vault

conda-forge also has consul, etcd, mongodb and rabbitmq-server. An option such as
`-p raft_multiplier=2` changes a setting in both the real system and the preset.

This runs `raftfast.measure` with the files in validation/systems/, in namespaces in which the
servers can reach only loopback. It needs Linux, the programs `unshare` and `ip`, and root or the
right to create user namespaces.
"""

import argparse
import os
import subprocess
import sys
from pathlib import Path

import numpy as np

import raftfast
from raftfast.cli.option_types import lengths_ms
from raftfast.comparisons.measurements.fit import compare_measured
from raftfast.harness import system

if __package__ in (None, ""):
    sys.path.insert(0, str(Path(__file__).resolve().parent.parent))
from validation.simulated import after_crashes, after_pauses, preset_for

FILES = {path.stem: path for path in Path(__file__).with_name("systems").glob("*.toml")}
SYSTEMS = sorted([*FILES, *system.names()])


def enter_namespaces() -> None:
    """Restart this program as the first process in new namespaces, unless that has been done."""
    if os.getpid() != 1:
        user = ["--map-root-user"] if os.geteuid() else []
        spaces = ["--net", "--pid", "--mount-proc", "--fork", "--kill-child"]
        os.execvp("unshare", ["unshare", *user, *spaces, sys.executable, *sys.argv])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


def compared(measured: raftfast.Failovers, settings: dict[str, int]) -> str:
    """Return a line with the measured and the simulated result."""
    preset = preset_for(*measured.system.split()[:2])
    start = f"{measured.system:<18}{preset:<14}{len(measured):>4}"
    if measured.method.stall_ms is not None:
        lengths_s = [row.stall_ms / 1000 for row in measured.failovers]
        share, _ = after_pauses(preset, lengths_s, **settings)
        lost = measured.summary()["rates"]["leader_changed"]["value"]
        return f"{start} pauses: {lost:.0%} cost the leadership, {share:.0%} in the simulation"
    times_ms = after_crashes(preset, **settings)
    fit = compare_measured(measured.election_ms, times_ms)
    return (
        f"{start} crashes: median {np.median(measured.election_ms):.0f} ms, simulated "
        f"{np.nanmedian(times_ms):.0f} ms; distance {fit.statistic:.2f}, p {fit.p:.2f}"
    )


def main() -> None:
    """Measure the systems one after the other."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("systems", nargs="+", choices=SYSTEMS)
    add("-n", type=int, default=40, help="faults for each system (%(default)s)")
    add("--clusters", type=int, default=2, help="how many at the same time (%(default)s)")
    add("--stall-ms", type=lengths_ms, metavar="LOW..HIGH", help="pause instead of killing")
    add("-p", action="append", default=[], metavar="NAME=N", help="a setting, as for raftfast")
    add("--csv", type=Path, metavar="FOLDER", help="keep the measured times as FOLDER/SYSTEM.csv")
    options = parser.parse_args()
    settings = {name: int(value) for name, _, value in (text.partition("=") for text in options.p)}
    try:
        for name in options.systems:
            system.System.load(FILES.get(name, name), settings)
    except raftfast.InputError as error:
        parser.error(str(error))
    enter_namespaces()
    if options.csv:
        options.csv.mkdir(exist_ok=True)
    for name in options.systems:
        measured = raftfast.measure(
            FILES.get(name, name),
            trials=options.n,
            clusters=options.clusters,
            variables=settings,
            stall_ms=options.stall_ms,
            output=options.csv and options.csv / f"{name}.csv",
        )
        print(compared(measured, settings), flush=True)


if __name__ == "__main__":
    main()
