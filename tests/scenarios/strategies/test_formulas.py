"""A formula gives the timeouts that Python computes from the same expression."""

import math
import random
import re

import numpy as np
import pytest
from hypothesis import assume, given, settings, strategies as st

import raftfast
from raftfast import InputError, Scenario, Spec
from raftfast.core.protocol.formula import Formula
from raftfast.core.protocol.formula_bounds import FormulaBounds
from raftfast.runs.engine_config import engine_config
from raftfast.runs.worker import Worker
from raftfast.scenarios.strategies import formulas
from tests.support.command import raftfast as command
from tests.support.examples import examples
from tests.support.rules import FollowerOnRejection

ROUGH = {"network.loss": 0.3, "stop.limit_ms": 4000}
STALLS = {
    "scenario.kind": "steady",
    "stop.duration_ms": 3000,
    "scenario.event": [{"do": "crash", "who": "leader", "every_ms": 700, "for_ms": 400}],
}
SCENARIOS = [
    ROUGH,
    STALLS,
    {**STALLS, "timeouts.timer": "keep", "protocol.pre_vote": "on", "network.loss": 0.2},
    {**ROUGH, "preset": "etcd-3.5", "stop.limit_ms": 20_000},
]
FUNCTIONS = {"sqrt": math.sqrt, "log": math.log, "exp": math.exp}


def as_class(formula):
    code = compile(formula, "formula", "eval")

    class Evaluated:
        def timeout_ms(self, draw):
            return eval(code, FUNCTIONS, {name: getattr(draw, name) for name in formulas.INPUTS})

    return Evaluated


def _combined(parts):
    binary = st.sampled_from(
        ["+", "-", "*", "/", "//", "%", "<", "<=", "==", "!=", ">", ">=", "and", "or"]
    )
    return st.one_of(
        st.builds("({} {} {})".format, parts, binary, parts),
        st.builds("({} + {} * {})".format, parts, parts, parts),
        st.builds("({} if {} else {})".format, parts, parts, parts),
        st.builds("({} < {} <= {})".format, parts, parts, parts),
        st.builds("{}({}, {}, 3)".format, st.sampled_from(["min", "max"]), parts, parts),
        st.builds(str.format, st.sampled_from(UNARY), parts),
    )


UNARY = [
    "(-{})",
    "(not {})",
    "abs({})",
    "sqrt(abs({}))",
    "log(1 + abs({}))",
    "exp(min({}, 4))",
    "(1.5 ** min({}, 9))",
]
ATOMS = st.sampled_from([*formulas.INPUTS, "u", "u", "lost", "0", "2", "0.1", "25", "True"])
EXPRESSIONS = st.recursive(ATOMS, _combined, max_leaves=8)


@pytest.mark.slow
@settings(max_examples=examples(20))
@given(EXPRESSIONS, st.sampled_from(SCENARIOS), st.booleans())
def test_random_formulas_agree_with_python_on_both_backends(both, expression, keys, is_clamped):
    clamped = f"max(-20, min({expression}, 200))" if is_clamped else f"({expression}) % 97"
    formula = f"low_ms + {clamped}"
    try:
        expected = raftfast.run(keys, 4, strategy=as_class(formula)).digest
    except InputError as error:
        assume("ZeroDivisionError" not in str(error))
        raise
    for engine in both:
        assert raftfast.run(keys, 4, strategy=formula, engine=engine).digest == expected


@pytest.mark.slow
@settings(max_examples=examples(150))
@given(EXPRESSIONS, st.integers(0, 1000).map(random.Random))
def test_no_timeout_lies_below_the_bound_of_its_formula(expression, rng):
    program = formulas.program(f"500 + {expression}", {})
    bounds, formula = FormulaBounds(program, 5), Formula(program, 1)
    ends = {"server": (0, 4), "lost": sorted(rng.choices(range(4), k=2)), "now_ms": (-50, 90)}
    for name, (low, high) in ends.items():
        bounds.set_range(formulas.INPUTS.index(name), low, high)
    shortest_ns = bounds.shortest_ns(0, 150_000_000, 300_000_000)
    for _ in range(30):
        for i in range(len(formulas.INPUTS)):
            low, high = bounds.low[i], bounds.high[i]
            inner = rng.uniform(low, high)
            formula.registers[i] = rng.choice([low, high, inner, max(low, math.floor(inner))])
        # An invalid timeout counts as 0.
        assert formula.whole_ns(formula.run(0, 0)) >= shortest_ns


