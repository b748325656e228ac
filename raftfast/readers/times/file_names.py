"""Names a benchmark after its file, if the tool states no name, as in criterion's sample.json.

out/kill-1.json, out/kill-2.json, out/cut-1.json    two runs of "kill", and one of "cut"
out/nodes-3.json, out/nodes-5.json                  "nodes-3" and "nodes-5"
target/criterion/elect/1/new/sample.json            "elect/1"
"""

import re
from collections import defaultdict
from collections.abc import Sequence
from pathlib import PurePath

from msgspec.structs import replace

from .election_times import ElectionTimes

TimesByFile = dict[str, dict[str, ElectionTimes]]
"""Benchmarks by their file or folder, and then by their name, which may be ""."""

_NUMBER = re.compile(r"[-_. ]?(\d{1,18})")
_SAMPLE = "sample.json"


def name_after_files(files: TimesByFile) -> TimesByFile:
    """Distinguish one side's unnamed benchmarks by their paths.

    If all are runs of one benchmark, its name stays empty, so that it matches any single benchmark.
    """
    # `method.tool` is empty for a plain table of times, which is not named after its file.
    nameless = {
        path: benchmarks[""]
        for path, benchmarks in files.items()
        if "" in benchmarks and benchmarks[""].method.tool
    }
    # `full_name` stores the name that this function derives. It is still "" for a file, whereas a
    # folder has one from an earlier call on its files.
    full_names = [times.method.full_name for times in nameless.values()]
    are_alike = len(full_names) > 1 and len(set(full_names)) == 1
    is_single_file = full_names == [""]
    if are_alike or is_single_file:
        full_names = _benchmark_names(list(nameless))
    else:
        # A folder keeps its name. If files are given with it, and their file names differ only in
        # numbers, they stay unnamed. They are then pooled as runs, as stored baselines expect.
        unnamed = [path for path, times in nameless.items() if not times.method.full_name]
        stems = {_NUMBER.sub("", _parts(path)[-1]) for path in unnamed}
        if len(stems) > 1:
            names = dict(zip(unnamed, _benchmark_names(unnamed), strict=True))
            full_names = [times.method.full_name or names[path] for path, times in nameless.items()]
    is_one_benchmark = len(set(full_names)) == 1

    named = dict(files)
    for (path, times), full_name in zip(nameless.items(), full_names, strict=True):
        # If the sides of a comparison share no name, benchmarks are matched by `fallback_name`.
        method = replace(times.method, full_name=full_name, fallback_name="")
        name = "" if is_one_benchmark else full_name
        others = {key: other for key, other in files[path].items() if key}
        named[path] = {name: times._replace(method=method), **others}
    return named


def _benchmark_names(paths: Sequence[str]) -> list[str]:
    """Return a name for each path. The runs of one benchmark get the same name."""
    all_parts = [_parts(path) for path in paths]
    are_samples = all(PurePath(path).name == _SAMPLE for path in paths)
    if are_samples and all("criterion" in parts[:-1] for parts in all_parts):
        # These are criterion's own folders, in which a number is a parameter and not a run.
        return [_criterion_name(parts) for parts in all_parts]
    labels = ["/".join(parts) for parts in _without_common_folders(all_parts)]
    # The run may be the last number, as in nodes3-run1, or the first, as in run1/nodes3.
    by_last_number = _strip_run_numbers(labels, place=-1)
    by_first_number = _strip_run_numbers(labels, place=0)
    return min(by_last_number, by_first_number, key=lambda names: len(set(names)))


def _parts(path: str) -> list[str]:
    """Return the parts of a path, without the ending that all criterion files share."""
    *folders, file = PurePath(path).parts or ("",)
    if file != _SAMPLE or not folders:
        return [*folders, file.removesuffix(".json").removesuffix(".txt")]
    if len(folders) > 1 and folders[-1] in ("new", "base"):
        folders.pop()
    return folders


def _without_common_folders(all_parts: list[list[str]]) -> list[list[str]]:
    while len({parts[0] for parts in all_parts}) == 1 and min(map(len, all_parts)) > 1:
        all_parts = [parts[1:] for parts in all_parts]
    return all_parts


def _criterion_name(parts: Sequence[str]) -> str:
    place = max(i for i, part in enumerate(parts[:-1]) if part == "criterion")
    return "/".join(parts[place + 1 :])


def _strip_run_numbers(labels: Sequence[str], place: int) -> list[str]:
    """Remove each label's number at index `place` if it is a run number, counted from 0 or 1."""
    stems = {}
    numbers = defaultdict(set)
    for label in labels:
        if matches := list(_NUMBER.finditer(label)):
            match = matches[place]
            stem = (label[: match.start()] + label[match.end() :]).strip("-_. /")
            stems[label] = stem
            numbers[stem].add(int(match[1]))
    # Numbers such as 1, 2, 3 count runs, whereas 3, 5, 7 exceed their count and are parameters.
    run_numbers = [found for found in numbers.values() if max(found) <= len(found)]
    last_run = max(map(max, run_numbers), default=0)
    # A benchmark that lacks one of the runs still has the numbers of the other benchmarks.
    run_stems = {label: stem for label, stem in stems.items() if max(numbers[stem]) <= last_run}
    return [run_stems.get(label, label) for label in labels]
