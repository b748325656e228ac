"""The output of each benchmark tool, given the times in ms of each benchmark's rounds."""

import json
from pathlib import Path

import numpy as np


def pytest_json(rounds):
    records = [{"name": x, "stats": {"data": [ms / 1e3 for ms in rounds[x]]}} for x in rounds]
    return {"benchmarks": records}


def autosave(rounds):
    document = pytest_json(rounds)
    for record in document["benchmarks"]:
        data = 4 * np.array(record["stats"]["data"])
        record["extra_info"] = {"units": 4}
        record["stats"] = {"rounds": data.size, "min": data.min(), "median": np.median(data)}
        record["stats"] |= {"mean": data.mean(), "stddev": data.std(ddof=1)}
    return document


def go(rounds):
    return "".join(
        f"{x}-8 \t1\t{ms * 1e6:.0f} ns/op\n" if ms < np.inf else f"{x}-8 \t--- FAIL: {x}\n"
        for x in rounds
        for ms in rounds[x]
    )


def hyperfine(rounds):
    return {"results": [{"command": x, "times": [ms / 1e3 for ms in rounds[x]]} for x in rounds]}


def google(rounds):
    run = {"run_type": "iteration", "iterations": 9, "time_unit": "ms"}
    return {"benchmarks": [{**run, "name": x, "real_time": ms} for x in rounds for ms in rounds[x]]}


def jmh(rounds):
    metrics = {
        x: {"scoreUnit": "ops/ms", "rawData": [[1 / ms for ms in rounds[x]]]} for x in rounds
    }
    return [{"benchmark": x, "mode": "thrpt", "primaryMetric": metrics[x]} for x in rounds]


def criterion(rounds):
    rows = (f"{x},,,{3 * ms},ms,3\n" for x in rounds for ms in rounds[x])
    return "group,function,value,sample_measured_value,unit,iteration_count\n" + "".join(rows)


TOOLS = [pytest_json, autosave, go, hyperfine, google, jmh, criterion]


def write_run(path, content):
    """Write what one of TOOLS has returned."""
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(content if isinstance(content, str) else json.dumps(content), "utf-8")
