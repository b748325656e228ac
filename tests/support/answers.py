"""Pins the values and verdicts that commands give for small inputs.

Each file in tests/data/answers has comments, command lines after "$ ", and one line for each value
of the last command. Null is left out. The commands can name the inputs in answer_inputs.py. To add
a case, write its comment and its commands. Then update all files, and read their diff:

    RAFTFAST_REWRITE=1 pytest -k pinned_answers
"""

import csv
import io
import json
import math
import os
import re
import shlex
from contextlib import suppress
from pathlib import Path

import pytest

from . import answer_inputs
from .command import ROOT, raftfast

ANSWERS = ROOT / "tests/data/answers"
DIGITS = 8
TOLERANCE = {"rel_tol": 1e-6, "abs_tol": 1e-12}
"""Libraries and processors differ in the last digits of floats."""

_LEFT_OUT = {"raftfast", "read", "notes", "source", "date", "subject", "digest", "reference_digest"}
_LEFT_OUT.add("running")  # The interpreted backend does not measure it.
_SENTENCES = {"words", "problem", "extra"}
"""Only the numbers in these sentences are pinned."""
_LABELS = ("benchmark", "scenario", "name", "metric", "threshold", "index", "point")
"""The fields that identify an item of a list. They appear in the paths of its values."""
_NUMBER = re.compile(r"(?<![\w.])[-+]?\d[\d,]*(?:\.\d+)?(?:e[-+]?\d+)?")
_SWEPT = {}
"""The results file that each sweep has written in this process."""


def cases(command):
    """Parametrize a test with the `path` of each case of a command."""
    paths = sorted((ANSWERS / command).rglob("*.txt"))
    return pytest.mark.parametrize("path", paths, ids=lambda path: path.stem)


def assert_pinned(path):
    """Run a case in the current folder, and compare its values with the stored values."""
    lines = path.read_text("utf-8").splitlines()
    head = [line for line in lines if line.startswith(("#", "$ "))]
    values = output_values([line[2:] for line in head if line.startswith("$ ")])
    stored = pinned_values(path)
    if os.environ.get("RAFTFAST_REWRITE"):
        # Keep the stored digits of an equal value, so that the diff shows only real changes.
        kept = {name: old for name, old in stored.items() if _is_close(values.get(name), old)}
        body = [f"{name} = {json.dumps(kept.get(name, new))}" for name, new in values.items()]
        path.write_text("\n".join([*head, "", *body, ""]), "utf-8")
        return
    differences = {
        name: (stored.get(name), values.get(name))
        for name in stored | values
        if not _is_close(values.get(name), stored.get(name))
    }
    assert not differences


def pinned_values(path):
    lines = path.read_text("utf-8").splitlines()
    pairs = (line.rsplit(" = ", 1) for line in lines if line and line[0] not in "#$")
    return {name: json.loads(value) for name, value in pairs}


def _is_close(value, stored):
    if isinstance(value, list) and isinstance(stored, list):
        return len(value) == len(stored) and all(map(_is_close, value, stored))
    if {type(value), type(stored)} <= {int, float}:
        return math.isclose(value, stored, **TOLERANCE)
    return value == stored


def output_values(commands):
    """Run the commands, and return the exit code and the values of the last command."""
    *preparations, last = (answer_inputs.prepared(shlex.split(line)[1:]) for line in commands)
    for arguments in preparations:
        _prepare(*arguments)
    done = raftfast(*last, "--format=json", cwd=Path.cwd())
    assert done.stdout, done.stderr
    output = json.loads(done.stdout)
    if last[0] == "check":
        output = _with_csv_verdicts(output, raftfast(*last, "--format=csv", cwd=Path.cwd()).stdout)
    return {"exit code": done.returncode, **dict(_values(output, ""))}


def _prepare(*arguments):
    """Run a command before the last one. Cases that begin with the same sweep share its file."""
    results = Path("s.db")
    is_new_sweep = arguments[0] == "sweep" and results.name in arguments and not results.exists()
    if is_new_sweep and arguments in _SWEPT:
        results.write_bytes(_SWEPT[arguments])
        return
    done = raftfast(*arguments, cwd=Path.cwd())
    assert done.returncode in (0, 3), done.stderr
    if is_new_sweep:
        _SWEPT[arguments] = results.read_bytes()


def _with_csv_verdicts(charted, csv_text):
    """The JSON of `check` has only the worst verdicts, so all are taken from the CSV."""
    results = []
    for row in csv.DictReader(io.StringIO(csv_text)):
        if row["metric"] != "throughput":
            results.append({name: _number(cell) for name, cell in row.items() if cell})
    charted = [row for row in charted if not row["name"].endswith(": time")]
    for row in charted:
        del row["status"], row["threshold"]
        row["extra"] = [
            line for line in row["extra"].splitlines() if re.match(r"\S+: [\d>w]", line)
        ]
    return {"results": results, "charted": charted}


def _number(text):
    with suppress(ValueError):
        return float(text.replace(",", ""))
    return text


def _values(value, path):
    """Yield the path and the value of each leaf in a JSON document."""
    if isinstance(value, dict):
        for name, part in value.items():
            if name in _SENTENCES:
                numbers = [_number(text) for text in _NUMBER.findall(str(part))]
                yield from _values(numbers, f"{path}.{name}")
            elif name not in _LEFT_OUT:
                yield from _values(part, f"{path}.{name}".lstrip("."))
    elif isinstance(value, list) and any(isinstance(item, dict | list) for item in value):
        yield from _item_values(value, path)
    elif isinstance(value, list):
        if any(item is not None for item in value):
            yield path, [_rounded(item) for item in value]
    elif value is not None:
        yield path, _rounded(value)


def _item_values(items, path):
    labels = [_label(item) for item in items]
    has_labels = all(labels) and len(set(labels)) == len(labels)
    for place, item in enumerate(items):
        if has_labels:
            rest = {name: part for name, part in item.items() if name not in _LABELS}
            yield from _values(rest, f"{path}[{labels[place]}]")
        else:
            yield from _values(item, f"{path}[{place}]")


def _label(item):
    if not isinstance(item, dict):
        return ""
    label = " ".join(str(item[name]) for name in _LABELS if name in item)
    return label.replace("measured elections", "").strip(": ")


def _rounded(value):
    if not isinstance(value, float):
        return value
    value = float(f"{value:.{DIGITS}g}")
    return int(value) if value.is_integer() else value
