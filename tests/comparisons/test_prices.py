"""What strategies cost while leaders stall (`raftfast compare --stalls`)."""

import ctypes
import re

import pytest

import raftfast
from raftfast import InputError
from raftfast._util.units import MONTH_DAYS
from raftfast.comparisons.prices import _dominators, dominates
from raftfast.runs.long_run.expectation import interval_fields
from raftfast.scenarios.strategies import strategy_catalog
from tests.conftest import HAS_COMPILED
from tests.support.command import raftfast as run_command
from tests.support.invented_judges import judge_with

FAST = {"timeouts": {"election_ms": [150, 300]}}
SLOW = {"timeouts": {"election_ms": [1500, 3000]}}
STALL = {"do": "pause", "who": "leader", "every_ms": 43_200_000, "for_ms": 900}


def prices(*sides, stalls, **options):
    return {
        price.name: price
        for price in raftfast.compare(*sides, stalls=stalls, trials=50, **options).prices
    }


@pytest.mark.slow
def test_long_stalls_cost_the_leadership_and_short_ones_do_not():
    found = prices(FAST, SLOW, stalls=(2, (900, 901)), names=["fast", "slow"])
    # With a pause of 900 ms, every timeout of up to 300 ms expires, and none of 1500 ms.
    assert found["fast"].expectation.needless_per_month == pytest.approx(2 * MONTH_DAYS, rel=0.1)
    assert found["slow"].expectation.needless_per_month == 0
    assert found["slow"].expectation.failover_ms > 5 * found["fast"].expectation.failover_ms
    assert found["fast"].beaten_by is found["slow"].beaten_by is None


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
def test_a_side_is_dominated_if_neither_its_failover_nor_its_election_rate_is_better():
    late = {"timeouts": {"election_ms": [400, 600]}}
    found = prices(FAST, late, SLOW, stalls=(2, (900, 901)), names=["fast", "late", "slow"])
    assert [price.beaten_by for price in found.values()] == [None, "fast", None]


@pytest.mark.usefixtures("rough_rates")
def test_scenarios_have_stalls_of_their_own():
    with_stalls = {"scenario": {"kind": "steady", "event": [STALL]}, "stop": {"duration_ms": 1000}}
    found = prices(
        {**FAST, **with_stalls}, {**SLOW, **with_stalls}, stalls="own", names=["fast", "slow"]
    )
    assert found["fast"].expectation.needless_per_month == pytest.approx(2 * MONTH_DAYS, rel=0.1)
    with pytest.raises(InputError, match="no repeated stalls"):
        prices(FAST, SLOW, stalls="own")


@pytest.mark.slow
@pytest.mark.skipif(not HAS_COMPILED, reason="a compiled function")
def test_trade_offs_use_the_strategy_function_of_the_run(rough_rates):
    @ctypes.CFUNCTYPE(ctypes.c_int64, *[ctypes.c_int64] * 6, ctypes.c_double)
    def patient(server, campaigning, lost, now, low, high, u):
        return 10 * low + int(u * 10 * (high - low))

    run = raftfast.run(FAST, trials=50, strategy=patient)
    found = prices(
        run, raftfast.run(FAST, trials=50), stalls=(2, (900, 901)), names=["own", "fast"]
    )
    assert found["own"].expectation.needless_per_month == 0
    assert found["own"].expectation.failover_ms > 5 * found["fast"].expectation.failover_ms


@pytest.mark.usefixtures("rough_rates")
def test_json_includes_trade_offs_only_on_request():
    compared = raftfast.compare(FAST, SLOW, trials=50, names=["fast", "slow"])
    assert "prices" not in compared.to_dict()
    priced = raftfast.compare(FAST, SLOW, trials=50, names=["fast", "slow"], stalls=(1, (1, 2)))
    assert [price["name"] for price in priced.to_dict()["prices"]] == ["fast", "slow"]


def test_every_stored_trade_off_belongs_to_a_known_strategy():
    names = {"default", *(entry.name for entry in strategy_catalog.entries())}
    for prices_there in strategy_catalog.costs().values():
        assert prices_there.keys() <= names, "run this: python validation/strategy_prices.py"


def test_a_new_strategy_is_shown_before_its_trade_off_is_stored(monkeypatch):
    monkeypatch.setattr(
        "raftfast.cli.commands.strategies.costs", lambda: {"here": {"default": (1000, 1)}}
    )
    assert "What it costs: not simulated yet." in run_command("strategies", "poll").stdout


@pytest.mark.slow
def test_the_stored_trade_offs_are_up_to_date(capsys):
    """A few of them: all take minutes."""
    from validation import strategy_prices

    found = strategy_prices.prices(
        "one data centre", ("timeouts.timer=keep", "protocol.priority=decay")
    )
    stored = strategy_catalog.costs()["one data centre"]
    assert len(found) == 2
    for name, cost in found.items():
        assert cost == pytest.approx(stored[name], rel=0.05)


@pytest.mark.slow
def test_compare_lists_and_plots_the_non_dominated_sides(tmp_path):
    picture = tmp_path / "frontier.svg"
    done = run_command(
        "compare",
        "etcd-3.5",
        "etcd-3.4",
        "raft-rs",
        "--stalls",
        "1/day",
        "--stall-ms",
        "200..2000",
        "-n",
        "100",
        "--plot",
        str(picture),
    )
    assert done.returncode == 0
    assert "etcd-3.5 fails over" in " ".join(done.stdout.split())
    (dominated,) = [line for line in done.stdout.splitlines() if line.endswith("beaten")]
    assert dominated.startswith("etcd-3.4")
    assert picture.stat().st_size > 10_000
    for options in (
        ["--stalls", "1/day"],
        ["--stall-ms", "1..2"],
        ["--stalls", "own", "--stall-ms", "1..2"],
    ):
        refused = run_command("compare", "etcd-3.5", "etcd-3.4", *options)
        assert refused.returncode == 2
        assert "must be given together" in refused.stderr


