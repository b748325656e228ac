"""Leases that outages cost the clients of a cluster."""

import json
import re
from pathlib import Path

import numpy as np
import pytest

import raftfast
from raftfast.scenarios.values.clients import LEASES
from tests.support.checks import LAN, Folder
from tests.support.command import raftfast as run_command
from validation.lease_holders import compare

DATA = Path(__file__).parents[2] / "data"
CRASH = {
    "preset": "etcd-3.5",
    "cluster": {"nodes": 3},
    "settings": {"election-timeout": 7500},
    "clients": {"lease": "kubernetes"},
}
ONE_REQUEST = {"lease": "kubernetes", "deadline_ms": 5000, "request_ms": 5000}


def test_lost_leases_follow_from_the_distribution_of_failovers():
    """A renewal begins up to 2 s after the crash, and may take 10 s."""
    result = raftfast.run(CRASH, trials=20_000)
    failover_s = result.samples["election_ms"] / 1000
    share = np.clip((failover_s - 10) / 2, 0, 1).mean()
    lost = result.samples["lost_leases"]
    assert 0.2 < share < 0.4
    assert lost.mean() == pytest.approx(share, abs=4 * np.sqrt(share / lost.size))
    # Others wait until the lease is 15 s old: 3 s after the holder gave up, or later.
    away_ms = result.samples["leaseless_ms"]
    assert ((away_ms > 0) == (lost > 0)).all()
    assert away_ms[lost > 0].min() >= 3000


@pytest.mark.parametrize("contenders", [1, 2, 3])
def test_a_client_that_missed_the_last_renewal_waits_for_a_whole_lease(contenders):
    """It was up to 2 s before the outage, and each of the others looks once in 3.2 s."""
    stall = {"do": "disk-stall", "who": [0, 1, 2], "for_ms": 30_000}
    hiccup = {**stall, "at_ms": 50_000, "for_ms": 200}
    keys = {"clients.contenders": contenders, "scenario.writes_per_s": 50}
    scenario = running("nomad", "kubernetes", stall, hiccup, **keys)
    away_s = raftfast.run(scenario, trials=1000).samples["leaseless_ms"] / 1000
    share = np.mean((1 - np.linspace(0, 2, 100) / 3.2) ** (contenders - 1))
    assert (away_s > 30 - 12 + 14).mean() == pytest.approx(share, abs=0.05)
    assert away_s.max() < 30 - 10 + 15 + 3.3


def test_short_outages_cost_no_lease():
    settings = {"settings": {"election-timeout": 1000}}
    assert not raftfast.run({**CRASH, **settings}, trials=5000).samples["lost_leases"].any()


def test_each_outage_of_a_running_cluster_counts():
    """Without a quorum for 60 s, every lease is lost; 5 s are too short."""
    stops = [
        {"do": "crash", "who": [0, 1], "at_ms": at_ms, "for_ms": for_ms}
        for at_ms, for_ms in ((60_000, 60_000), (300_000, 5000), (600_000, 60_000))
    ]
    running = {
        "scenario": {"kind": "steady", "event": stops},
        "stop": {"on": "duration", "duration_ms": 900_000},
        "settings": {"election-timeout": 1000},
    }
    result = raftfast.run({**CRASH, **running}, trials=200)
    assert (result.samples["lost_leases"] == 2).all()
    longest_s = result.samples["longest_outage_ms"] / 1000
    assert (longest_s >= 60).all()
    # From 10 to 12 s after the beginning of the outage until another one has taken the lease.
    away_s = result.samples["leaseless_ms"] / 1000
    assert (away_s > 2 * 48).all()
    assert (away_s < 2 * (60 + 15)).all()


def test_patroni_returns_when_the_cluster_does():
    result = raftfast.run({**CRASH, "clients": {"lease": "patroni"}}, trials=20_000)
    failover_s = result.samples["election_ms"] / 1000
    share = np.clip((failover_s - 10) / 10, 0, 1).mean()
    lost = result.samples["lost_leases"].mean()
    assert lost == pytest.approx(share, abs=4 * np.sqrt(share / 20_000))


