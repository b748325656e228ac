"""`raftfast run`: its formats, its exit codes, and how it behaves on pipes and terminals."""

import csv
import io
import json
import math
import os
import re
import shlex
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path
from statistics import NormalDist
from typing import Any

import pytest

import raftfast as package
from raftfast import Scenario
from raftfast.cli.progress import Reporter
from tests.support.command import COMMAND, ROOT, environment, raftfast, without_advice
from tests.support.time_limits import PATIENCE_S

UNSAFE = ("-p", "cluster.nodes=4", "-p", "cluster.quorum=2")
LOSSY = ("--preset", "paper", "-p", "network.loss=0.3", "-p", "stop.limit_ms=400")
PURE = {"RAFTFAST_PURE": "1"}
LATIN = {"PYTHONIOENCODING": "latin-1", "PYTHONUTF8": "0"}
HOPELESS = ("-p", "cluster.down=[0, 1, 2]")
STEADY = ("-p", "scenario.kind=steady", "-p", "stop.duration_ms=2000")


def _json(*arguments: str) -> dict[str, Any]:
    """The JSON of a run, read strictly."""
    done = raftfast("run", *arguments, "--format", "json")
    assert done.stderr == ""
    document: dict[str, Any] = json.loads(done.stdout, parse_constant=pytest.fail)
    return document


def _timeless(summary: dict[str, Any]) -> dict[str, Any]:
    return {key: summary[key] for key in summary if key not in ("elapsed_s", "trials_per_s")}


@pytest.mark.sampled
@pytest.mark.parametrize("arguments", [(), LOSSY, HOPELESS, ("-n", "1")])
def test_the_json_output_is_strict_and_equals_the_summary(arguments: tuple[str, ...]) -> None:
    trials = () if "-n" in arguments else ("-n", "300")
    document = _json(*trials, "-s", "5", *arguments)
    overrides = [text for text in arguments if "=" in text]
    preset = Scenario.preset("paper" if "paper" in arguments else "default", overrides)
    scenario = preset if "paper" in arguments else Scenario.from_dict({}, overrides=overrides)
    trials = 1 if "1" in arguments else 300
    result = package.run(scenario, trials, 5)
    assert (result.expectation is None) == (document["expectation"] is None)
    assert _timeless(document) == _timeless(result.summary())


def test_results_depend_on_the_seed_and_not_on_workers() -> None:
    one, two, other = (_json("-n", "5e3", *more) for more in (["-j1"], ["-j", "2"], ["-s2"]))
    assert one["digest"] == two["digest"] != other["digest"]
    assert one["metrics"] == two["metrics"]
    assert (one["trials"], one["seed"], other["seed"]) == (5000, 1, 2)


@pytest.mark.parametrize("arguments", [(), LOSSY])
def test_csv_has_every_statistic_once(arguments: tuple[str, ...]) -> None:
    rows = list(csv.reader(io.StringIO(raftfast("run", "--format", "csv", *arguments).stdout)))
    assert rows[0] == ["metric", "statistic", "value", "ci95_low", "ci95_high"]
    document = _json(*arguments)
    wanted = {("run", key) for key in ("seed", "trials", "censored", "violations")}
    for name, entry in document["metrics"].items():
        wanted |= {(name, key) for key in entry if key not in ("ci95", "at_least")}
    wanted |= {(name, "rate") for name in document["rates"]}
    cells = {(row[0], row[1]): row[2:] for row in rows[1:]}
    assert len(cells) == len(rows) - 1
    assert set(cells) == wanted
    p50 = document["metrics"]["election_ms"]
    exact = ["" if value is None else repr(value) for value in (p50["p50"], *p50["ci95"]["p50"])]
    assert cells["election_ms", "p50"] == exact
    rate = document["rates"]["multi_term"]
    value = "" if rate["value"] is None else repr(rate["value"])
    assert cells["multi_term", "rate"] == [value, *map(repr, rate["ci95"])]


