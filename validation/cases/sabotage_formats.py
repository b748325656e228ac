"""The formats that sabotage.py damages. Each turns {name: times in ms} into a file's contents."""

import io
import json
import math
import statistics

import openpyxl

FAILURE = math.inf
VICTIM = "Vote"
MEASURE_HEADER = "# raftfast measure 0.9.0\n# servers: 3\n# hold_ms: 250\n"


def go_lines(items, iterations):
    lines = ["goos: linux", "goarch: amd64", "pkg: example.org/raft", "cpu: Example CPU"]
    has_failed = False
    for name, times_ms in items.items():
        if times_ms is None:  # The program exits before Go has printed the benchmark's name.
            return [*lines, "exit status 1", "FAIL\texample.org/raft\t0.1s", "FAIL"]
        for time_ms in times_ms:
            if time_ms == FAILURE:
                lines += [f"--- FAIL: Benchmark{name}-4", "    raft_test.go:9: no leader"]
                has_failed = True
            else:
                lines.append(f"Benchmark{name}-4 \t{iterations}\t{time_ms * 1e6:.0f} ns/op")
    if has_failed:
        return [*lines, "FAIL", "exit status 1", "FAIL\texample.org/raft\t2.1s"]
    return [*lines, "PASS", "ok  \texample.org/raft\t2.1s"]


def go_text(items):
    return "\n".join(go_lines(items, iterations=100))


def go_json(items):
    lines = go_lines(items, iterations=1)
    return "\n".join(json.dumps({"Action": "output", "Output": f"{line}\n"}) for line in lines)


def pytest_json(items, lists_rounds=True):
    benchmarks = []
    for name, times_ms in items.items():
        times_s = [time_ms / 1000 for time_ms in times_ms]
        stats = {"rounds": len(times_s), "iterations": 1, "mean": statistics.fmean(times_s)}
        stats |= {"min": min(times_s), "max": max(times_s), "stddev": 0.0}
        quartiles = times_s * 3
        if len(times_s) > 1:
            stats["stddev"] = statistics.stdev(times_s)
            quartiles = statistics.quantiles(times_s, method="inclusive")
        stats |= dict(zip(["q1", "median", "q3"], quartiles, strict=True))
        if lists_rounds:
            stats["data"] = times_s
        benchmarks.append({"name": f"test_{name}", "fullname": f"test_{name}", "stats": stats})
    return json.dumps({"machine_info": {}, "benchmarks": benchmarks})


def pytest_autosave(items):
    return pytest_json(items, lists_rounds=False)


def hyperfine(items, has_parameter=False):
    results = []
    for name, times_ms in items.items():
        result = {"command": f"./bench {name}"}
        if has_parameter:  # Only --setup uses the parameter.
            result = {"command": "./bench", "parameters": {"case": name}}
        result["times"] = [0.001 if time == FAILURE else time / 1000 for time in times_ms]
        result["exit_codes"] = [int(time == FAILURE) for time in times_ms]
        results.append(result)
    return json.dumps({"results": results})


def hyperfine_parameters(items):
    return hyperfine(items, has_parameter=True)


def google_json(items):
    records = []
    for name, times_ms in items.items():
        for time_ms in times_ms:
            record = {"name": f"BM_{name}", "run_name": f"BM_{name}", "run_type": "iteration"}
            record |= {"iterations": 100, "real_time": time_ms, "time_unit": "ms"}
            if time_ms == FAILURE:
                record |= {"real_time": 0, "error_occurred": True, "error_message": "no leader"}
            records.append(record)
    return json.dumps({"context": {"executable": "./bench"}, "benchmarks": records})


def google_csv(items, suffix=""):
    lines = ["name,iterations,real_time,cpu_time,time_unit,label,error_occurred,error_message"]
    for name, times_ms in items.items():
        label = f"BM_{name}{suffix}" if name == VICTIM else f"BM_{name}"
        for time_ms in times_ms:
            if time_ms == FAILURE:
                lines.append(f'"{label}",,,,,,true,"no leader"')
            else:
                lines.append(f'"{label}",100,{time_ms:.4f},{time_ms:.4f},ms,,,')
    return "\n".join(lines)


def google_csv_of_median(items):
    return google_csv(items, "_median")  # The name of an ordinary benchmark may end like this.


def jmh(items):
    records = []
    for name, times_ms in items.items():
        record = {"benchmark": "raft.Bench.run", "mode": "avgt", "params": {"case": name}}
        records.append(record | {"primaryMetric": {"scoreUnit": "ms/op", "rawData": [times_ms]}})
    return json.dumps(records)


