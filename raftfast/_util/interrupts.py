"""Makes long calculations, here and in worker processes, end soon after Ctrl-C or SIGTERM."""

from __future__ import annotations

import os
import signal
import threading
import time
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Generic, TypeVar

if TYPE_CHECKING:
    import socket

T = TypeVar("T")

POLL_S = 0.1
_PARENT_POLL_S = 0.3
_GRACE_S = 1.0


class Background(threading.Thread, Generic[T]):
    """A thread that calls `work`. `error` is the exception that ended it, if any."""

    def __init__(self, work: Callable[[], T]) -> None:
        super().__init__(daemon=True)
        self._work = work
        self.error: BaseException | None = None

    def run(self) -> None:
        try:
            self._value = self._work()
        except BaseException as error:
            self.error = error

    def result(self) -> T:
        """Return what `work` returned, or raise what it raised. The thread must have ended."""
        if self.error is not None:
            raise self.error
        return self._value


def interruptible(work: Callable[[], T], stop: Callable[[], None] | None = None) -> T:
    """Return `work()`, or raise what it raises, but react to Ctrl-C within a tenth of a second.

    `work` runs in another thread: Python handles signals only between bytecodes, and sorting a
    hundred million numbers is a single one. On KeyboardInterrupt, `stop` is called to end `work`;
    without `stop`, its thread runs on in the background until it is done or the process exits.
    """
    thread = Background(work)
    try:
        thread.start()
        while thread.is_alive():
            thread.join(POLL_S)
    except BaseException:
        if stop is not None:
            stop()
        raise
    return thread.result()


def in_threads(
    works: Sequence[Callable[[], T]],
    stop: Callable[[], None],
    poll: Callable[[], None] = lambda: None,
) -> list[T]:
    """Return the result of each function, all of which run at once, in threads of their own.

    `poll` is called every POLL_S, and after each thread. After an exception in any thread or
    Ctrl-C, `stop` is called, which must make the other functions return soon.
    """
    threads = [Background(work) for work in works]
    try:
        for thread in threads:
            thread.start()
        for thread in threads:
            while thread.is_alive() and not any(other.error for other in threads):
                thread.join(POLL_S)
                poll()
    finally:
        stop()
        for thread in threads:
            if thread.ident is not None:
                thread.join()
    return [thread.result() for thread in threads]


def end_with_parent(stop: Callable[[], None]) -> None:
    """Make this worker process exit soon after SIGTERM or the death of its parent.

    On SIGTERM another thread calls `stop` and ends the process a second later, so that it can
    return partial results. Ctrl-C is ignored: the parent handles it and then sends SIGTERM.
    """
    import socket

    signal.signal(signal.SIGINT, signal.SIG_IGN)
    # Python runs signal handlers in the main thread, and only after the compiled engine returned,
    # which may take hours. The wakeup descriptor is written to immediately.
    receiver, sender = socket.socketpair()
    sender.setblocking(False)
    signal.set_wakeup_fd(sender.fileno(), warn_on_full_buffer=False)
    signal.signal(signal.SIGTERM, lambda number, frame: None)
    threading.Thread(target=_wait_for_end, args=(stop, receiver, sender), daemon=True).start()


def _wait_for_end(stop: Callable[[], None], receiver: socket.socket, sender: socket.socket) -> None:
    """Exit after a signal or when the parent is gone. Holding `sender` keeps the socket open."""
    import multiprocessing  # most commands need no other process

    parent = multiprocessing.parent_process()
    parent_pid = os.getppid()
    receiver.settimeout(_PARENT_POLL_S)
    # Neither check is enough alone: with a fork server, getppid() is the server, which outlives the
    # parent; and forked workers inherit the pipe that `is_alive` watches.
    while parent is not None and parent.is_alive() and os.getppid() == parent_pid:
        try:
            receiver.recv(1)
        except TimeoutError:
            continue
        stop()
        time.sleep(_GRACE_S)
        break
    os._exit(1)
