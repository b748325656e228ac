"""The sentences on what `sweep --refine` gained, and what that cost."""

from __future__ import annotations

import math
from typing import cast

from ..._util.wording import joined, plural
from ...runs.long_run.stability import NEEDLESS_MAX
from ...runs.long_run.stall_tolerance import SHORTEST_MS
from ...scenarios.short_keys import short_name
from ...sweeps.analysis.recommendation import SweepRecommendation
from ...sweeps.analysis.refinement import Refinement
from ...sweeps.results import SweepResult
from .configuration_names import format_value, quantity
from .point_cells import text
from .recommendation_text import stall_length


def refinement_sentences(fine: SweepRecommendation) -> list[str]:
    refinement = cast(SweepResult, fine.result)._refinement
    if refinement is None or not fine.is_default:
        return []
    if isinstance(refinement, str):
        return [f"The sweep was not refined, because {refinement}."]
    if fine.winner is None:
        return []
    return [_changes(refinement.coarse, fine)]


def _changes(coarse: SweepRecommendation, fine: SweepRecommendation) -> str:
    if coarse.setting == fine.setting:
        return "Refining found no better configuration."
    before = _facts(coarse)
    after = _facts(fine)
    changes = [
        f"{name} from {before[name]} to {after[name]}"
        for name in before
        if before[name] != after.get(name, before[name])
    ]
    return f"Refining changed {joined(changes)}."


def _facts(recommendation: SweepRecommendation) -> dict[str, str]:
    """Return the winner's values, its worst time and its tolerated stall, by their names."""
    row = int(recommendation.decision.order[0])
    setting = recommendation.setting_at(row)
    facts = {short_name(key): text(value, key=key) for key, value in setting.items()}
    worst = recommendation.estimates.value[row, recommendation.worst_condition(row)]
    facts[f"the {quantity(recommendation.by)}"] = format_value(worst, recommendation.by)
    tolerance = recommendation.tolerance
    if tolerance and SHORTEST_MS <= tolerance.stall_ms < math.inf:
        facts["the tolerated stall"] = stall_length(tolerance.stall_ms)
    return facts


def near_limit(fine: SweepRecommendation) -> list[str]:
    """Warn if refining has left the winner little reserve, and name a safer value."""
    refinement = cast(SweepResult, fine.result)._refinement
    if not isinstance(refinement, Refinement) or not fine.is_default:
        return []
    rate = fine.needless_per_month
    if rate is None or rate <= NEEDLESS_MAX / 2:
        return []
    digits = 2 if round(rate, 2) < NEEDLESS_MAX else 3
    count = f"{rate:.{digits}g}"
    elections = plural("needless election", float(count))
    sentences = [
        f"The estimate of {count} {elections} a month is near the limit of {NEEDLESS_MAX:g}."
    ]
    safer = refinement.safer_value(fine)
    if safer is not None:
        key = refinement.key
        sentences.append(f"The next safer {short_name(key)} is {text(safer, key=key)}.")
    return sentences
