"""What `raftfast check` writes for people, programs, GitHub and JUnit; the files to begin with."""

import csv
import io
import json
import re
import shlex
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest
from click import Context

from raftfast import Scenario, run
from raftfast._util.wording import joined
from raftfast.checks import checklist, key_lines
from raftfast.checks.baselines.edits import describe_changes
from raftfast.checks.baselines.record import Record, changes
from raftfast.checks.baselines.throughput import Throughput
from raftfast.checks.checklist import Checklist
from raftfast.cli import main, raftfast
from raftfast.errors import InputError
from raftfast.output.reports.check.annotations import ANNOTATIONS_MAX
from raftfast.scenarios.systems.settings import known
from tests.support.checks import LAN, Folder, breached
from tests.support.command import raftfast as run_command

NAMED = LAN.replace('"lan"', '"a|b, 100%: <&> \U0001f600"')
GATE = """[scenario.thresholds]
"election_ms.p50" = "<= +5%"
"election_ms.p99.9" = "<= 200"
"election_ms.p90" = "<= 10_000"
"messages.mean" = "<= +100%"
"""


@pytest.fixture
def here(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Folder:
    return Folder(tmp_path, monkeypatch, capsys)


def _slower(here: Folder, text: str = LAN) -> None:
    """A baseline of the scenarios, and a file in which they have become slower."""
    here.save(text)
    here.write(text.replace('"paper"', '"paper"\ntimeouts.election_ms = [200, 400]'))


SLOWER = ("--against", "b.json", "--allow-changed")


def test_csv_has_a_row_per_result(here: Folder) -> None:
    _slower(here, LAN + GATE)
    done = here.check(*SLOWER, "--format", "csv")
    rows = list(csv.DictReader(io.StringIO(done.out)))
    assert done.code == 3
    by = {row["metric"]: row for row in rows}
    assert by["election_ms.p50"]["status"] == "breached"
    assert by["election_ms.p50"]["threshold"] == "<= +5%"
    assert float(by["election_ms.p50"]["ci95_low"]) > 0.05 * float(
        by["election_ms.p50"]["reference"]
    )
    assert by["election_ms.p90"] | {"status": "ok", "reference": ""} == by["election_ms.p90"]
    assert by["throughput"]["status"] == "advice"
    assert by["detect_ms.p50"]["status"] == "changed"
    assert by["detect_ms.p50"]["threshold"] == ""
    assert len({row["digest"] for row in rows}) == 1
    assert rows[0]["digest"] != rows[0]["reference_digest"]


@pytest.mark.slow
def test_without_thresholds_none_is_reported_to_hold(here: Folder) -> None:
    here.save(LAN + "[thresholds]\n'*' = 'off'\n")
    done = here.check("--against", "b.json")
    assert done.out == "PASSED: there are no thresholds. Nothing changed in 1 scenario.\n"
    here.write(LAN + "node.process_ms = 30\n[thresholds]\n'*' = 'off'\n")
    done = here.check("--against", "b.json", "--allow-changed")
    assert (done.code, done.err) == (0, "")
    assert "\nPASSED: there are no thresholds. The scenario changed.\n" in done.out


@pytest.mark.usefixtures("untimed_checks")
def test_a_metric_that_breaches_two_thresholds_is_named_once(here: Folder) -> None:
    here.write(LAN + "[scenario.thresholds]\n'election_ms.p99' = ['<= 3', '<= 4']\n")
    done = here.check()
    assert (done.code, breached(done.err)) == (3, "election_ms.p99 in lan")


@pytest.mark.slow
def test_the_title_has_the_trials_of_all_scenarios(here: Folder) -> None:
    here.write(LAN + GATE)
    assert ", 2,000 trials (" in here.check("--verbose").out.partition("\n")[0]
    here.write(LAN + GATE + "[[scenario]]\nname = 'b'\n")
    assert ", 4,000 trials in total (" in here.check("--verbose").out.partition("\n")[0]


@pytest.mark.slow
def test_markdown_has_one_table(here: Folder) -> None:
    _slower(here, NAMED + GATE)
    done = here.check(*SLOWER, "--format", "md")
    lines = done.out.partition("<details>")[0].splitlines()
    assert lines[0].startswith("**FAILED: 2 thresholds are breached. The scenario changed.**")
    rows = [line for line in lines if line.startswith("|")]
    assert {len(re.split(r"(?<!\\)\|", row)) for row in rows} == {9}
    assert r"a\|b, 100%: \<&> " in rows[2]
    assert "| `election_ms.p50` |" in rows[2]
    assert rows[0].startswith("| **BREACHED** |") and rows[2].endswith("| +5% |")
    assert any("timeouts.election" in line and line.startswith("Changed: ") for line in lines)


@pytest.mark.slow
def test_json_is_what_github_action_benchmark_reads(here: Folder) -> None:
    lasting = '[[scenario]]\nname = "steady"\nscenario.kind = "steady"\nstop.duration_ms = 500\n'
    _slower(here, LAN + GATE + lasting)
    done = here.check(*SLOWER, "--format", "json")
    document: list[dict[str, Any]] = json.loads(done.out, parse_constant=pytest.fail)
    by = {row["name"]: row for row in document}
    assert len(by) == len(document)
    for row in document:
        # The action's schema drops any further fields.
        del row["status"], row["threshold"]
        assert {*row} <= {"name", "unit", "value", "range", "extra"}
        assert isinstance(row["value"], int | float)
        assert all(isinstance(row[key], str) for key in row if key != "value")
    assert "breaches <= +5%" in by["lan: election_ms.p50"]["extra"]
    assert by["lan: election_ms.p50"]["unit"] == "ms"
    assert by["steady: unavailability"]["value"] == 0
    assert by["lan: time"]["value"] > 0
    assert "lan: election_ms.p90" in by


def _json_verdicts(text: str) -> dict[str, tuple[str | None, str | None]]:
    return {row["name"]: (row["status"], row["threshold"]) for row in json.loads(text)}


@pytest.mark.usefixtures("untimed_checks")
def test_each_json_entry_has_its_worst_status_and_that_threshold(here: Folder) -> None:
    _slower(here, LAN + GATE + 'mean = ["<= 10s", "<= +5%"]\nthroughput = ">= -99%"\n')
    verdicts = _json_verdicts(here.check(*SLOWER, "--format", "json").out)
    assert verdicts["lan: election_ms.mean"] == ("breached", "<= +5%")
    assert verdicts["lan: election_ms.p90"] == ("ok", "<= 10_000")
    assert verdicts["lan: time"] == ("ok", ">= -99%")
    assert verdicts["lan: election_ms.p99"] == (None, None)


@pytest.mark.parametrize(
    ("digest", "verdict"), [("equal", ("breached", "digest equal")), ("off", ("ok", "<= +90%"))]
)
@pytest.mark.usefixtures("untimed_checks")
def test_a_breach_without_a_json_entry_marks_the_first_entry(here: Folder, digest, verdict) -> None:
    _slower(here, f'{LAN}[scenario.thresholds]\nmean = "<= +90%"\ndigest = "{digest}"\n')
    first, *others = _json_verdicts(here.check(*SLOWER, "--format", "json").out).values()
    assert first == verdict
    assert set(others) == {(None, None)}


@pytest.mark.slow
def test_junit_has_a_case_per_threshold(here: Folder) -> None:
    _slower(here, NAMED + GATE)
    assert here.check(*SLOWER, "--junit", "j.xml").code == 3
    root = ElementTree.parse(here.path / "j.xml").getroot()
    (suite,) = root
    assert suite.get("name") == "a|b, 100%: <&> \U0001f600"
    cases = {case.get("name"): case for case in suite}
    assert {"safety", "digest equals the baseline's", "election_ms.p50 <= +5%"} <= {*cases}
    failures = {name for name, case in cases.items() if case.find("failure") is not None}
    assert failures == {"election_ms.p50 <= +5%", "election_ms.p99.9 <= 200"}
    failure = cases["election_ms.p50 <= +5%"].find("failure")
    message = failure.get("message")
    assert failure.text == message  # GitLab shows only the text.
    assert message.startswith("election_ms.p50: ")
    assert message.endswith("breaches <= +5%")
    for element in (root, suite):
        assert element.get("failures") == "2"
        assert element.get("tests") == str(len(cases))
    assert here.check("--junit", "j.xml").code == 3
    suite, incomplete = ElementTree.parse(here.path / "j.xml").getroot()
    assert (suite.get("skipped"), incomplete.get("errors")) == ("2", "1")


@pytest.mark.slow
def test_junit_calls_a_violation_of_safety_an_error(here: Folder) -> None:
    here.write(LAN + "cluster.nodes = 4\ncluster.quorum = 2\n")
    assert here.check("--save", "b.json", "--junit", "j.xml").code == 1
    root = ElementTree.parse(here.path / "j.xml").getroot()
    assert (root.get("errors"), root.get("failures")) == ("1", "0")


def _annotations(text: str) -> list[str]:
    return [line for line in text.splitlines() if line.startswith("::")]


def test_github_gets_a_summary_and_an_annotation_at_the_changed_key(
    here: Folder, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("GITHUB_STEP_SUMMARY", str(here.path / "summary.md"))
    monkeypatch.setenv("GITHUB_WORKSPACE", str(here.path.parent))
    here.write("before\n", "summary.md")
    _slower(here, NAMED)
    done = here.check(*SLOWER, "--github")
    assert done.code == 3
    (found,) = _annotations(done.out)
    title = "a|b%2C 100%25%3A <&> \U0001f600"
    start = f"::error file={here.path.name}/raftfast.toml,line=6,title={title}::"
    assert found.startswith(f"{start}timeouts.election_ms 150..300 -> 200..400: election time ")
    assert re.search(r"\(mean\) \d+\.\d ms instead of \d+\.\d; .*; \d+ more metrics$", found)
    summary = (here.path / "summary.md").read_text(encoding="utf-8")
    assert summary.startswith("before\n**FAILED: ")
    breaches = re.split(r"\| \*\*[A-Z]+\*\* \||<details>", summary)[1]
    assert breaches.count("| `") == int(re.findall(r"(\d+) thresholds are", summary)[0])
    assert summary.endswith("\n\n")


@pytest.mark.slow
def test_github_gets_at_most_ten_annotations(here: Folder) -> None:
    again = "".join(
        f"[[scenario]]\nname = 'lan {i}'\npreset = 'paper'\n[scenario.thresholds]\n"
        "'election_ms.p50' = '<= 1'\n"
        for i in range(12)
    )
    here.write(f"trials = 50\n{again}")
    found = _annotations(here.check("--github").out)
    assert len(found) == ANNOTATIONS_MAX == 10
    assert found[0].startswith("::error file=raftfast.toml,line=6,title=lan 0::election time (med")
    assert found[-1] == "::error title=raftfast check::3 more; see the step summary"


CLUSTER = """preset = "etcd-3.5"       # [settings]
name = '''[settings]
election-timeout = 2'''
cluster.nodes = 3
[settings]
heartbeat-interval = 100
"election-timeout" = 1000
"""


@pytest.mark.slow
def test_a_change_of_a_shared_file_is_one_cause(here: Folder) -> None:
    text = "trials = 300\n" + "".join(
        f"[[scenario]]\nname = '{name}'\nfile = 'cluster.toml'\nnetwork.latency_ms = {ms}\n"
        for name, ms in (("near", 1), ("far", 20))
    )
    here.write(CLUSTER, "cluster.toml")
    here.save(text)
    here.write(CLUSTER.replace("= 1000", "= 2000"), "cluster.toml")
    (found,) = _annotations(here.check(*SLOWER, "--github").out)
    assert found.startswith(
        "::error file=cluster.toml,line=7,title=near%2C far::election-timeout 1000 -> 2000: "
    )
    assert "(near)" in found and "(far)" in found


@pytest.mark.sampled
@pytest.mark.parametrize("system", sorted({one for all_ in known().values() for one in all_}))
def test_changes_are_described_by_the_settings_of_the_system(system: str) -> None:
    before = Scenario.preset(system)
    record = Record.of(run(before, 1), Throughput(1.0, 1.0, 1.0, 1))
    count = 0
    for name, value in before.settings.items():
        for new in {int(2 * value), int(1.5 * value), int(value / 2)} - {value}:
            with suppress(InputError):  # The system refuses one of them, as others depend on it.
                after = Scenario.preset(system, [f"{name}={new}", f"trials={record.trials}"])
                (found,) = describe_changes(after, record, changes(after, record)[0])
                assert found == (f"settings.{name}", f"{name} {value:g} -> {new:g}")
                count += 1
    assert count >= len(before.settings)


WRONG = {
    "TOML": ("trials = = 2\n", 1, "line 1, column 10: "),
    "top": ("trials = 3\nseed = 'x'\n" + LAN.replace("trials = 2000", ""), 2, "seed: "),
    "key": (LAN + "network.latency_ms.uniform = [\n-1, 2]\n", 6, "network.latency_ms"),
    "inline": (LAN + "\nnetwork.link = [{ from = 0, to = 1, loss = 2 }]\n", 7, "network.link"),
    "threshold": (LAN + "[scenario.thresholds]\n'election_ms.q5' = '<= 1'\n", 7, "election_ms.q5"),
    "name": (LAN + LAN.replace("trials = 2000", ""), 9, "another scenario has this name"),
    "measured": ("[measured.thresholds]\n'election_ms.p50' = 1\n" + LAN[15:], 2, "measured"),
    "stale": (LAN + "\nnode.drift_ppm = 1\n", 7, "differs from the baseline: node.drift_ppm"),
    "new": (LAN.replace('"lan"', '"wan"'), 4, '"wan" is not in the baseline'),
}


@pytest.mark.sampled
@pytest.mark.parametrize("case", WRONG)
def test_invalid_input_and_stale_baselines_are_annotated_at_their_line(
    here: Folder, case: str
) -> None:
    text, line, says = WRONG[case]
    here.save()
    here.write(text)
    done = here.check("--against", "b.json", "--github")
    assert done.code == (4 if case in ("stale", "new") else 2)
    (found,) = _annotations(done.out)
    assert found.startswith(f"::error file=raftfast.toml,line={line},title=raftfast check::")
    assert says in found


def test_a_change_within_the_thresholds_is_a_warning_to_update_the_baseline(here: Folder) -> None:
    text = LAN + "timeouts.election_ms = [150, 300]\nthresholds = { '*' = 'off' }\n"
    here.save(text)
    here.write(text.replace("300", "310"))
    done = here.check(*SLOWER, "--github")
    assert done.code == 0
    assert _annotations(done.out) == [
        "::warning file=raftfast.toml,line=6,title=lan::timeouts.election_ms 150..300 -> "
        "150..310: no threshold is breached; save a new baseline with --save b.json"
    ]


@pytest.mark.usefixtures("untimed_checks")
def test_a_breach_is_reported_even_if_the_summary_cannot_be_written(
    here: Folder, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("GITHUB_STEP_SUMMARY", "no/summary.md")
    here.write(LAN + GATE)
    done = here.check("--github")
    assert done.code == 3
    assert "::error file=raftfast.toml,line=8,title=lan::election time (p99.9) " in done.out
    assert done.err.splitlines() == [
        "raftfast: GITHUB_STEP_SUMMARY: no/summary.md: cannot be written (No such file or "
        "directory), so there is no step summary",
        "raftfast: FAILED: 1 threshold is breached; also, 2 thresholds could not be checked (there "
        "is no baseline). Breached: election_ms.p99.9 in lan. Save a baseline with --save FILE, "
        "and name it with --against FILE.",
    ]


@pytest.mark.parametrize("form", ["json", "csv"])
@pytest.mark.usefixtures("untimed_checks")
def test_annotations_go_to_stderr_with_machine_readable_formats(here: Folder, form: str) -> None:
    here.write(LAN + GATE)
    done = here.check("--format", form, "--github")
    assert done.code == 3
    assert "::error" not in done.out
    assert "::error file=raftfast.toml,line=8,title=lan::election time (p99.9) " in done.err
    assert "GITHUB_STEP_SUMMARY is not set" in done.err


def test_nothing_is_annotated_where_nothing_changed(here: Folder) -> None:
    here.save()
    done = here.check("--against", "b.json", "--github")
    assert done.code == 0
    assert "::" not in done.out


# The files to begin with.


@pytest.mark.slow
def test_the_template_is_a_check(here: Folder) -> None:
    assert main(["init", "--check"]) == 0
    assert (here.path / "raftfast.toml").read_text(encoding="utf-8") == checklist.template()
    assert here.check("-n", 30, "--save", "b.json").code == 0
    assert here.check("-n", 30, "--against", "b.json").code == 0
    assert main(["init", "--check"]) == 2


TIMEOUT = "election-timeout = 1000"
OUTAGES = ["longest_outage_ms.p50", "longest_outage_ms.p99"]
MISTAKES = {
    # docs/guides/checks-in-ci.md halves the timeout.
    "twice the timeout": (TIMEOUT, "election-timeout = 2000", OUTAGES),
    "no pre-vote": (
        TIMEOUT,
        "protocol.pre_vote = 'off'",
        ["leader_changes.mean", *OUTAGES],
    ),
}


@pytest.mark.slow
def test_the_template_finds_a_mistake_in_each_scenario(here: Folder) -> None:
    text = checklist.template()
    here.save(text)
    names = re.findall(r'^name = "(.+)"', text, re.M)
    for mistake, (before, after, metrics) in MISTAKES.items():
        assert text.count(before) == len(names) == 2
        here.write(text.replace(before, after))
        done = here.check(*SLOWER)
        assert done.code == 3, mistake
        assert breached(done.err) == f"{joined(metrics)} in {joined(names)}"


@pytest.mark.slow
def test_a_new_baseline_does_not_hide_half_the_timeout(here: Folder) -> None:
    here.write(checklist.template().replace(TIMEOUT, "election-timeout = 500"))
    assert here.check("-n", 300, "--save", "b.json").code == 3
    done = here.check("-n", 300, "--against", "b.json", "--github")
    assert done.code == 3
    (found,) = _annotations(done.out)
    assert re.search(r"::2\.\d leader changes a month, must be <= 2 \(one zone\); ", found)


def test_the_commented_lines_of_the_template_are_valid(here: Folder) -> None:
    text, found = re.subn(
        r'^# (?=("[a-z*]|throughput|digest|\[measured))', "", checklist.template(), flags=re.M
    )
    assert found == 8
    text += '[[scenario]]\nname = "crash"\n'
    here.write(text)
    entries = Checklist.load("raftfast.toml").entries
    written = {threshold.metric for entry in entries for threshold in entry.thresholds}
    assert {"election_ms.p99", "messages.mean", "throughput", "digest", "*"} <= written
    assert "rate.availability" in written


@pytest.mark.parametrize("has_check_file", [False, True])
def test_init_suggests_a_check_file_only_if_there_is_none(here: Folder, capsys, has_check_file):
    if has_check_file:
        (here.path / "raftfast.toml").touch()
    assert main(["init", "--workflow"]) == 0
    assert ("init --check" in capsys.readouterr().out) != has_check_file


def test_the_workflow_uses_existing_commands_and_options(here: Folder) -> None:
    assert main(["init", "--workflow"]) == 0
    text = (here.path / ".github/workflows/raftfast.yml").read_text(encoding="utf-8")
    assert text == checklist.workflow()
    lines = re.findall(r"run: (raftfast .+)", text)
    lines += [
        part
        for line in re.findall(r"^# To \w+: +([^,]+),", text, re.M)
        for part in line.split("&&")
    ]
    assert len(lines) == 5
    for line in lines:
        _, name, *words = shlex.split(line)
        command = raftfast.get_command(Context(raftfast), name)
        options = {word for parameter in command.params for word in parameter.opts}
        assert {word for word in words if word.startswith("-")} <= options


@pytest.mark.parametrize(
    ("source", "said"),
    [
        ("", "RAFTFAST: is not set; set it under env in this workflow"),
        ("tools", "-m pip install ./tools"),
        ("git+https://example.org/x", "-m pip install git+https://example.org/x"),
    ],
)
@pytest.mark.posix("bash")
def test_the_workflow_installs_from_a_folder_or_a_url(tmp_path, source, said):
    install, *_ = re.findall(r"run: \|\n((?: {10}.+\n)+)", checklist.workflow())
    (tmp_path / "tools").mkdir()
    done = subprocess.run(
        ["bash", "-ec", f'python() {{ echo "$@" >&2; }}\n{install}'],
        cwd=tmp_path,
        env={"RAFTFAST": source},
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.returncode == 0) == bool(source)
    assert said in done.stderr


def test_the_workflow_is_yaml_that_runs_the_check() -> None:
    yaml = pytest.importorskip("yaml")
    document = yaml.safe_load(checklist.workflow())
    (job,) = document["jobs"].values()
    assert any("raftfast check" in step.get("run", "") for step in job["steps"])
    assert document["permissions"] == {"contents": "read"}


def test_the_json_has_the_fraction_of_measured_elections_without_a_leader(tmp_path):
    times = [*map(str, range(200, 230)), *["timeout"] * 10]
    (tmp_path / "t.csv").write_text("\n".join(["election_ms", *times]), "utf-8")
    done = run_command("check", "t.csv", "--save", "b.json", "--json", cwd=tmp_path)
    values = {row["name"]: row["value"] for row in json.loads(done.stdout)}
    assert values["measured elections: rate.censored"] == 0.25


def test_an_error_without_any_file_is_annotated_without_a_place(tmp_path):
    error = InputError("is wrong", key="--threshold")
    assert key_lines.locate_error(error, str(tmp_path / "absent.toml")) is None
    assert (
        key_lines.locate_error(InputError("is wrong", line=3), str(tmp_path / "absent.toml"))
        is None
    )
