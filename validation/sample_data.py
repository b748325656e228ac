"""Makes the sample data of `raftfast tune --demo`: logs and metrics of a real etcd cluster.

    pip install -e '.[real]' && python validation/sample_data.py raftfast/clusters/sample

runs three etcd servers for some minutes and pauses the current leader many times. To make the data
span a month, the script stretches the gaps between the pauses in the logs, and scales the counters
in the metrics accordingly. Everything else is as etcd wrote it.

It needs what validation/real_etcd.py needs.
"""

import argparse
import math
import random
import re
import signal
import time
from bisect import bisect_right
from contextlib import closing
from datetime import UTC, datetime
from itertools import accumulate
from pathlib import Path

from real_etcd import Cluster
from real_stalls import save_data

from raftfast.harness.processes import ProcessGroups

DAYS = 30
PAUSES = 40
MEDIAN_MS, SIGMA = 400, 0.7
"""The lengths of the pauses have this lognormal distribution."""
QUIET_S = 4.0
"""Between two pauses."""
UNDISTURBED_S = 100.0
"""Before the first one, for the metrics: etcd measures round trips every 30 s."""
TIMEOUTS = (100, 1000)
WRITES_PER_S = 20.0

_TIME = re.compile(r'(?<="ts":")[^"]+')
_USED = re.compile(
    r"etcd_disk_wal_fsync|etcd_network_peer_round_trip|etcd_server_(?:id|is_leader|version)"
    r"|process_start_time|go_memstats_last_gc_time"
)
_COUNTER = re.compile(r"(\w+_(?:bucket|count|sum)(?:\{.*\})?) (\S+)")


def pause_leaders(cluster: Cluster) -> list[float]:
    """Pause the current leader many times. Return a Unix time before each pause, in seconds."""
    quiet_s = []
    for _ in range(PAUSES):
        cluster.leader()
        quiet_s.append(time.time() + QUIET_S / 2)
        time.sleep(QUIET_S)
        leader = cluster.leader()
        leader.process.send_signal(signal.SIGSTOP)
        time.sleep(cluster.random.lognormvariate(math.log(MEDIAN_MS / 1000), SIGMA))
        leader.process.send_signal(signal.SIGCONT)
    cluster.leader()
    return quiet_s


class Calendar:
    """Stretches the gaps between pauses at random, so that the whole recording takes `DAYS`."""

    def __init__(self, quiet_s: list[float], random_: random.Random) -> None:
        lengths = [random_.expovariate(1) for _ in quiet_s]
        self.quiet_s = quiet_s
        added_s = (86_400 * DAYS * x / sum(lengths) for x in lengths)
        self.earlier_s = [86_400 * DAYS - x for x in accumulate(added_s, initial=0.0)]

    def date_s(self, at_s: float) -> float:
        """Return when something happens in the sample. The end is as it was."""
        return at_s - self.earlier_s[bisect_right(self.quiet_s, at_s)]

    def log(self, text: str) -> str:
        """Return a log with other dates."""

        def date(found: re.Match[str]) -> str:
            at_s = self.date_s(datetime.fromisoformat(found[0]).timestamp())
            return datetime.fromtimestamp(at_s, UTC).isoformat("T", "milliseconds")

        return _TIME.sub(date, text)

    def metrics(self, text: str, taken_s: float) -> str:
        """Return a page of metrics as it would be after `DAYS`, and only what raftfast reads."""
        lines = [line for line in text.splitlines() if _USED.match(line.removeprefix("# TYPE "))]
        started, taken = "process_start_time_seconds", "go_memstats_last_gc_time_seconds"
        started_s = next(float(line.split()[1]) for line in lines if line.startswith(started))
        factor = 86_400 * DAYS / (taken_s - started_s)

        def line(text: str) -> str:
            if text.startswith(started):
                return f"{started} {self.date_s(started_s):.3f}"
            if text.startswith(taken):
                return f"{taken} {started_s:.3f}"
            found = _COUNTER.fullmatch(text)
            return f"{found[1]} {float(found[2]) * factor:.6g}" if found else text

        return "\n".join(map(line, lines)) + "\n"


def new_name(text: str) -> str:
    """Return a text with other names of the members."""
    return text.replace("cluster0-", "etcd-")


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("folder", type=Path, help="the files in it are replaced")
    folder: Path = parser.parse_args().folder
    with closing(ProcessGroups()) as processes:
        work = processes.folder
        cluster = Cluster(0, processes, TIMEOUTS, WRITES_PER_S, seed=2)
        cluster.leader()
        time.sleep(UNDISTURBED_S)
        save_data(cluster, work / "undisturbed")
        taken_s = time.time()
        calendar = Calendar(pause_leaders(cluster), cluster.random)
        save_data(cluster, work / "paused")
        cluster.stop()
        folder.mkdir(exist_ok=True)
        for file in (work / "paused").glob("*.log"):
            (folder / new_name(file.name)).write_text(calendar.log(new_name(file.read_text())))
        for file in (work / "undisturbed").glob("*.txt"):
            (folder / new_name(file.name)).write_text(calendar.metrics(file.read_text(), taken_s))


if __name__ == "__main__":
    main()
