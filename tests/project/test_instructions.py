"""The instruction gate: reading counts, comparing them with the baseline, and skipped checks."""

import json
import subprocess
from pathlib import Path

import pytest

from bench import baseline, commits, counting, instructions, workloads
from bench.baseline import Count, Counts, compare
from bench.processes import BenchError

HERE = {"machine": "x86_64", "python": "3.12.1", "compiler": "GCC: (x) 12.2.0", "cython": "3.3.1"}
DEPENDS_ON = {
    "engine": ("machine", "python", "compiler", "cython"),
    "interpreted": ("machine", "python"),
}
BEFORE = Counts(HERE, {"engine": Count(2000.0, 7.5), "interpreted": Count(400_000.0, 7.5)})


def _now(engine: float = 2000.0, interpreted: float = 400_000.0, **differs: str) -> Counts:
    counts = {"engine": Count(engine, 7.5), "interpreted": Count(interpreted, 7.5)}
    return Counts({**HERE, **differs}, counts)


LOG = """==7== Cachegrind, a cache and branch-prediction profiler
--7-- warning: L3 cache found, using its data for the LL simulation.
==7==
==7== I{}refs:      1,038,900,174
"""


@pytest.mark.parametrize("space", ["   ", " "], ids=["valgrind 3.19", "valgrind 3.21"])
def test_the_count_is_read_from_the_log(space):
    assert counting.instructions_of(LOG.format(space)) == 1_038_900_174


@pytest.mark.parametrize("log", ["", "==7== Command: python", "valgrind: fatal error: no ld.so"])
def test_a_log_without_a_count_is_an_error(log):
    with pytest.raises(BenchError, match="did not count"):
        counting.instructions_of(log)


@pytest.mark.parametrize(
    ("extension", "compiler", "cython"),
    [
        (
            b"\0GCC: (Debian 12.2.0-14+deb12u1) 12.2.0\0\0_cython_3_3_1\0",
            "GCC: (Debian 12.2.0-14+deb12u1) 12.2.0",
            "3.3.1",
        ),
        (
            b"\0clang version 16.0.6 (https://x)\0_cython_3_4_0a1.y\0",
            "clang version 16.0.6",
            "3.4.0a1",
        ),
        (b"\0GCC: (x) 12.2.0\0GCC: (x) 9.1.0\0", "GCC: (x) 12.2.0, GCC: (x) 9.1.0", "unknown"),
        (b"", "unknown", "unknown"),
    ],
)
def test_the_compiler_and_cython_versions_are_read_from_an_extension(extension, compiler, cython):
    assert counting.built_by(extension) == {"compiler": compiler, "cython": cython}


@pytest.mark.parametrize(
    ("now", "verdicts", "code"),
    [
        pytest.param(_now(), ["same", "same"], 0, id="unchanged"),
        pytest.param(_now(engine=2098.0), ["same", "same"], 0, id="within-tolerance"),
        pytest.param(_now(engine=2102.0), ["more", "same"], 3, id="more"),
        pytest.param(_now(engine=1890.0), ["fewer", "same"], 0, id="fewer"),
        pytest.param(
            _now(engine=1000.0, interpreted=430_000.0), ["fewer", "more"], 3, id="fewer-and-more"
        ),
        pytest.param(
            _now(compiler="GCC: (x) 13.1.0"),
            ["not comparable: compiler is GCC: (x) 13.1.0, was GCC: (x) 12.2.0", "same"],
            4,
            id="other-compiler",
        ),
        # A regression counts even if another workload is not comparable.
        pytest.param(
            _now(interpreted=500_000.0, cython="3.4.0"),
            ["not comparable", "more"],
            3,
            id="other-cython",
        ),
        pytest.param(
            _now(engine=4000.0, python="3.13.0"),
            ["not comparable", "not comparable"],
            4,
            id="other-python",
        ),
        pytest.param(
            Counts(HERE, {"engine": Count(2000.0)}),
            ["same", "not counted now"],
            4,
            id="missing-workload",
        ),
    ],
)
def test_instruction_counts_determine_the_verdict_and_exit_code(now, verdicts, code):
    rows = compare(BEFORE, now, DEPENDS_ON)
    for row, expected in zip(rows, verdicts, strict=True):
        assert row.verdict(5.0).startswith(expected)
    assert baseline.exit_code(rows, 5.0) == code


