"""Printed commands can be pasted into the shells of each system."""

import ast
import subprocess
import sys

from raftfast._util import command_lines
from raftfast._util.command_lines import command_line, quoted
from tests.support.command import ROOT, raftfast

WORDS = [
    "plain",
    r"ci\three.toml",
    "C:\\two words\\",
    "low_ms + 20*server",
    "p99<=+10%",
    "nodes=3,5",
    'log="equal"',
    "a&b|c^d",
    "-p.x",
    "",
]


def test_the_shell_of_this_system_reads_back_every_word():
    line = command_line([sys.executable, "-c", "import sys; print(sys.argv[1:])", *WORDS])
    done = subprocess.run(line, shell=True, capture_output=True, encoding="utf-8", check=True)
    assert ast.literal_eval(done.stdout) == WORDS


def test_windows_gets_one_line_with_double_quotes_only_where_needed(monkeypatch):
    monkeypatch.setattr(command_lines, "IS_WINDOWS", True)
    assert [quoted(word) for word in WORDS[:3]] == ["plain", r"ci\three.toml", r'"C:\two words\\"']
    words = [
        "--strategy",
        "low_ms + 20*server + 100*u",
        "-p",
        "latency=10..40ms",
        "-p",
        "loss=0.01",
    ]
    text = raftfast("run", "paper", "-n", "5", "--format", "md", *words).stdout
    (line,) = [line for line in text.splitlines() if "raftfast run paper" in line]
    assert "loss=0.01" in line and '"low_ms + 20*server + 100*u"' in line


def test_no_other_module_quotes_a_command():
    texts = {path.name: path.read_text("utf-8") for path in (ROOT / "raftfast").rglob("*.py")}
    quoting = [
        name for name, text in texts.items() if "shlex.quote" in text or "shlex.join" in text
    ]
    assert quoting == ["command_lines.py"]
