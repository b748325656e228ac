"""Stops long computations promptly on Ctrl-C or SIGTERM, in this process and in its workers."""

import os
import signal
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
lazy import multiprocessing
lazy import socket

POLL_S = 0.1
_PARENT_POLL_S = 0.3
_GRACE_S = 1.0


class Background[T](threading.Thread):
    """A thread that calls `work` and stores any exception in `error`."""

    def __init__(self, work: Callable[[], T]) -> None:
        super().__init__(daemon=True)
        self._work = work
        self.error: BaseException | None = None
        self.has_ended = False
        # An Event would not do. Ctrl-C in `Event.wait` can leave its lock held, and this thread
        # would then wait forever to set it. Releasing a plain lock never waits.
        self._running = threading.Lock()
        self._running.acquire()

    def run(self) -> None:
        try:
            self._value = self._work()
        except BaseException as error:
            self.error = error
        self.has_ended = True
        self._running.release()

    def wait(self, timeout_s: float) -> bool:
        if not self.has_ended:
            self._running.acquire(timeout=timeout_s)
        return self.has_ended

    def result(self) -> T:
        """Return the result of `work`, or raise its exception. The thread must have ended."""
        if self.error is not None:
            raise self.error
        return self._value


def run_interruptibly[T](work: Callable[[], T], stop: Callable[[], None] | None = None) -> T:
    """Call `work` and return its result, but react to Ctrl-C within a tenth of a second.

    `work` runs in another thread, because Python handles signals only between bytecode
    instructions, and a single instruction can sort a hundred million numbers. Exceptions from
    `work` propagate to the caller. On KeyboardInterrupt, `stop` is called to end `work`. Without
    `stop`, the thread continues in the background until it finishes or the process exits.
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


def run_in_threads[T](
    tasks: Sequence[Callable[[], T]],
    stop: Callable[[], None],
    poll: Callable[[], None] = lambda: None,
) -> list[T]:
    """Run all functions at once, each in its own thread, and return their results.

    `poll` is called every POLL_S seconds, and once more when all threads have ended.
    `stop` is always called at the end, including after Ctrl-C or an exception in any thread. It
    must cause any functions that are still running to return promptly.
    """
    threads = [Background(task) for task in tasks]
    try:
        for thread in threads:
            thread.start()
        for thread in threads:
            while not thread.has_ended and not any(other.error for other in threads):
                thread.wait(POLL_S)
                poll()
        poll()  # The last thread may have ended just after the previous call.
    finally:
        stop()
        for thread in threads:
            if thread.ident is not None:
                thread.join()
    return [thread.result() for thread in threads]


@contextmanager
def record_interrupts(*, defer: bool = False) -> Iterator[list[KeyboardInterrupt]]:
    """Yield a list of the interrupts in this block, so that a loop can detect swallowed ones.

    A KeyboardInterrupt can arise anywhere, including in library code that ignores all exceptions.
    With `defer`, the block runs to its end before the first interrupt is raised.
    """
    interrupts: list[KeyboardInterrupt] = []

    def record(handler: Callable[..., object], *arguments: object) -> None:
        try:
            handler(*arguments)
        except KeyboardInterrupt as interrupt:
            interrupts.append(interrupt)
            if not defer:
                raise

    is_main = threading.current_thread() is threading.main_thread()
    with ExitStack() as stack:
        for number in (signal.SIGINT, signal.SIGTERM) if is_main else ():
            if callable(handler := signal.getsignal(number)):
                stack.callback(signal.signal, number, handler)
                signal.signal(number, partial(record, handler))
        yield interrupts
    if defer and interrupts:
        raise interrupts[0]


def exit_with_parent(stop: Callable[[], None]) -> None:
    """Make this worker process exit soon after SIGTERM or after its parent dies.

    On SIGTERM, a background thread calls `stop` and ends the process one second later, which gives
    the worker time to return partial results. The worker ignores Ctrl-C, because the parent handles
    Ctrl-C and then stops its workers.
    """
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    # Use a wakeup descriptor, which receives a signal immediately. A Python signal handler runs in
    # the main thread only after the compiled simulator returns, which may take hours.
    receiver, sender = socket.socketpair()
    sender.setblocking(False)
    signal.set_wakeup_fd(sender.fileno(), warn_on_full_buffer=False)
    signal.signal(signal.SIGTERM, lambda number, frame: None)
    threading.Thread(target=_watch_parent, args=(stop, receiver, sender), daemon=True).start()


def _watch_parent(stop: Callable[[], None], receiver: socket.socket, sender: socket.socket) -> None:
    """Exit the process when SIGTERM arrives or the parent process has died.

    `sender` is passed only to keep a reference to it, so that the socket stays open.
    """
    parent = multiprocessing.parent_process()
    parent_pid = os.getppid()
    receiver.settimeout(_PARENT_POLL_S)
    # Both checks are needed. With a fork server, getppid() returns that server, which outlives the
    # parent. With plain fork, other workers inherit the pipe that `is_alive` watches.
    while parent is not None and parent.is_alive() and os.getppid() == parent_pid:
        try:
            (number,) = receiver.recv(1)
        except TimeoutError:
            continue
        # The descriptor also gets the signals of handlers that the user's program has installed.
        if number == signal.SIGTERM:
            stop()
            time.sleep(_GRACE_S)
            break
    os._exit(1)
