"""Runs a script through a library and through raftfast, and finds the cause of a difference."""

import time
import warnings
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

import msgspec
import numpy as np

import raftfast
from .history import commit_columns, measure
from .judge import COUNTS, NO_WINNER, TIMES, Columns, Gap, Summary, differences, explains, summarise
from .libraries import Library
from .scripts import Script

MODEL_TRIALS = 3000
RECORDS = Path(__file__).parents[2] / "tests" / "data" / "twins"


class Record(msgspec.Struct, frozen=True):
    """The results of a library for the script `seed`, with the omissions `without` switched off."""

    seed: int
    without: list[str]
    summary: Summary


class Verdict(NamedTuple):
    """The differences from the unchanged library, and the records that it took to judge them."""

    differences: list[Gap]
    cause: str | None
    records: list[Record]

    @property
    def is_unexplained(self) -> bool:
        return bool(self.differences) and self.cause is None


class Twins:
    """Runs scripts on both sides, and adds up the CPU time that one trial of each script takes."""

    def __init__(self, library: Library, trials: int) -> None:
        self.library = library
        self.trials = trials
        self.library_s = 0.0
        self.model_s = 0.0

    def compare(self, script: Script) -> Verdict:
        started_s = time.process_time()
        model = simulate(script.scenario())
        self.model_s += (time.process_time() - started_s) / MODEL_TRIALS
        return verdict(self.records(script), model)

    def records(self, script: Script) -> Iterator[Record]:
        """Run the unchanged library, and then switch off one more omission for each record."""
        omissions = self.library.omissions_in(script)
        for count in range(len(omissions) + 1):
            histories, cpu_s = self.library.run(script, self.trials, omissions[:count])
            if count == 0:
                self.library_s += cpu_s / self.trials
            yield Record(script.seed, omissions[:count], summarise(measure(script, histories)))


def simulate(
    scenario: raftfast.Scenario, trials: int = MODEL_TRIALS, engine: str | None = None
) -> Columns:
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", raftfast.Notice)
        result = raftfast.run(scenario, trials=trials, jobs=1, engine=engine)
    if scenario.stop.on == "committed":
        return commit_columns(result["election_ms"], result["committed_ms"], result["leader"])
    columns = {name: np.asarray(result[name], float) for name in (*COUNTS, *TIMES, "last_winner")}
    return columns | {"last_winner": np.nan_to_num(columns["last_winner"], nan=NO_WINNER)}


def verdict(records: Iterable[Record], model: Columns) -> Verdict:
    """Judge the first record. If it differs, read further records until one explains that."""
    remaining = iter(records)
    used = [next(remaining)]
    found = differences(used[0].summary, model)
    for record in remaining if found else ():
        used.append(record)
        if explains(record.summary, model, found):
            return Verdict(found, record.without[-1], used)
    return Verdict(found, None, used)


def write_records(name: str, records: list[Record]) -> None:
    (RECORDS / f"{name}.jsonl").write_bytes(msgspec.json.Encoder().encode_lines(records))


def read_records(name: str) -> dict[int, list[Record]]:
    """Return a library's stored records by the seed of their script."""
    records: dict[int, list[Record]] = {}
    for line in (RECORDS / f"{name}.jsonl").read_bytes().splitlines():
        record = msgspec.json.decode(line, type=Record)
        records.setdefault(record.seed, []).append(record)
    return records
