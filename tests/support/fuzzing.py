"""Fuzzing of the files that commands read: seeded mutations, and a harness that runs commands.

A server process that has imported raftfast forks for each command. This takes milliseconds; a new
interpreter would take half a second.

    def test_...(tmp_path):
        fuzz(tmp_path / "scenario.toml", content, "run", "{}", "-n", "10")
"""

import atexit
import functools
import gc
import importlib
import json
import os
import pkgutil
import random
import re
import signal
import subprocess
import sys
import tempfile
import traceback
from collections.abc import Callable
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path

from .command import ROOT, environment, without_advice
from .examples import seeds
from .time_limits import PATIENCE_S

SECONDS = 20
MEMORY = 2**30
MESSAGE = 2000
"""The longest acceptable message on stderr, in characters."""

_WORDS = r'''
0 -0.0 -1 1 2 0.5 1e-320 1e9 1e10 1e308 1e999 nan -inf inf NaN Infinity 0x7f 1_0
2147483647 2147483648 4294967296 9007199254740993 9223372036854775807 9223372036854775808
-9223372036854775809 18446744073709551615 18446744073709551616
null true false "" '' [] {} [[]] [1,2] {a=1} {"a":1} 1979-05-27 \u0000 \ud800 """ " ' , ; = # \ \n
%s {0} ../.. / /dev/zero ~nobody
'''
_CHARACTERS = "\0\t\r\n\x85\u2028\ufeff\ud800\U0001f600é٣"
_LONG = ("9" * 400, "9" * 5000, "a" * 100_000, "a." * 5000, "\x1b[31m", "\x1b]0;title\a")
_NESTED = ("[" * 5000, "[" * 500 + "]" * 500, "{a=" * 2000, '{"a":' * 5000)
_EXTREMES = [
    *(b"", b"\r\n", b"\xff", b"\xc3", b"\xff\xfe", b"\xfe\xff\0a"),
    *(
        text.encode("utf-8", "surrogatepass")
        for text in (*_WORDS.split(), *_CHARACTERS, *_LONG, *_NESTED)
    ),
]
_TOKEN = re.compile(rb'"[^"\n]*"|[-+.\w]+|[^\s\w]')


@dataclass(frozen=True)
class Ended:
    """The result of a command.

    `code` is the exit code or the negated signal number, and `memory` is the peak in bytes.
    """

    code: int
    stdout: str
    stderr: str
    memory: int

    @property
    def problem(self) -> str | None:
        """Return a problem that no input could justify, or None."""
        lines = without_advice(self.stderr).splitlines()
        if self.code in (-signal.SIGXCPU, -signal.SIGALRM):
            return f"took more than {SECONDS} s of CPU time, or hung"
        if self.memory > MEMORY or "out of memory" in self.stderr:
            return f"needs more than {MEMORY // 2**20} MiB"
        if self.code not in range(5):
            return f"exit code {self.code}"
        if self.code and len(lines) != 1:
            return f"exit code {self.code} and {len(lines)} lines on stderr"
        if any(len(line) > MESSAGE or "Traceback" in line or "Warning:" in line for line in lines):
            return "stderr is not a message for users"
        return None


def raftfast(*arguments: str | Path, cwd: Path = ROOT) -> Ended:
    """Run `raftfast ARGUMENTS` within SECONDS and MEMORY. Standard input is empty."""
    if not hasattr(os, "fork"):
        import pytest

        pytest.skip("needs fork and limits on resources, which Windows lacks")
    server = _server()
    assert server.stdin is not None and server.stdout is not None
    server.stdin.write(json.dumps([str(cwd), *map(str, arguments)]) + "\n")
    server.stdin.flush()
    return Ended(**json.loads(server.stdout.readline()))


def fuzz(path: Path, content: str | bytes, *arguments: str, count: int = 3) -> None:
    """Write mutations of `content` to `path`, run a command on each, and fail if any has a problem.

    "{}" in `arguments` stands for `path`. Files that failed are kept beside it, with their number.
    """
    if isinstance(content, str):
        content = content.encode()
    command_line = [word.replace("{}", str(path)) for word in arguments]
    path.write_bytes(content)
    ended = raftfast(*command_line, cwd=path.parent)
    assert ended.code in {0, 3}, ended  # The original file must be valid.
    failures = []
    for number in seeds(count):
        changed = mutated(content, random.Random(f"{path.name} {number}"))
        path.write_bytes(changed)
        ended = raftfast(*command_line, cwd=path.parent)
        if ended.problem:
            kept = path.with_name(f"{number}-{path.name}")
            kept.write_bytes(changed)
            failures.append(f"{kept}: {ended.problem}: {ended.stderr[-200:]!r}")
    assert not failures, f"{len(failures)} of raftfast {' '.join(command_line)}\n" + "\n".join(
        failures
    )


def mutated(data: bytes, rng: random.Random) -> bytes:
    """Return `data` with one to eight changes, the same for the same state of `rng`."""
    for _ in range(rng.choice((1, 1, 1, 2, 3, 8))):
        data = rng.choice(_MUTATIONS)(data, rng)
    return data


def _flip(data: bytes, rng: random.Random) -> bytes:
    at = rng.randrange(len(data) + 1)
    return (
        data[:at]
        + bytes(byte ^ 1 << rng.randrange(8) for byte in data[at : at + 1])
        + data[at + 1 :]
    )


