"""Reports agree with their own tables and data, for seeded results that are awkward to describe."""

import math
import random
import re
import shlex

import pytest

import raftfast
from raftfast.output.formats import table
from raftfast.output.pages.notebook import report
from raftfast.output.reports.document import Medium, Strong, Table
from raftfast.tuning.places import texts
from tests.support.command import raftfast as command
from tests.support.examples import examples

pytestmark = pytest.mark.filterwarnings("ignore::raftfast.Notice")

NUMBER = re.compile(r"(?<![\w.])\d+(?:\.\d+)?")
# These figures come from other trials than those of the tables.
DERIVED = re.compile(r"The lead over .*? %\.|It has [\d,]+ leader changes? in .*")
ADDED_RATES = re.compile(r"(However, a|A) running cluster has [\d.,]+ needless.*?\.(?= |$)")
LEADER_PROBLEM = re.compile(
    r"(?:no leader for|does not last in) about \d+ %(?: of the time at [^.]*)?"
)
NO_RESULT = re.compile(
    r"(?:\./|etcd-)\S+|9[59] % (?:interval|finish)|\d+ of \d+|\d+ (?:trials?|s)\b"
)
"""Matches the names, the levels and the sizes in a summary."""
TIMES = (
    lambda draw: draw.choice([100, 200]),
    lambda draw: draw.gauss(draw.choice([200, 5000]), 10),
    lambda draw: draw.choice([draw.uniform(1, 900), math.inf, 300]),
    lambda draw: 10 ** draw.uniform(0, 5),
    lambda draw: draw.uniform(1, 2),
    lambda _: math.inf,
    lambda _: 0,
)
KEYS = (
    {},
    {"loss": 1},
    {"loss": 0.5},
    {"election": [150, 150], "latency": 1},
    {"pre_vote": "on"},
    {"election": [150, 155]},
    {"election": [1500, 3000]},
    {"nodes": 3},
)


