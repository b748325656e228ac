"""The sentences on a running cluster that only adds its needless elections to the trials."""

from collections.abc import Sequence
from typing import NamedTuple

from raftfast.runs.long_run.limit import NEEDLESS_MAX
lazy from raftfast.runs.long_run.causes import find_causes
lazy from raftfast.runs.long_run.cluster import RunningCluster
lazy from raftfast.runs.long_run.stalls import scenario_stall_rates
lazy from raftfast.scenarios.scenario import Scenario
from .rates import rate_text, stalls_text
lazy from .causes import cause_sentence


class AddedRate(NamedTuple):
    """A sentence for the headline if the rate is above the limit, and the lines below it."""

    headline: str = ""
    details: Sequence[str] = ()


def single_rate(scenario: Scenario, running: RunningCluster) -> AddedRate:
    """State the rate of one run, with its cause."""
    per_month = running.evidence.rate.value
    rate = rate_text(per_month, "needless election")
    cluster = running.faults.cluster(scenario)
    causes = find_causes(cluster, scenario_stall_rates(cluster), per_month)
    details = cause_sentence(causes, "", [cluster])
    subject = "a running cluster" if scenario.led_groups == 1 else "each group"
    if (pauses := running.faults.pauses) and pauses.per_day:
        rate += f", with {stalls_text(pauses.per_day, pauses.lengths)}"
    if per_month > NEEDLESS_MAX:
        return AddedRate(f"However, {subject} has {rate}.", details)
    return AddedRate(details=[f"{subject.capitalize()} has {rate}.", *details])
