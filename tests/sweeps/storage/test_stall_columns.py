"""Stall metrics are measured when they are first read, and do not depend on earlier queries."""

import csv
import io
import json
import shutil

import numpy as np
import pytest
from matplotlib import pyplot
from matplotlib.text import Text

import raftfast
from raftfast.runs.long_run import precision
from raftfast.sweeps.columns import running_clusters
from raftfast.sweeps.export import FORMATS, export
from raftfast.sweeps.point_judge import PointJudge
from raftfast.sweeps.storage import stall_columns
from raftfast.sweeps.storage.meta_table import STALL_COLUMNS
from tests.support import command

pytestmark = pytest.mark.slow

TABLES = {
    "trials": 10,
    "base": {"under": "leader-crash"},
    "sweep": {"timeouts.scale": [1, 2, 3, 6, 12], "network.latency_ms": [1, 2, 3, 4, 5]},
}
OPTIONS = {"stalls": (0.2, (50, 500)), "jobs": 1, "executor": "threads"}
PAUSES = {"do": "pause", "who": "leader", "every_ms": "5 days", "for_ms": "50..500"}
QUESTIONS = [[], ["needless_per_month<=0.01"], ["needless_per_month<=10"]]


class Plain:
    def timeout_ms(self, draw):
        return draw.uniform_ms


@pytest.fixture(autouse=True)
def _small_samples(monkeypatch):
    monkeypatch.setattr(precision, "DEFAULT", precision.Precision(size=600, pilot_trials=1))


@pytest.fixture
def precise():
    """The same sweep, but without rough values."""
    with raftfast.sweep(TABLES, trials=10_001, **OPTIONS) as result:
        yield result


@pytest.fixture
def measured(monkeypatch):
    """The point and the stage of each measurement."""
    calls = []
    real = PointJudge._measure

    def recorded(judge, scenario, stage, *arguments, **keywords):
        calls.append((scenario, stage))
        return real(judge, scenario, stage, *arguments, **keywords)

    monkeypatch.setattr(PointJudge, "_measure", recorded)
    return calls


def answer(result, where=()):
    return result.recommend(where=where).rows()


def exported(result, form="csv"):
    file = io.BytesIO()
    export(result, form, file)
    return file.getvalue()


def stall_rows(result):
    return list(result.rows(STALL_COLUMNS))


def test_only_the_contenders_become_precise(precise):
    assert "rough" not in precise.columns
    with raftfast.sweep(TABLES, **OPTIONS) as result:
        for where in QUESTIONS:
            expected = answer(precise, where)[0]
            found = answer(result, where)[0]
            assert found["rough"] is False
            assert [found[name] for name in ("timeouts.scale", "failover_tail_ms")] == [
                expected[name] for name in ("timeouts.scale", "failover_tail_ms")
            ]
        differs = [a != b for a, b in zip(stall_rows(result), stall_rows(precise), strict=True)]
        assert result["rough"].tolist() == differs
        assert not differs[answer(result)[0]["worst_point"]]
        assert differs[-1]
        recommendation = result.recommend()
        assert recommendation.rows()[0]["rough"] is False
        assert any(row["rough"] for row in recommendation.rows())
        assert "small samples" in " ".join(str(recommendation).split())


def test_every_format_says_which_points_are_rough(tmp_path):
    with raftfast.sweep(TABLES, tmp_path / "s.db", **OPTIONS) as result:
        flags = [bool(flag) for flag in result["rough"]]
        assert result.to_pandas()["rough"].tolist() == flags
        texts = {form: exported(result, form) for form in FORMATS}
        assert len(list(result.rows(where="rough=true"))) == sum(flags)
    assert len(set(flags)) == 2
    header, *rows = csv.reader(texts["csv"].decode().splitlines())
    assert [json.loads(row[header.index("rough")]) for row in rows] == flags
    assert [row["rough"] for row in json.loads(texts["json"])] == flags
    assert b"| rough |" in texts["md"].splitlines()[0]
    parquet = pytest.importorskip("pyarrow.parquet")
    assert parquet.read_table(io.BytesIO(texts["parquet"]))["rough"].to_pylist() == flags
    for options in (["--per", "scale,latency"], ["--worst"], ["--frontier", "needless_per_month"]):
        table = command.raftfast("top", "s.db", "--by", "failover_ms", *options, cwd=tmp_path)
        assert "small samples" in " ".join(table.stdout.split())


