"""The parts of ranges, such as timeouts.election_ms.low, in options, files and sweeps."""

import csv
import io
import itertools
import json

import pytest

import raftfast as package
from raftfast import InputError, Scenario, Spec
from raftfast.errors import Notice
from raftfast.scenarios.keys.range_parts import PARTS, RANGES
from raftfast.sweeps.specs.axes import parse_list, parse_range
from tests.support.command import raftfast

KEY = "timeouts.election_ms"
OF_RANGE = {"low": 200, "high": 500, "width": 300, "ratio": 2.5}


def ends(*overrides, key=KEY, **tables):
    return getattr(Scenario.from_dict(tables, overrides=overrides).timeouts, key.partition(".")[2])


@pytest.mark.parametrize("key", RANGES)
@pytest.mark.parametrize("parts", [*itertools.combinations(PARTS, 2)], ids="+".join)
def test_any_two_parts_determine_any_range(key, parts):
    overrides = [f"{key}.{part}={OF_RANGE[part]}" for part in parts]
    scenario = Scenario.from_dict({}, overrides=overrides)
    assert scenario == Scenario.from_dict({key: [200, 500]})
    assert {part: scenario.value(f"{key}.{part}") for part in PARTS} == OF_RANGE


@pytest.mark.parametrize(
    ("part", "expected"),
    [
        ("low=0.2s", (200, 600)),
        ("high=400", (100, 400)),
        ("width=50ms", (100, 150)),
        ("ratio=1.1", (100, 110)),
    ],
)
def test_one_part_keeps_the_ratio_or_the_low_end(part, expected):
    base = {"timeouts": {"election_ms": [100, 300]}}
    assert ends(f"{KEY}.{part}", **base) == expected
    # An unset range starts from the range that it stands for.
    candidate = "timeouts.candidate_ms"
    assert ends(f"{candidate}.{part}", key=candidate, **base) == expected


@pytest.mark.usefixtures("cold_start")
def test_range_parts_combine_across_layers():
    width = {"timeouts": {"election_ms": {"width": 50}}}
    assert ends(f"{KEY}.low=400", **width) == (400, 450)
    assert ends(f"{KEY}=[10, 20]", **width) == (10, 20)
    assert ends(f"{KEY}.low=400", f"{KEY}.ratio=2", **width) == (400, 800)
    assert ends("election-timeout=500", preset="etcd-3.5", **width) == (500, 1000)
    assert ends("election-timeout=500", f"{KEY}.ratio=3", preset="etcd-3.5") == (500, 1500)


def test_a_scenario_with_parts_is_written_and_read_again(tmp_path):
    scenario = Scenario.preset("etcd-3.5", ["election-timeout=500", f"{KEY}.ratio=3"])
    for text in (scenario.to_toml(), scenario.to_short_toml()):
        (tmp_path / "again.toml").write_text(text, "utf-8")
        assert Scenario.load(tmp_path / "again.toml") == scenario


@pytest.mark.parametrize(
    ("parts", "says"),
    [
        (["low=1", "high=2", "ratio=2"], "two parts determine a range"),
        (["high=100"], r"gives the range \[150, 100\]"),
        (["high=100", "width=200"], r"gives the range \[-100, 100\]"),
        (["ratio=0.5"], "must be a number from 1"),
        (["ratio=2s"], "must be a number from 1"),
        (["low=true"], "must be a number from 0"),
        (["low=0"], "one nanosecond"),
        (["width=5", "ratio=1"], "do not determine a range"),
        (["middle=5"], "not a table"),
    ],
)
def test_impossible_range_parts_are_rejected(parts, says):
    with pytest.raises(InputError, match=f"^-p: {KEY}.*{says}"):
        ends(*(f"{KEY}.{part}" for part in parts))


