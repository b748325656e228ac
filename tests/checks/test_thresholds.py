"""Thresholds: what they say, what is refused, and when one is breached."""

import pytest
from hypothesis import example, given, strategies as st

from raftfast import Scenario
from raftfast.checks.thresholds import (
    BREACHED,
    DEFAULTS,
    OK,
    UNDECIDED,
    Threshold,
    ThresholdEvidence,
    effective_thresholds,
    interval_factor,
    metrics,
    more_trials,
    read,
    threshold_status,
)
from raftfast.errors import InputError

INF = float("inf")


def one(text: object, metric: str = "election_ms.p99") -> Threshold:
    (found,) = read({metric: text}, None)[metric]
    return found


FORMS = {
    "<= +5%": ("ratio", None, 0.05),
    "<=+5 %": ("ratio", None, 0.05),
    ">= -15%": ("ratio", -0.15, None),
    "<= -5%": ("ratio", None, -0.05),
    ">= +0%": ("ratio", 0.0, None),
    "+-1%": ("ratio", -0.01, 0.01),
    "+- 20": ("change", -20.0, 20.0),
    "<= +20": ("change", None, 20.0),
    ">= -1_000.5": ("change", -1000.5, None),
    "<= 800": ("value", None, 800.0),
    " >= 1e3 ": ("value", 1000.0, None),
    "<= .5": ("value", None, 0.5),
}


@pytest.mark.parametrize("text", FORMS)
def test_a_sign_makes_a_threshold_relative_and_a_percentage_makes_it_a_ratio(text: str) -> None:
    found = one(text)
    assert (found.of, found.low, found.high) == pytest.approx(FORMS[text])
    assert found.is_relative is (found.of != "value")


def test_a_rate_may_be_a_percentage() -> None:
    assert one(">= 99.9%", "rate.availability").low == pytest.approx(0.999)
    assert one("<= +1%", "rate.multi_term").of == "ratio"


def test_metrics_may_be_written_in_tables_and_have_several_thresholds() -> None:
    found = read({"election_ms": {"p99": ["<= +5%", "<= 800"]}, "messages.mean": "off"}, None)
    assert [str(x) for x in found["election_ms.p99"]] == [
        "election_ms.p99 <= +5%",
        "election_ms.p99 <= 800",
    ]
    assert found["messages.mean"] == ()


REFUSED: dict[str, tuple[object, str]] = {
    "election_ms.p99 1": (5, 'value 5: must be "<= +5%"'),
    "election_ms.p99 2": ("5%", 'value "5%": must be "<= +5%"'),
    "election_ms.p99 3": ("< +5%", "must be"),
    "election_ms.p99 4": (
        "<= 5%",
        'must have a sign to be relative to the baseline, like "<= +5%"',
    ),
    "election_ms.p99 5": ("+- +5%", "+- takes no sign"),
    "election_ms.p99 6": ("<= ++5%", "must be"),
    "election_ms.p99 7": ("<= +5% ms", "must be"),
    "election_ms.p99 8": ([], "value []: must be"),
    "election_ms.p99 9": (["<= +5%", "off"], "must be"),
    "election_ms.p99 10": ("<= nan", "must be"),
    "election_ms.p99 11": ("<= +\u0665%", "must be"),
    "election_ms.max": ("<= +5%", "this statistic has no confidence interval"),
    "messages.sd": ("+-5", "must be a value"),
    "election_ms.p100": ("<= +5%", "unknown metric; election_ms has mean,"),
    "messages.over_3s": ("<= +5%", "unknown metric"),
    "elections.p99": ("<= +5%", "unknown metric; did you mean election_ms.p99?"),
    "rate.split": ("<= +5%", "unknown metric; the rates are split_first_term,"),
    "violations.mean": ("<= 0", "any violation of safety fails the check"),
    "leader.mean": ("<= 0", "unknown metric"),
    "digest": ("+-1%", 'must be "equal" or "off"'),
    "* 1": ("<= +5%", 'must be like "+-1%" or "off"'),
    "* 2": ("+-5", 'must be like "+-1%" or "off"'),
}


@pytest.mark.parametrize("case", REFUSED)
def test_an_invalid_threshold_is_rejected_with_its_metric(case: str) -> None:
    metric, (written, says) = case.partition(" ")[0], REFUSED[case]
    with pytest.raises(InputError) as caught:
        read({metric: written}, "raftfast.toml")
    message = str(caught.value)
    assert message.startswith(f"raftfast.toml: thresholds.{metric}: ")
    assert says in message
    assert "\n" not in message


@pytest.mark.slow
@given(st.from_regex(r"(<=|>=|\+-) ?[+-]?[0-9.e_]{1,3}%?", fullmatch=True) | st.text(max_size=12))
@example("<= +5%")
@example("+-1%")
@example("off")
def test_any_text_is_a_threshold_or_rejected(text: str) -> None:
    try:
        found = one(text)
    except InputError:
        return
    except ValueError:
        assert text == "off"  # no threshold to unpack
        return
    assert found.text.strip() == text.strip()
    assert (found.low is None) + (found.high is None) == (0 if "+-" in text else 1)


def test_every_metric_accepts_an_absolute_threshold() -> None:
    for metric in {*metrics()} - {"*", "digest"}:
        assert one("<= 0.8", metric).high == 0.8, metric


def test_thresholds_of_a_scenario_replace_common_ones_by_metric() -> None:
    common = read({"election_ms.p99": "<= +5%", "messages.mean": "<= +1%"}, None)
    configured = read({"election_ms.p99": "<= +9%", "messages.mean": "off"}, None)
    assert [str(x) for x in effective_thresholds(common | configured, Scenario.of(None))] == [
        "election_ms.p99 <= +9%"
    ]


