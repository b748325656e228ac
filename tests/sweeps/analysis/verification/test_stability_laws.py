"""Equal questions get equal advice, however they are written and whichever command answers."""

import random
from pathlib import Path

import pytest

import raftfast
from raftfast import Scenario
from tests.conftest import HAS_COMPILED
from tests.support.command import raftfast as run_command
from tests.support.examples import SEED, some

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not HAS_COMPILED, reason="needs millions of heartbeats"),
    pytest.mark.filterwarnings("ignore::raftfast.errors.Notice"),
]

# Each setting gives timeouts of one to two times its value.
SETTINGS = {
    "etcd-3.4": "election-timeout",
    "etcd-3.5": "election-timeout",
    "nuraft": "election_timeout_lower_bound_",
}
PRESETS = [*SETTINGS, "paper", "nomad", "dragonboat", "openraft-0.9.9", "redpanda"]
SPIKES = {"mixture": [[0.999, 2], [0.001, 1500]]}
DISK = {"mixture": [[0.9999, 1], [0.0001, 1500]]}
SPIKY = {"nodes": 3, "ordered": True, "latency": {"mixture": [[0.99999, 2], [0.00001, 700]]}}
# For each kind of condition: its values, and the keys that make it matter.
CONDITIONS = {
    "writes_per_s": ([0, 1, 5], {"persist_ms": DISK}),
    "persist_ms": ([1, DISK], {"writes_per_s": 1}),
    "latency": ([1, 10, SPIKES], {"ordered": True}),
    "loss": ([0, 0.001, 0.02], {}),
    "nodes": ([3, 4, 5], {}),
    "scenario": (["slow-disk", "leader-crash"], {}),
    "kind": (["cold-start", "leader-crash"], {}),
    "stop.on": (["leader", "followed"], {}),
    "seed": ([1, 2], {}),
}


def recommend(preset, vary, **keys):
    with raftfast.sweep(preset, vary=vary, trials=100, **keys) as result:
        return result.recommend("p50")


@pytest.mark.parametrize("key", CONDITIONS)
def test_reordering_values_or_keys_changes_no_recommendation(key, short_runs):
    def advice(preset, vary):
        found = recommend(preset, vary, **keys)
        rows = [(row["timeouts.scale"], row["qualifies"], row["problems"]) for row in found.rows()]
        return found.setting, found.tolerated.winner_ms, rows

    values, keys = CONDITIONS[key]
    values = random.Random(f"{SEED} {key}").sample(values, len(values))
    with_limit_on_disks = ["openraft-0.9.9"] if key == "scenario" else []
    for preset in [*some(PRESETS, 2, key), *with_limit_on_disks]:
        forwards = advice(preset, {"timeouts.scale": [1, 4], key: values})
        assert advice(preset, {key: values[::-1], "timeouts.scale": [4, 1]}) == forwards, preset


@pytest.mark.parametrize("key", ["writes_per_s", "persist_ms", "latency", "loss", "nodes"])
def test_a_setting_a_range_and_a_formula_get_the_same_verdict(key, short_runs):
    values, keys = CONDITIONS[key]
    expected = 1 if keys else 0
    for preset in some(list(SETTINGS), 1, key):
        # Without leases, the range that the formula leaves unused has no effect.
        formula = {"strategy": "k * (1 + u)", "election": (9000, 18000)}
        cluster = {**keys, "pre_vote": "off", "sticky": "off", "check_quorum": False}
        for choice, others in (
            ({SETTINGS[preset]: [1000, 6000]}, {}),
            ({"election": [(1000, 2000), (6000, 12000)]}, {}),
            ({"k": [1000, 6000]}, formula),
        ):
            found = recommend(
                preset, choice | {key: values[:2] if key == "loss" else values}, **cluster, **others
            )
            assert found.winner == expected, (preset, choice)


def test_the_minimum_time_follows_a_formula():
    keys = {"heartbeat": 10, "latency": 1, "election": (5000, 10000), "strategy": "k + k * u"}
    assert recommend("paper", {"k": [200, 60]}, **keys).winner == 1