def test_a_workload_missing_in_the_baseline_is_reported():
    before = Counts(HERE, {"engine": Count(2000.0)})
    rows = compare(before, _now(), DEPENDS_ON)
    assert [row.why for row in rows] == ["", "not in the baseline"]
    assert baseline.exit_code(rows, 5.0) == baseline.NOT_COMPARABLE


def test_counts_can_be_written_and_read():
    assert Counts.from_json(BEFORE.to_json()) == BEFORE


@pytest.mark.parametrize(
    "text",
    [
        "",
        "[]",
        '{"environment": {}}',
        '{"environment": {}, "workloads": {"engine": 2000}}',
        '{"environment": {}, "workloads": {"engine": {"instruction": 2000}}}',
        '{"environment": {}, "workloads": {"engine": {"instructions": 0}}}',
    ],
)
def test_an_invalid_baseline_is_rejected(text):
    with pytest.raises(ValueError, match="not a baseline"):
        Counts.from_json(text)


@pytest.fixture
def counted(monkeypatch: pytest.MonkeyPatch):
    """Replaces valgrind: sets what `environment` and `count` return, and records the calls."""
    fake = {"environment": dict(HERE), "count": 2000.0, "calls": []}

    def count(names, jobs, path=None):
        fake["calls"].append((tuple(names), path))
        return {name: Count(fake["count"], 7.5) for name in names}

    def environment(path=None):
        return dict(HERE) if path is not None else fake["environment"]

    monkeypatch.setattr(instructions.shutil, "which", lambda name: f"/usr/bin/{name}")
    monkeypatch.setattr(instructions, "environment", environment)
    monkeypatch.setattr(instructions, "count", count)
    return fake


@pytest.fixture
def saved(tmp_path: Path, counted) -> Path:
    path = tmp_path / "kept.json"
    assert instructions.main(["--save", str(path)]) == 0
    return path


def test_without_valgrind_the_gate_is_skipped(monkeypatch, capsys, tmp_path):
    monkeypatch.setenv("PATH", str(tmp_path))
    assert instructions.main(["--against", "bench/instructions.json"]) == 4
    out, err = capsys.readouterr()
    assert out == ""
    assert err == "instructions: SKIPPED: valgrind is not installed\n"


def test_the_gate_compares_counts_with_the_baseline(saved, counted, capsys):
    assert instructions.main(["--against", str(saved)]) == 0
    counted["count"] = 2400.0
    capsys.readouterr()
    assert instructions.main(["--against", str(saved)]) == 3
    out, err = capsys.readouterr()
    assert "+20.00 %" in out
    assert err.count("\n") == 1
    assert "REGRESSION: more than 5 % above the baseline: c0, " in err
    assert instructions.main(["--against", str(saved), "--threshold", "25"]) == 0


def test_a_missing_or_invalid_baseline_is_reported(tmp_path, counted, capsys):
    path = tmp_path / "none.json"
    assert instructions.main(["--against", str(path)]) == 4
    path.write_text("{}", "utf-8")
    assert instructions.main(["--against", str(path)]) == 4
    err = capsys.readouterr().err
    assert err.count("SKIPPED") == err.count("\n") == 2
    assert counted["calls"] == []


def test_another_compiler_is_not_comparable(saved, counted, capsys):
    counted["environment"] = {**HERE, "compiler": "GCC: (x) 13.1.0"}
    counted["count"] = 9000.0
    assert instructions.main(["--against", str(saved)]) == 3  # Workloads that need no compiler.
    counted["environment"] = {**HERE, "python": "3.13.0"}
    assert instructions.main(["--against", str(saved)]) == 4
    skipped = capsys.readouterr().err.splitlines()[-1]
    assert skipped.startswith("instructions: SKIPPED: c0, ")
    assert skipped.endswith(": not comparable: python is 3.13.0, was 3.12.1")


