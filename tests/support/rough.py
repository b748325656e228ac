"""Lets `tune`, `rank` and `compare --stalls` simulate far fewer stalls and crashes."""

import pytest


def roughen(patch: pytest.MonkeyPatch) -> None:
    from raftfast.runs.long_run import precision  # numpy must wait until conftest.py limits it.

    rough = precision.Precision(
        precision.ROUGH_SIZE,
        faults_max=100,
        episodes_max=300,
        episodes_per_crash=4,
        pilot_trials=1,
        stage_stalls=100,
    )
    patch.setattr(precision, "DEFAULT", rough)
