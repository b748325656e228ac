"""The text and the JSON output of fio give the same times."""

import pytest

from raftfast import InputError, Scenario
from raftfast.readers import fio
from raftfast.readers.fio import as_samples, sync_percentiles
from raftfast.readers.reading import Reading
from raftfast.scenarios.values.distributions import fraction_above

TEXT = "sync percentiles (usec):\n | 50.00th=[ 4000], 99.00th=[35000]\n"
JSON = '{"sync": {"lat_ns": {"percentile": {"50.000000": 4000000, "99.000000": 35000000}}}}'


@pytest.mark.parametrize("text", [TEXT, JSON])
def test_times_are_in_milliseconds(text):
    assert sync_percentiles(text, "fio") == [pytest.approx(x) for x in ((0.5, 4), (0.99, 35))]


def test_samples_are_spread_evenly_between_the_percentiles():
    samples_ms = as_samples([(0.2, 1), (0.6, 5), (0.9, 35)])
    found = [samples_ms[i] for i in (0, 1999, 3000, 7000, 9000, -1)]
    assert found == pytest.approx([1, 1, 2.0005, 15.005, 35, 35])


def test_only_one_job_may_have_synced():
    idle = JSON.replace("4000000", "0").replace("35000000", "0") + "\n"
    assert sync_percentiles(idle + TEXT.replace("usec", "msec"), "fio")[0] == (0.5, 4000)
    for text, says in (
        (idle, "without sync percentiles"),
        (TEXT + JSON, "of 2 jobs"),
        (TEXT.replace("35000", "3000"), "not in ascending order"),
    ):
        with pytest.raises(InputError, match=says):
            sync_percentiles(text, "fio")


@pytest.mark.parametrize(
    "text",
    [
        "sync (usec): min=420, max=6104.0k, avg=5\n" + TEXT,
        "sync (nsec): min=420, max=6104M, avg=5\n" + TEXT,
        "clat (msec): min=1, max=9000\nsync (msec): min=1, max=6104, avg=5\n" + TEXT,
        JSON.replace('"percentile"', '"max": 6104000000, "percentile"'),
    ],
)
def test_only_the_slowest_sample_takes_the_maximum(text):
    assert as_samples(sync_percentiles(text, "fio"))[-2:] == pytest.approx([35, 6104])


@pytest.mark.parametrize(
    "text",
    [
        f"sync (msec): min=1, max=1800\n{TEXT} issued rwts: total=0,4000000,0,2000000",
        f"sync (msec): min=1, max=1800\n{TEXT} issued rwts: total=0,2000000,0,0",
        f"sync (msec): min=1, max=1800\n{TEXT} issued rwts: total=0,8000000,0,0 short=2000000,0,0",
        JSON.replace('"percentile"', '"max": 1800000000, "N": 2000000, "percentile"'),
    ],
)
def test_the_maximum_is_as_rare_as_in_a_long_benchmark(text, tmp_path):
    path = tmp_path / "fio.txt"
    path.write_text(f"fio-3.28\n{text}")
    disk = Scenario.of("etcd", persist_ms={"samples": path}).node.persist_ms
    assert fraction_above(disk, 1799) == pytest.approx(1 / 2_000_000)


@pytest.mark.parametrize("max_us", [34900, 35200])
def test_a_maximum_within_the_rounding_of_percentiles_changes_nothing(max_us):
    text = f"sync (usec): min=420, max={max_us}, avg=5\n" + TEXT
    assert sync_percentiles(text, "fio") == sync_percentiles(TEXT, "fio")


@pytest.mark.parametrize(
    ("counts", "is_assumed"),
    [("0,900,0,0 short=0,0,0,0", True), ("0,900,0,0 short=90,0,0,0", False), ("0,900,0,90", False)],
)
def test_a_missing_number_of_syncs_is_reported(counts, is_assumed, monkeypatch):
    readings: list[Reading] = []
    monkeypatch.setattr(fio, "announce", readings.append)
    sync_percentiles(f"{TEXT} issued rwts: total={counts}", "fio")
    assert ("one sync for each write is assumed" in str(readings[0])) == is_assumed


@pytest.mark.parametrize(
    ("printed", "counted"),
    [(25599, 25600), (25596, 25600), (25601, 25600), (12799, 12799), (12801, 12801)],
    ids=["one job", "four jobs", "loops", "every second write", "every second write in loops"],
)
def test_the_writes_are_counted_if_each_is_synced(printed, counted):
    text = f"sync (msec): min=1, max=1800\n{TEXT} issued rwts: total=0,25600,0,0 short={printed},0"
    assert fio.maximum_fraction(text, sync_percentiles(text, "fio")) == 1 / counted
