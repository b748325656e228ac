"""Which rows are failed elections, which ambiguities only warn, and what --failed-if changes."""

import json
import math
import random
import re
import shlex
import warnings
from pathlib import Path

import pytest

import raftfast
from raftfast import InputError, Notice
from raftfast.comparisons.measurements.election_files import read_files
from tests.support.command import raftfast as command

pytestmark = pytest.mark.filterwarnings("error::raftfast.Notice")

TIMES = random.Random(1).sample(range(1000, 2000), 40)
MARKED = (3, 9, 10, 17, 25, 31)
FAILED = [math.inf if i in MARKED else ms for i, ms in enumerate(TIMES)]
OTHERS = [ms for ms in FAILED if ms < math.inf]


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def lines(heading, usual, marked=None):
    forms = (marked if i in MARKED and marked is not None else usual for i in range(len(TIMES)))
    return (
        "\n".join([heading, *(x.format(i=i + 1, ms=TIMES[i]) for i, x in enumerate(forms))]) + "\n"
    )


def table(heading, usual, marked, time="{ms}"):
    return lines(f"run,failover_ms,{heading}", f"{{i}},{{ms}},{usual}", f"{{i}},{time},{marked}")


def benchmarks(text, **options):
    Path("t.csv").write_text(text, "utf-8")
    return read_files(["t.csv"], "key", **options)["t.csv"]


def read(text, **options):
    return [math.inf if math.isnan(x) else x for x in benchmarks(text, **options)[""].times_ms]


@pytest.mark.sampled
@pytest.mark.parametrize(
    "column",
    [
        "status,ok,timeout",
        "Status,true,false",
        "status,new_leader,no_leader",
        "success,1,0",
        "status_code,200,503",
        "exit_code,0,137",
        "exit_code,0,255",
        "returnCode,0,200",
        "timed_out,false,true",
        "error,<nil>,connection refused",
        "leader_found,1,0",
        "has_leader,yes,no",
        "new_leader,n2,none",
        "failure_reason,,lost quorum",
        "election_failed,0,1",
        "outcome,split_vote,error: no quorum",
        "how,passed,timeout",
        "status,failed_over,failed_to_elect",
        "leader_ok,1,0",
        "status,ok,500",
        "failures,0,1",
        "Fails,0,1",
    ],
)
def test_a_documented_column_marks_failures_whatever_their_times(column):
    assert read(table(*column.split(","))) == FAILED
    assert read(table(*column.split(",")), failed_if="none") == TIMES


@pytest.mark.parametrize(
    "column",
    [
        "failed_leader,n1,n2",
        "election_timeout,150-300,150-300",
        "failure,sigkill,partition",
        "failures,1,1",
        "leader_exit_code,137,0",
        "failed,n1,n2",
        "timeout,1s,2s",
        "error,0.3,±2",
        "trigger,timeout,transfer",
        "split_vote,false,true",
        "leader_failed,true,true",
    ],
)
def test_a_column_that_describes_the_experiment_is_no_outcome(column):
    assert read(table(*column.split(","))) == TIMES


@pytest.mark.parametrize(
    "column",
    [
        "errors,0,1",
        "notes,,split vote; second timeout",
        "outcome,clean,split_vote",
        "status,0,1",
        "first_write,ok,timeout",
        "new_leader,n2,",
        "timeout,1,1",
        "exit_code,137,143",
        "status,ok,timeout_then_ok",
    ],
)
def test_an_ambiguity_with_ordinary_times_is_a_warning(column):
    with pytest.warns(Notice, match="--failed-if none"):
        assert read(table(*column.split(","))) == TIMES
    assert read(table(*column.split(",")), failed_if="none") == TIMES


@pytest.mark.parametrize(
    ("heading", "row"),
    [("status", "{ms},failed"), ("rc", "{ms},1"), ("timeout", "5000,1"), ("error", "{i},refused")],
)
def test_all_elections_can_fail(heading, row):
    assert {*read(lines(f"failover_ms,{heading}", row))} == {math.inf}


@pytest.mark.parametrize("time", ["{i}", "300{i:02}", "30s"])
@pytest.mark.parametrize(
    "column", ["leader_changed,True,False", "new master,n2,", "x,no,yes", "status,gut,schlecht"]
)
def test_suspected_failures_that_the_times_confirm_are_rejected_with_a_working_rule(column, time):
    text = table(*column.split(","), time)
    with pytest.raises(InputError, match="far from all others") as refusal:
        read(text)
    rule = shlex.split(re.search("--failed-if ([^;]*)", str(refusal.value))[1])
    assert read(text, failed_if=rule) == FAILED
    assert math.inf not in read(text, failed_if="none")


@pytest.mark.parametrize("time", ["900", "2500"])
@pytest.mark.parametrize(
    "column", ["how it went,passed,error: no quorum", "quorum_ok,1,0", "errors,0,1"]
)
def test_words_and_times_that_agree_mark_failures_under_any_heading(column, time):
    with pytest.warns(Notice, match="their times confirm it"):
        assert read(table(*column.split(","), time)) == FAILED


def test_a_few_slow_elections_do_not_make_the_others_failures():
    assert math.inf not in read(table("gc", "no", "yes", "{ms}0"))


@pytest.mark.parametrize("rule", ["x=2", "X == 2.0", "x!=true", "3=2", ["x=7", "x=2"]])
def test_every_form_of_a_failure_rule_is_accepted(rule):
    assert read(table("x", "1", "2"), failed_if=rule) == FAILED


