"""Stalls the leaders of real etcd clusters at random, and checks the predictions of `tune`.

    pip install -e '.[real]' && python validation/real_stalls.py

starts a cluster of three etcd servers for each election timeout. For 15 minutes, it stops
the process of the current leader at random, and continues it later. Then it prints two tables:

- how many elections that caused, and how many `raftfast tune` predicts for such stalls, with the
  99 % interval for this number of minutes;
- what `raftfast tune` reads from the logs and metrics of these clusters, beside what was done.

It needs what validation/real_etcd.py needs.
"""

import argparse
import contextlib
import json
import shutil
import signal
import threading
import time
from dataclasses import dataclass
from pathlib import Path
from statistics import mean

import numpy as np
from real_etcd import SERVERS, Cluster, Server

import raftfast
from raftfast._util.units import DAY_MS, MONTH_DAYS
from raftfast.harness.processes import ProcessGroups
from raftfast.runs.long_run.stalls import scenario_stall_rates
from raftfast.runs.long_run.trials import LongTrials
from raftfast.tuning.clusters.cluster_data import ClusterData
from raftfast.tuning.clusters.cluster_files import read_cluster

HEARTBEATS = 10
"""In an election timeout, as etcd's defaults have."""
WRITES_PER_S = 20.0


@dataclass
class Pause:
    """A time in which the leader stood still. Unix times in seconds."""

    start_s: float
    end_s: float


def stall_at_random(
    cluster: Cluster, every_s: float, lengths_s: tuple[float, float], until_s: float
) -> list[Pause]:
    """Pause the current leader at random, for uniformly distributed times."""
    pauses: list[Pause] = []
    paused: dict[Server, float] = {}
    next_s = time.time() + cluster.random.expovariate(1 / every_s)
    while next_s < until_s or paused:
        at_s = min([next_s, *paused.values()])
        time.sleep(max(0.0, at_s - time.time()))
        for server in [server for server, end_s in paused.items() if end_s <= at_s]:
            server.process.send_signal(signal.SIGCONT)
            del paused[server]
        if at_s == next_s:
            next_s += cluster.random.expovariate(1 / every_s)
            length_s = cluster.random.uniform(*lengths_s)
            leader = find_leader([s for s in cluster.servers if s not in paused])
            if leader and at_s < until_s:
                start_s = time.time()
                leader.process.send_signal(signal.SIGSTOP)
                paused[leader] = start_s + length_s
                pauses.append(Pause(start_s, start_s + length_s))
    return pauses


def find_leader(servers: list[Server]) -> Server | None:
    """Return the one that leads now, if any."""
    for server in servers:
        with contextlib.suppress(OSError, KeyError):
            status = server.post("/v3/maintenance/status", {})
            if status["leader"] == status["header"]["member_id"]:
                return server
    return None


def scenario(
    election_ms: int, every_s: float, lengths_s: tuple[float, float], seconds: float
) -> raftfast.Scenario:
    """The cluster with its stalls, as raftfast simulates it."""
    stalls = {
        "do": "pause",
        "who": "leader",
        "every_ms": 1000 * every_s,
        "for_ms": {"uniform": [1000 * end_s for end_s in lengths_s]},
    }
    return raftfast.Scenario.preset("etcd-3.5").replace(
        **{
            "cluster.nodes": SERVERS,
            "heartbeat-interval": election_ms // HEARTBEATS,
            "election-timeout": election_ms,
            "network.latency_ms": {"uniform": [0.05, 0.2]},
            "scenario.kind": "steady",
            "scenario.event": [stalls],
            "stop.duration_ms": 1000 * seconds,
        }
    )


def predict(steady: raftfast.Scenario, seconds: float) -> tuple[float, int, int]:
    """Return how many elections `raftfast tune` expects, and the 99 % interval of the number."""
    days = 1000 * seconds / DAY_MS
    per_month = LongTrials(steady, scenario_stall_rates(steady), 0).expectation().needless_per_month
    expected = per_month / MONTH_DAYS * days
    changes = raftfast.run(steady, trials=1000).samples["leader_changes"]
    low, high = np.quantile(changes, (0.005, 0.995))
    return expected, int(low), int(high)


