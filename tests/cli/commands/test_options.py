"""Every option reaches the function behind its command, with the right value and unit."""

import inspect
import pkgutil
import shlex
from pathlib import Path

import pytest

from raftfast import Scenario, run
from raftfast._util.command_lines import quoted
from raftfast.cli import main
from tests.support.checks import LAN

DAYS = 365.25 / 12
STALLS = "--stalls 2/hour --stall-ms 0.2s..3s --crashes 14/week"
TUNE, SWEEP = "cli.commands.tune.tune", "sweeps.runner.sweep"
COMPARE, RANK = "cli.commands.compare.compare", "cli.commands.rank.rank"
POINTS, TOP = (
    "cli.commands.compare.compare_points",
    "sweeps.analysis.ranking_query.Query.__init__",
)
READ, CHECK = "comparisons.inputs.read_files", "checks.runner.check"
MEASURE = "cli.commands.measure.measure"


class ReachedError(Exception):
    """Ends a command at the function that is watched, which never runs."""


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    path = tmp_path_factory.mktemp("options")
    (path / "raftfast.toml").write_text(LAN, "utf-8")
    (path / "three.toml").write_text("trials = 7\ncluster.nodes = 3", "utf-8")
    for name in ("a.csv", "b.csv"):
        (path / name).write_text(
            "# raftfast measure 1\n# servers: 3\n# fault: kill\nms" + 4 * "\n9\n7\n8", "utf-8"
        )
    sweep = "sweep -L cluster.nodes=3,5 -n 2 --executor threads -q -o"
    assert main([*sweep.split(), str(path / "r.db")]) == 0
    return path


@pytest.fixture
def passed(folder, monkeypatch):
    """A function that runs a command line, and returns the arguments that a function got."""
    monkeypatch.chdir(folder)

    def arguments_of(function, line):
        signature = inspect.signature(pkgutil.resolve_name(f"raftfast.{function}"))

        def watch(*args, **keywords):
            bound = signature.bind(*args, **keywords)
            bound.apply_defaults()
            raise ReachedError(bound.arguments)

        with monkeypatch.context() as patch, pytest.raises(ReachedError) as reached:
            patch.setattr(f"raftfast.{function}", watch)
            main(shlex.split(line))
        return reached.value.args[0]

    return arguments_of


