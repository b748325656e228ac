"""Compares the recorded cuts of real clusters with their presets, and prints a Markdown table."""

import csv
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Mapping
from itertools import combinations
from pathlib import Path
from statistics import fmean, median
from typing import Any, NamedTuple

import raftfast

FILE = Path(__file__).parents[1] / "tests" / "data" / "measured" / "cuts.csv"
TRIALS = 300
PRESETS: Mapping[str, Mapping[str, Any]] = {
    "etcd 3.4.23": {"preset": "etcd-3.4"},
    "etcd 3.5.1": {"preset": "etcd-3.5"},
    "etcd 3.5.1 without pre-vote": {"preset": "etcd-3.5", "protocol.pre_vote": "off"},
    "NATS 2.9.10": {"preset": "nats"},
    "Nomad 1.11.3": {"preset": "nomad"},
    "PySyncObj 0.3.17": {"preset": "pysyncobj"},
}
IS_CUT: Mapping[str, Callable[[tuple[int, int]], bool]] = {
    "all": lambda link: True,
    "leader": lambda link: 0 in link,
    "follower": lambda link: 1 in link,
    "link": lambda link: link == (0, 1),
    "hub": lambda link: 1 not in link,
}


class Elections(NamedTuple):
    """The mean number of elections, and the median time from the cut to the first, if any."""

    trials: int
    mean: float
    first_s: float


class Cut(NamedTuple):
    system: str
    links: str
    servers: int
    cut_s: int
    after_s: int


def measured() -> dict[Cut, Elections]:
    cuts = defaultdict(list)
    _, *rows = csv.reader(x for x in FILE.read_text().splitlines() if not x.startswith("#"))
    for system, links, *numbers, times in rows:
        cuts[Cut(system, links, *map(int, numbers))].append([int(x) / 1000 for x in times.split()])
    return {
        cut: Elections(len(x), fmean(map(len, x)), median([y[0] for y in x if y] or [0]))
        for cut, x in cuts.items()
    }


def simulated(cut: Cut) -> Elections:
    begin_ms = 5000
    events = [
        {"do": "block", "from": i, "to": j, "at_ms": begin_ms, "for_ms": 1000 * cut.cut_s}
        for i, j in filter(IS_CUT[cut.links], combinations(range(cut.servers), 2))
    ]
    scenario = raftfast.Scenario.from_dict(PRESETS[cut.system]).replace(
        cluster={"nodes": cut.servers, "leader": 0},
        network={"latency_ms": 2},
        scenario={"kind": "steady", "event": events},
    )

    def changes(within_ms: int) -> Any:
        lasting = scenario.replace(stop={"duration_ms": begin_ms + max(within_ms, 1)})
        return raftfast.run(lasting, TRIALS, jobs=1).samples["leader_changes"]

    # A shorter trial is the beginning of a longer trial, so bisection finds the median.
    times_ms = range(0, 1000 * (cut.cut_s + cut.after_s) + 1, 20)
    total = changes(times_ms[-1])
    half = bisect_left(times_ms, (total > 0).sum() / 2, key=lambda ms: (changes(ms) > 0).sum())
    return Elections(TRIALS, total.mean(), times_ms[half] / 1000)


def row(cut: Cut, real: Elections, model: Elections) -> str:
    """Return a row of the table, in which a difference of more than 20 % is bold."""

    def pair(measured: float, simulated: float) -> str:
        text = f"{measured:.1f} / {simulated:.1f}"
        return f"**{text}**" if abs(simulated - measured) > max(0.2 * measured, 0.1) else text

    cells = [cut.system, cut.links, str(cut.cut_s), str(real.trials), pair(real.mean, model.mean)]
    if real.first_s > cut.cut_s:
        cells += ["", pair(real.first_s - cut.cut_s, model.first_s - cut.cut_s)]
    else:
        cells += [pair(real.first_s, model.first_s) if real.mean else "", ""]
    return f"| {' | '.join(cells)} |"


if __name__ == "__main__":
    for one, elections in measured().items():
        print(row(one, elections, simulated(one)))
