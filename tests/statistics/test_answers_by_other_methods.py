"""A pinned value shows only that nothing has changed. These tests confirm each kind of value
once, with scipy or with the formula of a textbook."""

import math
import re

import numpy as np
import pytest
from scipy import optimize, stats

import raftfast
from tests.support.answer_inputs import ROUNDS, SERIES_MS, SPECS, TIMES_MS
from tests.support.answers import ANSWERS, pinned_values

Z = stats.norm.ppf(0.975)


def pinned(case, start=""):
    """Return the stored values of a case whose names begin with `start`, without that start."""
    command, stem = case.split("/")
    (path,) = (ANSWERS / command).rglob(f"{stem}.txt")
    values = pinned_values(path)
    return {name.removeprefix(start): x for name, x in values.items() if name.startswith(start)}


def times(*names):
    return [np.array(TIMES_MS[f"{name}.txt"]) for name in names]


def close(expected):
    return pytest.approx(expected, rel=1e-6, abs=0)


def wilson(hits, trials, z=Z):
    level = 2 * stats.norm.cdf(z) - 1
    return stats.binomtest(hits, trials).proportion_ci(level, "wilson")


def newcombe(old_hits, old_trials, new_hits, new_trials, z=Z):
    old, new = old_hits / old_trials, new_hits / new_trials
    before, after = wilson(old_hits, old_trials, z), wilson(new_hits, new_trials, z)
    below = math.hypot(new - after.low, before.high - old)
    above = math.hypot(after.high - new, old - before.low)
    return [new - old - below, new - old + above]


@pytest.mark.parametrize(
    ("case", "name", "is_pooled"),
    [("equal-sizes", "slow-80", False), ("unequal-sizes", "steady-4", True)],
)
def test_measured_means_have_the_wider_of_welchs_and_students_interval(case, name, is_pooled):
    row = pinned(f"compare/{case}", "others[0].metrics[election_ms.mean].")
    test = stats.ttest_ind(*times(name, "old-80"), equal_var=is_pooled)
    assert row["ci95"] == close(list(test.confidence_interval()))
    assert row["p"] == close(test.pvalue)


def paired_runs():
    return [raftfast.run("paper", 400, strategy=x).samples for x in ("uniform", "slots")]


def test_paired_means_have_students_interval_and_fiellers_ratio():
    row = pinned("compare/paired", "comparisons[slots election_ms.mean].")
    old, new = (samples["election_ms"] for samples in paired_runs())
    test = stats.ttest_rel(new, old)
    assert row["ci95"] == close(list(test.confidence_interval()))
    assert row["p"] == close(test.pvalue)
    for ratio in row["ratio_ci95"]:
        assert stats.ttest_rel(new, ratio * old).pvalue == pytest.approx(0.05, rel=1e-4)


def test_paired_rates_have_mcnemars_test():
    row = pinned("compare/paired", "comparisons[slots rate.contested_first_term].")
    old, new = (samples["first_term_candidates"] > 1 for samples in paired_runs())
    discordant = [np.sum(old & ~new), np.sum(new & ~old)]
    assert [row["reference"], row["value"]] == close([old.mean(), new.mean()])
    assert row["p"] == close(stats.chisquare(discordant).pvalue)


def p_values(case, name):
    """The rows of a running cluster are left out, because they are corrected on their own."""
    rows = pinned(case, "comparisons").items()
    of_trials = {key: x for key, x in rows if not re.search("failover|_per_month", key)}
    return np.array([x for key, x in of_trials.items() if key.endswith(name)])


def test_p_values_are_corrected_by_holms_method():
    raw = np.sort(p_values("compare/several-sides", ".p"))
    expected = np.maximum.accumulate(raw * np.arange(raw.size, 0, -1)).clip(max=1)
    assert np.sort(p_values("compare/several-sides", ".p_corrected")) == close(expected)


def test_p_values_are_corrected_by_benjamini_and_hochberg():
    raw, corrected = (p_values("compare/benjamini-hochberg", x) for x in (".p", ".p_corrected"))
    is_tested = raw < 1  # A maximum has no test.
    assert corrected[is_tested] == close(stats.false_discovery_control(raw[is_tested]))


