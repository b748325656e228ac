"""The command line: help, errors, options, and the commands `trace`, `live` and `info`."""

import csv
import dataclasses
import io
import json
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import click
import pytest
from hypothesis import given, strategies as st

import raftfast as package
from raftfast import InputError, RunError, Scenario, cli
from raftfast.cli import main
from raftfast.cli.option_types import integer_parser, seconds
from raftfast.cli.scenario_options import ScenarioSource, scenario_options
from tests.support.command import COMMAND, ROOT, environment, raftfast, without_advice
from tests.support.time_limits import PATIENCE_S

HEAVY = ("numpy", "scipy", "rich", "msgspec")


@pytest.mark.sampled
@pytest.mark.parametrize(
    "arguments",
    [
        ["--help"],
        ["--version"],
        ["run", "--help"],
        ["compare", "--help"],
        ["live", "-h"],
        ["export", "-h"],
    ],
)
def test_help_imports_nothing_heavy(arguments: list[str]) -> None:
    code = f"import sys; from raftfast.cli import main; main({arguments}); print(*sys.modules)"
    out = subprocess.run(
        [sys.executable, "-c", code], capture_output=True, text=True, check=True, cwd=ROOT
    ).stdout
    modules = {name.partition(".")[0] for name in out.splitlines()[-1].split()}
    assert "click" in modules
    assert modules.isdisjoint(HEAVY)


@pytest.mark.slow
@pytest.mark.posix("getrusage")
def test_help_is_fast() -> None:
    import resource

    def cpu_s(*words: str) -> float:
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        subprocess.run(words, check=True, stdout=subprocess.DEVNULL, cwd=ROOT)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime

    def times_click() -> float:
        return cpu_s(*COMMAND, "--help") / cpu_s(sys.executable, "-c", "import click")

    # It takes twice as long as the import of click, however slow or busy the machine is.
    assert any(times_click() < 3 for _ in range(20))


def test_help_lists_every_command() -> None:
    out = raftfast("--help").stdout
    groups = out.partition("exit.\n\nSweep parameters:\n")[2].partition("\n\n  Examples")[0]
    listed = [line for line in groups.splitlines() if line.startswith(" ")]
    assert [line.split()[0] for line in listed] == [
        "run",
        "sweep",
        "status",
        "top",
        "export",
        "merge",
        "compare",
        "rank",
        "strategies",
        "check",
        "history",
        "measure",
        "init",
        "presets",
        "trace",
        "live",
        "info",
        "tune",
    ]
    assert all(len(line.split()) > 2 for line in listed)


@pytest.mark.slow
@pytest.mark.parametrize("width", [80, 120])
def test_the_help_of_every_command_fits_the_terminal(width, monkeypatch) -> None:
    monkeypatch.setenv("COLUMNS", str(width))
    for name in cli.raftfast.list_commands(click.Context(cli.raftfast)):
        assert max(map(len, raftfast(name, "--help").stdout.splitlines())) <= width, name


def test_help_says_how_similar_scenarios_differ() -> None:
    words = " ".join(raftfast("run", "--help").stdout.split())
    assert "The leader goes last, and hands over first if node.hands_over is true." in words
    assert "for 0.2 units on average. No server crashes." in words


def test_the_version_option_prints_the_package_version() -> None:
    assert raftfast("--version").stdout == f"raftfast {package.__version__}\n"


