"""A real cluster of etcd, Nomad, Consul or Vault, and the faults that it can be put through."""

import http.client
import json
import os
import random
import signal
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from raftfast.harness.network import SwitchedNetwork
from .recording import MEMBERS

SYSTEMS = {  # The program, its extra flags, and its default election timeout in seconds.
    "etcd35-prevote": ("etcd", ["--pre-vote=true"], 1),
    "etcd35": ("etcd", ["--pre-vote=false"], 1),
    "etcd34": ("etcd-3.4", ["--pre-vote=false"], 1),
    "nomad": ("nomad", [], 1),
    "consul": ("consul", [], 5),
    "vault": ("vault", [], 5),
}
FAILURES = (OSError, ValueError, KeyError, http.client.HTTPException)
SIGNALS = {"kill": signal.SIGKILL, "leave": signal.SIGINT}
WRITES = {
    "nomad": ("/v1/var/counter", '{"Items": {"value": "1"}}'),
    "consul": ("/v1/kv/counter", "1"),
}


class Cluster:
    def __init__(self, system: str, folder: Path) -> None:
        self.system, self.folder = system, folder
        self.program, self.flags, self.timeout_s = SYSTEMS[system]
        self.is_etcd = system.startswith("etcd")
        self.network = SwitchedNetwork(len(MEMBERS))
        self.processes, self.paused, self.ids = {}, set(), {}
        self.terms = {}  # Each term in which a member said that it led.
        self.secrets = {}  # Vault's key and token.
        self.activations = []  # Vault shows no term, so each activation of a member counts as one.

    def address(self, member: int, name: str) -> str:
        return f"127.0.0.1:{self.network.port(member, name)}"

    def arguments(self, member: int) -> list[str]:
        name = f"m{member}"
        if self.is_etcd:
            peer, client = (f"http://{self.address(member, x)}" for x in ("raft", "http"))
            peers = ",".join(f"m{x}=http://{self.address(x, 'raft')}" for x in MEMBERS)
            return [
                f"--name={name}",
                f"--data-dir={name}",
                f"--initial-cluster={peers}",
                f"--listen-peer-urls={peer}",
                f"--initial-advertise-peer-urls={peer}",
                f"--listen-client-urls={client}",
                f"--advertise-client-urls={client}",
                *self.flags,
            ]
        if self.system == "vault":
            return self.vault_arguments(member)
        raft, web, serf = (self.network.port(member, x) for x in ("raft", "http", "serf"))
        others = [self.address(x, "serf") for x in MEMBERS if x != member]
        join = {"retry_join": others, "retry_interval": "1s"}
        config = {
            "data_dir": str(self.folder / name),
            "bind_addr": "127.0.0.1",
            "disable_update_check": True,
            "autopilot": {"cleanup_dead_servers": False},
        }
        if self.system == "nomad":
            config |= {
                "name": name,
                "leave_on_interrupt": True,
                "ports": {"http": web, "rpc": raft, "serf": serf},
                "advertise": dict.fromkeys(("http", "rpc", "serf"), "127.0.0.1"),
                "server": {"enabled": True, "bootstrap_expect": 3, "server_join": join},
                "consul": dict.fromkeys(
                    ("auto_advertise", "server_auto_join", "client_auto_join"), False
                ),
            }
        else:
            config |= {
                "node_name": name,
                "server": True,
                "skip_leave_on_interrupt": False,
                "bootstrap_expect": 3,
                **join,
                "ports": {"http": web, "server": raft, "serf_lan": serf, "serf_wan": -1, "dns": -1},
            }
        (self.folder / f"{name}.json").write_text(json.dumps(config))
        return ["agent", "-config" if self.system == "nomad" else "-config-file", f"{name}.json"]

    def vault_arguments(self, member: int) -> list[str]:
        name = f"m{member}"
        web, raft = self.address(member, "http"), self.address(member, "raft")
        (self.folder / name).mkdir(exist_ok=True)
        peers = [{"leader_api_addr": f"http://{self.address(x, 'http')}"} for x in MEMBERS]
        storage = {"path": str(self.folder / name), "node_id": name, "retry_join": peers}
        config = {
            "storage": {"raft": storage},
            "listener": {"tcp": {"address": web, "cluster_address": raft, "tls_disable": True}},
            "api_addr": f"http://{web}",
            "cluster_addr": f"https://{raft}",
            "disable_mlock": True,
        }
        (self.folder / f"{name}.json").write_text(json.dumps(config))
        return ["server", "-config", f"{name}.json"]

    def unseal(self, *members: int) -> None:
        """Unseal members of Vault. The first call also initialises the cluster."""
        while not all(map(self.is_listening, members)):
            self.watch(1)
        is_new = not self.secrets
        if is_new:
            shares = json.dumps({"secret_shares": 1, "secret_threshold": 1})
            self.secrets = self.ask(members[0], "PUT", "/v1/sys/init", shares, 60)
        key = json.dumps({"key": self.secrets["keys"][0]})
        for member in members:
            if is_new and member != members[0]:
                self.watch(15)  # The member must have reached the first member by retry_join.
            self.ask(member, "PUT", "/v1/sys/unseal", key, 60)

    def is_listening(self, member: int) -> bool:
        if self.processes[member].poll() is not None:
            raise RuntimeError(f"member {member} of {self.system} has exited")
        try:
            self.ask(member, "GET", "/v1/sys/seal-status")
        except FAILURES:
            return False
        return True

    def boot(self) -> int:
        """Start all members, and return the leader once it is stable."""
        self.start(*MEMBERS)
        self.watch(15)
        return self.settle()

    def shut_down(self) -> None:
        """Stop all members and discard their logs, as a power cycle does to `journalctl -b`."""
        self.stop(signal.SIGKILL, *MEMBERS)
        self.terms.clear()
        for log in self.folder.glob("*.log"):
            log.unlink()

    def start(self, *members: int) -> None:
        for member in members:
            with open(self.folder / f"m{member}.log", "ab") as log:
                self.processes[member] = subprocess.Popen(
                    [*self.network.prefix(member), self.program, *self.arguments(member)],
                    cwd=self.folder,
                    stdout=log,
                    stderr=log,
                    start_new_session=True,
                    env={"PATH": os.environ["PATH"], "TZ": "UTC", "CHECKPOINT_DISABLE": "1"},
                )
        if self.system == "vault":
            self.unseal(*members)

    def stop(self, how: signal.Signals, *members: int) -> None:
        ending = [self.processes.pop(member) for member in members]
        for process in ending:
            os.killpg(process.pid, how)
        for process in ending:
            process.wait()

    def pause(self, member: int, seconds: float) -> None:
        os.killpg(self.processes[member].pid, signal.SIGSTOP)
        self.paused.add(member)
        self.watch(seconds)
        self.paused.clear()
        os.killpg(self.processes[member].pid, signal.SIGCONT)

    def cut_off(self, member: int) -> None:
        self.network.cut((member, x) for x in MEMBERS if x != member)

    def wait_for_campaign(self, member: int) -> None:
        """Return as soon as a member of etcd has given up its leader."""
        for _ in range(100 * self.timeout_s):
            time.sleep(0.05)
            with suppress(*FAILURES):
                if "leader" not in self.ask(member, "POST", "/v3/maintenance/status", "{}"):
                    return
        raise RuntimeError(f"member {member} of {self.system} still has a leader")

    def ask(
        self, member: int, method: str, path: str, body: str | None = None, limit_s: float = 0.7
    ) -> Any:
        address = "127.0.0.1", self.network.port(member, "http")
        link = http.client.HTTPConnection(*address)
        with self.network.connect(member, address, limit_s) as link.sock:
            token = {"X-Vault-Token": self.secrets["root_token"]} if self.secrets else {}
            link.request(method, path, body, token)
            return json.loads(link.getresponse().read() or "null")

    @contextmanager
    def writing(self) -> Iterator[None]:
        """Let a client write to each member ten times a second. It gives up on slow requests."""
        done = threading.Event()

        def write(member: int) -> None:
            while not done.wait(0.1):
                with suppress(*FAILURES):
                    self.ask(member, "PUT", *WRITES[self.system])

        clients = [threading.Thread(target=write, args=[member]) for member in MEMBERS]
        for client in clients:
            client.start()
        try:
            yield
        finally:
            done.set()
            for client in clients:
                client.join()

    def vault_status(self, member: int) -> tuple[int, bool]:
        reply = self.ask(member, "GET", "/v1/sys/leader")
        leader = reply["leader_address"]
        if reply["is_self"] and (leader, reply["active_time"]) not in self.activations:
            self.activations.append((leader, reply["active_time"]))
        knows_latest = bool(self.activations) and self.activations[-1][0] == leader
        return len(self.activations) if knows_latest else 0, reply["is_self"]

    def status(self, member: int) -> tuple[int, bool]:
        """Return the member's term, and whether it leads."""
        if self.is_etcd:
            reply = self.ask(member, "POST", "/v3/maintenance/status", "{}")
            self.ids[member] = reply["header"]["member_id"]
            return int(reply["raftTerm"]), reply.get("leader") == self.ids[member]
        if self.system == "vault":
            return self.vault_status(member)
        reply = self.ask(member, "GET", "/v1/agent/self")
        raft = (reply.get("stats") or reply["Stats"])["raft"]
        return int(raft["term"]), raft["state"] == "Leader"

    def poll(self) -> int | None:
        """Note who leads. Return the leader if all members are in its term."""
        terms, leader = [], None
        for member in self.processes.keys() - self.paused:
            try:
                term, leads = self.status(member)
            except FAILURES:
                continue
            terms.append(term)
            if leads:
                leader = member
                self.terms.setdefault(term, {"term": term, "leader": member, "seen_s": time.time()})
        return leader if len(terms) == len(MEMBERS) and len({*terms}) == 1 else None

    def watch(self, seconds: float) -> None:
        until_s = time.time() + seconds
        while time.time() + 0.7 < until_s:
            time.sleep(0.6)
            self.poll()
        time.sleep(max(0, until_s - time.time()))

    def settle(self) -> int:
        """Return the leader once all members have been in its term for five timeouts."""
        for _ in range(30):
            before = self.poll(), len(self.terms)
            self.watch(5 * min(self.timeout_s, 2))
            if before[0] and before == (self.poll(), len(self.terms)):
                return before[0]
        raise RuntimeError(f"{self.system} has no stable leader")

    def move(self, leader: int, successor: int) -> None:
        """Ask the leader to hand over. Vault's `operator step-down` chooses the successor."""
        if self.is_etcd:
            body = json.dumps({"targetID": self.ids[successor]})
            self.ask(leader, "POST", "/v3/maintenance/transfer-leadership", body, 20)
        elif self.system == "vault":
            self.ask(leader, "PUT", "/v1/sys/step-down", None, 20)
        else:
            query = f"?address={self.address(successor, 'raft')}"
            self.ask(leader, "PUT", "/v1/operator/raft/transfer-leadership" + query, None, 20)

    def inject(self, fault: str, leader: int, rng: random.Random) -> dict[str, Any]:
        """Apply a fault, undo it, and return what was done."""
        followers = rng.sample([x for x in MEMBERS if x != leader], 2)
        action, target = fault.partition("+")[0].split()
        who = {
            "leader": [leader],
            "follower": followers[:1],
            "followers": followers,
            "all": [*MEMBERS],
        }[target]
        longest = 10 if self.timeout_s == 1 else 6
        low, high = {"pause": (1.2, 5), "cut": (4, longest)}.get(action, (0.2, longest))
        seconds = rng.uniform(low, high) * self.timeout_s
        episode = {"fault": fault, "who": who, "leader": leader, "start_s": time.time()}
        if fault.endswith("+restart"):  # A follower restarts just before the leader stalls.
            episode["restarted"] = followers[0]
            self.stop(signal.SIGTERM, followers[0])
            self.start(followers[0])
            for _ in range(100):
                time.sleep(0.3)
                if self.poll():
                    break
            episode["paused_s"] = time.time()
        if fault.endswith("+writes"):
            with self.writing():
                self.watch(2)
                self.pause(who[0], seconds)
                self.watch(5)
        elif action == "pause":
            self.pause(who[0], seconds)
        elif action == "cut":
            self.cut_off(*who)
            self.watch(seconds)
            self.poll()
            self.network.cut([])
        elif action == "cut-briefly":
            self.cut_off(*who)
            self.wait_for_campaign(*who)
            self.network.cut([])
        elif action == "seal":
            self.ask(leader, "PUT", "/v1/sys/seal", None, 20)
            self.watch(seconds)
            self.unseal(leader)
        elif action == "reboot":  # The member starts a little before its network works.
            self.stop(signal.SIGTERM, *who)
            self.cut_off(*who)
            self.start(*who)
            self.watch(rng.uniform(1.5, 3) * self.timeout_s)
            self.network.cut([])
        elif action == "move":
            self.move(leader, followers[0])
        else:
            self.stop(SIGNALS.get(action, signal.SIGTERM), *who)
            self.watch(seconds)
            self.start(*who)
        return episode | {"undone_s": time.time()}
