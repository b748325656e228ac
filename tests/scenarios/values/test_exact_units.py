"""A value with a unit equals the plain decimal number, also beside files with a rounding error."""

from decimal import Decimal

import pytest

import raftfast
from raftfast._util.units import FRACTION_UNITS, TIMES_MS, parse
from raftfast.cli.option_types import rate
from tests.support.command import raftfast as command

pytestmark = pytest.mark.usefixtures("in_tmp_path")
INEXACT = [0.35 / 100, 0.7 / 100]


@pytest.mark.parametrize(("unit", "exponent"), [("%", -2), ("‰", -3), ("s", 3), ("us", -3)])
def test_a_unit_only_moves_the_decimal_point(unit, exponent):
    units = FRACTION_UNITS if unit in FRACTION_UNITS else TIMES_MS
    for digits in range(1, 20_000, 7):
        number = Decimal(digits).scaleb(-4)
        assert parse(f"{number}{unit}", units) == float(number.scaleb(exponent))


@pytest.mark.parametrize("losses", [INEXACT, ["0.35%", "0.7%"]], ids=["inexact", "exact"])
@pytest.mark.parametrize(
    ("where", "points"),
    [(">=0.007", [1]), (">=0.7%", [1]), ("=0.7%", [1]), ("<0.7%", [0]), (">0.0035", [1])],
)
def test_a_filter_finds_a_percentage(losses, where, points):
    with raftfast.sweep("etcd", vary={"loss": losses}, trials=10) as result:
        assert [row["point"] for row in result.rows(["point"], where=f"loss{where}")] == points


def test_a_sweep_with_a_rounding_error_is_resumed():
    assert INEXACT != [0.0035, 0.007]
    raftfast.sweep("etcd", "loss.db", vary={"loss": INEXACT}, trials=10).close()
    resume = ["sweep", "etcd", "-n", "20", "-o", "loss.db", "-L"]
    assert command(*resume, "loss=0.35%,0.7%", cwd=".").returncode == 0
    assert "holds a different sweep" in command(*resume, "loss=0.35%,0.700001%", cwd=".").stderr


def test_a_baseline_with_a_rounding_error_matches():
    check = ["check", "etcd", "-n", "50", "-p"]
    assert command(*check, f"loss={INEXACT[1]}", "--save", "old.json", cwd=".").returncode == 0
    assert command(*check, "loss=0.7%", "--against", "old.json", cwd=".").returncode == 0
    assert "differs from" in command(*check, "loss=0.71%", "--against", "old.json", cwd=".").stderr


@pytest.mark.parametrize("text", ["6/min", "6/minute", "6 a minute", "0.1/s", "0.1 per second"])
def test_a_rate_may_be_given_per_minute_or_second(text):
    assert rate(text) == rate("360/hour")


@pytest.mark.parametrize(
    "line", ["run --stalls", "compare etcd consul --crashes", "rank --needless"]
)
@pytest.mark.parametrize("text", ["2/m", "2 per M"])
def test_a_rate_per_m_is_ambiguous(line, text):
    assert "could be 2/min or 2/month" in command(*line.split(), text).stderr
