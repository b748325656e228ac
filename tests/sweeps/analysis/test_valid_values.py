"""The values that advice may name. etcd permits timeouts from five heartbeats to 50 s."""

import math

import pytest

from raftfast.sweeps.analysis.valid_values import FurtherValues
from tests.support.invented_sweeps import HEARTBEAT, TIMEOUT, no_safeguards, spec_of


def further(key=TIMEOUT, value=1000, preset="etcd", **base):
    spec = spec_of({key: [value]}, preset, base)
    return FurtherValues(spec, [0], spec.keys[0], no_safeguards(spec))


@pytest.mark.parametrize(
    ("key", "value", "is_permitted", "is_deployable"),
    [
        (TIMEOUT, -1, False, False),
        (TIMEOUT, 400, False, False),
        (TIMEOUT, 500, True, True),
        (TIMEOUT, 550, True, False),
        (HEARTBEAT, 125, True, True),
        (HEARTBEAT, 150, True, False),
    ],
)
def test_a_permitted_value_is_deployable_if_nothing_is_rounded(
    key, value, is_permitted, is_deployable
):
    values = further(key, 500)
    assert values.is_permitted(value) == is_permitted
    assert values.is_deployable(value) == is_deployable


@pytest.mark.parametrize(
    ("low", "high", "expected"),
    [
        (8.5, 12, [9, 9.5, 10, 11]),
        (18, 24, [19, 20, 22]),
        (46, 60, [48, 50, 55]),
        (0.8, 1, [0.85, 0.9, 0.95]),
        (0, 0, []),
    ],
)
def test_round_numbers_lie_strictly_between_the_ends(low, high, expected):
    assert list(further("heartbeat", 10, "paper").round_values(low, high)) == expected


def test_round_numbers_begin_above_a_hundredth_of_the_upper_end():
    assert next(further("heartbeat", 10, "paper").round_values(0, 100)) == 1.1


@pytest.mark.parametrize(
    ("preset", "low", "high", "expected"),
    [
        ("paper", [150, 300], [150, 360], [[150, 320], [150, 340]]),
        ("paper", [150, 300], [180, 400], [[160, 333], [170, 367]]),
        ("etcd", [1000, 2000], [1300, 3000], [[1100, 2300], [1200, 2700]]),
    ],
)
def test_the_end_of_a_range_moves_in_proportion(preset, low, high, expected):
    assert list(further("election", low, preset).round_values(low, high)) == expected


@pytest.mark.parametrize(
    ("start", "end", "last"),
    [
        (1000, 200, 500),
        (500, 200, 500),
        (1000, 600, 700),
        (1000, 1300, 1200),
        (1000, 60_000, 50_000),
    ],
)
def test_the_last_permitted_value_lies_before_the_end(start, end, last):
    assert further().last_permitted(start, end) == last


@pytest.mark.parametrize(("start", "end", "last"), [(10, 14, 13), (14, 10, 11), (10, 11, 10)])
def test_without_ticks_the_last_permitted_value_is_round(start, end, last):
    assert further("heartbeat", 10, "paper").last_permitted(start, end) == last


@pytest.mark.parametrize(
    ("value", "end", "example"),
    [
        (1000, "largest", 2000),
        (100, "largest", 800),
        (200, "largest", 800),
        (30_000, "largest", 45_000),
        (40_000, "largest", 48_000),
        (45_000, "largest", 49_500),
        (50_000, "largest", None),
        (1000, "smallest", 500),
        (800, "smallest", 533),
        (500, "smallest", None),
    ],
)
def test_an_example_uses_the_first_factor_that_is_permitted(value, end, example):
    assert further().example_beyond(value, end) == example


@pytest.mark.parametrize(
    ("value", "latency_ms", "below", "above"),
    [
        (500, 1, False, True),
        (501, 1, True, True),
        (50_000, 1, True, False),
        (1000, 100, False, True),
    ],
)
def test_no_value_lies_beyond_a_limit_or_further_from_the_manuals_advice(
    value, latency_ms, below, above
):
    values = further(value=value, latency=latency_ms)
    assert (values.exist_beyond("smallest"), values.exist_beyond("largest")) == (below, above)


def test_an_invalid_value_has_no_margin():
    assert further().margin_ms(2000) == 1900
    assert math.isnan(further().margin_ms(-1))
