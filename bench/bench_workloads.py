"""Every workload, either timed by pytest-benchmark or compared with the commit of --against."""

import pytest

from bench.suite import ALL, SLOW
from bench.timing import cpu_s
from raftfast.benchmarks.run_times import SLOWER


@pytest.mark.benchmark(timer=cpu_s)
@pytest.mark.filterwarnings("ignore:Benchmark fixture was not used")
@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=[pytest.mark.slow] if name in SLOW else []) for name in ALL]
)
def bench_time(benchmark, gate, name):
    if gate is None:
        workload = ALL[name]
        benchmark.extra_info.update(units=workload.size, unit=workload.unit)
        rounds = max(3, workload.rounds)
        benchmark.pedantic(workload.prepare(), [workload.size], rounds=rounds, warmup_rounds=1)
    elif name in gate.new.errors:
        pytest.fail(gate.new.errors[name], pytrace=False)
    elif name in gate.old.errors:
        pytest.skip("the old version cannot run this workload")
    elif (row := gate.row(name)).verdict == SLOWER:
        pytest.fail(f"{100 * row.change:.0f} % slower", pytrace=False)
