"""A unit in an encoding that raftfast cannot read is refused, and never taken for ms."""

from pathlib import Path

import pytest

from raftfast import InputError, Scenario
from tests.support.command import raftfast

pytestmark = pytest.mark.usefixtures("in_tmp_path")

MU = "\N{GREEK SMALL LETTER MU}"
MICROSECONDS = [
    (f"{MU}s", "shift_jis"),
    (f"{MU}s", "cp1253"),
    (f"{MU}s", "euc_kr"),
    ("微秒", "gbk"),
    ("微秒", "big5"),
    ("мкс", "koi8_r"),
    ("мкс", "cp866"),
    ("мкс", "cp1251"),
    ("µs", "cp1252"),
    ("µs", "cp437"),
]


@pytest.mark.parametrize(("unit", "encoding"), MICROSECONDS)
@pytest.mark.parametrize("heading", ["latency ({})", "t [{}]", "latency, {}", "latency_{}"])
def test_latencies_have_their_unit_or_are_refused(heading, unit, encoding):
    Path("a.csv").write_bytes(f'"{heading.format(unit)}"\n380\n420\n'.encode(encoding))
    try:
        latency = Scenario.of(None, latency={"samples": "a.csv"}).network.latency_ms
    except InputError as error:
        assert "UTF-8" in str(error)
    else:
        assert latency.values_ms == pytest.approx((0.38, 0.42))


@pytest.mark.follows("--unit")
def test_the_error_names_both_remedies():
    Path("a.csv").write_bytes(f"failover ({MU}s)\n38000\n42000\n41000\n".encode("shift_jis"))
    line = ["check", "--measured", "a.csv", "--threshold", "mean<=50"]
    refused = raftfast(*line, cwd=".")
    assert refused.returncode == 2
    assert "save the file as UTF-8, or name the unit with --unit" in refused.stderr
    assert raftfast(*line, "--unit", "us", cwd=".").returncode == 0


@pytest.mark.parametrize(
    ("heading", "encoding"),
    [("latence (réseau)", "utf-8"), ("latence (réseau) (ms)", "cp1252"), ("durée", "cp1252")],
)
def test_other_letters_are_no_reason_to_refuse(heading, encoding):
    Path("a.csv").write_bytes(f"{heading}\n38\n42\n".encode(encoding))
    assert Scenario.of(None, latency={"samples": "a.csv"}).network.latency_ms.values_ms == (38, 42)
