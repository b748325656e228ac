"""A reader selects its table and its rows first, and validates them afterwards."""

import json
import warnings

import numpy as np
import pytest

import raftfast
from raftfast.comparisons.measurements.election_files import read_files

pytestmark = pytest.mark.filterwarnings("ignore::raftfast.Notice")

TIMES_MS = [1055, 935, 1270, 995, 1165, 880]
REQUESTS = [{"send_ms": i + 3, "sync_ms": 7 * i} for i in range(0, 90, 3)]
SETTINGS = [
    {"election_timeout_ms": [150, 300]},
    {"election_ms": [150, 300]},
    {"election_ms": [150, 151]},
    {"election_ms": [128, 256]},
    {"election_ms": ["120ms", "180ms"]},
    {"election_ms": [1000]},
    {"config": {"election_ms": [153, 287]}},
    {"params": {"election_ms": [153, 287]}},
    {"startup_ms": [312, 287, 301]},
    {"heartbeat_ms": [50]},
    {"timeouts_ms": [150, 300, 450, 600, 750, 900, 1200, 2400]},
    {"config": {"election_ms": [150, 300]}},
    {"params": {"latency_ms": [21, 50]}},
    {"delays_ms": [25, 50, 100]},
    {"ports": [2379, 2479, 2579]},
]


def read(tmp_path, text, **options):
    (path := tmp_path / "times").write_text(text, "utf-8")
    (series,) = read_files([str(path)], "--measured", **options)[str(path)].values()
    return [*series.times_ms]


@pytest.mark.parametrize("settings", SETTINGS, ids=str)
def test_a_setting_never_stands_in_for_ambiguous_trials(tmp_path, settings):
    trials = [{"gap_ms": x, "first_write_ms": x + 2} for x in TIMES_MS]
    text = json.dumps({**settings, "trials": trials})
    for column in None, "typo":
        with pytest.raises(raftfast.InputError, match="gap_ms, first_write_ms"):
            read(tmp_path, text, column=column)
    assert read(tmp_path, text, column="gap_ms") == TIMES_MS


def test_a_range_is_read_only_on_request(tmp_path):
    text = json.dumps({"election_timeout_ms": [150, 300], "failover_ms": 1055})
    with pytest.raises(raftfast.InputError, match="seems to be a setting"):
        read(tmp_path, text)
    assert read(tmp_path, text, column="election_timeout_ms") == [150, 300]


def test_a_list_of_times_is_still_read_beside_another_table(tmp_path):
    assert read(tmp_path, json.dumps({"samples_ms": TIMES_MS, "log": REQUESTS})) == TIMES_MS
    assert read(tmp_path, json.dumps({"gaps_ms": TIMES_MS, "log": REQUESTS})) == TIMES_MS
    assert read(tmp_path, json.dumps({"election_ms": [210, 260]})) == [210, 260]


@pytest.mark.parametrize(
    ("name", "times_ms"),
    [
        ("election_ms", [213]),
        ("election_ms", [213, 267]),
        ("election_ms", [260, 210]),
        ("election_ms", [12.47, 18.03]),
        ("gaps_ms", [213.4, 267.1]),
        ("gaps_ms", [213, 267, 190, 305]),
    ],
    ids=str,
)
def test_a_few_irregular_times_beside_a_larger_table_are_read_with_a_warning(
    tmp_path, name, times_ms
):
    text = json.dumps({name: times_ms, "log": REQUESTS})
    with pytest.warns(raftfast.Notice, match="the table log is larger"):
        assert read(tmp_path, text) == times_ms
    with warnings.catch_warnings():
        warnings.filterwarnings("error", ".*is larger")
        assert read(tmp_path, text, column=name) == times_ms


@pytest.mark.parametrize("values", [[25, 100, 50], [0.5, 1.2, 12], [64, 128, 256]], ids=str)
def test_a_few_round_values_beside_a_larger_table_are_read_only_on_request(tmp_path, values):
    text = json.dumps({"gaps_ms": values, "log": REQUESTS})
    with pytest.raises(raftfast.InputError, match="--column"):
        read(tmp_path, text)
    assert read(tmp_path, text, column="gaps_ms") == values


def test_a_documented_heading_is_left_out_only_with_a_warning(tmp_path):
    text = json.dumps({"election_ms": [210, 260], "trials": [{"gap_ms": x} for x in TIMES_MS]})
    with pytest.warns(raftfast.Notice, match="left out election_ms"):
        assert read(tmp_path, text) == TIMES_MS
    assert read(tmp_path, text, column="election_ms") == [210, 260]


def test_two_times_are_read_under_a_key_that_names_a_setting(tmp_path):
    for times in {"failover_ms": [310, 420]}, [{"failover_ms": 310}, {"failover_ms": 420}]:
        assert read(tmp_path, json.dumps({"timeout_150": times})) == [310, 420]


@pytest.mark.parametrize("other", ["907,ops/s", "n2,", "0,ms", "-1,ms", "99.5%,"])
@pytest.mark.parametrize("is_json", [False, True])
def test_the_rows_of_other_groups_need_not_be_times(tmp_path, other, is_json):
    lines = [line for x in TIMES_MS for line in (f"failover,{x},ms", f"other,{other}")]
    text = "\n".join(["metric,value,unit", *lines])
    if is_json:
        names = "metric", "value", "unit"
        text = json.dumps([dict(zip(names, x.split(","), strict=True)) for x in lines])
    assert read(tmp_path, text, per="metric", column="metric=failover") == TIMES_MS
    with pytest.raises(raftfast.InputError, match="no group metric=x, only metric=failover"):
        read(tmp_path, text, per="metric", column="metric=x")


@pytest.mark.sampled
@pytest.mark.parametrize("rule", ["leader", "followed", "stable"])
@pytest.mark.parametrize("keys", [{}, {"loss": 0.4, "limit": 900}, {"kind": "leader-crash"}])
def test_a_file_of_samples_needs_no_column(tmp_path, rule, keys):
    result = raftfast.run("default", 60, **{"stop.on": rule}, **keys)
    result.write_samples(tmp_path / "a.csv")
    times_ms = np.array(read(tmp_path, (tmp_path / "a.csv").read_text("utf-8")))
    np.testing.assert_allclose(
        np.where(np.isinf(times_ms), np.nan, times_ms), result["election_ms"]
    )
