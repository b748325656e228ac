"""Numbers with units, in options and in scenarios."""

from pathlib import Path

import click
import pytest

from raftfast import InputError, Scenario
from raftfast._util import limits, units
from raftfast.checks import thresholds
from raftfast.cli.option_types import integer_parser, lengths_ms, rate, seconds
from raftfast.errors import Notice
from raftfast.sweeps.filters import parse_conditions
from raftfast.sweeps.specs.axes import parse_list, parse_range
from tests.support.command import raftfast as command


@pytest.mark.parametrize(
    ("override", "same"),
    [
        ("election-timeout=1.5s", "election-timeout=1500"),
        ("election-timeout=15e2", "election-timeout=1500"),
        ("ETCD_ELECTION_TIMEOUT=1500", "election-timeout=1500"),
        ("Election-Timeout=1500.0", "election-timeout=1500"),
        ("cluster.nodes=3.0", "cluster.nodes=3"),
        ("trials=2k", "trials=2000"),
        ("network.loss=5%", "network.loss=0.05"),
        ("network.latency_ms=250us", "network.latency_ms=0.25"),
        ("network.latency_ms=1.250", "network.latency_ms=1.25"),
        ("network.latency_ms={uniform=[1ms, 0.2s]}", "network.latency_ms={uniform=[1, 200]}"),
        ("scenario.writes_per_s=600/min", "scenario.writes_per_s=10"),
    ],
)
def test_scenario_values_can_have_units(override: str, same: str) -> None:
    read, wanted = (Scenario.preset("etcd-3.5", [one]) for one in (override, same))
    assert read.to_toml() == wanted.to_toml()


def test_event_times_can_have_units(tmp_path: Path) -> None:
    text = """
    name = "5%"
    scenario.kind = "steady"
    stop.duration_ms = "2min"
    [[scenario.event]]
    do = "pause"
    who = "leader"
    at_ms = "30s"
    for_ms = { uniform = ["200ms", "1.5s"] }
    """
    (tmp_path / "a.toml").write_text(text, "utf-8")
    scenario = Scenario.load(tmp_path / "a.toml")
    assert (scenario.name, scenario.stop.duration_ms) == ("5%", 120_000)
    (event,) = scenario.value("scenario.event")
    assert (event["at_ms"], event["for_ms"]) == (30_000, {"uniform": [200, 1500]})


def test_sweeps_convert_values_with_units_to_numbers() -> None:
    assert list(parse_list("network.loss=1%,0.02").columns[0]) == [0.01, 0.02]
    assert list(parse_list("election-timeout=500ms,1s").columns[0]) == [500, 1000]


@pytest.mark.parametrize("text", ["1x", "5 %%", "ms", "1s2", "twenty"])
def test_other_strings_are_not_parsed_as_numbers(text: str) -> None:
    with pytest.raises(InputError, match="must be"):
        Scenario.preset("etcd-3.5", [f"timeouts.heartbeat_ms={text}"])


@pytest.mark.parametrize(
    ("text", "days"),
    [("1/Month", 365.25 / 12), ("2 per week", 3.5), ("0.5/day", 2), ("3 an hour", 1 / 72)],
)
def test_rates_are_parsed_with_their_period(text: str, days: float) -> None:
    assert rate(text) == pytest.approx(1 / days)


@pytest.mark.parametrize(
    ("text", "ends"),
    [
        ("500", (500, 500)),
        ("0.2s..5s", (200, 5000)),
        ("1..5s", (1000, 5000)),
        ("1,5s", (1500, 1500)),
    ],
)
def test_ranges_of_times_are_parsed(text: str, ends: tuple[float, float]) -> None:
    assert lengths_ms(text) == ends


def test_numbers_with_two_meanings_are_rejected() -> None:
    for convert, text in (
        (integer_parser(1, 10**9), "10.000"),
        (lengths_ms, "1.000..5.000"),
        (rate, "1,000/day"),
    ):
        with pytest.raises(click.BadParameter, match=r"could be 10? or 1"):
            convert(text)


@pytest.mark.parametrize(
    ("arguments", "problem"),
    [
        (["run", "-p", "trials=10.000"], "could be 10 or 10000"),
        (["run", "--preset", "etcd-3.5", "-p", "election-timeout=1.500"], "could be 1.5 or 1500"),
        (["run", "\u2013n", "100"], "begins with a long dash; write -n"),
        (["run", "\u2014preset", "paper"], "begins with a long dash; write --preset"),
        (["tune", "--preset", "consul", "--stall-ms", "5000..200"], "must begin with the shorter"),
    ],
)
def test_invalid_quantities_are_rejected_with_the_reason(
    arguments: list[str], problem: str
) -> None:
    done = command(*arguments)
    assert done.returncode == 2
    assert problem in done.stderr


