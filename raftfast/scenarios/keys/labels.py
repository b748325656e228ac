"""The names of keys in headings and on the axes of plots."""

from .short_keys import short_name

ELECTION_TIMEOUT = "timeouts.election_ms"
_LABELS = {
    ELECTION_TIMEOUT: "election timeout",
    f"{ELECTION_TIMEOUT}.low": "min election timeout",
    f"{ELECTION_TIMEOUT}.high": "max election timeout",
    f"{ELECTION_TIMEOUT}.width": "election timeout width",
    f"{ELECTION_TIMEOUT}.ratio": "election timeout ratio",
}
"""Short names, such as election_ms, would confuse these keys with the metric election_ms."""


def key_label(key: str) -> str:
    return _LABELS.get(key) or short_name(key)
