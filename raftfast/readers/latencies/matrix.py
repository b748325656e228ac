"""The latencies between places, as latencies/latency_tables.py reads them from a file."""

import re
import unicodedata
from collections.abc import Sequence
from typing import NamedTuple


class Latencies(NamedTuple):
    """A matrix of one-way latencies in ms. Entry [i][j] is the latency from place i to place j."""

    matrix: tuple[tuple[float, ...], ...]
    names: tuple[str, ...]
    """The names of the places in the rows and columns, or an empty tuple if the table has no
    names."""
    within_ms: tuple[float, ...]
    """For each place, the latency in ms between two servers located there. It comes from the
    diagonal of the table, and is 0.5 ms if that cell is empty or 0."""

    def between(self, places: Sequence[str]) -> tuple[tuple[float, ...], ...]:
        """Return the latency matrix for servers at the given places.

        Raises ValueError if a place is not in the table.
        """
        names = [normalise_name(name) for name in self.names]
        at = []
        for place in places:
            if normalise_name(place) not in names:
                raise ValueError(place)
            at.append(names.index(normalise_name(place)))

        def latency_ms(sender: int, receiver: int) -> float:
            if sender == receiver:
                return 0.0
            if at[sender] == at[receiver]:
                return self.within_ms[at[sender]]
            return self.matrix[at[sender]][at[receiver]]

        servers = range(len(at))
        return tuple(tuple(latency_ms(i, j) for j in servers) for i in servers)


def normalise_name(name: str) -> str:
    """Normalise a name for comparison. For example, R writes "us-east-1" as "us.east.1"."""
    return re.sub(r"[\s._-]+", " ", unicodedata.normalize("NFC", name).casefold()).strip()