@pytest.mark.sampled
@pytest.mark.parametrize("keys", SCENARIOS)
@pytest.mark.parametrize(
    "formula",
    ["high_ms - (high_ms - low_ms) * u", "uniform_ms * 1.5**lost", "160 + 99 * u * (1 - u)"],
)
def test_deferred_draws_change_nothing(keys, formula):
    eager = raftfast.run(keys, 300, strategy=f"{formula} + 0 * now_ms")
    assert raftfast.run(keys, 300, strategy=formula).digest == eager.digest


FIRST_TIMEOUTS = [{"timeouts.fast_forward_ms": 100}, {"timeouts.first_ms": [100, 200]}]
CUT_LEADERS = {
    "preset": "paper",
    "scenario.kind": "steady",
    "stop.duration_ms": 3000,
    "scenario.event": [
        {"do": "isolate", "who": "leader", "every_ms": 150, "for_ms": {"uniform": [0, 900]}}
    ],
}
BACKOFF = "uniform_ms * (1 + lost)"


@pytest.mark.parametrize("first", FIRST_TIMEOUTS)
@pytest.mark.parametrize(
    "denial",
    [{"wait_for": "higher"}, {"on_rejection": "follower"}, {"strategy": FollowerOnRejection}],
)
def test_the_backoff_of_a_denied_server_does_not_delay_it_in_the_next_trial(first, denial):
    keys = {"kind": "cold-start", "stop.on": "duration", "election_ms": [150, 170]}
    scenario, eager = (
        Scenario.of(CUT_LEADERS, formula=formula, **keys, **first, **denial)
        for formula in (BACKOFF, f"{BACKOFF} + 0 * now_ms")
    )
    assert raftfast.run(scenario, 20).digest == raftfast.run(eager, 20).digest


@pytest.mark.parametrize("first", FIRST_TIMEOUTS)
def test_the_range_of_one_point_does_not_delay_a_server_at_the_next_point(first):
    long, short = (
        Scenario.of(CUT_LEADERS, strategy=BACKOFF, election_ms=range_ms, **first)
        for range_ms in ([300, 600], [150, 300])
    )
    expected, _ = Worker(engine_config(short), raftfast.backend).run(1, 2, 20)
    reused = Worker(engine_config(long), raftfast.backend)
    reused.run(1, 0, 1)
    reused.reconfigure(engine_config(short))
    assert np.array_equal(reused.run(1, 2, 20)[0], expected)


@pytest.mark.usefixtures("cold_start")
def test_timeouts_are_rounded_up_to_ticks():
    ticks = {"timeouts.tick_ms": 10, "timeouts.tick_phase": "aligned", "cluster.nodes": 1}
    first, same, later = (raftfast.run(ticks, 50, strategy=ms) for ms in ("150.001", "160", "161"))
    assert first.digest == same.digest
    assert later.samples["detect_ms"] == pytest.approx(same.samples["detect_ms"] + 10)


@pytest.mark.parametrize(
    ("formula", "message"),
    [
        ("low_ms + facter", "at character 10: unknown name facter; did you mean factor?"),
        ("  low_ms +\n (2", "at character 13: '(' was never closed"),
        ("low_ms +", "at character 9: invalid syntax"),
        ("2^lost", 'at character 2: "^" is not allowed; write ** for a power'),
        ("low_ms + random()", "at character 10: unknown function random; u is the random number"),
        ("min(u)", "at character 1: min takes two or more arguments"),
        ("1 + log(u, 2)", "at character 5: log takes one argument"),
        ("u.real", 'at character 1: "u.real" is not allowed'),
        ("1 + (u in u)", "at character 6: compare numbers with <"),
        ("1 << lost", "is not allowed; a formula has arithmetic"),
        ("1 + 1j", 'at character 5: "1j" is not allowed'),
        ("1e999", "at character 1: the number is too large"),
        ("__import__('os')", "at character 12"),
        ("1 # + u", "at character 3"),
        ("\N{MICRO SIGN}", "at character 1"),
        ("", "at character 1: invalid syntax"),
        ("1+" * 400 + "1", "has 801 numbers, names and operations; at most 200"),
        ("(" * 400 + "1" + ")" * 400, "too many nested parentheses"),
        ("u" + " " * 1000, "has 1,001 characters; at most 1,000"),
    ],
    ids=lambda text: text[:20],
)
def test_a_mistake_is_one_line_with_its_position(formula, message):
    tables = {"timeouts": {"formula": formula, "parameters": {"factor": 2}}}
    with pytest.raises(InputError, match=rf"^f\.toml: timeouts\.formula: .*{re.escape(message)}"):
        Scenario.from_dict(tables, source="f.toml")