def test_absolute_limits_show_the_intervals_of_their_values():
    rows, (old,) = pinned("check/absolute-limits", "results[election_ms."), times("old-80")

    def interval(limit):
        return [rows[f"{limit}].ci95_{end}"] for end in ("low", "high")]

    assert interval("mean <=1400") == close(list(stats.ttest_1samp(old, 0).confidence_interval()))
    assert interval("p50 <=1200") == close(list(stats.quantile_test(old).confidence_interval()))
    assert interval("over_1500ms >=50%") == close(list(wilson(int(np.sum(old > 1500)), 80)))
    assert rows["p99 <=2s].value"] == close(np.quantile(old, 0.99))
    assert rows["max <=1900].value"] == old.max()


def test_a_difference_of_medians_has_about_the_interval_of_the_bootstrap():
    row = pinned("compare/equal-sizes", "others[0].metrics[election_ms.p50].")
    old, new = times("old-80", "slow-80")
    generator = np.random.default_rng(1)
    before, after = (np.median(generator.choice(x, (5000, 80)), axis=1) for x in (old, new))
    ends = np.quantile(after - before, [0.025, 0.975])
    assert row["difference"] == close(np.median(new) - np.median(old))
    assert row["ci95"] == pytest.approx(ends, abs=0.1 * np.ptp(ends))


def test_a_small_sample_has_the_exact_rank_test():
    old, new = times("old-5", "slow-6")
    test = stats.mannwhitneyu(new, 1.1 * old, alternative="greater", method="exact")
    p = pinned("check/rank-test")["charted[election_ms.p50].extra"][-1]
    assert p == pytest.approx(test.pvalue, rel=0.01)


def test_failures_have_newcombes_interval_and_fishers_test():
    row = pinned("compare/failures", "others[0].metrics[rate.censored].")
    old, new = (int(np.isinf(x).sum()) for x in times("failing-60", "more-failing-50"))
    assert row["ci95"] == close(newcombe(old, 60, new, 50))
    fisher = stats.fisher_exact([[new, 50 - new], [old, 60 - old]], alternative="greater")
    assert row["p"] == close(2 * fisher.pvalue)


def test_bursts_widen_the_interval_as_in_a_markov_chain():
    """The autocorrelation of these bursts exceeds its cap of 2/3, so the variance is fivefold."""
    row = pinned("compare/bursts-and-later-times", "others[0].metrics[rate.unplanned].")
    assert row["ci95"] == close(newcombe(3, 60, 27, 60, Z * math.sqrt(5)))


def test_an_event_that_was_never_seen_has_poissons_limit():
    row = pinned("check/events-never-seen", "results[paper leader_changes.mean <=0.03].")
    assert row["ci95_high"] == close(Z**2 / 50)
    assert 50 + row["more_trials"] == math.ceil(Z**2 / 0.03)


def test_more_trials_give_a_test_a_power_of_80_per_cent():
    row = pinned("compare/paired", "comparisons[slots rate.multi_term].")
    corrected = p_values("compare/paired", ".p_corrected")
    open_tests = pinned("compare/paired")["tests"] - np.sum(corrected < 0.05)
    needed = stats.norm.isf(0.025 / open_tests) + stats.norm.ppf(0.8)
    seen = stats.norm.isf(row["p"] / 2)
    assert 400 + row["more_trials"] == math.ceil(400 * (needed / seen) ** 2)


def test_censored_trials_have_restricted_means_and_coxs_hazard_ratio():
    rows = pinned("compare/censored-trials", "comparisons[network.loss=0.3 election_ms.")
    runs = (raftfast.run("paper", 200, loss=x, limit_ms=500) for x in (0.1, 0.3))
    old, new = (np.nan_to_num(run.samples["election_ms"], nan=500) for run in runs)
    assert rows["restricted_mean].difference"] == close(new.mean() - old.mean())
    ends_ms = np.concatenate([old[old < 500], new[new < 500]])
    old_at_risk, new_at_risk = (np.sum(x[:, None] >= ends_ms, axis=0) for x in (old, new))

    def score(ratio):
        return np.sum(new < 500) - np.sum(ratio * new_at_risk / (old_at_risk + ratio * new_at_risk))

    assert rows["hazard_ratio].value"] == close(optimize.brentq(score, 0.01, 1))


