"""Most of the time of these tests would go into precision that they do not need."""

import pytest

from raftfast.runs.long_run.trials import LongTrials


@pytest.fixture(autouse=True)
def _fewer_crashes(request, monkeypatch):
    if "rough_rates" not in request.fixturenames:
        for method in (LongTrials.expectation, LongTrials.needless_per_month):
            monkeypatch.setattr(method, "__defaults__", (480,))
