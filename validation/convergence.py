"""Searches every preset for faults under which elections do not converge, and prints a table.

With --update, it replaces the table in docs/background/convergence.md.
"""

from __future__ import annotations

import sys
from pathlib import Path

from raftfast import Scenario
from raftfast.runs.convergence import FLAPS, NO_LEADER, search
from raftfast.scenarios import preset

PAGE = Path(__file__).parents[1] / "docs" / "background" / "convergence.md"
RULE = "|---|--:|--:|---|---|\n"
CONFIRMED = {
    ("gist-2015", "S0 led; nothing fails; nobody writes"): "program, measured",
    (
        "pysyncobj",
        "S0 led; S0-S1, S0-S2 and S0-S3 are cut; clients write",
    ): "library, measured once",
}


def row(name: str) -> str:
    found = search(Scenario.preset(name, ["cluster.nodes=5"]), numberings=1)
    worst = found.smallest(NO_LEADER) or found.smallest(FLAPS)
    finding = "converged |"
    if worst is not None:
        finding = f"{worst.fault} | {CONFIRMED.get((name, str(worst.fault)), 'model')}"
    return f"| `{name}` | {found.counts[FLAPS]} | {found.counts[NO_LEADER]} | {finding} |\n"


if __name__ == "__main__":
    table = "".join(map(row, preset.names()))
    print(table, end="")
    if "--update" in sys.argv:
        before, _, rest = PAGE.read_text(encoding="utf-8").partition(RULE)
        _, _, after = rest.partition("\n\n")
        PAGE.write_text(f"{before}{RULE}{table}\n{after}", encoding="utf-8")
