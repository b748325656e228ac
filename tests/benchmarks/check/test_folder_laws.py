"""A worse folder of benchmark runs never turns a failing check into a passing one."""

import copy
import random
from pathlib import Path

import pytest

from raftfast import check
from tests.support.benchmark_files import pytest_json, write_run
from tests.support.examples import seeds

pytestmark = pytest.mark.usefixtures("in_tmp_path")

THRESHOLDS = (None, "mean<=+15%", "p50<=+15%", "p95<=+15%", "max<=14ms", "min<=12ms", "min<=+2ms")
SIZES = (3, 3), (5, 5), (5, 5), (8, 7), (10, 10)
SEEDS = seeds(14)


def a_run(rng, level_ms, outlier=1):
    """Return rounds, each with a time in ms and an exit code."""
    level_ms *= rng.choice((1, 1, 1.03, 1.08, 1.4))
    rounds = [[level_ms * rng.uniform(1, 1.05), 0] for _ in range(12)]
    rounds[-1][0] *= outlier
    return rounds


def drawn(seed):
    rng = random.Random(seed)
    old_size, new_size = rng.choice(SIZES)
    level_ms, outlier = rng.choice(((12.5, 1), (13, 1), (20, 1), (20, 1), (10, 8)))
    old = [a_run(rng, 10) for _ in range(old_size)]
    new = [a_run(rng, level_ms, outlier) for _ in range(new_size)]
    return rng, old, new, THRESHOLDS[seed % len(THRESHOLDS)]


def folder(name, runs):
    """Write the files of hyperfine. A run that is None lacks the tested benchmark."""
    for number, rounds in enumerate(runs):
        results = [{"command": "other", "times": [0.001] * 3}]
        if rounds:
            times, codes = [ms / 1000 for ms, _ in rounds], [code for _, code in rounds]
            results.append({"command": "tested", "times": times, "exit_codes": codes})
        write_run(Path(name, f"{number}.json"), {"results": results})
    return name


def exit_code(new, old, threshold):
    return check(measured=new, against=old, thresholds=threshold or ()).exit_code


def slower(rng, runs):
    for one in rng.choice(runs):
        one[0] *= 1.5


def slowest_round_fails(rng, runs):
    max(rng.choice(runs))[1] = 1


def whole_run_fails(rng, runs):
    for one in rng.choice(runs):
        one[1] = 1


def runs_are_lost(rng, runs):
    for number in rng.sample(range(len(runs)), max(1, len(runs) - 3)):
        runs[number] = None


def slower_run_is_added(rng, runs):
    runs.append([[3 * ms, 0] for ms, _ in max(runs)])


@pytest.mark.sampled
@pytest.mark.parametrize("seed", SEEDS)
def test_the_laws_of_folders(seed):
    rng, old, new, threshold = drawn(seed)
    code = exit_code(folder("new", new), folder("old", old), threshold)
    check(measured="old", save="base.json")
    assert exit_code("new", "base.json", threshold) == code
    assert exit_code(folder("wen", new[::-1]), folder("dlo", old[::-1]), threshold) == code
    if not threshold or "+" in threshold:
        assert exit_code("old", "old", threshold) == 0
    for change in slower, slowest_round_fails, whole_run_fails, runs_are_lost, slower_run_is_added:
        runs = copy.deepcopy(new)
        change(rng, runs)
        worse = exit_code(folder(change.__name__, runs), "old", threshold)
        assert worse or not code, change.__name__


def stated(name, runs, commit="a", is_dirty=False, processor="P"):
    for number, rounds in enumerate(runs):
        document = pytest_json({"tested": [ms for ms, _ in rounds]})
        document["commit_info"] = {"id": commit * 40, "dirty": is_dirty}
        document["machine_info"] = {"cpu": {"brand_raw": processor}}
        write_run(Path(name, f"{commit}{is_dirty}{processor}{number}.json"), document)
    return name


@pytest.mark.sampled
@pytest.mark.parametrize("seed", range(len(THRESHOLDS)))
@pytest.mark.parametrize("origin", [{"commit": "b"}, {"is_dirty": True}, {"processor": "Q"}])
def test_a_run_of_another_origin_never_masks_a_breach(seed, origin):
    rng, old, _, threshold = drawn(seed)
    stated("old", old), stated("new", [a_run(rng, 30) for _ in range(3)])
    assert exit_code("new", "old", threshold) == 3
    stated("new", [a_run(rng, 5)], **origin)
    assert exit_code("new", "old", threshold) == 4
    allowed = check(measured="new", against="old", thresholds=threshold or (), allow_changed=True)
    assert allowed.exit_code == 0
