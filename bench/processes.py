"""Runs the programs that the benchmarks need."""

import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path

BENCH = Path(__file__).resolve().parent

PYTHON = (sys.executable, "-S")
"""-S disables an editable installation, which would supply modules that an old version lacks."""


class BenchError(Exception):
    """Something could not be built or measured. The message is one line."""


def output_of(
    command: Sequence[str], variables: Mapping[str, str] | None = None, toml: str = ""
) -> str:
    """Run a command in a new folder that has only input.toml. Raises BenchError if it fails."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "input.toml").write_text(toml, encoding="utf-8")
        try:
            done = subprocess.run(
                command, cwd=folder, env=variables, capture_output=True, text=True, check=False
            )
        except FileNotFoundError:
            raise BenchError(f"{command[0]} is not installed") from None
    if done.returncode:
        program = Path(command[0]).name
        raise BenchError(f"{program} exited with code {done.returncode}: {last_line(done.stderr)}")
    return done.stdout.strip()


def last_line(text: str) -> str:
    return text.strip().rpartition("\n")[2] or "no output"
