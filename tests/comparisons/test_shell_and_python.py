"""The command and `raftfast.compare` build the same sides from the same words."""

import random

import pytest

import raftfast
from tests.support.command import raftfast as command
from tests.support.examples import examples

pytestmark = pytest.mark.filterwarnings("ignore::raftfast.Notice")

PRESETS, FILES = ["etcd", "paper", "nomad", "raft-rs"], ["small.toml", "own.toml", "far.toml"]
STRATEGIES = ["uniform", "slots", "priority", "wide=low_ms + 300*u", "low_ms + 99*u"]
VALUES = {"nodes": [3, 5], "loss": [0, 0.05], "timer": ["redraw", "keep"], "latency": [1, 9]}


def write_files(folder):
    (folder / "small.toml").write_text('preset = "paper"\ncluster.nodes = 3\n', "utf-8")
    (folder / "own.toml").write_text('preset = "paper"\ntimeouts.strategy = "slots"\n', "utf-8")
    (folder / "far.toml").write_text('preset = "etcd"\nnetwork.latency_ms = 40\n', "utf-8")
    for name in ("a.csv", "b.csv", "c.csv"):
        rng = random.Random(name)
        times = "".join(f"{rng.uniform(150, 400):.1f}\n" for _ in range(30))
        (folder / name).write_text(f"election_ms\n{times}", "utf-8")


def drawn(rng):
    """Return the words of a comparison, its options, and the same as keyword arguments."""
    if rng.random() < 0.1:
        return rng.sample(["a.csv", "b.csv", "c.csv"], rng.choice([2, 3])), [], {}
    words = rng.sample(rng.choice([PRESETS, FILES, PRESETS + FILES]), rng.choice([1, 1, 2, 3]))
    strategies = rng.sample(STRATEGIES, rng.choice([0, 0, 1, 2]))
    if rng.random() < 0.3:
        words, strategies = rng.sample([*words, *strategies], len(words + strategies)), []
    vary = {key: VALUES[key] for key in rng.sample(sorted(VALUES), rng.choice([0, 1, 1, 2]))}
    keys = {"trials": 20, "strategies": strategies, "vary": vary}
    options = ["-n", "20", *(word for x in strategies for word in ("--strategy", x))]
    for key, values in vary.items():
        options += ["-L", f"{key}={','.join(map(str, values))}"]
    if rng.random() < 0.3:
        keys["duplicate"] = 0.1
        options += ["-p", "duplicate=0.1"]
    if len(words) == 1 and not vary and rng.random() < 0.3:
        words.append("a.csv")
    return words, options, keys


@pytest.mark.slow
def test_random_comparisons_have_the_same_names_and_values(tmp_path, monkeypatch):
    count = examples(8)
    monkeypatch.chdir(tmp_path)
    write_files(tmp_path)
    rng, valid = random.Random(count), 0
    for _ in range(count):
        words, options, keys = drawn(rng)
        process = command("compare", *words, *options, "--format", "csv", cwd=tmp_path)
        if process.returncode == 2:
            with pytest.raises(raftfast.InputError):
                raftfast.compare(*words, **keys)
        else:
            table = raftfast.compare(*words, **keys).to_csv()
            assert table.splitlines() == process.stdout.splitlines(), (words, options)
            valid += 1
    assert valid >= 0.75 * count


def test_a_side_that_is_given_twice_is_numbered_in_python_and_rejected_by_the_command():
    compared = raftfast.compare("paper", "paper", trials=20)
    assert [side.name for side in compared.sides] == ["side 1", "side 2"]
    assert "paper is given twice" in command("compare", "paper", "paper").stderr


def test_two_runs_of_one_scenario_keep_their_own_trials():
    paper = raftfast.Scenario.preset("paper").replace(trials=20)
    runs = [raftfast.run(paper, seed=seed) for seed in (1, 2)]
    assert [side.digest for side in raftfast.compare(*runs).sides] == [x.digest for x in runs]


@pytest.mark.parametrize("function", [raftfast.sweep, raftfast.compare, raftfast.rank])
def test_the_error_for_stall_ms_shows_how_to_write_stalls(function):
    others = {"vary": {"nodes": [3, 5]}} if function is not raftfast.rank else {}
    with pytest.raises(raftfast.InputError, match=r"stalls=\(1, \(200, 2000\)\)"):
        function("etcd", stall_ms=(200, 2000), **others)


def test_an_error_quotes_the_text_of_a_file_unchanged(tmp_path):
    (tmp_path / "a.csv").write_text("bench --seed 1,other\n1,2\n3,4\n", "utf-8")
    with pytest.raises(raftfast.InputError, match="bench --seed 1"):
        raftfast.compare(tmp_path / "a.csv", [1.0, 2.0], column="missing")