@pytest.mark.parametrize(
    ("python", "before", "count", "code"),
    [
        ("3.13.0", 2000.0, 2000.0, 0),
        ("3.13.0", 2000.0, 2400.0, 3),
        # The machine counts more than the one of the baseline, for a reason that is not recorded.
        (HERE["python"], 2400.0, 2400.0, 0),
        (HERE["python"], 2000.0, 2400.0, 3),
    ],
)
def test_the_commit_of_the_baseline_is_rebuilt(
    saved, counted, monkeypatch, python, before, count, code
):
    counted["environment"] = {**HERE, "python": python}
    site = Path("/somewhere/site")

    def environment(path=None):
        return counted["environment"]

    def counts(names, jobs, path=None):
        value = before if path == site else count
        return {name: Count(value, 7.5) for name in names}

    monkeypatch.setattr(instructions, "environment", environment)
    monkeypatch.setattr(instructions, "count", counts)
    monkeypatch.setattr(instructions, "last_commit", lambda path: "c0ffee")
    monkeypatch.setattr(instructions, "build_commit", lambda commit: site)
    assert instructions.main(["--against", str(saved), "--rebuild"]) == code


def test_the_gate_is_skipped_if_the_commit_cannot_be_built(saved, counted, monkeypatch, capsys):
    counted["environment"] = {**HERE, "python": "3.13.0"}

    def fail(path):
        raise BenchError("this clone is shallow")

    monkeypatch.setattr(instructions, "last_commit", fail)
    assert instructions.main(["--against", str(saved), "--rebuild"]) == 4
    out, err = capsys.readouterr()
    assert "this clone is shallow" in out + err
    assert "SKIPPED" in err


def test_the_commit_that_saved_a_baseline_is_found(tmp_path):
    def git(*arguments: str) -> str:
        who = ["-c", "user.name=x", "-c", "user.email=x@y"]
        done = subprocess.run(
            ["git", *who, *arguments], cwd=tmp_path, check=True, capture_output=True, text=True
        )
        return done.stdout.strip()

    path = tmp_path / "kept.json"
    git("init", "-q")
    path.write_text("1", "utf-8")
    with pytest.raises(BenchError, match="uncommitted"):
        commits.last_commit(path)
    git("add", ".")
    git("commit", "-q", "-m", "one")
    saved = git("rev-parse", "HEAD")
    (tmp_path / "other").write_text("1", "utf-8")
    git("add", ".")
    git("commit", "-q", "-m", "two")
    assert commits.last_commit(path) == saved
    path.write_text("2", "utf-8")
    with pytest.raises(BenchError, match="uncommitted"):
        commits.last_commit(path)


def test_the_stored_baseline_has_every_workload():
    path = counting.BENCH / "instructions.json"
    kept = Counts.from_json(path.read_text(encoding="utf-8"))
    assert list(kept.workloads) == list(workloads.WORKLOADS)
    needed = {key for workload in workloads.WORKLOADS.values() for key in workload.depends_on}
    assert needed <= set(kept.environment)
    assert kept.to_json() == path.read_text(encoding="utf-8")


@pytest.mark.sampled
@pytest.mark.parametrize("name", [n for n, w in workloads.WORKLOADS.items() if w.prepare])
def test_a_workload_runs_the_requested_units(name, both):
    run = workloads.WORKLOADS[name].prepare()
    few, more = run(3), run(12)
    assert 3 <= few < more == run(12)


def test_a_trial_has_as_many_events_as_in_the_stored_baseline(both):
    """If this fails, the simulation has changed, and the baseline must be updated."""
    text = (counting.BENCH / "instructions.json").read_text(encoding="utf-8")
    workload = workloads.WORKLOADS["c0"]
    events = workload.prepare()(workload.size) / workload.size
    assert events == json.loads(text)["workloads"]["c0"]["events"]
