"""Judges the check that `raftfast init --check SCENARIO` writes, by editing random clusters.

    python validation/gate_edits.py SEED [COUNT]

For each random cluster, the script writes the check and saves a baseline. It then makes several
edits, each alone, and runs `check --allow-changed --strict`. Plain runs with another seed, which
never read the check file, decide what each edit did:

    clearly worse   some measure exceeds 1.25 times its old value plus its floor
    harmless        no measure exceeds 1.05 times its old value plus a fifth of its floor

The floor is a quarter of the old shortest timeout for a time, 0.2 for leader changes per trial, and
0.5 for needless elections per month. Edits in between are not judged. A miss is a clearly worse
edit that passes, and a false alarm is a harmless edit that fails. A miss gives exit code 1.
The breaches of a false alarm are checked again with ten times the trials and another seed.
"""

import io
import json
import random
import sys
import tempfile
import time
import warnings
from collections import Counter
from contextlib import chdir, redirect_stderr, redirect_stdout
from pathlib import Path
from typing import NamedTuple

import numpy as np

import raftfast
from raftfast.cli import main as raftfast_main

COUNT, EDITS_PER_CLUSTER = 48, 6
TRIALS, TRUTH_SEED = 300, 99
WIDE, SMALL = 1.25, 1.05
FILE = "cluster.toml"
ROUND_TRIPS = ",east,mid,west\neast,1,24,66\nmid,24,1,44\nwest,66,44,1\n"
REGIONS = ("east", "mid", "west")
PRESETS = ("etcd", "etcd-3.4", "consul", "hashicorp-raft", "tikv", "kafka", "nats", "mongodb")
OWN_FILES = (
    {"timeouts.election_ms": [400, 800]},
    {"timeouts.election_ms": [500, 1000], "protocol.pre_vote": "on", "protocol.check_quorum": True},
    {
        "timeouts.election_ms": [800, 1600],
        "timeouts.heartbeat_ms": 100,
        "protocol.pre_vote": "on",
        "node.writes_block": "nothing",
        "scenario.kind": "leader-crash",
    },
)
DISK = {"p50": 2, "p99": 15, "max": 100}
LONGEST_WRITE = "node.persist_ms.max"
BUILT_IN = ("bridge", "deaf", "partition-heal", "rejoin", "rolling-restart", "rolling-upgrade")


def draw_cluster(rng):
    keys = dict(rng.choice([*({"preset": name} for name in PRESETS), *OWN_FILES]))
    nodes = keys["cluster.nodes"] = rng.choice([3, 5, 5, 7])
    if rng.random() < 0.5:
        keys |= {"network.matrix_rtt_ms": "rtt.csv", "network.places": spread(nodes)}
    else:
        keys["network.latency_ms"] = {"uniform": rng.choice([[0.2, 1], [1, 5]])}
    if rng.random() < 0.5:
        keys |= {"scenario.writes_per_s": 20, "node.persist_ms": DISK}
    return keys


def spread(nodes):
    return sorted(REGIONS[server % 3] for server in range(nodes))


