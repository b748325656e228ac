"""Laws that hold for every stop rule, and for simulated and measured elections alike."""

from typing import get_args, get_type_hints

import numpy as np
import pytest

import raftfast
from raftfast.checks import runner
from raftfast.runs.batch import Batch
from raftfast.runs.engine_config import engine_config
from raftfast.scenarios.schema import Stop
from raftfast.statistics.columns import COLUMNS, Columns
from tests.support.examples import seeds

pytestmark = pytest.mark.filterwarnings("ignore::raftfast.Notice")

RULES = get_args(get_type_hints(Stop)["on"])
STABLE_MS = 300
PERCENTILES = ("p10", "p50", "p75", "p90", "p99")
STATISTICS = ("mean", *PERCENTILES, "max", "over_180ms", "over_260ms")
BIN = 1e-3
each_seed = pytest.mark.parametrize("seed", seeds(len(RULES)))


@pytest.fixture
def rng(seed, tmp_path, monkeypatch, untimed_checks):
    monkeypatch.chdir(tmp_path)
    return np.random.default_rng(seed)


def pick(rng, *choices):
    return choices[rng.integers(len(choices))]


def draw_keys(rng, seed):
    """Return the keys of a scenario, without its time limit."""
    ticks = {"tick_ms": 50, "tick_phase": "aligned", "latency": 5}
    two_humps = {"election_ms": [150, 170], "latency": 5}
    keys = pick(rng, {}, {"loss": 0.3}, {"kind": "leader-crash"}, ticks, two_humps)
    rule = RULES[seed % len(RULES)]
    keys |= {"stable_ms": STABLE_MS} if rule == "stable" else {}
    return {**keys, "stop.on": rule, "seed": seed + 1, "trials": pick(rng, 6, 15, 40, 300)}


def limited(keys, limit_ms):
    name = "duration_ms" if keys["stop.on"] == "duration" else "limit_ms"
    return {**keys, name: int(limit_ms) + keys.get("stable_ms", 0)}


def draw_times(rng, shape, size):
    uniform, chance = rng.uniform(150, 300, size), rng.random(size)
    return {
        "uniform": uniform,
        "ticks": 100.0 * np.ceil(uniform / 100),
        "two humps": 150 + uniform / 10 + 1000 * (chance < 0.5),
        "rare hump": uniform + 2000 * (chance < 0.05),
        "failures": np.where(chance < 0.1, np.inf, uniform),
    }[shape]


def draw_shape(rng):
    return pick(rng, "uniform", "ticks", "two humps", "rare hump", "failures")