NINE_TRIALS = Scenario.from_dict({"trials": 9, "seed": 0})
CALLS = [
    (TUNE, "tune --demo",
     {"demo": True, "goal": "failover", "needless_per_month": pytest.approx(1), "since_days": 90,
      "crashes_per_month": None, "lost_leases_per_month": None, "stalls_per_day": None}),
    (TUNE, f"tune consul a.log {STALLS} --needless 3/year --lost-leases 6/year --clients pd -s 4",
     {"preset": "consul", "files": ("a.log",), "stalls_per_day": 48, "stall_ms": (200, 3000),
      "crashes_per_month": 2 * DAYS, "needless_per_month": pytest.approx(0.25), "seed": 4,
      "lost_leases_per_month": pytest.approx(0.5), "clients": "pd", "demo": False}),
    (TUNE, "tune --prometheus :: --since 36h --goal availability --for k3s -j 3 --needless 0/day",
     {"prometheus": "::", "since_days": 1.5, "goal": "availability", "place": "k3s", "jobs": 3,
      "needless_per_month": 0}),
    (TUNE, "tune --preset tikv --stalls 0/day -p cluster.nodes=7 --strategy slots",
     {"preset": "tikv", "stalls_per_day": 0, "overrides": ["cluster.nodes=7"],
      "strategy": "slots"}),
    (TUNE, "tune --for k3s --stalls 1/day --stall-ms {lognormal=[150,0.8]}",
     {"preset": None, "stall_ms": {"lognormal": [150, 0.8]}}),
    (RANK, "rank paper",
     {"stalls": None, "needless_per_month": 1, "crashes_per_month": None, "trials": 4000,
      "environments": {}, "by": "failover_tail_ms", "suite": False, "fixed_parameters": False}),
    (RANK, f"rank {STALLS} --needless 3/year -n 9 -s 4 -j 3 --suite --by failover_ms",
     {"stalls": (48, (200, 3000)), "needless_per_month": 0.25, "crashes_per_month": 2 * DAYS,
      "trials": 9, "seed": 4, "jobs": 3, "suite": True, "by": "failover_ms"}),
    (RANK, "rank --stalls own --crashes 0/day --strategy slots --strategy u --fixed-parameters "
     "-P timeouts.parameters.k=5..50",
     {"stalls": "own", "crashes_per_month": 0, "strategies": ("slots", "u"),
      "fixed_parameters": True, "bounds": {"timeouts.parameters.k": (5, 50)}}),
    (COMPARE, "compare paper three.toml --reference three.toml",
     {"trials": 7, "reference": "three.toml", "band": 0.01, "correction": "holm", "until": None}),
    (COMPARE, "compare -L cluster.nodes=3,5 --reference 5 -n 9 -s 4 -j 3 --band 2.5% "
     "--correction bh --metrics election_ms.p99,messages --until decided --max-trials 9",
     {"reference": "cluster.nodes=5", "trials": 9,
      "seed": 4, "jobs": 3, "band": 0.025, "correction": "bh", "until": "decided", "max_trials": 9,
      "metrics": ["election_ms.p99", "messages"]}),
    (COMPARE, f"compare paper default -n 2 -j 2 --metrics messages {STALLS}",
     {"stalls": (48, (200, 3000)), "crashes_per_month": 2 * DAYS, "jobs": 2}),
    (POINTS, "compare r.db --by cluster.nodes --reference 5 --band 4 --correction none -j 3 "
     "--metrics messages --where trials>1",
     {"by": "cluster.nodes", "reference": "5", "band": 0.04, "correction": "none", "jobs": 3,
      "metrics": ["messages"], "where": ("trials>1",), "only_shown": True}),
    (POINTS, "compare r.db --by cluster.nodes --format csv", {"only_shown": False}),
    (READ, "compare a.csv b.csv --column 2 --unit US --per host",
     {"paths": ["a.csv", "b.csv"], "column": "2", "unit_ms": 0.001, "per": "host"}),
    ("comparisons.measurements.files.compare_series",
     "compare b.csv a.csv --band 4 --metrics election_ms.p99",
     {"reference": "b.csv", "band": 0.04, "metrics": ["election_ms.p99"]}),
    (COMPARE, "compare a.csv paper -n 9 -s 4 -j 3", {"trials": 9, "seed": 4, "jobs": 3}),
    ("comparisons.measurements.best_fit.compare_measured",
     "compare a.csv paper -n 2 -p stop.limit_ms=7s",
     {"limit_ms": 7000}),
    ("comparisons.measurements.best_fit.explain",
     "compare a.csv paper -n 50 -j 2 -p measured.delay_ms=1.5s",
     {"delay_ms": 1500, "is_size_known": True, "jobs": 2}),
    (SWEEP, "sweep -L cluster.nodes=3,5",
     {"path": None, "executor": "processes", "samples": False, "fail_fast": False, "stalls": None,
      "crashes_per_month": None}),
    (SWEEP, f"sweep r.db -o s.db {STALLS} -j 3 --shard 2/2 --samples --fail-fast --executor dask "
     "--scheduler ::",
     {"path": "s.db", "stalls": (48, (200, 3000)), "crashes_per_month": 2 * DAYS, "jobs": 3,
      "shard": (2, 2), "samples": True, "fail_fast": True, "executor": "dask", "scheduler": "::"}),
    (SWEEP, "sweep r.db --stalls own", {"path": "r.db", "stalls": "own", "samples": False}),
    (TOP, "top r.db", {"by": None, "count": None, "largest": None, "more": None, "per": []}),
    (TOP, "top r.db --by a -n 4 --smallest -c 'b, c' --where d --per 'e, f' --frontier g",
     {"by": "a", "count": 4, "largest": False, "more": ["b", "c"], "where": ("d",),
      "per": ["e", "f"], "frontier": "g"}),
    ("cli.commands.results.recommend", "top r.db --over a,b --by c --where d --largest",
     {"over": ["a", "b"], "by": "c", "where": ("d",), "largest": True}),
    ("cli.commands.results.write_rows",
     "export r.db -o x.JSONL -c 'trials, digest,trials' --where 'trials>0'",
     {"form": "jsonl", "columns": ["trials", "digest"], "where": ("trials>0",)}),
    ("cli.commands.results.write_rows",
     "export r.db -o x.csv --format md", {"form": "md", "columns": []}),
    ("checks.checklist.Checklist.load", "check -n 9 -s 4 --measured a.csv",
     {"trials": 9, "seed": 4, "is_measured": True}),
    (CHECK, "check --save b.json -j 3",
     {"baseline": None, "jobs": 3, "allow_changed": False, "allow_missing": False}),
    ("cli.commands.history.history",
     "history b a --metrics 'x, y,' --checks c.toml --column 2 --unit seconds --per host",
     {"paths": ("b", "a"), "metrics": ["x", "y"], "checks": "c.toml", "column": "2",
      "unit": "seconds", "per": "host"}),
    (MEASURE, "measure a.toml",
     {"trials": None, "servers": 3, "clusters": None, "fault": None, "band": 0.01, "vary": {}}),
    (MEASURE, "measure a.toml b.toml -n 9 --servers 5 --clusters 2 --fault pause --stall-ms 1..2s "
     "-p 'x =a=b' -L y=1,2 --until decided --max-trials 70 --band 4 -o t.csv --logs kept",
     {"systems": ("a.toml", "b.toml"), "trials": 9, "servers": 5, "clusters": 2, "fault": "pause",
      "stall_ms": (1000, 2000), "variables": {"x": "a=b"}, "vary": {"y": ["1", "2"]},
      "until": "decided", "max_trials": 70, "band": 0.04, "output": "t.csv", "logs": "kept"}),
    ("runs.api.simulate", "run -n 9 -s 0 -j 3", {"scenario": NINE_TRIALS, "jobs": 3}),
    ("cli.commands.live.live", "live -p seed=6", {"seed": 6}),
    ("cli.commands.live.live", "live -p seed=6 -s 0", {"seed": 0}),
]  # fmt: skip


