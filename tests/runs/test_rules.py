"""Rules as a strategy: mistakes in them, the scenario's timeouts, traces and sweeps."""

import random
import re
import threading
import warnings
from pathlib import Path

import numpy as np
import pytest

import raftfast
from raftfast import InputError, Notice, Rules, Scenario
from raftfast.runs.repeatable import shares_state
from raftfast.runs.traces.timeline import timeline
from raftfast.scenarios.strategies.named_strategies import all_strategies
from tests.support import rules
from tests.support.command import raftfast as run_command
from tests.support.sweeps import RULES, contents, sweep_of_rules

FORMULA = "low_ms + step * server + u"


@pytest.fixture
def veto(in_tmp_path):
    Path("veto.py").write_text(RULES, "utf-8")
    return "veto.py:Veto"


class Idle(Rules):
    def on_timeout(self, me):
        pass


class Hesitant(Rules):
    def __init__(self, skips=1):
        self.left = [skips]

    def on_timeout(self, me):
        if self.left[0] > 0:
            self.left[0] -= 1
            me.ignore()


class TimedByState:
    def timeout_ms(self, draw):
        return draw.uniform_ms + 50 * self.left[0]


def rules_with(method, body, bases=(Rules,)):
    return type("Mine", bases, {method: body})


# Mistakes.


@pytest.mark.parametrize(
    ("method", "says"),
    [
        ("on_reqest", "never calls on_reqest; rename it to on_request, or to _on_reqest"),
        ("onTimeout", "rename it to on_timeout,"),
        ("timeouts_ms", "rename it to timeout_ms,"),
        ("on_vote", "rename it to on_timeout, on_request or on_response,"),
    ],
)
def test_a_misspelt_method_is_rejected(method, says):
    with pytest.raises(InputError, match=says):
        Scenario.of({}, strategy=rules_with(method, lambda self: None))


@pytest.mark.parametrize("helper", ["_on_vote", "my_request", "timeout"])
@pytest.mark.filterwarnings("ignore::raftfast.Notice")
def test_a_helper_is_no_mistake(helper):
    assert Scenario.of({}, strategy=rules_with(helper, lambda self: None)).strategy == "Mine"


def test_rules_without_the_base_class_are_reported():
    forgetful = rules_with("on_request", lambda self, me, request: None, ())
    with pytest.raises(InputError, match=r"write class Mine\(raftfast.Rules\)"):
        Scenario.of({}, strategy=forgetful)
    with_timeouts = rules_with("timeout_ms", lambda self, draw: 200, (forgetful,))
    with pytest.warns(Notice, match="never calls on_request"):
        Scenario.of({}, strategy=with_timeouts)


@pytest.mark.parametrize(
    ("body", "says"),
    [
        (lambda self, me: me.refuse(), r"on_timeout cannot call refuse\(\); only on_request can"),
        (lambda self, me: False, "on_timeout returned False; return nothing"),
        (lambda self, me: me.set_timer(0), r"set_timer\(0\): the time must be from 0.001"),
        (lambda self, me: setattr(me, "term", 9), "read-only; keep state in self"),
        (lambda self, me: me.giveup(), r"no attribute 'giveup'; did you mean give_up\?"),
        (lambda self, me: me.cluster, "it has attach, give_up, granted, "),
        (lambda self: None, r"wrong parameters; write on_timeout\(self, me\)"),
        (lambda self, me: 1 / 0, r"test_rules.py:\d+: ZeroDivisionError.* for server \d at"),
    ],
)
def test_a_failed_call_ends_the_run_with_one_line(body, says, engine):
    with pytest.raises(InputError, match=says):
        raftfast.run({}, trials=1, strategy=rules_with("on_timeout", body), engine=engine)


