"""Compares a run that skips events with one that simulates all of them."""

import pytest

from raftfast import run


def outcome(scenario, trials, **options):
    """The events and every column, as digests leave out the later ones."""
    result = run(scenario, trials, jobs=1, **options)
    return {"events": result.events, **{k: v.tobytes() for k, v in result.samples.items()}}


def assert_shortcuts_change_nothing(scenario, trials):
    short = outcome(scenario, trials)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("RAFTFAST_EVERY_EVENT", "1")
        wrong = [name for name, x in outcome(scenario, trials).items() if x != short[name]]
    assert not wrong, f"the shortcuts in core/shortcuts miss {wrong} in {scenario}"