def test_a_deadline_from_the_last_success_is_shorter_by_the_interval():
    clients = {"lease": "kubernetes", "deadline_from": "success"}
    samples = raftfast.run({**CRASH, "clients": clients}, trials=20_000).samples
    share = np.clip((samples["election_ms"] / 1000 - 8) / 2, 0, 1).mean()
    assert samples["lost_leases"].mean() == pytest.approx(share, abs=0.01)
    with pytest.raises(raftfast.InputError, match=r"must be above renew_ms \(2000\)"):
        raftfast.run({**CRASH, "clients": {**clients, "deadline_ms": 2000}})


def test_without_time_for_a_second_request_any_renewal_in_a_failover_costs_the_lease():
    tables = {"preset": "etcd-3.5", "clients": {"lease": "kubernetes", "request_ms": 10_000}}
    samples = raftfast.run(tables, trials=20_000).samples
    share = np.minimum(samples["election_ms"] / 2000, 1).mean()
    assert samples["lost_leases"].mean() == pytest.approx(share, abs=0.015)


def running(preset, lease, *events, **keys):
    """Three servers for 200 s. Events are of the leader after 10 s, unless they say otherwise."""
    events = [{"who": "leader", "at_ms": 10_000, **event} for event in events]
    return raftfast.Scenario.preset(preset).replace(
        **{
            "cluster.nodes": 3,
            "clients.lease": lease,
            "scenario.kind": "steady",
            "scenario.event": events,
            "stop.duration_ms": 200_000,
            **keys,
        }
    )


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("preset", "lease", "event", "share", "away_s"),
    [
        # etcd replaces a leader whose disk hangs; one of hashicorp/raft goes on sending heartbeats.
        ("etcd-3.5", "kubernetes", {"do": "disk-stall", "for_ms": 20_000}, 0, None),
        ("nomad", "kubernetes", {"do": "disk-stall", "for_ms": 20_000}, 1, (8, 28.2)),
        ("nomad", "kubernetes", {"do": "disk-stall", "for_ms": 11_000}, 0.5, (3, 19.2)),
        # Only as the leader is one of three servers needed.
        ("nomad", "kubernetes", {"do": "disk-stall", "for_ms": 20_000, "who": 0}, 1 / 3, (8, 28.2)),
        ("nomad", "kubernetes", {"do": "disk-stall", "for_ms": 20_000, "who": [0, 1]}, 1, (7, 29)),
        # A leader that was replaced gives the lease back when it resumes.
        ("etcd-3.5", "pd", {"do": "pause", "for_ms": 500}, 0, None),
        ("etcd-3.5", "pd", {"do": "pause", "for_ms": 6000}, 1, (6, 6.5)),
        ("etcd-3.5", "pd", {"do": "transfer"}, 1, (0, 0.6)),
        # A restarted one has forgotten it.
        ("etcd-3.5", "pd", {"do": "crash", "for_ms": 3000}, 1, (6.8, 11)),
        # The lease has 3 to 6 s left, whoever leads meanwhile.
        ("cockroachdb", "cockroachdb", {"do": "pause", "for_ms": 2900}, 0, None),
        ("cockroachdb", "cockroachdb", {"do": "pause", "for_ms": 4000}, 1 / 3, (3.9, 9)),
        ("cockroachdb", "cockroachdb", {"do": "isolate", "for_ms": 60_000}, 1, (3.5, 11)),
    ],
)
def test_each_fault_loses_the_expected_leases(preset, lease, event, share, away_s):
    scenario = running(preset, lease, event, **{"scenario.writes_per_s": 50})
    samples = raftfast.run(scenario, trials=400).samples
    lost = samples["lost_leases"]
    assert lost.mean() == pytest.approx(share, abs=4 * np.sqrt(share * (1 - share) / 400))
    assert all(away_s[0] <= ms / 1000 <= away_s[1] for ms in samples["leaseless_ms"][lost > 0])


def test_a_lease_that_nobody_holds_is_not_lost_again():
    crashes = [{"do": "crash", "at_ms": at_ms, "for_ms": 1000} for at_ms in (10_000, 16_000)]
    samples = raftfast.run(running("etcd-3.5", "pd", *crashes), trials=100).samples
    assert (samples["lost_leases"] == 1).all()
    # The second new leader extends it again.
    assert (samples["leaseless_ms"] > 12_000).all()


