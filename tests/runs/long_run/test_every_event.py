"""Every repeated event counts in a running cluster, and what was not simulated is never stable."""

import json
import math
import random
import re
import shlex
import typing
from pathlib import Path

import pytest

import raftfast
from raftfast import Scenario
from raftfast.runs.long_run.events import event_name, lasting_events
from raftfast.runs.long_run.faults import OWN
from raftfast.runs.long_run.plain_run import SteadyTrials
from raftfast.runs.long_run.schedule import MONTH_NS
from raftfast.scenarios.faults.fault_events import _KEYS
from raftfast.scenarios.schema import Event
from tests.support.command import raftfast as command

pytestmark = [
    pytest.mark.usefixtures("in_tmp_path", "both"),
    pytest.mark.filterwarnings("ignore:.*never happens:raftfast.Notice"),
]
slow = pytest.mark.slow

VERBS = typing.get_args(typing.get_type_hints(Event)["do"])
TIMEOUTS = {"election-timeout": [500, 1000, 2000]}
PAUSES = {"do": "pause", "who": "leader", "every_ms": "1 day", "for_ms": "100..1500"}
TRANSFERS = {"do": "transfer", "every_ms": "90 days"}
SPLITS = {"do": "partition", "groups": "random", "every_ms": "1 day", "for_ms": "200..1500"}
LONG_SPLITS = SPLITS | {"every_ms": "5 days", "for_ms": "30 s"}
EACH_SERVER = [PAUSES | {"who": server, "for_ms": "100..2500"} for server in range(3)]
ISOLATIONS = PAUSES | {"do": "isolate", "who": 0, "for_ms": "1500..4000"}
COSTLY = {"do": "block", "from": 1, "to": 2, "every_ms": "5 s", "for_ms": "2 s"}
LASTING = {"do": "isolate", "who": 2, "at_ms": 100_000}


class Uniform:
    def timeout_ms(self, draw):
        return draw.low_ms + draw.u * (draw.high_ms - draw.low_ms)


def cluster(*events, preset="etcd", **keys):
    return Scenario.of(preset, **{"nodes": 3, "event": list(events), **keys})


def save(*events, **keys):
    Path("cluster.toml").write_text(cluster(*events, **keys).to_short_toml())


def run(line):
    done = command(*shlex.split(line), cwd=".")
    return done.returncode, words(done.stdout)


def words(report):
    return " ".join(str(report).split())


def figures(scenario, **options):
    return raftfast.run(scenario, trials=100, jobs=1, **options).expectation


def recommended(scenario, vary=TIMEOUTS, **options):
    with raftfast.sweep(scenario, vary=vary, **{"trials": 300, "jobs": 1, **options}) as points:
        found = points.recommend()
        return found.setting and next(iter(found.setting.values())), words(found)


def plain_months(scenario, months=8):
    """Return the samples of ordinary runs, whose leaders crash once a month."""
    crash = {"do": "crash", "who": "leader", "every_ms": "730 h", "for_ms": 20_000}
    events = [crash, *scenario.value("scenario.event")]
    keys = {"kind": "steady", "stop.on": "duration", "duration": f"{730 * months} h"}
    return raftfast.run(scenario.replace(event=events, **keys), trials=8, jobs=1).samples


@slow
@pytest.mark.parametrize(
    ("scenario", "per_month", "cause"),
    [
        (cluster(*EACH_SERVER), 15, "the pauses of servers 0, 1 and 2"),
        (cluster(PAUSES | {"for_ms": "50..300"}, SPLITS), 5.7, "the random partitions"),
        (
            cluster(PAUSES | {"do": "isolate", "who": 2, "for_ms": 5000}, preset="etcd-3.4"),
            43,
            "the isolations of server 2",
        ),
        (
            cluster(
                PAUSES | {"who": [0, 1, 2], "for_ms": "200..1500"},
                preset="consul",
                raft_multiplier=1,
            ),
            20,
            "the pauses of servers 0, 1 and 2",
        ),
    ],
    ids=["each server", "partitions", "one member", "shared"],
)
def test_a_report_has_the_rate_of_any_event_and_names_it(scenario, per_month, cause):
    result = raftfast.run(scenario, trials=100)
    assert result.expectation.needless_per_month == pytest.approx(per_month, rel=0.25)
    assert f"come mostly from {cause}" in words(result)
    is_only_stalls = "partitions" not in cause
    assert ("stalls" in words(result)) <= is_only_stalls


