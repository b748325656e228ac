"""The simulation against the recordings of real clusters with slow disks and lost packets."""

import pytest

from tests.conftest import HAS_COMPILED
from tests.support.command import ROOT
from validation import real_disks_and_loss as study

pytestmark = pytest.mark.skipif(not HAS_COMPILED, reason="takes minutes without the compiler")
RESULTS = ROOT / "validation" / "RESULTS.md"
KNOWN_MISS = "nomad-idle-loss25-1"


@pytest.mark.slow
@pytest.mark.parametrize("name", study.DISKS)
def test_the_elections_from_slow_disks_lie_within_the_real_interval(name):
    low, high = study.elections_interval(name)
    assert 0.9 * low <= study.plain_run(name).elections <= high
    assert study.row(name) in RESULTS.read_text("utf-8")


@pytest.mark.slow
@pytest.mark.parametrize("name", study.LOSS)
def test_the_elections_from_loss_lie_near_the_real_interval(name):
    low, high = study.elections_interval(name)
    for rate in (study.plain_run(name).elections, study.estimated_elections(name)):
        is_near = low / 1.5 <= rate <= high * 1.5
        assert is_near == (name != KNOWN_MISS)
    assert study.row(name) in RESULTS.read_text("utf-8")


def test_the_tables_have_every_recording():
    recorded = {path.stem for path in study.RECORDINGS.glob("*.csv")}
    assert recorded == {*study.DISKS, *study.LOSS, *study.CONTROLS}


@pytest.mark.parametrize("name", study.CONTROLS)
def test_healthy_clusters_kept_their_leaders(name):
    assert study.measured(name).elections == study.plain_run(name).elections == 0
