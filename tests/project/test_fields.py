"""docs/reference/fields.md lists every field of the JSON and the CSV that scripts read."""

import csv
import json
import re

import pytest

from raftfast.scenarios.keys.range_parts import PART_KEYS
from raftfast.scenarios.schema import KEYS
from raftfast.statistics.columns import COLUMNS
from raftfast.sweeps.storage.meta_table import STALL_METRICS
from tests.released.record import write_files
from tests.support.command import ROOT, raftfast

PAGE = (ROOT / "docs/reference/fields.md").read_text("utf-8")
SUFFIX = re.compile(r"(_ci95_low|_ci95_high|_ci95|_low|_high|\.low|\.high|\.bin|\.range)$")
PERCENTILE = re.compile(r"p[\d.]+")
KEYED_BY_DATA = {"scenario", "used", "unmatched", "not_measured", "failures"}
"""The fields whose own keys are names from the input."""

STALLS = "--stalls 1/day --stall-ms 50..400"
ATEN = "rabbitmq-ra -p detector=aten -L poll_ms=50,5000"
GRID = "paper -n 200 -L election=150..300,300..600 -L latency=1,40"
COMMANDS = [
    f"run paper -n 20 {STALLS} --scenario rejoin --strategy slots",
    "run paper -n 20 -p limit_ms=160",
    "compare paper --strategy uniform --strategy dynatune -n 100",
    f"compare {ATEN} -n 20 {STALLS}",
    "compare grid.db --by latency",
    "compare measured.csv go/old/0.txt --column BenchmarkB",
    "compare go/old go/slow",
    "compare measured.csv paper -n 20",
    "compare stalls.csv paper -n 20",
    f"sweep paper -L nodes=3,5 -n 20 {STALLS}",
    "sweep grid.db --refine --metrics p99",
    "status grid.db",
    "top grid.db --frontier mean",
    "top grid.db --over latency --where p99<1000",
    "top grid.db --importance",
    "top sample.db --per latency --where p99<5000",
    "check strict.toml -n 20 --against base.json -p nodes=3 --allow-changed",
    "check --measured go/slow --against go/old",
]


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("fields")
    write_files(folder)
    sample = (folder / "large.toml").read_text("utf-8").replace("1300000", "40")
    (folder / "sample.toml").write_text(sample, "utf-8")
    for line in f"sweep {GRID} -o grid.db --samples", "sweep sample.toml":
        raftfast(*line.split(), "--json", cwd=folder).check_returncode()
    raftfast("check", "strict.toml", "-n", "20", "--save", "base.json", cwd=folder)
    return folder


def listed_for(command):
    """Return the names in the common section and in the command's own section."""
    sections = PAGE.split("\n## ")
    own = [text for text in sections if f"`{command}`" in text.partition("\n")[0]]
    return set(re.findall(r"`([^`]+)`", "".join([sections[1], *own])))


def keys_in(document):
    if isinstance(document, list):
        for item in document:
            yield from keys_in(item)
    if isinstance(document, dict):
        for key, value in document.items():
            yield key
            if key not in KEYED_BY_DATA:
                yield from keys_in(value)


def is_listed(name, listed):
    if suffix := SUFFIX.search(name):
        stem = name.removesuffix(suffix[0])
        if suffix[0] in listed and is_listed(stem, listed):
            return True
    is_key = name in KEYS or name in PART_KEYS
    is_metric = name.partition(".")[0] in (*COLUMNS, *STALL_METRICS, "rate")
    is_rate = f"| `{name}` |" in (ROOT / "docs/reference/metrics.md").read_text("utf-8")
    return name in listed or is_key or is_metric or is_rate or bool(PERCENTILE.fullmatch(name))


@pytest.mark.sampled
@pytest.mark.parametrize("line", COMMANDS)
def test_every_printed_field_is_on_the_page(folder, rough_rates, line):
    words = line.split()
    as_json, as_csv = (raftfast(*words, "--format", form, cwd=folder) for form in ("json", "csv"))
    header = next(csv.reader(as_csv.stdout.splitlines()))
    fields = {*keys_in(json.loads(as_json.stdout)), *header}
    listed = listed_for(words[0])
    assert sorted(name for name in fields if not is_listed(name, listed)) == []


def test_an_unlisted_field_is_noticed():
    assert is_listed("regret", listed_for("top"))
    assert not is_listed("regret", listed_for("run"))
    assert not is_listed("surprise_ci95_low", listed_for("top"))
