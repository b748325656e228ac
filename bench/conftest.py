"""The options of `pytest bench`, and its table."""

import os

import pytest

os.environ["OPENBLAS_NUM_THREADS"] = "1"  # Its idle threads would count as CPU time.

from bench.gate import Gate
from bench.processes import BenchError
from bench.suite import ALL
from raftfast import RaftfastError, engine
from raftfast.benchmarks.output.table import BenchmarkRow, benchmark_table
from raftfast.benchmarks.run_times import TOLERANCE
from raftfast.output.formats.table import text
from raftfast.output.reports.document import Listing

_GATE = pytest.StashKey[Gate]()


def pytest_addoption(parser):
    parser.addoption("--against", metavar="COMMIT", help="fail if slower than this commit")
    parser.addoption("--slow", action="store_true", help="add all strategies and the full sizes")


def pytest_configure(config):
    try:
        engine.name()
    except RaftfastError as error:  # The build is outdated.
        raise pytest.UsageError(str(error)) from None
    benchmark_options = [x for x in config.invocation_params.args if x.startswith("--benchmark-")]
    if config.option.against is not None and benchmark_options:
        raise pytest.UsageError(f"{benchmark_options[0]} cannot be combined with --against")


def pytest_collection_modifyitems(config, items):
    if not config.option.slow:
        items[:] = [item for item in items if not item.get_closest_marker("slow")]


@pytest.hookimpl(tryfirst=True)
def pytest_runtestloop(session):
    """Measure all workloads before the first verdict, to spread each one's runs over time."""
    config, commit = session.config, session.config.option.against
    if commit is None or config.option.collectonly or not session.items:
        return
    try:
        gate = config.stash[_GATE] = Gate(commit)
    except BenchError as error:
        raise pytest.UsageError(f"--against {commit}: {error}") from None
    names = [item.callspec.params["name"] for item in session.items]
    gate.measure({name: ALL[name] for name in names})
    if not gate.old.runs:
        error = gate.old.errors[names[0]]
        raise pytest.UsageError(f"{commit} can run none of the workloads; {names[0]}: {error}")


@pytest.fixture
def gate(pytestconfig):
    return pytestconfig.stash.get(_GATE, None)


def pytest_terminal_summary(terminalreporter, config):
    if gate := config.stash.get(_GATE, None):
        table = benchmark_table(map(gate.row, [*gate.new.errors, *gate.new.runs]), detail="runs")
        items = [table, f"The tolerance is {100 * TOLERANCE:g} %."]
        items += (
            f"The old version cannot run {name}: {error}" for name, error in gate.old.errors.items()
        )
    elif timed := {x.params["name"]: x["min"] for x in config._benchmarksession.benchmarks if x}:
        rows = (BenchmarkRow(x, None, 1000 * timed[x] / ALL[x].size, "") for x in timed)
        items = [benchmark_table(rows, ("", "time"))]
    else:
        return
    terminalreporter.section("best CPU time of a trial, a point or a command")
    terminalreporter.write(text(Listing(lambda _: items)))