@slow
@pytest.mark.parametrize(
    ("scenario", "timeouts", "winner"),
    [
        (cluster(*EACH_SERVER), [1000, 2000, 3000], 2000),
        (cluster(PAUSES, TRANSFERS), [500, 1000, 2000], 2000),
        (cluster(PAUSES | {"for_ms": "50..300"}, SPLITS), [500, 1000, 2000], 2000),
        (
            cluster(
                {"do": "isolate", "who": 2, "every_ms": "1 h", "for_ms": "1000..5000"},
                preset="etcd-3.4",
            ),
            [1000, 6000],
            6000,
        ),
        (cluster(PAUSES | {"who": 2, "every_ms": "10 s", "for_ms": "20..100"}), [500, 1000], 1000),
    ],
)
def test_a_sweep_counts_every_event(scenario, timeouts, winner):
    assert recommended(scenario, {"election-timeout": timeouts})[0] == winner


@slow
@pytest.mark.parametrize(
    "other",
    [
        {"event": [PAUSES, TRANSFERS]},
        {"event": [PAUSES, LASTING | {"for_ms": 50}]},
        {"stop.on": "followed"},
        {"log": "distinct"},
    ],
    ids=["transfers", "single event", "stop rule", "logs"],
)
def test_another_question_of_the_trials_hides_no_rate(other):
    save(PAUSES, **other)
    _, text = run("compare cluster.toml -L election-timeout=500,2000 -n 300")
    assert re.search(
        r"has (1[6-9]|2[0-2]) needless elections a month with election-timeout=500", text
    )
    assert "Only election-timeout=2000 is stable." in text
    with raftfast.sweep("cluster.toml", vary=TIMEOUTS, trials=300) as points:
        assert points["needless_per_month"][0] == pytest.approx(20, rel=0.25)
    run("check cluster.toml -p election-timeout=2000 --save baseline.json")
    edit = "-p election-timeout=500 --against baseline.json --allow-changed"
    assert run(f"check cluster.toml {edit} --threshold p99<=+10%")[0] == 3


def test_transfers_and_the_crashes_of_leaders_are_planned():
    crashes = {"do": "crash", "who": "random", "every_ms": "1 day", "for_ms": "1 min"}
    scenario = OWN.cluster(cluster(TRANSFERS | {"every_ms": "1 day"}, crashes))
    outcome = SteadyTrials(scenario).run(0, int(MONTH_NS))
    assert outcome.elections == 0 and outcome.leader >= 0
    assert raftfast.run(scenario, trials=1)["leader_changes.mean"] > 25


@slow
def test_a_bad_member_causes_elections_only_while_it_leads():
    # These pauses are too frequent for a plain run, so the estimate must know their server.
    pauses = PAUSES | {"who": 2, "every_ms": "20 s", "for_ms": "2500..3000"}
    assert 0.2 < figures(cluster(pauses)).needless_per_month < 1


@slow
def test_events_cost_time_without_a_leader_and_leases():
    scenario = cluster(SPLITS | {"for_ms": "5000..25000"}, nodes=4, lease="kubernetes")
    found, plain = figures(scenario), plain_months(scenario)
    assert found.outage_ms_per_month == pytest.approx(plain["unavailable_ms"].mean() / 8, rel=0.2)
    assert found.lost_leases_per_month == pytest.approx(plain["lost_leases"].mean() / 8, rel=0.2)
    assert found.lost_leases_per_month > 3


@slow
@pytest.mark.parametrize(
    ("event", "nodes", "reason"),
    [
        (COSTLY, 3, "the blocked links between server 1 and server 2 would take too long"),
        # A check is incomplete if its trials end before an event, or lose their majority.
        (LASTING | {"at_ms": 50}, 5, 'the single "isolate" event of server 2 is never undone'),
    ],
)
@pytest.mark.follows("read leader_changes")
def test_a_rate_that_was_not_measured_is_never_stable(event, nodes, reason):
    short_pauses = PAUSES | {"for_ms": 50}
    save(short_pauses, event, nodes=nodes, **{"stop.on": "followed"})
    _, text = run("run cluster.toml -n 100")
    assert reason in text and "hardly any" not in text
    (advice,) = re.findall("`raftfast (run .*?)`", text)
    assert run(advice.replace("730h", "1min"))[0] == 0

    _, text = run("compare cluster.toml -L election-timeout=1000,2000,4000 -n 100")
    assert "No winner is named" in text and reason in text and "*" not in text
    winner, text = recommended("cluster.toml")
    assert not winner and reason in text

    assert run("check cluster.toml -n 100 --threshold needless_per_month<=1")[0] == 4
    run("check cluster.toml -n 100 --save baseline.json")
    assert run("check cluster.toml -n 100 --against baseline.json")[0] == 0
    edit = "-p election-timeout=900 --against baseline.json --allow-changed"
    assert run(f"check cluster.toml -n 100 {edit} --threshold mean<=+10%")[0] == 4