def draw_delays_ms(rng, times_ms):
    """Delay one election, some or all. They are the slowest, the fastest or any."""
    size, ascending = times_ms.size, times_ms.argsort()
    order = pick(rng, ascending[::-1], ascending, rng.permutation(size))
    delays_ms = np.zeros(size)
    chosen = order[: pick(rng, 1, 1, 2, size // 4, size * 3 // 5, size)]
    delays_ms[chosen] = pick(rng, 1, 30, 3000, 50_000, np.inf, np.inf)
    return delays_ms


def draw_thresholds(rng):
    """Return a few upper limits, of which many are close to the truth."""
    thresholds = {}
    for statistic in {pick(rng, "mean", "p50"): 0, **dict.fromkeys(rng.choice(STATISTICS, 2))}:
        absolute = f"<= {rng.integers(150, 330)}"
        if statistic.startswith("over"):
            absolute = f"<= {rng.integers(0, 60)}%"
        relative = pick(rng, "<= +0", "<= +0%", "<= +10%")
        is_absolute = statistic == "max" or rng.random() < 0.5
        thresholds[f"election_ms.{statistic}"] = absolute if is_absolute else relative
    return dict([*thresholds.items()][-pick(rng, 1, 3, 3) :])


def delayed(result, delays_ms):
    """Return a run in which the elections came later, and were censored if they came too late."""
    stop, block = result.scenario.stop, result.samples.cut(0, result.trials)
    rows = dict(zip(COLUMNS, block, strict=True))
    limit_ns = round(stop.horizon_ms * 1e6)
    delays_ns = np.minimum(delays_ms * 1e6, limit_ns).astype(np.int64)
    last = f"{stop.on}_ms" if f"{stop.on}_ms" in rows else "election_ms"
    ends_ns = rows[last] + delays_ns + (stop.on == "stable") * STABLE_MS * 10**6
    rows["censored"] |= ends_ns >= limit_ns
    for name in {"election_ms", last}:
        rows[name][:] = np.where(rows["censored"], -1, rows[name] + delays_ns)
    for name in ("unavailable_ms", "longest_outage_ms"):
        rows[name][:] = np.minimum(rows[name] + delays_ns, limit_ns)
    columns = Columns()
    columns.add(0, block)
    batch = Batch(columns, 1.0, 0, 1)
    return raftfast.Result(result.scenario, engine_config(result.scenario), batch, result.backend)


def assert_no_breach_is_masked(before, after):
    breached = [
        {(x.metric, x.threshold.text) for x in verdict.breaches if "(for" not in x.threshold.text}
        for verdict in (before, after)
    ]
    assert breached[0] <= breached[1]
    assert before.passed or not after.passed


def least_of(estimate):
    return getattr(estimate, "at_least", None) if estimate.value is None else estimate.value


@pytest.mark.slow
@each_seed
def test_worse_simulated_elections_lower_no_percentile_and_mask_no_breach(rng, seed, monkeypatch):
    keys = limited(draw_keys(rng, seed), pick(rng, 230, 400, 4000))
    raftfast.check("default", save="b.json", **keys)
    keys |= {"scale": pick(rng, 1, 1.1, 1.3), "thresholds": {**draw_thresholds(rng), "*": "off"}}
    slow = raftfast.run("default", **{k: x for k, x in keys.items() if k != "thresholds"})
    slower = delayed(slow, draw_delays_ms(rng, slow.samples["election_ms"]))
    for statistic in ("mean", *PERCENTILES, "max"):
        before, after = (least_of(x.estimate(f"election_ms.{statistic}")) for x in (slow, slower))
        assert None in (before, after) or after >= before * (1 - 1e-12), statistic
    verdicts = []
    for result in slow, slower:
        monkeypatch.setattr(runner, "run", lambda *_, result=result, **__: result)
        verdicts.append(raftfast.check("default", against="b.json", allow_changed=True, **keys))
    assert_no_breach_is_masked(*verdicts)


@pytest.mark.sampled
@each_seed
def test_worse_measured_elections_lower_no_percentile_and_mask_no_breach(rng):
    shape, sizes = draw_shape(rng), rng.choice([4, 8, 19, 30, 100], 2)
    raftfast.check(measured=draw_times(rng, shape, sizes[0]), save="b.json")
    slow = pick(rng, 1, 1.15, 1.3, 2) * draw_times(rng, shape, sizes[1])
    slower = slow + draw_delays_ms(rng, slow)
    for row in raftfast.compare(slow, slower, metrics=PERCENTILES).rows():
        assert row["difference"] is None or row["difference"] >= 0, row["metric"]
    for thresholds in None, {**draw_thresholds(rng), "rate.censored": "off"}:
        options = {"against": "b.json", "thresholds": thresholds}
        assert_no_breach_is_masked(*(raftfast.check(measured=x, **options) for x in (slow, slower)))


def columns_under(rule):
    """Counts and outages of a fixed duration change with that duration by definition."""
    stop_column = [f"{rule}_ms"] if f"{rule}_ms" in COLUMNS else []
    others = [] if rule == "duration" else ["unavailable_ms", "longest_outage_ms", "terms"]
    return ["election_ms", "detect_ms", *stop_column, *others]


def metrics_of(column):
    return [f"{column}.{x}" for x in STATISTICS if "_ms" in column or not x.startswith("over")]


@pytest.mark.sampled
@each_seed
def test_a_shorter_limit_makes_no_simulated_value_wrong(rng, seed):
    keys = draw_keys(rng, seed)
    short, long = (
        raftfast.run("default", **limited(keys, x)) for x in (rng.integers(140, 420), 6e4)
    )
    assert not long.censored
    for metric in (x for column in columns_under(keys["stop.on"]) for x in metrics_of(column)):
        found, right = short.estimate(metric), long.estimate(metric)
        assert found.value in (None, right.value), metric
        assert (least_of(found) or 0) <= right.value * (1 + 1e-12), metric


@each_seed
def test_a_shorter_limit_makes_no_measured_value_wrong(rng):
    """A file records no limit, so its failures miss every deadline, also a later one."""
    whole = np.minimum(draw_times(rng, draw_shape(rng), pick(rng, 8, 30, 100)), 5000)
    limit_ms = max(260, np.quantile(whole, rng.random()))
    cut = np.where(whole > limit_ms, np.inf, whole)
    thresholds = dict.fromkeys(metrics_of("election_ms"), "<= 0.5")
    verdicts = (raftfast.check(measured=x, thresholds=thresholds) for x in (cut, whole))
    found, right = ({x.metric: x for x in y.results if x.status != "unchecked"} for y in verdicts)
    for metric in thresholds:
        least = getattr(found[metric], "at_least", [None])[-1]
        if least is None:
            assert found[metric].value in (None, right[metric].value), metric
        else:
            assert least <= right[metric].value, metric


def values_by_command(sides, files, metrics, **options):
    """Yield the command, the metric, the first side's value, and the ends of its interval."""
    for row in raftfast.compare(*sides, metrics=metrics).rows():
        assert_within(row["difference"], row["ci95_low"], row["ci95_high"])
        yield "compare", row["metric"].replace("restricted_", ""), row["reference"], None, None
    for x in raftfast.check(thresholds=dict.fromkeys(metrics, "<= 0.5"), **options).results:
        if x.status != "unchecked":
            yield "check", x.metric, x.value, *x.ends
    for trend in raftfast.history(*files, metrics=metrics).trends:
        first, *others = trend.points
        if first.version == 0:
            yield "history", trend.metric, first.value, *first.ends
        if others and trend.total:
            change = others[0].value - first.value
            assert_within(change, *trend.total.ci95, slack=2 * BIN * first.value)


def assert_within(value, low, high, slack=1e-9):
    assert value is None or low is None or low - slack <= value
    assert value is None or high is None or value <= high + slack


def assert_agree(reported, metrics, allowed):
    """`allowed` returns the smallest and the largest value that a metric may have, or None."""
    for command, metric, value, low, high in reported:
        if metric in metrics:
            ends = allowed(metric)
            assert (value is None) == (ends is None), (command, metric)
            assert value is None or ends[0] <= value <= ends[1], (command, metric)
            assert_within(value, low, high)


@pytest.mark.slow
@each_seed
def test_simulated_trials_have_the_same_values_in_every_command(rng, seed):
    keys = limited(draw_keys(rng, seed), pick(rng, 171, 230, 400, 4000))
    metrics = metrics_of(pick(rng, "election_ms", *columns_under(keys["stop.on"])))
    runs = [raftfast.run("default", scale=x, **keys) for x in (1, 1.25)]
    for name, scale in ("a.json", 1), ("b.json", 1.25):
        raftfast.check("default", scale=scale, save=name, **keys)
    full = {x: x.replace(".mean", ".restricted_mean") for x in metrics}
    reported = [("run", x, *runs[0].estimate(full[x])) for x in metrics]
    reported += values_by_command(runs, ["a.json", "b.json"], metrics, checks="default", **keys)
    with raftfast.sweep("default", vary={"scale": [1, 1.25]}, jobs=1, **keys) as points:
        for metric, name in full.items():
            row = [*next(points.rows([name, *points.interval_of(name)])).values(), None, None]
            reported.append(("sweep", metric, *row[:3]))
        for row in raftfast.compare(points, by="scale", metrics=metrics).rows():
            metric = row["metric"].replace("restricted_", "")
            reported.append(("compare --by", metric, row["reference"], None, None))

    def allowed(metric):
        """Histograms may move a time, and thus a deadline, by the width of a bin."""
        value, (start, _, deadline) = (
            runs[0].estimate(full[metric]).value,
            metric.partition("over_"),
        )
        if value is None or not deadline:
            return None if value is None else (value * (1 - BIN), value * (1 + BIN))
        marks_ms = (int(deadline[:-2]) * x for x in (1 + BIN, 1 - BIN))
        return [least_of(runs[0].estimate(f"{start}over_{x:.3f}")) for x in marks_ms]

    assert_agree(reported, metrics, allowed)


@pytest.mark.sampled
@each_seed
def test_measured_times_have_the_same_values_in_every_command(rng):
    """A mean counts a failure as the longest time of all sides, so the first side has that time."""
    shape, metrics = draw_shape(rng), metrics_of("election_ms")
    first, second = (draw_times(rng, shape, size) for size in rng.choice([8, 30, 100], 2))
    first[0] = longest_ms = 2500
    for name, times_ms in ("a.txt", first), ("b.txt", second):
        np.savetxt(name, times_ms)

    def allowed(metric):
        statistic = metric.partition(".")[2]
        if statistic.startswith("over"):
            value = np.mean(first > int(statistic[5:-2]))
        elif statistic == "mean":
            value = np.minimum(first, longest_ms).mean()
        else:
            share = 1 if statistic == "max" else int(statistic[1:]) / 100
            value = np.quantile(np.minimum(first, 1e30), share)
        return None if value > longest_ms else (value - 1e-9, value + 1e-9)

    files = "a.txt", "b.txt"
    assert_agree(values_by_command(files, files, metrics, measured="a.txt"), metrics, allowed)


RATES = ("rate.split_first_term", "rate.contested_first_term", "rate.multi_term", "rate.won_by_0")
OPEN_RULES = [rule for rule in RULES if rule != "duration"]


def draw_contested_keys(rng, seed):
    """Return keys with which many trials need several terms."""
    keys = pick(rng, {}, {"loss": 0.2}, {"kind": "leader-crash"}, {"persist_ms": 20})
    rule = OPEN_RULES[seed % len(OPEN_RULES)]
    keys |= {"stable_ms": STABLE_MS} if rule == "stable" else {}
    return {**keys, "latency": pick(rng, 20, "30..90ms"), "stop.on": rule, "seed": seed + 1}


@pytest.mark.slow
@each_seed
def test_the_bounds_of_a_rate_contain_the_rate_without_a_limit(rng, seed):
    keys = draw_contested_keys(rng, seed)
    limits_ms = [int(rng.integers(140, 900)) + keys.get("stable_ms", 0), 60_000]
    short, long = (raftfast.run("default", 400, limit_ms=ms, **keys) for ms in limits_ms)
    with raftfast.sweep("default", vary={"limit_ms": limits_ms}, trials=400, **keys) as points:
        for metric in RATES:
            found, right = short.estimate(metric), long.estimate(metric)
            assert found.low <= right.low <= right.high <= found.high, metric
            assert found.value is not None or found.at_least <= right.value, metric
            row = next(points.rows([metric, *points.interval_of(metric)]))
            assert tuple(row.values()) == pytest.approx(found), metric
            # The truth meets neither condition, so the bounds must not prove one.
            for condition in f"{metric}<{right.value}", f"{metric}>{right.value}":
                assert not points.ranked(metric, where=condition), condition


@pytest.mark.sampled
@each_seed
def test_censored_trials_show_no_difference_in_a_rate_that_is_not_there(rng, seed):
    keys = draw_contested_keys(rng, seed)
    limit_ms = int(rng.integers(200, 500)) + keys.get("stable_ms", 0)

    def rows(limit_ms):
        scaled = ({"scale": scale, "limit_ms": limit_ms} for scale in (1, 1.5))
        sides = [raftfast.run("default", 400, **keys, **scale_keys) for scale_keys in scaled]
        return {row["metric"]: row for row in raftfast.compare(*sides, metrics=RATES).rows()}

    right = rows(60_000)
    for metric, row in rows(limit_ms).items():
        assert row["ci95_low"] <= right[metric]["difference"] <= row["ci95_high"], metric


def test_a_few_censored_trials_hide_no_rate():
    whole = raftfast.run("paper", 10_000, latency=30)
    cut = raftfast.run("paper", 10_000, latency=30, limit_ms=np.sort(whole.election_ms)[-6])
    assert cut.censored == 6
    for metric in RATES:
        assert cut.estimate(metric).value == pytest.approx(whole.estimate(metric).value, abs=6e-4)


@pytest.mark.slow
@pytest.mark.parametrize("metric", RATES)
def test_a_limit_on_a_rate_does_not_hold_without_any_leader(tmp_path, untimed_checks, metric):
    keys = {"trials": 200, "limit_ms": 1500}
    raftfast.check("paper", save=tmp_path / "b.json", **keys)
    options = {"against": tmp_path / "b.json", "allow_changed": True, "latency": 2000}
    for limit in "<= +0.02", "<= 50%":
        verdict = raftfast.check("paper", thresholds={metric: limit}, **options, **keys)
        assert [x.status for x in verdict.results if x.metric == metric] == ["undecided"]


def test_endless_split_votes_breach_a_limit_on_split_votes(untimed_checks):
    keys = {"election_ms": [150, 150], "latency": 5, "trials": 50, "limit_ms": 5000}
    verdict = raftfast.check("default", thresholds={"split_votes": "<= 50%"}, **keys)
    assert [x.metric for x in verdict.breaches] == ["rate.split_first_term", "rate.censored"]


@pytest.mark.sampled
@pytest.mark.parametrize("rule", RULES)
def test_a_point_that_never_elects_a_leader_comes_last(rule):
    keys = {"stop.on": rule, "latency": 30, "trials": 200}
    keys |= {"stable_ms": STABLE_MS} if rule == "stable" else {}
    keys = limited(keys, 700)
    with raftfast.sweep("default", vary={"scale": [20, 1, 2]}, jobs=1, **keys) as points:
        counts = ["terms", "messages", "campaigns", "split_terms", "leader_changes", "lost"]
        for metric in (*counts, *RATES, "mean", "p50", "p99", "over_500ms", "terms.max"):
            assert points.ranked(metric)[-1] == 0, metric
        assert points.ranked("rate.won_by_0", largest=True)[-1] == 0
        assert points.ranked("scale", largest=True)[-1] == 0
        assert points.ranked("rate.censored", largest=True)[0] == 0


@pytest.mark.parametrize("leader", [None, "west", "north"])
def test_renumbering_the_servers_changes_no_loss_of_a_site(tmp_path, leader):
    table = tmp_path / "regions.csv"
    table.write_text(",east,west,north\neast,1,60,80\nwest,60,1,130\nnorth,80,130,1\n", "utf-8")
    outages = []
    for numbering in "east east west west north", "north west east west east":
        places = numbering.split()
        keys = {"matrix_rtt_ms": str(table), "places": places}
        keys |= {"leader": places.index(leader)} if leader else {}
        scenario = raftfast.Scenario.of("etcd", "site-loss", **keys)
        (loss,) = scenario.scenario.event
        lost = [server for server, place in enumerate(places) if place == (leader or "east")]
        assert list(loss.who) == lost
        assert scenario.cluster.leader in lost
        outages.append(raftfast.run(scenario, 1000).estimate("unavailable_ms.mean"))
    assert outages[0].value == pytest.approx(outages[1].value, rel=0.05)
