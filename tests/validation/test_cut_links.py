"""The presets against real cuts, and the tables on cut links in the manual."""

from pathlib import Path

import pytest

from raftfast.scenarios import preset
from tests.conftest import HAS_COMPILED
from tests.support.examples import some
from validation import convergence, real_cuts

pytestmark = pytest.mark.skipif(not HAS_COMPILED, reason="takes minutes without the compiler")

MEASURED = real_cuts.measured()


@pytest.mark.slow
@pytest.mark.parametrize(
    "which",
    [
        *(("etcd 3.5.1", "all", 3, cut_s) for cut_s in (16, 24, 32)),
        *(("etcd 3.5.1 without pre-vote", links, 3, 8) for links in ("follower", "link")),
    ],
)
def test_etcd_recovers_as_late_as_measured(which):
    (cut,) = (cut for cut in MEASURED if cut[:4] == which)
    expected_s = MEASURED[cut].first_s - cut.cut_s
    assert real_cuts.simulated(cut).first_s - cut.cut_s == pytest.approx(expected_s, rel=0.2)


@pytest.mark.slow
def test_the_table_of_real_cuts_is_current():
    rows = (real_cuts.row(cut, real, real_cuts.simulated(cut)) for cut, real in MEASURED.items())
    assert "\n".join(rows) in Path(real_cuts.__file__).with_name("RESULTS.md").read_text("utf-8")


def test_the_table_of_convergence_lists_every_preset():
    page = convergence.PAGE.read_text("utf-8")
    assert [name for name in preset.names() if f"`{name}`" not in page] == []


@pytest.mark.slow
@pytest.mark.parametrize("name", some(preset.names(), 3))
def test_the_table_of_convergence_is_current(name):
    finding, entry = convergence.outcome(name)
    lines = convergence.PAGE.read_text("utf-8").splitlines()
    assert any(entry in line and line.endswith(f"| {finding} |") for line in lines)
