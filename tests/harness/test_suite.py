"""`measure --suite`, on synthetic rows and on small servers with a bug."""

import json
import math
import re
import shlex
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import raftfast
from raftfast.comparisons.failovers import Failover
from raftfast.harness import suite
from raftfast.harness.cluster import SafetyError
from raftfast.harness.session import WorseVariantError
from tests.support.command import ROOT, raftfast as command
from tests.support.examples import examples
from tests.support.fake_system import SERVER, write_system
from tests.support.namespaces import network_or_skip

pytestmark = pytest.mark.filterwarnings("ignore::raftfast.Notice")

GATE = "measure fake.toml -L habit=old,new --suite --check"
BUGS = {
    "kill": "times-out-late",
    "restart-all": "forgets-term",
    "overlap": "stale-voter-sulks",
    "restart": "campaigns-at-restart",
    "isolate": "crashes-if-deposed",
    "rejoin": "skips-pre-vote",
}


@pytest.fixture(autouse=True)
def _here(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_system(tmp_path)


def said(line):
    done = command(*shlex.split(line), cwd=Path.cwd())
    return done.returncode, " ".join(done.stdout.replace("\\\n", "").split())


def sound(variant, number):
    if variant.method.stall_ms:
        return Failover(None, stall_ms=variant.method.for_ms)
    return Failover(1000 + number % 8, failover_ms=1000 + number % 8, terms=1)


def worse(variant, number):
    return sound(variant, number)._replace(election_ms=2e3, failover_ms=2e3, leader_changed=True)


def raising(error):
    def row(*_):
        raise error

    return row


@pytest.fixture
def rows(monkeypatch):
    """Replace the clusters. The dict maps (variant, fault) to the function that makes its rows."""
    makers = {}

    class SyntheticSession:
        def __init__(self, _systems, variants, _clusters):
            self.measured = variants

        def __enter__(self):
            return self

        def __exit__(self, *_):
            return None

        def start(self, record, _logs):
            self.record = record

        def collect(self, size, _progress, _is_enough):
            self.measured = tuple(self.grown(*pair, size) for pair in enumerate(self.measured))
            return True

        def grown(self, place, variant, size):
            make = makers.get((place, variant.method.fault), sound)
            added = [make(variant, len(variant) + number) for number in range(size)]
            for row in added:
                self.record(place, row)
            return replace(variant, failovers=(*variant.failovers, *added))

    for module in ("suite", "api"):
        monkeypatch.setattr(f"raftfast.harness.{module}.Session", SyntheticSession)
    return makers


def measured(**options):
    return raftfast.measure("fake.toml", vary={"habit": ["old", "new"]}, suite=True, **options)


@pytest.mark.slow
@pytest.mark.parametrize("fault", suite.FAULTS)
def test_a_breach_ends_the_gate_and_its_command_repeats_the_same_experiment(rows, fault):
    rows[1, fault] = worse
    code, text = said(f"{GATE} -o all.csv --threshold 'p50 <= +5%' --servers 5 -p delay_ms=9")
    assert (code, f"failed under {fault}." in text) == (3, True)
    assert text.count("not run") == [*reversed(suite.FAULTS)].index(fault)
    assert said(f"{text.partition('alone: raftfast')[2]} -o one.csv")[0] == 3
    in_suite = re.sub("# looks.*\n", "", Path(f"all-{fault}.csv").read_text("utf-8"))
    assert in_suite == Path("one.csv").read_text("utf-8")
    assert said(f"compare all-{fault}.csv")[0] == 0


@pytest.mark.slow
def test_without_the_gate_every_fault_runs_and_every_format_has_the_verdict(rows):
    rows[1, "kill"] = worse
    code, text = said(GATE.replace("--check", "--json --plot p.svg --report r.html"))
    statuses = [fault["status"] for fault in json.loads(text)["faults"]]
    assert (code, statuses) == (0, ["breached", *["ok"] * 5])
    assert "failed under kill" in Path("r.html").read_text(encoding="utf-8")
    assert "kill,habit=new,election_ms.p50,breached" in measured().to_csv()


@pytest.mark.slow
def test_only_a_fault_that_looks_worse_gets_further_rounds(rows, monkeypatch):
    assert said(f"{GATE} --strict")[0] == 0
    rows[1, "restart"] = lambda x, number: (sound if number % 6 else worse)(x, number)
    result = measured()
    grown = [
        name
        for name, fault in suite.FAULTS.items()
        if len(result.faults[name].variants[1]) > fault.size
    ]
    assert grown == result.breached == ["restart"]
    monkeypatch.setattr(suite, "_BUDGET_S", 0)
    monkeypatch.setattr(suite, "_BUDGET_FACTOR", 1)
    assert measured().passed


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fault", "make", "words"),
    [
        ("rejoin", worse, "rejoin: rate.leader_changed was not checked: the baseline is already"),
        ("start", raising(raftfast.RunError("refused")), "latency - isolate, rejoin: refused"),
        ("restart-all", raising(SafetyError("twins")), "itself broke down under restart-all"),
        ("restart-all", lambda *x: sound(*x)._replace(terms=None), "terms were not checked"),
        ("overlap", lambda *_: Failover(math.inf, failover_ms=math.inf), "never elected a leader"),
    ],
)
def test_what_cannot_be_compared_is_reported_and_fails_only_a_strict_gate(rows, fault, make, words):
    rows[0, fault] = rows[1, fault] = make
    code, text = said(GATE)
    assert (code, words in text) == (0, True), text
    assert said(f"{GATE} --strict")[0] == 4


