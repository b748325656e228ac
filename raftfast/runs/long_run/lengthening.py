"""Says how much longer a timeout must be if it has caused too many needless elections.

`rank` and `tune` lengthen a timeout by this rule until the judge finds a rate within the limit.
"""

SLOPE = 3.0
"""Until two rates are known, the rate is assumed to fall with this power of the timeout."""
_GROWTH_MIN = 1.02  # Smaller steps would mostly measure noise.
_GROWTH_MAX = 2.0


def lengthened(value: float, per_month: float, limit: float) -> float:
    """Return the next value to try after one whose rate was above the limit."""
    if per_month >= limit * _GROWTH_MAX**SLOPE:
        return value * _GROWTH_MAX
    growth: float = (per_month / limit) ** (1 / SLOPE)
    return value * max(growth, _GROWTH_MIN)