@slow
@pytest.mark.parametrize(
    "event",
    [
        TRANSFERS | {"every_ms": "5 s"},
        COSTLY | {"for_ms": "10..100"},
        COSTLY | {"do": "slow", "add_ms": 20},
        SPLITS | {"every_ms": "5 s", "for_ms": {"lognormal": [10, 0.5]}},
    ],
)
def test_transfers_and_short_events_are_always_measured(event):
    assert figures(cluster(PAUSES, event)).needless_per_month == pytest.approx(2.7, rel=0.3)


@slow
def test_a_strategy_in_python_keeps_its_estimate_beside_transfers():
    scenario = Scenario.of("paper", event=[PAUSES | {"for_ms": "50..400"}, TRANSFERS])
    vary = {"election_ms": [[150, 300], [600, 1200]]}
    assert recommended(scenario, vary, strategy=Uniform)[0] == [600, 1200]


@pytest.mark.parametrize(
    ("events", "count"),
    [
        ([LASTING], 1),
        ([LASTING | {"for_ms": 9}], 0),
        ([LASTING, {"do": "heal", "at_ms": 200_000}], 0),
        ([LASTING, {"do": "heal", "at_ms": 50}], 1),
        ([LASTING | {"do": "crash"}, {"do": "restart", "who": 2, "at_ms": 200_000}], 0),
        ([LASTING | {"do": "crash"}, {"do": "restart", "who": 1, "at_ms": 200_000}], 1),
        ([LASTING | {"do": "crash", "who": "leader"}, {"do": "transfer", "at_ms": 9}], 0),
    ],
)
def test_which_single_events_are_never_undone(events, count):
    assert len(lasting_events(cluster(*events).scenario.event)) == count


@slow
def test_a_fault_that_no_timeout_survives_is_reported_but_takes_no_answer_away():
    save(PAUSES, LONG_SPLITS)
    sweep = "sweep cluster.toml -L election-timeout=500,1000,2000,4000 -n 300 -o s.db"
    for line in sweep, "top s.db":
        _, text = run(line)
        assert "Use election-timeout = 2000" in text
        assert re.search(r"survives the random partitions. They add about [12]\.\d", text)
    first, *_ = json.loads(run("top s.db --json")[1])
    assert (first["election-timeout"], first["recommended"]) == (2000, True)
    with raftfast.SweepResult.open("s.db") as points:
        assert points["needless_per_month"][2] == pytest.approx(2, rel=0.3)
    _, text = run("compare cluster.toml -L election-timeout=500,2000 -n 300")
    assert "Only election-timeout=2000 is stable." in text and "do not count against" in text


@slow
def test_a_file_without_its_code_excuses_the_same_faults():
    scenario = Scenario.of("paper", event=[PAUSES | {"every_ms": "5 days", "for_ms": "30 s"}])
    vary = {"election_ms": [[100, 200], [150, 300], [300, 600]]}
    assert recommended(scenario, vary, path="s.db", strategy=Uniform, trials=100)[0] == [150, 300]
    with raftfast.SweepResult.open("s.db") as points:
        assert points.recommend().setting == {"timeouts.election_ms": [150, 300]}


@slow
def test_such_a_fault_lifts_no_safeguard():
    steady = cluster(LONG_SPLITS | {"every_ms": "5 min"}, kind="steady", duration="1 h")
    winner, text = recommended(steady, trials=100)
    assert winner == 1000 and "stalls are unknown" in text


@slow
def test_a_fault_that_leaves_no_leader_most_of_the_time_is_not_excused():
    scenario = Scenario.of("paper", event=[PAUSES | {"every_ms": "2 s", "for_ms": "15 min"}])
    winner, text = recommended(scenario, {"election_ms": [[150, 300], [1500, 3000]]}, trials=100)
    assert not winner and "do not count" not in text


@slow
def test_a_shorter_fault_asks_for_longer_timeouts():
    winner, text = recommended(cluster(SPLITS | {"for_ms": 5000}))
    assert not winner and "do not count" not in text and "such as 4000" in text