def choices(old):
    """Return the realistic values of each key that a user controls."""
    low, high = old.timeouts.election_ms
    beat, nodes = old.timeouts.heartbeat_ms, old.cluster.nodes
    last, minority = nodes - 1, nodes // 2
    rest = nodes - minority
    prefer = "low_ms * (1 + (0.3*u if {} else 3 + 3*u))".format
    values = {
        "timeouts.election_ms": [[low * x, high * x] for x in (0.5, 0.7, 1.02, 1.5, 2)]
        + [[low, low * x] for x in (1.1, 1.4, 4)],
        "timeouts.candidate_ms": [[low * x, low * y] for x, y in ((1, 1.01), (0.5, 1), (3, 6))],
        "timeouts.heartbeat_ms": [beat / 2, beat * 2, low / 2, low * 0.8],
        "timeouts.strategy": [
            *("fixed", "exponential-backoff", "linear-backoff", "quick-retry", "adaptive"),
            *("slots", "rotating-slots", "by-log", "priority", "phi-accrual"),
        ],
        "timeouts.formula": [prefer(f"server < {minority}"), prefer(f"server >= {rest}")],
        "timeouts.server": [
            [{"id": last, "election_ms": [low * x, high * x]}] for x in (0.4, 1.1, 5)
        ],
        "timeouts.timer": ["redraw", "keep", "boot"],
        "timeouts.tick_ms": [beat / 5, beat, low / 2],
        "timeouts.first_ms": [[beat / 5, beat], [2 * low, 2 * high], [10 * low, 10 * high]],
        "timeouts.rank_ms": [low / 10, low],
        "timeouts.backoff": ["rejections", "failures", "lost-elections"],
        "protocol.pre_vote": ["off", "on", "log"],
        "protocol.check_quorum": [False, True, "periodic"],
        "protocol.check_quorum_ms": [low / 3, low, 5 * low],
        "protocol.sticky": ["off", "min", "max"],
        "protocol.refusals": ["silent", "explicit"],
        "protocol.repoll_ms": [beat],
        "protocol.step_down_timer": ["keep", "redraw"],
        "protocol.on_rejection": ["wait", "follower"],
        "protocol.outdated_wait_ms": [low],
        "protocol.wait_for": ["all"],
        "protocol.priority": ["tie-break", "decay"],
        "cluster.nodes": [x for x in (nodes - 2, nodes - 1, nodes + 1, nodes + 2) if x >= 3],
        "cluster.witnesses": [[last], list(range(rest, nodes))],
        "cluster.learners": [[last]],
        "cluster.quorum": [minority + 2],
        "network.transport": ["tcp", "datagram"],
        "network.idle_timeout_ms": [5 * low],
        "network.overhead_ms": [0.5, low / 5],
        "node.persist_ms": [{"lognormal": [x, 0.5]} for x in (1, 3, low / 10)],
        "node.writes_block": ["everything", "sending", "nothing"],
        "node.candidacy": ["timer-first", "overlapped"],
        "node.drift_ppm": [200],
        "scenario.writes_per_s": [0, 5, 50],
    }
    if old.scenario.writes_per_s:
        values[LONGEST_WRITE] = [low * factor for factor in (0.3, 0.6, 1.5, 3, 6)]
    if old.network.places:
        values["network.places"] = [
            [REGIONS[0]] * rest + [REGIONS[1 + x % 2] for x in range(minority)],
            [REGIONS[x % 2] for x in range(minority)] + [REGIONS[2]] * rest,
            [REGIONS[x % 3] for x in range(nodes)],
            [REGIONS[2 - REGIONS.index(place)] for place in old.network.places],
        ]
    return values


COMMON = (
    *("timeouts.election_ms", "timeouts.candidate_ms", "timeouts.heartbeat_ms", "cluster.nodes"),
    *("timeouts.strategy", "timeouts.formula", "protocol.pre_vote", "protocol.check_quorum"),
    *("network.places", "node.persist_ms", "node.writes_block", LONGEST_WRITE),
)
"""The keys that users edit most. They are drawn three times as often as the others."""


def draw_edit(rng, keys, old):
    """Write a valid edit of one key to the file, and return the key, its value and the scenario."""
    values = choices(old)
    while True:
        (key,) = rng.choices(list(values), [3 if key in COMMON else 1 for key in values])
        value = rng.choice(values[key])
        if key == LONGEST_WRITE:
            key, value = "node.persist_ms", DISK | {"max": value}
        edited = {**keys, key: value}
        if key == "cluster.nodes" and old.network.places:
            edited["network.places"] = spread(value)
        try:
            new = write(edited)
            new.under("rejoin")  # The cluster must be able to keep a leader.
        except raftfast.InputError:
            continue
        if new != old:
            return key, value, new


def toml(value):
    if isinstance(value, dict):
        return "{ " + ", ".join(f"{key} = {toml(part)}" for key, part in value.items()) + " }"
    if isinstance(value, list):
        return "[" + ", ".join(map(toml, value)) + "]"
    return json.dumps(value)


def write(keys):
    Path(FILE).write_text("".join(f"{key} = {toml(x)}\n" for key, x in keys.items()), "utf-8")
    return raftfast.Scenario.load(FILE)