def test_markdown_begins_with_the_finding_and_escapes_names() -> None:
    name = "name='a|b*c d'"
    lines = raftfast("run", "-n", "100", "-p", name, "--format", "md", "-v").stdout.splitlines()
    assert lines[0].startswith("**The median election takes ")
    assert r"a\|b\*c d, 5 servers" in lines[0]
    rows = [line for line in lines if line.startswith("|")]
    assert {len(line.split(" | ")) for line in rows} == {8, 3}
    assert [line.split()[1] for line in rows[2:4]] == ["`election_ms`", "`detect_ms`"]
    assert all(line.startswith("| ") and line.endswith(" |") for line in rows)
    assert lines[-1].startswith("    ")
    assert shlex.split(lines[-1]) == shlex.split(f'raftfast run -p "{name}" -n 100 -s 1')


TABLES = {
    "defaults": (),
    "followed": ("--preset", "paper", "-p", "stop.on=followed"),
    "censored": LOSSY,
    "all censored": HOPELESS,
    "one server": ("-p", "cluster.nodes=1"),
    "one trial": ("-n", "1"),
    "steps": ("-p", "stop.on=duration", "-p", "stop.duration_ms=170"),
    "slow": ("-p", "timeouts.election_ms=[1e8, 2e8]", "-p", "stop.limit_ms=1e9"),
    "fast": ("-p", "timeouts.election_ms=[1e-3, 2e-3]", "-p", "network.latency_ms=0"),
    "pre-vote": ("-p", "protocol.pre_vote=on", "-p", "network.loss=0.1"),
    "many": ("-n", "2e5"),
    "healthy": STEADY,
    "losing": (*STEADY, "-p", "network.loss=0.3", "-p", "protocol.pre_vote=on"),
    "long name": ("-p", f"name='{'many words ' * 20}'"),
    "word": ("-p", f"name='{'x' * 200}'"),
}


@pytest.mark.sampled
@pytest.mark.parametrize("arguments", TABLES.values(), ids=TABLES)
@pytest.mark.usefixtures("cold_start")
def test_the_table_fits_80_columns_without_escapes(arguments: tuple[str, ...]) -> None:
    done = raftfast("run", "-n", "500", "-q", *arguments)
    assert (done.returncode, done.stderr) == (0, "")
    assert "To repeat" not in done.stdout
    assert "\x1b" not in done.stdout
    lines = done.stdout.splitlines()
    assert max(map(len, lines)) <= 80
    assert all(line == line.rstrip() for line in lines)
    assert "nan" not in done.stdout
    assert "None" not in done.stdout


def test_the_table_has_the_values_of_the_json() -> None:
    short = raftfast("run", "--preset", "paper", "-n", "20_000").stdout
    out = raftfast("run", "--preset", "paper", "-n", "20_000", "--verbose").stdout
    document = _json("--preset", "paper", "-n", "20_000")
    entry = document["metrics"]["election_ms"]
    headline = re.search(
        r"median election takes ([\d.]+) ms, and 99 % finish within ([\d.]+) ms", out
    )
    assert headline is not None
    assert float(headline[1]) == pytest.approx(entry["p50"], abs=0.051)
    assert float(headline[2]) == pytest.approx(entry["p99"], abs=0.051)
    row = next(line for line in out.splitlines() if line.startswith("election_ms "))
    columns = ["mean", "p10", "p50", "p90", "p95", "p99", "p99.9"]
    found = [float(cell) for cell in row.split()[1:]]
    assert found == pytest.approx([entry[key] for key in columns], abs=0.051)
    assert f"digest {document['digest'][:16]}" in out
    split = 100 * document["rates"]["split_first_term"]["value"]
    shown = re.search(r"first term without a leader +([\d.]+) %", out)
    assert shown is not None
    assert float(shown[1]) == pytest.approx(split, abs=0.005)

    assert f"The first term elects no leader in {shown[1]} % of the trials." in short
    values, margins = re.search(r"election_ms (.*)\n +margin of error (.*)", short).groups()
    main = ["mean", "p50", "p99", "p99.9"]
    assert list(map(float, values.split())) == pytest.approx([entry[x] for x in main], abs=0.051)
    for name, margin in zip(main, margins.split("%"), strict=False):
        distance = max(abs(end / entry[name] - 1) for end in entry["ci95"][name])
        assert 0 <= float(margin) - 100 * distance < 1