@pytest.mark.parametrize(
    ("formula", "message"),
    [
        (
            "max(low_ms / server, 1)",
            r"has no value: it divides by zero.* \(server = 0, low_ms = 150\)",
        ),
        ("150 if log(lost) < 0 else 200", "has no value"),
        ("150 + (-2) ** u", "has no value"),
        ("150 + 0 ** (lost - 1)", "has no value"),
        ("100 - 30 * server", r"returned a timeout of -20\.0 ms; .* \(server = 4\)"),
        ("200 * u - 100", "returned a timeout of -"),
        ("exp(1000 + u) + 9 ** 999", "returned a timeout of inf ms"),
    ],
)
@pytest.mark.filterwarnings("ignore:followers can time out")
def test_an_invalid_timeout_is_an_error_with_its_inputs(engine, formula, message):
    with pytest.raises(InputError, match=message):
        raftfast.run({}, 20, strategy=formula, engine=engine)


@pytest.mark.usefixtures("cold_start")
def test_a_branch_that_is_not_taken_may_be_undefined(engine):
    formula = "min(9 ** 999, 100 + 100 / server if server else 300)"
    result = raftfast.run({}, 5, strategy=formula, engine=engine)
    assert {*result.samples["detect_ms"]} == {125}


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({"u": 1}, "u already has a meaning"),
        ({"a-b": 1}, "must have a name of letters"),
        ({"k": "x"}, "must be a number"),
        ({"k": True}, "must be a number"),
        ({"k": math.nan}, "must be a finite number"),
        (3, "must be a table"),
    ],
)
def test_invalid_parameters_are_rejected(parameters, message):
    with pytest.raises(InputError, match=message):
        Scenario.from_dict({"timeouts": {"formula": "low_ms", "parameters": parameters}})


@pytest.mark.slow
@pytest.mark.usefixtures("cold_start")
def test_parameters_are_swept_one_by_one_and_stored(tmp_path):
    (tmp_path / "f.toml").write_text(
        '[timeouts]\nformula = "base_ms + step * server + k"\n'
        'parameters = { base_ms = "0.1s", step = 30, k = 1 }\n',
        "utf-8",
    )
    keys = "timeouts.parameters.base_ms", "timeouts.parameters.k"
    options = "-P", f"{keys[0]}=100ms..200ms:100ms", "-L", f"{keys[1]}=1,2.5", "-n5", "-j1"
    assert command("sweep", "f.toml", *options, "-o", "f.db", cwd=tmp_path).returncode == 0
    (tmp_path / "f.toml").unlink()
    assert command("sweep", "f.db", "-n9", "-j1", cwd=tmp_path).returncode == 0
    with raftfast.SweepResult.open(tmp_path / "f.db") as result:
        rows = [(x[keys[0]] + x[keys[1]], x["detect_ms.mean"], x["trials"]) for x in result.rows()]
        scenario = result.scenario(1)
    assert rows == [(ms, ms, 9) for ms in (101, 102.5, 201, 202.5)]
    assert scenario.to_dict()["timeouts"]["parameters"] == {"base_ms": 100, "k": 2.5, "step": 30}
    assert Scenario.from_dict(scenario.to_dict()) == scenario


def test_a_parameter_that_nothing_uses_is_reported():
    spec = {"base": {"strategy": "slots"}, "sweep": {"timeouts": {"parameters": {"shar": [0, 1]}}}}
    with pytest.raises(InputError, match="uses shar; the other parameters are share"):
        Spec.from_dict(spec).validate()
    unused = "-p", "timeouts.parameters.share=0.5", "-n5"
    assert "no formula or class uses share" in command("run", *unused).stderr
    assert not command("compare", "--strategy", "slots", *unused).stderr
    assert "has no effect" in command("compare", "--strategy", "adaptive", *unused).stderr