def test_rules_that_cannot_be_repeated_get_a_warning():
    class Gambling(Rules):
        def on_request(self, me, request):
            me.set_timer(1000 + random.random())  # This would never show in the results.

    class Gossiping(Rules):
        candidates = {}  # noqa: RUF012

        def on_timeout(self, me):
            self.candidates["last"] = me.id

        def on_request(self, me, request):
            me.attach(self.candidates["last"])

    for careless, shares in ((Gambling, False), (Gossiping, True)):
        scenario = Scenario.of({}, nodes=3, strategy=careless)
        with pytest.warns(Notice, match="of on_request at server .* random numbers from me.u"):
            raftfast.run(scenario, trials=1)
        assert shares_state(scenario) is shares


def test_notes_without_equality_are_no_reason_for_a_warning():
    class Anonymous(Rules):
        def on_request(self, me, request):
            me.attach([object(), me.u])

        def on_response(self, me, response):
            response.note.append(me.id)
            me.attach(len(response.note))

    with warnings.catch_warnings(action="error"):
        assert raftfast.run({}, trials=1, nodes=3, strategy=Anonymous).trials == 1


# The scenario's timeouts.


@pytest.mark.slow
def test_rules_keep_a_formula_from_any_layer_and_in_stored_scenarios():
    keys = {"formula": FORMULA, "parameters.step": 20}
    baseline = Scenario.of({}, **keys)
    together = Scenario.of({}, **keys, strategy=Idle)
    stored = Scenario.from_dict(together.to_dict())
    assert stored.timeouts.formula == FORMULA
    for scenario in (
        together,
        baseline.with_strategy(Idle),
        Scenario.of({}, strategy=Idle).replace(**keys),
        stored.with_strategy(Idle),
    ):
        assert scenario.strategy == "Idle" and not scenario.without_effect()
        assert raftfast.run(scenario, 20).digest == raftfast.run(baseline, 20).digest


@pytest.mark.sampled
@pytest.mark.parametrize(
    "strategy", [*all_strategies(), "150 + 9 * server + u", "mine = 150 + 9 * u"]
)
@pytest.mark.parametrize("preset", ["paper", "consul"])
def test_a_rule_that_does_nothing_keeps_every_strategy(preset, strategy):
    given = Scenario.of({"preset": preset, "timeouts.strategy": strategy})
    expected = raftfast.run(given, 20).digest
    for scenario in (given, Scenario.from_dict(given.to_dict())):
        ruled = scenario.with_strategy(Idle)
        assert raftfast.run(ruled, 20).digest == expected
        stored = Scenario.from_dict(ruled.to_dict())
        assert raftfast.run(stored, 20, strategy=Idle).digest == expected


@pytest.mark.slow
@pytest.mark.parametrize("strategy", ["slots", "by-log"])
def test_a_sweep_with_a_rule_keeps_the_strategy(strategy):
    def digests(**options):
        tables = {"base": {"timeouts.strategy": strategy}}
        vary = {"election_ms": [[100, 200], [150, 150], [200, 600]], "log": ["distinct"]}
        with raftfast.sweep(tables, vary=vary, trials=20, jobs=1, **options) as points:
            return list(points["digest"])

    assert digests(strategy=Idle) == digests()


def test_the_timeouts_of_a_rule_replace_a_formula():
    timed = rules_with("timeout_ms", lambda self, draw: 200)
    assert Scenario.of({}, formula="low_ms + u").with_strategy(timed).timeouts.formula is None


def test_both_sides_of_a_comparison_keep_the_formula(veto):
    done = run_command(
        "compare", "paper", "-p", "formula=low_ms + 9*u", "--strategy", veto, "-n", "20", cwd=Path()
    )
    assert "identical" in done.stdout


def test_a_note_on_a_preset_admits_that_rules_may_fill_the_gap():
    baseline = Scenario.of("nats", log="distinct")
    *notes, added = baseline.with_strategy(Idle).caveats
    assert notes == baseline.caveats and "do not take Idle into account" in added
    assert Scenario.of("paper", strategy=Idle).caveats == []


