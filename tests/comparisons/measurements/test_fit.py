"""Measured times against simulated ones: the test, the quantiles, the words, the files."""

import json
import math
from dataclasses import asdict

import numpy as np
import pytest
import scipy.stats

import raftfast
from raftfast import InputError
from raftfast.comparisons.elections import elections
from raftfast.comparisons.measurements.fit import QUANTILES, compare_measured
from raftfast.output.reports.compare.fit import findings
from raftfast.statistics.intervals import PERCENTILES
from raftfast.statistics.quantiles import quantile_difference
from tests.support.plain_summary import summarise
from validation.measured import read_measured


def lognormal(seed, size):
    return np.exp(5 + 0.3 * np.random.default_rng(seed).standard_normal(size))


SIMULATED = lognormal(0, 50_000)


def test_the_fit_uses_the_kolmogorov_smirnov_statistic():
    measured = lognormal(1, 200) + 20
    found = compare_measured(measured, SIMULATED)
    oracle = scipy.stats.ks_2samp(measured, SIMULATED)
    assert (found.statistic, found.p) == (oracle.statistic, oracle.pvalue)
    assert (found.measured, found.simulated) == (200, 50_000)


@pytest.mark.parametrize(("size", "is_alike"), [(20, False), (30, True)])
def test_one_extreme_time_is_no_fit_if_its_chance_is_below_half_a_percent(size, is_alike):
    simulated = SIMULATED[:5000]
    measured = np.append(np.quantile(simulated, np.linspace(0.02, 0.98, size - 1)), 2000)
    found = compare_measured(measured, simulated)
    assert (found.above_range, found.is_alike) == (1, is_alike)


def test_quantiles_and_their_intervals_equal_the_summary():
    measured = lognormal(2, 2000)
    found = compare_measured(list(measured), SIMULATED)
    for row in found.quantiles:
        for sample, value, ends in (
            (measured, row.measured, row.measured_ci95),
            (SIMULATED, row.simulated, row.simulated_ci95),
        ):
            assert value == np.quantile(sample, PERCENTILES[row.name])
            if row.name in ("p50", "p99"):
                assert list(ends) == summarise(sample)["ci95"][row.name]
        assert row.difference == pytest.approx(row.measured - row.simulated)
        assert row.difference_ci95[0] < row.difference < row.difference_ci95[1]
    assert [row.name for row in found.quantiles] == list(QUANTILES)
    assert json.loads(json.dumps(asdict(found), allow_nan=False))["measured"] == 2000


def words(found, limit_ms=math.inf):
    return ". ".join(findings(found, limit_ms))


def test_a_good_fit_states_the_largest_difference_that_remains_possible():
    said = words(compare_measured(lognormal(3, 100), SIMULATED))
    assert said.startswith("the 100 measured values do not differ clearly from the simulation; ")


def test_censored_trials_count_as_slower_than_all_finished_trials():
    cut = np.where(SIMULATED > 200, np.nan, SIMULATED)
    found = compare_measured(lognormal(2, 400), cut, limit_ms=200.0)
    assert found.p > 0.05
    assert found.quantiles[2].simulated is None
    found = compare_measured(lognormal(2, 400) + 60, cut, limit_ms=200.0)
    share = f"{100 * np.isnan(cut).mean():.3g} % of the simulated trials were censored"
    assert words(found).startswith(share)


@pytest.mark.parametrize(
    ("measured", "limit_ms", "said"),
    [
        (lognormal(2, 400), 1.0, "100 % of the simulated trials were censored: raise"),
        (lognormal(2, 400), 130.0, "% of the simulated trials were censored: raise"),
        (np.full(20, 2e4), 1e4, "100 % of the measured times are beyond stop.limit_ms, 10000 ms"),
        (np.full(5, 1e4), 1e5, "p90 is 9782 ms longer"),
        (np.linspace(5e3, 6e3, 20), 1e5, "the median is 53"),
    ],
)
def test_a_limit_or_sample_that_hides_the_difference_is_named(measured, limit_ms, said):
    found = compare_measured(measured, SIMULATED, limit_ms=limit_ms)
    text = words(found, limit_ms)
    assert said in text
    assert "e+" not in text
    assert "no difference" not in text


@pytest.mark.parametrize("sides", [([], SIMULATED), ([1.0], np.array([]))])
def test_empty_samples_are_rejected(sides):
    with pytest.raises(ValueError, match="nothing to compare"):
        compare_measured(*sides)


@pytest.mark.parametrize("size", [1, 2, 3, 10])
@pytest.mark.parametrize("value", [0.0, 150.0, 1e6])
def test_a_tiny_measured_sample_can_be_compared(size, value):
    found = compare_measured(np.full(size, value), SIMULATED)
    assert json.dumps(asdict(found), allow_nan=False)
    assert words(found)


def test_a_simulation_with_a_single_value_can_be_compared():
    assert words(compare_measured(lognormal(8, 50), np.full(100, 150.0)))
    assert compare_measured(np.full(50, 0.0), np.full(100, 0.0)).p == 1.0


