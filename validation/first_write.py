"""Measures the gap between a real etcd's election and its first write, and simulates that gap.

    python validation/first_write.py FOLDER

For each latency, the script kills the leader of three servers 100 times, and starts `etcdctl put`
every 100 ms on each survivor. The simulation has no disk, and assumes 0.1 ms on loopback. The
preset was not fitted to the results.

The measured times are saved in FOLDER. Files that are already there are not measured again.
The etcdctl on PATH should be the program itself, because a wrapper in Python is slow to start.
"""

import csv
import os
import sys
from pathlib import Path

import numpy as np

import raftfast
from raftfast.harness.system import BUILT_IN

WRITE = 'write = "etcdctl --endpoints 127.0.0.1:{port.client} put key value"\n'
LATENCIES_MS = (0, 50)
LOOPBACK_MS = 0.1
KILLS = 100


def measure(path: Path, latency_ms: float) -> None:
    system = path.with_name("etcd.toml")
    system.write_text(WRITE + (BUILT_IN / "etcd.toml").read_text())
    loads = []
    raftfast.measure(
        system,
        trials=KILLS,
        latency_ms=latency_ms,
        output=path,
        progress=lambda *_: loads.append(os.getloadavg()[0]),
    )
    print(f"{path}: mean load {np.mean(loads):.1f} on {os.cpu_count()} cores", flush=True)


def measured_gaps_ms(path: Path) -> list[float]:
    lines = path.read_text().replace(",timeout", ",inf").splitlines()
    rows = csv.DictReader(line for line in lines if not line.startswith(("#", "timeout")))
    return [float(row["committed_ms"]) - float(row["election_ms"]) for row in rows]


def simulated_gaps_ms(latency_ms: float) -> list[float]:
    keys = {"kind": "leader-crash", "stop.on": "committed", "latency": latency_ms or LOOPBACK_MS}
    samples = raftfast.run("etcd-3.5", nodes=3, trials=100_000, **keys).samples
    return [*(samples["committed_ms"] - samples["election_ms"])]


def main(folder: Path) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    paths = {latency_ms: folder / f"etcd-{latency_ms}ms.csv" for latency_ms in LATENCIES_MS}
    for latency_ms, path in paths.items():
        if not path.exists():
            measure(path, latency_ms)
    print("latency (ms), source, then the gap's minimum, p10, median, p90 and maximum (ms)")
    for latency_ms, path in paths.items():
        gaps_ms = {"measured": measured_gaps_ms(path), "simulated": simulated_gaps_ms(latency_ms)}
        for source, source_gaps_ms in gaps_ms.items():
            print(latency_ms, source, *np.percentile(source_gaps_ms, (0, 10, 50, 90, 100)).round(1))


if __name__ == "__main__":
    main(Path(sys.argv[1]))
