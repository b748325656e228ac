"""Compares the needless elections that `raftfast tune` expects with plain long simulations.

    python validation/needless.py [--elections 1000] [PRESET...]

`raftfast tune` leaves out stalls that are too short to matter, and simulates until it has counted
enough elections. This program simulates the same clusters for months, with all stalls, and counts:
for each system that can be tuned, with its default settings, three and five members, and each kind
of stall. The table has the elections a month by `tune`, and by how much they differ, with the
standard error of the difference. Without a difference, there were hardly any elections, or one that
never ended. PySyncObj takes minutes, as its quiet time cannot be skipped.
"""

from __future__ import annotations

import argparse
import math
from collections.abc import Iterator

import raftfast
from raftfast import Scenario
from raftfast._util.units import DAY_MS
from raftfast.scenarios import preset
from raftfast.tuning.expectation import EXACT, TRIAL_MS, Stalling
from raftfast.tuning.stall_rates import of_scenario

STALLS = {"pauses": "pause", "disks": "disk-stall", "cut networks": "isolate"}
MEMBERS = (3, 5)
EVERY_MS = DAY_MS / 4
TRIALS, TRIALS_MAX = 20, 2000
LIMIT = 0.12


def systems() -> list[str]:
    """The presets with a setting for the election timeout."""
    return [
        name
        for name in preset.names()
        if any(
            "timeouts.election_ms" in setting.sets
            for setting in Scenario.preset(name).declared_settings.values()
        )
    ]


def cluster(name: str, members: int, do: str) -> Scenario:
    """A cluster whose leaders stall now and then for about an election timeout."""
    usual_ms = Scenario.preset(name).timeouts.election_ms[0]
    stall = {
        "do": do,
        "who": "leader",
        "every_ms": EVERY_MS,
        "for_ms": {"lognormal": [usual_ms, 1]},
    }
    return Scenario.preset(name).replace(
        **{
            "cluster.nodes": members,
            "network.latency_ms": {"uniform": [0.2, 1.0]},
            "scenario.kind": "steady",
            "scenario.event": [stall],
            "scenario.writes_per_s": float(do == "disk-stall"),
            "stop.on": "duration",
            "stop.duration_ms": TRIAL_MS,
            "stop.limit_ms": TRIAL_MS,
        }
    )


def compare(scenario: Scenario, elections: int) -> tuple[float, float, float]:
    """Return the elections a month by `tune`, its relative difference, and the error of that."""
    expected = Stalling(scenario, of_scenario(scenario)).needless_per_month
    try:
        result = raftfast.run(scenario, TRIALS)
    except raftfast.RunError:  # openraft can vote for years without an end.
        return expected, math.nan, math.nan
    while (found := result.samples["leader_changes"].sum()) < elections:
        if result.trials == TRIALS_MAX or found == expected == 0:
            return expected, math.nan, math.nan
        wanted = math.ceil(1.2 * result.trials * elections / max(found, 1))
        result = result.extended(min(wanted, 10 * result.trials, TRIALS_MAX))
    changes = result.samples["leader_changes"]
    counted = changes.mean()
    error = changes.std() / changes.mean() / math.sqrt(changes.size)
    return expected, expected / counted - 1, math.hypot(error, 1 / math.sqrt(EXACT))


def rows(
    elections: int, names: list[str]
) -> Iterator[tuple[str, list[tuple[float, float, float]]]]:
    for name in names:
        for members in MEMBERS:
            cells = [compare(cluster(name, members, do), elections) for do in STALLS.values()]
            yield f"{name}, {members} members", cells


def main() -> None:
    """Print a Markdown table."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--elections", type=int, default=1000, help="at least (%(default)s)")
    parser.add_argument("presets", nargs="*", default=systems(), help="by default, all")
    options = parser.parse_args()
    print(f"| |{'|'.join(STALLS)}|\n|---|{'---:|' * len(STALLS)}")
    worst = 0.0
    for name, cells in rows(options.elections, options.presets):
        texts = [
            f"{rate:.3g}" + ("" if math.isnan(by) else f": {100 * by:+.0f} ± {100 * error:.0f} %")
            for rate, by, error in cells
        ]
        print(f"| {name} | {' | '.join(texts)} |", flush=True)
        worst = max(worst, *(abs(by) for _, by, _ in cells if not math.isnan(by)))
    print(f"\nlargest difference: {100 * worst:.0f} % (limit: {100 * LIMIT:.0f} %)")


if __name__ == "__main__":
    main()
