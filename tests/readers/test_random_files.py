"""Known times and latencies, written in random forms: each file gives them back, or is refused."""

import csv
import io
import json
import random
import statistics
from itertools import permutations

import pytest

from raftfast import InputError
from raftfast._util.error_messages import Origin
from raftfast.readers.latencies.latency_tables import read_latencies
from tests.support.examples import examples, seeds
from validation.measured import read_measured

FILES = examples(200)
UNITS = {
    1e-6: ["ns", "nanoseconds"],
    1e-3: ["us", "µs", "microseconds"],
    1.0: ["ms", "msec", "milliseconds"],
    1e3: ["s", "sec", "seconds"],
}
NAMES = [
    ["p1", "p2", "p3", "p4", "p5"],
    ["media-1", "media-2", "max-01", "max-02", "min-3"],
    ["us-east-1", "us-west-2", "eu-west-1", "ap-south-1", "sa-east-1"],
    ["anna", "bob", "max", "min", "total-eclipse"],
    ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5"],
    ["Zürich", "São-Paulo", "Oslo", "Lima", "Köln"],
]
TITLES = ["Failover tests", "Results of March 2026", "Timeout 5 s", "Our cluster in US", "Run 7"]
SUMMARIES = {
    "Mean": statistics.mean,
    "Average": statistics.mean,
    "Mittelwert": statistics.mean,
    "SD": statistics.stdev,
    "St. dev.": statistics.stdev,
    "Total": sum,
    "Totale": sum,
    "Median": statistics.median,
    "Max": max,
    "Min": min,
}


class Writer:
    """One way to write a table."""

    def __init__(self, rng):
        self.rng = rng
        self.separator = rng.choice([",", ",", ";", "\t", "|", " "])
        self.mark = rng.choice("..,")
        self.groups = rng.choice(["", "", "", "\u00a0", "'", "," if self.mark == "." else "."])
        self.unit_ms = rng.choice([*UNITS, 1.0])
        self.unit = rng.choice(UNITS[self.unit_ms])
        self.unit_in = rng.choice(["heading", "heading", "heading", "cells", "title"])

    def number(self, time_ms):
        text = f"{time_ms / self.unit_ms:_.6f}".rstrip("0").rstrip(".")
        text = text.replace(".", self.mark).replace("_", self.groups)
        return text + self.rng.choice(["", " "]) + self.unit if self.unit_in == "cells" else text

    def heading(self, word):
        if self.unit_in != "heading":
            return word
        forms = ["{}_{}", "{}({})", "{}[{}]"] + ["{} ({})", "{} in {}"] * (self.separator != " ")
        text = self.rng.choice(forms).format(word, self.unit)
        return self.rng.choice([text, text, text.title(), text.upper()]) if text.isascii() else text

    def content(self, rows):
        rng, width = self.rng, len(rows[0])
        titles = [rng.choice(TITLES)] * (rng.random() < 0.3)
        titles += [f"Times in {self.unit}"] * (self.unit_in == "title")
        if self.separator == "|":
            lines = [f"| {' | '.join(row)} |" for row in rows]
            text = "\n".join([*titles, "", lines[0], "|---" * width + "|", *lines[1:]])
        elif self.separator == " ":
            lines = ("  ".join(cell or "-" for cell in row) for row in rows)
            text = "\n".join([*(f"# {title}" for title in titles), *lines])
        else:
            file = io.StringIO()
            padding = [""] * (width - 1) * rng.randrange(2)
            above = [[title, *padding] for title in titles]
            above += [["", *padding]] * (bool(titles) and rng.random() < 0.5)
            quoting = rng.choice([csv.QUOTE_MINIMAL, csv.QUOTE_MINIMAL, csv.QUOTE_ALL])
            csv.writer(file, delimiter=self.separator, quoting=quoting).writerows(above + rows)
            text = f"sep={self.separator}\n" * (rng.random() < 0.1) + file.getvalue()
        return text.encode(rng.choice(["utf-8", "utf-8-sig", "utf-16", "cp1252"]))


