"""Tries uniform, staggered and rotating timeouts on five real PySyncObj servers.

    pip install pysyncobj && python validation/staggered_timeouts.py [CRASHES]

Each strategy is measured after crashes of the leader, and under a lasting fault: server 0 is down,
and server 1 reaches only server 4. The simulated values are printed beside the measured ones.
"""

import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from pathlib import Path

import numpy as np

import raftfast
from raftfast.core.constants import EPISODE_FAILOVER, FAULT_CRASH
from raftfast.harness.cluster import RealCluster
from raftfast.harness.processes import ProcessGroups
from raftfast.harness.system import System
from raftfast.readers.method import Method
from raftfast.runs.long_run.player import Player, episodes

LATENCY_MS, FAULT_S, FAULTS = 20, 20, 5
ROTATING = "(({id} - 1 + self.raftCurrentTerm) % 5 + random.random() / 4) / 5"
# PySyncObj draws before it changes its role and term, so only the caller reveals a campaign.
CAMPAIGNING = "sys._getframe(1).f_code.co_name == '_onTick'"
SHARES = {
    "uniform": "random.random()",
    "slots": "({id} - 1 + random.random() / 4) / 5",
    "rotating-slots": ROTATING,
    "rotating-followers": f"(random.random() if {CAMPAIGNING} else {ROTATING})",
}
"""Where in the range of timeouts each strategy draws. The harness numbers servers from 1."""


def system_file(strategy: str, folder: str) -> Path:
    text = (Path(raftfast.__file__).parent / "harness/systems/pysyncobj.toml").read_text("utf-8")
    patch = f"SyncObj._SyncObj__generateRaftTimeout = lambda self: 0.4 + {SHARES[strategy]}"
    path = Path(folder, f"{strategy}.toml")
    path.write_text(text.replace("LEADER = 2", f"import random\n{patch}\nLEADER = 2"), "utf-8")
    return path


def elects_under_fault(path: Path) -> bool:
    """Return whether any server is elected after the fault, which also restarts the leader."""
    method = Method(servers=5, fault="cut", latency_ms=(LATENCY_MS, LATENCY_MS))
    with (
        closing(ProcessGroups()) as processes,
        closing(RealCluster(System.load(path, {}), method, processes, "cluster")) as cluster,
    ):
        cluster.boot(stagger_s=0.0)
        cluster.await_all()
        cluster.sleep(2)
        old, leader = cluster.history.leader, cluster.leader
        cluster.cut([(2, 3), (2, 4)])
        cluster.kill(1)
        if leader != 1:
            cluster.kill(leader)
            cluster.start(leader)
        return cluster.wait(lambda: cluster.history.leader is not old, FAULT_S)


def successive_failovers_ms(scenario: raftfast.Scenario) -> np.ndarray:
    """Crash one simulated cluster again and again, because slots determine who leads next."""
    cluster = Player(scenario.replace(node={"persistence": "durable"}))
    rows, played = cluster.play(scenario.seed, 0, episodes(FAULT_CRASH, np.zeros(2000)))
    return rows[:played, EPISODE_FAILOVER] / 1e6


def row(crashes: int, folder: str, strategy: str) -> str:
    path = system_file(strategy, folder)
    elected = sum(elects_under_fault(path) for _ in range(FAULTS))
    measured = raftfast.measure(path, trials=crashes, servers=5, latency_ms=LATENCY_MS)
    real_ms = [x.election_ms for x in measured.failovers]
    keys = {"preset": "pysyncobj", "cluster.nodes": 5, "network.latency_ms": LATENCY_MS}
    scenario = raftfast.Scenario.from_dict(keys).with_strategy(strategy)
    simulated_ms = successive_failovers_ms(scenario)
    cut = {"do": "block", "from": 1, "to": [2, 3], "at_ms": 0}
    faulty = scenario.replace(
        cluster={"leader": 0}, scenario={"event": [cut]}, stop={"limit_ms": 1000 * FAULT_S}
    )
    share = 1 - raftfast.run(faulty, 200, jobs=1).samples["censored"].mean()
    cells = [f"{np.median(x):.0f}, {np.quantile(x, 0.9):.0f}" for x in (real_ms, simulated_ms)]
    return f"| `{strategy}` | {' | '.join(cells)} | {elected} of {FAULTS} | {100 * share:.0f} % |"


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary, ThreadPoolExecutor(len(SHARES)) as pool:
        count = int(sys.argv[1]) if sys.argv[1:] else 100
        print("| | real median, p90 in ms | simulated | elects under the fault | simulated |")
        print("|---|--:|--:|--:|--:|", *pool.map(partial(row, count, temporary), SHARES), sep="\n")
