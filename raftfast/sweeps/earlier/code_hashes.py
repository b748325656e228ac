"""Recognises a strategy in Python whose record has no `text`.

Releases up to 0.9.0 stored only a reference. 0.10.0 stored a `hash`, which cannot be computed for
an object any more.
"""

from __future__ import annotations

import warnings
from typing import TYPE_CHECKING

from raftfast.callbacks import is_template
from raftfast.errors import Notice
from raftfast.runs.repeatable import is_known_to_differ
from raftfast.scenarios.strategies.named_strategies import CODE_FILE
from raftfast.sweeps.storage.meta_table import StoredCode
from raftfast.sweeps.storage.store import Store

if TYPE_CHECKING:
    from raftfast.scenarios.strategies.strategy_code import Code


def may_be_stored_as(code: Code, reference: str, record: StoredCode) -> bool:
    """If the hashes cannot be compared, the stored trials decide later."""
    return _is_object_of_0_10(code, record) or reference in code.references


def warn_if_unverified(code: Code, record: StoredCode, path: str, *, is_reproduced: bool) -> None:
    if not _is_object_of_0_10(code, record):
        return
    problem = f"cannot tell whether {code.name} was edited since raftfast 0.10.0 began this sweep"
    outcome = "continuing, because it reproduces some of the trials"
    if not is_reproduced or is_known_to_differ(code):
        outcome = "continuing, although its trials cannot be repeated"
    warnings.warn(f"{path}: {problem}; {outcome}", Notice, stacklevel=6)


def _is_object_of_0_10(code: Code, record: StoredCode) -> bool:
    return bool(record["hash"]) and "text" not in record and code.origin is None


def references_in_old_shards(code: Code) -> list[str]:
    if is_template(code.implementation):  # Releases up to 0.9.0 did not copy an instance of Rules.
        return []
    return list(code.references)[1:]


def age(store: Store) -> tuple[bool, bool]:
    """Return a key that sorts the files of 0.9.0 first, and those of 0.10.0 second."""
    records = store.meta.code().values()
    return any("text" in record for record in records), bool(records)


def may_match(old: tuple[str, StoredCode], new: tuple[str, StoredCode], path: str) -> bool:
    """Compare two references by the best hash that both have. If there is none, warn and accept."""
    (old_reference, before), (reference, record) = old, new
    if before["hash"] and record["hash"]:
        return before["hash"] == record["hash"]
    if {old_reference, *before["earlier"][:1]} & {reference, *record["earlier"]}:
        return True
    name = reference.rpartition("@")[0]
    # The hash of 0.9.0 is decisive only against a file of 0.9.0, as it was in that release.
    has_common_hash = record["earlier"] and not before["hash"]
    if has_common_hash or "text" not in record or CODE_FILE.fullmatch(name):
        return False
    problem = f"cannot tell whether an earlier release ran the same {name}"
    warnings.warn(f"{path}: {problem}; merging the files by that name", Notice, stacklevel=5)
    return True
