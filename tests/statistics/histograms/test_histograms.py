"""Histograms of points: their sums, merging, bytes, and what they say, against the samples."""

import base64
import json
import math
import zlib
from contextlib import suppress
from fractions import Fraction

import msgspec
import numpy as np
import pytest
from hypothesis import assume, given, settings, strategies as st

import raftfast
from raftfast import Scenario
from raftfast.comparisons.sides import HistogramColumns
from raftfast.core.constants import EXACT_END
from raftfast.runs.engine_config import engine_config
from raftfast.runs.worker import Worker
from raftfast.statistics import intervals
from raftfast.statistics.columns import COLUMNS, TIMES
from raftfast.statistics.histograms.batch_summary import BatchSummary
from raftfast.statistics.histograms.histograms import Histograms, merge, new_builder, to_block
from raftfast.statistics.histograms.rows import METRICS, STATISTICS, STORED_PERCENTILES
from raftfast.sweeps.point_rows import point_summary
from tests.support.columns import CENSORED, TOP, columns, draw, samples
from tests.support.examples import examples
from tests.support.plain_summary import TimeLimit, plain_summary

SHARE = 1 / 2048
"""How far a quantile may lie from the sample's, relative to it."""

EMPTY = merge([])


def histograms(values, engine=raftfast.backend):
    builder = new_builder(engine)
    count = values.shape[1]
    sums = np.empty(count, dtype=np.uint64)
    builder.add(np.ascontiguousarray(values).reshape(-1).data, count, 0, count, sums.data)
    return Histograms.from_builder(builder)


# Parts and the whole.


@pytest.mark.slow
@settings(max_examples=examples(10))
@given(columns(most=200), st.lists(st.integers(0, 3), min_size=200, max_size=200))
def test_merging_any_partition_reproduces_the_whole_exactly(both, values, whose):
    whole = histograms(values, both[0])
    owner = np.array(whose[: values.shape[1]])
    a, b, c, d = (
        histograms(part, both[i % 2]) if part.size else EMPTY
        for i, part in enumerate(values[:, owner == i] for i in range(4))
    )
    assert merge([a, b, c, d]) == whole
    expected = whole.to_bytes()
    for merged in (
        merge([a, b, c, d]),
        merge([merge([d, b]), merge([c, a])]),
        merge([merge([merge([c, d]), a]), b]),
        merge([whole, EMPTY]),
    ):
        assert merged.to_bytes() == expected


def test_more_trials_than_can_be_summed_up_are_rejected():
    one = histograms(np.zeros((len(COLUMNS), 3), dtype=np.int64))
    most = one
    for _ in range(38):
        most = merge([most, most])
    assert most.trials == 3 * 2**38
    assert Histograms.from_bytes(most.to_bytes()) == most
    with pytest.raises(ValueError, match=r"more than 1,099,511,627,776 trials"):
        merge([most, most])


@pytest.mark.slow
def test_sums_are_exact_at_the_maximum_trial_count():
    values = np.full((len(COLUMNS), 2), 2047)
    values[1] = [TOP, TOP - 1]
    values[CENSORED] = 0
    found = histograms(values)
    for _ in range(39):
        found = merge([found, found])
    assert found.total("messages") == 2**40 * 2047
    assert found.total("election_ms") == 2**40 * 2047
    assert found.summary_under(TimeLimit(1.0))[0]["unavailable_ms"]["mean"] == 0.002047
    squares = 2**39 * (TOP**2 + (TOP - 1) ** 2)
    assert found.large[2] == (TOP - 1, TOP, 2**39 * (2 * TOP - 1), squares)
    assert Histograms.from_bytes(found.to_bytes()) == found


def test_histograms_are_immutable():
    found = histograms(np.zeros((len(COLUMNS), 3), dtype=np.int64))
    for part in (found, Histograms.from_bytes(found.to_bytes()), merge([found, found])):
        with pytest.raises(ValueError, match="read-only"):
            part.counts[0] = 1


# Bytes.


@settings(max_examples=examples(10))
@given(columns())
def test_histograms_round_trip_through_bytes(values):
    found = histograms(values)
    data = found.to_bytes()
    again = Histograms.from_bytes(data)
    assert again == found
    assert again.to_bytes() == data
    assert again != EMPTY


