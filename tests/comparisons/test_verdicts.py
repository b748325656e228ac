"""Verdicts, how many more trials would settle a difference, and the words for it."""

from dataclasses import replace

import numpy as np
import pytest

from raftfast.comparisons.verdicts import (
    detectable,
    level,
    more_trials,
    round_up_trials,
    verdict,
    verdict_phrase,
)
from raftfast.statistics.corrections import benjamini_hochberg, holm
from raftfast.statistics.differences import UNKNOWN, Difference
from raftfast.statistics.means import mean_difference


def found(reference=100.0, value=90.0, ci95=(-12.0, -8.0), p=0.001, **others):
    known = reference is not None and value is not None
    apart = value - reference if known else None
    ratio = value / reference if known and reference else None
    return Difference(reference, value, apart, ci95, p, ratio, **others)


@pytest.mark.parametrize(
    ("difference", "p_corrected", "band", "expected"),
    [
        (found(ci95=(-0.9, -0.1)), 0.001, 0.01, "same"),  # in the band comes first
        (found(ci95=(-1.0, 1.0)), 0.9, 0.01, "same"),
        (found(ci95=(-1.1, 0.5)), 0.9, 0.01, "undecided"),
        (found(ci95=(-1.1, -0.5)), 0.049, 0.01, "lower"),
        (found(ci95=(-1.1, -0.5)), 0.05, 0.01, "undecided"),
        (found(ci95=(0.5, 1.1)), 0.049, 0.01, "higher"),
        (found(ci95=(0.5, 0.9)), 0.049, 0.0, "higher"),
        (found(0.0, 0.0, (0.0, 0.0), 1.0), 1.0, 0.0, "same"),
        (found(0.0, 0.0, (-0.1, 0.1), 1.0), 1.0, 0.5, "undecided"),
        (found(-100.0, -100.0, (-0.5, 0.5), 1.0), 1.0, 0.01, "same"),
        (found(None, 90.0, (None, -3.0)), 0.001, 0.01, "lower"),
        (found(90.0, None, (3.0, None)), 0.001, 0.01, "higher"),
        (found(90.0, 91.0, UNKNOWN, 1.0), 1.0, 0.01, "undecided"),
    ],
)
def test_the_verdict_follows_from_the_interval_p_value_and_band(
    difference, p_corrected, band, expected
):
    assert verdict(difference, p_corrected, band) == expected


@pytest.mark.parametrize(("correction", "correct"), [("holm", holm), ("bh", benjamini_hochberg)])
def test_a_p_value_below_the_computed_level_is_significant_after_correction(correction, correct):
    ps = [0.0001, 0.002, 0.3, 0.4, 0.7]
    mark = level(correct(ps), correction)
    for index in (2, 3, 4):
        for p, significant in ((0.99 * mark, True), (1.01 * mark, False)):
            changed = [p if i == index else other for i, other in enumerate(ps)]
            assert (correct(changed)[index] < 0.05) == significant


def test_without_correction_the_level_is_five_per_cent():
    assert level([0.2, 0.001, 0.6], "none") == 0.05
    assert level([0.01], "holm") == 0.05


def sample(rng, size, mean):
    return rng.normal(100, 5, size), rng.normal(100 + mean, 5, size)


@pytest.mark.parametrize(("mean", "band", "level"), [(2.0, 0.0, 0.002), (0.5, 0.02, 0.05)])
def test_the_suggested_trials_give_80_per_cent_power(mean, band, level):
    """A first look whose estimate is right, then fresh trials, as many as it asked for."""
    rng = np.random.default_rng(1)
    start = 60
    first = [(x - x.mean()) / x.std(ddof=1) * 5 + 100 for x in sample(rng, start, 0)]
    seen = mean_difference(first[0], first[1] + mean, paired=False)
    more = more_trials(seen, start, band, level)
    settled = 0
    for _ in range(400):
        again = mean_difference(*sample(rng, start + more, mean), paired=False)
        settled += verdict(again, again.p * 0.05 / level, band) != "undecided"
    assert 0.72 <= settled / 400 <= 0.97


def test_a_stricter_level_needs_more_trials():
    seen = found(value=99.0, ci95=(-1.9, -0.1), p=0.03)
    assert more_trials(seen, 1000, 0.0, 0.05 / 200) > 1.5 * more_trials(seen, 1000, 0.0, 0.01)


def test_an_estimate_that_may_be_noise_gives_no_trial_count():
    assert more_trials(found(value=99.0, ci95=(-2.5, 0.5), p=0.19), 1000, 0.001, 0.05) is None


@pytest.mark.parametrize(
    "seen",
    [
        pytest.param(found(100.0, 100.0, (-5.0, 5.0), 1.0), id="equal-values"),
        pytest.param(found(0.0, 0.0, (-0.1, 0.1), 1.0), id="both-zero"),
        pytest.param(found(90.0, 91.0, UNKNOWN, 1.0), id="unknown-interval"),
    ],
)
def test_equality_cannot_be_decided_without_a_band(seen):
    assert more_trials(seen, 1000, 0.0, 0.05) is None


def test_more_trials_may_settle_a_difference_with_one_unknown_value():
    assert more_trials(found(None, 90.0, (None, -0.3), 0.03), 1000, 0.01, 0.01) > 0


