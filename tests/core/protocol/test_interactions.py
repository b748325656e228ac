"""Replays the scripts in tests/data/interactions on both backends, and checks Raft's output.

A line that is not indented is an event; the indented lines below it are the expected output. After
an intended change, rewrite the output with RAFTFAST_REWRITE=1 and review it.

    servers 3 protocol.pre_vote=on      new servers 0 to 2, with these scenario keys
    at 150 ms                           the time of the events that follow
    1: follower, term 4, leader 0       server 1 is in this state
    0 -> 1 vote request, term 5, log 3  server 1 receives this, whether or not server 0 has sent it
    1 times out; 1 asks again           one event after the other; only the last output is shown

`Servers.handle` has the other events. The output shows the new state, if it changed; what the
server writes to disk before it sends anything; the events that may restart its timer, as
core/constants.py explains them; and the message that it sends, to one server or to several.
"""

import os
import re
from pathlib import Path
from typing import get_args

import pytest

from raftfast import Scenario
from raftfast.core import constants
from raftfast.core.primitives.functions import kind_of, make_packet, payload_of, sender_of
from raftfast.engine import load
from raftfast.runs.engine_config import engine_config

SCRIPTS = sorted((Path(__file__).parents[2] / "data" / "interactions").glob("*.txt"))
ROLES = ("follower", "pre-candidate", "candidate", "leader")
GROUPS = {
    constants.ALL_PEERS: "all",
    constants.ALL_VOTERS: "voters",
    constants.UNANSWERED: "unanswered",
}
# By bit, as in core/constants.py.
WRITES = ("candidacy", "term", "vote", "lead")
TIMER_EVENTS = (
    "start",
    "contact",
    "vote granted",
    "new term",
    "candidate step-down",
    "timer reset",
    "follow leader",
    "pre-campaign",
    "campaign",
    "heartbeat sent",
    "timer expired",
    "election lost",
    "campaign transfer",
    "campaign skipped",
    "quorum missed",
    "log outdated",
)
NS_PER_MS = 1_000_000


def message(sender: int, to: int | str, kind: int, term: int, payload: int) -> str:
    """A message in the notation of the scripts."""
    text = f"{sender} -> {to} {constants.MESSAGES[kind]}, term {term}"
    if kind == constants.PACKET_PRE_VOTE_RESPONSE:
        return text + (f", granted for term {payload}" if payload else ", denied")
    if kind in (constants.PACKET_VOTE_RESPONSE, constants.PACKET_APPEND_RESPONSE):
        return text + (", granted" if payload else ", denied")
    log = payload % constants.TRANSFER_FLAG
    return text + f", log {log}" * (log > 0) + ", transfer" * (payload != log)


def names(bits: int, of: tuple[str, ...]) -> str:
    return ", ".join(name for bit, name in enumerate(of) if bits >> bit & 1)


