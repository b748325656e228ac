"""`raftfast.compare`: which sides, which pairs, and looks at growing numbers of trials."""

import json
import re
import signal
import threading

import numpy as np
import pytest

import raftfast
from raftfast import InputError, Scenario, run
from raftfast._util.interrupts import run_interruptibly
from raftfast.api.compare import looks
from raftfast.comparisons.metric_rows import Differences
from raftfast.comparisons.pairs import PairwiseResult, judge_sides
from raftfast.comparisons.result import Compared, Side
from raftfast.comparisons.sides import Trials
from raftfast.statistics.corrections import holm
from raftfast.statistics.differences import Difference
from tests.support.command import in_subprocess
from tests.support.time_limits import PATIENCE_S
from validation.cases.known_pairs import compare as rows_of

PAPER = Scenario.from_dict({"name": "paper"})
LATER = Scenario.from_dict({"name": "later", "network": {"latency_ms": {"uniform": [1, 7]}}})
LOSSY = Scenario.from_dict({"name": "lossy", "network": {"loss": 0.2}})


def by_metric(pair):
    return {row.metric: row for row in pair.rows}


def test_scenarios_use_the_same_random_numbers_and_are_paired():
    found = raftfast.compare(PAPER, LATER, trials=1000, seed=7)
    assert (found.reference, found.trials, found.paired) == ("paper", 1000, True)
    sides = [Trials.of(run(x, trials=1000, seed=7)) for x in (PAPER, LATER)]
    assert list(found.pairs[0].rows) == rows_of(*sides)
    assert [side.seed for side in found.sides] == [7, 7]
    assert found.sides[1].digest == run(LATER, trials=1000, seed=7).digest


def test_all_sides_use_the_trials_and_seed_of_the_reference():
    reference = PAPER.replace(trials=300, seed=9)
    found = raftfast.compare(LATER, reference, reference="paper")
    assert (found.reference, found.trials) == ("paper", 300)
    assert {side.seed for side in found.sides} == {9}
    assert [side.name for side in found.sides] == ["paper", "later"]


def test_existing_results_are_compared_without_running_again():
    same, other = (run(LATER, trials=400, seed=seed) for seed in (1, 2))
    base = run(PAPER, trials=300, seed=1)
    assert raftfast.compare(base, same).paired
    assert raftfast.compare(base, same).trials == 300
    assert not raftfast.compare(base, other).paired
    assert raftfast.compare(base, other).pairs[0].trials == 300


def test_sides_without_names_of_their_own_are_numbered():
    found = raftfast.compare(PAPER, PAPER.replace(**{"network.loss": 0.1}), trials=50)
    assert [side.name for side in found.sides] == ["side 1", "side 2"]


def test_p_is_corrected_over_all_comparisons_together():
    found = raftfast.compare(PAPER, LATER, LOSSY, trials=500, metrics=["election_ms.mean", "rate"])
    rows = [row for pair in found.pairs for row in pair.rows]
    tested = [row for row in rows if row.p < 1]
    assert len(rows) == 10
    assert len(tested) >= 4
    # A p of 1 may be that of a test, or of trials in which nothing differs: no order changes.
    families = [holm([*(row.p for row in tested), *[1.0] * more]) for more in range(7)]
    assert [row.p_corrected for row in tested] in [x[: len(tested)] for x in families]


def test_a_comparison_is_strict_json_with_the_documented_keys():
    found = raftfast.compare(PAPER, LOSSY, trials=200).to_dict()
    assert json.loads(json.dumps(found, allow_nan=False)) == found
    assert {"reference", "trials", "paired", "comparisons"} <= set(found)
    wanted = {
        "name",
        "metric",
        "reference",
        "value",
        "difference",
        "ci95",
        "ratio",
        "p",
        "p_corrected",
        "verdict",
    }
    assert all(wanted <= set(row) for row in found["comparisons"])
    assert {row["verdict"] for row in found["comparisons"]} <= {
        "same",
        "lower",
        "higher",
        "undecided",
    }


def test_metrics_are_chosen_by_name_column_or_group():
    found = raftfast.compare(PAPER, LOSSY, trials=200, metrics=["messages", "election_ms.p50"])
    assert list(by_metric(found.pairs[0])) == ["election_ms.p50", "messages.mean"]
    cut = {"stop": {"limit_ms": 170}}
    sides = [Scenario.from_dict({**cut, "network": {"loss": loss}}) for loss in (0.0, 0.1)]
    found = raftfast.compare(*sides, trials=200, metrics=["election_ms.mean"])
    assert list(by_metric(found.pairs[0])) == ["election_ms.restricted_mean"]