def criterion_csv(items):
    lines = ["group,function,value,throughput_num,sample_measured_value,unit,iteration_count"]
    for name, times_ms in items.items():
        lines += [f"raft,{name},,,{time_ms * 1e7:.0f},ns,10" for time_ms in times_ms]
    return "\n".join(lines)


def criterion_sample(items):
    (times_ms,) = items.values()  # This format holds one benchmark, and not its name.
    totals_ns = [time_ms * 1e7 for time_ms in times_ms]
    return json.dumps({"iters": [10.0] * len(times_ms), "times": totals_ns})


def rows_of(items):
    rows = []
    for name, times_ms in items.items():
        for time_ms in times_ms:
            rows.append((name, "timeout" if time_ms == FAILURE else round(time_ms, 2)))
    return rows


def plain_list(items):
    return "\n".join(str(time) for _, time in rows_of(items))


def json_list(items):
    return json.dumps([time for _, time in rows_of(items)])


def delimited(items, separator=","):
    lines = [f"case{separator}failover_ms"]
    return "\n".join(lines + [f"{name}{separator}{time}" for name, time in rows_of(items)])


def tab_separated(items):
    return delimited(items, "\t")


def markdown(items):
    lines = ["| case | Failover (ms) |", "|---|---|"]
    return "\n".join(lines + [f"| {name} | {time} |" for name, time in rows_of(items)])


def json_records(items):
    return json.dumps([{"case": name, "election_ms": time} for name, time in rows_of(items)])


def json_lines(items):
    lines = []
    for name, time in rows_of(items):
        is_ok = time != "timeout"
        record = {"case": name, "election_ms": time if is_ok else 9000, "ok": is_ok}
        lines.append(json.dumps(record))
    return "\n".join(lines)


def two_times(items, heading="no_writes_s"):
    """Return a table in which a harmless time stands beside the time that matters."""
    lines = [f"case,detect_s,{heading}"]
    for i, (name, time) in enumerate(rows_of(items)):
        time_s = time if time == "timeout" else f"{time / 1000:.5f}"
        lines.append(f"{name},{0.05 + i * 7 % 11 / 1000:.4f},{time_s}")
    return "\n".join(lines)


def outage_and_detection(items):
    return two_times(items, "outage_s")


def workbook(items):
    book = openpyxl.Workbook()
    book.active.append(["case", "Failover (ms)"])
    for row in rows_of(items):
        book.active.append(row)
    file = io.BytesIO()
    book.save(file)
    return file.getvalue()


def measure(items, is_late=False):
    """Return a file of `raftfast measure`. With `is_late`, only the writes take these times."""
    lines = ["# fault: kill", "election_ms,failover_ms,followed_ms,committed_ms,settled_s"]
    for i, (_, time) in enumerate(rows_of(items)):
        election = 40 + i * 7 % 11 if is_late and time != "timeout" else time
        lines.append(f"{election},{election},{election},{time},1")
    return MEASURE_HEADER + "\n".join(lines)


def late_writes(items):
    return measure(items, is_late=True)


def stalls(items):
    """Return leader stalls. A stall deposes the leader if its time is above 400 ms."""
    lines = ["# fault: pause", "# stall_ms: 500..500", "election_ms,stall_ms,leader_changed"]
    for _, time in rows_of(items):
        is_lost = time == "timeout" or time > 400
        lines.append(f"{time if is_lost else ''},500,{is_lost:d}")
    return MEASURE_HEADER + "\n".join(lines)


TOOLS = {
    "go": go_text,
    "go -json": go_json,
    "pytest": pytest_json,
    "pytest autosave": pytest_autosave,
    "hyperfine": hyperfine,
    "hyperfine -L": hyperfine_parameters,
    "google json": google_json,
    "google csv": google_csv,
    "google csv, BM_x_median": google_csv_of_median,
    "jmh": jmh,
    "criterion csv": criterion_csv,
    "criterion sample": criterion_sample,
}
OF_GO = {"go", "go -json"}
OF_GOOGLE = {"google json", "google csv", "google csv, BM_x_median"}
OF_MEANS = {"go", "jmh", "criterion csv", "criterion sample", *OF_GOOGLE}
STATES_FAILURES = {"hyperfine", "hyperfine -L", *OF_GO, *OF_GOOGLE}

TABLES = {
    "list": plain_list,
    "json list": json_list,
    "csv": delimited,
    "tsv": tab_separated,
    "markdown": markdown,
    "json records": json_records,
    "json lines": json_lines,
    "two times": two_times,
    "outage and detection": outage_and_detection,
    "workbook": workbook,
    "measure": measure,
    "late writes": late_writes,
    "stalls": stalls,
}
WITHOUT_NAMES = {"list", "json list", "measure", "late writes", "stalls"}
