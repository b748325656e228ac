"""Kills the leaders of a real etcd cluster while a client holds a lease.

    python validation/lease_holders.py --election-timeout 7500 --crashes 40 --restarts 10
    python validation/lease_holders.py --lease pd --heartbeat-interval 500 --election-timeout 3000

With --lease kubernetes, controllers elect their leader as client-go does: a lease of 15 s is
renewed every 2 s, and given up when a renewal takes 10 s. With --lease pd, a lease of etcd is last
renewed shortly before the crash, as if its holder had crashed with the leader.

The program needs etcd. It prints what happened beside what is simulated.
"""

import argparse
import base64
import csv
import json
import math
import random
import signal
import sys
import tempfile
import threading
import time
import tomllib
from collections.abc import Callable, Sequence
from contextlib import closing
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Any

from raftfast.harness.cluster import RealCluster
from raftfast.harness.faults import Injector
from raftfast.harness.processes import ProcessGroups, send
from raftfast.harness.system import System
from raftfast.readers.method import Method

MEMBERS = range(1, 4)
PORTS: dict[int, int] = {}
"""The port on which each member serves clients."""
LEASE_S, RETRY_S, REQUEST_S = 15.0, 2.0, 5.0
PD_LEASE_S = 5
PROBE_S = 0.1
WARM_UP_S = 65
"""Until members have measured their round trips and disks."""
SERIES = 1000
"""So often, all that was measured is simulated."""
KEY = base64.b64encode(b"lease").decode()


class Controller(threading.Thread):
    """Holds the lease whenever it can, as client-go's LeaderElector does."""

    def __init__(self, name: str, log: list[tuple[float, str, str]], deadline_s: float) -> None:
        super().__init__(daemon=True)
        self.name = name
        self.deadline_s = deadline_s
        self.log = log
        """When a lease was taken or lost, which of both, and whose."""
        self.record = ""
        self.revision = 0
        self.seen_s = 0.0

    def run(self) -> None:
        while True:
            while not self.renew(time.monotonic() + 2 * REQUEST_S):
                time.sleep(RETRY_S * random.uniform(1, 2.2))
            self.log.append((time.time(), "taken", self.name))
            while self.hold():
                time.sleep(RETRY_S)
            self.log.append((time.time(), "lost", self.name))
            # A controller exits then, and starts with a new identity and no memory.
            self.name, self.record = f"{random.getrandbits(64):016x}", ""

    def hold(self) -> bool:
        """Renew the lease once, trying until the deadline."""
        begin = time.monotonic()
        while (now := time.monotonic()) < begin + self.deadline_s:
            if self.renew(begin + self.deadline_s):
                return True
            time.sleep(max(0.0, RETRY_S - (time.monotonic() - now)))
        return False

    def renew(self, until: float) -> bool:
        """Write the lease, if it is ours or has run out."""
        if self.record.startswith(self.name) and self.write(until):
            return True
        found = call("kv/range", {"key": KEY}, until)
        if found is None:
            return False
        (pair,) = found.get("kvs", [{}])
        record = base64.b64decode(pair.get("value", "")).decode()
        if record != self.record:
            self.record, self.seen_s = record, time.monotonic()
        self.revision = int(pair.get("mod_revision", 0))
        is_free = not record or time.monotonic() > self.seen_s + LEASE_S
        return (is_free or record.startswith(self.name)) and self.write(until)

    def write(self, until: float) -> bool:
        """Write the lease unless it has changed."""
        record = f"{self.name} {time.time()}"
        value = base64.b64encode(record.encode()).decode()
        compare = {"key": KEY, "target": "MOD", "mod_revision": self.revision}
        put = {"request_put": {"key": KEY, "value": value}}
        response = call("kv/txn", {"compare": [compare], "success": [put]}, until)
        if not response or not response.get("succeeded"):
            return False
        self.record, self.seen_s = record, time.monotonic()
        self.revision = int(response["header"]["revision"])
        return True


class Probe:
    """Writes to each member all the time, and keeps the longest time in which none answered.

    It waits only briefly for a response, or it would measure its timeout instead of the cluster.
    """

    def __init__(self) -> None:
        self.longest_s = 0.0
        self.pause_s = PROBE_S
        self.answered = time.monotonic()
        for i in MEMBERS:
            threading.Thread(target=self.write, args=(i,), daemon=True).start()

    def write(self, i: int) -> None:
        """Write to one member for ever."""
        body = {"key": base64.b64encode(b"probe").decode(), "value": KEY}
        while True:
            if call("kv/put", body, time.monotonic() + PROBE_S, [i]):
                before, self.answered = self.answered, time.monotonic()
                self.longest_s = max(self.longest_s, self.answered - before)
            time.sleep(random.uniform(0, self.pause_s))