def test_the_table_explains_censored_trials() -> None:
    out = " ".join(raftfast("run", "-n", "1e4", *LOSSY).stdout.split())
    censored = _json("-n", "1e4", *LOSSY)["censored"]
    assert "> 400" in out and "is a lower bound" in out
    assert f"but {censored / 100:.2f} % do not finish within 400 ms" in out
    hopeless = raftfast("run", "-n", "100", *HOPELESS).stdout
    assert "Not one of 100 trials had a leader within 60 s." in hopeless


def test_a_healthy_cluster_has_upper_bounds_for_events_that_never_occurred() -> None:
    out = raftfast("run", "-v", "-n", "1000", *STEADY).stdout
    # 3.84 changes in 2000 s, and 3.84 outages of up to 300 ms.
    assert "No new leader was elected in 1,000 trials." in " ".join(out.split())
    rows = dict(re.findall(r"^(\w.*?)  +(\S.*)$", out, re.M))
    assert rows["unavailable_ms"].split() == ["0.0", "0.0", "to", "1.2"]
    assert rows["leader changes"] == rows["needless campaigns"]
    assert rows["needless campaigns"].split() == ["0.000", "0.000", "to", "0.004"]
    markdown = raftfast("run", "-v", "-n", "1000", *STEADY, "--format", "md").stdout
    assert "| leader changes | 0.000 | 0.000 to 0.004 |" in markdown
    assert "p99.9" not in markdown  # no times, so no table of them


def test_the_printed_command_repeats_the_run(tmp_path: Path) -> None:
    path = tmp_path / "two words.toml"
    path.write_text(
        "name = 'from a file'\nseed = 77\ntrials = 321\n[cluster]\nnodes = 3\n", "utf-8"
    )
    latency = "network.latency_ms={ lognormal = [2, 0.5] }"
    options = "-p", latency, "-p", "network.loss=0.1", "--format", "md"
    out = raftfast("run", path.name, *options, cwd=tmp_path).stdout
    command = out.partition("To repeat:\n")[2].replace("\\\n", "")
    words = shlex.split(command)
    assert words[-4:] == ["-n", "321", "-s", "77"]
    again = raftfast(*words[1:], cwd=tmp_path).stdout
    digest = re.search(r"digest ([0-9a-f]{16})", out)
    assert digest is not None
    assert digest[0] in again
    assert "from a file" in out.splitlines()[0]


def test_percentiles_can_describe_any_distribution(tmp_path: Path) -> None:
    """The scenario is the same as with the lognormal that has them."""
    p99_9 = 4 * math.exp(0.5 * NormalDist().inv_cdf(0.999))
    digests = []
    for law in "lognormal = [4, 0.5]", f"p50 = 4, p99.9 = {p99_9!r}":
        (tmp_path / "cluster.toml").write_text(
            f"""
            network.latency_ms = {{ mixture = [[0.5, 1], [0.5, {{ {law} }}]] }}
            network.link = [{{ from = 0, to = 1, latency_ms = {{ {law}, plus = 1 }} }}]
            node.persist_ms = {{ {law} }}
            scenario.kind = "steady"
            stop.duration_ms = 2000
            [[scenario.event]]
            at_ms = 100
            do = "pause"
            who = "leader"
            for_ms = {{ {law}, plus = 200 }}
            """,
            "utf-8",
        )
        path = str(tmp_path / "cluster.toml")
        digests.append(_json("-n", "50", path)["digest"])
    assert digests[0] == digests[1]
    overrides = ("-p", "node.persist_ms.p50=4", "-p", f"node.persist_ms.p99.9={p99_9!r}")
    assert _json("-n", "50", path, *overrides)["digest"] == digests[0]


