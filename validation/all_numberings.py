"""Tries every lasting fault of five servers in every numbering, whereas `rank` tries a sample.

    python validation/all_numberings.py

The parameters are close to the best for the rack environment of `raftfast rank paper --suite`. This
takes two minutes.
"""

from itertools import chain
from math import factorial

from raftfast import Scenario
from raftfast.ranking.convergence import NO_LEADER, Judge

SETTING = {
    "network.latency_ms": {"uniform": [0.1, 0.5]},
    "timeouts.election_ms.ratio": 1.71,
    "timeouts.parameters.share": 0.1,
    "timeouts.scale": 1.357,
}
SUSPICIOUS = 0.4  # A fault gets a full verdict at this fraction of leaderless time.

if __name__ == "__main__":
    for strategy in ("uniform", "rotating-slots", "rotating-followers"):
        judge = Judge(Scenario.preset("paper").replace(**SETTING).with_strategy(strategy))
        faults = [*chain.from_iterable(judge.faults(factorial(5))[0])]
        findings = [judge(fault) for fault in faults if judge.screen(fault) > SUSPICIOUS]
        stuck = [f"  {x.share:.0%} stuck: {x.fault}" for x in findings if x.outcome == NO_LEADER]
        worst = max(x.unavailable for x in findings)
        print(f"{strategy}: {len(faults)} faults, up to {worst:.0%} unavailable", *stuck, sep="\n")
