"""Chooses the baseline of a generated check, so that saving it replaces no other check's file."""

import os
from contextlib import suppress
from contextvars import Context
from itertools import chain, count
from pathlib import Path

from raftfast._util.printable import printable
from raftfast.checks.checklist import DEFAULT_BASELINE, DEFAULT_FILE
from raftfast.errors import InputError
from raftfast.scenarios.loading.layers import read_toml


def baseline_name(check_path: str) -> str:
    """Return the value of `against` for a check file, which may already exist."""
    check = Path(check_path)
    others = [path for path in check.parent.glob("*.toml") if path.name != check.name]
    claimed = {_named_baseline(path) for path in others}
    own = own_baseline(check_path)
    if own and own not in claimed:
        return own
    stem = check.stem if printable(check.stem) == check.stem else "check"
    numbered = (f"{stem}.baseline.{number}.json" for number in count(2))
    names = chain([DEFAULT_BASELINE, f"{stem}.baseline.json"], numbered)
    unclaimed = (name for name in names if name not in claimed)
    return next(name for name in unclaimed if not os.path.lexists(check.parent / name))


def own_baseline(check_path: str) -> str | None:
    """Return the baseline that an existing check file uses."""
    check = Path(check_path)
    own = _named_baseline(check)
    if own is None and check.name == DEFAULT_FILE and check.is_file():
        return DEFAULT_BASELINE  # The key is optional, and the manual pairs these two names.
    return own


def _named_baseline(path: Path) -> str | None:
    """Return the baseline that a file names, or None if it is not such a check file."""
    if not path.is_file():
        return None
    with suppress(InputError):
        # Use a new context, because `init` may have declared this very file as its output.
        against = Context().run(read_toml, path).get("against")
        if isinstance(against, str) and against:
            return os.path.normpath(against)
    return None
