"""The vector extensions clear the upper halves of the vector registers before they return.

Otherwise, an Intel processor runs all SSE code of that thread more slowly, including the event
loop. Neither the results nor the instruction counts show this.
"""

import ctypes
import platform
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

from raftfast import Scenario, engine as engines
from raftfast.core.shortcuts.lane_config import lane_config
from raftfast.runs.engine_config import engine_config
from raftfast.statistics.columns import COLUMNS
from raftfast.statistics.histograms.block import Collector
from raftfast.statistics.histograms.histograms import count_block, new_builder

pytestmark = pytest.mark.slow

PROBE = """
void clear(void) { __asm__ volatile("vzeroupper"); }

int is_dirty(void) {
    unsigned in_use, unused;
    __asm__ volatile("xgetbv" : "=a"(in_use), "=d"(unused) : "c"(1));
    return (in_use & 0x44) != 0; /* These bits stand for the upper halves of YMM and ZMM. */
}
"""


@pytest.fixture
def registers(tmp_path):
    is_x86_linux = sys.platform == "linux" and platform.machine() == "x86_64"
    if not is_x86_linux or "xgetbv1" not in Path("/proc/cpuinfo").read_text("utf-8"):
        pytest.skip("needs an x86-64 processor that reports which registers are in use")
    library = tmp_path / "probe.so"
    command = ["cc", "-shared", "-fPIC", "-x", "c", "-", "-o", library]
    subprocess.run(command, input=PROBE, text=True, check=True)
    probe = ctypes.CDLL(str(library))
    probe.clear()
    if probe.is_dirty():
        pytest.skip("this processor reports cleared registers as in use")
    return probe


@pytest.mark.usefixtures("both")
def test_no_call_leaves_the_upper_halves_in_use(registers, monkeypatch):
    def call(function, *arguments):
        registers.clear()
        result = function(*arguments)
        assert not registers.is_dirty(), (path, function)
        return result

    config = lane_config(engine_config(Scenario.of("paper")))
    values = np.zeros((len(COLUMNS) + 1, 64), dtype=np.int64)
    sums = np.zeros(64, dtype=np.uint64).data
    for path in engines.vector_paths("compiled"):
        monkeypatch.setenv("RAFTFAST_VECTORS", path)
        extension = engines.load_vectorised("compiled")
        for kind in (extension.LaneRounds, extension.Lanes):
            lanes = call(kind, config)
            call(lanes.settle, 1, 0, 64, values.ravel().data, values[-1].data)
        builder = call(new_builder, "compiled")
        call(count_block, builder, values[:-1], sums)
        call(Collector().add, builder)
        call(builder.clear)