class Servers:
    """Servers of one backend, to which a script's events happen."""

    def __init__(self, engine: str, nodes: str, keys: list[str]) -> None:
        scenario = Scenario.from_dict({"cluster": {"nodes": int(nodes)}}, overrides=keys)
        config = engine_config(scenario)
        self.raft = load(engine).RaftServers(config.voting)
        if config.stop_on == constants.STOP_ON_DURATION:
            self.raft.let_logs_grow(config.duration_ns)
        self.now = 0
        for i in range(config.nodes):
            self.raft.set_follower(i, 0, constants.NONE, constants.NONE, 0)

    def state(self, i: int) -> str:
        """The state of a server as a script has it."""
        raft, role = self.raft, self.raft.role[i]
        text = f"{i}: {ROLES[role]}, term {raft.term[i]}"
        text += f", voted for {raft.voted_for[i]}" * (raft.voted_for[i] != constants.NONE)
        text += f", leader {raft.leader[i]}" * (raft.leader[i] != constants.NONE)
        text += f", log {raft.log[i]}" * (raft.log[i] > 0)
        if role != constants.ROLE_FOLLOWER:
            text += f", votes {raft.votes_granted[i]}"
            text += f", denials {raft.votes_denied[i]}" * (raft.votes_denied[i] > 0)
        return text

    def set_state(self, line: str) -> None:
        """Make a server a follower in the state that `line` says."""
        of = {key: int(value) for key, value in re.findall(r"(\w+) (\d+)(?:,|$)", line)}
        i = int(line.partition(":")[0])
        voted_for, leader = of.get("for", constants.NONE), of.get("leader", constants.NONE)
        self.raft.set_follower(i, of["term"], voted_for, leader, self.now)
        self.raft.set_log(i, of.get("log", 0))
        assert self.state(i) == line

    def receive(self, line: str) -> None:
        """Deliver the message that `line` says."""
        found = re.fullmatch(r"(\d+) -> (\d+) (.+?), term (\d+)(.*)", line)
        assert found, line
        sender, to, term = (int(found[group]) for group in (1, 2, 4))
        kind = next(kind for kind, name in constants.MESSAGES.items() if name == found[3])
        payload = sum(map(int, re.findall(r"\d+", found[5])))
        payload += constants.TRANSFER_FLAG * ("transfer" in found[5]) + (found[5] == ", granted")
        assert message(sender, to, kind, term, payload) == line
        self.raft.step(to, make_packet(kind, sender, to, payload), term, self.now)

    def handle(self, line: str) -> list[str]:
        """Apply the event in `line` to a server, and return the lines of its output."""
        raft, words = self.raft, line.split()
        if words[0] == "at":
            self.now = int(words[1]) * NS_PER_MS
            return []
        server = int(words[2] if "->" in words else words[0].rstrip(":"))
        before = self.state(server)
        match words[1:]:
            case ["->", *_]:
                self.receive(line)
            case ["times", "out"]:
                raft.on_timeout(server, self.now)
            case ["asks", "again"]:
                raft.repoll(server, self.now)
            case ["transfers", "leadership", "to", transferee]:
                raft.transfer_leadership(server, int(transferee), self.now)
            case ["gets", "an", "entry", "from", "a", "client"]:
                raft.replicate(server, self.now)
            case others:
                self.change(server, others, line)
                state = self.state(server)
                return [state] * (state not in (before, line))
        state = self.state(server)
        changes = [state] * (state != before)
        if raft.to_persist:
            changes.append(f"writes {names(raft.to_persist, WRITES)}")
        if raft.timer_events:
            changes.append(f"timer: {names(raft.timer_events, TIMER_EVENTS)}")
        output = ["; ".join(changes)] * (len(changes) > 0)
        if raft.has_message:
            kind, payload = kind_of(raft.out_packet), payload_of(raft.out_packet)
            to = GROUPS.get(raft.out_to, raft.out_to)
            sender = sender_of(raft.out_packet)
            output.append(message(sender, to, kind, raft.out_term, payload))
        return output or ["nothing"]

    def change(self, server: int, words: list[str], line: str) -> None:
        """Apply an event that is neither a message nor a timeout."""
        raft = self.raft
        match words:
            case ["crashes"]:
                raft.stop(server)
            case ["restarts", *without_disk]:
                if without_disk:
                    raft.lose_state(server)
                raft.restart(server, self.now)
            case ["resumes"]:
                raft.resume(server, self.now)
            case ["checks", "again", "in", delay_ms, "ms"]:
                raft.delay_recheck(server, int(delay_ms) * NS_PER_MS)
            case ["skips", "its", "campaign"]:
                raft.forget_leader(server)
            case ["leads", "term", term]:
                raft.start_as_leader(server, int(term), self.now, 1)
            case ["denies", "pre-votes", "until", lease_ms, "ms,", "votes", "until", ms, "ms"]:
                raft.use_explicit_leases()
                raft.set_lease(server, int(lease_ms) * NS_PER_MS, int(ms) * NS_PER_MS)
            case _:
                self.set_state(line)


def replay(script: str, engine: str) -> str:
    """The script with the output of this backend."""
    servers, lines = None, []
    for line in script.splitlines():
        if line.startswith("  "):
            continue
        lines.append(line)
        match line.split():
            case [] | ["#", *_]:
                pass
            case ["servers", nodes, *keys]:
                servers = Servers(engine, nodes, keys)
            case _:
                *_, output = [servers.handle(event) for event in line.split("; ")]
                lines += [f"  {part}" for part in output]
    return "\n".join(lines) + "\n"


@pytest.mark.sampled
@pytest.mark.parametrize("path", SCRIPTS, ids=lambda path: path.stem)
def test_servers_respond_as_the_script_records(path: Path, engine: str) -> None:
    script = path.read_text("utf-8")
    replayed = replay(script, engine)
    if os.environ.get("RAFTFAST_REWRITE") == "1":
        path.write_text(replayed, "utf-8")
    assert replayed == script


def test_the_table_of_options_names_a_method_and_a_script_for_each() -> None:
    from raftfast.core.protocol import raft
    from raftfast.scenarios.schema import Quirk

    rows = re.findall(r"^ *(\S+) .* (\w+) +(\w+)\.txt$", raft.__doc__, re.MULTILINE)
    # The state machine has no timers; see test_voting.py.
    of_timers = {"leader-keeps-timer", "restart-on-new-term", "two-timers", "quick-start"}
    of_network = {"idle-heartbeats"}
    assert {*get_args(Quirk)} - of_timers - of_network < {option for option, *_ in rows}
    scripts = {path.stem: path.read_text("utf-8") for path in SCRIPTS}
    for option, method, script in rows:
        assert hasattr(raft.RaftServers, method) and option.removesuffix("_ms") in scripts[script]
