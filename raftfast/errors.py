"""The errors that raftfast raises on purpose, each with its exit code."""

from __future__ import annotations

_KEY_MAX = 200


class RaftfastError(Exception):
    """Base of all errors that raftfast raises on purpose; the command returns `exit_code`."""

    exit_code = 1


class Notice(UserWarning):
    """Something that a user should know of a command that goes on; a line on stderr."""


class InputError(RaftfastError):
    """The user gave an invalid scenario, option or file. Exit code 2.

    The message is one line, "source: key: problem"; source and key may be missing.
    """

    exit_code = 2

    def __init__(self, problem: str, *, key: str | None = None, source: str | None = None) -> None:
        self.problem = problem
        self.key = key
        self.source = source
        # A key may come from a file, with any length.
        short = key if key is None or len(key) <= _KEY_MAX else f"{key[:_KEY_MAX]}..."
        parts = (source, short, problem)
        super().__init__(" ".join(": ".join(part for part in parts if part).split()))


class UnknownKeyError(InputError):
    """A key is neither a key of a scenario nor close to one, and no known setting of a system."""


class BaselineError(RaftfastError):
    """There is no baseline, or it cannot be compared with the results. Exit code 4."""

    exit_code = 4


class RunError(RaftfastError):
    """A run failed, for example because a capacity overflowed. Exit code 1."""


class Interrupted(KeyboardInterrupt):
    """Ctrl-C ended a call that has a partial result: see `RunInterrupted` and
    `ComparisonInterrupted`."""