@pytest.mark.parametrize(("rule", "said"), [("x>=1", "COLUMN=VALUE"), ("y=1", "has no column y")])
def test_an_invalid_rule_is_rejected(rule, said):
    with pytest.raises(InputError, match=said):
        read(table("x", "1", "2"), failed_if=rule)


def test_commands_take_the_rule_and_the_baseline_remembers_it(tmp_path):
    Path("a.csv").write_text(table("x", "a", "a"), "utf-8")
    Path("b.csv").write_text(table("x", "b", "a"), "utf-8")
    for line in (
        "compare a.csv b.csv",
        "history a.csv b.csv",
        "check --measured b.csv --save b.json",
    ):
        done = command(*line.split(), "--failed-if", "x=a", cwd=tmp_path)
        assert "--failed-if x=a marks 6 as failed" in done.stderr
    raftfast.check(measured="a.csv", save="a.json", failed_if="x!=a")
    assert raftfast.check(measured="a.csv", against="a.json", save="a.json")
    assert command("check", "--measured=b.csv", "--against=a.json", cwd=tmp_path).returncode == 3
    with pytest.warns(Notice, match="unlike the baseline"):
        assert raftfast.check(measured="b.csv", against="a.json", failed_if="none")


NUMBERED, SINGLE = lines("run,failover_ms", "{i},{ms}"), lines("failover_ms", "{ms}")
NONE = {"failed_if": "none"}


@pytest.mark.parametrize(
    ("text", "option", "times_ms"),
    [
        (lines("run,failover_ms", "{i},{ms}", "ERROR: no leader after 30s"), NONE, OTHERS),
        (lines("run,failover_ms", "{i},{ms}", "kein Leader"), NONE, OTHERS),
        (lines("failover_ms", "{ms}", "# run {i} failed"), NONE, OTHERS),
        (NUMBERED + "ERROR: no leader after 30s\n", NONE, TIMES),
        (SINGLE + "FATAL: timed out waiting for a leader\n", NONE, TIMES),
        (json.dumps({"runs": 43, "failures": 3, "times_ms": TIMES}), NONE, TIMES),
        (lines("run,failover_ms", "{i},{ms}", "again,{ms}"), NONE, TIMES),
        (SINGLE + f"{sum(TIMES)}\n", NONE, [*TIMES, sum(TIMES)]),
        (SINGLE + "0\n", NONE, [*TIMES, 0]),
        (lines("failover_ms", "{ms}", "0"), {"failed_if": "failover_ms=0"}, FAILED),
        (lines("failover_ms", "{ms}", "-1"), {"failed_if": "failover_ms=-1"}, FAILED),
        ("failover_ms,count\n200,3\n310,1\n", {"column": "failover_ms"}, [200, 310]),
    ],
    ids=range(12),
)
def test_the_option_that_a_rejection_names_lifts_it(text, option, times_ms):
    with pytest.raises(InputError, match=f"--{next(iter(option)).replace('_', '-')}"):
        read(text)
    warnings.filterwarnings("ignore", ".*counts or percentiles")
    assert read(text, **option) == times_ms


@pytest.mark.parametrize(
    "text",
    [
        "# 5 nodes, 1 failed, 40 trials\n" + NUMBERED,
        SINGLE.replace("\n", "\n\n", 1),
        NUMBERED + "Failed: 3\n",
        NUMBERED + "Target,1555\n",
        lines("run,failover_ms", "{i},{ms}", "{i},{ms}\nrestarting the cluster"),
        re.sub(r"((?:\d+\n){10})", r"\1\n", SINGLE),
        SINGLE.replace(f"{TIMES[7]}\n", f"{TIMES[7]}\n\n"),
    ],
    ids=range(7),
)
def test_a_line_that_is_left_out_causes_a_warning(text):
    with pytest.warns(Notice, match="--failed-if none"):
        assert read(text) == TIMES


def test_a_failure_count_that_matches_the_rows_is_accepted():
    assert read(lines("# runs=40 failed=6", "{ms}", "timeout")) == FAILED


def test_empty_lines_in_a_single_column_are_elections_unless_they_are_layout():
    with pytest.warns(Notice, match="6 empty lines"):
        assert read(lines("failover_ms", "{ms}", "")) == FAILED
    assert read(lines("failover_ms", "{ms}", ""), **NONE) == OTHERS
    assert read(SINGLE.replace("\n", "\r\r\n")) == TIMES
    assert read(lines("# timeouts: 150 to 300 ms", "{ms}", "\n# next batch\n{ms}")) == TIMES


@pytest.mark.parametrize("case", [str.upper, str.title])
def test_the_headings_of_a_measurement_may_have_capitals(case):
    start = "# raftfast measure 0.4.0\n# servers: 3\n# fault: pause\n"
    text = lines(start + case("election_ms,variant"), '{ms},"PR #1"', "{ms},timeout=150")
    assert [*benchmarks(text)] == ["PR #1", "timeout=150"]
    text = lines(start + case("stall_ms,leader_changed,election_ms"), "{ms},1,900", "{i},0,")
    assert benchmarks(text)["stalls"].times_ms == [float(i not in MARKED) for i in range(40)]


@pytest.mark.parametrize("units", ["-,,", ",-,-", "-,-,-", ",,-", "[-],,"])
def test_a_row_that_names_no_unit_is_not_an_election(units):
    assert read(lines(f"run,failover_ms,term\n{units}", "{i},{ms},2")) == TIMES
    assert read(lines("run,failover_ms,term\n0,-,-", "{i},{ms},2")) == [math.inf, *TIMES]