BAD_INPUT = {
    "no file": (["run", "nowhere.toml"], "nowhere.toml: no such file"),
    "folder": (["run", "."], "directory"),
    "preset": (["run", "--preset", "papre"], "did you mean paper"),
    "key": (["run", "-p", "cluster.nods=7"], "did you mean cluster.nodes"),
    "value": (["run", "-p", "network.loss=2"], "network.loss"),
    "no value": (["run", "-p", "cluster.nodes"], "KEY=VALUE"),
    "space": (["run", "-p", "cluster.nodes", "7"], "must be KEY=VALUE without spaces"),
    "range": (["run", "-p", "timeouts.election_ms=150-300"], "timeouts.election_ms=150..300?"),
    "preset as a file": (["run", "etcd-3,5"], "no such file; did you mean --preset etcd-3.5"),
    "spec": (["run", str(ROOT / "raftfast/sweeps/specs/template.toml")], "sweep file; use raft"),
    "checks": (
        ["run", str(ROOT / "raftfast/checks/templates/checklist.toml")],
        "raftfast check FILE",
    ),
    "trace": (["trace", "--trial", "0", "-p", "network.loss=x"], "network.loss"),
    "live": (["live", "--for", "1", "-p", "timeouts.tick_ms=10"], "timeouts.tick_ms"),
    "presets": (["presets", "papre"], "did you mean paper"),
    "strategies": (["strategies", "timeouts.timr"], "did you mean timeouts.timer"),
    "suffix": (["run", "-n", "1e15", "--samples", "x.txt"], ".parquet"),
    "memory": (["run", "-n", "1e15"], "trials: value 1000000000000000: must be fewer"),
    "no folder": (["run", "-n", "1e15", "--samples", "no/where/x.csv"], "no/where/x.csv"),
}


@pytest.mark.parametrize(("arguments", "says"), BAD_INPUT.values(), ids=BAD_INPUT)
def test_bad_input_is_one_line_and_exit_2(arguments: list[str], says: str, tmp_path: Path) -> None:
    done = raftfast(*arguments, cwd=tmp_path)
    assert done.returncode == 2
    assert done.stdout == ""
    assert done.stderr.startswith("raftfast: ")
    assert says in done.stderr
    assert done.stderr.count("\n") == 1