def test_a_file_stores_no_code(veto):
    stored = Scenario.from_dict(Scenario.of({}, strategy=veto).to_dict())
    with pytest.raises(InputError, match=r"never loads; add --strategy veto\.py:Veto"):
        raftfast.run(stored, 1)


@pytest.mark.slow
def test_a_sweep_has_the_same_results_with_spawned_workers_and_when_resumed(tmp_path, monkeypatch):
    alone = sweep_of_rules(tmp_path, "alone.db", jobs=1)
    assert len(set(alone.values())) == 4

    sweep_of_rules(tmp_path, "resumed.db", jobs=1, shard=(1, 2))
    assert len(contents(tmp_path / "resumed.db")) < 4
    assert sweep_of_rules(tmp_path, "resumed.db", jobs=1) == alone

    monkeypatch.setattr("raftfast._util.processes._program_forks", lambda: False)
    assert sweep_of_rules(tmp_path, "spawned.db", jobs=2, executor="processes") == alone


# Traces.


def trace_of(strategy, **keys):
    first = [{"id": 2, "election_ms": 100}]
    keys = {"nodes": 3, "kind": "cold-start", "timeouts.server": first, "latency": 5, **keys}
    return raftfast.trace({}, strategy=strategy, limit_ms=140, **keys)


def summary_of(strategy, **keys):
    return " ".join(" ".join(trace_of(strategy, **keys).summary_lines()).split())


def test_a_trace_lists_the_actions_and_reads_messages_with_notes():
    class Talking(Rules):
        def on_timeout(self, me):
            me.attach("hello\n")

        def on_request(self, me, request):
            me.attach(me.id)
            me.set_timer(500)

    events = trace_of(Talking, log=[3, 2, 2]).events
    actions = [(event.server, event.action) for event in events if event.event == "rule"]
    assert actions[:3] == [(2, r"attach('hello\n')"), (0, "attach(0)"), (0, "set_timer(500)")]
    received = [event for event in events if event.event == "receive"]
    assert [event.longer_log for event in received[:2]] == [True, False]
    assert [event.granted for event in received[2:4]] == [False, True]


@pytest.mark.parametrize("pre_vote", ["off", "on"])
@pytest.mark.parametrize(
    ("method", "body", "says"),
    [
        ("on_request", lambda self, me, _: me.refuse(), "S0 and S1 refused it (by a rule)"),
        ("on_request", lambda self, me, _: me.ignore(), "S0 and S1 ignored it (by a rule)"),
        ("on_response", lambda self, me, _: me.ignore(), "it ignored the responses from S0 and S1"),
        ("on_response", lambda self, me, _: me.wait(), "110.0 S2 calls wait() 2 times"),
        ("on_timeout", lambda self, me: me.ignore(), "100.0 S2 calls ignore()"),
    ],
)
def test_a_summary_names_a_rule_as_the_cause(method, body, says, pre_vote):
    assert says in summary_of(rules_with(method, body), pre_vote=pre_vote)


def test_a_summary_does_not_blame_a_rule_for_a_longer_log():
    assert "refused it (longer log)" in summary_of(rules.PriorityVeto, log=[2, 2, 1])


def test_a_skipped_pre_vote_was_not_won():
    class Tired(Rules):
        def on_timeout(self, me):
            me.set_timer(5)
            if me.role == "pre-candidate":
                me.skip_pre_vote()

    (pre_campaign, *_) = trace_of(Tired, pre_vote="on").summary()[0].pre_campaigns
    assert pre_campaign.end == "repeated"


def test_an_ignored_timeout_is_not_reported_as_a_timer_that_never_expired():
    idle = rules_with("on_timeout", lambda self, me: me.ignore())
    assert timeline(trace_of(idle)).finding == "No leader within 140 ms: no server campaigned."