def test_shards_workers_and_interruptions_change_nothing(tmp_path, monkeypatch):
    with raftfast.sweep(TABLES, **OPTIONS) as result:
        expected = answer(result), exported(result)
    with raftfast.sweep(TABLES, **{**OPTIONS, "jobs": 2}) as result:
        assert (answer(result), exported(result)) == expected
    shards = [tmp_path / "1.db", tmp_path / "2.db"]
    for number, path in enumerate(shards, start=1):
        raftfast.sweep(TABLES, path, shard=(number, 2), **OPTIONS).close()
    with raftfast.merge(tmp_path / "merged.db", shards) as result:
        assert (answer(result), exported(result)) == expected

    measured = []
    real = PointJudge._measure

    def interrupted(judge, scenario, stage, *arguments):
        measured.append((scenario, stage))
        if len(measured) == 2:
            raise KeyboardInterrupt
        return real(judge, scenario, stage, *arguments)

    monkeypatch.setattr(PointJudge, "_measure", interrupted)
    with pytest.raises(KeyboardInterrupt):
        raftfast.sweep(TABLES, tmp_path / "interrupted.db", **OPTIONS)
    with raftfast.sweep(TABLES, tmp_path / "interrupted.db", **OPTIONS) as result:
        assert (answer(result), exported(result)) == expected
    assert measured.count(measured[0]) == 1


def test_a_query_changes_neither_the_export_nor_another_answer(tmp_path):
    with raftfast.sweep(TABLES, tmp_path / "s.db", **OPTIONS) as result:
        before = exported(result)
    shutil.copy(tmp_path / "s.db", tmp_path / "read-only.db")
    (tmp_path / "read-only.db").chmod(0o444)
    unchanged = (tmp_path / "read-only.db").read_bytes()
    with raftfast.SweepResult.open(tmp_path / "s.db") as result:
        running_clusters(result).jobs = 1
        answers = [answer(result, where) for where in QUESTIONS]
        assert exported(result) == before
    for name in ("s.db", "read-only.db"):
        with raftfast.SweepResult.open(tmp_path / name) as result:
            running_clusters(result).jobs = 1
            assert [answer(result, where) for where in QUESTIONS[::-1]] == answers[::-1]
            assert exported(result) == before
    assert (tmp_path / "read-only.db").read_bytes() == unchanged


@pytest.mark.parametrize("metric", ["failover_ms", "needless_per_month"])
def test_a_rough_value_decides_no_limit_inside_its_interval(precise, metric):
    with raftfast.sweep(TABLES, **OPTIONS) as result:
        rough, low, high = (result[metric + end] for end in ("", ".low", ".high"))
        limits = (rough + precise[metric]) / 2  # The two values lie on different sides of these.
        is_fooled = (rough != precise[metric]) & (low < limits) & (limits < high)
        point = int(is_fooled.argmax())
        assert is_fooled[point]
        where = [f"{metric}<={limits[point]}"]
        passes = precise[metric][point] <= limits[point]
        assert (point in result.ranked(metric, where=where)) == passes
        assert any(row["point"] == point for row in result.rows(where=where)) == passes
        verdicts = {row["timeouts.scale"]: row["qualifies"] for row in answer(precise, where)}
        for row in answer(result, where):
            assert row["qualifies"] in (None, verdicts[row["timeouts.scale"]])


def test_more_trials_than_the_default_make_all_points_precise(precise, tmp_path):
    with raftfast.sweep(TABLES, tmp_path / "s.db", trials=10_000, **OPTIONS) as result:
        assert result["rough"].any()
    with raftfast.sweep(TABLES, tmp_path / "s.db", trials=10_001, **OPTIONS) as result:
        assert "rough" not in result.columns
        assert stall_rows(result) == stall_rows(precise)


def test_a_sweep_with_code_measures_all_points_for_the_queries_that_cannot_load_it(tmp_path):
    vary = {"strategy": ["uniform", Plain], "scale": [3, 12, 24]}
    with raftfast.sweep("paper", tmp_path / "s.db", vary=vary, trials=10, **OPTIONS) as result:
        expected = result.recommend().setting, exported(result)
    with raftfast.SweepResult.open(tmp_path / "s.db") as result:
        assert not np.isnan(result["failover_ms"]).any()
        assert result.recommend().setting.keys() == expected[0].keys()
        assert result.recommend().setting["timeouts.scale"] == expected[0]["timeouts.scale"]
        assert exported(result) == expected[1]


def test_a_shard_measures_all_its_points_only_for_given_stalls(tmp_path, measured):
    raftfast.sweep(TABLES, tmp_path / "given.db", shard=(1, 5), **OPTIONS).close()
    assert len(measured) == 5
    own = {**TABLES, "base": {"scenario": {"event": [PAUSES]}}}
    raftfast.sweep(own, tmp_path / "own.db", shard=(1, 5), jobs=1, executor="threads").close()
    assert len(measured) == 5


