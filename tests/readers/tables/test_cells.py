"""Single cells and headings: durations, units, and decimal separators."""

import pytest

from raftfast import InputError
from raftfast._util.error_messages import Origin
from raftfast.readers.tables.cells import TimeReader, Unit, named_unit, numbers_in
from raftfast.readers.text_files import TextFile

FILE = TextFile("t.csv", Origin("key"))


@pytest.mark.parametrize(
    ("cell", "time_ms"),
    [
        ("1 day, 2:03:04.5", 93_784_500),
        ("P1DT2H3M4,5S", 93_784_500),
        ("2:03:04.5", 7_384_500),
        ("3:04,5", 184_500),
        ("0:03:04", 184_000),
        ("PT2M", 120_000),
        ("~1.5*", 1500),
        ("0", 0),
        ("250 us", 0.25),
        ("1000000", 1e9),
        ("1000001", None),
        ("9:30:00", None),
        ("1_000", None),
    ],
)
def test_cells_in_a_column_of_seconds_are_converted_to_milliseconds(cell, time_ms):
    assert TimeReader(FILE, [cell], unit=Unit(1e3, "--unit"), is_latency=False).ms(cell) == time_ms


@pytest.mark.parametrize(
    ("cells", "others", "is_latency", "time_ms"),
    [
        (["1,180", "2,5"], ["2.5"], False, 1.18),
        (["1,180"], ["2.5"], False, 1180),
        (["1.180"], ["2,5"], False, 1180),
        (["59.999"], [], False, None),
        (["1.180", "60.000"], [], False, 1.18),
        (["1.180", "98"], [], True, 1.18),
        (["1.180", "980"], [], True, None),
        (["2.180", "980"], [], True, 2.18),
        (["1.180 us"], [], True, None),
        (["1,180"], [], True, None),
    ],
)
def test_other_cells_or_plausible_times_disambiguate_a_separator(
    cells, others, is_latency, time_ms
):
    options = {"unit": None, "is_latency": is_latency, "others": others}
    if time_ms is None:
        with pytest.raises(InputError, match="no other number shows which"):
            TimeReader(FILE, cells, **options)
    else:
        assert TimeReader(FILE, cells, **options).ms(cells[0]) == time_ms


def test_the_decimal_places_of_a_number_are_detected():
    assert numbers_in(["1,180", "2,5 s", "7", "x"]) == [(1.18, 3), (2.5, 1), (7, 0), None]


@pytest.mark.parametrize(
    ("heading", "title", "unit_ms"),
    [
        ("failover (s)", "times in us", 1e3),
        ("ms_total (us)", "", 1e-3),
        ("rtt_min", "", None),
        ("RTT in us-east", "", None),
        ("Latency US", "", None),
        ("us_total", "", None),
        ("failover (m)", "", None),
        ("", "Our cluster in US", None),
        ("", "Made by us", None),
        ("", "time_us", 1e-3),
        ("", "heartbeat in s; times in us", 1e-3),
        ("", "Times (us) with timeout: 5", 1e-3),
        ("", "Mean time (s): 1.5", None),
    ],
)
def test_a_unit_counts_only_where_it_describes_the_values(heading, title, unit_ms):
    unit = named_unit(FILE, heading, [title], "")
    assert (unit and unit.ms) == unit_ms


def test_plain_numbers_are_read_as_they_are_beside_other_cells():
    cells = ["1.000", "12", "0.50", "123.456", "007"]
    assert numbers_in(cells) == numbers_in([*cells, "n/a"])[:-1]
