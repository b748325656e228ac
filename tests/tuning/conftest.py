"""Fixtures for the tests of `raftfast tune`."""

from __future__ import annotations

import pytest

from raftfast.tuning import expectation


@pytest.fixture
def rough_rates(monkeypatch: pytest.MonkeyPatch) -> None:
    """Simulate fewer stalls and crashes, for tests that do not depend on the estimated rates."""
    monkeypatch.setattr(expectation, "_TRIALS_MAX", 50)
    monkeypatch.setattr(expectation, "_STALLS_MAX", 1000)
    monkeypatch.setattr(expectation, "_LEASE_CRASHES", 1000)
