"""Two implementations can agree on a wrong result, so the tests also check Raft's safety."""

from raftfast.runs.worker import Worker
from raftfast.statistics.columns import COLUMNS

_VIOLATIONS = COLUMNS.index("violations")
_run = Worker.run


def is_unsafe_on_purpose(config):
    return config.loses_state or 2 * config.voting.quorum <= sum(config.voting.voters)


def run_safely(worker, seed, first, count):
    """Do the work of `Worker.run`, and assert that no trial violates safety."""
    values, events = _run(worker, seed, first, count)
    if values[_VIOLATIONS].any():
        trial = first + values[_VIOLATIONS].argmax()
        assert is_unsafe_on_purpose(worker.config), f"trial {trial} of seed {seed} is unsafe"
    return values, events
