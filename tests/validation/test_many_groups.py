"""The last group's failover agrees with a real NATS."""

import numpy as np
import pytest

import raftfast
from tests.support.command import ROOT
from validation.many_groups import STREAMS, measured_ms, predicted_ms, row


@pytest.mark.skipif(raftfast.backend != "compiled", reason="it has 600,000 elections")
@pytest.mark.parametrize("streams", STREAMS)
def test_the_median_is_within_five_per_cent(streams):
    real_ms = np.median(measured_ms(streams))
    assert np.median(predicted_ms(streams)) == pytest.approx(real_ms, rel=0.05)
    assert row(streams) in (ROOT / "validation/RESULTS.md").read_text("utf-8")
