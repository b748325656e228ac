"""The predicted rates of needless elections against the recordings of real clusters."""

import pytest

from tests.conftest import HAS_COMPILED
from tests.support.command import ROOT
from validation import real_rates

pytestmark = pytest.mark.skipif(not HAS_COMPILED, reason="takes minutes without the compiler")
MANUAL = ROOT / "docs" / "background" / "validation.md"
ETCD = [name for name, series in real_rates.SERIES.items() if series.preset == "etcd"]


@pytest.mark.slow
@pytest.mark.parametrize("name", ETCD)
def test_the_predicted_rate_of_etcd_lies_within_the_real_interval(name):
    real = real_rates.measured(name)
    assert real_rates.predicted_per_month(name) == pytest.approx(real.per_month, abs=real.margin)


@pytest.mark.slow
@pytest.mark.parametrize("name", real_rates.SERIES)
def test_the_manual_has_each_row(name):
    assert real_rates.row(name) in MANUAL.read_text("utf-8")


def test_the_manual_counts_the_recorded_clusters_and_pauses():
    recorded = {path.stem for path in real_rates.RECORDINGS.glob("*.csv")}
    assert recorded == {*real_rates.SERIES, *real_rates.CONTROLS}
    recordings = [real_rates.measured(name) for name in real_rates.SERIES]
    clusters = sum(recording.clusters for recording in recordings)
    pauses = sum(recording.pauses for recording in recordings)
    assert f"{clusters} real clusters were paused {pauses:,} times" in MANUAL.read_text("utf-8")


@pytest.mark.parametrize("name", real_rates.CONTROLS)
def test_clusters_without_pauses_kept_their_leaders(name):
    control = real_rates.measured(name)
    assert control.pauses > 0
    assert control.per_month == 0
