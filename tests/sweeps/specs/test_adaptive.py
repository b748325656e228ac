"""[adaptive]: when a point has enough trials, and how the others are reported."""

import pytest

from raftfast.sweeps.results import SweepResult
from raftfast.sweeps.runner import sweep
from raftfast.sweeps.specs.adaptive import Adaptive
from tests.support.sweeps import SPEC


@pytest.mark.parametrize(
    ("known", "enough"),
    [
        ((10.0, 9.0, 11.0), True),
        ((10.0, 8.9, 11.1), False),
        ((-10.0, -11.0, -9.0), True),
        # There is no relative precision for a value of 0.
        ((0.0, 0.0, 0.2), True),
        ((0.0, 0.0, 0.21), False),
        ((None, None, None), False),
        ((10.0, 9.0, None), False),
    ],
)
def test_a_point_is_done_at_its_target_precision_or_maximum_trials(known, enough):
    adaptive = Adaptive("election_ms.mean", 0.1, 1000)
    assert adaptive.is_enough(999, *known) == enough
    assert adaptive.is_enough(1000, *known)


@pytest.mark.slow
def test_a_rate_of_zero_does_not_use_up_all_trials():
    adaptive = {"metric": "rate.censored", "precision": 0.001, "max_trials": 10**9}
    with sweep({**SPEC, "adaptive": adaptive}, jobs=1) as result:
        assert set(result["rate.censored"]) == {0.0}
        assert set(result["trials"]) == {2400.0}


def test_points_that_want_more_trials_are_not_done(tmp_path, monkeypatch):
    monkeypatch.setattr("raftfast.sweeps.session.TASK_S", 1e-9)
    adaptive = {"metric": "election_ms.mean", "precision": 0.002, "max_trials": 10**6}
    path = tmp_path / "adaptive.db"
    seen = []

    def interrupt(progress):
        seen.append(progress.done)
        if progress.trials:
            raise KeyboardInterrupt

    tables = {**SPEC, "adaptive": adaptive}
    with pytest.raises(KeyboardInterrupt, match=r"^0 of 12 points are stored"):
        sweep(tables, path, jobs=1, executor="threads", progress=interrupt)
    with SweepResult.open(path) as result:
        assert len(result["trials"]) > 0
        status = result.status()
    assert (status["done"], status["left"]) == (0, 12)
    assert set(seen) == {0}


def test_trials_double_but_stop_at_the_maximum():
    adaptive = {"precision": 1e-9, "max_trials": 25}
    tables, reports = {"trials": 5, "sweep": {"cluster.nodes": [3]}, "adaptive": adaptive}, []
    sweep(tables, jobs=1, executor="threads", progress=reports.append).close()
    assert sorted({report.trials for report in reports} - {0}) == [5, 10, 20, 25]
