"""For each kind of limit, one input just passes and one just fails."""

import csv
import io
import re
import shlex
from decimal import Decimal
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.support import gate_inputs
from tests.support.command import raftfast

pytestmark = pytest.mark.usefixtures("in_tmp_path", "untimed_checks")

TABLE = """
# input       | mode           | passes | fails | thresholds

# Simulated scenarios
timeouts      | alone          | 1.15   | 1.20  | election_ms.mean <= 200
timeouts      | alone          | 0.91   | 0.86  | election_ms.mean >= 150
timeouts      | against        | 1.15   | 1.20  | election_ms.mean <= 200 and * off
timeouts      | against        | 1.06   | 1.13  | election_ms.mean <= +10%
timeouts      | against        | 0.93   | 0.87  | election_ms.mean >= -10%
timeouts      | against        | 1.08   | 1.15  | election_ms.mean <= +20
timeouts      | against        | 0.92   | 0.85  | election_ms.mean >= -20
timeouts      | against        | 0.93   | 0.87  | election_ms.mean +-10%
timeouts      | against        | 0.87   | 0.93  | election_ms.mean <= -10%
timeouts      | alone          | 1.08   | 1.17  | election_ms.p90 <= 240
timeouts      | alone          | 0.83   | 0.74  | election_ms.p90 >= 170
timeouts      | against        | 1.06   | 1.14  | election_ms.p50 <= +10%
timeouts      | against        | 0.94   | 0.87  | election_ms.p50 >= -10%
timeouts      | against        | 1.08   | 1.21  | election_ms.p90 <= +30
timeouts      | against        | 0.91   | 0.79  | election_ms.p90 >= -30
timeouts      | alone          | 1.34   | 1.35  | election_ms.max <= 500
timeouts      | alone          | 1.33   | 1.34  | election_ms.min <= 150
timeouts      | alone          | 1.03   | 1.09  | election_ms.over_200ms <= 25%
timeouts      | alone          | 0.87   | 0.82  | election_ms.over_160ms >= 25%
timeouts      | against        | 1.06   | 1.15  | election_ms.over_200ms <= +0.15
timeouts      | against        | 0.97   | 0.90  | election_ms.over_160ms >= -0.15
timeouts      | against        | 1.04   | 1.15  | election_ms.over_160ms <= +30%
timeouts      | against        | 0.96   | 0.89  | election_ms.over_160ms >= -30%
timeouts      | against        | 1.04   | 1.10  | election_ms.faster >= 0.4
timeouts      | alone          | 0.85   | 0.84  | election_ms.max >= 350
many_trials   | default        | 1.006  | 1.019 | election_ms.mean +-1%
many_trials   | default        | 0.997  | 0.985 | election_ms.mean +-1%
loss          | alone          | 0.26   | 0.29  | terms.mean <= 2
loss          | alone          | 0.17   | 0.13  | terms.mean >= 1.3
loss          | against        | 0.33   | 0.38  | terms.mean <= +30%
loss          | against        | 0.28   | 0.22  | terms.mean >= -20%
loss          | against        | 0.31   | 0.36  | terms.mean <= +0.5
loss          | against        | 0.30   | 0.24  | terms.mean >= -0.3
loss          | alone          | 0.15   | 0.20  | terms.p90 <= 2
loss          | alone          | 0.14   | 0.15  | terms.max <= 4
loss          | alone          | 0.20   | 0.25  | rate.multi_term <= 40%
loss          | alone          | 0.16   | 0.12  | rate.multi_term >= 20%
loss          | against        | 0.31   | 0.43  | rate.multi_term <= +0.1
loss          | against        | 0.29   | 0.22  | rate.multi_term >= -0.1
loss          | against        | 0.37   | 0.48  | rate.multi_term <= +30%, mean off, \
unavailable_ms.mean off
loss          | against        | 0.27   | 0.19  | rate.multi_term >= -30%
censored      | alone          | 1.26   | 1.38  | rate.censored <= 5%
censored      | against        | 1.06   | 1.13  | election_ms.mean <= +10%
censored      | against        | 0.93   | 0.87  | election_ms.mean >= -10%
censored      | alone          | 1.27   | 1.38  | election_ms.p90 <= 280
site_loss     | alone          | 20     | 26    | rate.availability >= 97%
site_loss     | alone          | 20     | 14    | rate.availability <= 97.5%
site_loss     | against        | 17     | 25    | rate.availability >= -0.005
site_loss     | against        | 15     | 11    | rate.availability <= +0.001
site_loss     | against        | 17     | 25    | rate.availability >= -0.5%
site_loss     | against        | 15     | 11    | rate.availability <= +0.1%
longer_trial  | against        | 1701   | 1571  | rate.availability >= -2%
longer_trial  | against        | 2513   | 2784  | rate.availability <= +0.02
false_alarms  | alone          | 0.070  | 0.099 | leader_changes.mean <= 0.1
false_alarms  | against        | 0.079  | 0.112 | leader_changes.mean <= +0.1
false_alarms  | alone          | 0.099  | 0.070 | leader_changes.mean >= 0.1
eventless     | alone open     | 38     | 39    | leader_changes.mean >= 0.1
seed          | against        | 1      | 2     | digest equal
trials        | strict         | 9      | 8     | election_ms.mean <= +10%
trials        | strict         | 16     | 15    | election_ms.mean <= +40%
trials        | strict         | 7      | 6     | election_ms.mean <= +150%
trials        | strict alone   | 36     | 35    | election_ms.p90 <= 1000
trials        | strict alone   | 3      | 2     | rate.multi_term >= 20%
trials        | strict alone   | 8      | 7     | rate.multi_term <= 45%
time_limit    | strict alone   | 412    | 411   | election_ms.mean <= 1000

# Measured files
times         | alone          | 1.09   | 1.17  | election_ms.mean <= 1500
times         | alone          | 0.86   | 0.79  | election_ms.mean >= 1100
times         | against        | 1.04   | 1.16  | election_ms.mean <= +10%
times         | against        | 0.95   | 0.84  | election_ms.mean >= -10%
times         | against        | 1.06   | 1.17  | election_ms.mean <= +150
times         | against        | 0.94   | 0.83  | election_ms.mean >= -150
times         | alone          | 1.11   | 1.26  | election_ms.p90 <= 2s
times         | alone          | 0.88   | 0.78  | election_ms.p90 >= 1.4s
times         | against        | 1.11   | 1.30  | election_ms.p50 <= +20%
times         | against        | 0.87   | 0.73  | election_ms.p50 >= -20%
times         | against        | 1.09   | 1.27  | election_ms.p90 <= +300
times         | against        | 0.90   | 0.74  | election_ms.p90 >= -300
times         | alone          | 1.29   | 1.30  | election_ms.max <= 2500
times         | alone          | 0.78   | 0.77  | election_ms.max >= 1500
times         | alone          | 1.11   | 1.25  | election_ms.over_2s <= 10%
times         | alone          | 0.87   | 0.78  | election_ms.over_1200ms >= 30%
times         | against        | 1.05   | 1.22  | election_ms.over_1500ms <= +0.2, mean off, p50 off
times         | against        | 0.97   | 0.81  | election_ms.over_1200ms >= -0.2
times         | against        | 1.05   | 1.25  | election_ms.over_1500ms <= +80%, mean off, p50 off
times         | default        | 0.95   | 1.06  | election_ms.mean <= +0%
times         | default        | 0.92   | 1.09  | election_ms.p50 <= +0%
tail          | default        | 0.94   | 1.07  | election_ms.p95 <= +0%
five_times    | default        | 0.73   | 1.40  | election_ms.mean <= +0%
five_times    | against        | 1.06   | 1.79  | election_ms.mean <= +500
five_times    | alone          | 1.15   | 2.01  | election_ms.mean <= 2s
five_times    | against        | 1.33   | 0.65  | election_ms.mean >= -5%, mean <= +200%
failures      | default        | 10     | 36    | rate.censored <= +0
failures      | alone          | 4      | 17    | rate.censored <= 10%
failures      | alone          | 16     | 4     | rate.censored >= 10%
failures      | against        | 18     | 43    | rate.censored <= +0.1, mean off, p50 off
failures      | against        | 20     | 47    | rate.censored <= +50%, mean off, p50 off
failures      | against        | 27     | 5     | rate.censored >= -0.05, mean off, p50 off
failures      | against        | 29     | 34    | election_ms.mean <= +10%, rate.censored off
failures      | alone open     | 0      | 1     | rate.censored <= 0
stalls        | default        | 18     | 45    | rate.leader_changed <= +0
stalls        | alone          | 30     | 50    | rate.leader_changed <= 40%
unplanned     | default        | 4      | 69    | rate.unplanned <= +0
unplanned     | alone          | 30     | 49    | rate.unplanned <= 40%
listed_rounds | default        | 0.97   | 1.37  | election_ms.mean <= +15%
listed_rounds | against        | 0.86   | 1.32  | election_ms.p50 <= +10%
stated_rounds | default        | 0.97   | 1.37  | election_ms.mean <= +15%
stated_rounds | against        | 0.98   | 1.36  | election_ms.mean <= +20ms
stated_rounds | alone          | 0.98   | 1.32  | election_ms.mean <= 150
stated_rounds | against        | 1.08   | 0.73  | election_ms.mean >= -10%
sample_size   | strict default | 5      | 4     | election_ms.mean <= +0%
sample_size   | strict         | 10     | 9     | election_ms.mean <= +40%
sample_size   | strict         | 5      | 4     | election_ms.mean <= +100%
sample_size   | strict         | 36     | 35    | election_ms.p90 <= 3s
sample_size   | strict         | 60     | 59    | election_ms.over_1200ms >= 85%

# Folders of runs
runs          | default        | 1.14   | 1.21  | election_ms.min <= +15%
runs          | against        | 1.18   | 1.25  | election_ms.min <= +2ms
runs          | against        | 1.09   | 1.16  | election_ms.mean <= +10%
runs          | against        | 0.91   | 0.85  | election_ms.mean >= -10%
runs          | against        | 0.86   | 0.80  | election_ms.p50 >= -2ms
runs          | against        | 1.09   | 1.16  | election_ms.p95 +-10%
runs          | alone          | 1.14   | 1.21  | election_ms.mean <= 16
runs          | alone          | 0.91   | 0.85  | election_ms.mean >= 12
runs          | alone          | 1.15   | 1.21  | election_ms.p90 <= 20
runs          | alone          | 1.13   | 1.20  | election_ms.max <= 22
runs          | alone          | 0.82   | 0.77  | election_ms.max >= 15
runs          | against        | 1.13   | 1.20  | election_ms.max <= 22, min off
many_runs     | default        | 1.14   | 1.25  | election_ms.min <= +15%
failed_rounds | default        | 10     | 21    | rate.censored <= +0
failed_rounds | against        | 15     | 21    | rate.censored <= +0.05
failed_rounds | against        | 15     | 21    | rate.censored <= +50%
failed_rounds | against        | 9      | 2     | rate.censored >= -0.02
failed_rounds | alone          | 15     | 16    | rate.censored <= 15%
failed_rounds | alone          | 5      | 4     | rate.censored >= 5%
run_count     | strict default | 3      | 2     | election_ms.min <= +15%
run_spread    | strict default | 1.73   | 1.74  | election_ms.min <= +15%
run_spread    | strict         | 1.99   | 2.00  | election_ms.min <= +100%
run_spread    | strict         | 1.33   | 1.34  | election_ms.mean <= +50%
"""
"""Each input is a function in support/gate_inputs.py, and `passes` and `fails` are its argument.

The first threshold of a row holds at `passes`, but not one step later, where a step is one unit of
the last digit. It is breached at `fails`, but not one step earlier. With "strict", the check is
complete at `passes`, and incomplete at `fails`, which is the next step.

"alone" means that there is no baseline, "default" that the threshold is not given, and "open" that
no input can show that the threshold holds.
"""