@slow
def test_tune_and_rank_count_other_events():
    delays = {"do": "slow", "from": "leader", "to": [0, 1, 2], "add_ms": 1500, "every_ms": "1 day"}
    scenario = cluster(PAUSES | {"for_ms": "50..300"}, delays | {"for_ms": 5000})
    assert raftfast.tune(scenario).best.settings["election-timeout"] > 1000
    board = raftfast.rank(scenario, ["uniform"], trials=200, verify=False, jobs=1)
    assert board.scenario().timeouts.scaled_ms[0] > 1000


@slow
def test_a_member_that_is_down_is_not_called_leaderless():
    scenario = cluster(PAUSES | {"every_ms": "1 h"}, down=[2])
    text = words(raftfast.run(scenario, trials=100, crashes_per_month=0))
    assert "There is no quorum" in text and "mostly has no leader" not in text
    assert re.search(r"hardly any (9|10) min", text)


def random_event(rng, do):
    """Draw a value for each key that the schema allows for this verb."""
    needed, allowed = _KEYS[do]
    undoes = do in ("restart", "resume", "unblock")
    targets = [0, 2, [0, 1]] if undoes else ["leader", "follower", "random", 0, 2, [0, 1]]
    values = {
        "who": rng.choice(targets),
        "groups": rng.choice(["random", [[0]], [["leader"]]]),
        "from": rng.choice([0, 1] if undoes else [0, "leader"]),
        "to": 2,
        "add_ms": rng.choice([200, 1500]),
        "one_way": rng.random() < 0.3,
        "for_ms": f"100..{rng.choice([400, 1500, 5000])}",
    }
    keys = [key for key in (*needed, *allowed) if do != "transfer"]
    return {"do": do, "every_ms": f"{rng.choice([6, 24, 168])} h"} | {k: values[k] for k in keys}


@slow
@pytest.mark.parametrize("seed", range(2 * len(VERBS)))
def test_the_rate_of_any_events_agrees_with_plain_runs(seed):
    rng = random.Random(seed)
    events = [random_event(rng, do) for do in (VERBS[seed % len(VERBS)], rng.choice(VERBS))]
    events.sort(key=lambda event: event["do"] not in ("crash", "transfer"))
    preset = rng.choice(["etcd", "etcd-3.4"])
    scenario = cluster(*events, preset=preset, writes_per_s=10, persist_ms=2, seed=seed)
    assert all(event_name(event).startswith("the ") for event in scenario.scenario.event)

    planned = [event for event in events if event["do"] in ("crash", "transfer")]
    changes = plain_months(scenario)["leader_changes"]
    needless = (changes - plain_months(scenario.replace(event=planned))["leader_changes"]) / 8
    # Other events change how often a named server leads when it crashes.
    doubt = 0.3 + 0.1 * changes.mean() / 8 + 3 * needless.std(ddof=1) / math.sqrt(8)
    assert figures(scenario).needless_per_month == pytest.approx(needless.mean(), abs=doubt)


@slow
@pytest.mark.parametrize("stalls", ["0/day", "1/day --stall-ms 100..200"])
def test_given_stalls_keep_those_of_a_bad_member(stalls):
    save(ISOLATIONS, PAUSES | {"for_ms": "20 s"}, preset="etcd-3.4")
    _, report = run(f"run cluster.toml -n 100 --stalls {stalls}")
    assert "come mostly from the isolations of server 0" in report
    assert "no stalls" not in report
    _, report = run(f"compare cluster.toml -L election-timeout=1000,5000 --stalls {stalls}")
    assert "come mostly from the isolations of server 0" in report
    _, report = run(f"tune cluster.toml --stalls {stalls}")
    assert 3000 <= int(re.search(r"Use (\d+) ms", report)[1]) <= 4000

    timeouts = "-L election-timeout=500,1000,5000"
    _, report = run(f"sweep cluster.toml {timeouts} -n 300 --stalls {stalls} --save best.toml")
    assert "Use election-timeout = 5000" in report
    saved = Scenario.of("best.toml").scenario.event
    assert [event.who for event in saved] == ([(0,)] if stalls == "0/day" else [(0,), "leader"])


@slow
def test_a_ranking_with_given_stalls_keeps_those_of_a_bad_member():
    save(ISOLATIONS, preset="etcd-3.4")
    options = "--strategy uniform --fixed-parameters --no-verify --stalls 1/day --stall-ms 100..200"
    _, report = run(f"rank cluster.toml {options}")
    assert 3000 <= int(re.search(r"election-timeout = (\d+)", report)[1]) <= 4000
    assert "replaces" not in report