@pytest.mark.slow
def test_the_histogram_is_ascii_if_the_encoding_lacks_blocks() -> None:
    plain = raftfast("run", "-v", "-n", "100", env=LATIN).stdout
    assert "####" in plain
    assert plain.isascii()
    assert "████" in raftfast("run", "-v", "-n", "100").stdout


@pytest.mark.slow
def test_a_name_that_cannot_be_shown_is_escaped() -> None:
    arguments = ["run", "-n", "9", "-p", "name='π'"]
    done = raftfast(*arguments, env=LATIN)
    assert done.returncode == 0
    assert done.stdout.startswith("\\u03c0: ")


# Violations.


@pytest.mark.sampled
@pytest.mark.parametrize("form", ["table", "json", "csv", "md"])
def test_a_violation_is_reported_and_exits_1(form: str) -> None:
    done = raftfast("run", "-n", "50", "-s", "3", "--format", form, *UNSAFE)
    assert done.returncode == 1
    assert "a leader without a majority of votes; violations: " in done.stderr
    assert len(done.stdout.splitlines()) > 10
    if form == "json":
        assert json.loads(done.stdout)["violations"] >= 50
    replay = shlex.split(done.stderr.partition("\nTo replay it:\n")[2])
    assert replay == ["raftfast", "trace", *UNSAFE, "--trial", "0", "--seed", "3"]
    assert raftfast(*replay[1:]).returncode == 1


# Samples.


def test_samples_have_every_trial(tmp_path: Path) -> None:
    path = tmp_path / "samples.csv"
    done = raftfast("run", "-n", "40", "--samples", str(path), "-q")
    assert done.returncode == 0
    rows = list(csv.DictReader(path.open(encoding="utf-8")))
    samples = package.run(Scenario.from_dict({}), trials=40).samples
    assert [float(row["election_ms"]) for row in rows] == samples["election_ms"].tolist()
    assert [entry.name for entry in tmp_path.iterdir()] == ["samples.csv"]


@pytest.mark.slow
def test_samples_are_saved_when_stdout_is_closed(tmp_path: Path) -> None:
    path = tmp_path / "samples.npz"
    assert _run_into_closed_pipe("-n", "10", "--samples", str(path)) == (141, "")
    assert path.stat().st_size > 0


def test_the_result_is_shown_when_the_samples_cannot_be_written(tmp_path: Path) -> None:
    (tmp_path / "taken.csv").mkdir()
    done = raftfast("run", "-n", "10", "--samples", str(tmp_path / "taken.csv"))
    assert done.returncode == 2
    path = tmp_path / "full.csv"
    path.symlink_to("/dev/full")
    assert raftfast("run", "-n", "10", "--samples", str(path)).returncode in (0, 1, 2)


# stderr.


@pytest.mark.slow
def test_stderr_is_empty_off_a_terminal_unless_asked() -> None:
    assert raftfast("run", "-n", "100").stderr == ""
    for mode in ("plain", "bar"):
        line = raftfast("run", "-n", "1e3", "--progress", mode).stderr
        assert re.fullmatch(r"raftfast: 1,000 trials in \S+ m?s, [\d,]+/s\n", line)
    assert raftfast("run", "-n", "100", "--progress", "none").stderr == ""
    assert raftfast("run", "-n", "100", "--progress", "plain", "-q").stderr == ""