@pytest.mark.sampled
@pytest.mark.parametrize("under", ["leader-crash", "rolling-restart"])
@pytest.mark.parametrize("base", [object, TimedByState])
def test_each_server_gets_a_copy_of_an_instance(under, base):
    cls = type("Mine", (Hesitant, base), {})
    template = cls(skips=1)
    results = [raftfast.run("paper", 30, scenario=under, strategy=x) for x in (cls, template)]
    assert results[0].digest == results[1].digest
    assert template.left == [1]


def test_an_instance_that_cannot_be_copied_is_shared_with_a_warning():
    shared = Hesitant()
    shared.lock = threading.Lock()
    with pytest.warns(Notice, match="cannot be copied .* all servers and trials share it"):
        raftfast.run("paper", 5, strategy=shared)
    assert shared.left == [0]


class Misspelt(Rules):
    def on_timeout(self, server):
        if server.role == "Follower" or self._is_running(server):
            server.ignore()

    def _is_running(self, me):
        match me.role:
            case "leader" | "canditate":
                return me.role not in ("follower", "precandidate")
        return None != me.role  # noqa: E711, SIM300


class WellSpelt(Rules):
    role = "voter"

    def on_request(self, me, request):
        if me.role in "pre-candidate or candidate" and self.role == "voter" and me.role != "leader":
            me.refuse()


def test_a_literal_that_is_no_role_gets_a_warning():
    with pytest.warns(Notice) as notices:
        Scenario.of({}, strategy=Misspelt)
    literals = set()
    for notice in notices:
        line, literal = re.search(r"py:(\d+): .* with (.*), which", str(notice.message)).groups()
        assert literal.strip("'") in Path(__file__).read_text("utf-8").splitlines()[int(line) - 1]
        literals.add(literal)
    assert literals == {"'Follower'", "'canditate'", "'precandidate'", "None"}
    with warnings.catch_warnings(action="error"):
        Scenario.of({}, strategy=WellSpelt)


def test_a_rule_that_overrides_nothing_gets_a_warning():
    with pytest.warns(Notice, match="Mine overrides no method"):
        Scenario.of({}, strategy=rules_with("_veto", lambda self, me: None))
    with warnings.catch_warnings(action="error"):
        Scenario.of({}, strategy=rules_with("timeout_ms", lambda self, draw: 200))


@pytest.mark.parametrize("method", ["__init__", "on_timeout", "on_request", "timeout_ms"])
def test_ctrl_c_in_the_code_is_an_interrupt(method):
    def interrupted(self, *arguments):
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        raftfast.run("paper", 5, strategy=rules_with(method, interrupted, (Idle,)))


@pytest.mark.slow
def test_the_search_for_shared_state_restores_every_generator():
    class Jitter:
        unused = random.Random(1), np.random.default_rng(1), np.random.RandomState(1)
        first, second, third = unused

        def timeout_ms(self, draw):
            return 150 + 150 * random.random()

    np.random.seed(1)
    assert not shares_state(Scenario.of({}, strategy=Jitter))
    fresh = random.Random(1), np.random.default_rng(1), *map(np.random.RandomState, [1, 1])
    assert [x.random() for x in (*Jitter.unused, np.random)] == [x.random() for x in fresh]


@pytest.mark.slow
def test_a_sweep_varies_classes_instances_and_functions(in_tmp_path):
    strategies = [Hesitant, Hesitant(2), lambda draw: 150 + 90 * draw.u, "slots"]
    with raftfast.sweep("paper", "r.db", vary={"strategy": strategies}, trials=50) as points:
        alone = [raftfast.run("paper", 50, strategy=x).digest for x in strategies]
        assert list(points["digest"]) == alone
        assert re.fullmatch(r"Hesitant@\w{12}\+rules", points["strategy"][0])
        assert "Hesitant#2" in str(points) and "@" not in str(points)
    with raftfast.sweep("r.db", strategy=strategies[:-1], trials=60) as points:
        assert set(points["trials"]) == {60}
