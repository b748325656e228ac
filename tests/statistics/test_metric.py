"""What the name of a metric says."""

import pytest

from raftfast.statistics.metric import Metric


@pytest.mark.parametrize(
    ("name", "parts", "kinds"),
    [
        ("election_ms.p99.9.high", {"quantile": 0.999, "end": "high"}, "computable time"),
        ("messages.p5", {"quantile": 0.05}, "computable"),
        ("election_ms.p0", {}, "time"),
        ("leader.max", {}, ""),
        ("split_first_term.p50", {"quantile": 0.5}, ""),
        ("detect_ms.over_1.1s.low", {"over_ms": 1100, "end": "low"}, "computable share"),
        ("election_ms.over_250", {"over_ms": 250}, "computable share"),
        ("messages.over_250", {}, ""),
        ("rate.won_by_0", {"winner": 0}, "computable share"),
        *((f"election_ms.{x}", {}, "") for x in ("count", "faster", "hazard_ratio")),
    ],
)
def test_metric_names_are_parsed_into_their_parts(name, parts, kinds):
    metric = Metric.of(name)
    found = {x: getattr(metric, x) for x in ("end", "quantile", "over_ms", "winner")}
    assert {x: value for x, value in found.items() if value not in (None, "")} == parts
    assert [
        x for x in ("computable", "share", "time") if getattr(metric, f"is_{x}")
    ] == kinds.split()
