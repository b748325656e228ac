"""The quantity on the axis of a plot. Reports can import it without matplotlib."""

from typing import NamedTuple


class Quantity(NamedTuple):
    """What measured values are, such as "time" or "memory", if they are not election times."""

    name: str
    unit: str
    unit_ms: float