GO = """goos: linux
pkg: example.com/raft
BenchmarkElection/n=3-8   \t       1\t 120500000 ns/op\t 512 B/op
BenchmarkElection/n=3-8   \t2026/07/01 raft: n2 is leader
       1\t 130000000 ns/op
BenchmarkElection/n=3-8   \t       1\t  99000000 ns/op
PASS
ok  \texample.com/raft\t1.2s
"""
PYTEST = json.dumps(
    {"benchmarks": [{"name": "test_election", "stats": {"data": [0.1205, 0.13, 0.099]}}]}, indent=4
)


@pytest.mark.parametrize(
    "text",
    [
        "120.5\n130\n99\n",
        "failover_ms\n120.5\n130\n99\n",
        "when,failover_ms,leader\nmonday,120.5,a\ntuesday,130,b\nsunday,99,c\n",
        "# at night\n120.5\n\n130 # the second\n99\n",
        "Unavailable_MS;x\n120.5;1\n130;2\n99;3\n",
        "anything\n120.5\n130\n99\n",
        "failover_s\n0.1205\n0.13\n0.099\n",
        "[120.5, 130.0, 99.0]\n",
        '[{"run": 1, "failover_ms": 120.5},\n {"failover_ms": 130},\n {"failover_ms": 99}]',
        '{"failover_ms": 120.5}\n{"failover_ms": 130}\n{"failover_ms": 99}\n',
        "[\n  120.5,\n  130,\n  99\n]\n",
        ",failover_ms\n0,120.5\n1,130\n2,99\n",
        "Failover time (s)\n.1205\n.13\n.099\n",
        "failover_ms\n120,5\n130\n99\n",
        "date;failover_ms\n1.3.;120,5\n2.3.;130\n3.3.;99\n",
        "Failovers in March\n\nleader,failover_ms,note\na,120.5,\nb #2,130,slow; hot\nc,99,\n",
        "leader,failover_ms\na,120.5 ms\nb,0.13s\nc,99\nAverage,116.5\n",
        "run,leader,elapsed\n1,n1,0.1205s\n2,n2,0.13s\n3,n1,99ms\n",
        "run,term,Zeit (ms)\n1,7,120.5\n2,8,130\n3,9,99\n",
        "run,took\n-,s\n1,.1205\n2,.13\n3,.099\n",
        "election_s\n0.1205\n0.130\n0.099\n",
        "1,120.5\n2,130\n3,99\n",
        '{"failover_ms": [120.5, 130, 99]}',
        '{"took_ms": 120.5},\n{"took_ms": 130},\n{"took_ms": 99},\n',
        GO,
        PYTEST,
        "| leader | failover_ms |\n| --- | ---: |\n| **a** | 120.5 |\n| b | 130 |\n| c | 99 |\n",
    ],
)
@pytest.mark.filterwarnings("ignore::raftfast.Notice")
def test_measured_times_are_read_from_every_file_format(tmp_path, text):
    path = tmp_path / "failovers.csv"
    path.write_text(text, "utf-8")
    assert read_measured(path).tolist() == [120.5, 130.0, 99.0]


def test_an_upper_case_unit_disambiguates_the_decimal_separator(tmp_path):
    path = tmp_path / "failovers.csv"
    path.write_text("1.500 S\n2.250 S\n", "utf-8")
    assert read_measured(path).tolist() == [1500.0, 2250.0]


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("120\nfast\n", 'line 2: value "fast": must be a number'),
        ("120\n-3\n", 'line 2: value "-3": must be a number'),
        ("120,1\n130,2\n", "line 1: has 2 columns; must have one, or a heading failover_ms or"),
        ("a,b\nx,y\n", "has no column failover_ms or election_ms or unavailable_ms, only a, b"),
        ("a,b\n1,2\n", "unavailable_ms; choose another one with --column: a, b"),
        ("run,took_ms\n1,120\n2,about 130\n3,99\n", 'line 3: value "about 130": must be a number'),
        (
            GO.replace("Election", "Start") + GO.replace("Election", "Read"),
            "choose one with --column: BenchmarkStart/n=3, BenchmarkRead",
        ),
        (PYTEST.replace("data", "mean"), "run pytest with --benchmark-save-data, too"),
        ("timeout\ntimeout\n", "no election has a time"),
        ("election\n0.2\n0.31\n", "the times look like seconds; name their unit in a heading"),
        ("failover_ms\n1.180\n1.392\n", "1.180 could be 1.18 or 1180"),
        ("failover\n1.180\n1.392\n", "or add --unit s if the times are in seconds"),
        ("failover_ms\n#DIV/0!\n120\n", 'line 2: value "#DIV/0!": must be a number'),
        ("failover_ms\nabout 130\n120\n", 'line 2: value "about 130": must be a number'),
        ("failover_ms\n", "has a heading but no samples"),
        ("", "is empty"),
    ],
)
def test_other_files_are_rejected_in_one_line(tmp_path, text, problem):
    path = tmp_path / "failovers.csv"
    path.write_text(text, "utf-8")
    with pytest.raises(InputError) as caught:
        read_measured(path)
    said = str(caught.value)
    assert problem in said
    assert said.startswith(f"--measured: {path}")
    assert "\n" not in said