@pytest.mark.slow
@pytest.mark.parametrize(("function", "line", "wanted"), CALLS, ids=[x[1][:40] for x in CALLS])
def test_options_are_passed_on_in_the_unit_of_the_function(passed, function, line, wanted):
    arguments = passed(function, line)
    assert {name: arguments[name] for name in wanted} == wanted


def test_rank_has_an_environment_for_each_value_of_a_list_or_a_range_with_a_step(passed):
    line = "rank three.toml --preset consul -p seed=6 -L network.loss=0,0.1 -P cluster.nodes=5..7:2"
    got = passed(RANK, line)
    places = [*got["environments"].values()]
    assert [(x.cluster.nodes, x.network.loss) for x in places] == [
        (5, 0),
        (5, 0.1),
        (7, 0),
        (7, 0.1),
    ]
    assert (got["scenario"], got["bounds"]) == (places[0], {})
    assert (places[3].seed, places[3].timeouts) == (6, Scenario.preset("consul").timeouts)


def test_the_options_of_a_sweep_apply_to_every_point(passed):
    keys = "--scenario leader-crash --strategy slots -p network.loss=0.1"
    spec = passed(SWEEP, f"sweep paper -L cluster.nodes=3,7 -n 9 -s 4 {keys}")["spec"]
    alone = passed("runs.api.simulate", f"run paper -p cluster.nodes=7 {keys}")["scenario"]
    assert (spec.trials, spec.seed, alone.scenario.kind) == (9, 4, "leader-crash")
    assert run(spec.scenario(1), 9, 4).digest == run(alone, 9, 4).digest


def test_a_replayed_point_keeps_its_trial_count_unless_overridden(passed):
    for keys, trials in (("", 2), ("-p trials=5", 5)):
        scenario = passed("runs.api.simulate", f"run r.db --point 0 {keys}")["scenario"]
        assert (scenario.cluster.nodes, scenario.trials) == (3, trials)


def test_a_violation_in_a_scenario_that_is_compared_with_measured_times_exits_1(folder, capsys):
    unsafe = ["-pcluster.nodes=4", "-pcluster.quorum=2", "-pscenario.kind=cold-start"]
    (folder / "none.csv").write_text("ms\n200\ntimeout\ntimeout", "utf-8")
    assert main(["compare", str(folder / "none.csv"), "paper", "-n2", *unsafe]) == 1
    assert "safety violated" in capsys.readouterr().err


