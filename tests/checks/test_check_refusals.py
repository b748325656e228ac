"""What `raftfast check` refuses: one line that names the file, the key, and what is right."""

import base64
import json
from pathlib import Path
from typing import Any

import pytest

from raftfast.cli import main
from raftfast.statistics.histograms.histograms import Histograms
from tests.support.checks import LAN, Folder


@pytest.fixture
def here(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Folder:
    return Folder(tmp_path, monkeypatch, capsys)


def one(text: str) -> str:
    """A file with one scenario of these lines."""
    return f'[[scenario]]\nname = "wan"\n{text}\n'


BAD_FILES = {
    "": "raftfast.toml: is empty; must be a TOML file with scenarios to check",
    "[[scenario": "raftfast.toml: line 1, column 11: is not valid TOML",
    "seed = 1": "raftfast.toml: scenario: missing; add at least one",
    "scenario = 3": "raftfast.toml: scenario: value 3: must be a list of tables, each starting",
    "[scenario]\nname = 'wan'": "raftfast.toml: scenario: value {",
    "scenario = [3]": "raftfast.toml: scenario[0]: value 3: must be a table",
    "[[scenario]]\nseed = 3": "raftfast.toml: scenario[0].name: missing; the baseline",
    "[[scenario]]\nname = ''": "raftfast.toml: scenario[0].name: missing",
    "[[scenario]]\nname = 3": "raftfast.toml: scenario[0].name: value 3: must be a string",
    "[[scenario]]\nname = 'a\\u0000'".replace("'", '"'): "scenario[0].name: value",
    "[[scenario]]\nname = ' a'": 'scenario[0].name: value " a": must not begin',
    one("") + one(""): 'raftfast.toml: scenario[1].name: value "wan": another scenario has this',
    "trials = 0\n" + one(""): "raftfast.toml: trials: value 0: must be a whole number from 1",
    "seed = 'x'\n" + one(""): 'raftfast.toml: seed: value "x": must be a whole number',
    "trial = 3\n" + one(""): "raftfast.toml: trial: unknown key; did you mean trials?",
    "cluster.nodes = 3\n" + one(""): "raftfast.toml: cluster: unknown key; keys of a scenario",
    "preset = 'paper'\n" + one(""): "raftfast.toml: preset: unknown key; keys of a scenario",
    "election_ms.p99 = '<= 5'\n" + one(""): "election_ms: unknown key; thresholds go into",
    "frobnicate = 3\n" + one(""): "raftfast.toml: frobnicate: unknown key; the file has trials,",
    one("trials = -1"): 'raftfast.toml: scenario "wan": trials: value -1: must be a whole number',
    one("preset = 'etc'"): 'raftfast.toml: scenario "wan": preset: value "etc": unknown preset',
    one("preset = 3"): 'raftfast.toml: scenario "wan": preset: value 3: must be the name of a',
    one("file = 'no.toml'"): 'scenario "wan": file: value "no.toml": ',
    one("under = 'crash'"): 'raftfast.toml: scenario "wan": under: value "crash": unknown scenario',
    one("cluster.node = 3"): 'scenario "wan": cluster.node: unknown key; did you mean cluster.',
    one("'network.loss' = 2"): 'scenario "wan": network.loss: value 2: must be a number between 0',
    one("cluster.down = [0, 1, 2, 3, 4]"): 'scenario "wan": cluster.down: value [0, 1, 2, 3, 4]: ',
    "thresholds = 3\n" + one(""): "raftfast.toml: thresholds: value 3: must be a table of",
    one("thresholds.election_ms.p99 = 3"): 'scenario "wan": thresholds.election_ms.p99: value 3',
    one("thresholds.'rate.availability' = '>= 99%'"): "it needs stop.on = ",
    one("thresholds.followed_ms.p99 = '<= 500'"): 'it needs stop.on = "followed"',
    "thresholds.followed_ms.p99 = '<= 500'\n" + one(""): "followed_ms.p99: no scenario has this",
}


@pytest.mark.parametrize("text", BAD_FILES, ids=range(len(BAD_FILES)))
def test_a_bad_file_is_rejected_in_one_line(here: Folder, text: str) -> None:
    here.write(text)
    done = here.check("--save", "b.json")
    assert (done.code, done.out) == (2, "")
    assert done.err.startswith("raftfast: raftfast.toml: ")
    assert BAD_FILES[text] in done.err.replace(f"{here.path}/", "")
    assert done.err.count("\n") == 1
    assert [path.name for path in here.path.iterdir()] == ["raftfast.toml"]


def test_a_missing_check_file_suggests_init(here: Folder) -> None:
    done = here.check()
    assert done.code == 2
    assert done.err == (
        "raftfast: raftfast.toml: no such file; `raftfast init --check` writes an example, "
        "or you can name a preset or a scenario file\n"
    )


def test_a_check_that_could_only_succeed_is_rejected(here: Folder) -> None:
    here.write(LAN)
    done = here.check()
    assert done.code == 2
    assert "all thresholds are relative to a baseline" in done.err
    assert "use --save baseline.json, and later --against baseline.json, or" in done.err
    here.write("{}", "baseline.json")
    assert here.check().err.endswith("; use --against baseline.json\n")


def test_an_unused_baseline_is_reported(here: Folder, capsys: pytest.CaptureFixture[str]) -> None:
    here.write("thresholds.'election_ms.p99' = '<= 9999'\n" + one("trials = 100"))
    here.write("{}", "baseline.json")
    assert main(["check"]) == 0
    said = "To use the baseline, add --against baseline.json\n"
    assert said in capsys.readouterr().err
    assert here.check().err == ""


BAD_OPTIONS: dict[str, tuple[tuple[str, ...], str]] = {
    "allow": (("--allow-changed", "--save", "b.json"), "--allow-changed: needs --against"),
    "save": (("--save", "no/b.json"), "no/b.json: --save: its directory does not exist"),
    "save to a folder": (("--save", "."), "is a directory"),
    "junit": (("--save", "b.json", "--junit", "no/j.xml"), "no/j.xml: --junit: its directory does"),
    "save over the scenarios": (("--save", "./raftfast.toml"), "--save would overwrite this input"),
    "junit over them": (("--junit", "raftfast.toml"), "--junit would overwrite this input"),
    "two in one": (
        ("--save", "b.json", "--junit", "b.json"),
        "--junit: is the file given to --save",
    ),
    "format": (("--save", "b.json", "--format", "xml"), "xml"),
    "trials": (("--save", "b.json", "-n", "0"), "'0' must be a whole number"),
    "against a folder": (("--against", "."), "raftfast: .: is a directory; must be a baseline"),
}


@pytest.mark.parametrize("case", BAD_OPTIONS)
def test_bad_options_are_rejected_before_anything_is_run(here: Folder, case: str) -> None:
    arguments, says = BAD_OPTIONS[case]
    here.write(LAN.replace("2000", "1_000_000_000"))
    done = here.check(*arguments)
    assert done.code == 2
    assert says in done.err
    assert [path.name for path in here.path.iterdir()] == ["raftfast.toml"]


def _record(document: dict[str, Any]) -> dict[str, Any]:
    record: dict[str, Any] = document["scenarios"]["lan"]
    return record


def _halve(document: dict[str, Any]) -> None:
    data = base64.b64decode(_record(document)["distribution"])
    _record(document)["distribution"] = base64.b64encode(data[: len(data) // 2]).decode()


DAMAGES: dict[str, Any] = {
    "format": lambda d: d.update(format=0),
    "an earlier format": lambda d: d.update(format=1),
    "no format": lambda d: d.pop("format"),
    "scenarios": lambda d: d.update(scenarios=[]),
    "digest": lambda d: _record(d).pop("digest"),
    "trials": lambda d: _record(d).update(trials=1999),
    "trials as text": lambda d: _record(d).update(trials="2000"),
    "keys": lambda d: _record(d)["scenario"].update({"network.loss": 0.5}),
    "half a distribution": _halve,
    "no base64": lambda d: _record(d).update(distribution="?" * 8),
    "throughput": lambda d: _record(d)["throughput"].update(value=0),
    "no throughput": lambda d: _record(d).update(throughput={}),
}


@pytest.mark.sampled
@pytest.mark.parametrize("damage", DAMAGES)
def test_a_damaged_baseline_is_invalid_input(here: Folder, damage: str) -> None:
    here.save(LAN, "-n", 20)
    document = json.loads((here.path / "b.json").read_text(encoding="utf-8"))
    DAMAGES[damage](document)
    here.write(json.dumps(document), "b.json")
    done = here.check("--against", "b.json")
    assert (done.code, done.out) == (2, "")
    assert done.err.startswith("raftfast: b.json: not a baseline of `raftfast check --save`")
    assert done.err.count("\n") == 1


def test_a_baseline_of_a_later_format_asks_for_an_upgrade(here: Folder) -> None:
    here.write(LAN)
    here.write('{"format": 99, "other": 1}', "b.json")
    done = here.check("--against", "b.json")
    assert done.code == 2
    assert done.err == (
        "raftfast: b.json: was saved by a newer raftfast (format 99); upgrade raftfast to read it\n"
    )


@pytest.mark.parametrize("data", ["", "{}", "[]", "not JSON", LAN, '{"a":' + "[" * 10_000])
def test_a_file_that_is_not_a_baseline_is_rejected(here: Folder, data: str) -> None:
    here.write(LAN)
    here.write(data, "b.json")
    done = here.check("--against", "b.json")
    assert done.code == 2
    assert done.err.startswith("raftfast: b.json: not a baseline")
    assert done.err.count("\n") == 1


def test_a_baseline_with_too_many_trials_is_rejected(here: Folder) -> None:
    here.save()
    document = json.loads((here.path / "b.json").read_text(encoding="utf-8"))
    record = _record(document)
    found = Histograms.from_bytes(base64.b64decode(record["distribution"]))
    large = {
        side: one._replace(total=one.total * 5000, squares=one.squares * 5000)
        for side, one in found.large.items()
    }
    more = Histograms(found.keys, found.counts * 5000, large)
    record.update(trials=10**7, distribution=base64.b64encode(more.to_bytes()).decode())
    here.write(json.dumps(document), "b.json")
    done = here.check("--against", "b.json", "--allow-changed", "-s", "2")
    assert done.code == 4
    assert 'scenario "lan" has 10,000,000 trials in the baseline' in done.err
