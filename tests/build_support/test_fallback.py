"""If the translation fails, a user gets the interpreted backend, and a contributor an error."""

import json
import os
import shutil
import subprocess
import sys
import zipfile

import pytest

from tests.support.command import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("both")]


@pytest.fixture
def clone(tmp_path):
    """A copy of the sources and their last build, in which Cython crashes."""
    for name in ("raftfast", "build_support"):
        shutil.copytree(ROOT / name, tmp_path / name, ignore=shutil.ignore_patterns("__pycache__"))
    for name in ("setup.py", "pyproject.toml", "README.md", "LICENSE"):
        shutil.copy(ROOT / name, tmp_path)
    (tmp_path / "Cython/Compiler").mkdir(parents=True)
    (tmp_path / "Cython/__init__.py").write_text("__version__ = '3.99'", "utf-8")
    (tmp_path / "Cython/Compiler/Main.py").write_text("raise TypeError('a new rule')", "utf-8")
    return tmp_path


def python(folder, *arguments, **variables):
    inherited = {name: x for name, x in os.environ.items() if not name.startswith("RAFTFAST_")}
    return subprocess.run(
        [sys.executable, *arguments],
        cwd=folder,
        env=inherited | variables,
        capture_output=True,
        text=True,
        check=False,
    )


def install(folder, kind, **variables):
    """Call the hook that pip calls."""
    code = f"from setuptools import build_meta; build_meta.build_{kind}('dist')"
    return python(folder, "-c", code, **variables)


@pytest.mark.parametrize("kind", ["wheel", "editable"])
def test_a_user_gets_the_interpreted_backend_and_the_reason(clone, kind):
    done = install(clone, kind)
    assert done.returncode == 0, done.stderr
    folder = clone
    if kind == "wheel":
        folder = clone / "installed"
        with zipfile.ZipFile(next(clone.glob("dist/*.whl"))) as wheel:
            wheel.extractall(folder)
    facts = json.loads(python(folder, "-m", "raftfast", "info", "--format=json").stdout)
    assert facts["backend"] == "python"
    assert "Cython 3.99 failed (TypeError: a new rule)" in facts["why"]


@pytest.mark.follows("RAFTFAST_REQUIRE_COMPILED=1 to see the whole error")
def test_an_installation_that_requires_the_compiled_backend_fails(clone):
    done = install(clone, "wheel", RAFTFAST_REQUIRE_COMPILED="1")
    assert done.returncode != 0 and "a new rule" in done.stderr


def test_the_build_of_a_contributor_fails(clone):
    done = python(clone, "setup.py", "build_ext", "--inplace")
    assert done.returncode != 0 and "a new rule" in done.stderr


def test_an_editable_installation_of_rejected_code_fails(clone):
    (clone / "Cython/Compiler/Main.py").write_text("", "utf-8")
    (clone / "raftfast/core/world/rng.py").write_text("SIZE = 3", "utf-8")
    done = install(clone, "editable")
    assert done.returncode != 0 and "rng.py:1: a module has only imports" in done.stderr