def test_headline_metrics_leave_out_what_never_happens():
    found = raftfast.compare(PAPER, LATER, trials=400)
    shown = [row.metric for row in found.shown_rows(found.pairs[0])]
    assert shown[:2] == ["election_ms.mean", "election_ms.p99"]
    assert "election_ms.p99.9" in {row.metric for row in found.pairs[0].rows} - {*shown}
    assert "messages.mean" in shown
    assert "rate.censored" not in shown
    assert "leader_changes.mean" not in shown
    steady = {"scenario": {"kind": "steady"}, "stop": {"on": "duration", "duration_ms": 900}}
    sides = [Scenario.from_dict({**steady, "network": {"loss": loss}}) for loss in (0.2, 0.4)]
    found = raftfast.compare(*sides, trials=200)
    shown = [row.metric for row in found.shown_rows(found.pairs[0])]
    assert {"unavailable_ms.mean", "rate.availability", "leader_changes.mean"} <= set(shown)
    assert "election_ms.mean" not in shown


# Until it is decided.


@pytest.mark.parametrize(
    ("trials", "most", "expected"),
    [
        (10, 10, [10]),
        (10, 15, [10, 15]),
        (10, 20, [10, 20]),
        (10, 85, [10, 20, 40, 80, 85]),
        (10_000, 1_000_000, [10_000 * 2**k for k in range(7)] + [1_000_000]),
    ],
)
def test_the_trial_count_doubles_with_each_look_up_to_the_maximum(trials, most, expected):
    assert looks(trials, most) == expected


def test_trials_are_added_until_every_verdict_stands():
    nearly = LATER.replace(**{"network.latency_ms": {"uniform": [1, 5], "plus": 0.3}})
    options = {"metrics": ["election_ms.mean", "election_ms.p99"], "band": 0.0}
    before = raftfast.compare(PAPER, nearly, trials=200, **options)
    assert "undecided" in {row.verdict for row in before.pairs[0].rows}
    counted = []
    found = raftfast.compare(
        PAPER,
        nearly,
        trials=200,
        until="decided",
        max_trials=102_400,
        progress=lambda *done: counted.append(done),
        **options,
    )
    assert 1 < found.look <= found.looks == 10
    assert found.trials == 200 * 2 ** (found.look - 1)
    assert "undecided" not in {row.verdict for row in found.pairs[0].rows}
    # The same trials as in a single run of that size: none is run twice or left out.
    whole = run(nearly, trials=found.trials, seed=1)
    assert found.sides[1].digest == whole.digest
    assert counted[-1] == (2 * found.trials, 2 * found.trials)
    assert all(done <= total for done, total in counted)


def test_undecidable_metrics_do_not_prolong_a_comparison():
    found = raftfast.compare(PAPER, LATER, trials=100, until="decided", metrics=["rate.censored"])
    assert (found.look, found.pairs[0].rows[0].verdict) == (1, "undecided")


def test_an_undecided_comparison_stops_at_the_maximum_trial_count():
    found = raftfast.compare(
        PAPER,
        LOSSY,
        trials=60,
        seed=3,
        until="decided",
        max_trials=100,
        band=0.0,
        metrics=["election_ms.p99.9"],
    )
    assert (found.look, found.looks, found.trials) == (2, 2, 100)
    assert not found.is_settled


@pytest.mark.slow
def test_repeated_looks_share_the_significance_level():
    """L looks: p_corrected is L times as large, and p < .05 / L exactly if the interval
    excludes zero."""
    options = {"metrics": ["election_ms", "rate"], "correction": "none", "trials": 500}
    once = raftfast.compare(PAPER, LATER, **options)
    first = raftfast.compare(PAPER, LATER, **options, until="decided", max_trials=500)
    assert (first.looks, first.pairs) == (1, once.pairs)
    results = run(PAPER, trials=500, seed=1), run(LATER, trials=500, seed=1)
    many = raftfast.compare(*results, **options, until="decided", max_trials=500 * 2**6)
    assert many.looks == 7
    alpha = 0.05 / 7
    for row in many.pairs[0].rows:
        low, high = row.ci95
        if low is None or high is None or 0 < row.p < 1e-12:
            continue
        assert (low > 0 or high < 0) == (row.p < alpha), row
        assert row.p_corrected == pytest.approx(min(1.0, 7 * row.p))


