"""The default tolerance follows the number of runs, and named values are always benchmarks."""

from pathlib import Path

import pytest

from raftfast import check, compare
from raftfast.checks.thresholds import BREACHED, OK, UNDECIDED
from tests.support.benchmark_files import write_run

pytestmark = pytest.mark.usefixtures("in_tmp_path")


def go_means(times_ns):
    return "".join(f"BenchmarkA-8 \t1000\t{time_ns} ns/op\n" for time_ns in times_ns)


def write(name, times_ns, form):
    if form == "file":
        Path(name).write_text(go_means(times_ns))
        return
    for number, time_ns in enumerate(times_ns):
        write_run(f"{name}/{number}.txt", go_means([time_ns]))


def statuses():
    results = check(measured="new", against="old").results
    return {result.status for result in results if result.threshold and result.reference}


@pytest.mark.parametrize("old_form", ["file", "folder"])
@pytest.mark.parametrize("new_form", ["file", "folder"])
@pytest.mark.parametrize(
    ("old_ns", "new_ns", "status"),
    [
        ([1000], [1140], OK),
        ([1000], [1160], UNDECIDED),
        ([1000], [1490], UNDECIDED),
        ([1000], [1510], BREACHED),
        ([1000, 1010, 1020], [1140], OK),
        ([1000, 1010, 1020], [1200], BREACHED),
        ([1000, 1010, 1400], [1200], UNDECIDED),
        ([1000], [1200, 1210, 1220], BREACHED),
    ],
    ids=str,
)
def test_files_and_folders_get_the_same_verdict(old_ns, new_ns, status, old_form, new_form):
    write("old", old_ns, old_form)
    write("new", new_ns, new_form)
    assert statuses() == {status}
    verdicts = [row["verdict"] for row in compare("old", "new").rows()]
    assert ("higher" in verdicts) == (status == BREACHED)
    if "folder" in (old_form, new_form):
        assert verdicts == [{OK: "same", UNDECIDED: "undecided", BREACHED: "higher"}[status]]


@pytest.mark.parametrize(("band", "verdict"), [(None, "undecided"), (0.5, "same")])
@pytest.mark.parametrize("new_ns", [800, 1300])
def test_only_a_chosen_tolerance_makes_distant_single_means_the_same(new_ns, band, verdict):
    write("old", [1000], "folder")
    write("new", [new_ns], "folder")
    assert [row["verdict"] for row in compare("old", "new", band=band).rows()] == [verdict]


def test_a_comparison_of_folders_names_every_tolerance():
    for side in ("old", "new"):
        write_run(f"{side}/1.txt", go_means([1000]) + go_means([1000, 1010]).replace("A-8", "B-8"))
    text = " ".join(str(compare("old", "new")).split())
    assert "The tolerance is 15 %, or 50 % for a benchmark with a single value" in text


def test_a_single_further_round_is_named_in_the_singular():
    for side, time_ns in (("old", 100), ("new", 130)):
        several = go_means(range(time_ns, time_ns + 3)).replace("A-8", "B-8")
        Path(side).write_text(go_means([time_ns]) + several)
    assert "(about 1 more round, in the baseline too," in str(check(measured="new", against="old"))


def named_values(values, unit, **fields):
    names = ["three nodes", "five nodes", "large log"]
    records = [{"name": x, "unit": unit, "value": y} for x, y in zip(names, values, strict=True)]
    records[1] |= fields
    return records


@pytest.mark.parametrize("unit", ["ms", "ns/op"])
@pytest.mark.parametrize("fields", [{"description": "x"}, {"commit": "abc", "tags": [1]}], ids=str)
def test_a_further_field_does_not_pool_named_values(unit, fields):
    write_run("old", named_values([200, 250, 900], unit, **fields))
    write_run("new", named_values([200, 750, 900], unit, **fields))
    breaches = check(measured="new", against="old").breaches
    assert [breach.benchmark for breach in breaches] == ["five nodes"]


@pytest.mark.parametrize("unit", ["TPS", "QPS", "Mbps", "tps", "Gbps", "ops/s"])
@pytest.mark.parametrize(("rate", "code"), [(100, 3), (900, 0)])
def test_a_rate_may_rise_but_not_fall(unit, rate, code):
    write_run("old", named_values([200, 300, 900], unit))
    write_run("new", named_values([200, rate, 900], unit))
    assert check(measured="new", against="old").exit_code == code
