"""What the results of a sweep say: conditions, rankings, computed columns, and the status."""

import io
import math

import pytest

import raftfast
from raftfast.sweeps.export import export
from raftfast.sweeps.filters import order, parse_conditions
from raftfast.sweeps.merging import merge
from raftfast.sweeps.results import SweepResult
from raftfast.sweeps.specs.spec import Spec
from raftfast.sweeps.storage.opening import open_to_write

POINTS = [
    {"name": "slow", "timeouts.election_ms": [400, 900], "protocol.check_quorum": True},
    {"stop.limit_ms": 10},
    {"name": "cut", "stop.limit_ms": 200},
    {"stop.on": "duration", "stop.duration_ms": 500},
]
TABLES = {
    "trials": 40,
    "base": {"kind": "cold-start"},
    "sweep": {"cluster.nodes": [3]},
    "point": POINTS,
}
ALONE = {"jobs": 1, "executor": "threads"}


@pytest.fixture(scope="module")
def swept():
    with raftfast.sweep(TABLES, **ALONE) as result:
        yield result


@pytest.mark.parametrize(
    ("text", "holds"),
    [
        ("x<2", [1, 0, 0]),
        ("x<=2", [1, 1, 0]),
        ("x>2", [0, 0, 1]),
        ("x>=2", [0, 1, 1]),
        ("x!=1,3", [0, 1, 0]),
        ("x>1 AND x<3", [0, 1, 0]),
        ("x>1&&x!=2", [0, 0, 1]),
        ("election_ms.p50=2000us", [0, 1, 0]),
        ("rate.censored<=100%", [1, 0, 0]),
        ("network.loss<=100%", [1, 0, 0]),
        ("election_ms.over_1s>=100%", [1, 1, 1]),
    ],
)
def test_each_operator_selects_the_expected_values(text, holds):
    each = (condition.holds([1, 2.0, 3]) for condition in parse_conditions(text, str, (), None))
    assert [*map(all, zip(*each, strict=True))] == holds


@pytest.mark.parametrize("end", ["count", "ratio", "sigma", "shape"])
def test_a_dimensionless_part_of_a_time_key_rejects_a_unit(end):
    with pytest.raises(raftfast.InputError, match="a number without a unit"):
        parse_conditions(f"election_ms.{end}<1s", str, (), None)


def test_numbers_are_sorted_by_value_and_before_words():
    values = [2, [2, 30], [2, 100], 10.5, {"a": 9}, {"a": 10}, "b"]
    assert sorted([values[i] for i in (5, 2, 6, 3, 1, 4, 0)], key=order) == values


def test_a_censored_value_is_the_largest_and_a_missing_value_comes_last(swept):
    where = "point=0,1,2"
    assert swept.ranked("election_ms.p50", where=where) == [0, 1, 2]
    assert swept.ranked("election_ms.p50", where=where, largest=True) == [2, 1, 0]
    assert swept.ranked("name") == [3, 1, 0, 4, 2]  # Point 2 never elects a leader.
    assert swept.ranked("name", largest=True) == [1, 3, 0, 4, 2]
    assert swept.ranked("stop.limit_ms", largest=True) == [0, 1, 4, 3, 2]
    assert swept.ranked("point", where=f"digest={swept['digest'][1]}") == [1]
    assert swept.top("trials", 0) == []


@pytest.mark.sampled
@pytest.mark.parametrize("point", [3, 4])
def test_each_point_has_its_own_rates_and_limits(swept, point):
    single, (row,) = raftfast.run(swept.scenario(point), jobs=1), swept.rows_of([point])
    rates = single.summary()["rates"]
    assert ("availability" in rates) == (point == 4)
    for name, rate in rates.items():
        expected = pytest.approx([rate["value"], *rate["ci95"]])
        assert [row[f"rate.{name}{end}"] for end in ("", ".low", ".high")] == expected
        assert swept.summary(point)["rates"][name]["value"] == pytest.approx(rate["value"])
    assert (row["censored"], row["violations"]) == (40 * rates["censored"]["value"], 0)