@pytest.mark.slow
def test_looking_many_times_raises_no_more_false_alarms_than_looking_once():
    """A scenario is compared with itself, with another seed, at up to five numbers of trials. At
    most 33 of 400 may differ: 5 % and 3 standard errors. Looks at 5 % each exceed that."""
    repetitions, start, most = 400, 50, 800
    scenario = Scenario.from_dict({})
    pool = [run(scenario, trials=repetitions * most, seed=s).samples["election_ms"] for s in (1, 2)]
    samples = [x.reshape(repetitions, most) for x in pool]
    sizes = looks(start, most)
    assert len(sizes) == 5
    alarms, naive, missed = 0, 0, 0
    for pair in zip(*samples, strict=True):
        corrected = false = uncovered = False
        for size in sizes:
            row = mean_row(*(x[:size] for x in pair), looks=len(sizes))
            corrected |= row.p_corrected < 0.05
            uncovered |= not row.ci95[0] <= 0 <= row.ci95[1]
            false |= row.p < 0.05
        alarms += corrected
        naive += false
        missed += uncovered
    assert alarms == missed <= 33 < naive


def mean_row(first, second, looks):
    """The row of a mean, as `compare` computes it at one of several looks."""
    from raftfast.comparisons.metric_rows import judge
    from raftfast.statistics.differences import ALPHA
    from raftfast.statistics.means import mean_difference

    found = mean_difference(first, second, paired=False, alpha=ALPHA / looks)
    ((row,),) = judge(
        [Differences(first.size, False, (("election_ms.mean", found),))],
        correction="none",
        looks=looks,
    )
    return row


# What is refused.


@pytest.mark.parametrize(
    ("sides", "options", "says"),
    [
        ([PAPER], {}, r"^compare: needs at least two sides, not 1"),
        ([PAPER, PAPER], {"names": ["a", "a"]}, r"^compare: a is given twice"),
        ([PAPER, LATER], {"names": ["a"]}, r"^names: needs 2 names, one for each side, not 1"),
        ([PAPER, LATER], {"reference": "papr"}, r"^reference: papr: .*did you mean paper\?"),
        ([PAPER, LATER], {"band": -0.1}, r"^band: -0.1: must be"),
        ([PAPER, LATER], {"band": float("nan")}, r"^band: must be a number, not nan"),
        ([PAPER, LATER], {"correction": "bonferroni"}, r"^correction: .*one of holm, bh, none"),
        ([PAPER, LATER], {"until": "bored"}, r"^until: bored: must be decided"),
        ([PAPER, LATER], {"metrics": ["electon.p99"]}, r"^metrics: .*did you mean election_ms"),
        (
            [PAPER, LATER],
            {"metrics": ["rate.availability"], "trials": 9},
            r"^metrics: .*not available with",
        ),
        (
            [PAPER, LATER],
            {"until": "decided", "max_trials": 5},
            r"^max_trials: 5: must be at least",
        ),
        ([PAPER, LATER], {"by": "network.loss"}, r"^by: pass exactly one sweep"),
        (
            [PAPER, LATER.replace(**{"stop.on": "followed"})],
            {},
            r"^stop.on: leader in paper but followed in later; .*setting stop.on=leader",
        ),
    ],
)
def test_incomparable_sides_are_rejected(sides, options, says):
    with pytest.raises(InputError, match=says):
        raftfast.compare(*sides, **options)


def test_stop_rules_with_different_durations_count_as_different():
    lasting = {"scenario": {"kind": "steady"}, "stop": {"on": "duration", "duration_ms": 500}}
    sides = [Scenario.from_dict(lasting), Scenario.from_dict(lasting)]
    sides[1] = sides[1].replace(**{"stop.duration_ms": 700})
    with pytest.raises(InputError, match=r"^stop.duration_ms: 500 in side 1 but 700 in side 2"):
        raftfast.compare(*sides)
    # Different limits can be compared: the smaller one applies.
    longer = PAPER.replace(**{"stop.limit_ms": 90_000})
    assert raftfast.compare(PAPER, longer, trials=20).pairs