def call(
    what: str, body: object, until: float = math.inf, members: Sequence[int] = MEMBERS
) -> dict[str, Any] | None:
    """Call any listening member, as an API server's client does. Return None if none responds."""
    until = min(until, time.monotonic() + REQUEST_S)
    for i in random.sample(members, len(members)):
        left_s = until - time.monotonic()
        if left_s <= 0:  # A request after the deadline would save a lease that client-go gives up.
            return None
        link = HTTPConnection("127.0.0.1", PORTS[i], timeout=left_s)
        try:
            link.request("POST", f"/v3/{what}", json.dumps(body))
            response = link.getresponse()
            text = response.read()
            if response.status == 200:
                found: dict[str, Any] = json.loads(text)
                return found
        except OSError, HTTPException, ValueError:
            pass
        finally:
            link.close()
    return None


def metrics(i: int) -> bytes:
    """Return the /metrics page of a member."""
    with closing(HTTPConnection("127.0.0.1", PORTS[i], timeout=REQUEST_S)) as link:
        link.request("GET", "/metrics")
        return link.getresponse().read()


def wait(condition: Callable[[], Any], limit_s: float, what: str) -> Any:
    """Wait until `condition` returns something true, and return it. Raises TimeoutError."""
    end = time.monotonic() + limit_s
    while time.monotonic() < end:
        if result := condition():
            return result
        time.sleep(0.1)
    raise TimeoutError(f"no {what} within {limit_s:g} s")


def restart_all(cluster: RealCluster) -> float:
    """Restart the members one after the other, the leader last, as an upgrade does.

    Returns the ms from when the leader was told to end until there was the next one.
    """
    leader = cluster.leader
    for i in sorted(MEMBERS, key=lambda i: i == leader):
        server, began_s = cluster.servers.pop(i), time.monotonic()
        send(server.process, signal.SIGTERM)
        server.process.wait()
        cluster.wait(lambda i=i: cluster.leader != i, 120)
        cluster.sleep(1)  # A wrapper script may end before the server does.
        server.kill()
        cluster.start(i)
        cluster.await_all()
        cluster.sleep(1)
    return 1000 * (cluster.elected_s - began_s)


def crash(cluster: RealCluster) -> tuple[float, float]:
    """Kill and restart the leader. Returns the ms until the next leader, and the Unix time."""
    row = Injector(cluster).trial()
    return row.election_ms, row.at_s


def crash_with_lease(cluster: RealCluster) -> tuple[float, float]:
    """Kill the leader soon after a renewal of PD's lease.

    Returns the ms until there was another leader, and the s until the lease was free.
    """
    lease = wait(lambda: call("lease/grant", {"TTL": PD_LEASE_S}), 20, "lease")["ID"]
    wait(lambda: call("kv/put", {"key": KEY, "value": KEY, "lease": lease}), 20, "key")
    failover_ms, since = crash(cluster)
    wait(lambda: "kvs" not in (call("kv/range", {"key": KEY}) or ["kvs"]), 120, "end of the lease")
    return failover_ms, time.time() - since


def outcome(log: list[tuple[float, str, str]], since: float) -> tuple[int, float]:
    """How often the lease was lost since then, and for how long nobody had it, in s."""
    events = [(at, what) for at, what, _ in log if at >= since]
    losses = [at for at, what in events if what == "lost"]
    gains = [at for at, what in events if what == "taken"]
    return len(losses), sum(gains) - sum(losses) if losses else 0.0


def measure(folder: Path, processes: ProcessGroups, options: argparse.Namespace) -> None:
    """Run the cluster, and write a line for each crash and each restart of all members."""
    # PD renews its lease after a third of the lease's time.
    variables = {**tables(options)["settings"], "settle_s": (0, PD_LEASE_S / 3)}
    method = Method(servers=len(MEMBERS), fault="kill")
    cluster = RealCluster(System.load("etcd", variables), method, processes, "etcd")
    cluster.boot(stagger_s=0.5)
    cluster.await_all()
    PORTS.update({i: cluster.network.port(i, "port.client") for i in MEMBERS})
    log: list[tuple[float, str, str]] = []
    if options.lease == "kubernetes":
        for number in range(options.contenders):
            Controller(f"{number:016x}", log, options.deadline / 1000).start()
        wait(lambda: log, 120, "holder of the lease")
    probe = Probe()
    time.sleep(WARM_UP_S)
    for i in MEMBERS:
        (folder / f"m{i}.txt").write_bytes(metrics(i))
    kinds = ["crash"] * options.crashes + ["restart"] * options.restarts
    with (folder / "measured.csv").open("w", buffering=1) as file:
        print("what,new_leader_ms,longest_gap_s,lost_leases,away_s", file=file)
        for number, kind in enumerate(kinds, 1):
            print(f"{number} of {len(kinds)}: {kind}", file=sys.stderr)
            # To hand over takes milliseconds.
            probe.pause_s = PROBE_S if kind == "crash" else PROBE_S / 20
            time.sleep(random.uniform(3, 7))
            since = time.time()
            probe.longest_s = 0.0
            if options.lease == "pd":
                lost, (failover_ms, away_s) = 1, crash_with_lease(cluster)
            else:
                failover_ms = crash(cluster)[0] if kind == "crash" else restart_all(cluster)
                # Whether the lease is lost is known when the next renewal has ended.
                time.sleep(RETRY_S + REQUEST_S)
                wait(lambda: log[-1][1] == "taken", 120, "holder of the lease")
                lost, away_s = outcome(log, since)
            print(f"{kind},{failover_ms:.0f},{probe.longest_s:.3f},{lost},{away_s:.2f}", file=file)


