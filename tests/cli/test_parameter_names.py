"""A formula's parameter needs no prefix, wherever the formula and the value are given."""

import shlex

import pytest

import raftfast
from tests.support.command import raftfast as command

FORMULA = "low_ms+NAME*server+5*u"
FILES = {
    "own.toml": f'strategy = "{FORMULA}"\n"parameters.NAME" = 1',
    "base.toml": f'[base]\nNAME = 20\n[sweep]\nstrategy = ["uniform", "{FORMULA}"]',
    "axis.toml": '[base]\nfile = "own.toml"\n[sweep]\nNAME = [20]',
    "drawn.toml": f'base.strategy = "{FORMULA}"\nsample.points = 1\nsample.keys.NAME.choice = [20]',
    "checks.toml": f'[[scenario]]\nname = "x"\nstrategy = "{FORMULA}"\nNAME = 20',
}
SWEEP = "sweep --format=csv --executor=threads"
COMMANDS = [
    f"run --json --strategy {FORMULA} -p NAME=20",
    f"run --json -p strategy={FORMULA} -p NAME=20",
    "run --json own.toml -p NAME=20",
    f"compare --json -L strategy=uniform,mine={FORMULA} -p NAME=20",
    "compare --json own.toml -L NAME=10,20",
    "check --json checks.toml --save baseline.json",
    f"{SWEEP} -L strategy=uniform,mine={FORMULA} -p NAME=20",
    f"{SWEEP} -L strategy=uniform,{FORMULA} -P NAME=10..20:10",
    f"{SWEEP} -p strategy={FORMULA} -L NAME=20",
    f"{SWEEP} own.toml -L NAME=20",
    f"{SWEEP} base.toml",
    f"{SWEEP} axis.toml",
    f"{SWEEP} drawn.toml",
]


@pytest.mark.slow
@pytest.mark.parametrize("name", ["step", "base", "width", "every"])
def test_a_parameter_is_known_by_its_name(name, tmp_path, rough_rates):
    formula = FORMULA.replace("NAME", name)
    expected = raftfast.run("default", strategy=formula, trials=5, **{f"parameters.{name}": 20})
    for path, text in FILES.items():
        (tmp_path / path).write_text(text.replace("NAME", name), encoding="utf-8")
    for line in COMMANDS:
        done = command(*shlex.split(line.replace("NAME", name)), "-n5", "-j1", cwd=tmp_path)
        assert expected.digest in done.stdout, (line, done.stderr)
    for given, arguments in (
        ("default", {"vary": {"strategy": [formula]}, name: 20}),
        (tmp_path / "own.toml", {"vary": {name: [20]}}),
        (expected.scenario, {name: [20, 30]}),
    ):
        with raftfast.sweep(given, trials=5, executor="threads", **arguments) as points:
            assert points["digest"][0] == expected.digest


def test_a_number_is_not_taken_for_a_preset():
    assert "parameters.step" in command("run", "-p", "step=20").stderr
