"""What the reference model says about each of its scenarios: results.json.

The model takes a minute for them, so its results are stored. After a change of the model or of a
scenario, this simulates them again:

    python -m tests.second_simulator.results
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping
from multiprocessing import Pool
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from .fault_scenarios import FAULTS
from .model import simulate
from .rules import RULES, mixes
from .scenarios import SCENARIOS
from .strategies import STRATEGIES
from .system_scenarios import SYSTEMS
from .timings import TIMINGS

SEED = 20240229
FILE = Path(__file__).with_suffix(".json")
ALL = {**SCENARIOS, **RULES, **TIMINGS, **FAULTS, **SYSTEMS, **STRATEGIES, **mixes(20)}
"""By name: the number of trials, and the tables."""


class Summary(NamedTuple):
    """A column: the number of values, how many are missing, and mean and deviation of the others.

    points: if asked for, some values, each with the number of values that are not larger.
    """

    count: int
    missing: int
    mean: float
    deviation: float
    points: list[tuple[float, int]]


def simulated(tables: Mapping[str, Any], trials: int) -> dict[str, Summary]:
    """What the model says about a scenario, by column."""
    columns = simulate(tables, trials, SEED)
    return {
        name: _summary(np.array(values, dtype=float), 20 if name == "election_ms" else 0)
        for name, values in columns.items()
    }


def _summary(values: NDArray[np.float64], points: int) -> Summary:
    there = np.sort(values[~np.isnan(values)])
    missing = values.size - there.size
    if not there.size:
        return Summary(values.size, missing, 0.0, 0.0, [])
    some = np.unique(there[np.linspace(0, there.size - 1, points).astype(int)])
    until = np.searchsorted(there, some, "right")
    pairs = list(zip(some.tolist(), until.tolist(), strict=True))
    return Summary(values.size, missing, float(there.mean()), float(there.std()), pairs)


def model_digest() -> str:
    """A digest of the sources of the model and its scenarios."""
    sources = sorted(
        set(FILE.parent.glob("[!_]*.py")) - {Path(__file__), FILE.with_name("test_agreement.py")}
    )
    text = "".join(path.read_text(encoding="utf-8") for path in sources)
    return hashlib.sha256(text.encode()).hexdigest()


def stored() -> dict[str, Any]:
    """The digest of the model that was simulated (`model`), and what it said (`results`)."""
    document: dict[str, Any] = json.loads(FILE.read_text(encoding="utf-8"))
    return document


def _of_scenario(name: str) -> dict[str, Summary]:
    trials, tables = ALL[name]
    return simulated(tables, trials)


def main() -> None:
    """Simulate all scenarios and write the file."""
    with Pool() as pool:
        found = pool.map(_of_scenario, ALL, chunksize=1)
    lines = (f"{json.dumps(name)}: {json.dumps(x)}" for name, x in zip(ALL, found, strict=True))
    text = ",\n".join(lines)
    FILE.write_text(
        f'{{"model": "{model_digest()}", "results": {{\n{text}\n}}}}\n', encoding="utf-8"
    )


if __name__ == "__main__":
    main()
