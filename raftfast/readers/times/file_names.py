"""Names a benchmark after its file, if the tool states no name, as in criterion's sample.json."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Sequence
from pathlib import PurePath

from msgspec.structs import replace

from .election_times import ElectionTimes

Files = dict[str, dict[str, ElectionTimes]]
"""The benchmarks in each file or folder of one side."""

_NUMBER = re.compile(r"[-_. ]?(\d{1,18})")
_SAMPLE = "sample.json"


def name_after_files(files: Files) -> Files:
    """Distinguish one side's unnamed benchmarks by their paths.

    If all are runs of one benchmark, its name stays empty, so that it matches any single benchmark.
    """
    nameless = {
        path: benchmarks[""]
        for path, benchmarks in files.items()
        if "" in benchmarks and benchmarks[""].method.tool
    }
    names = [times.method.full_name for times in nameless.values()]
    is_one_named_folder = len(names) == 1 and names[0]
    if len(set(names)) == 1 and not is_one_named_folder:
        names = _benchmark_names(list(nameless))

    named = dict(files)
    for (path, times), full_name in zip(nameless.items(), names, strict=True):
        method = replace(times.method, full_name=full_name, fallback_name="")
        name = full_name if len(set(names)) > 1 else ""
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
    while len({parts[0] for parts in all_parts}) == 1 and min(map(len, all_parts)) > 1:
        all_parts = [parts[1:] for parts in all_parts]
    labels = ["/".join(parts) for parts in all_parts]
    by_last_number = _strip_run_numbers(labels, -1)
    by_first_number = _strip_run_numbers(labels, 0)
    return min(by_last_number, by_first_number, key=lambda names: len(set(names)))


def _parts(path: str) -> list[str]:
    """Return the parts of a path, without the ending that all criterion files share."""
    *folders, file = PurePath(path).parts or ("",)
    if file != _SAMPLE or not folders:
        return [*folders, file.removesuffix(".json").removesuffix(".txt")]
    if len(folders) > 1 and folders[-1] in ("new", "base"):
        folders.pop()
    return folders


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
    # A benchmark that lacks one of the runs still has the numbers of the other benchmarks.
    last_run = max(
        (
            max(stem_numbers)
            for stem_numbers in numbers.values()
            if max(stem_numbers) <= len(stem_numbers)
        ),
        default=0,
    )
    run_stems = {label: stem for label, stem in stems.items() if max(numbers[stem]) <= last_run}
    return [run_stems.get(label, label) for label in labels]
