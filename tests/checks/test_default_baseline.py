"""The key `against` of a check file, and checks that run without their baseline."""

import pytest

import raftfast
from tests.support.checks import Folder

pytestmark = pytest.mark.usefixtures("untimed_checks")

SCENARIO = """
trials = 400
[[scenario]]
name = "lan"
preset = "paper"
thresholds = { mean = "<= +5%", p99 = "<= 1 min" }
"""
NAMED = f'against = "b.json"\n{SCENARIO}'
SLOWER = 'election_ms = "1500..3000"\n'


@pytest.fixture
def folder(tmp_path, monkeypatch, capsys):
    return Folder(tmp_path, monkeypatch, capsys)


def words(text):
    return " ".join(text.split())


def test_a_plain_check_uses_the_baseline_that_its_file_names(folder):
    folder.save(NAMED)
    assert folder.check() == (
        0,
        "PASSED: all thresholds hold. Nothing changed in 1 scenario.\n",
        "",
    )
    folder.write(NAMED + SLOWER)
    edited = folder.check()
    assert edited.code == 4
    assert edited.err.endswith("or save a new baseline with --save b.json\n")
    assert folder.check("--allow-changed").code == 3
    assert raftfast.check(allow_changed=True).exit_code == 3


@pytest.mark.slow
def test_saving_accepts_a_change_and_the_option_overrides_the_key(folder):
    folder.save(NAMED)
    folder.write(NAMED + SLOWER)
    saved = folder.check("--save", "new.json")
    assert saved.code == 0
    assert saved.out.endswith("raftfast check --against new.json\n")
    assert folder.check("--against", "new.json").code == 0
    assert folder.check("--save", "b.json").out.endswith("  raftfast check\n")
    assert folder.check().code == 0


def test_measured_times_ignore_the_key(folder):
    folder.save(NAMED)
    folder.write(NAMED + SLOWER)
    folder.write("election_ms\n" + "200\n210\n" * 10, "times.csv")
    assert folder.check("--measured", "times.csv", "--threshold", "p50<=1s").code == 0


def test_the_baseline_lies_beside_the_check_file(folder):
    (folder.path / "ci").mkdir()
    folder.write(NAMED, "ci/c.toml")
    assert folder.check("ci/c.toml", "--save", "ci/b.json").code == 0
    folder.write(NAMED + SLOWER, "ci/c.toml")
    assert folder.check("ci/c.toml", "--allow-changed").code == 3


@pytest.mark.follows("To create the baseline, add --save")
def test_a_missing_baseline_makes_the_check_incomplete(folder):
    for options in (), ("--strict",), ("--allow-changed",):
        folder.write(NAMED)
        done = folder.check(*options)
        assert done.code == 4
        assert "nothing was compared, because b.json does not exist" in words(done.out)
        assert "The relative thresholds on election_ms.mean are unchecked." in done.out
        assert done.out.endswith("raftfast check --save b.json\n")
    assert "add --save b.json" in folder.check("--strict", "--format", "json").err
    folder.check("--save", "b.json")
    assert "nothing was compared" not in folder.check().out


def test_a_missing_baseline_is_incomplete_if_every_threshold_needs_it(folder):
    folder.write(NAMED.replace(', p99 = "<= 1 min"', ""))
    done = folder.check()
    assert done.code == 4 and done.out.endswith("raftfast check --save b.json\n")
    folder.check("--save", "b.json")
    assert folder.check().code == 0


@pytest.mark.follows("To use the baseline, add --against")
def test_a_file_without_the_key_is_incomplete_beside_an_unused_baseline_and_says_so(folder):
    folder.write(SCENARIO)
    folder.check("--save", "baseline.json")
    folder.write(SCENARIO + SLOWER)
    for options in ((), ("--verbose",), ("--format", "md")):
        done = folder.check(*options)
        assert done.code == 4
        assert "INCOMPLETE" in done.out
        assert "(baseline.json was not used)" in words(done.out)
        assert "add --against baseline.json" in done.out
        assert "no baseline" not in words(done.out)
    assert folder.check("--against", "baseline.json").code == 4


@pytest.mark.parametrize("value", ["3", '""', '["b.json"]'])
def test_the_key_must_be_a_path(folder, value):
    folder.write(f"against = {value}\n{SCENARIO}")
    done = folder.check()
    assert done.code == 2
    assert "against" in done.err and "the path of a baseline" in done.err


def test_the_advice_on_stderr_quotes_the_path_of_a_missing_baseline(folder):
    folder.write(f'against = "my b.json"\n{SCENARIO}')
    advice = folder.check("--strict", "--format", "json").err
    assert advice.endswith(("add --save 'my b.json'\n", 'add --save "my b.json"\n'))


@pytest.mark.parametrize(
    "edit", ["-p latency=40", "--latency-ms 40", "--servers 3", "--scenario slow-disk"]
)
def test_accepting_a_change_does_not_save_an_edit_that_the_next_check_lacks(folder, edit):
    folder.save(NAMED)
    option, value = edit.split()
    done = folder.check(option, value, "--allow-changed")
    assert f"put the values of {option} into the scenario" in words(done.out)
    assert done.out.endswith("  raftfast check --save b.json\n")


@pytest.mark.slow
def test_accepting_a_change_keeps_the_faults_that_name_the_scenarios(folder):
    faults = ["--scenario", "slow-disk", "--scenario", "leader-crash"]
    folder.save(NAMED, *faults)
    folder.write(NAMED + SLOWER)
    done = folder.check(*faults, "--allow-changed")
    assert done.out.endswith(f"  raftfast check {' '.join(faults)} --save b.json\n")


@pytest.mark.parametrize(
    ("option", "against"),
    [("allow_changed", ""), ("allow_missing", ""), ("allow_missing", 'against = "absent.json"')],
)
def test_the_warning_about_an_unused_option_names_the_callers_line(tmp_path, option, against):
    path = tmp_path / "raftfast.toml"
    path.write_text(f'{against}\ntrials = 5\n[[scenario]]\nname = "a"\n', "utf-8")
    with pytest.warns(raftfast.Notice, match=f"{option} has no effect") as caught:
        raftfast.check(path, thresholds="mean <= 5s", **{option: True})
    assert [warning.filename for warning in caught] == [__file__]
