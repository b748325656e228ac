"""Scenarios with formulas and timeouts.scale, on which `rank` rests. As in scenarios.py."""

from __future__ import annotations

from .scenarios import CONTESTED, CRASH, DISTINCT, PRE_VOTE, SLOW, Tables, lasting

ROTATING = {
    "formula": "low_ms + (high_ms - low_ms) * ((server + term) % nodes + share * u) / nodes",
    "parameters": {"share": 0.5},
}
STALL = {
    "kind": "steady",
    "event": [{"do": "pause", "at_ms": 60, "who": "leader", "for_ms": {"uniform": [30, 200]}}],
}
ISOLATION = {**STALL, "event": [{"do": "isolate", "at_ms": 60, "who": "leader", "for_ms": 400}]}


def _with(trials: int, timeouts: Tables, **tables: Tables) -> tuple[int, Tables]:
    return trials, {"timeouts": {**CONTESTED, **timeouts}, "network": SLOW, **tables}


STRATEGIES: dict[str, tuple[int, Tables]] = {
    "scale, a range for candidates, backoff": _with(
        500, {"scale": 0.6, "candidate_ms": [30, 60], "backoff": "lost-elections"},
    ),
    "scale, pre-vote": _with(500, {"scale": 1.7}, scenario=CRASH, protocol=PRE_VOTE),
    "scale, lease and check-quorum": _with(
        200, {"scale": 1.5}, scenario=ISOLATION, stop=lasting(450),
        protocol={"sticky": 90, "check_quorum": True, "check_quorum_ms": 100},
    ),
    "rotating slots, distinct logs": _with(500, ROTATING, scenario=CRASH, cluster=DISTINCT),
    "rotating slots, scale, a stall": _with(
        300, {**ROTATING, "scale": 1.3}, scenario=STALL, stop=lasting(400),
    ),
    "rotating slots, scale, ticks": _with(
        500, {**ROTATING, "scale": 1.5, "timer": "keep", "tick_ms": 5}, scenario=CRASH,
    ),
    "formula, scale, lost campaigns": _with(
        500, {"formula": "uniform_ms / (3 if campaigning else 1) + 15 * lost", "scale": 0.7},
    ),
    "formula, scale, the time and a list": _with(
        500, {"formula": "wait + 2 * priority + now_ms * u / 2 + 20 * sqrt(u)", "scale": 0.5,
              "parameters": {"wait": [60, 70, 65, 90, 70]}},
    ),
}  # fmt: skip
