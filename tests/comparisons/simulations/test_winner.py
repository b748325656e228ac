"""The winner of a comparison does not depend on the reference."""

import re
from itertools import permutations

import pytest

import raftfast
from raftfast.output.pages.notebook import report


@pytest.mark.slow
def test_a_noisy_reference_does_not_hide_the_winner():
    ranges = {"noisy": [150, 9000], "best": [150, 300], "second": [160, 310]}
    runs = {x: raftfast.run({"timeouts": {"election_ms": ms}}, 200) for x, ms in ranges.items()}
    for names in permutations(runs):
        compared = raftfast.compare(*map(runs.get, names), names=names, metrics="election_ms.mean")
        assert "best has the shortest election time" in str(compared)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["strategies", "histograms", "samples"])
def test_every_order_gives_the_same_marks(kind):
    formulas = ["noisy=150+9000*u", "best=150+150*u", "worse=180+150*u", "close=150.1+150*u"]
    spec = {"trials": 200, "sweep": {"strategy": formulas}}
    with raftfast.sweep(spec, executor="threads", samples=kind == "samples") as points:
        every = [
            raftfast.compare(*formulas[i:], *formulas[:i], trials=200, metrics="mean")
            if kind == "strategies"
            else raftfast.compare(points, by="strategy", reference=formula, metrics="mean")
            for i, formula in enumerate(formulas)
        ]
    for compared in every:
        values = next(x for x in report(compared).document().as_page()[2] if hasattr(x, "rows"))
        text = "\n".join(map(" ".join, values.rows))
        marks = re.findall(r"^(?:strategy=)?(\w+)\S* +([*~]?)[\d.]+ ", text, re.M)
        assert dict(marks) == {"noisy": "", "best": "*", "worse": "", "close": "~"}
