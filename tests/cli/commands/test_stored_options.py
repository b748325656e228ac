"""A sweep that starts from a results file keeps every option that the file stores."""

import json
import re
import shlex
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

import raftfast
from raftfast import SweepResult
from raftfast.sweeps.storage.meta_table import options_meta
from tests.support.command import raftfast as command

pytestmark = pytest.mark.usefixtures("in_tmp_path", "rough_rates")

STALLS = "--stalls 2/week --stall-ms 50..400"
OPTIONS = [
    "paper -s 7",
    "paper -s 0",
    "seeded.toml -s 1",
    "paper -L seed=4,5",
    "paper --samples",
    "etcd -p election-timeout=600",
    "paper -L election_ms=400..800",
    "paper -L latency={uniform=[1,9]}",
    "paper --strategy slots",
    "paper --scenario rejoin",
    f"paper {STALLS}",
    f"paper {STALLS} --crashes 1/week",
    f"paper {STALLS} --crashes 0/day",
    "paper --stalls 1.1250/day --stall-ms {lognormal=[50,0.5]}",
    "paper --stalls 0/day",
    "stalling.toml --stalls own",
]
FILES = {
    "seeded.toml": "preset = 'paper'\nseed = 9\n",
    "stalling.toml": "preset = 'paper'\nkind = 'steady'\n[[scenario.event]]\n"
    "do = 'pause'\nwho = 'leader'\nevery_ms = 1e8\nfor_ms = 300\n",
}


def sweep(line):
    return command("sweep", *shlex.split(line), "-j", "1", "-q", "--json", cwd=Path())


def stored(path):
    """Return the options of a results file, and the digests that show what was simulated."""
    with closing(sqlite3.connect(path)) as db:
        meta = dict(db.execute("SELECT key, value FROM meta"))
    names = options_meta({"any": "stalls"}, samples=True)
    options = {name: json.loads(meta.get(name, "null")) for name in names}
    with SweepResult.open(path) as result:
        return options, result.spec.seed, result.spec.trials, list(result["digest"])


@pytest.mark.sampled
@pytest.mark.parametrize("options", OPTIONS)
def test_another_file_and_a_new_sweep_keep_the_stored_options(options):
    for name, text in FILES.items():
        Path(name).write_text(text, "utf-8")
    line = f"{options} -L pre_vote=on -n 3"
    sweep(f"{line} -o a.db").check_returncode()

    sweep("a.db -o b.db").check_returncode()
    raftfast.sweep("a.db", "c.db", jobs=1).close()
    assert stored("b.db") == stored("c.db") == stored("a.db")

    advice = command("sweep", "a.db", "-p", "nodes=3", cwd=Path()).stderr
    sweep(re.search("run raftfast sweep (.*)", advice)[1].replace('"', "'")).check_returncode()
    sweep(f"{line} -p nodes=3 -o expected.db").check_returncode()
    assert stored("a.2.db") == stored("expected.db")


def test_new_stalls_keep_the_stored_crashes_and_stay_with_their_file():
    sweep(f"paper -L nodes=3 -n 3 {STALLS} --crashes 3/month -o a.db").check_returncode()
    for line in "a.db --stalls 1/day --stall-ms 50..400 -o b.db", "a.db -n 4 -o b.db":
        sweep(line).check_returncode()
        with SweepResult.open("b.db") as result:
            assert (result.faults.pauses.per_day, result.faults.crashes_per_month) == (1, 3)