@pytest.mark.parametrize("largest", [2**51 - 1, TOP])
@pytest.mark.parametrize("large_columns", [1, 15, 16, len(COLUMNS) - 1])
def test_the_encoding_matches_the_msgpack_library(large_columns, largest):
    values = np.zeros((len(COLUMNS), 3), dtype=np.int64)
    values[np.delete(np.arange(len(COLUMNS)), CENSORED)[:large_columns]] = [5, 2048, largest]
    found = histograms(values)
    raw = zlib.decompress(found.to_bytes())
    assert len(msgspec.msgpack.decode(raw)[2]) == large_columns
    assert msgspec.msgpack.encode(msgspec.msgpack.decode(raw)) == raw
    assert Histograms.from_bytes(found.to_bytes()) == found


@pytest.mark.usefixtures("cold_start")
def test_bytes_of_earlier_versions_are_read():
    # They had fewer bins, for times below 26 days, and not the last column.
    stored = (
        "cmbPyhe7VF$4<kujAl&d7#RJM&CW7furLCdY`j1sfCWT=xB<+lEKVTT{})J%iHQ-U!2chRm;pD5^$}POK>#gcWCSV"
        "&0ahpgaalp4AbvB$5s!}D`J4<W;Nx9K9uxrvj$ePwQAOruStNB@R5Kw&nT~jr3oxS@_0-}8H$n-BHSvmq8LEi6(E&"
        "--1wlwgNl?#K0OM0SZ2"
    )
    values = raftfast.run(Scenario.from_dict({"stop": {"limit_ms": 210}}), 5, 1).samples.cut(0, 5)
    values[17:] = -1
    assert Histograms.from_bytes(base64.b85decode(stored)) == histograms(values)


def test_empty_histograms_round_trip_through_bytes():
    assert Histograms.from_bytes(EMPTY.to_bytes()) == EMPTY
    assert (EMPTY.trials, EMPTY.censored) == (0, 0)


@pytest.mark.parametrize(
    ("tables", "most"),
    [
        ({}, 1300),
        ({"network": {"loss": 0.4}, "stop": {"limit_ms": 400}}, 1500),
        ({"scenario": {"kind": "leader-crash"}, "stop": {"on": "followed"}}, 1600),
    ],
)
def test_a_hundred_trials_take_a_kilobyte(tables, most):
    values, _ = Worker(engine_config(Scenario.from_dict(tables)), "python").run(1, 0, 100)
    assert len(histograms(values).to_bytes()) < most


