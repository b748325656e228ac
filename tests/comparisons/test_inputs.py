"""`raftfast.compare` takes what the command takes, and gives the same result."""

import json
import pickle
import re
import subprocess
from pathlib import Path

import pytest

from raftfast import Failovers, InputError, Notice, Scenario, compare, run
from raftfast.cli import main
from raftfast.comparisons.failovers import Failover
from raftfast.comparisons.measurements.misfit import explain
from raftfast.comparisons.simulations.strategies import is_strategy
from raftfast.readers.method import Method
from raftfast.scenarios import preset
from raftfast.scenarios.strategies.named_strategies import all_strategies


@pytest.fixture(autouse=True)
def files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("raftfast.comparisons.measurements.best_fit.explain", lambda *_, **__: [])
    for name, ms in (("a.csv", 200), ("b.csv", 400)):
        rows = (f"{3 + i % 2 * 2},{ms + i % 2 * 90 + i},{'xy'[i > 37]}\n" for i in range(40))
        Path(name).write_text("nodes,took,mark\n" + "".join(rows), "utf-8")
    Path("m.csv").write_text(
        "# raftfast measure 1\n# servers: 3\n# fault: kill\nms\n190\n170\n280", "utf-8"
    )
    Path("mine.py").write_text("def late(draw):\n    return draw.uniform_ms + 50", "utf-8")


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("words", "options"),
    [
        ("a.csv b.csv", {"column": "took", "per": "none", "unit": "s", "failed_if": "mark=y"}),
        ("a.csv b.csv", {"column": "took", "per": "nodes", "reference": "b.csv"}),
        ("a.csv", {"column": "took", "per": "nodes", "reference": "nodes=5"}),
        ("a.csv", {"column": "took", "per": "nodes", "reference": 5, "metrics": "p50,mean"}),
        ("paper a.csv", {"column": "took", "per": "nodes", "trials": 50}),
        ("m.csv etcd paper", {"trials": 50, "seed": 3, "scenario": "slow-disk"}),
        ("m.csv paper uniform slots", {"trials": 50}),
    ],
)
def test_python_and_the_command_describe_measured_times_identically(capsys, words, options):
    flags = [f"--{name.replace('_', '-')}={value}" for name, value in options.items()]
    assert main(["compare", *words.split(), *flags]) == 0
    compared = pickle.loads(pickle.dumps(compare(*words.split(), **options)))
    printed = capsys.readouterr().out.removesuffix("\n")
    assert str(compared) == printed
    assert compared.rows() and json.dumps(compared.to_dict(), allow_nan=False)


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("words", "names"),
    [
        ("uniform slots", "uniform slots"),
        ("etcd slots", "etcd-3.5 slots"),
        ("slots paper", "slots paper"),
        ("paper consul slots", "paper consul"),
        ("paper mine.py:late wide=low_ms+500*u", "mine.py:late wide"),
    ],
)
def test_strategies_can_be_positional_arguments_of_compare(capsys, words, names):
    assert main(["compare", *words.split(), "-n20", "-j1", "--metrics=mean", "--json"]) == 0
    compared = compare(*words.split(), trials=20, jobs=1, metrics="mean")
    assert compared.to_dict() == json.loads(capsys.readouterr().out)
    assert [side.name for side in compared.sides] == names.split()
    assert any(side.result.strategy for side in compared.sides)


def test_an_object_with_the_method_of_a_strategy_is_a_strategy():
    class Late:
        def timeout_ms(self, draw):
            return 200 + draw.uniform_ms

    assert is_strategy(Late())
    assert not is_strategy([200, 300])


def test_no_preset_file_or_key_is_taken_for_a_strategy():
    assert all(map(is_strategy, [*all_strategies(), "slot", "all", "uniform_ms/2"]))
    Path("slots").write_text("", "utf-8")
    others = ["slots", "etcd", "ectd-3.5", "a+b.txt", "fixed.toml", "nodes=3", "latency_ms=5"]
    assert not any(map(is_strategy, [*preset.names(), *others]))


def test_a_preset_repeats_the_experiment_of_a_measurement():
    rows = tuple(map(Failover, [200.0, 300.0, float("inf")]))
    real = Failovers("real", "x", Method(servers=3, fault="kill"), 10, failovers=rows)
    (fit,) = compare("etcd", "paper", (real,), trials=50).fits
    assert [*fit.results] == ["paper", "etcd-3.5"]
    assert fit.results["paper"].digest == run({"preset": "paper", "cluster.nodes": 3}, 50).digest
    assert fit.fits[0][2].measured_without_leader == 1
    with pytest.warns(Notice, match="has 7 servers, but 3 were measured"):
        compare({"cluster.nodes": 7}, real, trials=50)


def test_rows_name_their_benchmark_and_a_column_selects_a_group():
    for path in map(Path, ("a.csv", "b.csv")):
        path.write_text(path.read_text("utf-8").replace("took", "failover_ms"), "utf-8")
    rows = compare("a.csv", "b.csv", per="nodes").rows()
    means = {x["benchmark"]: x["value"] for x in rows if x["metric"] == "election_ms.mean"}
    assert means == {"nodes=3": 419, "nodes=5": 510}
    (fit,) = compare("a.csv", "paper", per="nodes", column="nodes=5", trials=50).fits
    assert (fit.path, fit.fits[0][2].measured) == ("a.csv (nodes=5)", 20)
    with pytest.raises(InputError, match="has no group nodes=4, only nodes=3; nodes=5"):
        compare("a.csv", "paper", per="nodes", column="nodes=4")
    with pytest.raises(InputError, match=r"use --per nodes to separate them.*argument per"):
        compare("a.csv")


