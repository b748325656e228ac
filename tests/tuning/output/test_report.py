"""The report of `raftfast tune`, for recommendations in which all numbers differ."""

from dataclasses import replace

import pytest

import raftfast
from raftfast import Scenario
from raftfast.output import formats
from raftfast.output.reports import rates
from raftfast.runs.long_run.expectation import Expectation
from raftfast.tuning.choices import Bound
from raftfast.tuning.clusters.cluster_data import ClusterData, Election, Member, Stall
from raftfast.tuning.decision import LoggedEvidence, TuningDecision
from raftfast.tuning.findings import Finding
from raftfast.tuning.inputs import TunedCluster
from raftfast.tuning.output.findings import diagnosis
from raftfast.tuning.output.report import TuningReport
from raftfast.tuning.recommendation import Objective, Option, Recommendation
from tests.output.content import assert_says
from tests.support.command import raftfast as run_command

ETCD = Scenario.from_dict({"preset": "etcd-3.5", "clients": {"lease": "kubernetes"}})
BEAT = {"heartbeat-interval": 100}
OPTIONS = {
    ms: Option({**BEAT, "election-timeout": ms}, ms, Expectation(1.2 * ms, 2 * ms, *monthly))
    for ms, *monthly in [(500, 9, 5e3, 0, 0), (1000, 6, 9e3, 0.5, 9e3), (2000, 3, 18e3, 0.25, 4e3)]
}
DATA = ClusterData(
    (Member("1", "a", 8), Member("2", None, 8)),
    "1",
    None,
    "etcd-3.5",
    100,
    1000,
    ((0.0,),),
    None,
    40,
    tuple(Stall(3600 * i, ms, "1", "fsync") for i, ms in enumerate([1700, 300, 1300], 1)),
    200,
    tuple(Election(3600, 2, "1", "2", x, 1000) for x in ("stall", "stall", "unknown")),
    8,
    7,
    (),
)


def report(reason, best=1000, data=None, evidence=None, **limits):
    """A cluster has a timeout of 1000 ms, and should have `best`."""
    cluster = TunedCluster(ETCD, (), evidence or LoggedEvidence(), data=data)
    bounds = Bound(500, "heartbeats"), Bound(9000, "search")
    options = OPTIONS[best], OPTIONS[1000], (*OPTIONS.values(),)
    rest = TuningDecision(best, reason), OPTIONS[2000], *bounds, False
    return TuningReport(
        Recommendation(Objective(**limits), cluster, ("election-timeout",), *options, *rest)
    )


def test_a_change_shows_its_gain_its_trade_off_and_a_check():
    shorter = """to 500 ms, and expect 9.0 needless elections a month.
        The search tried no timeout below 500 ms, because ... at least 5 heartbeat ... | needless
        elections | lost leases | / 500 | 600 ms | 1 s | 9.0 a month | hardly ever | use /
        1000 | 1.2 s | 2 s | 6.0 a month | 6.0 a year | now / ... is 1000, as you specified ...
        one by one, the leader last. ... raftfast run cluster.toml -p election-timeout=500 /"""
    assert_says(report("shorter", 500), shorter, ["The cost is", "far fewer", "stops its service"])
    longer = """With 1000 ms, these stalls would cause 6.0 ... Use 2000 ms, and expect 3.0 ...
        the limit of 1.2 lost leases a year ... for 16 s on average ... cost is 18 s a month
        without a leader instead of 9 s. ... estimates are for 4.0 crashes a month"""
    assert_says(report("longer", 2000, crashes_per_month=4, lost_leases_per_month=0.1), longer)
    chosen = "With 1 crash a month, 2000 ms gives the least ... | 3.0 a month | 18 s/month | 3.0"
    assert_says(report("chosen", 2000, goal="availability"), chosen, ["The cost is"])


def test_lost_leases_limit_the_timeout():
    assert_says(report("leases"), "Keep 1000 ms, and fix ... lose 3.0 leases")
    assert_says(report("leases", 500), "Use 500 ms: with 2000 ms, ... estimate is 9.0 needless")
    for reason, end in (("leases", "longest"), ("longer for leases", "shortest")):
        limited = report(reason, 2000, lost_leases_per_month=0.5)
        assert_says(limited, f"the {end} election timeout with at most 6.0", ["No election time"])


