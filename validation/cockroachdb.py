"""Simulates the longest outage in nine CockroachDB crashes, which its developers' tests report.

python validation/cockroachdb.py
"""

import numpy as np

from raftfast import Scenario, run

EPOCH = Scenario.preset("cockroachdb", ["clients.lease=cockroachdb"])
OF_2022 = EPOCH.replace(
    COCKROACH_RAFT_TICK_INTERVAL=200,
    COCKROACH_RAFT_HEARTBEAT_INTERVAL_TICKS=5,
    COCKROACH_RAFT_ELECTION_TIMEOUT_TICKS=15,
    **{"clients.expires_ms": 9000, "clients.renew_ms": 4500},
)
CASES = {
    "epoch leases of 6 s": (EPOCH, "leaseless_ms"),
    "epoch leases of 9 s, election timeout 3 s": (OF_2022, "leaseless_ms"),
    "leader leases": (Scenario.preset("cockroachdb-leader-leases"), "election_ms"),
}

if __name__ == "__main__":
    for name, (scenario, metric) in CASES.items():
        times_ms = run(scenario.replace(**{"cluster.nodes": 3}), 90_000).samples[metric]
        longest_s = times_ms.reshape(-1, 9).max(axis=1) / 1000
        low, median, high = np.quantile(longest_s, [0.005, 0.5, 0.995])
        print(f"{name}: {median:.1f} s (median), 99 % from {low:.1f} to {high:.1f} s")
