"""Runs real three-member clusters through known faults, and keeps their logs with the truth.

    python -m validation.known_faults.record FOLDER --seed 1 [SYSTEM:SCHEDULE ...]

Every member has a network namespace without a route to the outside. The truth comes from the
members' status API, not from their logs.
"""

import argparse
import gzip
import json
import random
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from .cluster import SYSTEMS, Cluster

FAULTS = [
    "kill leader",
    "stop leader",
    "move leader",
    "pause leader",
    "cut leader",
    "restart follower",
    "pause follower",
    "cut follower",
    "kill all",
    "kill followers",
    "pause leader+restart",
]
SCHEDULES = {
    "mixed": FAULTS * 2,
    "once": FAULTS,
    "pauses": ["pause leader"] * 5,
    "followers": ["cut follower"] * 3 + ["pause follower", "restart follower"],
    "deploys": ["pause leader+restart"] * 4,
    "reboots": ["reboot follower"] * 5,
    "leaves": ["leave leader"] * 3,
    "moves": ["move leader"] * 3,
    "writes": ["pause leader+writes"] * 5,
    "rejoins": ["cut-briefly follower"] * 10,
    "seals": ["seal leader", "stop leader"] * 2 + ["restart follower", "kill leader"],
}
RESTARTED = ("leaves", "moves", "writes")
"""The schedules whose logs begin with the start of a cluster that has run before."""
PLAN = [
    "etcd35-prevote:mixed",
    "etcd35:mixed",
    "etcd34:mixed",
    "nomad:mixed",
    "consul:once",
    "consul:pauses",
    "consul:followers",
    "etcd35-prevote:pauses",
    "etcd35:followers",
    "etcd35-prevote:deploys",
    "etcd34:reboots",
    "nomad:leaves",
    "nomad:writes",
    "consul:leaves",
    "consul:writes",
    "vault:moves",
    "vault:seals",
    "etcd34:rejoins",
]


def scrub(text: str, folder: str) -> str:
    """Remove the paths and the name of the recording machine."""
    text = text.replace(folder, ".")
    text = re.sub(r"(?:/[\w.@+!-]+)+/([\w.-]+\.(?:go|s):\d)", r"\1", text)  # Stack traces.
    return re.sub(rf"\b{re.escape(socket.gethostname())}\b", "host", text)


def record(job: str, seed: int, out: Path) -> None:
    system, schedule = job.split(":")
    rng = random.Random(f"{job}:{seed}")
    faults = [x for x in SCHEDULES[schedule] if (system, x) != ("consul", "move leader")]
    rng.shuffle(faults)
    with tempfile.TemporaryDirectory() as scratch:
        cluster, episodes = Cluster(system, Path(scratch)), []
        try:
            leader = cluster.boot()
            if schedule in RESTARTED:
                cluster.shut_down()
                leader = cluster.boot()
            for fault in faults:
                episodes.append(cluster.inject(fault, leader, rng))
                # A member that has left becomes a voter again only after a probation.
                cluster.watch(rng.uniform(10, 15) + (30 if schedule == "leaves" else 0))
                leader = cluster.settle()
            logs = {x.name: x.read_text() for x in cluster.folder.glob("*.log")}
            end_s = time.time()
        finally:
            cluster.stop(signal.SIGKILL, *cluster.processes)
            cluster.network.close()
    version = subprocess.check_output([cluster.program, "--version"], text=True).splitlines()[0]
    truth = {
        "system": system,
        "version": version,
        "schedule": schedule,
        "seed": seed,
        "is_new": schedule not in RESTARTED,
        "timeout_s": cluster.timeout_s,
        "ids": {x: f"{int(y):x}" for x, y in cluster.ids.items()},
        "episodes": episodes,
        "terms": [x for _, x in sorted(cluster.terms.items())],
        "end_s": end_s,
    }
    folder = out / f"{system}-{schedule}-{seed}"
    folder.mkdir(parents=True, exist_ok=True)
    for name, text in (logs | {"truth.json": json.dumps(truth, indent=1)}).items():
        (folder / f"{name}.gz").write_bytes(gzip.compress(scrub(text, scratch).encode(), mtime=0))
    print(f"{folder.name}: {len(episodes)} faults, {len(cluster.terms) - 1} changes", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("jobs", nargs="*", default=PLAN, metavar="SYSTEM:SCHEDULE")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--clusters", type=int, default=7, help="how many run at once")
    options = parser.parse_intermixed_args()
    for job in options.jobs:
        system, _, schedule = job.partition(":")
        if system not in SYSTEMS or schedule not in SCHEDULES:
            parser.error(f"{job}: must be {'|'.join(SYSTEMS)}:{'|'.join(SCHEDULES)}")
        if not shutil.which(program := SYSTEMS[system][0]):
            parser.error(f"{job} needs {program} on the PATH")
    with ThreadPoolExecutor(options.clusters) as pool:
        runs = [pool.submit(record, job, options.seed, options.folder) for job in options.jobs]
    for run in runs:
        run.result()


if __name__ == "__main__":
    main()