def test_the_sides_of_a_comparison_have_their_names(passed):
    sides = passed(COMPARE, "compare paper --strategy mine=low_ms+u")["sides"]
    assert [side.name for side in sides] == ["paper", "mine"]


def test_one_strategy_applies_to_every_scenario(passed):
    for words in ("paper default", "-L cluster.nodes=3,5"):
        sides = passed(COMPARE, f"compare {words} --strategy slots")["sides"]
        assert [side.scenario.strategy for side in sides] == ["slots", "slots"]
    checklist = passed(CHECK, "check --save b.json --strategy slots")["checklist"]
    assert checklist.entries[0].scenario.strategy == "slots"


@pytest.mark.parametrize(
    ("line", "says"),
    [
        ("tune --demo a.log", "--demo cannot be combined with files"),
        ("tune a.log --stall-ms 5", "--stalls and --stall-ms must be given together"),
        ("tune --for k3s", "needs logs and metrics"),
        ("tune --demo --crashes 0/day", "--crashes: '0/day' must be a rate"),
        ("tune --demo --needless 1/m", "--needless: '1/m' could be 1/min or 1/month"),
        ("tune --demo --stalls -1/day", "--stalls: '-1/day' must be a rate"),
        ("rank --stalls own --stall-ms 5", "--stalls own cannot be combined with --stall-ms"),
        ("rank -L timeouts.scale=1,2", "timeouts.scale: is what rank chooses"),
        ("rank --stall-ms 0", "'0' must be milliseconds"),
        ("sweep r.db --stalls own --stall-ms 5", "must be given together"),
        ("sweep r.db --shard 0/2", "'0/2' must be K/N"),
        ("sweep r.db --strategy slots", "keys cannot be changed: remove --strategy"),
        ("sweep r.db --facet cluster.nodes", "--facet: needs a plot"),
        ("top r.db --frontier a --y b", "--y: cannot be combined with --per or --frontier"),
        ("top r.db --per a --importance", "--importance: cannot be combined with --per"),
        ("export r.db --point 0 --samples x.csv --where a", "cannot be combined with --out"),
        ("run r.db --point 0 --preset paper", "--preset: cannot be combined with --point"),
        ("check --per host", "--per: needs --measured"),
        ("check --allow-missing --against b.json", "needs --measured and --against"),
        ("check --save b.json --junit ./b.json", "is the file given to --save"),
        ("check other.toml --measured a.csv", "other.toml: no such file"),
        ("compare paper default --where a", "--where: needs --by"),
        ("compare a.csv paper -p measured.delay_ms=-2e9", "-2e9: must be a time"),
        ("compare -L cluster.nodes=3,5 -L cluster.nodes=7,9", "cluster.nodes: given twice"),
        ("export r.db --point 0", "--point, --samples: must be given together"),
        ("export r.db --format parquet", "--out: is required for parquet"),
        ("check --allow-changed", "--allow-changed: needs --against"),
        ("init --check --measure", "--check, --measure: cannot be combined"),
        ("run --strategy slots -p strategy=slots", "cannot be combined with -p strategy"),
        ("trace --trial best", 'or "worst"'),
        ("tune consul", "a preset without files needs --stalls"),
        ("measure a.toml --band 2", "--band: needs two variants"),
        ("measure a.toml -L x=1,2 -L x=3", "-L: x: is given twice"),
    ],
)
def test_options_that_make_no_sense_are_rejected(folder, monkeypatch, capsys, line, says):
    monkeypatch.chdir(folder)
    assert main(line.split()) == 2
    assert says in capsys.readouterr().err


@pytest.mark.parametrize(
    ("options", "name", "hint"),
    [
        ([], "sweep.toml", "raftfast sweep sweep.toml"),
        (["--measure"], "system.toml", "raftfast measure system.toml -n 3"),
        (["--check"], "raftfast.toml", "raftfast check"),
        (["--check", "a b"], "a b", f"raftfast check {quoted('a b')}"),
    ],
)
def test_init_says_how_to_use_its_file(tmp_path, monkeypatch, capsys, options, name, hint):
    monkeypatch.chdir(tmp_path)
    assert main(["init", *options]) == 0
    assert Path(name).is_file()
    assert f"  {hint}" in capsys.readouterr().out.splitlines()
