"""Prepares stdout and stderr, so that a closed or full stream loses no result."""

import io
import os
import sys
from contextlib import suppress
from typing import Any, TextIO


class _OptionalStream:
    """Ignores failures to write, because a long job must outlive the terminal that started it."""

    def __init__(self, stream: TextIO) -> None:
        self._stream = stream

    def write(self, text: str) -> int:
        with suppress(OSError):
            self._stream.write(text)
        return len(text)

    def flush(self) -> None:
        with suppress(OSError):
            self._stream.flush()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)


def configure_streams() -> None:
    """Make stdout report each failure and stderr none, and escape what they cannot encode."""
    for name in ("stdout", "stderr"):
        if getattr(sys, name) is None:  # The command was started without this stream.
            setattr(sys, name, open(os.devnull, "w", encoding="utf-8"))  # noqa: SIM115
    # With PYTHONUNBUFFERED, stdout has no buffer. If the disk is then full, the part of a write
    # that does not fit is lost without an error. A buffered stream writes the rest or raises one.
    if isinstance(getattr(sys.stdout, "buffer", None), io.RawIOBase):
        sys.stdout.flush()
        sys.stdout = open(  # noqa: SIM115 - stays open as long as the process
            sys.stdout.fileno(), "w", encoding=sys.stdout.encoding, closefd=False
        )
    for stream in (sys.stdout, sys.stderr):
        if hasattr(stream, "reconfigure"):
            stream.reconfigure(errors="backslashreplace")
    if not isinstance(sys.stderr, _OptionalStream):
        sys.stderr = _OptionalStream(sys.stderr)


def discard_stdout() -> None:
    """Send what is still buffered for stdout to /dev/null, so that closing it cannot fail."""
    with suppress(OSError, ValueError):
        null = os.open(os.devnull, os.O_WRONLY)
        os.dup2(null, sys.stdout.fileno())
        os.close(null)