class Row(NamedTuple):
    source: str
    mode: str
    passes: str
    fails: str
    thresholds: str

    @property
    def step(self):
        unit = Decimal(1).scaleb(Decimal(self.passes).as_tuple().exponent)
        return unit.copy_sign(Decimal(self.fails) - Decimal(self.passes))


SIMULATED = {
    "timeouts",
    "many_trials",
    "loss",
    "censored",
    "site_loss",
    "longer_trial",
    "false_alarms",
}


def is_slow(row):
    """Return whether a row needs many simulated trials for both its baseline and its checks."""
    return row.source in SIMULATED and "alone" not in row.mode


def rows(*, is_strict):
    lines = [line for line in TABLE.splitlines() if line and not line.startswith("#")]
    every = [Row(*map(str.strip, line.split("|"))) for line in lines]
    chosen = [row for row in every if ("strict" in row.mode) == is_strict]
    names = [f"{row.source} {row.mode} {row.thresholds}" for row in chosen]
    cases = [pytest.param(row, marks=pytest.mark.slow if is_slow(row) else ()) for row in chosen]
    return pytest.mark.parametrize("row", cases, ids=names)


class Gate:
    """Runs the check of one row in the current folder."""

    def __init__(self, row, baselines):
        self.row = row
        self.baselines = baselines

    def run(self, number, *options):
        """Return the exit code, and the status of the row's first threshold."""
        argument = float(number) if "." in self.row.passes else int(number)
        old, new = getattr(gate_inputs, self.row.source)(argument)
        words = ["check", *shlex.split(new), "--format=csv", *options]
        if "alone" not in self.row.mode:
            self.write_baseline(old, number)
            words += ["--against=b.json", "--allow-changed"]
        if "default" not in self.row.mode:
            words += ["--threshold", self.row.thresholds]
        done = raftfast(*words, cwd=Path.cwd())
        results = csv.DictReader(io.StringIO(done.stdout))
        statuses = {f"{x['metric']} {x['threshold']}": x["status"] for x in results}
        self.has_lost_leader = statuses.get("unavailable_ms.mean (for every check)") == "breached"
        return done.returncode, statuses[re.split(", | and ", self.row.thresholds)[0]]

    def write_baseline(self, old, number):
        # The baselines of strict rows have the size of their input.
        key = self.row.source, number if "strict" in self.row.mode else None
        path = Path("b.json")
        if key not in self.baselines:
            raftfast("check", *shlex.split(old), "--save", path.name, cwd=Path.cwd())
            self.baselines[key] = path.read_bytes()
        path.write_bytes(self.baselines[key])