@pytest.mark.parametrize(
    ("reason", "limit", "expected"),
    [
        ("keep", 5.9, "Keep 1000 ms: it meets the limit of 5.9 needless"),
        ("keep", 5.8, "long enough for an election in 7 days ... estimate is 6.0 needless"),
        ("lower bound", 7, "The search tried no timeout below 500 ms"),
        ("few days", 0.3, "only 7 days of logs ... limit of 0.30 ... again with 47 days of logs"),
        ("chance", 7, "The logs show 3 needless elections in 7 days ... cause 6.0 a month"),
        ("stalls", 1, "cause 6.0 ... of 9 s, the longest ... leave 3.0 a month. 1 other election"),
        ("stalls", 5, "would leave 3.0 a month. election-timeout |"),
        ("leases", 5, "Stalls of 1.3 to 1.7 s caused 2 elections."),
        ("unexplained", 1, "avoids these elections. In 7 days of logs"),
        ("misfit", 1, "It gives 6.0 needless elections a month ... the logs show 13 a month"),
        ("counters", 1, "The counters show 13 leader changes a month and 0 late heartbeats"),
        ("incident", 1, "began on 1970-01-01 at 01:00 UTC"),
    ],
)
def test_each_reason_to_keep_a_timeout_has_its_numbers(reason, limit, expected):
    found = report(reason, data=DATA, evidence=LoggedEvidence(7, 2, 1), needless_per_month=limit)
    changes = "In 8 days of logs, the leader changed 3 times: twice after a stall and once for an"
    assert_says(found, f"{changes} ... {expected}")
    assert_says(found, "In 7 days of logs from a leader, leaders stalled 3 times, for up to 1.7 s.")


@pytest.mark.parametrize("best", [500, 2000])
@pytest.mark.parametrize(
    "reason", ["longer", "shorter", "chosen", "leases", "keep", "stalls", "changed", "misfit"]
)
def test_a_report_with_an_estimated_rate_names_the_rate_of_crashes_once(reason, best):
    found = report(reason, best, crashes_per_month=4)
    for form in ("table", "md"):
        assert " ".join(formats.text(found, form).split()).count("4.0 crashes a month") == 1


def test_only_an_assumed_rate_of_crashes_gets_a_hint():
    assumed = "The estimates are for an assumed 1 crash a month; give yours with --crashes."
    assert_says(report("keep", crashes_source="assumed"), assumed)
    assert_says(report("keep"), "The estimates are for 1 crash a month.", ["--crashes"])
    assert_says(report("no rate", crashes_source="assumed"), "Keep 1000 ms", ["crash a month"])


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
@pytest.mark.follows("give yours with --crashes")
def test_the_rate_of_crashes_follows_its_option():
    done = run_command(
        "tune", "etcd", "--stalls", "1/day", "--stall-ms", "50", "--crashes", "4/month"
    )
    assert "The estimates are for 4.0 crashes a month." in " ".join(done.stdout.split())


def test_a_leader_that_outlasts_the_simulation_may_have_shared_its_stalls():
    quiet = replace(DATA, elections=())
    shared = "stalls of the leader alone. Stalls that all members share, ... may cause far fewer"
    assert_says(report("unknown timeout", data=quiet), shared)
    assert_says(report("misfit", data=quiet, evidence=LoggedEvidence(7)), shared)
    too_many = report("misfit", data=DATA, evidence=LoggedEvidence(7, 2, 1))
    assert_says(too_many, "the logs show 13 a month", ["all members share"])


def test_the_refusal_of_too_many_shared_stalls_names_a_run_that_simulates_them():
    stall = {"do": "disk-stall", "who": [0, 1, 2], "every_ms": 60_000, "for_ms": 3000}
    keys = {"nodes": 3, "persist_ms": 2, "writes_per_s": 20, "scenario.event": [stall]}
    with pytest.raises(raftfast.RaftfastError, match=r"stalls of servers 0, 1 and 2.*kind=steady"):
        raftfast.tune(Scenario.of("etcd", **keys))
    steady = raftfast.run("etcd", kind="steady", duration_ms=600_000, trials=3, **keys)
    assert steady["leader_changes.mean"] == 0


def test_json_has_what_was_observed():
    data = replace(DATA, unmeasured_stalls=5, stalls_from="metrics")
    found = report("shorter", 500, data, crashes_per_month=4).json()
    assert found["observed"] == {
        "days": 7,
        "members": ["a", "2"],
        "stalls": 3,
        "stall_ms": [1700, 300, 1300],
        "notes": (),
        "settings": OPTIONS[1000].settings,
        "syncs_per_s": 40,
        "elections": {"stall": 2, "unknown": 1},
        "round_trip_ms": ((0,),),
        "stalls_of_unknown_length": 5,
        "stall_lengths": "estimated",
        "hides_elections": False,
    }
    assert [found[x]["failover_ms"] for x in ("recommended", "present")] == [600, 1200]
    assert [found["bounds"][x]["timeout_ms"] for x in ("lowest", "highest")] == [500, 9000]
    assert found["crashes"] == {"per_month": 4, "source": "given"}


