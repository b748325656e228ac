"""A change of the core's code outdates the compiled simulator, and no other change does."""

import ast
import importlib.util
import re
import shutil
import subprocess
import sys

import pytest

from raftfast.errors import RaftfastError
from tests.support.command import ROOT

# Load the module by its path, because importing its package fails while the build is outdated.
_SPEC = importlib.util.spec_from_file_location(
    "raftfast._compiled.freshness", ROOT / "raftfast/_compiled/freshness.py"
)
freshness = importlib.util.module_from_spec(_SPEC)
_SPEC.loader.exec_module(freshness)

SOURCE = '''"""A module."""
LIMIT = 1
"""A constant."""

class Server:
    """A class."""

    def step(self, term):
        """A method."""
        if term > LIMIT:  # A comment.
            self.role = "leader"
        return term
'''


@pytest.fixture
def package(tmp_path, monkeypatch):
    monkeypatch.setattr(freshness, "_PACKAGE", str(tmp_path))
    for name, text in {"core/raft.py": SOURCE, "core/rng.py": "", "_compiled/a.h": ""}.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text, "utf-8")
    return tmp_path


@pytest.mark.parametrize(
    ("old", "new", "is_fresh"),
    [
        ("A comment.", "Another\n            # comment.", True),
        ("A module.", "The module.", True),
        ("A constant.", "The constant.", True),
        ('"""A class."""', "", True),
        ("A method.", "The\nmethod.", True),
        ("LIMIT = 1", "LIMIT = 1.0", False),
        ("term > LIMIT", "term >= LIMIT", False),
        ('"leader"', '"follower"', False),
        ("        return", "            return", False),
        ("step(self, term)", "step(self, term: int)", False),
        ("class Server:", "class Server", False),
    ],
)
def test_only_the_code_of_a_file_counts(package, old, new, is_fresh):
    stamp = freshness.current_stamp()
    (package / "core/raft.py").write_bytes(SOURCE.replace(old, new).encode())
    later = freshness.current_stamp()
    assert later != stamp
    assert freshness.is_fresh(stamp) == is_fresh
    assert (freshness.code_digest(later) == freshness.code_digest(stamp)) == is_fresh


def test_the_line_endings_of_a_checkout_do_not_count(package):
    stamp = freshness.current_stamp()
    (package / "core/raft.py").write_bytes(SOURCE.replace("\n", "\r\n").encode())
    assert freshness.current_stamp() == stamp


@pytest.mark.parametrize(
    ("name", "is_fresh"),
    [
        ("core/new.py", False),
        ("_compiled/a.h", False),
        ("_compiled/new.pxd", False),
        ("core/README.md", True),
        ("core/.#raft.py", True),
    ],
)
def test_only_the_files_that_are_compiled_count(package, name, is_fresh):
    stamp = freshness.current_stamp()
    (package / name).write_text("# Python would ignore this line.", "utf-8")
    assert freshness.is_fresh(stamp) == is_fresh


def test_a_deleted_file_outdates_the_build(package):
    stamp = freshness.current_stamp()
    (package / "core/rng.py").unlink()
    assert not freshness.is_fresh(stamp)


def test_only_changed_files_are_parsed(package, monkeypatch):
    stamp, parsed, parse = freshness.current_stamp(), [], ast.parse
    (package / "core/rng.py").write_text("# A comment.", "utf-8")
    with monkeypatch.context() as patch:
        patch.setattr(ast, "parse", lambda content: parsed.append(content) or parse(content))
        assert freshness.is_fresh(stamp)
    assert parsed == [b"# A comment."]


def test_a_build_from_other_sources_is_rejected(both, package):
    with pytest.raises(RaftfastError, match="run `pip install -e"):
        freshness.check()


@pytest.fixture
def pytest_after_a_change(both, tmp_path, monkeypatch):
    """A function that runs pytest in a copy of the repository, whose core has been edited."""
    monkeypatch.delenv("PYTEST_ADDOPTS", raising=False)
    monkeypatch.delenv("RAFTFAST_PURE", raising=False)
    monkeypatch.delenv("RAFTFAST_REQUIRE_COMPILED", raising=False)
    for name in ("raftfast", "tests/support", "bench"):
        shutil.copytree(ROOT / name, tmp_path / name)
    tests = (
        "__init__.py",
        "conftest.py",
        "core/shortcut_scenarios.py",
        "core/shortcuts/lanes/test_lanes.py",
        "build_support/test_freshness.py",
    )
    for name in tests:
        (tmp_path / "tests" / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / "tests" / name, tmp_path / "tests" / name)
    shutil.copy(ROOT / "pyproject.toml", tmp_path)
    (tmp_path / "build_support").mkdir()
    with (tmp_path / "raftfast/core/protocol/raft.py").open("a", encoding="utf-8") as file:
        file.write("CHANGED = 1\n")

    def run(*arguments):
        command = [sys.executable, "-m", "pytest", *arguments]
        return subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)

    return run


@pytest.mark.slow
@pytest.mark.parametrize("folder", ["tests", "bench"])
def test_pytest_stops_with_one_line_after_a_change_of_the_code(pytest_after_a_change, folder):
    done = pytest_after_a_change(folder)
    (line,) = (done.stdout + done.stderr).strip().splitlines()
    assert "run `pip install -e .`" in line
    assert done.returncode == pytest.ExitCode.USAGE_ERROR


@pytest.mark.slow
def test_the_interpreted_backend_tests_a_change_without_a_build(pytest_after_a_change, monkeypatch):
    monkeypatch.setenv("RAFTFAST_PURE", "1")
    done = pytest_after_a_change("-n0", "-k", "clients_write or other_sources or deleted_file")
    assert done.returncode == 0, done.stdout
    skipped = int(re.search(r"1 passed, (\d+) skipped", done.stdout)[1])
    assert f"Skipped comparisons of lanes: {skipped - 1}." in done.stdout