@pytest.mark.slow
@pytest.mark.follows("RAFTFAST_PURE is set")
def test_an_interpreted_run_suggests_installing_the_compiled_backend() -> None:
    done = raftfast("run", "-n", "20", env=PURE)
    assert re.fullmatch(r"raftfast: .*interpreted.*RAFTFAST_PURE is set; unset it.*\n", done.stderr)
    assert "(python)" in done.stdout
    assert raftfast("run", "-n", "20", "-q", env=PURE).stderr == ""
    assert "RAFTFAST_PURE" not in raftfast("run", "-n", "20", env={"RAFTFAST_PURE": ""}).stderr


def _run_into_closed_pipe(*arguments: str) -> tuple[int, str]:
    """Exit code and stderr of a run whose stdout was closed before it wrote."""
    with subprocess.Popen(
        [*COMMAND, "run", *arguments],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        env=environment(),
    ) as process:
        assert process.stdout is not None
        assert process.stderr is not None
        process.stdout.close()
        errors = process.stderr.read()
    return process.returncode, without_advice(errors)


@pytest.mark.slow
def test_a_closed_pipe_is_not_an_error() -> None:
    assert _run_into_closed_pipe("-n", "100", "--format", "json") == (141, "")


@pytest.mark.slow
def test_piping_the_output_into_head_works() -> None:
    command = f"{shlex.join([*COMMAND, 'run', '-n', '100'])} | head -1"
    done = subprocess.run(
        command, shell=True, capture_output=True, text=True, check=True, env=environment()
    )
    facts = "5 servers, leader crash, election timeout 150 to 300 ms; 100 trials, seed 1;\n"
    assert done.stdout == facts
    assert without_advice(done.stderr) == ""


# Terminals and interrupts.


class _Terminal:
    """A command with stdout or stderr on a pseudo-terminal, the other on a pipe."""

    def __init__(self, stream: str, *arguments: str, **changes: str) -> None:
        pty = pytest.importorskip("pty", reason="needs pseudo-terminals, which Windows lacks")
        self.master, slave = pty.openpty()
        streams: dict[str, int] = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        streams[stream] = slave
        self.process = subprocess.Popen(
            [*COMMAND, *arguments],
            cwd=ROOT,
            env=environment({"TERM": "xterm-256color", **changes}),
            **streams,  # type: ignore[call-overload]
        )
        os.close(slave)
        self.seen = ""

    def read(self, until: Callable[[str], bool] = lambda _: False) -> str:
        """The output on the terminal so far, once `until` accepts it or the process has ended."""
        while not until(self.seen):
            try:
                piece = os.read(self.master, 65536)
            except OSError:  # On Linux: the other side is closed.
                break
            if not piece:
                break
            self.seen += piece.decode(errors="replace")
        return self.seen

    def end(self) -> tuple[int, str]:
        """The exit code and the output on the pipe."""
        out, err = self.process.communicate(timeout=PATIENCE_S)
        os.close(self.master)
        return self.process.returncode, without_advice((out or err or b"").decode())


@pytest.mark.slow
def test_a_terminal_gets_colour_unless_no_color_is_set() -> None:
    for changes, coloured in (({}, True), ({"NO_COLOR": "1"}, False), ({"NO_COLOR": ""}, True)):
        terminal = _Terminal("stdout", "run", "-n", "100", "--progress=none", **changes)
        assert ("\x1b[" in terminal.read()) == coloured
        assert terminal.end() == (0, "")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("number", "words", "total"),
    [
        (signal.SIGINT, ["run"], "20,000,000"),
        (signal.SIGTERM, ["compare", "paper", "consul"], "40,000,000"),
        (signal.SIGINT, ["trace", "--trial", "worst"], "20,000,000"),
    ],
)
def test_an_interrupt_ends_a_long_run_and_removes_the_bar(
    number: int, words: list[str], total: str
) -> None:
    hours = ("-n", "2e7", "-p", "cluster.nodes=101", "-p", "node.process_ms=0.001")
    terminal = _Terminal("stderr", *words, *hours, "--progress", "bar")
    terminal.read(lambda seen: re.search(rf"[1-9][\d,]* of {total} trials", seen))
    terminal.process.send_signal(number)
    seen = terminal.read()
    code, out = terminal.end()
    assert code == 130
    # What a run has done is not lost.
    assert out.startswith("101 servers, leader crash") if words == ["run"] else not out
    assert (f"of {total} trials. The median election" in out) == (words == ["run"])
    assert seen.endswith("raftfast: interrupted\r\n")
    assert seen.rindex("\x1b[?25h") > seen.rindex("\x1b[?25l")


