"""Tells the changes that a program makes to a strategy's data from those that running it makes.

A spawned worker sees neither kind. It can fill a cache by itself, but it would compute wrong
results without the program's changes.
"""

from __future__ import annotations

import pickle
import zlib
from contextlib import suppress

from .._util.arguments import called_function, exit_actions
from .code_contents import Contents

State = tuple[object, ...]

_before_runs: dict[State, State] = {}
"""For each state that a call of raftfast has left behind, the state that the program had set."""


def current_state(strategy: object) -> State:
    """Return the hash and checksums of the data, for a comparison with a worker on this machine."""
    contents = Contents(strategy)
    state: list[object] = [contents.hash]
    for value in contents.data:
        with suppress(Exception):
            ordered = sorted(value) if isinstance(value, set | frozenset) else value
            state.append(zlib.crc32(pickle.dumps(ordered)))
    return tuple(state)


def watch(strategy: object) -> None:
    """Attribute all changes to the strategy itself, until raftfast returns to the program."""
    actions = exit_actions()
    if called_function() and id(strategy) not in actions:
        before = state_before_runs(strategy)
        actions[id(strategy)] = lambda: _before_runs.update({current_state(strategy): before})


def state_before_runs(strategy: object) -> State:
    if record_changes := exit_actions().get(id(strategy)):
        record_changes()
    state = current_state(strategy)
    return _before_runs.get(state, state)