@pytest.mark.parametrize(
    ("metric", "difference", "said", "more", "expected"),
    [
        ("election_ms.mean", found(value=92.7), "lower", None, "7.3 % faster"),
        ("election_ms.p99", found(value=250.0), "higher", None, "2.5 times as long"),
        ("detect_ms.p50", found(value=100.25), "higher", None, "0.25 % slower"),
        ("messages.mean", found(value=88.0), "lower", None, "12 % fewer"),
        ("unavailable_ms.mean", found(value=88.0), "lower", None, "12 % less"),
        ("election_ms.p99", found(value=0.35), "lower", None, "99.7 % faster"),
        ("rate.multi_term", found(0.5, 0.0001), "lower", None, "over 99.9 % less often"),
        ("rate.multi_term", found(0.5, 0.0), "lower", None, "100 % less often"),
        ("rate.multi_term", found(0.02, 0.03), "higher", None, "50 % more often"),
        ("rate.multi_term", found(0.02, 0.06), "higher", None, "3 times as often"),
        ("messages.mean", found(value=730.0), "higher", None, "7.3 times as many"),
        ("unavailable_ms.mean", found(value=730.0), "higher", None, "7.3 times as much"),
        ("rate.multi_term", found(0.0, 0.03), "higher", None, "3 points more often"),
        ("rate.availability", found(0.99, 0.995), "higher", None, "0.5 points higher"),
        ("lost.mean", found(0.0, 0.034), "higher", None, "0.034 more"),
        ("election_ms.p50", found(0.0, 3.41), "higher", None, "3.4 ms slower"),
        (
            "election_ms.p99",
            found(None, 90.0, (None, -12.5)),
            "lower",
            None,
            "at least 12 ms faster",
        ),
        ("election_ms.faster", found(0.5, 0.531), "higher", None, "faster in 53.1 % of cases"),
        (
            "election_ms.faster",
            found(0.5, 0.00004),
            "lower",
            None,
            "slower in over 99.9 % of cases",
        ),
        ("election_ms.faster", found(0.5, 0.0), "lower", None, "slower in 100 % of cases"),
        (
            "election_ms.hazard_ratio",
            found(1.0, 1.08),
            "higher",
            None,
            "ends at a rate 8 % higher",
        ),
        (
            "election_ms.hazard_ratio",
            found(1.0, 2.5),
            "higher",
            None,
            "ends at 2.5 times the rate",
        ),
        ("messages.mean", found(), "same", None, "no difference beyond 1 %"),
        ("messages.mean", found(ci95=(0.0, 0.0)), "same", None, "no difference"),
        (
            "messages.mean",
            found(),
            "undecided",
            39_612,
            "undecided: about 40,000 more trials would settle it",
        ),
        (
            "messages.mean",
            found(),
            "undecided",
            7,
            "undecided: about 7 more trials would settle it",
        ),
        (
            "rate.censored",
            found(0.0, 0.0, (-0.00019, 0.00019), 1.0),
            "undecided",
            None,
            "undecided: none on either side, at most 0.019 % apart",
        ),
        (
            "election_ms.p99.9",
            found(ci95=UNKNOWN),
            "undecided",
            None,
            "undecided: too few trials for this quantile",
        ),
        ("messages.mean", found(ci95=UNKNOWN), "undecided", None, "undecided: too few trials"),
        (
            "election_ms.hazard_ratio",
            found(None, None, UNKNOWN, 1.0, testable=False),
            "undecided",
            None,
            "undecided: no trial ends before the limit",
        ),
    ],
)
def test_each_verdict_is_described_in_words(metric, difference, said, more, expected):
    assert verdict_phrase(metric, difference, said, 0.01, more) == expected


@pytest.mark.parametrize(
    ("metric", "difference", "said", "expected"),
    [
        ("election_ms.faster", found(0.5, 0.3), "lower", "slower in 70 % of cases"),
        ("election_ms.hazard_ratio", found(1.0, 0.8), "lower", "a rate 20 % lower"),
        ("followed_ms.p50", found(value=200.0), "higher", "2 times as long"),
        ("election_ms.over_1s", found(0.0, 0.25), "higher", "25 points more often"),
        ("rate.availability", found(0.99, 0.97), "lower", "2 points lower"),
        ("election_ms.max", found(ci95=UNKNOWN), "undecided", "a maximum has no interval"),
    ],
)
def test_the_wording_of_a_verdict_depends_on_the_kind_of_metric(metric, difference, said, expected):
    assert verdict_phrase(metric, difference, said, 0.01, None).endswith(expected)


def test_the_suggested_trials_suffice_for_the_easier_of_difference_and_equality():
    def needed(seen, z):
        return pytest.approx(1000 * ((z + 0.8416) / seen) ** 2 - 1000, rel=2e-3)

    # The lower end is 0.9 away, with 0.6 of room in the band: 1.5 times too far.
    seen = found(value=99.6, ci95=(-1.3, 0.1), p=0.3)
    assert more_trials(seen, 1000, 0.01, 0.01) == needed(1.96 / 1.5, 1.96)
    assert more_trials(seen, 1000, 0.01, 0.01, alpha=0.01) == needed(2.576 / 1.5, 2.576)
    assert more_trials(replace(seen, p=0.0278), 1000, 0.01, 0.01) == needed(2.2, 2.576)
    assert more_trials(seen, 1000, 0.0079, 0.01) is None
    # Two standard errors must fit into the band, and the estimate into half of the band.
    for middle, half, is_sure in (0, 0.97, True), (0, 0.99, False), (0.51, 0.6, False):
        seen = found(value=100 + middle, ci95=(middle - half, middle + half), p=1)
        assert (more_trials(seen, 1000, 0.01, 0.01) is not None) == is_sure
    assert [round_up_trials(x) for x in (99, 101, 1200, 1201)] == [99, 110, 1200, 1300]


def test_a_detectable_rise_is_measured_by_the_lower_end():
    assert detectable(10, 8, 1.5) == pytest.approx(2 * (1.5 + 0.8416 / 1.96), rel=1e-4)
    assert detectable(10, 10, 1.0) == 0
