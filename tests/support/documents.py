"""Runs the code blocks of a document, by the rules in tests/project/test_docs.py."""

import code
import contextlib
import io
import os
import re
import shlex
import subprocess
import sys
from difflib import get_close_matches
from itertools import chain
from pathlib import Path

import pytest

from .command import ROOT, environment, raftfast as run
from .next_steps import follow
from .rough import roughen

SAMPLE = ROOT / "raftfast/clusters/sample"
BLOCK = re.compile(r"(?:\bas\s`([^`]+)`:\n\n)?^```(\w+)\n(.*?)^```$", re.M | re.S)
INPUT = re.compile(r"^(\$ (?:.*\\\n)*.*\n|>>> .*\n(?:\.\.\. .*\n)*)", re.M)
VARIES = re.compile(
    r"(?:(?<=\bin )|(?<=^about ))[\d.,]+ (?:us|ms|s|min)\b|[\d.,]+(?=/s\b)|(?<=raftfast )\d[\w.]+"
)


class Session:
    """Runs the blocks of one document in the current directory."""

    def __init__(self) -> None:
        self.python = code.InteractiveConsole({"__name__": "docs"})

    def update(self, block: re.Match[str]) -> str:
        """Return the block with the current output of its commands."""
        name, language, body = block.groups()
        if name:
            Path(name).write_text(body, encoding="utf-8")
        elif language == "python":
            exec(compile(body, "docs", "exec"), self.python.locals)
        elif language == "sh":
            for line in re.split(r"\n| && ", body.replace("\\\n", "")):
                if line.startswith("raftfast ") and "://" not in line:
                    arguments = shlex.split(line, comments=True)[1:]
                    files = ([*map(str, SAMPLE.glob(x))] if x[0] == "*" else [x] for x in arguments)
                    with pytest.MonkeyPatch.context() as patch:
                        if "--plot" not in arguments:  # The output is not compared.
                            roughen(patch)
                        done = run(*chain(*files), cwd=Path())
                    assert done.returncode == 0, (line, done.stderr)
                    follow(done, Path())
        elif language in ("console", "pycon"):
            _, *parts = INPUT.split(body)
            updated = "".join(
                typed + shown(self.output_of(typed), output)
                for typed, output in zip(parts[::2], parts[1::2], strict=True)
            )
            return block[0].replace(body, updated)
        return block[0]

    def output_of(self, typed: str) -> str:
        if typed.startswith("$ "):
            return _output_of_command(typed[2:].replace("\\\n", ""))
        out = io.StringIO()
        with contextlib.redirect_stdout(out), contextlib.redirect_stderr(out):
            is_open = [self.python.push(line[4:]) for line in typed.splitlines()][-1]
            if is_open:  # A blank line ends a loop or a `with`.
                self.python.push("")
        assert "Traceback" not in out.getvalue(), out.getvalue()
        return out.getvalue()


def _output_of_command(line: str) -> str:
    output, (command, _, filters) = "", line.partition(" | ")
    if command.startswith("raftfast "):
        # Run it in this process, which saves 0.3 s of imports.
        command, is_redirected, rest = command.partition(" > ")
        done = run(*shlex.split(command)[1:], cwd=Path())
        follow(done, Path())
        if is_redirected:  # The shell gets a stand-in with the same output and exit code.
            stand_in = f"cat; printf %s {shlex.quote(done.stderr)} >&2; exit {done.returncode}"
            output, line = done.stdout, f"({stand_in}) > {rest}"
            line += f" | {filters}" if filters else ""
        else:
            output, line = done.stdout or done.stderr, filters
    if line:
        path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
        shell = subprocess.run(
            line,
            shell=True,
            check=False,
            env=environment({"PATH": path}),
            input=output,
            capture_output=True,
            encoding="utf-8",
        )
        # Progress, which a slow machine prints on stderr, is not shown; errors are.
        output = shell.stdout or shell.stderr
    return output


def shown(output: str, before: str) -> str:
    """Return the output, abridged like `before`. Lines that differ only in timings are kept."""
    parts, old = output.rstrip().split("\n\n"), before.rstrip().split("\n\n")
    if old.count("...") > 1:  # Excerpts from the middle are recognised by their contents.
        parts = [get_close_matches(part, [*parts, "..."], 1, cutoff=0)[0] for part in old]
    elif "..." in old:
        head, tail = old.index("..."), len(old) - old.index("...") - 1
        parts = [*parts[:head], "...", *parts[len(parts) - tail :]]
    same = {VARIES.sub("#", line): line for line in before.splitlines()}
    lines = "\n\n".join(parts).splitlines()
    return "".join(f"{same.get(VARIES.sub('#', line), line.rstrip())}\n" for line in lines)