def test_results_and_errors_of_another_thread_are_returned():
    assert run_interruptibly(lambda: np.arange(3).sum()) == 3
    with pytest.raises(ZeroDivisionError):
        run_interruptibly(lambda: 1 // 0)


@pytest.mark.slow
@in_subprocess
def test_an_interrupt_does_not_wait_for_another_thread():
    stopped = threading.Event()

    def work():
        signal.raise_signal(signal.SIGINT)
        stopped.wait(PATIENCE_S)

    with pytest.raises(KeyboardInterrupt):
        run_interruptibly(work, stopped.set)
    assert stopped.is_set()


# What a result says.


@pytest.mark.parametrize(
    ("metric", "difference", "is_settled"),
    [
        ("messages.mean", Difference(100, 103, 3, (-1, 7), 0.2), False),
        ("messages.mean", Difference(100, 100.5, 0.5, (-7, 7), 1.0), False),
        ("messages.mean", Difference(100, 103, 3, (-7, 7), 1.0), True),
        ("election_ms.p99", Difference(100, 103, 3, (-7, None), 1.0), False),
        ("election_ms.max", Difference(100, 103, 3, (None, None), 1.0), True),
    ],
)
def test_a_comparison_is_settled_unless_more_trials_may_help(metric, difference, is_settled):
    pairs = judge_sides([("b", {}, Differences(50, True, ((metric, difference),)))], 0.01, "holm")
    assert Compared("a", (), pairs, 0.01, "holm", 1, asked=(metric,)).is_settled == is_settled


def test_the_json_describes_every_side_and_the_least_powerful_pairing():
    sides = Side("a", 90, 5, 1, 2, "x"), Side("b", 70, 6, 4, 3, "y", point=0)
    pairs = PairwiseResult("b", {}, 70, True, ()), PairwiseResult("c", {}, 60, False, ())
    found = Compared("a", sides, pairs, 0.02, "bh", 9, look=2, looks=3)
    assert found.violations == 5
    assert found.to_dict() == found.to_dict() | {
        "trials": 60,
        "paired": False,
        "band": 0.02,
        "correction": "bh",
        "tests": 9,
        "looks": {"done": 2, "planned": 3},
    }
    assert found.to_dict()["sides"][1] == {
        "point": 0,
        "name": "b",
        "trials": 70,
        "seed": 6,
        "censored": 4,
        "violations": 3,
        "digest": "y",
    }


def test_the_longest_stable_period_is_suggested_for_all_sides():
    sides = [{"stop": {"on": "stable", "stable_ms": ms}} for ms in (500, 300, 900)]
    with pytest.raises(InputError, match=r"500 in side 1 but 300 in side 2.*stop.stable_ms=900"):
        raftfast.compare(*sides)


def test_a_run_beside_measured_times_keeps_its_censored_trials_and_the_options():
    result = run(PAPER.replace(**{"stop.limit_ms": 180}), trials=30)
    options = {"reference": "run", "band": 0.3, "metrics": "election_ms.over_170"}
    found = raftfast.compare([160, 175], result, names=["real", "run"], **options)
    assert (found.reference, found.band) == ("run", 0.3)
    assert found.sides[0].censored == result.censored > 0
    assert by_metric(found.pairs[0])["election_ms.over_170"].value == 0.5


@pytest.mark.parametrize(
    ("timeouts", "verdict"), [([1000, 10_000], "higher"), ([10_000, 1000], "lower")]
)
def test_a_tenfold_p99_is_decided_with_few_trials(timeouts, verdict):
    sides = [raftfast.Scenario.of("etcd", election_timeout=timeout) for timeout in timeouts]
    (pair,) = raftfast.compare(*sides, n=500).pairs
    (row,) = (row for row in pair.rows if row.metric == "election_ms.p99")
    assert (row.verdict, row.needs_more_trials) == (verdict, False)


def test_an_undecided_row_shows_no_interval_that_excludes_zero():
    sides = [raftfast.Scenario.of("etcd", election_timeout=timeout) for timeout in (1000, 1300)]
    result = raftfast.compare(*sides, n=500)
    (row,) = (row for row in result.pairs[0].rows if row.metric == "election_ms.p99")
    assert row.ci95[0] > 0
    assert (row.verdict, row.needs_more_trials) == ("undecided", True)
    assert row.shown_ci95[0] is row.shown_ratio_ci95[0] is None
    assert re.search(r"p99 .* at most [\d.]+ +needs more trials", str(result))
