"""Combines the parts of a scenario by the rules with which an old sweep began."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from raftfast.scenarios.description import Description
from raftfast.scenarios.values.user_values import Given, Layer


@dataclass(frozen=True)
class EarlierDescription(Description):
    keys_win: bool = True  # Before 0.6.0, a strategy overrode the keys in lower layers.
    site_is_place: bool = True  # Before 0.8.0, site-loss ignored network.places.

    def _explicit(self) -> Iterator[Layer]:
        return super()._explicit() if self.keys_win else iter(self.keys)

    def _places(self, merged: Given) -> Sequence[str]:
        return super()._places(merged) if self.site_is_place else ()