def matched(pauses: list[Pause], data: ClusterData) -> tuple[int, int]:
    """Return how many logged stalls were done, within a heartbeat interval; and how many not."""
    heartbeat_ms = data.heartbeat_ms
    real = 0
    for stall in data.stalls:
        real += any(
            abs(stall.end_s - pause.end_s) < heartbeat_ms / 1000 + 0.02
            and 0 <= stall.length_ms - 1000 * (pause.end_s - pause.start_s) + 20 < heartbeat_ms + 40
            for pause in pauses
        )
    return real, len(data.stalls) - real


def save_data(cluster: Cluster, folder: Path) -> float:
    """Write the logs and the /metrics pages of all members to a folder.

    Return how many fsyncs a member had each second.
    """
    folder.mkdir(parents=True)
    rates = []
    for server in cluster.servers:
        shutil.copy(server.log, folder / f"{server.name}.log")
        metrics = server.request("/metrics", limit_s=10).decode()
        (folder / f"{server.name}.metrics.txt").write_text(metrics)
        values = dict(line.rsplit(" ", 1) for line in metrics.splitlines() if line[0] != "#")
        uptime_s = time.time() - float(values["process_start_time_seconds"])
        rates.append(float(values["etcd_disk_wal_fsync_duration_seconds_count"]) / uptime_s)
    return mean(rates)


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("--timeouts-ms", default="200,400,700,1000", help="election timeouts (%(default)s)")
    add("--minutes", type=float, default=15, help="how long (%(default)s)")
    add("--every-s", type=float, default=6, help="mean time between two stalls (%(default)s)")
    add("--stall-ms", default="50..1800", help="their shortest and longest length (%(default)s)")
    add("--seed", type=int, default=1, help="of the stalls (%(default)s)")
    add("--save", type=Path, help="write logs, metrics and the stalls to this new folder")
    options = parser.parse_args()

    timeouts = [int(ms) for ms in options.timeouts_ms.split(",")]
    low_ms, high_ms = map(float, options.stall_ms.split(".."))
    law = (options.every_s, (low_ms / 1000, high_ms / 1000))
    seconds = 60 * options.minutes
    done: dict[int, tuple[list[Pause], int]] = {}
    with contextlib.closing(ProcessGroups()) as processes:
        clusters = [
            Cluster(i, processes, (ms // HEARTBEATS, ms), WRITES_PER_S, options.seed)
            for i, ms in enumerate(timeouts)
        ]

        def stall(cluster: Cluster) -> None:
            cluster.leader()
            cluster.new_roles()
            pauses = stall_at_random(cluster, *law, time.time() + seconds)
            cluster.leader()
            leaders = [term for _, role, term in cluster.new_roles() if role == "leader"]
            done[cluster.timeouts[1]] = pauses, len(leaders)

        threads = [threading.Thread(target=stall, args=(c,), daemon=True) for c in clusters]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        results = options.save or processes.folder / "results"
        fsyncs_per_s = {}
        for cluster, ms in zip(clusters, timeouts, strict=True):
            fsyncs_per_s[ms] = save_data(cluster, results / str(ms))
            cluster.stop()
        if options.save:
            stalls = {ms: [vars(pause) for pause in pauses] for ms, (pauses, _) in done.items()}
            (results / "stalls.json").write_text(json.dumps(stalls))

        print("timeout  stalls  elections  predicted  99 % interval")
        for ms in timeouts:
            pauses, elections = done[ms]
            expected, low, high = predict(scenario(ms, *law, seconds), seconds)
            row = f"{ms:4} ms {len(pauses):7} {elections:10} {expected:10.1f}"
            print(f"{row}{f'{low} to {high}':>15}")
        print("\nFrom logs and metrics:")
        print("timeout  members  heartbeat  timeout  elections  stalls  not done  fsyncs/s  real")
        for ms in timeouts:
            data = read_cluster((results / str(ms)).iterdir())
            real, false = matched(done[ms][0], data)
            elections = sum(election.cause != "first" for election in data.elections)
            print(
                f"{ms:4} ms {len(data.members):8} {data.heartbeat_ms:7g} ms {data.election_ms:5g} "
                f"ms {elections:10} {real:7} {false:9} {data.fsyncs_per_s or 0:9.1f} "
                f"{fsyncs_per_s[ms]:5.1f}"
            )


if __name__ == "__main__":
    main()
