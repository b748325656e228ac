"""A ranking shows timeouts that the system accepts, with their own figures, and saves them."""

import tomllib
from pathlib import Path

import pytest

import raftfast
from raftfast.cli import main
from raftfast.ranking.saved_winner import winner_file

pytestmark = [
    pytest.mark.slow,
    pytest.mark.usefixtures("in_tmp_path"),
    pytest.mark.filterwarnings("ignore::raftfast.Notice"),
]

FIGURES = ("failover_ms", "failover_tail_ms", "failover_p99_ms", "needless_per_month")
STALLS = (1, {"lognormal": [120, 0.8]})
LONG_STALLS = (1, {"lognormal": [900, 0.8]})


def ranked(preset, strategy="uniform", stalls=STALLS, **keys):
    return raftfast.rank(preset, [strategy], stalls=stalls, verify=False, jobs=1, **keys)


def text_of(board):
    return " ".join(str(board).split())


@pytest.mark.follows("`raftfast run` repeats its figures")
@pytest.mark.parametrize(
    ("preset", "stalls"),
    [
        ("etcd", STALLS),
        ("consul", LONG_STALLS),
        ("hashicorp-raft", LONG_STALLS),
        ("logcabin", STALLS),
        ("braft", LONG_STALLS),
        ("tikv", STALLS),
        ("paper", STALLS),
    ],
)
def test_a_run_of_the_saved_winner_gives_the_figures_of_its_row(preset, stalls):
    board = ranked(preset, stalls=stalls, fixed_parameters=True)
    (row,) = board.rows()
    Path("best.toml").write_text(winner_file(board))
    result = raftfast.run("best.toml", trials=10)
    assert result.scenario.timeouts.scaled_ms == pytest.approx(row["timeouts_ms"])
    assert row["settings"].items() <= result.scenario.settings.items()
    assert bool(row["settings"]) == (preset != "paper")
    assert row["needless_per_month"] <= 1
    for name in FIGURES:
        low, high = row[f"{name}_ci95_low"], row[f"{name}_ci95_high"]
        assert low <= getattr(result.expectation, name) <= high


def test_a_ratio_that_no_setting_gives_is_searched_only_on_request():
    board = ranked("etcd")
    assert board.timeouts_ms("uniform") == (600, 1200)
    assert "election-timeout = 600" in text_of(board)
    assert "change of the code" not in text_of(board)
    searched = ranked("etcd", bounds={"ratio": (1.2, 1.5)}, trials=200)
    assert "uniform needs a change of the code of etcd-3.5." in text_of(searched)


@pytest.mark.parametrize("strategy", ["slots", "fixed", "by-log"])
def test_a_strategy_that_the_system_lacks_needs_a_change_of_its_code(strategy):
    board = ranked("etcd", strategy, fixed_parameters=True, trials=200)
    assert f"{strategy} needs a change of the code of etcd-3.5." in text_of(board)


def test_a_strategy_keeps_the_setting_whose_first_timeout_it_unsets():
    board = ranked("braft", stalls=LONG_STALLS, trials=200)
    assert list(board.rows()[0]["settings"]) == ["election_timeout_ms"]
    assert "change of the code" not in text_of(board)


def test_the_closest_value_is_shown_if_none_meets_the_limit():
    board = ranked("consul", stalls=(1, (5000, 20_000)), trials=200)
    (row,) = board.rows()
    assert row["settings"] == {"raft_multiplier": 10}
    assert row["needless_per_month"] > 1
    assert "No value that the system accepts meets the limit." in text_of(board)


def test_the_saved_winner_is_a_short_leader_crash_that_a_check_takes():
    rank = "rank paper -p loss=0.1% --strategy uniform --fixed-parameters -n 200 --no-verify"
    assert main([*rank.split(), "--save", "best.toml"]) == 0
    text = Path("best.toml").read_text()
    assert "# The stalls are assumed." in text
    tables = tomllib.loads(text)
    assert tables.keys() == {"preset", "seed", "timeouts", "network", "scenario"}
    assert tables["timeouts"].keys() == {"strategy", "election_ms"}
    events = [(event["do"], event["every_ms"]) for event in tables["scenario"]["event"]]
    assert events == [("pause", "1 day"), ("crash", "1 month")]
    assert raftfast.Scenario.load("best.toml").scenario.kind == "leader-crash"
    assert main(["init", "--check", "best.toml"]) == 0


def test_a_file_without_a_preset_states_no_defaults():
    board = ranked({"pre_vote": "on"}, fixed_parameters=True, trials=200)
    assert tomllib.loads(winner_file(board))["protocol"] == {"pre_vote": "on"}


def test_a_strategy_that_also_reads_other_times_keeps_its_factor():
    board = ranked("etcd", "phi-accrual", fixed_parameters=True, trials=200)
    assert board.rows()[0]["settings"] == {}
    assert "scale=" in text_of(board)


@pytest.mark.parametrize(("stall_ms", "low_ms"), [((5, 20), 500), ((5000, 90_000), 50_000)])
def test_a_range_that_is_given_as_a_key_stays_within_the_limits_of_the_system(stall_ms, low_ms):
    board = ranked("etcd", stalls=(1, stall_ms), election_ms="1500..3000", trials=200)
    assert board.timeouts_ms("uniform") == (low_ms, 2 * low_ms)
    assert "refuses" not in text_of(board)


@pytest.mark.parametrize("preset", ["consul", "braft", "hashicorp-raft"])
def test_the_lease_grows_with_a_range_that_is_given_as_a_key(preset):
    board = ranked(preset, stalls=(1, (500, 4000)), election_ms="2500..5000", trials=200)
    assert board.rows()[0]["needless_per_month"] <= 1
    assert "No value that the system accepts" not in text_of(board)


def test_a_row_meets_the_limit_with_the_spikes_at_its_own_timeouts():
    spikes = {"p50": 2.5, "p99": 47}
    board = ranked("logcabin", latency=spikes, fixed_parameters=True, trials=200)
    assert board.rows()[0]["omissions"] is None
    assert 0.1 < raftfast.run(board.scenario(), 1, stalls="own").expectation.needless_per_month < 2
