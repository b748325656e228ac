"""Distinguishes a sweep from the same sweep under the rules of `EarlierDescription`.

An identity gets these entries only if the rule matters, so that all other fingerprints stay.
"""

from __future__ import annotations

from raftfast.scenarios.faults.sites import PLACES, SITE_LOSS
from raftfast.sweeps.specs.parser import SpecParts

KEYS_WIN = "explicit keys override the strategy"
SITE_IS_PLACE = "site-loss takes down a place"


def has_site_loss_with_places(spec: SpecParts) -> bool:
    """Return whether some point faces site-loss, and some point gives its servers places."""
    faults = [spec.base.sources.under]
    keys = {key for layer in spec.base.all_layers() for key in layer.values}
    for axis in spec.axes:
        keys.update(axis.keys)
        if "under" in axis.keys:
            faults += axis.columns[axis.keys.index("under")]
    for _, values in spec.points:
        keys.update(values)
        faults.append(values.get("under"))
    return SITE_LOSS in faults and PLACES in keys