@pytest.mark.parametrize(
    ("table", "has"),
    [
        ({}, True),
        ({"election_ms.p99": "<= 800"}, True),
        ({"throughput": ">= -15%"}, True),
        ({"election_ms.p99": "<= +5%"}, False),
        ({"*": "off"}, False),
        ({"digest": "equal"}, False),
        ({"election_ms.p99": "off"}, True),
    ],
)
def test_the_default_holds_if_no_threshold_is_relative_to_the_baseline(
    table: dict[str, str], has: bool
) -> None:
    assert (DEFAULTS[0] in effective_thresholds(read(table, None), Scenario.of(None))) is has


def test_a_scenario_that_switches_off_the_common_thresholds_has_the_default() -> None:
    common = read({"election_ms.p99": "<= +5%"}, None)
    assert (
        effective_thresholds(common | read({"election_ms.p99": "off"}, None), Scenario.of(None))
        == DEFAULTS
    )


numbers = st.floats(-1e6, 1e6)


@pytest.mark.slow
@given(numbers, st.floats(0, 1e3), st.floats(0, 1e3), numbers, st.integers(1, 10_000))
def test_only_an_interval_wholly_beyond_a_limit_breaches_the_limit(
    middle: float, below: float, above: float, bound: float, comparisons: int
) -> None:
    ends = (middle - below, middle + above)
    factor = interval_factor(comparisons)
    status = threshold_status(ThresholdEvidence(middle, ends, None, bound), factor)
    assert (status == OK) is (ends[1] <= bound)
    assert (status == BREACHED) is (
        ends[1] > bound and middle + factor * (ends[0] - middle) > bound
    )
    mirrored = ThresholdEvidence(-middle, (-ends[1], -ends[0]), -bound, None)
    assert threshold_status(mirrored, factor) == status


def test_intervals_widen_with_the_number_of_comparisons() -> None:
    assert interval_factor(1) == pytest.approx(1)
    assert interval_factor(100) == pytest.approx(
        3.4808 / 1.95996, rel=1e-4
    )  # R: qnorm(1 - 0.025 / 100)
    evidence = ThresholdEvidence(10.0, (6.0, 14.0), None, 5.0)
    assert threshold_status(evidence, interval_factor(1)) == BREACHED
    assert threshold_status(evidence, interval_factor(100)) == UNDECIDED


@pytest.mark.parametrize(
    ("evidence", "status"),
    [
        pytest.param(
            ThresholdEvidence(None, (900.0, None), None, 800.0), BREACHED, id="bound-above-limit"
        ),
        pytest.param(
            ThresholdEvidence(None, (700.0, None), None, 800.0), UNDECIDED, id="bound-below-limit"
        ),
        pytest.param(
            ThresholdEvidence(750.0, (None, 790.0), None, 800.0), OK, id="upper-end-below-limit"
        ),
        pytest.param(
            ThresholdEvidence(750.0, (700.0, None), None, 800.0), UNDECIDED, id="no-upper-end"
        ),
        pytest.param(ThresholdEvidence(None, (None, None), None, 800.0), UNDECIDED, id="no-ends"),
        pytest.param(ThresholdEvidence(1.0, (0.5, 2.0), None, None), UNDECIDED, id="no-limit"),
        pytest.param(
            ThresholdEvidence(3.0, (3.0, 3.0), None, 2.9, exact=True),
            BREACHED,
            id="exact-above-limit",
        ),
        pytest.param(
            ThresholdEvidence(0.0, (0.0, 0.0), -0.0, 0.0, exact=True), OK, id="exact-zero"
        ),
    ],
)
def test_an_open_ended_interval_is_judged_by_its_known_end(
    evidence: ThresholdEvidence, status: str
) -> None:
    assert threshold_status(evidence, interval_factor(1)) == status


@pytest.mark.slow
@given(st.floats(1.03, 1.4), st.floats(0.1, 10), st.integers(10, 10**6))
def test_the_suggested_number_of_trials_settles_an_undecided_threshold(
    share: float, half: float, trials: int
) -> None:
    middle = share * half
    evidence = ThresholdEvidence(middle, (middle - half, middle + half), None, 0.0)
    factor = interval_factor(10)
    assert threshold_status(evidence, factor) == UNDECIDED
    more = more_trials(evidence, trials, factor)
    assert more is not None and more > 0
    narrow = half * (trials / (trials + more)) ** 0.5
    later = ThresholdEvidence(middle, (middle - narrow, middle + narrow), None, 0.0)
    assert threshold_status(later, factor) == BREACHED
    assert more_trials(ThresholdEvidence(0.5, (-0.5, 1.5), None, 0.0), trials, factor) is None


@given(st.integers(1, 10**6), st.floats(0.001, 0.99))
def test_the_suggested_number_of_trials_settles_a_rate_of_zero(trials: int, share: float) -> None:
    bound = share * 3.84 / trials

    def after(count: int) -> ThresholdEvidence:
        return ThresholdEvidence(0.0, (0.0, 3.84 / count), None, bound)

    factor = interval_factor(10)
    assert threshold_status(after(trials), factor) == UNDECIDED
    enough = trials + (more_trials(after(trials), trials, factor) or 0)
    assert threshold_status(after(enough + 1), factor) == OK
    assert enough - 1 <= trials or threshold_status(after(enough - 2), factor) == UNDECIDED


@pytest.mark.parametrize(("metric", "has_runs"), [("min", False), ("max", False), ("max", True)])
def test_of_the_extremes_only_the_minimum_of_runs_has_relative_limits(metric, has_runs):
    assert read({"min": "<= +5%"}, None, has_runs=True)
    with pytest.raises(InputError, match=metric):
        read({metric: "<= +5%"}, None, has_runs=has_runs)
