"""Rows of different settings, and the comments and stalls in a file of `raftfast measure`."""

import json
import math

import pytest

from raftfast import InputError
from raftfast.comparisons.measurements.election_files import read_files
from raftfast.errors import Notice
from raftfast.readers.method import UNSTATED, Method, header_comments, methods_in

PAUSES = Method(servers=101, fault="pause", stall_ms=(0.5, 1234.5678), looks=2)


def read(tmp_path, *lines, **options):
    (path := tmp_path / "t.csv").write_text("\n".join(lines), "utf-8")
    return read_files([str(path)], "key", **options)[str(path)]


def comments(method):
    return [f"# {line}" for line in header_comments("etcd", method)]


def test_rows_are_grouped_by_headings_and_by_numbers(tmp_path):
    lines = "Disk,failover_ms,zone", "a,210,p", "a,220,q", "b,230,p", "a,240,p"
    assert {k: x.times_ms for k, x in read(tmp_path, *lines, per="3, DISK").items()} == {
        "zone=p, Disk=a": [210, 240],
        "zone=q, Disk=a": [220],
        "zone=p, Disk=b": [230],
    }
    with pytest.raises(InputError, match="no column 4 for --per, only Disk, failover_ms, zone"):
        read(tmp_path, *lines, per="4")


@pytest.mark.parametrize(
    ("heading", "labels", "is_refused"),
    [
        # For two groups of n that do not overlap, H = 3n²/(2n + 1), and the limit is 10.9.
        ("disk", "p" * 8 + "q" * 8, True),
        ("disk", "p" * 7 + "q" * 7, False),
        ("disk", "pq" * 8, True),
        ("disk", "pqqp" * 4, False),
        ("mode", "pqqp" * 4, True),
        ("leader", "pq" * 8, False),
    ],
)
def test_times_that_clearly_vary_with_a_setting_are_rejected(tmp_path, heading, labels, is_refused):
    rows = [f"{x},{(200 if x == 'p' else 900) + i * i}" for i, x in enumerate(labels)]
    if is_refused:
        with pytest.raises(InputError, match="seems to mix 2 configurations"):
            read(tmp_path, f"{heading},failover_ms", *rows)
    else:
        assert len(read(tmp_path, f"{heading},failover_ms", *rows)[""].times_ms) == len(rows)


def test_stalls_are_read_with_their_outcomes_and_their_method(tmp_path):
    lines = "stall_ms,leader_changed,election_ms", "300,0,", "900,1,850", "700,0,timeout"
    found = read(tmp_path, *comments(PAUSES), *lines)["stalls"]
    assert found == ([0, 1, math.inf], False, PAUSES, [300, 900, 700], {})
    assert read(tmp_path, *lines)["stalls"].method.stall_ms == UNSTATED
    for wrong in ("500,2,", ",1,850"):
        with pytest.raises(InputError, match="line 5: must have a time in stall_ms, and 0 or 1"):
            read(tmp_path, *lines, wrong)
    with pytest.raises(InputError, match="joins measurements that differ in servers: 101 and 3"):
        read(tmp_path, *comments(PAUSES), *lines, *comments(Method(servers=3)), *lines)
    assert methods_in(["servers: 3"]) == []


@pytest.mark.parametrize(
    ("first", "second", "conflict"),
    [
        pytest.param(PAUSES, Method(fault="kill"), ("fault", "pause", "kill"), id="other-fault"),
        pytest.param(
            PAUSES,
            Method(stall_ms=(1, 2)),
            ("stall_ms", "0.5..1234.5678", "1..2"),
            id="other-stalls",
        ),
        pytest.param(PAUSES, Method(stall_ms=UNSTATED), None, id="unstated-stalls"),
        pytest.param(
            Method(tool="t", column="a"),
            Method(tool="t", column="b"),
            ("the metric", "a", "b"),
            id="other-metric",
        ),
        pytest.param(
            Method(tool="t", column="a"), Method(tool="u", column="b"), None, id="other-tool"
        ),
        pytest.param(Method(tool="t", column="a"), Method(tool="t"), None, id="unstated-metric"),
        pytest.param(Method(column="a"), Method(column="b"), None, id="no-tool"),
    ],
)
def test_methods_conflict_only_in_fields_that_both_state(first, second, conflict):
    assert first.conflict(second) == conflict