@pytest.mark.slow
@pytest.mark.follows("too small to detect a doubling; raise -n")
def test_more_rows_can_show_a_doubling(rows):
    def scattered(_, number):
        return Failover(ms := 100 * 3 ** (number % 4), failover_ms=ms, terms=1)

    rows[0, "kill"] = rows[1, "kill"] = scattered
    assert "raise -n" in said(f"{GATE} -n 4")[1]
    assert "raise -n" not in said(f"{GATE} -n 200")[1]


@pytest.mark.slow
def test_a_breakdown_is_never_a_success(rows):
    rows[1, "overlap"] = raising(WorseVariantError("habit=new", SafetyError("twins")))
    assert [said(line)[0] for line in (GATE, GATE.removesuffix("--check"))] == [3, 1]
    rows[0, "overlap"] = raising(SafetyError("twins"))
    assert not raftfast.measure("fake.toml", suite=True)


def test_an_interrupted_suite_shows_its_rows_without_a_verdict(rows):
    rows[0, "overlap"] = raising(KeyboardInterrupt())
    code, text = said(GATE)
    assert (code, "no verdict" in text, "kill ok" in text) == (130, True, True)


@pytest.mark.parametrize(
    "option",
    [
        "--fault kill",
        "--who leader",
        "--for 1s",
        "--latency-ms 5",
        "--loss 1%",
        "--stall-ms 5",
        "--until decided",
        "--max-trials 9",
        "--band 7",
    ],
)
def test_the_options_of_a_single_fault_are_rejected(rows, option):
    assert said(f"{GATE} {option}")[0] == 2


@pytest.mark.slow
def test_the_recipe_of_the_guide_gates_a_pull_request(rows):
    guide = (ROOT / "docs/guides/checks-in-ci.md").read_text("utf-8")
    recipe = guide.partition("## From a Raft binary to a gate")[2].partition("\n##")[0]
    system, job, test = re.findall(r"```(?:toml|bash|py)\n(.*?)```", recipe, re.S)
    Path("raft.toml").write_text(system, "utf-8")
    Path("base").mkdir()
    for binary in ("server", "base/server"):
        Path(binary).touch(0o755)
    exec(test, names := {})
    names["test_elections_are_no_worse"]()
    rows[1, "restart"] = worse
    assert said(job.partition("\nraftfast ")[2])[0] == 3
    with pytest.raises(AssertionError, match="failed under restart"):
        names["test_elections_are_no_worse"]()


@pytest.mark.slow
def test_equal_variants_rarely_fail_the_whole_suite(rows):
    """The times have ties and two humps, and the incidents come in bursts."""
    generator, is_in_burst = np.random.default_rng(81), False

    def noisy(variant, _):
        nonlocal is_in_burst
        is_in_burst = generator.random() < (0.5 if is_in_burst else 0.05)
        ms = 100.0 * generator.integers(10, 20, 2).min() + 1500 * (generator.random() < 0.2)
        ms = math.inf if generator.random() < 0.005 else ms
        row = Failover(ms, failover_ms=ms + 1300 * (generator.random() < 0.02), terms=1)
        row = row._replace(followed_ms=row.failover_ms + generator.exponential(20))
        return row._replace(unplanned=int(is_in_burst), leader_changed=generator.random() < 0.3)

    rows |= {(place, fault): noisy for place in (0, 1) for fault in suite.FAULTS}
    suites = examples(10)
    alarms = sum(not measured(check=True) for _ in range(suites))
    assert alarms < 0.05 * suites


@pytest.mark.slow
@pytest.mark.parametrize("fault", suite.FAULTS)
def test_each_fault_finds_a_bug_of_its_kind(monkeypatch, fault):
    if fault in ("isolate", "rejoin"):
        network_or_skip(2).close()
    monkeypatch.setattr(suite, "FAULTS", {fault: suite.FAULTS[fault]})
    system = write_system(
        ".",
        command=f"{{python}} -S {SERVER.with_name('toy_raft.py')} {{bug}} {{port}} {{others}}",
        peer="{port}",
        leads=r"leads (?P<term>\d+)",
        variables={"bug": "none"},
    )
    result = raftfast.measure(system, vary={"bug": ["none", BUGS[fault]]}, suite=True, trials=8)
    assert result.breached == [fault], str(result)