def test_a_file_may_be_named_twice_beside_a_scenario():
    assert main(["compare", "m.csv", "m.csv", "paper", "-n50"]) == 0


@pytest.mark.slow
def test_measured_times_are_plotted_beside_their_simulations():
    Path("n.csv").write_text(
        Path("m.csv").read_text("utf-8").replace("servers: 3", "servers: 5"), "utf-8"
    )
    legend = compare("m.csv", "n.csv", "paper", trials=50).plot().get_legend()
    assert [text.get_text() for text in legend.get_texts()] == [
        "m.csv",
        "paper (simulated) for m.csv",
        "n.csv",
        "paper (simulated) for n.csv",
    ]
    assert main(["compare", "m.csv", "etcd", "-n50", "--plot=m.svg", "--report=m.html"]) == 0
    assert all("etcd-3.5 (simulated)" in Path(x).read_text("utf-8") for x in ("m.svg", "m.html"))


@pytest.mark.slow
def test_the_search_for_a_misfit_shows_its_own_progress(monkeypatch, capsys):
    monkeypatch.setattr("raftfast.comparisons.measurements.best_fit.explain", explain)
    options = ["--column=took", "--per=none", "-n50", "--progress=plain"]
    assert main(["compare", "b.csv", "paper", *options]) == 0
    assert re.search(r"50 trials in .*\n.* 3 kinds of change in", capsys.readouterr().err)


def test_times_from_git_are_named_by_their_revision(capsys):
    Path("t.csv").write_text("election_ms,errors\n200,0\n210,1\n190,0\n220,0", "utf-8")
    for line in "init", "add .", "-c user.name=a -c user.email=a@example.org commit -m times":
        subprocess.run(["git", *line.split()], check=True, capture_output=True)
    assert main(["check", "--measured=t.csv", "--against=HEAD:t.csv", "--json"]) == 0
    out, err = capsys.readouterr()
    assert "HEAD:t.csv: read 4" in err and "warning: HEAD:t.csv" in err
    assert "from-git" not in out + err


def test_a_formula_among_the_arguments_has_short_parameters():
    assert main(["compare", "uniform", "low_ms+k*server+j*u", "-Lk=5,9", "-pj=3", "-n20"]) == 0


def test_the_sides_may_be_in_one_list():
    assert compare(["uniform", "slots"], trials=20).reference == "uniform"
    assert compare([Path("a.csv"), Path("b.csv")], column="took", per="none").reference == "a.csv"


def test_the_only_group_of_a_file_keeps_the_name_of_the_file():
    Path("one.csv").write_text("host,ms\nx,200\nx,230\nx,190", "utf-8")
    assert compare("one.csv", "paper", per="host", trials=20).fits[0].path == "one.csv"
    with pytest.raises(InputError, match="has only one group"):
        compare("one.csv", per="host")


def test_a_metric_needs_only_one_side_with_which_it_can_be_compared():
    sides = "paper", "etcd", {"preset": "paper", "stop.limit_ms": 160}
    compared = compare(*sides, trials=40, metrics="terms.mean")
    assert [bool(pair.rows) for pair in compared.pairs] == [True, False]


@pytest.mark.parametrize(("band", "warns"), [(0.99, False), (1, True)])
def test_a_band_that_looks_like_a_percentage_gets_a_warning(recwarn, band, warns):
    compare([200, 210], [205, 220], band=band)
    notices = [str(warning.message) for warning in recwarn if warning.category is Notice]
    assert any(f"{100 * band:g} %" in notice for notice in notices) == warns


@pytest.mark.parametrize(
    ("keys", "is_compared"),
    [
        ({}, False),
        ({"scenario.kind": "leader-crash", "stop.on": "duration", "stop.duration_ms": 900}, False),
        ({"scenario.kind": "steady", "stop.duration_ms": 900}, True),
    ],
)
def test_the_time_without_a_leader_is_compared_unless_it_repeats_the_election(keys, is_compared):
    compared = compare({**keys, "cluster.nodes": 3}, {**keys, "cluster.nodes": 5}, trials=20)
    assert (
        any(row.metric.startswith("unavailable_ms") for row in compared.pairs[0].rows)
        == is_compared
    )


def test_trials_that_are_censored_at_a_deadline_are_beyond_it():
    found = compare("paper", "default", limit_ms=200, trials=50, metrics="over_200ms")
    (row,) = (row for row in found.pairs[0].rows if row.metric == "election_ms.over_200ms")
    assert None not in row.ci95


def test_a_function_among_the_values_of_a_key_is_named_without_its_address():
    def late(draw):
        return draw.uniform_ms + 50

    found = compare("paper", vary={"strategy": ["slots", late], "nodes": [3]}, trials=5)
    named, unnamed = found.labels
    assert named == "strategy=slots, cluster.nodes=3"
    assert "late" in unnamed and "0x" not in unnamed


def test_unchanged_timeouts_are_named_after_their_scenario():
    for base in ("paper", Scenario.preset("paper")):
        assert [*compare(base, "slots", trials=5).labels] == ["paper", "slots"]
    assert [*compare("slots", preset="paper", trials=5).labels] == ["paper", "slots"]


def test_only_the_error_of_a_varied_key_names_its_option(capsys):
    for keys, option in (("-L nodes=3,5 -p loss=2", "-p"), ("-L loss=0,2 -p nodes=3", "-L")):
        assert main(["compare", "paper", *keys.split(), "-n5"]) == 2
        assert capsys.readouterr().err.startswith(f"raftfast: {option}")
