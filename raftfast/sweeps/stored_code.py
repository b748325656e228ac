"""Makes sure that a sweep resumes only with the code with which it began."""

from __future__ import annotations

import os
from contextlib import closing
from dataclasses import replace

from .._util.aliases import FilePath
from ..callbacks import is_template
from ..errors import InputError
from .reproducer import Reproducer
from .specs.spec import Spec
from .storage.meta_table import StoredCode
from .storage.store import Store

_REMEDY = "start a new sweep with another results file"


def with_stored_code(spec: Spec, path: FilePath | None) -> Spec:
    """Give strategies the hashes that an earlier release stored in `path`, if the trials agree.

    Those hashes did not cover all code, so only a replay can show that nothing has changed.
    """
    has_earlier_hashes = any(len(code.references) > 1 for code in spec.parts.codes.values())
    if not has_earlier_hashes or not path:
        return spec
    if not os.path.isfile(path) or not os.path.getsize(path):
        return spec
    with closing(Store.open(path)) as store:
        stored = store.spec()
        used = stored.strategies()
        renamed = {}
        codes = {}
        for code in spec.parts.codes.values():
            reference = next((name for name in code.references if name in used), code.reference)
            if reference != code.reference:
                renamed[code.reference] = reference
            codes[reference] = replace(code, version=code.references[reference])
        if not renamed:
            return spec
        if not Reproducer(stored.with_code(codes), store).agrees():
            problem = "the strategy no longer reproduces the stored trials, so the strategy or a "
            problem += f"module that it imports has changed; {_REMEDY}"
            raise InputError(problem, source=store.path)
    return spec.with_references(renamed).with_code(codes)


def code_records(spec: Spec) -> dict[str, StoredCode]:
    """Return what a results file stores about each strategy in Python, by its reference."""
    records = {}
    for reference, code in spec.parts.codes.items():
        if code.is_python:
            # Earlier releases shared such an instance, so their trials are not the same.
            earlier = [] if is_template(code.implementation) else list(code.references)[1:]
            records[reference] = StoredCode(hash=code.current_hash(), earlier=earlier)
    return records