@pytest.mark.parametrize("preset", some(list(SETTINGS), 2, "disk"))
def test_all_commands_count_a_slow_disk_alike(preset, rough_rates):
    setting = SETTINGS[preset]
    cluster = Scenario.of(preset, nodes=3, persist_ms=DISK, writes_per_s=0.1, **{setting: 1000})
    stalls = (1, 50)
    with raftfast.sweep(cluster, vary={setting: [1000]}, stalls=stalls, trials=10) as result:
        (swept,) = result["needless_per_month"]
    compared = raftfast.compare(cluster, cluster.replace(nodes=5), stalls=stalls, trials=10)
    tuned = raftfast.tune(cluster, stalls_per_day=1, stall_ms=50)
    assert swept > 2
    assert compared.prices[0].expectation.needless_per_month == pytest.approx(swept)
    assert tuned.current.expectation.needless_per_month == pytest.approx(swept)
    assert tuned.cluster.scenario.scenario.writes_per_s == 0.1


@pytest.mark.parametrize("key", ["event.every_ms=1000", 'event=[{do="crash",who=0,at_ms=1}]'])
def test_tune_says_that_it_leaves_out_events_beside_logs(tmp_path, rough_rates, key):
    done = run_command("tune", "--demo", "-p", key, cwd=tmp_path)
    assert done.returncode == 0
    assert "Your events are left out" in " ".join(done.stdout.split())


def test_tune_leaves_out_the_events_of_a_whole_table_beside_metrics(rough_rates):
    pages = sorted((Path(raftfast.__file__).parent / "clusters" / "sample").glob("*.metrics.txt"))
    table = 'scenario={event=[{do="pause",who="leader",every_ms=1e7,for_ms=3000}]}'
    plain, given = (
        run_command("tune", *map(str, pages), *options, cwd=pages[0].parent).stdout
        for options in ([], ["-p", table])
    )
    note = "Your events are left out; give other stalls with --stalls and --stall-ms."
    before, stated, after = " ".join(given.split()).partition(note)
    assert stated
    assert (before + after).split() == plain.split()


def test_tune_does_not_add_slow_writes_to_observed_stalls(tmp_path, rough_rates):
    disk = ["-p", "persist_ms={p50=5,p99=100}", "-p", "writes_per_s=100"]
    done = run_command("tune", "--demo", *disk, "--save", "saved.toml", cwd=tmp_path)
    assert "slow disk writes are not added" in " ".join(done.stdout.split())
    saved = Scenario.load(tmp_path / "saved.toml")
    assert (saved.scenario.writes_per_s, saved.node.writes_block) == (0, "nothing")


def test_a_few_quiet_hours_do_not_make_a_slow_disk_stable():
    disk = {"persist_ms": {"p50": 3.7, "p99": 37}, "writes_per_s": 20}
    keys = {"heart_beat_interval_": 100, "nodes": 3, "latency": 1, "seed": 3, **disk}
    found = recommend("nuraft", {SETTINGS["nuraft"]: [150, 1200]}, **keys)
    assert found.winner == 1
    assert "mostly from disk writes" in " ".join(str(found).split())


def test_no_command_overlooks_rare_spikes(rough_rates):
    short, long = (Scenario.of("etcd-3.4", **SPIKY, election_timeout=ms) for ms in (500, 2000))
    stalls = (1, 50)
    longer = Scenario.of(long, election_timeout=3000)
    names = ["short", "long", "longer"]
    compared = raftfast.compare(short, long, longer, names=names, stalls=stalls, trials=10)
    assert [price.beaten_by for price in compared.prices] == [None, None, "long"]
    plain_per_month = 14  # The followers soon keep timeouts that outlast the spikes.
    assert 1 / 3 < compared.prices[0].expectation.needless_per_month / plain_per_month < 3
    text = " ".join(str(compared).split())
    assert "Needless elections with short come mostly from latency spikes, and" in text

    swept = recommend(short, {"election-timeout": [500, 2000]}, stalls=stalls)
    assert swept.rows()[1]["needless_per_month"] > plain_per_month / 3
    for cluster in (short, long):
        advice = raftfast.tune(cluster, stalls_per_day=1, stall_ms=50)
        # Plain runs of 300 months have 0.88 elections a month with 700 ms, and 0.24 with 800 ms.
        assert 700 <= advice["election-timeout"] <= 900
        assert advice.reached
    assert (
        raftfast.tune(short, stalls_per_day=1, stall_ms=50, needless_per_month=1e4)[
            "election-timeout"
        ]
        == 500
    )
