"""How closely `raftfast measure` times a fake server whose failovers take a known time."""

from __future__ import annotations

import sys

import numpy as np
import pytest

import raftfast
from tests.support.fake_system import write_system

DELAY_MS = 50


@pytest.mark.skipif(sys.platform != "linux", reason="the fake server reads /proc")
@pytest.mark.parametrize("fault", ["kill", "pause"])
def bench_the_error_of_a_measured_time(benchmark, tmp_path, fault):
    trials = 2 if benchmark.disabled else 40
    options = {"trials": trials, "fault": fault, "variables": {"delay_ms": DELAY_MS}}
    measured = benchmark.pedantic(raftfast.measure, (write_system(tmp_path),), options)
    error_ms = benchmark.extra_info["error_ms"] = np.median(measured.election_ms) - DELAY_MS
    print(f"\n{fault}: the median is {error_ms:.2f} ms too long")
    assert benchmark.disabled or abs(error_ms) < 5