@pytest.mark.parametrize(
    ("kind", "more", "expected"),
    [
        pytest.param(
            "slow disk",
            {},
            "The disk of a is ... median sync takes 11 ms ... percentile about 190",
            id="slow disk",
        ),
        pytest.param(
            "slow syncs",
            {"others": 2},
            "7 syncs, 5 of them on a, took",
            id="slow syncs of several members",
        ),
        pytest.param(
            "no leader",
            {"is_ongoing": 1},
            "a had no leader when the metrics were read",
            id="ongoing outage",
        ),
        pytest.param(
            "no leader",
            {"is_ongoing": 0, "total_ms": 9000, "start_s": 60},
            "7 times, for 9 s ... 3 s",
            id="past outages",
        ),
        pytest.param("slow syncs", {}, "7 syncs on a took 2 to 3 s", id="slow syncs"),
        pytest.param(
            "slow syncs",
            {"is_bound": 1},
            "took over 2 s, the longest over 3 s",
            id="slow syncs in a histogram",
        ),
        pytest.param(
            "member stalls",
            {"share": 0.3},
            "7 of the 9 stalls, but led for only 30 %",
            id="member stalls",
        ),
        pytest.param("members differ", {}, "of a is 2000 ms, not 3000 ms", id="members differ"),
        pytest.param("slow link", {}, "is about 190 ms", id="slow link"),
        pytest.param("crashes", {"days": 0.5}, "7 times in 12 h.", id="crashes"),
        pytest.param(
            "expired leases", {"count": 2, "days": 2.6}, "twice in 3 days", id="expired leases"
        ),
        pytest.param(
            "member loses leader",
            {"others": 2, "days": 1},
            "7 times in 1 day, but at most 2 times",
            id="member loses leader",
        ),
        pytest.param(
            "no pre-vote",
            {"has_flag": 1},
            "7 of the 9 needless ... Start all members with",
            id="pre-vote by a flag",
        ),
        pytest.param(
            "no pre-vote",
            {"has_flag": 0, "total": 7},
            "All 7 needless ... Upgrade to a version",
            id="pre-vote by an upgrade",
        ),
    ],
)
def test_a_finding_has_its_evidence(kind, more, expected):
    facts = {"count": 7, "total": 9, "p50_ms": 11, "p99_ms": 190}
    facts |= {"shortest_ms": 2000, "longest_ms": 3000, **more}
    assert_says([diagnosis(Finding(kind, ("a",), facts))], expected)


def test_rates_have_a_convenient_unit():
    assert [*map(rates.rate_text, (0.004, 0.006, 1.004, 9.96, 60, 61, 1460, 1462))] == [
        "hardly any",
        "0.01 a month",
        "1 a month",
        "10 a month",
        "60 a month",
        "2.0 a day",
        "48 a day",
        "2.0 an hour",
    ]
    assert [*map(rates.downtime_text, (2.52e7, 7.9e7))] == ["7 h/month", "3 % of time"]
    lengths = {
        "lasting 200 ms to 2 s": (200, 2000),
        "lasting 3 s": (3000, 3000),
        "(lognormal, median 80 ms, sigma 1.5)": {"lognormal": [80, 1.5]},
    }
    for words, ms in lengths.items():
        assert rates.stalls_text(1, ms) == f"30 stalls a month {words}"


@pytest.mark.parametrize("others", [0, 1])
def test_the_plot_marks_rates_that_leave_out_elections(others):
    figure = report("longer", 2000, evidence=LoggedEvidence(others=others)).figure()
    assert ("leave out elections" in figure.get_supxlabel()) == bool(others)


@pytest.mark.parametrize(
    ("reason", "best", "said"),
    [
        ("profiles", 2000, "Use 2000 ms: OpenShift offers only its profiles"),
        ("changed", 1000, "expect 6.0 needless elections a month. The timeout has been changed"),
        ("unseen", 1000, "shorter stalls, which these logs do not show"),
    ],
)
def test_a_rare_reason_is_explained(reason, best, said):
    assert_says(report(reason, best), said)


def test_a_timeout_that_is_kept_is_not_called_the_best():
    assert_says(report("keep", 1000), "less than a third. ... keep /", ["best"])
