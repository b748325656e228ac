"""Most of the time of these tests would go into precision that they do not need."""

import pytest

from raftfast.runs.long_run import precision


@pytest.fixture(autouse=True)
def _fewer_crashes(request, monkeypatch):
    if "rough_rates" not in request.fixturenames:
        monkeypatch.setattr(precision, "DEFAULT", precision.Precision(size=480))