@pytest.mark.parametrize(("timeout_ms", "lease_ms"), [(3000, 5000), (5000, 8000)])
def test_etcd_extends_the_lease_of_a_crashed_pd(timeout_ms, lease_ms):
    tables = {**CRASH, "settings": {"election-timeout": timeout_ms}, "clients": {"lease": "pd"}}
    samples = raftfast.run(tables, trials=1000).samples
    wait_ms = samples["leaseless_ms"] - samples["election_ms"] - lease_ms - timeout_ms
    assert (wait_ms.min(), wait_ms.max()) == pytest.approx((0, 500), abs=5)


@pytest.mark.parametrize(
    ("preset", "lease", "metric", "low_s", "high_s"),
    [
        ("cockroachdb", "cockroachdb", "leaseless_ms", 7, 10),  # cockroach#128642, #91947
        ("cockroachdb-leader-leases", "none", "election_ms", 2.0, 6.7),  # pkg/base/config.go
    ],
)
def test_the_longest_of_nine_crashes_of_cockroachdb(preset, lease, metric, low_s, high_s):
    tables = {"preset": preset, "cluster": {"nodes": 3}, "clients": {"lease": lease}}
    longest_s = raftfast.run(tables, trials=9000).samples[metric].reshape(-1, 9).max(axis=1) / 1000
    assert ((low_s <= longest_s) & (longest_s <= high_s)).mean() > 0.95


@pytest.mark.sampled
@pytest.mark.parametrize("lease", LEASES)
def test_backends_and_shortcuts_agree_and_a_lease_changes_no_digest(both, lease, monkeypatch):
    faults = [
        {"do": do, "at_ms": [0, 200_000], "for_ms": {"uniform": [0, 30_000]}}
        for do in ("crash", "pause", "disk-stall", "isolate")
    ]
    keys = {"heartbeat-interval": 1000, "election-timeout": 9000, "scenario.writes_per_s": 1}
    crash = raftfast.Scenario.from_dict({**CRASH, "clients": {"lease": lease}})
    for scenario, trials in ((running("etcd-3.5", lease, *faults, **keys), 8), (crash, 60)):
        results = [raftfast.run(scenario, trials, jobs=1, engine=engine) for engine in both]
        with monkeypatch.context() as patch:
            patch.setenv("RAFTFAST_EVERY_EVENT", "1")
            results.append(raftfast.run(scenario, trials))
        for name in ("lost_leases", "leaseless_ms"):
            (values,) = {tuple(result.samples[name]) for result in results}
            assert any(values)
        without = raftfast.run(scenario.replace(**{"clients.lease": "none"}), trials)
        assert without.digest == results[0].digest


def tuned(tmp_path, preset, lease, stall, *options):
    """What `raftfast tune` prints for a file with one stall a day."""
    path = tmp_path / "cluster.toml"
    path.write_text(
        f"""preset = "{preset}"
clients.lease = "{lease}"
scenario.kind = "steady"
scenario.writes_per_s = 10
scenario.event = [{{ who = "leader", every_ms = "1 day", {stall} }}]
""",
        "utf-8",
    )
    return " ".join(run_command("tune", str(path), *options).stdout.split())


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
def test_tune_says_when_the_disk_matters_and_the_timeout_does_not(tmp_path):
    stall = 'do = "disk-stall", for_ms = 15_000'
    text = tuned(tmp_path, "nomad", "kubernetes", stall, "--lost-leases", "1/year")
    assert "meets the limit of 1 lost lease a year." in text
    lost = [int(number) for number in re.findall(r"(\d+) a year", text)]
    assert lost and all(300 < number < 430 for number in lost)


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
def test_tune_lengthens_the_timeout_for_a_lease_that_goes_with_the_leadership(tmp_path):
    options = ["--needless", "2/day", "--lost-leases", "2/month"]
    text = tuned(tmp_path, "etcd-3.5", "pd", 'do = "pause", for_ms = 1200', *options)
    found = re.match(r"Use (\d+) ms, which is about the shortest .* with at most 24 lost", text)
    assert 1000 <= int(found[1]) <= 1500


