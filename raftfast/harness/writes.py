"""Runs a system's `write` command repeatedly, until one attempt succeeds.

An attempt does not wait for earlier attempts. The first success or `limit_s` ends all attempts, and
a replaced leader stays away until then.
"""

import itertools
import random
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import NamedTuple

from raftfast._util.interrupts import Background
from .entries import EntryKind, HistoryEntry
from .processes import RunningCommand

ATTEMPTS_MAX = 16
"""The number of attempts that can run against one server at the same time."""


class _Attempt(NamedTuple):
    command: RunningCommand
    thread: Background[None]


class WriteAttempts:
    """Starts the command of each running server every `interval_s`, from now until `close`.

    Attributes:
        successes: An entry for each attempt that succeeded.
        has_lagged: Whether an attempt started more than an interval too late.
        outputs: The latest output of each server's failed attempts.
    """

    def __init__(
        self,
        commands: Mapping[int, Callable[[], RunningCommand]],
        is_running: Callable[[int], bool],
        interval_s: float,
    ) -> None:
        self.successes: list[HistoryEntry] = []
        self.has_lagged = False
        self.outputs: dict[int, str] = {}
        self._commands = commands
        self._is_running = is_running
        self._attempts: dict[int, list[_Attempt]] = {number: [] for number in commands}
        self._is_over = threading.Event()
        self._starter = Background(partial(self._start_in_turn, interval_s))
        self._starter.start()

    def has_succeeded(self) -> bool:
        """Return whether a write has succeeded. If an attempt could not start, raise its error."""
        if error := self._starter.error:
            raise error
        return bool(self.successes)

    def close(self) -> None:
        """End all attempts."""
        self._is_over.set()
        self._starter.join()

    def _start_in_turn(self, interval_s: float) -> None:
        step_s = interval_s / len(self._commands)
        # A fixed order or phase would round all times in the same direction.
        turns = itertools.cycle(random.sample(list(self._commands), len(self._commands)))
        due_s = time.monotonic() + random.uniform(0, step_s)
        try:
            while not self._is_over.wait(due_s - time.monotonic()):
                if self._is_running(number := next(turns)):
                    self._start(number)
                due_s += step_s
                if time.monotonic() > due_s + interval_s:  # Catching up would add to the load.
                    self.has_lagged = True
                    due_s = time.monotonic()
        finally:
            _end(list(itertools.chain(*self._attempts.values())))

    def _start(self, number: int) -> None:
        attempts = self._attempts[number]
        attempts[:] = (attempt for attempt in attempts if attempt.thread.is_alive())
        if len(attempts) == ATTEMPTS_MAX:
            now_s = time.monotonic()
            ages_s = [now_s - attempt.command.began_s for attempt in attempts]
            _end([attempts.pop(most_redundant(ages_s))])
        command = self._commands[number]()
        thread = Background(partial(self._follow, number, command))
        thread.start()
        attempts.append(_Attempt(command, thread))

    def _follow(self, number: int, command: RunningCommand) -> None:
        succeeded, output = command.result()
        if succeeded:
            self.successes.append(HistoryEntry(command.ended_s, EntryKind.WRITES, number))
            self._is_over.set()
        elif output.strip():
            self.outputs[number] = output


def most_redundant(ages_s: Sequence[float]) -> int:
    """Return the index of the attempt whose neighbours are closest in age. The oldest is first.

    Always ending the oldest attempt would never let a slow write finish.
    """
    return max(range(1, len(ages_s) - 1), key=lambda i: ages_s[i + 1] / ages_s[i - 1])


def _end(attempts: Sequence[_Attempt]) -> None:
    for attempt in attempts:
        attempt.command.kill()
    for attempt in attempts:
        attempt.thread.join()
