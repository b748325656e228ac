"""Reads Google Benchmark's JSON and CSV output."""

import re
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from typing import Any

from raftfast._util.wording import counted
from .tool_output import TOOL_STATISTICS, Benchmark, Output, Records, nested_value

_USUAL_AGGREGATES = ("mean", "median", "stddev", "cv")
_COMPLEXITY_AGGREGATES = ("BigO", "RMS")
_NUMBER = re.compile(r"-?\d+(?:\.\d+)?(?:e[+-]?\d+)?")
_CORES = re.compile(r"Run on \((\d+) X ")
_CACHE = re.compile(r"\s+L\d Unified (\d{1,9}) KiB")
_TIMES = ("real_time", "cpu_time")
_NON_METRIC_FIELDS = {
    "iterations",
    "repetitions",
    "repetition_index",
    "threads",
    "name",
    "label",
    "error_message",
    "family_index",
    "per_family_instance_index",
}

Record = Mapping[str, Any]


def parse_csv_context(lines: Sequence[str]) -> dict[str, Any]:
    """Parse the lines above a CSV table into the "context" object of the JSON format."""
    context: dict[str, Any] = {"caches": []}
    for line in lines:
        if line.startswith("Running "):
            context["executable"] = line.removeprefix("Running ").strip(" \t,;")
        elif match := _CORES.match(line):
            context["num_cpus"] = int(match[1])
        elif match := _CACHE.match(line):
            context["caches"].append({"size": 1024 * int(match[1])})
    return {"context": context}


def read_google(output: Output, records: Records, document: Any) -> None:
    output.processor = _processor(document)
    program = re.split(r"[/\\]", str(nested_value(document, "context", "executable") or ""))[-1]

    def benchmark(name: str) -> Benchmark:
        return output.benchmark(name, f"{program}: {name}" if program else "")

    sizes = Counter(record["name"] for record in records)
    iterations = {record["name"]: record.get("iterations") for record in records}
    aggregates: dict[str, dict[str, Record]] = defaultdict(dict)
    skipped = []
    for record in records:
        name = record.get("run_name", record["name"])
        if _is_aggregate(record, sizes, iterations):
            stem, _, statistic = record["name"].rpartition("_")
            aggregates[record.get("run_name", stem)][statistic] = record
        elif _is_skipped(record):
            skipped.append(record["name"])
        elif record.get("error_occurred") in (True, "true"):
            benchmark(name).failures += 1
        else:
            output.require(record, name, "name", "iterations", *_TIMES, "time_unit")
            _add_round(benchmark(name), record)
    for name, rows in aggregates.items():
        if "mean" in rows and not benchmark(name).metrics:
            for row in (rows[key] for key in TOOL_STATISTICS.values() if key in rows):
                output.require(row, row["name"], "iterations", *_TIMES, "time_unit")
            _add_aggregates(benchmark(name), rows)
        else:
            output.left_out["summary row"] += [row["name"] for row in rows.values()]
    output.left_out["skipped run"] += skipped
    if not output.benchmarks:
        raise output.file.fail("has no times, because no benchmark ran")


def _processor(document: Any) -> str:
    """Describe the processor by cores and cache, as its model is unknown and its clock varies."""
    cores = nested_value(document, "context", "num_cpus")
    if not cores:
        return ""
    caches = nested_value(document, "context", "caches")
    if not caches:
        return counted(cores, "core")
    largest_mib = max(cache["size"] for cache in caches) / 2**20
    return f"{counted(cores, 'core')} with {largest_mib:g} MiB of cache"


def _is_aggregate(record: Record, sizes: Mapping[str, int], iterations: Mapping[str, Any]) -> bool:
    """Return whether a record is a statistic of other records.

    In CSV, only the other rows distinguish a statistic from a benchmark such as BM_running_median.
    """
    if "run_type" in record:
        return bool(record["run_type"] == "aggregate")
    stem, _, statistic = record["name"].rpartition("_")
    if statistic in _COMPLEXITY_AGGREGATES:
        return all(sizes[f"{stem}_{name}"] for name in _COMPLEXITY_AGGREGATES)
    # All aggregates of a benchmark state the number of its repetitions as their iterations.
    mean_iterations = iterations.get(f"{stem}_mean")
    is_usual = statistic in _USUAL_AGGREGATES
    if sizes[record["name"]] < sizes[stem]:
        return is_usual or record["iterations"] in (mean_iterations, str(sizes[stem]))
    return is_usual and record["iterations"] == mean_iterations == iterations.get(f"{stem}_stddev")


def _is_skipped(record: Record) -> bool:
    in_csv = record.get("error_occurred") == "false" and not record.get("real_time")
    return in_csv or bool(record.get("skipped"))


def _units(record: Record) -> dict[str, str | None]:
    """Return the unit of each metric in a record, with None for the benchmark's own counters."""
    unit = record.get("time_unit", "ns")
    units = {metric: unit for metric in _TIMES if metric in record}
    is_csv = "run_type" not in record
    for metric, value in record.items():
        is_number = type(value) in (int, float) or (is_csv and _NUMBER.fullmatch(str(value)))
        if metric and is_number and metric not in _NON_METRIC_FIELDS:
            units.setdefault(metric, None)
    return units


def _add_round(benchmark: Benchmark, record: Record) -> None:
    for metric, unit in _units(record).items():
        benchmark.add(metric, record[metric], unit, float(record["iterations"]))


def _add_aggregates(benchmark: Benchmark, rows: Mapping[str, Record]) -> None:
    mean = rows["mean"]
    size = int(mean.get("repetitions") or mean["iterations"])
    for metric, unit in _units(mean).items():
        stated = {
            name: float(rows[key][metric]) for name, key in TOOL_STATISTICS.items() if key in rows
        }
        benchmark.state(metric, stated, size, unit, iterations=0)