def test_a_flipped_bit_is_found_or_does_not_matter():
    """Not every bit of a deflated stream changes what it says."""
    found = histograms(draw(["times", "tail", *["counts"] * (len(COLUMNS) - 2)], 3, 60, 0.2, 1.0))
    data = found.to_bytes()
    for at in range(8 * len(data)):
        damaged = bytearray(data)
        damaged[at // 8] ^= 1 << at % 8
        with suppress(ValueError):
            assert Histograms.from_bytes(bytes(damaged)) == found


@pytest.mark.parametrize("cut", [0, 1, 5, 6, 40, -1])
def test_truncated_or_extended_encodings_are_rejected(cut):
    data = histograms(draw(["times"] * len(COLUMNS), 3, 60, 0.2)).to_bytes()
    for damaged in (data[:cut], data + b"\0"):
        with pytest.raises(ValueError, match="cannot be decompressed"):
            Histograms.from_bytes(damaged)


def test_damage_with_a_valid_checksum_is_rejected_or_makes_sense():
    record = histograms(draw(["times"] * len(COLUMNS), 3, 4, 0.2)).to_bytes()
    original = zlib.decompress(record)
    rng = np.random.default_rng(5)
    accepted = []
    for at in rng.integers(len(original), size=200):
        payload = bytearray(original)
        payload[at] ^= 1 << int(rng.integers(8))
        with suppress(ValueError):
            accepted.append(Histograms.from_bytes(zlib.compress(payload)))
    assert 0 < len(accepted) < 200
    for found in accepted:
        assert np.all(np.diff(found.keys) > 0) and np.all(found.counts > 0)
        all_series = [found._series(i) for i in range(2 * len(COLUMNS))]
        totals = {series.size + series.missing for series in all_series[::2]}
        assert totals == {found.trials - found.censored}
        assert Histograms.from_bytes(found.to_bytes()) == found


def test_a_sum_of_squares_that_would_overflow_in_a_merge_is_rejected():
    values = np.zeros((len(COLUMNS), 2), dtype=np.int64)
    values[0] = [5000, 6000]
    gaps, counts, large = msgspec.msgpack.decode(zlib.decompress(histograms(values).to_bytes()))
    large[0] = large[0][:-1] + b"\xff"
    with pytest.raises(ValueError, match="impossible sums"):
        Histograms.from_bytes(zlib.compress(msgspec.msgpack.encode([gaps, counts, large])))


@pytest.mark.parametrize("middle", [5000, 9000])
def test_the_extreme_sums_that_are_possible_are_read(middle):
    values = np.zeros((len(COLUMNS), 3), dtype=np.int64)
    values[0] = [5000, middle, 9000]
    assert Histograms.from_bytes(histograms(values).to_bytes()) == histograms(values)


@pytest.mark.parametrize("total", [18_999, 23_001])
def test_a_sum_that_contradicts_the_extremes_is_rejected(total):
    values = np.zeros((len(COLUMNS), 3), dtype=np.int64)
    values[0] = [5000, 7000, 9000]
    gaps, counts, large = msgspec.msgpack.decode(zlib.decompress(histograms(values).to_bytes()))
    size = len(large[0]) // 4
    sums = 5000, 9000, total, 9000 * total
    large[0] = b"".join(number.to_bytes(size, "little") for number in sums)
    with pytest.raises(ValueError, match="impossible sums"):
        Histograms.from_bytes(zlib.compress(msgspec.msgpack.encode([gaps, counts, large])))


# What they say, of trials that all ended.


def strict(value):
    """The same, through JSON that refuses nan, infinity and anything of numpy's."""
    return json.loads(json.dumps(value, allow_nan=False))


def near(value, expected, share):
    """Equal, or both there and within a share."""
    if value is None or expected is None:
        return value is expected
    return abs(value - expected) <= share * abs(expected)


def check_quantiles(found, expected, share):
    """Compare each quantile or its bound, and the ends of its interval."""
    for name in ("min", *intervals.PERCENTILES, "max"):
        assert near(*(x.get("at_least", {}).get(name, x[name]) for x in (found, expected)), share)
    for name in intervals.INTERVALS:
        ends, others = (entry["ci95"][name] or [None] * 2 for entry in (found, expected))
        assert all(near(*pair, share) for pair in zip(ends, others, strict=True)), name


@pytest.mark.slow
@settings(max_examples=examples(10))
@given(columns(shares=(0.0,)))
def test_histograms_and_samples_give_the_same_summary(values):
    limit_ms = 1e9
    metrics, rates = histograms(values).summary_under(TimeLimit(limit_ms))
    expected, expected_rates = plain_summary(samples(values), limit_ms=limit_ms)
    assert strict([metrics, rates]) == [metrics, rates]
    assert rates == expected_rates
    assert list(metrics) == list(expected)
    for name, entry in metrics.items():
        row = values[COLUMNS.index(name)]
        row = row[row >= 0]
        assert [key for key in entry if key != "p99.99"] == list(expected[name])
        assert (entry["count"], entry["min"], entry["max"]) == tuple(
            expected[name][key] for key in ("count", "min", "max")
        )
        check_quantiles(entry, expected[name], 0.0 if row.max(initial=0) < 2048 else 1.0001 * SHARE)
        if not row.size:
            assert entry["p99.99"] is None
            continue
        unit = 10**6 if name in TIMES else 1
        top = np.quantile(row, 0.9999) / unit
        assert near(entry["p99.99"], top, 1.0001 * SHARE)
        check_moments(entry, row.tolist(), unit)
        check_interval(entry, expected[name])
        scale = 1e-12 * float(row.max()) / unit
        assert entry["mean"] == pytest.approx(expected[name]["mean"], rel=1e-12)
        if row.size > 1:
            assert entry["sd"] == pytest.approx(expected[name]["sd"], rel=1e-12, abs=scale)


def check_moments(entry, row, unit):
    """Mean and deviation, against exact fractions."""
    count, total = len(row), sum(row)
    assert entry["mean"] == float(Fraction(total, count * unit))
    if count == 1:
        assert entry["sd"] is None
        return
    squares = count * sum(x * x for x in row) - total**2
    variance = Fraction(squares, count * (count - 1) * unit**2)
    assert entry["sd"] == pytest.approx(math.sqrt(variance), rel=1e-15)


def check_interval(entry, expected):
    """The interval of the mean, against an entry of the samples."""
    ends, others = (one["ci95"]["mean"] for one in (entry, expected))
    assert ends == (others and pytest.approx(others, rel=1e-9, abs=1e-9 * entry["max"]))


def test_equal_large_values_are_known_exactly():
    values = np.full((len(COLUMNS), 9), 123_456_789)
    values[CENSORED] = 0
    entry = histograms(values).summary_under(TimeLimit(1e9))[0]["election_ms"]
    assert {entry[name] for name in ("mean", "min", "max", *STORED_PERCENTILES)} == {123.456789}
    assert entry["sd"] == 0.0
    assert entry["ci95"]["mean"] == [123.456789] * 2


def test_only_equal_distributions_share_their_statistics(engine, monkeypatch):
    monkeypatch.setattr("raftfast.engine.name", lambda: engine)
    large, larger = 200_000_000, 300_000_000
    # Each case is the values of every column, the outage to assume, and whether the last trial is
    # censored. The large values of a case share a bin.
    cases = [
        ([0, 0, 0], None, 0),
        ([0, 0, 0], 300.0, 0),
        ([0, 0, 0], 400.0, 0),
        ([0, 0, 0], 400.0, 1),
        ([0, 0, -1], None, 0),
        ([1, 1, 2], None, 0),
        ([1, 2, 2], None, 0),
        ([1, 1, 3], None, 0),
        ([*range(20), 30], None, 0),
        ([*range(20), 31], None, 0),
        ([large, large + 1, large + 9], None, 0),
        ([large, large + 2, large + 9], None, 0),
        # These two have the same sum and the same sum of squares.
        ([larger, larger + 4, larger + 5], None, 0),
        ([larger + 1, larger + 2, larger + 6], None, 0),
    ]
    records, expected, stops = [], [], [TimeLimit(1e9, "duration")]
    for row, outage_ms, censored in cases:
        values = np.tile(row, (len(COLUMNS), 1))
        values[CENSORED] = 0
        values[CENSORED, -1] = censored
        records.append(histograms(values, engine))
        table, (numbers,) = BatchSummary(to_block(records[-1:]), [outage_ms], stops).statistics()
        expected.append(table[numbers])
        if not censored:
            mean = np.mean([value for value in row if value >= 0])
            means = [mean / (1e6 if name in TIMES else 1) for name in METRICS]
            assert table[numbers, 1] == pytest.approx(means, rel=1e-14)
    outages_ms = [outage_ms for _, outage_ms, _ in cases]
    order = [*range(len(cases))] * 2
    block = to_block([records[i] for i in order])
    batch = BatchSummary(block, [outages_ms[i] for i in order], stops * len(order))
    table, numbers = batch.statistics()
    np.testing.assert_array_equal(table[numbers], [expected[i] for i in order])
    assert len(table) < numbers.size / 3


def test_empty_histograms_and_empty_samples_give_the_same_summary():
    metrics, rates = EMPTY.summary_under(TimeLimit(1.0))
    none = {name: np.array([]) for name in COLUMNS}
    expected, expected_rates = plain_summary(none, limit_ms=1.0)
    for entry in metrics.values():
        assert entry.pop("p99.99") is None
    assert (metrics, rates) == (expected, expected_rates)


# Where some were censored.


def check_censored(values, stop, outage_ms=None):
    """The summary of the histograms agrees with the samples, and with the row of a sweep."""
    metrics, rates = histograms(values).summary_under(stop, outage_ms)
    assert strict([metrics, rates]) == [metrics, rates]
    expected, expected_rates = plain_summary(samples(values), stop=stop, outage_ms=outage_ms)
    assert rates == expected_rates
    batch = BatchSummary(to_block([histograms(values)] * 2), [outage_ms] * 2, [stop] * 2)
    table, (_, numbers) = batch.statistics()
    for (name, entry), row in zip(metrics.items(), table[numbers], strict=True):
        assert [key for key in entry if key != "p99.99"] == list(expected[name])
        for key in ("count", "mean", "restricted_mean"):
            assert near(entry.get(key), expected[name].get(key), 1e-12), (name, key)
        check_quantiles(entry, expected[name], 1.0001 * SHARE)
        ends = (end for pair in entry["ci95"].values() for end in pair or (None, None))
        cells = np.array([*map(entry.get, STATISTICS), *ends], dtype=float)
        np.testing.assert_allclose(row, cells, rtol=1e-12, err_msg=name)


@pytest.mark.slow
@settings(max_examples=examples(20))
@given(
    columns(shares=(0.05, 0.3, 1.0)),
    st.sampled_from(["leader", "followed", "stable", "duration"]),
    st.sampled_from([None, 300.0]),
)
def test_censored_histograms_and_samples_give_the_same_summary(values, rule, outage_ms):
    assume(values[CENSORED].any())
    check_censored(values, TimeLimit(values.max() / 1e6 + 601, rule, 600), outage_ms)


def test_censored_values_around_the_last_exact_bin_stay_where_they_are():
    near_the_end = np.repeat([EXACT_END - 3, EXACT_END - 2, EXACT_END - 1, 2 * EXACT_END], 3)
    values = np.tile(near_the_end, (len(COLUMNS), 1))
    values[CENSORED] = np.arange(12) == 11
    values[COLUMNS.index("election_ms"), 11] = -1
    check_censored(values, TimeLimit(601, "leader", 600))


@pytest.mark.sampled
@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize("trials", [300, 3000, 30_000])
@pytest.mark.usefixtures("cold_start")
def test_quantiles_of_times_are_within_a_bin_of_the_samples_however_many_are_cut(seed, trials):
    scenario = Scenario.from_dict({"network": {"loss": 0.6}, "stop": {"limit_ms": 300}})
    values, _ = Worker(engine_config(scenario), raftfast.backend).run(seed, 0, trials)
    metrics, _ = histograms(values).summary_under(TimeLimit(300.0))
    expected, _ = plain_summary(samples(values), limit_ms=300.0)
    assert 0.3 < values[CENSORED].mean() < 0.9
    for name in TIMES:
        check_quantiles(metrics[name], expected[name], 1.0001 * SHARE)


# Of an engine.

SCENARIOS = {
    "cold start": {},
    "crash": {"scenario": {"kind": "leader-crash"}, "stop": {"on": "followed"}},
    "cut off": {"network": {"loss": 0.4}, "stop": {"limit_ms": 400}},
    "most cut off": {"network": {"loss": 0.6}, "stop": {"limit_ms": 300}},
    "never": {"cluster": {"down": [0, 1, 2]}, "stop": {"limit_ms": 500}},
    "large": {"cluster": {"nodes": 101}, "network": {"loss": 0.1}},
    "some seconds": {
        "scenario": {
            "kind": "steady",
            "event": [{"do": "crash", "who": "leader", "every_ms": 900.0, "for_ms": 500.0}],
        },
        "stop": {"on": "duration", "duration_ms": 5000},
    },
}


@pytest.mark.sampled
@pytest.mark.parametrize("name", SCENARIOS)
def test_a_run_and_its_histograms_give_the_same_summary(name):
    scenario = Scenario.from_dict(SCENARIOS[name])
    trials = 40 if scenario.cluster.nodes > 9 else 1500
    result = raftfast.run(scenario, trials, seed=3)
    values, _ = Worker(engine_config(scenario), raftfast.backend).run(3, 0, trials)
    check_censored(values, scenario.stop)
    found = histograms(values, raftfast.backend)
    assert (found.trials, found.censored) == (trials, result.censored)
    assert found.total("violations") == result.violations
    assert found.total("messages") == result.samples["messages"].sum()
    rates = point_summary(found, scenario)[1]
    for key, rate in result.summary()["rates"].items():
        assert rates[key]["value"] == rate["value"]
        assert rates[key]["ci95"] == pytest.approx(rate["ci95"], rel=1e-9)


# As samples.


@settings(max_examples=examples(10))
@given(columns(most=200))
def test_samples_from_histograms_are_ordered_by_censoring(values):
    found = HistogramColumns(histograms(values))
    assert [*found] == [*COLUMNS]
    cut = values[CENSORED] != 0
    ended = int((~cut).sum())
    assert (found["censored"] == np.sort(cut)).all()
    for name, column in samples(values).items():
        for part, exact in (
            (found[name][:ended], column[~cut]),
            (found[name][ended:], column[cut]),
        ):
            np.testing.assert_allclose(np.sort(part), np.sort(exact), rtol=SHARE)