def tables(options: argparse.Namespace) -> dict[str, Any]:
    """The scenario of the cluster that is measured."""
    times = {"deadline_ms": options.deadline, "request_ms": 1000 * REQUEST_S}
    times["contenders"] = options.contenders
    return {
        "preset": "etcd-3.5",
        "cluster": {"nodes": 3},
        "settings": {
            "heartbeat-interval": options.heartbeat_interval,
            "election-timeout": options.election_timeout,
        },
        "clients": {"lease": options.lease, **(times if options.lease == "kubernetes" else {})},
    }


def main() -> None:
    """Measure, and print a table."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("--lease", choices=("kubernetes", "pd"), default="kubernetes", help="%(default)s")
    add("--contenders", type=int, default=2, metavar="N", help="controllers (%(default)s)")
    add("--deadline", type=int, default=10_000, metavar="MS", help="of controllers (%(default)s)")
    add("--heartbeat-interval", type=int, default=100, metavar="MS", help="%(default)s")
    add("--election-timeout", type=int, default=1000, metavar="MS", help="%(default)s")
    add("--crashes", type=int, default=40, metavar="N", help="of the leader (%(default)s)")
    add("--restarts", type=int, metavar="N", help="of all members (5; none with pd)")
    add("--csv", type=Path, metavar="FILE", help="keep what was measured")
    options = parser.parse_args()
    if options.lease == "pd" and options.restarts:
        parser.error("--restarts needs --lease kubernetes")
    if options.restarts is None:
        options.restarts = 0 if options.lease == "pd" else 5
    with tempfile.TemporaryDirectory() as name, closing(ProcessGroups()) as processes:
        measure(Path(name), processes, options)
        text = (Path(name) / "measured.csv").read_text()
        scenario = {**tables(options), **network_and_disks(Path(name))}
    if options.csv:
        options.csv.write_text(text)
    print(f"{'':38} measured  99 % of simulations")
    for what, (measured, low, high) in compare(text, scenario).items():
        print(f"{what:38} {measured:8.4g}  {low:.4g} to {high:.4g}")


def network_and_disks(folder: Path) -> dict[str, Any]:
    """The tables that `raftfast tune` reads from the /metrics pages: they decide a handover."""
    from raftfast.tuning.clusters.cluster_files import read_cluster
    from raftfast.tuning.clusters.scenario_file import to_scenario

    found = tomllib.loads(to_scenario(read_cluster(sorted(folder.glob("m?.txt")))))
    return {name: found[name] for name in ("network", "node")}


def compare(text: str, scenario: dict[str, Any]) -> dict[str, tuple[float, float, float]]:
    """What was measured, by the `text` of --csv, and the 99 % interval of as many simulations."""
    import numpy as np

    import raftfast

    found = {}
    for kind, builtin in (("crash", "leader-crash"), ("restart", "rolling-upgrade")):
        rows = [row for row in csv.DictReader(text.splitlines()) if row["what"] == kind]
        if not rows:
            continue
        cluster = raftfast.Scenario.from_dict(scenario).under(builtin)
        samples = raftfast.run(cluster, trials=SERIES * len(rows)).samples
        for what, summary, column, metric, factor in (
            ("lost leases", np.sum, "lost_leases", "lost_leases", 1),
            ("without a holder, mean (s)", np.mean, "away_s", "leaseless_ms", 1e-3),
            ("longest without a leader (ms)", np.max, "new_leader_ms", "longest_outage_ms", 1),
            ("longest without a write (s)", np.max, "longest_gap_s", "longest_outage_ms", 1e-3),
        ):
            series = factor * summary(samples[metric].reshape(SERIES, -1), axis=1)
            measured = summary([float(row[column]) for row in rows])
            found[f"{kind}: {what}"] = (measured, *np.quantile(series, [0.005, 0.995]))
    return found


if __name__ == "__main__":
    main()