STALLS = ["--stalls", "1/day", "--stall-ms", "200..20000", "-p", "heartbeat-interval=250"]


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
def test_tune_keeps_lost_leases_rare():
    command = ["tune", "--preset", "etcd-3.5", "-p", "election-timeout=7500", *STALLS]
    shown = " ".join(run_command(*command, "--clients", "kubernetes").stdout.split())
    assert "would lose far fewer leases; try --lost-leases 1/year" in shown
    rare = json.loads(run_command(*command, "--lost-leases", "1/year", "--format", "json").stdout)
    assert rare["recommended"]["lost_leases_per_month"] <= 1 / 12
    # A shorter timeout replaces a stalled leader before the client gives up.
    best = re.search(r"(\d+) [\d.]+ s [\d.]+ s [\d.]+ a month (\d+) a year now, keep", shown)
    assert int(best[2]) > 12
    assert rare["recommended"]["settings"]["election-timeout"] < int(best[1])
    assert "with at most 1 lost lease a year" in rare["finding"]


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
def test_tune_says_nothing_of_leases_unless_asked():
    found = run_command("tune", "--preset", "etcd-3.5", "-p", "election-timeout=2500", *STALLS)
    assert "lease" not in found.stdout


def test_run_says_what_outages_cost_a_client():
    command = ["run", "--preset", "etcd-3.5", "-p", "election-timeout=7500", "-n", "2000"]
    found = run_command(*command, "--clients", "kubernetes")
    assert "Kubernetes loses its lease in " in found.stdout
    assert "lease" not in run_command(*command).stdout


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("options", "says"),
    [
        (["-p", 'scenario.event=[{do="pause", who="leader", every_ms=1e8}]'], "% of crashes"),
        (
            [
                "-p",
                "scenario.kind=steady",
                "-p",
                'scenario.event=[{do="pause", who=0, every_ms=1e8}]',
            ],
            "This excludes crashes",
        ),
        (["-p", "stop.limit_ms=9000"], "raise stop.limit_ms"),
        (["-p", "clients.lease=pd"], "PD"),
    ],
)
def test_run_describes_the_simulated_lease(options, says):
    command = ["run", "--preset", "etcd-3.5", "-p", "election-timeout=7500", "-n", "200"]
    found = run_command(*command, "--clients", "kubernetes", *options)
    assert says in " ".join(found.stdout.split())


def test_comparisons_show_lost_leases_if_there_are_any():
    command = ["compare", "etcd-3.5", "-L", "election-timeout=5000,7500", "-n", "500"]
    assert "lost_leases" in run_command(*command, "-p", "clients.lease=kubernetes").stdout
    assert "lost_leases" not in run_command(*command).stdout


@pytest.mark.slow
def test_a_check_sees_leases_although_digests_do_not(tmp_path, monkeypatch, capsys):
    here = Folder(tmp_path, monkeypatch, capsys)
    text = LAN.replace('"paper"', '"etcd-3.5"\nelection-timeout = 7500')
    here.write(text + 'thresholds."lost_leases.mean" = "<= 0.01"')
    assert "needs clients.lease" in here.check().out
    text += 'thresholds."lost_leases.mean" = "<= +10%"\nclients.lease = "kubernetes"\n'
    here.save(text)
    assert here.check("--against", "b.json").code == 0
    here.write(text + "clients.deadline_ms = 8000")
    done = here.check("--against", "b.json", "--allow-changed")
    assert done.code == 3, done
    assert "The scenario changed." in done.out
    assert "lan: leases changed" in here.check("--against", "b.json", "--allow-changed", "-v").out


@pytest.mark.parametrize(
    ("name", "tables"),
    [
        ("1000", {"settings": {"election-timeout": 1000}}),
        ("7500", {}),
        ("alone", {"clients": {"lease": "kubernetes", "contenders": 1}}),
        ("one-request", {"settings": {}, "clients": ONE_REQUEST}),
        ("pd", {"preset": "pd", "settings": {}, "clients": {}}),
    ],
)
def test_lost_leases_agree_with_a_real_cluster(name, tables):
    """Crashes of etcd 3.5.1, measured by validation/lease_holders.py."""
    found = compare((DATA / f"etcd-leases-{name}.csv").read_text("utf-8"), {**CRASH, **tables})
    assert len(found) == 4
    for what, (measured, low, high) in found.items():
        assert low <= measured <= high, what