@pytest.mark.slow
def test_a_sweep_of_parts_equals_a_sweep_of_ranges(tmp_path):
    path = str(tmp_path / "parts.db")
    axes = ["-P", f"{KEY}.low=100ms..0.2s:100ms", "-L", f"{KEY}.ratio=1.5,2"]
    assert raftfast("sweep", *axes, "--scenario", "rejoin", "-n5", "-o", path).returncode == 0
    wanted = [[100, 150], [100, 200], [200, 300], [200, 400]]
    spec = {"trials": 5, "base": {"under": "rejoin"}, "sweep": {KEY: wanted}}
    with package.sweep(spec, jobs=1, executor="threads") as whole:
        digests = whole["digest"].tolist()
        assert whole[f"{KEY}.width"].tolist() == [50, 100, 100, 200]
        assert whole.ranked("point", where=f"{KEY}.ratio=2 and {KEY}.high>0.2s") == [3]
    rows = [*csv.DictReader(io.StringIO(raftfast("export", path).stdout))]
    assert [row["digest"] for row in rows] == digests
    assert [*rows[0]][:4] == ["point", f"{KEY}.low", f"{KEY}.ratio", "unavailable_ms.mean"]
    named = raftfast("export", path, "-c", f"{KEY},{KEY}.high", "--format", "json").stdout
    assert json.loads(named) == [{KEY: ends, f"{KEY}.high": ends[1]} for ends in wanted]


def test_range_parts_work_in_sweep_files():
    keys = {f"{KEY}.low": {"low": 100, "high": 200}, f"{KEY}.width": {"choice": [10]}}
    spec = Spec.from_resolved(Spec.from_dict({"sample": {"points": 9, "keys": keys}}).to_dict())
    for index in range(9):
        low, high = spec.scenario(index).timeouts.election_ms
        assert 100 <= low <= 200
        assert high == pytest.approx(low + 10)
    with pytest.raises(InputError, match=f'as one quoted key, such as "{KEY}.low"'):
        Spec.from_dict({"sweep": {"timeouts": {"election_ms": {"low": [1, 2]}}}})


@pytest.mark.parametrize(
    ("override", "varied"),
    [
        (f"{KEY}.ratio=3", [f"{KEY}=[500,900],[600,900]"]),
        (f"{KEY}.ratio=3", ["election-timeout=500,700"]),
        (f"{KEY}.ratio=3", [f"{KEY}.low=500,700", f"{KEY}.high=900,990"]),
    ],
)
def test_an_option_that_the_points_would_override_is_rejected(override, varied):
    axes = [*map(parse_list, varied)]
    with pytest.raises(InputError, match=r"^-p: .* var(y|ies)"):
        Spec.from_dict({"base": {"preset": "etcd-3.5"}}, overrides=[override], axes=axes)


@pytest.mark.parametrize(
    ("text", "values"),
    [
        ("network.loss=0%..2%", [0, 0.01, 0.02]),
        ("network.loss=0..1%:0.5%", [0, 0.005, 0.01]),
        ("timeouts.heartbeat_ms=10..30ms:10", [10, 20, 30]),
        ("network.latency_ms=1s..3s", [1000, 2000, 3000]),
        ("network.latency_ms=500us..1.5ms:500us", [0.5, 1, 1.5]),
        ("election-timeout=1s..2s:500ms", [1000, 1500, 2000]),
        ("scenario.writes_per_s=60/min..120/min:60/min", [1, 2]),
    ],
)
def test_ranges_can_have_units(text, values):
    assert parse_range(text).columns == (values,)


@pytest.mark.parametrize(
    ("written", "says"),
    [
        ("1..5s", "a unit after every number"),
        ("1s..5s:1", "a unit after every number"),
        ("100ms..1s", "needs a step"),
        ("1%..5%", "a unit that does not suit this key"),
    ],
)
def test_ranges_with_ambiguous_units_are_rejected(written, says):
    with pytest.raises(InputError, match=says):
        parse_range(f"timeouts.heartbeat_ms={written}")


def test_a_range_with_a_single_value_gets_a_note():
    with pytest.warns(Notice, match=r"only value is 0; did you mean 0\.\.0\.1:0\.025\?"):
        assert parse_range("network.loss=0..0.1").columns == ([0],)
