"""Searches every preset for faults under which elections do not converge, and prints a table.

With --update, it replaces the table in validation/CONVERGENCE.md.
"""

import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from raftfast import Scenario
from raftfast.ranking.convergence import FLAPS, NO_LEADER, OUTCOMES, Judge, JudgedFault, Outcome
from raftfast.scenarios import preset

PAGE = Path(__file__).with_name("CONVERGENCE.md")
RULE = "|---|---|---|\n"
CONFIRMED = {
    ("gist-2015", "S0 led; nothing fails; nobody writes"),
    ("pysyncobj", "S0 led; S0-S1, S0-S2 and S0-S3 are cut; clients write"),
}


@dataclass(frozen=True)
class Convergence:
    """The result of `search`: one finding for each fault, with the smallest faults first."""

    findings: Sequence[JudgedFault]
    scope: str

    @property
    def counts(self) -> dict[Outcome, int]:
        outcomes = [finding.outcome for finding in self.findings]
        return {name: outcomes.count(name) for name in OUTCOMES}

    def smallest(self, outcome: Outcome) -> JudgedFault | None:
        return next((finding for finding in self.findings if finding.outcome == outcome), None)


def search(scenario: Scenario, numberings: int = 3) -> Convergence:
    """Judge a cluster under its `Judge.faults`. A fault gets the outcome of its worst numbering."""
    judge = Judge(scenario)
    faults, scope = judge.faults(numberings)

    def severity(finding: JudgedFault) -> tuple[int, float]:
        return OUTCOMES.index(finding.outcome), finding.unavailable

    findings = [max(map(judge, forms), key=severity) for forms in faults]
    findings.sort(key=lambda finding: (finding.fault.size, -finding.share))
    return Convergence(findings, scope)


def outcome(name: str) -> tuple[str, str]:
    """Return the end of the preset's row, and the preset's entry in that row."""
    found = search(Scenario.preset(name, ["cluster.nodes=5"]), numberings=1)
    worst = found.smallest(NO_LEADER) or found.smallest(FLAPS)
    if worst is None:
        return "converged |", f"`{name}`"
    finding = f"{worst.fault} | {'yes' if (name, str(worst.fault)) in CONFIRMED else 'no'}"
    return finding, f"`{name}` ({found.counts[FLAPS]}, {found.counts[NO_LEADER]})"


if __name__ == "__main__":
    rows: dict[str, list[str]] = {}
    for finding, entry in map(outcome, preset.names()):
        rows.setdefault(finding, []).append(entry)
    table = "".join(f"| {', '.join(entries)} | {finding} |\n" for finding, entries in rows.items())
    print(table, end="")
    if "--update" in sys.argv:
        before, _, rest = PAGE.read_text(encoding="utf-8").partition(RULE)
        _, _, after = rest.partition("\n\n")
        PAGE.write_text(f"{before}{RULE}{table}\n{after}", encoding="utf-8")