def test_a_named_column_is_measured_once_for_all_points(tmp_path, measured):
    raftfast.sweep(TABLES, tmp_path / "s.db", jobs=1).close()
    for is_first in True, False:
        measured.clear()
        with raftfast.SweepResult.open(tmp_path / "s.db") as result:
            running_clusters(result).jobs = 1
            assert "failover_ms" not in result.columns
            assert (result["failover_ms"] > 0).all()
            assert (result["needless_per_month"] < 1).all()
        assert len({scenario for scenario, _ in measured}) == (25 if is_first else 0)


@pytest.mark.parametrize("form", FORMATS)
def test_a_plain_export_omits_columns_that_take_long_and_were_not_requested(monkeypatch, form):
    if form == "parquet":
        pytest.importorskip("pyarrow")
    monkeypatch.setattr(stall_columns, "_EXPORTED_POINTS_MAX", 24)
    own = {**TABLES, "base": {"scenario": {"event": [PAUSES]}}}
    with raftfast.sweep(own, jobs=1) as result:
        result["failover_ms"]  # Stored values must not change an export.
        with pytest.warns(raftfast.Notice, match="omitted.*failover_ms"):
            assert b"failover_ms" not in exported(result, form)
        with pytest.warns(raftfast.Notice, match="omitted.*failover_ms"):
            assert "failover_ms" not in result.to_pandas()
    with raftfast.sweep(own, jobs=1, stalls="own") as result:
        assert b"failover_ms" in exported(result, form)


def test_a_query_stores_nothing_after_a_sweep_has_changed_the_stalls(tmp_path):
    path = tmp_path / "s.db"
    raftfast.sweep(TABLES, path, jobs=1).close()
    with raftfast.sweep(TABLES, **OPTIONS) as result:
        expected = stall_rows(result)
    with raftfast.SweepResult.open(path) as earlier:
        raftfast.sweep(TABLES, path, **OPTIONS).close()
        earlier["failover_ms"]
    with raftfast.SweepResult.open(path) as result:
        assert stall_rows(result) == expected


def test_a_merge_prefers_precise_values(precise, tmp_path):
    for name, trials in ("precise", 10_001), ("rough", 10):
        raftfast.sweep(
            TABLES, tmp_path / f"{name}.db", trials=trials, shard=(1, 1), **OPTIONS
        ).close()
    for first, second in (("precise", "rough"), ("rough", "precise")):
        parts = [tmp_path / f"{first}.db", tmp_path / f"{second}.db"]
        with raftfast.merge(tmp_path / f"{first}-first.db", parts) as result:
            assert "rough" not in result.columns
            assert stall_rows(result) == stall_rows(precise)


def test_plots_say_which_points_are_rough():
    with raftfast.sweep(TABLES, **OPTIONS) as result:
        rough = int(result["rough"].sum())
        caption = f"{'Most' if rough > 25 / 2 else 'Some'} points are rough estimates."
        for keywords, expected in [
            ({}, "rough: from a small sample"),
            ({"metric": "failover_ms", "x": "scale", "y": "latency"}, caption),
            ({"metric": "failover_ms", "per": "scale,latency"}, caption),
            ({"metric": "p99", "frontier": "needless_per_month"}, caption),
        ]:
            figure = np.ravel(result.plot(**keywords))[0].figure
            texts = [text.get_text() for text in figure.findobj(Text)]
            pyplot.close(figure)
            assert expected in " ".join(" ".join(texts).split())
            if "x" in keywords:
                assert sum("~" in text for text in texts) == rough


def test_a_sweep_without_a_choice_stays_rough():
    vary = {"latency": list(range(1, 22))}
    with raftfast.sweep("paper", vary=vary, scale=12, trials=10, **OPTIONS) as result:
        assert result["rough"].all()
        assert result.recommend().stalls.is_rough.all()
        assert "small samples" in " ".join(str(result).split())


@pytest.mark.parametrize("wanted", ["true", "false"])
def test_the_mark_can_be_a_filter(tmp_path, wanted):
    with raftfast.sweep(TABLES, tmp_path / "a.db", **OPTIONS) as result:
        rows = result.top("failover_ms", where=f"rough={wanted}")
        assert {row["rough"] for row in rows} == {wanted == "true"}
    assert command.raftfast("top", "a.db", f"--where=rough={wanted}", cwd=tmp_path).returncode == 0
