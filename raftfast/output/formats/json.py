"""Strict JSON in ASCII."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

from ...readers.reading import readings

if TYPE_CHECKING:
    from ..reports.document import Report


def text(report: Report) -> str:
    """The document of a report, with the files that were read under "read".

    Raises ValueError for a nan or infinity.
    """
    document = report.json()
    if isinstance(document, dict) and (read := readings()):
        document = {**document, "read": [reading.json() for reading in read]}
    # A workflow of GitHub takes "##[" anywhere in a line for a command.
    return json.dumps(document, indent=2, allow_nan=False).replace("##[", "#\\u0023[") + "\n"
