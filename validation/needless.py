"""Compares the needless elections that `raftfast tune` predicts with full simulations.

    python validation/needless.py [--elections 1000] [PRESET...]

`raftfast tune` leaves out the time between stalls, and the stalls that are too short to matter.
This program simulates the same clusters for years, with all stalls. It covers each system that can
be tuned, with its default settings, three and five members, and each kind of stall.

The table shows the predicted elections per month, their relative difference from the simulation,
and its standard error. The difference is missing if there were hardly any elections, or if an
election never ended. PySyncObj takes minutes.
"""

import argparse
import math
from collections.abc import Iterator

import raftfast
from raftfast import Scenario
from raftfast._util.units import DAY_MS
from raftfast.runs.long_run.stalls import MONTH_MS, scenario_stall_rates
from raftfast.runs.long_run.trials import LongTrials
from raftfast.scenarios import preset

STALLS = {"pauses": "pause", "disks": "disk-stall", "cut networks": "isolate"}
MEMBERS = (3, 5)
EVERY_MS = DAY_MS / 4
TRIAL_MONTHS, TRIALS, TRIALS_MAX = 12, 10, 200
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
            "stop.duration_ms": TRIAL_MONTHS * MONTH_MS,
            "stop.limit_ms": TRIAL_MONTHS * MONTH_MS,
        }
    )


def compare(scenario: Scenario, elections: int) -> tuple[float, float, float]:
    """Return the predicted elections a month, their relative error, and its standard error."""
    estimate = LongTrials(
        scenario, scenario_stall_rates(scenario), crashes_per_month=0
    ).expectation()
    expected = estimate.needless_per_month
    try:
        result = raftfast.run(scenario, TRIALS)
    except raftfast.RunError:  # openraft can vote for years without an end.
        return expected, math.nan, math.nan
    while (observed := result.samples["leader_changes"].sum()) < elections:
        if result.trials == TRIALS_MAX or observed == expected == 0:
            return expected, math.nan, math.nan
        wanted = math.ceil(1.2 * result.trials * elections / max(observed, 1))
        result = result.extended(min(wanted, 10 * result.trials, TRIALS_MAX))
    changes = result.samples["leader_changes"]
    counted = changes.mean() / TRIAL_MONTHS
    error = changes.std() / changes.mean() / math.sqrt(changes.size)
    estimate_error = (estimate.needless_per_month_ci95_high - expected) / 1.96 / counted
    return expected, expected / counted - 1, math.hypot(error, estimate_error)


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
