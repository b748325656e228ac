"""The reports of `raftfast top` and `rank`, for results in which all numbers differ."""

from dataclasses import replace
from types import SimpleNamespace

from raftfast import Scenario
from raftfast.output.reports.document import Medium
from raftfast.output.reports.sweep import point_tables
from raftfast.output.reports.sweep.importance import ImportanceReport
from raftfast.ranking.report import LeaderboardReport
from raftfast.ranking.result import Fitted, Leaderboard, Standing
from raftfast.runs.long_run.expectation import Expectation
from raftfast.sweeps.analysis.bins import Span
from raftfast.sweeps.analysis.effects.effect_grid import Effect, Interaction, Ratio
from raftfast.sweeps.analysis.importance import Importance
from raftfast.sweeps.analysis.ranking import BestPoints, Group
from raftfast.sweeps.analysis.regions import Region
from tests.output.content import assert_says

P99 = "election_ms.p99"
BY_B = Interaction({"a": 1}, {"a": 2}, {"b": 3}, 1.25, {"b": 4}, 2.5, (1, 2))
PAUSE = {"do": "pause", "who": "leader", "every_ms": 1.728e8, "for_ms": {"uniform": [10, 90]}}
STALLING = Scenario.from_dict({"scenario": {"kind": "steady", "event": [PAUSE]}})


def test_effects_on_a_rate_are_in_percentage_points():
    effects = [
        Effect({"c": 5}, {"c": 6}, 0.5, (0, 0.9)),
        Effect({"a": 1}, {"a": 2}, 0.3, (0.2, 0.4)),
        Effect({"b": 3}, {"b": 4}, 0.05, (0.01, 0.08), negligible=True),
    ]
    found = Importance("rate.censored", effects, [replace(BY_B, least=0.1, most=0.6)], 2, 7)
    expected = """a has a clear effect ...
        ~c | 50 points | 0 to 90 points | | / a | 30 points | 20 to 40 points | 1 | 2 /
        ... ignore b.
        ... is 60 percentage points when b is 4, but 10 percentage points when it is 3
        ... ~ marks ... omits 7 points"""
    assert_says(ImportanceReport(replace(found, limited=0)), expected)
    assert_says(ImportanceReport(found), "In 2 points,", ["depends on"])
    assert_says(ImportanceReport(replace(found, effects=effects[:1])), "No key has a clear")


def test_effects_on_a_time_are_ratios():
    large = Ratio({"a": 1}, {"a": 2}, 3.0, (2.0, 5.0), 7.0)
    small = Ratio({"b": 3}, {"b": 4}, 1.03, (1.01, 1.06), 1.5)
    effects = [Effect(x.best, x.worst, 80, (60, 90), "", x, x is small) for x in (large, small)]
    found = Importance(P99, effects, [], 0, 0, [BY_B])
    expected = """a has the largest effect on election_ms.p99.
        ... a | 3.0 times | 2.0 to 5.0 | 1 | 2 / b | +3.0 % | 1.0 to 6.0 % | 3 | 4
        ... a factor of 2.5 when b is 4, but a factor of 1.25 when it is 3"""
    assert_says(ImportanceReport(found), expected, ["~"])
    row = ImportanceReport(found).csv()[1][0]
    assert row[:-1] == ["a", 80, 60, 90, "1", "2", "", 3, 2, 5, 7]


def best_for_each(groups, **more):
    found = BestPoints(P99, False, ["x<1"], ["n"], None, groups, 0, ["n", "t"], (), (), ())
    return replace(found, **more)


def test_the_notes_on_the_best_points_count_what_is_left_out():
    groups = [Group({"n": n}) for n in range(7)]
    row = {"point": 5, "n": 7, "t": 30, P99: None, f"{P99}.at_least": 400.0}
    groups.append(Group({"n": 7}, [4, 5], [row], 3))
    found = best_for_each(groups, without_election=6, trials_needed=900)
    expected = """The point with the smallest election_ms.p99 for each n ... / 5 | 7 | - | 3 | > 400
        ... at least 900 trials ... with n = 0; ... n = 4; and 2 more. ...
        is a lower bound ... omits 6 points"""
    assert_says(point_tables.sections(found), expected, ["mildest", "n = 5"])


def test_only_reliable_ranges_are_advised():
    shares = {1: 0.299, 2: 1.0, 3: 1.0, 4: 1.0, 5: 0.29}
    groups = [
        Group({"n": n}, [n], (), 0, Region({"t": Span(10 * n, 15 * n)}, 40 + n, share))
        for n, share in shares.items()
    ]
    expected = """For x<1, the table shows the best range of t for each n. In 2 rows, no range is
        reliable. ... 1 | none | | / 2 | 20 to 30 | 42 | 100 % / ... 5 | none"""
    assert_says(
        point_tables.regions(best_for_each(groups, regions=["t"], has_limits=True)), expected
    )
    found = best_for_each(groups[:1], regions=["t"], has_limits=True)
    assert_says(point_tables.regions(found), "No range of t reliably gives x<1.")


def standing(name, place, *means_ms, problem=None):
    """In the i-th environment, the strategy causes 3 * i needless elections a month."""
    fits = {}
    for i, ms in enumerate(means_ms, 1):
        ends = {"failover_ms_ci95_low": 0.975 * ms, "failover_ms_ci95_high": 1.025 * ms}
        what = Expectation(ms, 3 * ms, 3 * i, 0, failover_tail_ms=2 * ms, **ends)
        fits[f"e{i}"] = Fitted(1.5, 1.5, what, 9)
    return Standing(name, place, problem, 1, {}, {"x.k": 4}, ("x.k",) * (name == "a"), fits)


def board(*standings):
    environments = dict.fromkeys(standings[0].fits, STALLING)
    entrants = [SimpleNamespace(name=x.strategy, scenario=lambda *_: STALLING) for x in standings]
    contest = SimpleNamespace(by="failover_ms", limit=2, crashes=5, entrants=entrants)
    return LeaderboardReport(Leaderboard(standings, environments, "given", (), contest))


def test_the_winner_is_compared_with_the_usual_strategy():
    found = board(standing("a", 1, 100), standing("b", 2, 125), standing("uniform", 3, 250))
    expected = """crashes 5.0 times a month, with 15 stalls a month lasting 10 ms to 90 ms At 2.0
        needless elections a month, a wins: the mean failover is 100 ms, 60 % less than with
        uniform. ... No strategy was tested for deadlocks or in a full simulation. ... | mean |
        slowest 10 % | p99 | timeouts | parameters (* at a bound) / 1 a | 100 +/- 3 % | 200 | 300 |
        225..450 | k=4* / ... 450 | k=4 /"""
    wide = Medium.terminal(100)
    assert_says(found, expected, ["interpolated", "assumed"], medium=wide, is_verbose=True)
    found = board(standing("a", 1, 100), standing("b", 1, 101), standing("c", 3, 125))
    assert_says(found, "tie for first place, and take 20 % less time than c. ... 1 a ... 1 b")


def test_the_worst_environment_of_the_winner_is_named():
    others = standing("b", 2, 900, 400), standing("c", 3, 800, 800)
    unfit = standing("d", None, 9, 9, problem="fails")
    expected = """In e2, a takes 25 % longer than b. ... up to 6.0 needless ...
        a | *100 | 500 / b | 900 | *400 / c | 800 | 800 / * best"""
    assert_says(board(standing("a", 1, 100, 500), *others, unfit), expected, is_verbose=True)
    for means_ms in (600, 100), (100, 404):  # The winner is the best everywhere, or ties.
        assert_says(board(standing("a", 1, *means_ms), *others), "a wins", ["longer than"])