@pytest.mark.parametrize(
    ("error", "code", "says"),
    [
        (RunError("trial 7: more than 4 terms"), 1, "raftfast: trial 7: more than 4 terms\n"),
        (InputError("is odd", key="a.b", source="x"), 2, "raftfast: x: a.b: is odd\n"),
        (KeyboardInterrupt(), 130, "raftfast: interrupted\n"),
        (KeyboardInterrupt("3 are kept"), 130, "raftfast: interrupted; 3 are kept\n"),
        (OSError(28, "No space left on device", "f"), 1, "raftfast: f: No space left on device\n"),
        (MemoryError(), 1, "raftfast: out of memory; use fewer --trials\n"),
    ],
)
def test_an_exception_ends_a_run_with_one_line(
    error: BaseException,
    code: int,
    says: str,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    def fail(*_: Any, **__: Any) -> None:
        raise error

    monkeypatch.setattr("raftfast.cli.discard_stdout", lambda: None)
    monkeypatch.setattr("raftfast.runs.api.simulate", fail)
    assert main(["run"]) == code
    out, err = capsys.readouterr()
    assert (out, without_advice(err)) == ("", says)


def test_a_defect_is_not_reported_as_invalid_input(monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: Any, **__: Any) -> None:
        raise AssertionError("a defect")

    monkeypatch.setattr("raftfast.runs.api.simulate", fail)
    with pytest.raises(AssertionError, match="a defect"):
        main(["run"])


@given(st.integers(0, 2**64 - 1))
def test_whole_numbers_are_read_exactly(number: int) -> None:
    read = integer_parser(0, 2**64 - 1)
    assert read(str(number)) == read(f"{number:_}") == read(f"{number}e0") == number


@pytest.mark.parametrize("text", ["1e6", "1E6", "1_000_000", "1000000.0", "0.001e9"])
def test_whole_numbers_are_parsed_in_every_notation(text: str) -> None:
    assert integer_parser(1, 10**9)(text) == 10**6


@pytest.mark.parametrize("text", ["", "x", "nan", "inf", "-1", "1.5", "1e10", "0x10", "1e-3"])
def test_invalid_whole_numbers_are_rejected(text: str) -> None:
    with pytest.raises(click.BadParameter):
        integer_parser(0, 10**9)(text)


@pytest.mark.parametrize(
    ("text", "wanted_s"),
    [("500ms", 0.5), ("30s", 30), ("30", 30), ("1.5", 1.5), (".5m", 30), ("2 H", 7200)],
)
def test_durations_are_parsed_in_every_notation(text: str, wanted_s: float) -> None:
    assert seconds(text) == pytest.approx(wanted_s)


@pytest.mark.parametrize("text", ["", "0", "-1s", "ms", "1x", "nan", "inf", "1e400", "1s1s"])
def test_invalid_durations_are_rejected(text: str) -> None:
    with pytest.raises(click.BadParameter):
        seconds(text)


@pytest.mark.parametrize(
    "source",
    [
        pytest.param(ScenarioSource(None, None, ()), id="empty"),
        pytest.param(
            ScenarioSource("a b.toml", "paper", ("cluster.nodes=3", "-x=1")),
            id="file-preset-and-overrides",
        ),
        pytest.param(ScenarioSource("-n.toml", None, ()), id="file-named-like-an-option"),
    ],
)
def test_a_scenario_source_round_trips_through_its_command_line(source: ScenarioSource) -> None:
    seen = []

    @click.command()
    @scenario_options
    def probe(source: ScenarioSource) -> None:
        seen.append(source)

    probe.main(source.arguments(), standalone_mode=False)
    path = "./-n.toml" if source.path == "-n.toml" else source.path
    assert seen == [ScenarioSource(path, source.preset, source.overrides)]


@pytest.mark.parametrize(
    ("words", "wanted"),
    [
        ("raftfast comp", {"compare"}),
        ("raftfast compare paper etcd-3.5 pap", {"paper"}),
        ("raftfast compare --file lan.toml cons", {"consul", "consul-1.19"}),
        ("raftfast run --scenario rej", {"rejoin"}),
        ("raftfast run --strategy slo", {"slots"}),
        ("raftfast pre", {"presets"}),
        ("raftfast run --preset pap", {"paper"}),
        ("raftfast run -p cluster.n", {"cluster.nodes="}),
        ("raftfast run -p raft_m", {"raft_multiplier="}),
        ("raftfast presets def", {"default"}),
        ("raftfast strategies pol", {"poll", "poll-own-draw"}),
        ("raftfast strategies timeouts.tick", {"timeouts.tick_ms", "timeouts.tick_phase"}),
        ("raftfast run --format js", {"json"}),
        *((f"raftfast {name} pap", {"paper"}) for name in ("run", "sweep", "rank", "check")),
    ],
)
def test_shell_completion_offers_the_matching_words(
    words: str,
    wanted: set[str],
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    for name, value in completing(words).items():
        monkeypatch.setenv(name, value)
    with pytest.raises(SystemExit, match="0"):
        main([])
    assert {line.partition(",")[2] for line in capsys.readouterr().out.splitlines()} == wanted


@pytest.mark.parametrize(
    "words",
    [
        *("run", "sweep", "status", "top", "export", "merge", "compare", "rank", "check"),
        *("history", "measure", "trace", "tune", "init", "live"),
        *("check --against", "sweep -o", "compare --file", "history --checks", "run --plot"),
    ],
)
def test_shell_completion_leaves_file_names_to_the_shell(words, monkeypatch, capsys) -> None:
    for name, value in completing(f"raftfast {words} base").items():
        monkeypatch.setenv(name, value)
    with pytest.raises(SystemExit, match="0"):
        main([])
    assert capsys.readouterr().out == "file,base\n"


def test_shell_completion_offers_files_beside_presets(tmp_path, monkeypatch, capsys) -> None:
    (tmp_path / "paper-3.toml").touch()
    monkeypatch.chdir(tmp_path)
    for name, value in completing("raftfast run pap").items():
        monkeypatch.setenv(name, value)
    with pytest.raises(SystemExit, match="0"):
        main([])
    assert capsys.readouterr().out.split() == ["plain,paper", "plain,paper-3.toml"]


@pytest.mark.parametrize("name", ["run", "sweep", "top", "compare", "rank", "check", "measure"])
def test_the_section_on_output_lists_only_options(name) -> None:
    section = raftfast(name, "--help").stdout.partition("\nOutput:\n")[2]
    assert section.startswith("  -")


@pytest.mark.slow
def test_shell_completion_works_in_a_new_process() -> None:
    out = raftfast(env=completing("raftfast run -p cluster.n")).stdout
    assert [line.partition(",")[2] for line in out.splitlines()] == ["cluster.nodes="]


def completing(words: str) -> dict[str, str]:
    """The variables with which bash asks for the completions of the last word."""
    count = str(len(words.split()) - 1)
    return {"_RAFTFAST_COMPLETE": "bash_complete", "COMP_WORDS": words, "COMP_CWORD": count}


# info


def test_info_reports_the_version_and_backend_in_json() -> None:
    facts = json.loads(raftfast("info", "--format", "json").stdout)
    assert facts["version"] == package.__version__
    assert facts["backend"] == package.backend
    assert facts["python"].endswith(".".join(map(str, sys.version_info[:3])))
    assert 1 <= facts["cores_usable"] <= facts["cores"]
    built = facts["extensions_built_with"]
    assert "Cython" in built if facts["backend"] == "compiled" else built is None


@pytest.mark.slow
def test_info_says_why_the_backend_is_interpreted() -> None:
    done = raftfast("info", env={"RAFTFAST_PURE": "1"})
    facts = dict(line.split(maxsplit=1) for line in done.stdout.splitlines())
    assert facts["backend"] == "python"
    assert "RAFTFAST_PURE" in facts["why"]
    assert facts["extensions_built_with"] == "unknown"


@pytest.mark.parametrize("arguments", [["presets"], ["info"]])
def test_listings_are_printed_as_markdown_tables(arguments: list[str]) -> None:
    lines = raftfast(*arguments, "--format", "md").stdout.splitlines()
    assert lines[1].startswith("| --- | --- |")
    assert all(line.startswith("| ") for line in lines)
    assert len({line.count(" | ") for line in lines}) == 1


# trace


@pytest.mark.parametrize("form", ["text", "table", None])
def test_trace_writes_the_transcript(form: str | None) -> None:
    from raftfast.runs.traces.trace import trace

    done = raftfast("trace", "--trial", "7", "-s", "3", *(["--format", form] if form else []))
    assert done.returncode == 0
    assert done.stdout.splitlines() == trace(Scenario.from_dict({}), 7, 3).lines()


def test_a_trace_is_strict_json_and_matches_the_trial_of_the_run() -> None:
    done = raftfast("trace", "--preset", "paper", "--trial", "1e1", "--format", "json")
    transcript = json.loads(done.stdout, parse_constant=pytest.fail)
    assert (transcript["trial"], transcript["seed"]) == (10, 1)
    samples = package.run(Scenario.preset("paper"), trials=11).samples
    assert transcript["outcome"]["election_ms"] == samples["election_ms"][10]


def test_trace_as_csv_and_markdown_has_a_row_per_event() -> None:
    from raftfast.runs.traces.trace import trace

    events = trace(Scenario.from_dict({}), 7, 3).events
    asked = ("trace", "--trial", "7", "-s", "3", "--format")
    rows = list(csv.DictReader(io.StringIO(raftfast(*asked, "csv").stdout)))
    assert list(rows[0]) == [field.name for field in dataclasses.fields(events[0])]
    for row, event in zip(rows, events, strict=True):
        fields = {name: value for name, value in vars(event).items() if value is not None}
        assert {name: cell for name, cell in row.items() if cell} == {
            name: str(int(value) if isinstance(value, bool) else value)
            for name, value in fields.items()
        }
    text = raftfast(*asked, "md").stdout
    _, _, *lines = (line for line in text.splitlines() if line.startswith("| "))
    assert [line.split(" | ")[1] for line in lines] == [f"S{event.server}" for event in events]


@pytest.mark.usefixtures("cold_start")
def test_trace_finds_the_worst_trial_and_summarises_it() -> None:
    worst = package.run(trials=300, seed=3).worst_trial
    asked = ("trace", "--trial", "worst", "-n", "300", "-s", "3", "--summary", "--format")
    text = raftfast(*asked, "text")
    assert text.stdout.startswith(f"trial {worst} of seed 3, the slowest of 300; times in ms\n")
    document = json.loads(raftfast(*asked, "json").stdout, parse_constant=pytest.fail)
    assert (document["trial"], document["slowest_of"]) == (worst, 300)
    assert document["events"]
    terms = document["summary"]
    assert [term["term"] for term in terms] == list(range(1, terms[-1]["term"] + 1))
    assert terms[-1]["leader"] == document["final_leader"]["server"]
    rows = list(csv.DictReader(io.StringIO(raftfast(*asked, "csv").stdout)))
    assert [row["text"] for row in rows] == [term["text"] for term in terms]
    page = raftfast(*asked, "md").stdout
    _, _, *lines = (line for line in page.splitlines() if line.startswith("| "))
    assert [line.split()[1] for line in lines] == [str(term["term"]) for term in terms]


def test_a_trace_that_shows_a_violation_exits_1() -> None:
    unsafe = ["-p", "cluster.nodes=4", "-p", "cluster.quorum=2"]
    done = raftfast("trace", "--trial", "0", *unsafe)
    assert done.returncode == 1
    assert len(done.stdout.splitlines()) > 5
    assert done.stderr == "raftfast: safety violated in trial 0\n"


# live


def _live_call(monkeypatch: pytest.MonkeyPatch, *arguments: str) -> tuple[Any, ...]:
    calls = []

    def fake(*values: Any) -> dict[str, int]:
        calls.append(values)
        return {"violations": 0}

    monkeypatch.setattr("raftfast.cli.commands.live.live", fake)
    assert main(["live", *arguments]) == 0
    return calls[0]


def test_live_has_a_default_scenario(monkeypatch: pytest.MonkeyPatch) -> None:
    scenario, duration_s, kill_s, _, seed = _live_call(monkeypatch)
    assert scenario.cluster.nodes == 3
    assert scenario.timeouts.election_ms == (150, 300)
    assert scenario.timeouts.heartbeat_ms == 50
    assert (duration_s, kill_s, seed) == (None, None, 1)


def test_live_applies_its_options(monkeypatch: pytest.MonkeyPatch) -> None:
    arguments = ["--for", "2m", "--kill-leader-every", "500ms", "-s", "9", "--preset", "paper"]
    scenario, duration_s, kill_s, _, seed = _live_call(monkeypatch, *arguments)
    assert scenario == Scenario.preset("paper")
    assert (duration_s, kill_s, seed) == (120, 0.5, 9)


@pytest.mark.parametrize(
    ("overrides", "wanted_ms"),
    [
        (["timeouts.election_ms=[150, 300]"], 50),
        (["timeouts.election_ms=5000"], 5000 / 3),
        (["timeouts.election_ms=[6000, 7000]"], 2000),
        (["timeouts.heartbeat_ms=20"], 20),
        (["timeouts.election_ms=[150, 300]", "timeouts.heartbeat_ms=20"], 20),
        (["timeouts.election_ms=150", "scenario.kind=leader-crash"], 50),
    ],
)
def test_live_scales_the_heartbeat_with_the_timeouts(
    overrides: list[str], wanted_ms: float, monkeypatch: pytest.MonkeyPatch
) -> None:
    arguments = [word for text in overrides for word in ("-p", text)]
    assert _live_call(monkeypatch, *arguments)[0].timeouts.heartbeat_ms == wanted_ms


@pytest.mark.slow
def test_live_ends_after_the_given_time() -> None:
    begun = time.monotonic()
    done = raftfast("live", "--for", "700ms", "-p", "timeouts.election_ms=[100, 200]")
    assert time.monotonic() - begun >= 0.7
    assert done.returncode == 0
    assert done.stderr == ""
    assert "stopped after" in done.stdout


@pytest.mark.slow
def test_live_elects_a_leader_and_ends_cleanly_at_an_interrupt() -> None:
    arguments = [*COMMAND, "live", "-p", "timeouts.election_ms=[100, 200]"]
    pipe = subprocess.PIPE
    with subprocess.Popen(
        arguments, stdout=pipe, stderr=pipe, text=True, env=environment()
    ) as process:
        assert process.stdout is not None
        assert "3 of 3 servers run" in process.stdout.readline()
        for news in ("elected with", "follows leader"):
            assert any(news in line for line in iter(process.stdout.readline, ""))
        process.send_signal(2)
        out, err = process.communicate(timeout=PATIENCE_S)
    assert process.returncode == 0
    assert err == ""
    assert "stopped after" in out.splitlines()[-1]


def test_live_with_two_leaders_in_a_term_exits_1(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("raftfast.cli.commands.live.live", lambda *_: {"violations": 2})
    assert main(["live"]) == 1
    assert capsys.readouterr().err == "raftfast: safety violated; violations: 2\n"