def test_the_chance_of_being_faster_counts_the_paired_wins():
    old, new = (samples["election_ms"] for samples in paired_runs())
    chance = pinned("compare/paired")["comparisons[slots election_ms.faster].value"]
    assert chance == close(np.mean(new < old) + np.mean(new == old) / 2)


def test_availability_is_the_fraction_of_time_with_a_leader():
    row = pinned("compare/availability", "comparisons[network.loss=0.2 rate.availability].")
    run = raftfast.run("paper", 200, kind="steady", duration_ms=1000, loss=0.2)
    assert row["value"] == close(1 - run.samples["unavailable_ms"].mean() / 1000)


def test_a_fit_has_the_kolmogorov_smirnov_test():
    keys = {"kind": "leader-crash", "heartbeat_ms": 1, "latency": 1}
    simulated = raftfast.run("paper", 1000, **keys).samples["election_ms"]
    test, fit = stats.ks_2samp(*times("delayed-100"), simulated), pinned("compare/fit-with-a-delay")
    assert [fit["statistic"], fit["p"]] == close([test.statistic, test.pvalue])
    # The times were drawn 40 ms later than a timeout, and the rest of the election takes 2 ms.
    assert fit["explanation.value"] == pytest.approx(38, abs=2)


def test_folders_are_represented_by_their_best_runs():
    row = pinned("check/runs", "results[BenchmarkB election_ms.mean <=+25%].")
    assert [row["reference"], row["value"]] == close([10 * ROUNDS.mean(), 13 * ROUNDS.mean()])
    assert row["status"] == "undecided"  # 13 exceeds 1.25 * 10, but not 1.25 * 11.


def test_a_step_lies_between_the_averages_of_its_versions():
    step = pinned("history/step", "trends[election_ms.mean].steps[4].")
    means = [times_ms.mean() for times_ms in SERIES_MS["step"]]
    assert [step["before"], step["after"]] == close([np.mean(means[:4]), np.mean(means[4:])])


def test_an_effect_is_the_mean_over_pairs_of_points():
    effect = pinned("top/grid", "effects[0].")
    vary = {"nodes": [3, 5, 7], "latency": [1, 30], "scale": [1, 3]}
    with raftfast.sweep("paper", vary=vary, trials=200, loss=0, jobs=1) as points:
        means, lows, highs = (points[f"mean{x}"].reshape(-1, 2) for x in ("", ".low", ".high"))
    short, long = means.T
    assert effect["difference"] == close(np.mean(long - short))
    assert effect["relative.ratio"] == close(stats.gmean(long / short))
    # Points share their random numbers, so averaging them is not assumed to reduce the error.
    half = math.hypot(*np.mean(highs - lows, axis=0)) / 2
    assert effect["ci95"] == close([effect["difference"] - half, effect["difference"] + half])


def test_an_effect_in_a_grid_with_gaps_is_a_least_squares_estimate(tmp_path):
    (tmp_path / "gaps.toml").write_text(SPECS["gaps.toml"], "utf-8")
    with raftfast.sweep(tmp_path / "gaps.toml", jobs=1) as points:
        rows = list(points.rows())[:-1]
    lines = sorted({(row["cluster.nodes"], row["network.loss"]) for row in rows})
    design = [
        [row["network.latency_ms"] == latency_ms for latency_ms in (30, 10)]
        + [(row["cluster.nodes"], row["network.loss"]) == line for line in lines]
        for row in rows
    ]
    means = [row["election_ms.mean"] for row in rows]
    coefficients = np.linalg.lstsq(np.array(design, float), means, rcond=None)[0]
    assert pinned("top/gaps")["effects[0].difference"] == close(coefficients[0])
