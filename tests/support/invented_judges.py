"""A judge whose figures a test states, so that nothing is simulated."""

from types import SimpleNamespace

from raftfast.runs.long_run.evidence import Evidence
from raftfast.runs.long_run.rate import MonthlyRate


def judge_with(expectation, rough_per_month=None, **attributes):
    """`attributes` are the judge's other members, such as `months`."""
    rate = MonthlyRate(expectation.needless_per_month, 0, 0)
    rough_rate = rate if rough_per_month is None else MonthlyRate(rough_per_month, 0, 0)
    return SimpleNamespace(
        measure=lambda *_, **__: Evidence(rate, expectation=expectation),
        rough_rate=lambda *_: rough_rate,
        is_far_above=lambda _: False,
        **attributes,
    )