def run(scenario, trials=TRIALS, **options):
    return raftfast.run(scenario, trials, seed=TRUTH_SEED, jobs=1, **options)


def suffer(scenario, unit_ms, *events, **keys):
    """Return the results of a cluster with a leader, if the events strike within two time units."""
    events = [{"at_ms": [unit_ms, 2 * unit_ms], **event} for event in events]
    keys |= {"scenario.kind": "steady", "scenario.event": events, "stop.limit_ms": 1e9}
    return run(scenario.replace(**keys, **{"stop.duration_ms": 14 * unit_ms}))


def mean(result, measurement):
    return float(result.samples[measurement].mean())


def deposed(scenario, unit_ms, fault, for_ms):
    if fault == "idle pause":  # Without writes, only heartbeats restart the followers' timers.
        return deposed(scenario.replace(writes_per_s=0), unit_ms, "pause", for_ms)
    if fault == "disk-stall" and not scenario.scenario.writes_per_s:
        return 0.0
    event = {"do": fault, "who": "leader", "for_ms": for_ms}
    return mean(suffer(scenario, unit_ms, event), "leader_changes")


def survived_ms(old, fault):
    """Return the longest fault of the leader that deposes it at most once in a hundred times."""
    low, high = old.timeouts.election_ms
    lengths = (low * x for x in (3, 1.5, 1.2, 1, 0.9, 0.8, 0.7, 0.6, 0.5, 0.4, 0.3))
    return next((ms for ms in lengths if deposed(old, high, fault, ms) <= 0.01), low / 5)


