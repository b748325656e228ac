"""The sentences of `raftfast rank` about the checks of its winner."""

from __future__ import annotations

import math

from ..._util.wording import counted, joined, time
from ...ranking.result import Standing
from ...ranking.verification import Verification
from ...scenarios import preset
from ...scenarios.formulas import HISTORY, names_in
from ...scenarios.named_strategies import named
from ...scenarios.scenario import Scenario
from .document import Item, Lines
from .rates import often
from .words import differing_keys, shell, strategy_argument


def passed(one: Standing, checks: Verification, scenario: Scenario) -> list[str]:
    """Return what a winner was checked for, and what the checks cannot promise."""
    nodes, length = max(checks.scopes), time(min(x.each_ms for x in checks.audits))
    texts = [
        f"{one.strategy} passed an audit by plain runs of {length}, and the search for faults "
        f"(with {counted(nodes, 'server')}, {checks.scopes[nodes]})."
    ]
    if slow := checks.slow:
        texts.append(
            f"However, {one.strategy} is slow if the servers that usually win fail ({slow.fault}). "
            f"There is then no leader for {time(slow.own_ms)}, against {time(slow.uniform_ms)} "
            "with uniform timeouts."
        )
    if checks.flaw:
        texts.append(checks.flaw)
    if checks.shared_faults:
        faults = counted(checks.shared_faults, "fault")
        texts.append(f"Under {faults}, even uniform timeouts can stay without a working leader.")
    history = sorted(HISTORY & names_in(scenario.timeouts.formula or "0"))
    if scenario.timeouts.code or (history and one.strategy not in named()):
        reason = f"reads {joined(history)}" if history else "is code"
        total = time(min(x.clusters * x.each_ms for x in checks.audits))
        texts.append(
            f"{one.strategy} {reason}, so it can change over time, and was verified for only "
            f"{length}. A slower drift would go unnoticed, and so would early timeouts that come "
            f"only once or twice in {total}."
        )
    if spiky := [x for x in checks.audits if x.has_spikes]:
        worst = max(spiky, key=lambda x: x.needless_per_month)
        texts.append(
            "The rate of needless elections is not promised, because the ranking does not count "
            f"elections from spikes of latency. In {worst.environment}, the plain runs had "
            f"{counted(worst.needless, 'needless election')} in "
            f"{time(worst.clusters * worst.each_ms)}."
        )
    return texts


def failed(one: Standing, checks: Verification) -> list[Item]:
    """Return the evidence against a strategy."""
    start = f"{one.strategy} is not ranked, because it {one.problem}."
    if stuck := checks.stuck:
        remedy = {
            True: " Pre-vote with check-quorum cures all such faults that were found.",
            False: " Pre-vote does not cure all such faults.",
            None: "",
        }[checks.pre_vote_helps]
        return [
            f"{start} The cluster is then unavailable for {100 * stuck.unavailable:.0f} % of the "
            f"time, whereas uniform timeouts elect a leader.{remedy} To see the fault:",
            Lines(shell(run_command(stuck.scenario))),
        ]
    audit = checks.audits[-1]
    ranked = one.fits[audit.environment].expectation
    if not audit.is_slower:
        found = f"the clusters had {often(audit.needless_per_month, 'needless election')}"
        promised = often(ranked.needless_per_month)
    elif audit.failover_ms < math.inf:
        found, promised = (
            f"the mean failover was {time(audit.failover_ms)}",
            time(ranked.failover_ms),
        )
    else:
        found, promised = "a crash left no leader", f"a failover of {time(ranked.failover_ms)}"
    when = f"After {time(audit.each_ms)} in {audit.environment}"
    return [f"{start} {when}, {found}, instead of {promised}."]


def run_command(scenario: Scenario) -> list[str]:
    """Return a command that runs a scenario, as a preset and the keys that differ from it."""
    name = next((x for x in (scenario.system, scenario.name) if x in preset.names()), "default")
    known, words = Scenario.preset(name).to_dict(), ["raftfast", "run", name]
    if strategy := scenario.timeouts.strategy:
        words += ["--strategy", strategy_argument(scenario)]
        known["timeouts"] |= {"strategy": strategy, "formula": scenario.timeouts.formula}
    known["stop"]["stable_ms"] = scenario.stop.stable_ms  # It follows from the timeouts.
    words += differing_keys(scenario, known)
    return [*words, "-n", str(scenario.trials), "-s", str(scenario.seed)]
