"""The files of `tune --save` and `rank --save` keep only the writes that matter."""

import pytest

import raftfast
from raftfast import Scenario
from raftfast.runs.long_run import saving
from raftfast.runs.long_run.stalls import MONTH_MS, with_stalls
from tests.conftest import HAS_COMPILED
from tests.support.command import raftfast as command

pytestmark = [
    pytest.mark.skipif(not HAS_COMPILED, reason="simulates months"),
    pytest.mark.usefixtures("rough_rates"),
]

DISK = {"writes_per_s": 20, "persist_ms": {"uniform": [0, 31]}}
LONG_STALLS = (1, (100, 9000))
SHORT_STALLS = (1, (200, 450))


def month(stalls, timeout_ms, **keys):
    keys = {"election_ms": [timeout_ms, 2 * timeout_ms], "heartbeat_ms": 150, **DISK, **keys}
    return with_stalls(Scenario.of("paper", trials=1000, **keys), stalls)


@pytest.fixture(autouse=True)
def _small_budget(monkeypatch):
    monkeypatch.setattr(saving, "EVENTS_MAX", 1e6)


def test_writes_that_hardly_matter_are_left_out():
    original = month(LONG_STALLS, 3000)
    saved = saving.for_saving(original, 1)
    assert saved.scenario == original.replace(writes_per_s=0)
    assert "writes_per_s = 20" in saved.comment[0] and "under 10 %" in saved.comment[1]


KEPT = {
    "they protect the leader": (month(SHORT_STALLS, 500), {}),
    "they do with the advice": (month(SHORT_STALLS, 3000), {"election_ms": [500, 1000]}),
    "they delay the failover": (month((0, 0), 400, heartbeat_ms=190, writes_per_s=200), {}),
    "some are slow": (month(LONG_STALLS, 3000, persist_ms={"uniform": [0, 200]}), {}),
}


@pytest.mark.slow
@pytest.mark.parametrize("reason", KEPT)
def test_other_writes_are_kept_in_a_run_that_fits_the_budget(reason):
    original, advice = KEPT[reason]
    saved = saving.for_saving(original, 1, advice)
    assert saved.scenario.scenario.writes_per_s == original.scenario.writes_per_s
    assert "has only 10 trials" in saved.comment[1]
    trials = saving.SteadyTrials(saved.scenario)
    for trial in range(10):
        trials.run(trial, trials.config.duration_ns)
    assert 0.5e6 < trials.work < 1.5e6


def test_trials_are_reduced_before_their_duration(monkeypatch):
    monkeypatch.setattr(saving, "EVENTS_MAX", 1e8)
    saved = saving.for_saving(month(SHORT_STALLS, 500, persist_ms=1), 1).scenario
    assert 10 < saved.trials < 1000
    assert saved.stop.duration_ms == MONTH_MS


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lengths", "writes_per_s"), [("200..450", 20), ("{lognormal=[500,1]}", 0)]
)
def test_tune_saves_either_kind_of_file(tmp_path, lengths, writes_per_s):
    timeout_ms = 500 if writes_per_s else 3000
    cluster = month((0, 0), timeout_ms).replace(seed=2)
    (tmp_path / "cluster.toml").write_text(cluster.to_short_toml(), "utf-8")
    options = ["--stalls", "1/day", "--stall-ms", lengths, "--save", "saved.toml", "-j", "1"]
    command("tune", "cluster.toml", *options, cwd=tmp_path).check_returncode()
    assert "# The clients' writes" in (tmp_path / "saved.toml").read_text("utf-8")
    saved = Scenario.load(tmp_path / "saved.toml")
    assert saved.scenario.writes_per_s == writes_per_s
    assert not saved.without_effect()
    assert raftfast.run(saved, 2).trials == 2
