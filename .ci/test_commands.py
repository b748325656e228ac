"""A short test of each command. It needs no extras, so that it can run on every platform."""

import re
import subprocess
import sys
import tempfile
from pathlib import Path

COMMANDS = """
info
presets paper
strategies
run -n 20000 --plot run.svg
sweep paper -L cluster.nodes=3,5 -n 200 -j 2 -o points.db
status points.db
top points.db
export points.db -o points.csv
merge merged.db points.db
compare etcd-3.4 etcd-3.5 -n 500
rank paper --strategy uniform --strategy rotating-slots --fixed-parameters --servers 3 -n 200 -j 2
init --check
check -n 100 --save old.json
check -n 100 --against old.json --save new.json
history old.json new.json
trace --preset paper --trial 3
live --for 500ms
tune --demo
measure fake.toml -n 2
""".strip().splitlines()
SERVER = Path(__file__).resolve().parents[1] / "tests/support/fake_server.py"
SYSTEM = f"""
command = '{{python}} "{SERVER}" {{id}} 20 plain {{here}}'
leads = "became leader"
follows = "follows"
settle_s = [0.1, 0.2]
"""


def output_of(line: str, folder: str) -> bytes:
    print("$ raftfast", line, flush=True)
    return subprocess.check_output([sys.executable, "-m", "raftfast", *line.split()], cwd=folder)


with tempfile.TemporaryDirectory() as folder:
    listed = re.findall(r"^  ([a-z]+)  ", output_of("--help", folder).decode(), re.M)
    assert {*listed} == {line.split()[0] for line in COMMANDS}, listed
    Path(folder, "fake.toml").write_text(SYSTEM, encoding="utf-8")
    for line in COMMANDS:
        if sys.platform != "win32" or not line.startswith("measure"):  # It needs POSIX signals.
            output_of(line, folder)