@pytest.fixture(autouse=True)
def _terminal(monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")


def names(draw):
    size = draw.choice([2, 2, 3, 12])
    return [f"./builds/of/the/server-3.2.{i}/release/bin/raft-server" for i in range(size)]


def checked_text(result):
    """Assert what holds for every report, and return its text."""
    verbose = report(result)
    verbose.is_verbose = True
    sections = verbose.document(Medium.terminal(80)).as_text(has_details=True)
    items = [item for section in sections for item in section]
    tables = [item for item in items if isinstance(item, Table)]
    cells = " ".join(cell for one in tables for row in one.rows for cell in row)
    shown = [*map(float, NUMBER.findall(cells))]
    text = table.text(report(result))
    for summary in (item for item in items if isinstance(item, Strong)):
        for figure in NUMBER.findall(
            NO_RESULT.sub("", LEADER_PROBLEM.sub("", ADDED_RATES.sub("", DERIVED.sub("", summary))))
        ):
            rounding = 0.56 * 10 ** -len(figure.partition(".")[2])
            assert any(abs(x - float(figure)) <= rounding for x in shown), (figure, text)
    for one in tables:
        headings = [heading for heading in one.header if heading]
        assert len({*headings}) == len(headings), text
    assert not re.search(r"_\w*…|…\w*_|\b(nan|inf|None)\b", text), text
    assert max(map(len, text.splitlines())) <= 80, text
    assert_possible(text := " ".join(text.split()))
    return text


def assert_possible(text):
    falls = re.findall(r"([\d.]+) % (?:faster|less|fewer)|-([\d.]+)(?: to \S+)? %", text)
    rises = re.findall(r"([\d.]+) points", text)
    assert all(float("".join(figure)) <= 100 for figure in (*falls, *rises)), text


@pytest.mark.sampled
@pytest.mark.parametrize("seed", range(examples(25)))
def test_reports_of_awkward_measured_times_are_consistent(seed):
    draw = random.Random(seed)
    kinds = {name: draw.choice(TIMES) for name in names(draw)}
    sides = {x: [kind(draw) for _ in range(draw.choice([3, 30]))] for x, kind in kinds.items()}
    compared = raftfast.compare(*sides.values(), names=[*sides])
    text = checked_text(compared)
    for pair in compared.pairs:
        verdicts = {row.metric: row.verdict for row in pair.rows}
        claim = rf"(?:(average|p[\d.]+), )?{re.escape(pair.name)} is [\d.]+ % (\w+)"
        for where, way in re.findall(claim, text):
            statistic = {"": "p50", "average": "mean"}.get(where, where)
            expected = {"faster": "lower", "slower": "higher"}[way]
            assert verdicts[f"election_ms.{statistic}"] == expected, text
    assert len({float(f"{float(x):.2g}") for x in re.findall(r"mean ([\d.]+) ", text)}) <= 1, text


@pytest.mark.parametrize("seed", range(examples(10)))
def test_reports_of_awkward_checks_are_consistent(seed, tmp_path):
    draw, baseline = random.Random(seed), tmp_path / "b.json"
    old, new = ([kind(draw) for _ in range(5)] for kind in draw.sample(TIMES[:5], 2))
    raftfast.check(measured=old, save=baseline)
    verdict = raftfast.check(measured=new, against=baseline)
    assert_possible(text := " ".join(table.text(report(verdict)).split()))
    assert ("All thresholds hold" in text) == all(x.status == "ok" for x in verdict.results)


@pytest.mark.sampled
@pytest.mark.parametrize("seed", range(examples(12)))
def test_reports_of_awkward_simulations_are_consistent(seed):
    draw = random.Random(seed)
    common = draw.choice([{"limit_ms": 2000}, {"kind": "steady", "duration": 2000}])
    sides = {x: raftfast.Scenario.of("paper", **common, **draw.choice(KEYS)) for x in names(draw)}
    asked = draw.choice([(), (), ["max"], ["campaigns", "needless_campaigns"]])
    compared = raftfast.compare(
        *sides.values(), names=[*sides], trials=draw.choice([3, 60]), metrics=asked, jobs=1
    )
    text, results = checked_text(compared), {x.name: x.result for x in compared.sides}
    digests = {result.digest for result in results.values()}
    assert ("identical" in text or "no trials differ" in text) == (len(digests) < len(sides)), text
    assert not re.search(r"more needless campaigns(?! or pre-votes)", text), text
    for name in re.findall(r"(?<!or) (\S+) has the shortest election time \(mean", text):
        assert not any(x["mean"] < results[name]["mean"] for x in results.values()), text
    for result in [*results.values()][:2]:
        text = checked_text(result)
        assert "No new leader" not in text or not result.samples["leader_changes"].any()
        assert "Not one" not in text or result.censored == result.trials


@pytest.mark.parametrize("size", [3, 30])
def test_no_shift_ends_elections_before_the_crash(tmp_path, size):
    # The times have the shape of the simulated times, but begin at 1 ms.
    simulated_ms = raftfast.run("etcd", size).samples["election_ms"]
    times_ms = simulated_ms - simulated_ms.min() + 1
    (path := tmp_path / "times.csv").write_text(
        "\n".join(map(str, ["election_ms", *times_ms])), "utf-8"
    )
    compared = raftfast.compare("etcd", measured=path, trials=400, jobs=1)
    shift, (_, result, _) = compared.fits[0].explanation, compared.fits[0].fits[0]
    assert shift is None or (size > 3 and result["min"] + shift.value >= 0)
    assert "p99" not in str(compared)


@pytest.mark.sampled
@pytest.mark.parametrize(
    "line",
    [
        "run etcd",
        "compare paper etcd ratis",
        "compare etcd --strategy uniform,slots,escape",
        "sweep etcd -L election-timeout=500,1000,2000 -L latency=1,10,50 -n 500 -j1 -o s.db",
        "check etcd -n 500 --threshold 'p99<=9s'",
    ],
)
def test_a_usual_report_fits_on_a_screen(tmp_path, line):
    done = command(*shlex.split(line), cwd=tmp_path)
    lines = done.stdout.splitlines()
    assert (done.returncode, len(lines) <= 35, max(map(len, lines)) <= 80) == (0, True, True)


@pytest.mark.slow
def test_curves_of_different_orders_of_magnitude_get_a_logarithmic_axis():
    for other, scale in ({"loss": 1}, "log"), ({"nodes": 3}, "linear"):
        sides = {"a": raftfast.Scenario.of("paper"), "b": raftfast.Scenario.of("paper", **other)}
        assert (
            report(raftfast.compare(*sides.values(), names=[*sides], trials=20))
            .figure()
            .axes[0]
            .get_xscale()
            == scale
        )


def test_a_summary_does_not_hide_the_opposite_result():
    usual = [1000.0 + place for place in range(400)]
    with_tail = [9000 if place % 10 == 0 else 0.8 * ms for place, ms in enumerate(usual)]
    text = checked_text(raftfast.compare(usual, with_tail, names=["a", "b"]))
    assert re.search(r"% faster .* On average, b is \d+ % slower", text)
    vary = {"election": ["1000..1100", "1000..1600"], "latency": [1, 60]}
    with raftfast.sweep("paper", vary=vary, n=100, executor="threads") as points:
        assert "direction" in str(raftfast.compare(points, by="election"))


def test_a_cluster_without_a_leader_never_looks_good():
    sides = [raftfast.Scenario.of("etcd", loss=loss) for loss in (0, 0.99, 1)]
    assert "all trials reached" in checked_text(raftfast.compare(*sides[1:], trials=10))
    assert "leader changes" not in str(raftfast.compare(sides[0], "paper", sides[2], n=60))
    with raftfast.sweep("etcd", loss=[0, 1, 0.1], n=10, executor="threads") as points:
        assert points.top(worst=True)[0]["point"] == 1


@pytest.mark.parametrize(
    ("limit", "status"),
    [
        ("mean<=800", "breached"),
        ("p99<=1s", "breached"),
        ("p50<=1h", "breached"),
        ("p1<=1s", "ok"),
    ],
)
def test_elections_without_a_leader_meet_no_limit(limit, status):
    verdict = raftfast.check(measured=[*range(691, 711), *[math.inf] * 180], thresholds=limit)
    assert [x.status for x in verdict.results if x.status != "unchecked"] == [status]


@pytest.mark.parametrize("every", [5, 11])
def test_a_faster_median_does_not_hide_a_slower_tail(every):
    usual = [1000.0 + place % 50 for place in range(300)]
    humps = [2200 if place % every == 0 else 0.7 * ms for place, ms in enumerate(usual)]
    assert re.search(
        r"faster .* At p95, b is \d+ % slower",
        checked_text(raftfast.compare(usual, humps, names=["a", "b"])),
    )


@pytest.mark.sampled
@pytest.mark.parametrize("seed", range(1, 9))
def test_few_trials_show_neither_sameness_nor_a_winner(seed):
    # With 5 % loss, the true mean is 1.3 % longer.
    sides = [raftfast.Scenario.of("etcd", loss=loss, seed=seed) for loss in (0, 0.05)]
    (row,) = raftfast.compare(*sides, trials=12, metrics="mean").pairs[0].rows
    assert row.verdict != "same" or row.ci95 == (0, 0)
    text = checked_text(raftfast.compare("etcd", "consul", "tikv", trials=3, seed=seed))
    if re.search(r"election_ms.mean \S+ \S+ \S+ to \S+ (undecided|needs more)", text):
        assert not re.search(r"(?<!or) etcd-3.5 has the shortest", text)


@pytest.mark.slow
def test_an_open_interval_makes_no_point_as_good_as_the_best():
    with raftfast.sweep("etcd", latency=[1, 400], n=100, executor="threads") as points:
        assert "~" not in str(points) and "too few trials for a confidence" in str(points)


@pytest.mark.slow
def test_a_few_identical_trials_do_not_end_the_search_for_a_difference():
    sides, keys = ("paper", "uniform", "quick-retry"), {"nodes": 3, "trials": 10}
    assert " same" not in str(raftfast.compare("redpanda", "braft", n=8)).replace("the same", "")
    assert "rare difference" in checked_text(raftfast.compare(*sides, **keys))
    compared = raftfast.compare(*sides, until="decided", max_trials=5000, metrics="mean", **keys)
    assert compared.pairs[0].rows[0].verdict == "lower"


def test_trials_that_reach_their_limit_breach_a_threshold_at_that_limit():
    limits = "p99<=60s", "rate.censored off"
    (breach,) = raftfast.check("etcd", nodes=2, n=20, thresholds=limits).breaches
    assert "reached their limit" in breach.words


def test_a_tie_at_the_median_proves_no_limit(tmp_path):
    old, new = ([1000] * size + [2000] * (200 - size) for size in (160, 110))
    raftfast.check(measured=old, save=(baseline := tmp_path / "b.json"))
    for times, status in (new, "undecided"), (old, "ok"):
        verdict = raftfast.check(measured=times, against=baseline, thresholds="p50<=+5%")
        assert [x.status for x in verdict.results if x.metric.endswith("p50")] == [status]


@pytest.mark.parametrize("trials", [100, 400])
def test_availability_has_the_verdict_of_the_downtime(trials):
    sides = [{"preset": "etcd", "election-timeout": ms} for ms in (1000, 1300)]
    compared = raftfast.compare(
        *sides, under="site-loss", n=trials, metrics=["mean", "availability"]
    )
    assert [row.verdict for row in compared.pairs[0].rows] == ["higher", "lower"]


def test_the_predicted_trials_settle_a_rate_of_zero():
    def result(trials):
        limit = "split_first_term<=1%"
        return raftfast.check("paper", strategy="slots", n=trials, thresholds=limit).results[0]

    assert result(20 + result(20).more_trials).status == "ok"


@pytest.mark.slow
def test_one_event_in_the_baseline_is_not_treated_as_an_exact_rate(tmp_path):
    raftfast.check("etcd", n=500, save=(baseline := tmp_path / "b.json"))
    changed = {"n": 500, "latency": "80..120", "against": baseline, "allow_changed": True}
    # The rate rises from 1 to 35 in 500, but truly by 1300 %.
    assert raftfast.check("etcd", thresholds="split_first_term<=+2000%", **changed)
    assert not raftfast.check("etcd", thresholds="split_first_term<=+50%", **changed)


def test_a_point_that_never_elects_comes_after_a_point_that_sometimes_does():
    with raftfast.sweep("paper", nodes=[2, 5], limit_ms=170, n=50, executor="threads") as points:
        assert [row["cluster.nodes"] for row in points.top("mean")] == [5, 2]


def test_a_missing_interval_is_given_its_true_cause():
    usual = [*range(1000, 1200)]
    assert "too few" not in str(raftfast.compare(usual, [*usual[:150], *[math.inf] * 50]))
    assert "needs more trials" in str(raftfast.compare("etcd", "consul", n=50, metrics="p99"))


def test_failing_to_elect_is_not_shown_as_fewer_leader_changes():
    sides = [raftfast.Scenario.of("paper", limit_ms=300, loss=loss) for loss in (0, 0.5)]
    text = str(raftfast.compare(*sides, n=200))
    assert "censored" in text and "leader_changes" not in text


def test_a_group_without_any_leader_does_not_dilute_an_average():
    with raftfast.sweep("nomad", nodes=[2, 3], loss=[0, 0.5], n=60, executor="threads") as points:
        compared = raftfast.compare(points, by="loss", metrics="mean")
        assert "With nodes=2, all trials" in checked_text(raftfast.compare(points, by="nodes"))
    assert report(compared).json()["averages"][0]["ratio"] == compared.pairs[1].rows[0].ratio
    assert "In 1 other group, all trials" in checked_text(compared)


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
def test_the_bound_of_a_search_is_not_called_an_optimum():
    line = "tune etcd --stalls 1/month --stall-ms 100..3000 --goal availability --latency-ms 40"
    said = " ".join(command(*line.split(), "--crashes", "1/day").stdout.split())
    assert "The search tried no timeout below 800 ms" in said


@pytest.mark.slow
@pytest.mark.parametrize("asked", [{}, {"metrics": ["all"]}])
def test_a_side_without_clients_does_not_win_on_lost_leases(asked):
    with raftfast.sweep(vary={"preset": ["etcd", "pd"]}, n=50, executor="threads") as points:
        by_preset = raftfast.compare(points, by="preset", **asked)
    both = by_preset, raftfast.compare("etcd", "pd", n=50, **asked)
    assert not any("lease" in row["metric"] for compared in both for row in compared.rows())
    sides = [{"preset": "etcd", "election-timeout": ms} for ms in (1000, 1100, 20_000)]
    rows = raftfast.compare(*sides, n=50, **{"clients.lease": "kubernetes"}, **asked).rows()
    assert [row["value"] for row in rows if row["metric"] == "lost_leases.mean"] == [0, 1]


def test_the_interval_of_a_difference_is_not_shown_beside_a_value(tmp_path):
    old = [*range(100, 140), *[math.inf] * 60]
    raftfast.check(measured=old, save=(baseline := tmp_path / "b.json"))
    verdict = raftfast.check(measured=range(150, 251), against=baseline)
    assert [x.values for x in verdict.results if x.metric.endswith("p50")] == [
        "was > 250, now 200 ms"
    ]


@pytest.mark.parametrize("line", ["run etcd", "check etcd --threshold mean<=9s", "compare etcd pd"])
def test_a_few_trials_come_with_a_note(line):
    outputs = (command(*line.split(), f"-n{trials}").stdout for trials in (3, 30))
    assert ["can miss rare outcomes" in text for text in outputs] == [True, False]


def test_a_comparison_has_the_note_of_each_preset():
    text = checked_text(raftfast.compare("etcd", "mongodb", "redis-cluster", n=100))
    assert "redis-cluster: Real failovers" in text and "mongodb: If clients" in text
    assert "changes" not in text


def test_failures_do_not_hide_a_slowdown_that_is_certain():
    old, new = [354, 367, 419, 431, 438], [831, 844, 933, 1144, math.inf, math.inf]
    text = checked_text(raftfast.compare(old, new, names=["a", "b"]))
    assert "mean is 2.5 times as long, if each" in text


@pytest.mark.slow
def test_the_marks_of_a_thin_tail_do_not_depend_on_the_order_of_the_sides():
    others = ["braft", "nuraft", "pysyncobj", "openraft"]
    for first in ["jraft", "ratis"], ["ratis", "jraft"]:
        text = checked_text(raftfast.compare(*first, *others, n=700))
        assert re.search(r"jraft [\d.]+ [^*~]+ ratis|jraft [\d.]+ [^*~]+ braft", text)
        assert re.search(r"ratis \*[\d.]+ [^*~]+ \*[\d.]+ [^*~]*(jraft|braft)", text)


def test_an_undecided_verdict_beside_a_clear_interval_is_explained():
    old, note = [*range(100, 200)], "corrected for multiple comparisons"
    for shift, is_borderline in (9, True), (0.5, False):
        new = [ms + shift for ms in old]
        assert (note in str(raftfast.compare(old, new, *[old[1:]] * 4))) == is_borderline
        limits = ["mean<=152", "p50<=1s", "p10<=1s", "p90<=1s"]
        verdict = raftfast.check(measured=new, thresholds=limits)
        assert (note in table.text(report(verdict))) == is_borderline


def test_a_summary_is_about_availability_even_if_no_side_has_an_outage():
    text = checked_text(raftfast.compare("etcd", "logcabin", "nuraft", under="bridge", n=20))
    assert "no clear winner for availability" in text and "logcabin 100.00 " in text


@pytest.mark.slow
def test_a_side_without_a_leader_makes_no_slow_tail_look_good():
    line = "compare logcabin --strategy all --latency-ms 100..250 -n 400"
    text = command(*line.split()).stdout
    assert re.search(r"rotating-\w+ fails over \d+ % sooner", " ".join(text.split()))
    assert re.search(r"\nphi-accrual +[\d.]+( s)? +\d", text)


@pytest.mark.slow
def test_no_downtime_is_shown_as_zero_and_not_as_unknown():
    sides = ["etcd-3.4", "etcd", "raft-rs", "nuraft", "kafka", "jraft"]
    text = checked_text(raftfast.compare(*sides, under="bridge", n=100))
    assert " - " not in text and " kafka 0.0 " in text


@pytest.mark.slow
def test_a_value_that_is_worse_elsewhere_is_not_called_the_best(tmp_path):
    sweep = "sweep ratis -L nodes=3,4,5 -L loss=0,0.2,0.6 -n 300 -j1 -o a.db"
    command(*sweep.split(), cwd=tmp_path)
    text = command("top", "a.db", "--importance", "--by", "p50", cwd=tmp_path).stdout
    assert re.search(r"nodes .* varies\n", text) and re.search(r"loss .* 0 +0.6\n", text)


def test_the_json_of_a_check_has_each_measured_metric_with_a_limit():
    rows = report(raftfast.check(measured=[100, 300], thresholds="mean<=1s")).json()
    assert [row["value"] for row in rows if row["name"].endswith("mean")] == [200]


@pytest.mark.parametrize("timeout_ms", [500, 1000])
def test_a_profile_of_openshift_is_not_passed_off_as_other_settings(timeout_ms):
    text = texts({"heartbeat-interval": 100, "election-timeout": timeout_ms})["openshift"]
    assert ("differs from the advice" in text) == (timeout_ms != 1000)


@pytest.mark.parametrize("others", [[], ["all"]])
@pytest.mark.parametrize("named", ["lost_leases", "lost_leases.mean", "leaseless_ms.p50"])
def test_a_named_metric_of_leases_is_compared_with_a_warning(named, others):
    with pytest.warns(UserWarning, match="needs clients"):
        rows = raftfast.compare("consul", "pd", n=50, metrics=[*others, named]).rows()
    assert any(row["metric"].startswith(named) for row in rows)