def test_a_file_is_read_with_the_column_and_the_given_unit_of_its_baseline(tmp_path):
    lines = "a,b", "30,1.5", "70,2.5"
    before = read(tmp_path, *lines, column="b", unit_ms=1e3)[""]
    of_column = {"column": "b", "other_columns": ("a",), "is_column_named": True}
    assert before[:3:2] == ([1500, 2500], Method(**of_column, unit="s", is_unit_given=True))
    assert read(tmp_path, *lines, earlier=[before.method])[""] == before
    assert read(tmp_path, *lines, earlier=[Method(column="a", unit="s")])[""].times_ms == [30, 70]
    assert read(tmp_path, *lines, earlier=[before.method], column="a")[""].times_ms == [3e4, 7e4]


LAYOUTS = {
    "list": lambda n, ms: {"nodes": n, "election_ms": ms},
    "summary": lambda n, ms: {"nodes": n, "mean_ms": n * 99, "count": n, "samples": ms},
    "other lists": lambda n, ms: {"nodes": n, "ids": [1, 2], "timeouts_ms": [50], "took": ms},
    "unit": lambda n, ms: {"nodes": n, "unit": "us", "times": [1000 * x for x in ms]},
    "records": lambda n, ms: {"nodes": n, "trials": [{"election_ms": x} for x in ms]},
    "nested": lambda n, ms: {"nodes": n, "runs": [{"seed": 1, "election_ms": ms}]},
}


@pytest.mark.parametrize("size", [4, 12])
@pytest.mark.parametrize("layout", LAYOUTS)
def test_records_with_lists_of_times_are_groups(tmp_path, layout, size):
    times_ms = {n: [100 * n + i * 37 % 50 for i in range(size)] for n in (3, 5)}
    records = [LAYOUTS[layout](*pair) for pair in times_ms.items()]
    for values in records, [{"failover": records}], [dict(zip("ab", records, strict=True))]:
        groups = read(tmp_path, *map(json.dumps, values), per="nodes")
        assert [groups[f"nodes={n}"].times_ms for n in times_ms] == [*times_ms.values()]


@pytest.mark.parametrize(("time_key", "other"), [("took_ms", "samples"), ("value", "rpc_ms")])
def test_a_record_with_its_own_time_is_one_election(tmp_path, time_key, other):
    lines = [json.dumps({"n": n, time_key: 99 * n, other: [30, 50]}) for n in (3, 5)]
    assert read(tmp_path, *lines, per="n")["n=3"].times_ms == [297]
    assert read(tmp_path, *lines, per="n", column=other)["n=3"].times_ms == [30, 50]


def test_lists_without_times_are_not_dropped_in_silence(tmp_path):
    lists = enumerate([[210, 250], ["timeout"], []])
    with pytest.warns(Notice, match="election_ms is empty"):
        groups = read(tmp_path, json.dumps([{"n": n, "election_ms": x} for n, x in lists]), per="n")
    assert groups["n=1"].times_ms == [math.inf]


def test_a_count_of_election_rounds_is_not_mistaken_for_a_time(tmp_path):
    lines = "time_without_leader_ms,election_rounds", "210,1", "450,2", "230,1"
    assert read(tmp_path, *lines)[""].times_ms == [210, 450, 230]


def test_a_long_list_of_columns_begins_with_the_times_and_cuts_no_name(tmp_path):
    heading = ",".join([*(f"constant_{i}_x" for i in range(99)), "a_ms", "b_ms"])
    with pytest.raises(InputError, match=r": a_ms, b_ms(, constant_\d+_x)+ and \d+ more$"):
        read(tmp_path, heading, *("5," * 99 + f"{x},{x}" for x in (210, 450, 230)))