def exactly(failover_ms, rate):
    fields = interval_fields("failover_ms", *[failover_ms] * 3)
    fields |= interval_fields("needless_per_month", *[rate] * 3)
    return raftfast.Expectation(failover_p99_ms=0, outage_ms_per_month=0, **fields)


def test_small_differences_do_not_add_up_to_a_defeat():
    costs = {"steps": (140, 21), "slots": (145, 19.5), "uniform": (168, 18)}
    expected = {name: exactly(ms, rate) for name, (ms, rate) in costs.items()}
    assert _dominators(expected) == {"slots": "steps"}
    del expected["slots"]
    assert _dominators(expected) == {}


@pytest.mark.parametrize(
    ("words", "warning"),
    [
        (["paper", "--strategy", "0.5*uniform_ms"], "campaigns sooner than"),
        (["paper", "--strategy", "uniform_ms / 3"], "heartbeats come only every 75 ms"),
        (["etcd-3.5", "--strategy", "300 + 300*u"], "voters deny their requests for 1 s"),
        (["etcd-3.5", "--strategy", "uniform_ms + lost"], None),
    ],
)
def test_compare_says_if_strategies_are_not_on_equal_terms(words, warning):
    done = run_command("compare", *words, "-n", "200")
    text = " ".join((done.stderr + done.stdout).split())
    has_winner = "name no winner" not in text
    assert has_winner == ("uniform_ms / 3" not in words)
    assert ("campaigns sooner" in text) == (has_winner and warning is not None)
    assert warning in text if warning else "followers can time out" not in text


HASTY = "hasty=100+12*((server+term)%nodes)+3*u"


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("strategies", "options", "warns"),
    [
        (["uniform", HASTY], "", True),
        ([HASTY, "uniform"], "", True),
        (["uniform", HASTY], "--metrics all", True),
        (["uniform", HASTY], "--format md", True),
        (["uniform", HASTY], "--stalls 0/day", True),
        (["uniform", "slots", HASTY], "", True),
        (["uniform", HASTY], "--stalls 10/day --stall-ms 20..150", False),
        # This strategy campaigns sooner, but its split votes make it lose.
        (["uniform", "hasty=120+u"], "", False),
    ],
)
def test_compare_warns_once_of_a_winner_that_campaigns_sooner(
    strategies, options, warns, rough_rates
):
    words = [f"--strategy={strategy}" for strategy in strategies] + options.split()
    text = " ".join(run_command("compare", "paper", *words, "-n", "500").stdout.split())
    assert text.count("campaigns sooner") == text.count("raftfast rank") == warns
    assert ("hasty campaigns sooner than uniform" in text) == warns


def test_the_most_available_strategy_comes_first():
    words = ["--scenario", "deaf", "--strategy", "all", "--metrics", "rate.availability", "-n", "3"]
    lines = run_command("compare", "paper", *words).stdout.splitlines()
    shares = [
        float(x[1]) for line in lines if (x := re.fullmatch(r"[a-z-]+  +[*~]?([\d.]+) .*", line))
    ]
    assert len(shares) > 10 and shares == sorted(shares, reverse=True)


@pytest.mark.parametrize(
    ("costs", "wins"),
    [
        ((96.9, 10.9), True),
        ((97.1, 9.1), False),
        ((96.9, 11.1), False),
        ((102.9, 8.9), True),
        ((103.1, 8.9), False),
    ],
)
def test_a_side_wins_only_beyond_the_margins_for_failover_and_elections(costs, wins):
    assert dominates(costs, (100, 10)) == wins


def test_a_side_that_never_replaces_a_leader_beats_nobody():
    dead, alive = raftfast.Expectation(9, 9, 0, 0, leaderless=1), raftfast.Expectation(90, 90, 5, 0)
    assert _dominators({"dead": dead, "alive": alive}) == {"dead": "alive"}


def test_trade_offs_have_the_seed_and_the_crashes_of_the_comparison(monkeypatch):
    def judge(scenario, crashes, effort, **_):
        expectation = raftfast.Expectation(scenario.seed, 0, 0, outage_ms_per_month=crashes)
        return judge_with(expectation)

    monkeypatch.setattr("raftfast.runs.long_run.cluster.ClusterJudge", judge)
    found = prices(FAST, SLOW, stalls=(1, 5), seed=7, crashes_per_month=3, jobs=1, metrics="terms")
    assert [x.expectation for x in found.values()] == [raftfast.Expectation(7, 0, 0, 3)] * 2


def test_a_side_above_the_limit_does_not_beat_one_below_it():
    assert _dominators({"quick": exactly(100, 1.01), "calm": exactly(120, 0.95)}) == {}


def test_every_non_dominated_side_can_dominate_others():
    costs = {"quick": (100, 9), "calm": (500, 1), "slow": (200, 9), "slowest": (900, 2)}
    expected = {side: exactly(ms, rate) for side, (ms, rate) in costs.items()}
    assert _dominators(expected) == {"slow": "quick", "slowest": "calm"}
