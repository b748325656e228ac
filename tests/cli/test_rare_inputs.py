"""Unusual command lines give the right output, and unusual mistakes a specific message."""

import shlex
import shutil

import pytest

from tests.support.command import raftfast

TIMES = "election_ms\n" + "\n".join(str(200 + i * 37 % 91) for i in range(40))
FILES = {
    "a.csv": TIMES,
    "go.txt": "BenchmarkA 1 200 ns/op\n" * 5,
    "empty.json": "{}",
    "measured.toml": "measured = 5\n[[scenario]]\nname = 'a'",
    "preset.toml": "preset = 5",
    "nested.toml": 'command = "true {peers}"\npeer = "{peers}"\nleads = "a"\nfollows = "b"',
    "number.toml": 'command = "true"\nleads = 5\nfollows = "b"\nlimit_s = true',
    "sample.toml": (
        "trials = 400\n[sample]\npoints = 200\n[sample.keys]\n"
        'duplicate = { low = 0, high = 0.01 }\n"election.low" = { log = [100, 2000] }'
    ),
}
SWEEP = "sweep -n 20 -j 1 -L nodes=3,5"
ETCD = "etcd -n 50"
OUTPUTS = {
    "strategies slots --format md": "Definition",
    "run -n 5 --samples s.parquet": "5 trials",
    "run -n 5 -p formula=200": "strategy 200",
    "check rejoin -n 5 --save b.json -v": "rejoin: digest",
    f"check {ETCD} -p limit_ms=1000 --threshold over_9s<=1% --threshold rate.censored=off": (
        "trials reached their limit"
    ),
    f"check {ETCD} --threshold p75<=9s --json": "election_ms.p75",
    f"compare {ETCD} -L latency=1,400 --metrics over_2s": "elections over 2 s occur",
    "compare paper -n 50 -L latency=1,100 --metrics longest_outage_ms.mean": "times as long",
    "compare etcd consul -n 5 --scenario bridge --metrics mean": "unavailable_ms.mean",
    "compare paper etcd -n 20 --strategy uniform,slots": "preset=etcd-3.5: In a running cluster",
    "compare many.db --by latency": "averages over 2 groups",
    f"{SWEEP} --stalls 1/day --stall-ms 9 --metrics failover_ms --format csv": "nodes,failover_ms",
    f"{SWEEP} --shard 3/3 --dry-run": "no points",
    "sweep many.db -j 1": "The 3 fastest of 42 individual points",
    "top s.db --by over_200ms --format md": "fraction of elections over 200 ms",
    "top s.db --frontier followed_ms.mean": "No point has values of both",
    "top sample.db --importance --by mean": "election_ms.low has the largest effect",
    "trace --trial 0 --scenario partition-heal --format csv": ",partition,",
    "trace --trial 0 -p kind=steady -p writes_per_s=1 -p persist=50": "writes to its disk until",
}
REFUSALS = {
    "run --point 1": "needs the results file of a sweep",
    "run --scenario steady": "-p scenario.kind=steady",
    "run preset.toml": "the name of a preset",
    "run -p 'latency={samples=\"a.csv\", column=1.5}'": "a heading as a string",
    "run -p 'latency={samples=\"a.csv\", rows=2}'": '"all"',
    "run -p 'latency={ping=\"a.csv\", host=2}'": "a name or an address",
    "run -p matrix=go.txt": "is output of",
    "init a.toml -o b.toml": "cannot be combined with the file name",
    "check measured.toml": "a table with thresholds",
    "check a.csv --save b.json --unit laps": "must be a unit of time",
    "check go.txt --save b.json --per x": "is output of",
    "check --measured empty.json --save b.json": "without a list of times",
    "check etcd --threshold leader_changed<=0": "stalls",
    "compare a.csv ./a.csv --metrics messages.mean": "not a measured metric",
    "compare -n 1 -P latency=1..999:1 -P heartbeat=1..99:1": "use raftfast sweep",
    "sweep -L parameters=1,2": "name one parameter",
    "sweep --samples 100": "sweep file",
    "sweep -L under=rejoin,deaf --scenario bridge": "varies",
    "top s.db --worst --importance": "cannot be combined with --worst",
    "top many.db --plot a.svg --facet latency": "--facet",
    "measure nowhere": "the built-in systems are",
    "measure nested.toml": "cannot contain",
    "measure number.toml": "a string",
    "tune --demo --since soon": "--since",
}


@pytest.fixture(scope="module")
def prepared(tmp_path_factory):
    folder = tmp_path_factory.mktemp("rare")
    for name, text in FILES.items():
        (folder / name).write_text(text, "utf-8")
    for line in (f"{SWEEP} -o s.db", f"{SWEEP} -P latency=1..21:1 -o many.db", "sweep sample.toml"):
        assert raftfast(*line.split(), cwd=folder).returncode == 0
    return folder


@pytest.mark.slow
@pytest.mark.parametrize("line", OUTPUTS)
def test_unusual_command_lines_give_the_expected_output(prepared, tmp_path, rough_rates, line):
    done = raftfast(*shlex.split(line), cwd=shutil.copytree(prepared, tmp_path / "copy"))
    assert done.returncode == 0, done.stderr
    assert OUTPUTS[line] in " ".join(done.stdout.split()), done.stdout


@pytest.mark.parametrize("line", REFUSALS)
def test_unusable_command_lines_are_rejected_with_the_reason(prepared, line):
    done = raftfast(*shlex.split(line), cwd=prepared)
    assert (done.returncode, REFUSALS[line] in done.stderr) == (2, True), done.stderr