def measures(scenario, old, survived):
    """Return the value and the floor of each measure. All faults are sized for the old cluster."""
    low, unit_ms = old.timeouts.election_ms
    found = {}

    def add_time(name, value_ms):
        found[name] = value_ms, low / 4

    for name in ("leader-crash", "slow-disk"):
        result = run(scenario, 10 * TRIALS, under=name, time_unit_ms=unit_ms, limit_ms=50 * unit_ms)
        times_ms = np.sort(np.nan_to_num(result.samples["election_ms"], nan=50 * unit_ms))
        add_time(f"{name}, mean", times_ms.mean())
        if name == "leader-crash":
            add_time(f"{name}, p99", times_ms[len(times_ms) * 99 // 100])
    for name in BUILT_IN:
        result = run(scenario, under=name, time_unit_ms=unit_ms)
        add_time(f"{name}, outage", mean(result, "unavailable_ms"))
        found[f"{name}, leader changes"] = mean(result, "leader_changes"), 0.2

    running = run(scenario, 10, stalls=(1, {"lognormal": [low / 4, 0.8]})).expectation
    add_time("running cluster, failover", running.failover_ms)
    found["running cluster, needless elections"] = running.needless_per_month, 0.5

    def outage_ms(site):
        leaders = [server for server in site if server in scenario.cluster.possible_leaders]
        leader = {"cluster.leader": leaders[0]} if leaders else {}
        crash = {"do": "crash", "who": site, "for_ms": 10 * unit_ms}
        return mean(suffer(scenario, unit_ms, crash, **leader), "unavailable_ms")

    servers, spare = list(range(scenario.cluster.nodes)), old.cluster.nodes // 2
    add_time("loss of a minority", max(outage_ms(servers[:spare]), outage_ms(servers[-spare:])))
    if places := scenario.network.places:
        sites = ([x for x in servers if places[x] == place] for place in sorted(set(places)))
        add_time("loss of a site", max(map(outage_ms, sites)))
    for fault, for_ms in survived.items():
        found[f"survived {fault}"] = deposed(scenario, unit_ms, fault, for_ms), 0.2
    return found


def judged(before, after):
    """Return what an edit did, and the measure that is closest to being clearly worse."""

    def excess(name, factor=WIDE, share=1.0):
        value, floor = before[name]
        return after[name][0] / (factor * value + share * floor)

    worst = max(before, key=excess)
    evidence = f"{worst}: {before[worst][0]:.4g} -> {after[worst][0]:.4g}"
    if excess(worst) > 1:
        return "clearly worse", evidence
    is_harmless = all(excess(name, SMALL, 0.2) <= 1 for name in before)
    return "harmless" if is_harmless else "in between", evidence


def command(line):
    with redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()):
        return raftfast_main(line.split())


def gate():
    """Return the exit code of the check, its breaches, and a description of its verdict."""
    try:
        verdict = raftfast.check(against="baseline.json", allow_changed=True, strict=True, jobs=1)
    except raftfast.InputError as error:
        return 2, [], str(error)
    breaches = [f"{breach.scenario}: {breach.metric}" for breach in verdict.breaches]
    return verdict.exit_code, verdict.breaches, "; ".join(breaches or verdict.caveats)


def rechecked(breach, keys):
    """Return the result for a breached threshold with more trials. `keys` describe the old file."""
    sections = Path("raftfast.toml").read_text("utf-8").split("\n\n")
    (section,) = (section for section in sections if f'"{breach.scenario}"' in section)
    Path("one.toml").write_text(section, "utf-8")
    options = {"trials": 10 * breach.trials, "seed": TRUTH_SEED, "jobs": 1}
    edited = Path(FILE).read_text("utf-8")
    write(keys)
    raftfast.check("one.toml", save="one.json", **options)
    Path(FILE).write_text(edited, "utf-8")
    verdict = raftfast.check("one.toml", against="one.json", allow_changed=True, **options)
    return "; ".join(str(result) for result in verdict.results if result.metric == breach.metric)


def describe(keys, scenario):
    parts = [keys.get("preset", f"own file {scenario.timeouts.election_ms[0]:g} ms")]
    parts.append(f"{scenario.cluster.nodes} servers")
    if scenario.network.places:
        parts.append("regions")
    if scenario.scenario.writes_per_s:
        parts.append("writes")
    return ", ".join(parts)


class Case(NamedTuple):
    truth: str
    exit_code: int
    description: str


def cases(seed, count):
    rng = random.Random(seed)
    Path("rtt.csv").write_text(ROUND_TRIPS, "utf-8")
    for done in range(count):
        if done % EDITS_PER_CLUSTER == 0:
            keys = draw_cluster(rng)
            old = write(keys)
            for line in f"init --check {FILE} --force", "check --save baseline.json -j 1":
                if command(line):
                    sys.exit(f"`raftfast {line}` failed for {keys}")
            faults = ["pause"]
            if old.scenario.writes_per_s:
                faults += ["idle pause", "disk-stall"]
            survived = {fault: survived_ms(old, fault) for fault in faults}
            before = measures(old, old, survived)
        key, value, new = draw_edit(rng, keys, old)
        truth, evidence = judged(before, measures(new, old, survived))
        code, breaches, verdict = gate()
        edit = f"{key} = {toml(value)} ({describe(keys, old)})"
        lines = [edit, evidence, f"exit {code} {verdict}"]
        if truth == "harmless":
            lines += [f"with more trials, {rechecked(breach, keys)}" for breach in breaches]
        yield Case(truth, code, "\n    ".join(lines))


def main(seed, count=COUNT):
    warnings.simplefilter("ignore")
    edits, failed = Counter(), Counter()
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        for case in cases(seed, count):
            edits[case.truth] += 1
            failed[case.truth] += case.exit_code != 0
            if case.truth == "clearly worse" and not case.exit_code:
                print(f"miss: {case.description}", flush=True)
            elif case.truth == "harmless" and case.exit_code:
                print(f"false alarm: {case.description}", flush=True)
    misses = edits["clearly worse"] - failed["clearly worse"]
    print(
        f"{misses} of {edits['clearly worse']} clearly worse edits passed, "
        f"{failed['harmless']} of {edits['harmless']} harmless edits failed, "
        f"and {failed['in between']} of {edits['in between']} in between failed "
        f"({time.process_time():.0f} s of CPU)."
    )
    return 1 if misses else 0


if __name__ == "__main__":
    if not 2 <= len(sys.argv) <= 3:
        sys.exit(__doc__)
    sys.exit(main(*map(int, sys.argv[1:])))