def _insert(data: bytes, rng: random.Random) -> bytes:
    at = rng.randrange(len(data) + 1)
    return (
        data[:at]
        + rng.choice((rng.randbytes(rng.randint(1, 9)), rng.choice(_EXTREMES)))
        + data[at:]
    )


def _cut(data: bytes, rng: random.Random) -> tuple[bytes, bytes, bytes]:
    """Split into three parts; the length of the middle one is log-uniform."""
    start = rng.randrange(len(data) + 1)
    end = min(len(data), start + int(2 ** rng.uniform(0, len(data).bit_length())))
    return data[:start], data[start:end], data[end:]


def _delete(data: bytes, rng: random.Random) -> bytes:
    before, _, after = _cut(data, rng)
    return before + after


def _duplicate(data: bytes, rng: random.Random) -> bytes:
    before, part, after = _cut(data, rng)
    return before + part * rng.choice((2, 2, 3, 50)) + after


def _swap(data: bytes, rng: random.Random) -> bytes:
    before, part, after = _cut(data, rng)
    second, third, rest = _cut(after, rng)
    return before + third + second + part + rest


def _repeat_line(data: bytes, rng: random.Random) -> bytes:
    """Repeat a line elsewhere, which duplicates keys, tables and headings."""
    lines = data.splitlines(keepends=True)
    if lines:
        lines.insert(rng.randrange(len(lines) + 1), rng.choice(lines))
    return b"".join(lines)


def _replace(data: bytes, rng: random.Random) -> bytes:
    """Replace a token with an extreme value or with another token of the file."""
    tokens = list(_TOKEN.finditer(data))
    if not tokens:
        return data
    token = rng.choice(tokens)
    new = rng.choice((rng.choice(_EXTREMES), rng.choice(_EXTREMES), rng.choice(tokens)[0]))
    return data[: token.start()] + new + data[token.end() :]


_MUTATIONS: tuple[Callable[[bytes, random.Random], bytes], ...] = (
    *(_flip, _insert, _delete, _duplicate, _swap, _repeat_line),
    *(_replace, _replace, _replace, _replace),
)


@functools.cache
def _server() -> subprocess.Popen[str]:
    """Start a process that responds to each line [folder, argument, ...] with an Ended in JSON."""
    server = subprocess.Popen(
        [sys.executable, "-m", "tests.support.fuzzing"],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        cwd=ROOT,
        env=environment(),
    )
    atexit.register(server.kill)
    return server


def _serve() -> None:
    for name in ("scipy.stats", *_modules()):  # Forked processes then need not import them.
        importlib.import_module(name)
    # Otherwise each check would measure its throughput for a quarter of a second.
    sys.modules["raftfast.checks.baselines.throughput"].TURN_S = 2e-4
    gc.freeze()
    for line in sys.stdin:
        cwd, *arguments = json.loads(line)
        print(json.dumps(asdict(_forked(cwd, arguments))), flush=True)  # noqa: T201


def _modules() -> list[str]:
    """Every module of raftfast except the engine, because each command selects its backend."""
    import raftfast

    names = [module.name for module in pkgutil.walk_packages(raftfast.__path__, "raftfast.")]
    excluded = ("raftfast.core", "raftfast._compiled", "raftfast.__main__")
    return [name for name in names if not name.startswith(excluded)]


def _forked(cwd: str, arguments: list[str]) -> Ended:
    with tempfile.TemporaryFile() as stdout, tempfile.TemporaryFile() as stderr:
        process = os.fork()
        if not process:
            code = 1
            try:
                os.setpgid(0, 0)
                os.chdir(cwd)
                with open(os.devnull, "rb") as stdin:
                    for number, file in enumerate((stdin, stdout, stderr)):
                        os.dup2(file.fileno(), number)
                _limit()
                code = _command(arguments)
            finally:
                os._exit(code)
        _, status, usage = os.wait4(process, 0)
        with suppress(ProcessLookupError):  # Kill remaining worker processes.
            os.killpg(process, signal.SIGKILL)
        texts = []
        for file in (stdout, stderr):
            file.seek(0)
            texts.append(file.read().decode("utf-8", "backslashreplace"))
    unit = 1 if sys.platform == "darwin" else 1024
    return Ended(os.waitstatus_to_exitcode(status), *texts, memory=usage.ru_maxrss * unit)


def _limit() -> None:
    import resource

    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    if sys.platform == "linux":  # Elsewhere only the peak is checked, at the end.
        used = int(Path("/proc/self/statm").read_text("utf-8").split()[0]) * resource.getpagesize()
        resource.setrlimit(resource.RLIMIT_AS, (used + MEMORY, used + MEMORY))
    # The limit is on CPU time, which does not grow when the machine is busy.
    resource.setrlimit(resource.RLIMIT_CPU, (SECONDS, SECONDS + 1))
    signal.alarm(PATIENCE_S)


def _command(arguments: list[str]) -> int:
    """Run the command line as the installed script does, and return its exit code."""
    from raftfast.__main__ import main

    sys.argv = ["raftfast", *arguments]
    try:
        code = main()
        sys.stdout.flush()
    except BaseException:
        traceback.print_exc()
        code = 1
    sys.stderr.flush()
    return code


if __name__ == "__main__":
    _serve()