def test_a_curly_quote_is_reported_with_its_position(tmp_path: Path) -> None:
    (tmp_path / "a.toml").write_text("preset = \u201cetcd-3.5\u201d", "utf-8")
    with pytest.raises(InputError, match="line 1, column 10: has a curly quote"):
        Scenario.load(tmp_path / "a.toml")


def _quantities(text):
    """The milliseconds that each place with a time makes of a text."""
    limit = "stop.limit_ms"
    yield lambda: Scenario.from_dict({"stop": {"limit_ms": text}}).stop.limit_ms
    yield lambda: parse_range(f"{limit}={text}..{text}:1s").columns[0][0]
    yield (
        lambda: (
            thresholds.read_measured({"election_ms.p99": f"<= {text}"}, None)["election_ms.p99"][
                -1
            ].high
        )
    )
    yield lambda: parse_conditions(f"election_ms.p99<{text}", str, (), None)[0].operand
    yield lambda: 1000 * seconds(text)
    yield lambda: lengths_ms(text)[0]


@pytest.mark.parametrize(
    ("text", "time_ms"),
    [
        ("1m1.5s", 61_500),
        ("1.5 Seconds", 1500),
        ("1,5 s", 1500),
        ("1 h 30 min", 5.4e6),
        ("0.25 month", 657_450_000),
        ("2500000µs", 2500),
        ("1 500 ms", 1500),
    ],
)
def test_a_time_is_parsed_identically_everywhere(text, time_ms):
    assert [read() for read in _quantities(text)] == pytest.approx([time_ms] * 6)


@pytest.mark.parametrize("text", ["1,500 ms", "1,500ms", "1,500 s"])
def test_a_comma_before_three_digits_is_rejected_everywhere(text):
    for read in _quantities(text):
        with pytest.raises((InputError, click.BadParameter), match=r"could be 1\.5.* or 1500"):
            read()


def test_a_capital_m_is_minutes_with_a_warning():
    for read in _quantities("3M"):
        with pytest.warns(Notice, match='for months, write "3 months"'):
            assert read() == 180_000


def test_counts_with_a_fraction_and_a_unit_are_whole():
    assert (
        integer_parser(1, 10**9)("16.1k")
        == Scenario.from_dict({"trials": "16.1k"}).trials
        == 16_100
    )
    assert (
        Scenario.preset("etcd-3.5", ["election-timeout=1.1s"]).settings["election-timeout"] == 1100
    )


def test_every_unit_has_its_factor():
    times = {
        "7ns": 7e-6,
        "7us": 0.007,
        "7ms": 7,
        "7s": 7e3,
        "7min": 42e4,
        "2h": 72e5,
        "2d": 1728e5,
        "2w": 12096e5,
        "12 months": 315576e5,
        "1y": 315576e5,
        "1h2m3s4ms": 3_723_004,
        "1s 1min": None,
        "1m1s x": None,
        "7%": None,
    }
    assert {text: units.parse(text, units.TIMES_MS) for text in times} == times
    assert [units.parse(x, units.FRACTION_UNITS) for x in ("7%", "7‰", "1m1s")] == [
        0.07,
        0.007,
        None,
    ]
    counts = ("2K", "2M", "2 million", "2 thousand")
    assert [units.parse(x, units.COUNTS) for x in counts] == [2e3, 2e6, 2e6, 2e3]
    assert [*map(units.time_symbol, (1e-6, 1.0, 1e3, 6e4))] == ["ns", "ms", "s", "min"]
    assert [*map(limits.ns, (1.4e-6, 1.6e-6, 2.5))] == [1, 2, 2_500_000]


@pytest.mark.parametrize(
    ("number", "mark", "with_point", "with_comma"),
    [
        ("1.250", None, 1.25, 1250),
        ("1,250", None, 1250, 1.25),
        ("0,250", ",", 0.25, 0.25),
        ("1234.567", ".", 1234.567, 1234.567),
        ("1.234.567", ",", 1234567, 1234567),
        ("1,234,567", ".", 1234567, 1234567),
        ("-1.234,5", ",", -1234.5, -1234.5),
        ("1'234.5", ".", 1234.5, 1234.5),
        ("1 234", None, 1234, 1234),
        ("12", None, 12, 12),
    ],
)
def test_the_decimal_mark_matters_only_if_a_number_implies_none(
    number, mark, with_point, with_comma
):
    assert units.decimal_mark(number) == mark
    assert (units.parse_decimal(number), units.parse_decimal(number, ",")) == (
        with_point,
        with_comma,
    )


def test_only_rounding_errors_are_taken_for_whole_numbers():
    values = (16.1 * 1000, -16.1 * 1000, 3.000000001, 1e19)
    assert repr([*map(units.int_if_whole, values)]) == "[16100, -16100, 3.000000001, 1e+19]"
