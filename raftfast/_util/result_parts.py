"""Hands reports the parts of a result that are not members of the supported API.

Users may rely on every public member of a supported class. Such a class therefore keeps the other
values that its reports need in `_parts`.
"""

from typing import Protocol


class _HasParts[Parts](Protocol):
    @property
    def _parts(self) -> Parts: ...


def parts_of[Parts](result: _HasParts[Parts]) -> Parts:
    return result._parts
