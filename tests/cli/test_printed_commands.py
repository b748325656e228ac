"""The commands that raftfast prints as a next step succeed, and end soon.

tests/project/test_docs.py does the same for every command in the README and the guides.
"""

import shlex

import pytest

from raftfast import Scenario
from raftfast.runs.long_run import saving
from raftfast.runs.long_run.stalls import with_stalls
from tests.conftest import HAS_COMPILED
from tests.support import next_steps
from tests.support.next_steps import follow, run_within_budget

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not HAS_COMPILED, reason="simulates millions of events"),
    pytest.mark.usefixtures("rough_rates"),
]

WRITES = "-p persist_ms={p50=1,p99=15} -p writes_per_s=20"
SEQUENCES = {
    "init etcd -p nodes=3": ["run"],
    "init --check": ["check", "check"],
    "init --workflow": ["init", "check"],
    "tune --demo --save c.toml; init --check c.toml -o raftfast.toml": ["run", "check", "check"],
    "sweep etcd -L election-timeout=600,2500 -n 300 --stalls 1/day --stall-ms 200..1500 -o a.db": [
        "sweep"
    ],
}
"""Commands that are separated by semicolons, and the subcommands of the steps that they print."""


@pytest.mark.parametrize("commands", SEQUENCES)
def test_the_printed_next_steps_work(commands, tmp_path):
    followed = []
    for line in commands.split(";"):
        followed += follow(run_within_budget(shlex.split(line), tmp_path), tmp_path)
    assert followed == SEQUENCES[commands]


def test_a_ranking_with_writes_is_saved_within_the_budget(tmp_path, monkeypatch):
    for module in saving, next_steps:  # The saved scenario uses up whatever budget it has.
        monkeypatch.setattr(module, "EVENTS_MAX", module.EVENTS_MAX / 10)
    ranking = f"rank etcd {WRITES} --strategy uniform --fixed-parameters --no-verify -n 300"
    run_within_budget([*ranking.split(), "--save", "best.toml"], tmp_path)
    done = run_within_budget(["init", "best.toml", "-o", "c.toml"], tmp_path)
    assert follow(done, tmp_path) == ["run"]


def test_tune_does_not_advise_an_endless_run_of_its_input(tmp_path, monkeypatch):
    monkeypatch.setattr(saving, "EVENTS_MAX", 1e6)
    keys = {"persist_ms": {"uniform": [0, 150]}, "writes_per_s": 5}
    month = with_stalls(Scenario.of("etcd", **keys), (1, (100, 1500)))
    (tmp_path / "cluster.toml").write_text(month.to_short_toml(), "utf-8")
    done = run_within_budget(["tune", "cluster.toml"], tmp_path)
    assert "raftfast run tuned.toml" in done.stdout
    assert follow(done, tmp_path) == ["run"]
