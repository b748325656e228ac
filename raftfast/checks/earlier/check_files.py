"""The tables in check files that earlier releases generated."""

_NO_SLOWDOWN = {"election_ms.mean": "<= +0%", "election_ms.p50": "<= +0%", "rate.censored": "<= +0"}
EARLIER_EXAMPLES = (_NO_SLOWDOWN, {**_NO_SLOWDOWN, "election_ms.p95": "<= +0%"})
"""The defaults for elections, as the example file listed them up to 0.8.0.

They are ignored, because they are unsuitable for benchmarks.
"""
