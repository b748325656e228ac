"""Lets `tune`, `rank` and `compare --stalls` simulate far fewer stalls and crashes."""

import pytest


def roughen(patch: pytest.MonkeyPatch) -> None:
    from raftfast.runs.long_run import trials  # numpy must not load before conftest.py limits it.

    for method in (trials.LongTrials.expectation, trials.LongTrials.needless_per_month):
        patch.setattr(method, "__defaults__", (trials.ROUGH,))
    fewer = {"_FAULTS_MAX": 100, "_EPISODES_MAX": 300, "_PER_CRASH": 4, "_PILOT_TRIALS": 1}
    for name, count in fewer.items():
        patch.setattr(trials, name, count)