def test_equal_timeouts_get_advice() -> None:
    same = ("run", "-n", "10", "-p", "timeouts.election_ms=1000")
    advice = raftfast(*same, "--preset", "etcd-3.5").stderr
    assert advice.startswith("raftfast: timeouts.election_ms = 1000 is the same for every server")
    assert "means [1000, 2000]. Nothing but timing jitter breaks such a tie" in advice
    for more in ("-q", "--preset=consul", "-ptimeouts.timer=fixed"):
        assert raftfast(*same, more).stderr == ""


def test_a_key_without_an_effect_is_a_warning() -> None:
    key = ("run", "-n", "10", "-p", "timeouts.escape_ms=3")
    done = raftfast(*key)
    assert done.returncode == 0
    assert done.stderr == (
        "raftfast: -p: timeouts.escape_ms: value 3: has no effect with protocol.priority = "
        '"none"; it needs "escape"\n'
    )
    assert raftfast(*key, "-q").stderr == ""


def test_a_short_run_shows_no_bar() -> None:
    reporter = Reporter(100, is_bar=True, clock=lambda: 0.0)
    reporter(50, 100)
    assert reporter.bar is None


@pytest.mark.parametrize("width", [40, 80])
def test_a_narrow_terminal_cuts_nothing_off_the_progress(width, monkeypatch, capsys) -> None:
    monkeypatch.setenv("COLUMNS", str(width))
    now_s = 0.0
    reporter = Reporter(
        300_000_000, is_bar=True, short=True, clock=lambda: now_s, context="100 of 1,000 points"
    )
    reporter(0, 300_000_000)
    now_s = 3.0
    reporter(30_000_000, 300_000_000)
    reporter.bar.console.print(reporter.bar)
    reporter.close(finished=True)
    assert "27 s left" in " ".join(capsys.readouterr().err.split())


@pytest.mark.slow
def test_the_interpreted_backend_can_be_interrupted() -> None:
    terminal = _Terminal(
        "stderr", "run", "-n", "1e8", "--progress", "bar", "-j2", RAFTFAST_PURE="1"
    )
    # The bar appears before the first trial has ended, when there is nothing to report yet.
    terminal.read(lambda seen: re.search(r"[1-9][\d,]* of 100,000,000 trials", seen))
    terminal.process.send_signal(signal.SIGINT)
    terminal.read()
    code, out = terminal.end()
    assert code == 130
    assert re.search(r"Interrupted after [1-9][\d,]* of", out)


@pytest.mark.parametrize(
    ("stop", "metric", "after_ms"),
    [
        (["stop.on=leader"], "election_ms.max", 0),
        (["stop.on=followed"], "followed_ms.max", 0),
        (["stop.on=stable", "stop.stable_ms=700"], "election_ms.max", 700),
    ],
)
def test_an_event_is_missed_only_after_the_end_of_the_longest_trial(stop, metric, after_ms):
    keys = [*stop, "network.latency_ms=10"]
    end_ms = package.run(Scenario.from_dict({}, overrides=keys), 5)[metric] + after_ms
    events = ", ".join(f"{{do=restart, who=0, at_ms={end_ms + x}}}" for x in (-1, 1))
    said = raftfast("run", "-n5", *(f"-p{x}" for x in keys), f"-pscenario.event=[{events}]").stdout
    said = " ".join(said.split())
    assert re.findall(r"event\[(\d)\] .* trials end by (\S+) s", said) == [
        ("1", f"{end_ms / 1000:g}")
    ]
