"""A judge whose figures a test states, so that nothing is simulated."""

from types import SimpleNamespace

from raftfast.runs.long_run.evidence import Effort, Evidence
from raftfast.runs.long_run.rate import MonthlyRate


def judge_with(expectation, rough_per_month=None, **attributes):
    """`attributes` are the judge's other members, such as `months`."""

    def measure(effort, *_, **__):
        per_month = expectation.needless_per_month
        if effort > Effort.ROUGH:
            return Evidence(effort, MonthlyRate(per_month, 0, 0), expectation=expectation)
        rough = per_month if rough_per_month is None else rough_per_month
        return Evidence(Effort.ROUGH, MonthlyRate(rough, 0, 0))

    return SimpleNamespace(measure=measure, **attributes)