def test_shares_over_a_deadline_are_the_same_from_rows_and_from_histograms(swept, monkeypatch):
    monkeypatch.setattr("raftfast.sweeps.storage.point_table._SHORTCUT_POINTS_MIN", 0)
    names = [f"election_ms.over_390ms{end}" for end in ("", ".low", ".high")]
    never, always, *cut, _ = ([*row.values()] for row in swept.rows(names))
    # Wilson's interval for 0 of n ends at z² / (n + z²).
    edge = 1.96**2 / (40 + 1.96**2)
    assert never + always == pytest.approx([0, 0, edge, 1, 1 - edge, 1], abs=1e-5)
    assert all(share != 0 for share, *_ in cut)


@pytest.mark.parametrize("point", [-1, 5, 0.5, math.nan, "1"])
def test_a_point_is_a_whole_number_within_the_sweep(swept, point):
    with pytest.raises(raftfast.InputError, match="must be from 0 to 4"):
        swept.summary(point)


@pytest.mark.parametrize(
    ("form", "lines"),
    [
        ("csv", ['1,true,"[400, 900]",slow', '2,false,"[150, 300]",']),
        ("md", ["| 1 | true | 400..900 | slow |", "| 2 | false | 150..300 |  |"]),
    ],
)
def test_an_export_has_the_points_that_meet_every_condition(swept, form, lines):
    columns = ["point", "protocol.check_quorum", "timeouts.election_ms", "name"]
    export(swept, form, file := io.BytesIO(), columns, ["point>0", "point<3"])
    assert file.getvalue().decode().splitlines()[1 + (form == "md") :] == lines


@pytest.mark.slow
def test_the_status_adds_up_sessions_and_takes_the_speed_from_the_last(tmp_path):
    spec, path = Spec.from_dict(TABLES), tmp_path / "a.db"
    for elapsed_s, trials, failure in ((2.0, 100, 3), (0.5, 400, 4)):
        store = open_to_write(spec, path)
        with store.file.writing():
            store.record_session(elapsed_s, 0, trials, (1, "version", "python", "machine"))
            store.fail([(failure, "broken")])
        store.close()
    with SweepResult.open(path) as result:
        expected = {"done": 0, "failed": 2, "left": 3, "elapsed_s": 2.5, "trials_per_s": 800}
        assert result.status().items() >= expected.items()
    other = tmp_path / "b.db"
    raftfast.sweep(spec, other, shard=(4, 5), **ALONE).close()
    with merge(tmp_path / "all.db", [other, path]) as merged:
        assert merged.failures == {4: "broken"}


@pytest.mark.slow
def test_a_merge_keeps_the_most_trials_with_their_samples(tmp_path):
    few, many = tmp_path / "few.db", tmp_path / "many.db"
    tables = {"sweep": {"cluster.nodes": [3, 5]}}
    raftfast.sweep({**tables, "trials": 2}, few, **ALONE).close()
    raftfast.sweep({**tables, "trials": 3}, many, shard=(2, 2), samples=True, **ALONE).close()
    with merge(tmp_path / "all.db", [few, many, few]) as merged:
        assert merged["trials"].tolist() == [2, 3]
        assert len(merged.samples(1)["election_ms"]) == 3


@pytest.mark.slow
def test_a_merge_rejects_different_results_of_the_same_trials(tmp_path, monkeypatch):
    tables, paths = {"trials": 2, "sweep": {"cluster.nodes": [3]}}, [tmp_path / x for x in "ab"]
    raftfast.sweep(tables, paths[0], **ALONE).close()
    monkeypatch.setattr("raftfast.sweeps.point_rows.run_digest", lambda *_: "other")
    raftfast.sweep(tables, paths[1], **ALONE).close()
    with pytest.raises(raftfast.RunError, match="the results of point 0 differ"):
        merge(tmp_path / "all.db", paths)


@pytest.mark.parametrize("shard", [(0, 2), (3, 2)])
def test_shards_count_from_one(shard):
    with pytest.raises(raftfast.InputError, match="with k from 1 to n"):
        raftfast.sweep(TABLES, shard=shard, **ALONE)