def file_of_times(rng):
    writer, size = Writer(rng), rng.randint(5, 40)
    scale, digits = rng.choice([300, 1500, 20_000]), rng.choice([0, 1, 2])
    times_ms = [round(scale * rng.uniform(0.5, 2), digits) for _ in range(size)]
    servers = rng.choice(NAMES)
    others = {
        "run": [str(i + 1) for i in range(size)],
        "node": [servers[i % 3] for i in range(size)],
        "term": [str(rng.randint(2, 9)) for _ in range(size)],
        "election_timeout_ms": ["1000"] * size,
        "heartbeat_ms": [rng.choice(["50", "100"]) for _ in range(size)],
        "date": [f"2026-03-{1 + i % 28:02}" for i in range(size)],
        "load": [rng.choice(["low", "average", "high"]) for _ in range(size)],
    }
    word = rng.choice(["failover", "election", "duration", "elapsed", "unavailable"])
    columns = [[name, *others[name]] for name in others if rng.random() < 0.35]
    at = rng.randint(min(1, len(columns)), len(columns))
    columns.insert(at, [writer.heading(word), *map(writer.number, times_ms)])
    rows = [[*row] for row in zip(*columns, strict=True)]
    if rng.random() < 0.1 and writer.unit_in != "title":
        records = [dict(zip(rows[0], row, strict=True)) for row in rows[1:]]
        for record, time_ms in zip(records, times_ms, strict=True):
            if writer.unit_in == "heading":
                record[rows[0][at]] = time_ms / writer.unit_ms
        forms = [records, {"config": {"election_ms": 150}, "results": records}]
        texts = [*map(json.dumps, forms), "\n".join(map(json.dumps, records))]
        return rng.choice(texts).encode(), times_ms
    for label in rng.sample([*SUMMARIES], rng.choice([0, 0, 1, 3])) if at else ():
        rows.append([label.replace(" ", "") if writer.separator == " " else label])
        rows[-1] += [""] * (len(columns) - 1)
        rows[-1][at] = writer.number(round(SUMMARIES[label](times_ms), 2))
    return writer.content(rows), times_ms


def file_of_latencies(rng):
    writer, size = Writer(rng), rng.randint(3, 5)
    names, digits = rng.choice(NAMES)[:size], rng.choice([0, 1, 2])
    halves = {(i, j): round(rng.uniform(3, 300), digits) for i in range(size) for j in range(i)}
    pairs = [*permutations(range(size), 2)]
    rtt_ms = {(i, j): halves[max(i, j), min(i, j)] for i, j in pairs}
    given = rng.choice([pairs, pairs, [*halves], [(j, i) for i, j in halves]])
    if rng.random() < 0.3:
        rows = [["from", "to", writer.heading("rtt"), "loss"]]
        rows += ([names[i], names[j], writer.number(rtt_ms[i, j]), "0"] for i, j in given)
        order = rng.sample(range(4), 4) if rng.random() < 0.3 else range(rng.choice([3, 4]))
        rows = [[row[i] for i in order] for row in rows]
    else:
        empty = rng.choice(["", "-", "0", "n/a"])
        rows = [[writer.heading("rtt"), *names]]
        for i in rng.sample(range(size), size) if rng.random() < 0.2 else range(size):
            cells = (writer.number(rtt_ms[i, j]) if (i, j) in given else empty for j in range(size))
            rows.append([names[i], *cells])
        if rng.random() < 0.2:
            rows = [[*rows[0], "Average"], *([*row, writer.number(77.5)] for row in rows[1:])]
        if rng.random() < 0.2:
            rows.append(["Mean", *[writer.number(88.5)] * (len(rows[0]) - 1)])
    one_way_ms = [rtt_ms.get((i, j), 0) / 2 for i in range(size) for j in range(size)]
    return writer.content(rows), (names, one_way_ms)


def times_in(path, times_ms):
    return read_measured(path).tolist(), times_ms


def latencies_in(path, known):
    latencies = read_latencies(path.name, Origin("matrix"), path.parent, round_trip=True)
    assert sorted(latencies.names) == sorted(known[0])
    return [ms for row in latencies.between(known[0]) for ms in row], known[1]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("write", "read"), [(file_of_times, times_in), (file_of_latencies, latencies_in)]
)
def test_a_file_gives_its_values_or_is_rejected_for_a_true_cause(tmp_path, write, read):
    path, refused = tmp_path / "data.csv", 0
    for seed in seeds(200):
        content, known = write(random.Random(seed))
        path.write_bytes(content)
        try:
            values, expected = read(path, known)
        except InputError as error:
            assert " could be " in error.problem, (seed, content)
            refused += 1
        else:
            assert values == pytest.approx(expected), (seed, content)
    assert refused <= 0.1 * FILES


@pytest.mark.slow
@pytest.mark.parametrize("write", [file_of_times, file_of_latencies])
def test_damaged_files_raise_only_input_errors(tmp_path, write):
    path, refused = tmp_path / "data.csv", 0
    for seed in seeds(200):
        rng = random.Random(seed)
        content = bytearray(write(rng)[0])
        for _ in range(rng.randint(1, 6)):
            at = rng.randrange(len(content))
            content[at : at + rng.choice([0, 1, 30])] = rng.choice(b',;|"\n[]{}# 0.-').to_bytes()
        path.write_bytes(content)
        for read in (
            lambda: read_measured(path),
            lambda: read_latencies(path.name, Origin("matrix"), tmp_path, round_trip=True),
        ):
            try:
                read()
            except InputError:
                refused += 1
    assert FILES < refused < 2 * FILES
