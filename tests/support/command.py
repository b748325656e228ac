"""Runs the command line, in this process or in a subprocess."""

import contextlib
import functools
import io
import os
import re
import subprocess
import sys
from collections.abc import Mapping
from contextlib import redirect_stderr, redirect_stdout
from pathlib import Path
from types import MappingProxyType

from raftfast.cli import main
from .time_limits import PATIENCE_S

ROOT = Path(__file__).resolve().parents[2]
COMMAND = [sys.executable, "-m", "raftfast"]

_NOTHING: Mapping[str, str] = MappingProxyType({})
TERMINAL_VARIABLES = ("NO_COLOR", "FORCE_COLOR", "PYTHONIOENCODING", "COLUMNS", "LINES")
_ADVICE = re.compile(r"raftfast: this is the interpreted backend.*\r?\n")


def environment(changes: Mapping[str, str] = _NOTHING) -> dict[str, str]:
    """Return the environment without the variables that change the output, plus `changes`."""
    env = {key: value for key, value in os.environ.items() if key not in TERMINAL_VARIABLES}
    path = os.pathsep.join(filter(None, [str(ROOT), env.get("PYTHONPATH")]))
    return {**env, "PYTHONPATH": path, "PYTHONUTF8": "1", **changes}


def in_subprocess(test):
    """Run a test in a new interpreter, so that its signals cannot reach other tests."""

    def run_alone():
        code = f"from {test.__module__} import {test.__name__} as test; test.__wrapped__()"
        restore = "import signal; signal.signal(signal.SIGINT, signal.default_int_handler)"
        command = [sys.executable, "-c", f"{restore}; {code}"]
        subprocess.run(command, cwd=ROOT, env=environment(), check=True, timeout=PATIENCE_S)

    return functools.wraps(test)(run_alone)


def without_advice(stderr: str) -> str:
    """The stderr of a command without the advice to install the compiled backend."""
    return _ADVICE.sub("", stderr)


def raftfast(
    *arguments: str, cwd: Path = ROOT, env: Mapping[str, str] | None = None
) -> subprocess.CompletedProcess[str]:
    """The exit code and the output of `raftfast ARGUMENTS`.

    It runs in this process, which saves 0.5 s of imports, unless `env` changes the environment. On
    stderr, the advice to install the compiled backend is left out unless `env` selects pure Python.
    """
    if sys.platform == "win32" and arguments[:1] == ("measure",) and "--help" not in arguments:
        import pytest

        pytest.skip("measure needs Linux or macOS")
    if env is None:
        out, err = (io.TextIOWrapper(io.BytesIO(), encoding="utf-8", newline="") for _ in range(2))
        with contextlib.chdir(cwd), redirect_stdout(out), redirect_stderr(err):
            code = main(arguments)
        texts = []
        for stream in (out, err):
            stream.flush()
            texts.append(stream.buffer.getvalue().decode())  # type: ignore[attr-defined]
        return subprocess.CompletedProcess(arguments, code, texts[0], without_advice(texts[1]))
    done = subprocess.run(
        [*COMMAND, *arguments],
        capture_output=True,
        text=True,
        encoding="utf-8",
        errors="surrogateescape",
        timeout=PATIENCE_S,
        check=False,
        cwd=cwd,
        env=environment(env),
    )
    if "RAFTFAST_PURE" not in env:
        done.stderr = without_advice(done.stderr)
    return done
