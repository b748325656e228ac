"""The json format: strict JSON that uses only ASCII."""

import json

from raftfast.readers.reading import readings
lazy from raftfast.output.reports.document import Report


def text(report: Report) -> str:
    """Return a report as JSON. The field "read" lists the files that were read.

    Raises ValueError if the report contains nan or infinity.
    """
    document = report.json()
    if isinstance(document, dict) and (read := readings()):
        document = {**document, "read": [reading.json() for reading in read]}
    # GitHub Actions treats "##[" anywhere in a line as the start of a workflow command.
    return json.dumps(document, indent=2, allow_nan=False).replace("##[", "#\\u0023[") + "\n"
