"""Kills and pauses the leaders of real clusters, and compares with the simulation.

    python validation/real_systems.py nomad vault

Each system that is named, or else each that is installed, runs as three members on this machine for
--minutes. It needs Linux, the programs `unshare` and `ip`, and root or the right to create user
namespaces. docs/background/validation.md says how to install the systems.

Nothing stays behind: the members have loopback and nothing else, and the kernel ends them with this
program.
"""

from __future__ import annotations

import argparse
import contextlib
import csv
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import numpy as np

from raftfast.comparisons.measured import compare_measured

if __package__ in (None, ""):
    sys.path.insert(0, str(Path(__file__).resolve().parent.parent))
from validation.members import SYSTEMS
from validation.simulated import after_crashes, after_pauses, preset_for

NAMESPACES = ("--net", "--pid", "--mount-proc", "--fork", "--kill-child")


def measure(system: str, folder: Path, settings: dict[str, int], end: float) -> None:
    """Run a cluster until the monotonic time `end`, and write what happened to measured.csv.

    Each line has the length of a pause in s, or 0 for a crash, and the ms until a new leader. At
    least one crash is measured.
    """
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    cluster = SYSTEMS[system](folder, settings)
    cluster.run()
    with (folder / "measured.csv").open("w", buffering=1) as file:
        print(cluster.version(), file=file)
        for number in range(sys.maxsize):
            settled_s = random.uniform(*cluster.settle_s)
            if number and time.monotonic() + settled_s > end:
                return
            time.sleep(settled_s)
            if number % 3 == 2 and cluster.pauses_s[1]:
                length_s = random.uniform(*cluster.pauses_s)
                print(f"{length_s:.3f},{cluster.pause(length_s) or ''}", file=file)
            else:
                print(f"0,{cluster.crash():.1f}", file=file)


def report(system: str, folder: Path, settings: dict[str, int]) -> list[str]:
    """Return the lines of the table for what was measured in a folder."""
    version, *rows = csv.reader((folder / "measured.csv").open())
    preset = preset_for(system, version[0])
    changes = dict(settings)
    crashes = [float(after_ms) for length_s, after_ms in rows if length_s == "0"]
    lines = []
    if crashes:
        times = after_crashes(preset, **changes)
        found = compare_measured(np.array(crashes), times)
        lines.append(
            f"{len(crashes):>4} crashes {np.median(crashes):>9.0f} ms {np.nanmedian(times):>7.0f} "
            f"ms   distance {found.statistic:.2f}, p {found.p:.2f}"
        )
    pauses = [(float(length_s), after_ms) for length_s, after_ms in rows if length_s != "0"]
    if pauses:
        share, _ = after_pauses(preset, [length_s for length_s, _ in pauses], **changes)
        lost = sum(bool(after_ms) for _, after_ms in pauses)
        lines.append(
            f"{len(pauses):>4} pauses  {lost / len(pauses):>9.0%}    {share:>7.0%}      "
            "that cost the leadership"
        )
    return [f"{f'{system} {version[0]}':<18}{preset:<14}{line}" for line in lines]


def start(system: str, folder: Path, options: argparse.Namespace) -> subprocess.Popen[bytes]:
    """Start this program again, to run a system in namespaces of its own."""
    as_root = [] if os.geteuid() == 0 else ["--map-root-user"]
    command = ["unshare", *as_root, *NAMESPACES, sys.executable, __file__, system]
    command += ["--inside", str(folder), "--minutes", str(options.minutes)]
    command += [word for setting in options.p for word in ("-p", setting)]
    with (folder / "errors").open("wb") as errors:
        return subprocess.Popen(command, stderr=errors)


def main() -> None:
    """Measure all systems at the same time, and print a table."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("systems", nargs="*", metavar="SYSTEM", help=f"of {', '.join(SYSTEMS)}; all by default")
    add("--minutes", type=float, default=10, help="how long, with the start (%(default)s)")
    add("-p", action="append", default=[], metavar="NAME=N", help="a setting, as for raftfast")
    add("--csv", type=Path, metavar="FOLDER", help="keep the measured times as FOLDER/SYSTEM.csv")
    add("--inside", type=Path, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if unknown := set(options.systems) - SYSTEMS.keys():
        parser.error(f"{min(unknown)}: must be one of {', '.join(SYSTEMS)}")
    settings = {name: int(value) for name, _, value in (text.partition("=") for text in options.p)}
    if options.inside:
        measure(
            options.systems[0], options.inside, settings, time.monotonic() + 60 * options.minutes
        )
        return
    names = options.systems or [name for name in SYSTEMS if shutil.which(SYSTEMS[name].program)]
    missing = [SYSTEMS[name].program for name in names if not shutil.which(SYSTEMS[name].program)]
    if missing or not names:
        parser.error(f"not installed: {', '.join(missing) or 'any of the systems'}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    print(f"{', '.join(names)}: {options.minutes:g} minutes", file=sys.stderr)
    with tempfile.TemporaryDirectory() as name:
        folders = {system: Path(name) / system for system in names}
        running = {}
        try:
            for system, folder in folders.items():
                folder.mkdir()
                running[system] = start(system, folder, options)
            for process in running.values():
                process.wait()
        except KeyboardInterrupt:
            print("interrupted; so far:")
        finally:
            for process in running.values():
                process.kill()  # The kernel then ends the members.
                process.wait()
        print(f"{'':32}{'':>12}  measured  simulated")
        for system, folder in folders.items():
            with contextlib.suppress(FileNotFoundError, ValueError):
                print(*report(system, folder, settings), sep="\n")
            if running[system].returncode > 0:
                print(f"{system}: {(folder / 'errors').read_text().strip().splitlines()[-1]}")
            if options.csv and (folder / "measured.csv").exists():
                options.csv.mkdir(exist_ok=True)
                shutil.copy(folder / "measured.csv", options.csv / f"{system}.csv")


if __name__ == "__main__":
    main()
