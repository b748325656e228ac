"""`raftfast.merge`: joins the results files of a sweep's shards."""

from collections.abc import Mapping, Sequence
from contextlib import ExitStack, closing
from functools import partial

from raftfast._util.arguments import naming_arguments
from raftfast._util.progress import DetailedProgress
from raftfast._util.type_aliases import FilePath, Progress
from raftfast.errors import InputError
from raftfast.version import RESULTS_VERSION
from .file_names import reject_export_name
from .results import SweepResult, finished_result
from .specs.spec import Spec
from .storage.code_records import NO_RECORD, common_records
from .storage.opening import continued_spec, locked, open_if_written, open_to_write
from .storage.outdated import common_results_version, start_again_if_outdated, warn_if_outdated
from .storage.shard_copy import copy_shard
from .storage.store import Store


@naming_arguments()
def merge(
    out: FilePath, parts: Sequence[FilePath], progress: Progress | None = None
) -> SweepResult:
    """Merge several results files from the same sweep into one file.

    If several files contain a point, the version with the most trials is kept. Unfinished points
    are not copied. The error of a failed point is copied only if no file has results for it.
    The merged sweep asks for the most trials that any of the files asks for, so a point with fewer
    trials counts as left.

    Args:
        out: The results file to add the points to. It is created if it is missing.
        parts: The results files to read, such as the shards of a sweep.
        progress: A function that is called with the number of points read and their total.

    Returns:
        The results. Close them when you are done, or use them in a `with` statement.

    Raises:
        InputError: The files cannot be read, belong to different sweeps, or come from releases
            whose results differ.
        RunError: Two files have different results for the same trials.

    Example:
        >>> for k in (1, 2):
        ...     sweep({"sweep": {"nodes": [3, 5]}}, f"part{k}.db", shard=(k, 2), trials=100).close()
        >>> with merge("whole.db", ["part1.db", "part2.db"]) as points:
        ...     points.status()["done"]
        2
    """
    if not parts:
        raise InputError("expects the files to merge, as a list", key="parts")
    reject_export_name(out)
    with locked(out), ExitStack() as opened:
        sources = [opened.enter_context(closing(Store.open(path))) for path in parts]
        results_version = common_results_version(sources)
        if results_version == RESULTS_VERSION:
            _set_aside_earlier_merge(sources[0], out)
        with open_if_written(out) as target:
            stores = sources if target is None else [target, *sources]
            common_results_version(stores)
            # A record identifies the code of a strategy, and is NO_RECORD if no file stores one.
            # Files may refer to that code by different names, which `renamed` maps to a common one.
            records, renamed = common_records(stores)
            _check_stalls(stores)
            target_spec = None if target is None else target.spec().with_references(renamed)
            spec = _merged_spec(sources, target_spec, renamed)
            if target is not None:
                # This fails if `out` holds another sweep. The error names the first source.
                spec = continued_spec(spec, target, sources[0].path)

        store = open_to_write(spec, out, results_version=results_version)
        with store.file.completed():  # This ends with a checkpoint of the write-ahead log.
            store.meta.set_code({name: code for name, code in records.items() if code != NO_RECORD})
            _copy_all(sources, store, progress)
    warn_if_outdated(store)
    return finished_result(store, progress=partial(_report_precise_estimates, progress))


def _set_aside_earlier_merge(shard: Store, out: FilePath) -> None:
    """Let shards that were resumed after a correction replace the outdated merge of their sweep."""
    with open_if_written(out) as target:
        if target is None or not target.meta.is_outdated():
            return
        continued_spec(shard.spec().with_data_of(target.spec()), target, shard.path)
    start_again_if_outdated(shard.spec(), out, options={})


def _merged_spec(
    sources: Sequence[Store], target_spec: Spec | None, renamed: Mapping[str, str]
) -> Spec:
    """Return the definition with the most trials, or raise InputError if the sources differ."""
    specs = [source.spec() for source in sources]
    if renamed:
        specs = [spec.with_references(renamed) for spec in specs]
    first = specs[0]
    first_path = sources[0].path
    for source, spec in zip(sources, specs, strict=True):
        changes = first.differences(spec, (f"in {first_path}", f"in {source.path}"))
        if changes:
            problem = f"belongs to a different sweep than {first_path} ({'; '.join(changes)})"
            raise InputError(problem, source=source.path)
    # A target that holds a different sweep is left out here, because `continued_spec` checks it.
    if target_spec is not None and not first.differences(target_spec):
        specs.append(target_spec)
    return max(specs, key=_requested_trials)


def _report_precise_estimates(progress: Progress | None, done: int, total: int) -> None:
    """Report the stage after the copying. A plain callback gets only the counts of points read."""
    if isinstance(progress, DetailedProgress):
        progress.begin("precise estimates")
        progress(done, total)


def _check_stalls(stores: Sequence[Store]) -> None:
    """Raise InputError if a file's --stalls differ from those that an earlier file has measured.

    A file may store these options without having any results for them (`stall_metrics`) yet.
    """
    first_measured = None
    for store in stores:
        faults = store.meta.faults()
        if faults is None:
            continue
        if first_measured is None:
            if store.meta.stall_metrics():
                first_measured = store
        elif first_measured.meta.has_results_for_other(faults):
            problem = f"has different stalls or crashes than {first_measured.path}"
            raise InputError(f"{problem}; repeat it with the same options", source=store.path)


def _requested_trials(spec: Spec) -> tuple[int, int]:
    adaptive_max = spec.adaptive.max_trials if spec.adaptive else 0
    return spec.trials, adaptive_max


def _copy_all(sources: Sequence[Store], store: Store, progress: Progress | None) -> None:
    total = sum(source.count_finished() for source in sources)
    done = 0

    def advance(points: int) -> None:
        nonlocal done
        done += points
        if progress is not None:
            progress(done, total)

    advance(0)
    for source in sources:
        copy_shard(source, store, advance)