@pytest.fixture(scope="module")
def baselines():
    """The baseline of each input, which several rows share."""
    return {}


@pytest.fixture
def gate(row, baselines):
    return Gate(row, baselines)


@pytest.mark.sampled
@rows(is_strict=False)
def test_a_limit_holds_and_is_breached_at_its_edges(gate, row):
    passes, fails = Decimal(row.passes), Decimal(row.fails)
    assert gate.run(passes) == (0, "undecided" if "open" in row.mode else "ok")
    assert gate.run(fails) == (3, "breached")
    for between in {passes + row.step, fails - row.step} - {passes, fails}:
        code, status = gate.run(between)
        assert status == "undecided"
        # Another default may be breached first, and heavy loss can leave no lasting leader.
        assert code == 0 or "default" in row.mode or gate.has_lost_leader


@pytest.mark.sampled
@rows(is_strict=True)
def test_strict_fails_at_the_first_input_that_could_hide_a_regression(gate, row):
    passes, fails = Decimal(row.passes), Decimal(row.fails)
    assert passes + row.step == fails
    assert gate.run(passes, "--strict")[0] == 0
    code, status = gate.run(fails, "--strict")
    assert code == 4
    assert status != "breached"
    assert gate.run(fails) == (0, status)


@pytest.mark.parametrize(
    ("source", "size", "thresholds", "outcome"),
    [
        ("trials", "5", "election_ms.mean <= +900", (0, "ok")),
        ("trials", "5", "election_ms.mean <= +2000%", (4, "ok")),
        ("trials", "5", "election_ms.mean <= +20", (4, "undecided")),
        ("trials", "5", "election_ms.mean <= +900, p50 <= +10%", (4, "ok")),
        ("trials", "3", "election_ms.mean <= +5s", (0, "ok")),
        ("trials", "2", "election_ms.mean <= +5s", (4, "ok")),
        ("sample_size", "4", "election_ms.mean <= +5s", (0, "ok")),
        ("run_spread", "1.46", "election_ms.mean <= +5ms", (0, "ok")),
    ],
)
def test_an_amount_that_holds_does_not_make_a_check_incomplete(source, size, thresholds, outcome):
    gate = Gate(Row(source, "strict", size, size, thresholds), {})
    assert gate.run(size, "--strict") == outcome


@pytest.mark.sampled
@pytest.mark.parametrize("rate", ["multi_term", "split_first_term", "contested_first_term"])
@pytest.mark.parametrize("limit", ["<= +0.02", "<= 0.5"])
def test_a_strict_check_does_not_pass_a_rate_that_censored_trials_hide(rate, limit):
    common = "check", "paper", "-n", "200", "-p", "limit_ms=1500"
    here = Path.cwd()
    raftfast(*common, "--save", "base.json", cwd=here)
    gate = "--against", "base.json", "--allow-changed", "--strict", "--threshold"
    outcomes = [
        raftfast(*common, "-p", f"latency={ms}", *gate, f"rate.{rate} {limit}", cwd=here)
        for ms in (7.5, 2000)
    ]
    assert outcomes[0].returncode == 0
    assert outcomes[1].returncode in (3, 4)