@pytest.mark.parametrize("cell", ["timeout", "inf", "no leader", ">30000", "Timed out"])
def test_an_election_that_elected_nobody_is_infinite(tmp_path, cell):
    path = tmp_path / "failovers.csv"
    for text in (f"{cell}\n120\n99\n", f"failover_ms\n{cell}\n120\n99\n"):
        path.write_text(text, "utf-8")
        assert read_measured(path).tolist() == [math.inf, 120, 99]
    path.write_text(f"ms,leader\n120,a\n99,b\n{cell},\n", "utf-8")
    assert read_measured(path).tolist() == [120, 99, math.inf]
    path.write_text(GO.replace("PASS", "--- FAIL: BenchmarkElection/n=3-8"), "utf-8")
    assert read_measured(path).tolist() == [120.5, 130, 99, math.inf]


@pytest.mark.parametrize("text", ["120\nnan\n99\n", 'ms\n120\n""\n99\n', "a,ms\nx,120\ny,\nz,99\n"])
def test_a_missing_time_is_not_dropped(tmp_path, text):
    path = tmp_path / "failovers.csv"
    path.write_text(text, "utf-8")
    np.testing.assert_equal(read_measured(path), [120, math.nan, 99])


def test_a_column_can_be_chosen(tmp_path):
    path = tmp_path / "failovers.csv"
    path.write_text("detected,Elected\n30,120\n31,130\n", "utf-8")
    assert read_measured(path, column="elected").tolist() == [120, 130]
    path.write_text(GO + GO.replace("Election", "Read").replace("99", "98"), "utf-8")
    assert read_measured(path, column="BenchmarkRead").tolist() == [120.5, 130, 98]


def test_a_missing_file_is_named(tmp_path):
    with pytest.raises(InputError, match=r"none\.csv: no such file"):
        read_measured(tmp_path / "none.csv")


# One file against another.


def compared_rows(before, after):
    return {row.metric: row for row in raftfast.compare(before, after).pairs[0].rows}


ELECTIONS = {
    "uniform timeouts": lambda rng, size: 1000 * (1 + rng.random((size, 2)).min(axis=1)),
    "lognormal": lambda rng, size: np.exp(7 + 0.3 * rng.standard_normal(size)),
    "heavy tail": lambda rng, size: 150 * (1 + rng.pareto(1.1, size)),
}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "sizes"),
    [("uniform timeouts", (50, 50)), ("heavy tail", (50, 300))],
)
def test_the_interval_of_the_ratio_of_medians_covers_the_truth(kind, sizes):
    rng, draw, pairs = np.random.default_rng(1), ELECTIONS[kind], 500
    covered = 0
    for _ in range(pairs):
        before, after = (elections(draw(rng, size)) for size in sizes)
        low, high = quantile_difference(before, after, 0.5, paired=False).ratio_ci95
        covered += low <= 1 <= high
    assert 0.935 <= covered / pairs <= 0.985


@pytest.mark.parametrize("values", [[0.0] * 9, [5.0] * 9, [1.0], [1.0, np.inf, np.inf]])
def test_medians_without_an_interval_can_be_compared(values):
    for pair in ((values, [3.0, 4.0, 5.0] * 9), ([3.0, 4.0, 5.0] * 9, values), (values, values)):
        rows = compared_rows(*pair).values()
        assert json.dumps([row.to_dict() for row in rows], allow_nan=False)


@pytest.mark.parametrize(("size", "known"), [(300, False), (400, True)])
def test_p99_has_limits_only_where_the_data_give_them(size, known):
    p99 = compared_rows(lognormal(1, size), lognormal(2, size))["election_ms.p99"]
    assert [end is not None for end in p99.ratio_ci95] == [known, known]


@pytest.mark.slow
def test_the_median_of_300_elections_mostly_shows_a_slowdown_of_eight_per_cent():
    rng, draw = np.random.default_rng(2), ELECTIONS["lognormal"]
    pairs = ((elections(draw(rng, 300)), elections(1.08 * draw(rng, 300))) for _ in range(300))
    found = [quantile_difference(*pair, 0.5, paired=False) for pair in pairs]
    assert sum(one.p < 0.05 and one.difference > 0 for one in found) > 200


def test_arrays_of_times_are_compared_in_python():
    rng = np.random.default_rng(1)
    before, after = rng.uniform(150, 400, 300), 1.2 * rng.uniform(150, 400, 300)
    compared = raftfast.compare(before, [*after, np.inf], names=["before", "after"])
    assert [side.censored for side in compared.sides] == [0, 1]
    (median, *_) = compared.pairs[0].rows
    assert (median.metric, median.verdict) == ("election_ms.p50", "higher")
    assert median.ratio == pytest.approx(np.median([*after, np.inf]) / np.median(before))
    assert "slower" in repr(compared)


@pytest.mark.parametrize("wrong", [[], [-1.0], ["x"], [[1.0]], [np.nan, 1.0]])
def test_input_that_is_not_a_list_of_times_is_rejected(wrong):
    with pytest.raises(InputError, match="times 2: must be times in ms"):
        raftfast.compare([1.0, 2.0], wrong)
