"""The command `raftfast`, and `python -m raftfast`."""

import gc
import os
import signal
import sys
from types import FrameType

_KEPT_BYTES = 30 << 20


def main() -> int:
    """Run the command line and return its exit code, also if Ctrl-C interrupts its import.

    SIGTERM, which stops containers and CI jobs, has the effect of Ctrl-C.
    """
    # raftfast needs no threads for linear algebra, and numpy's threads wait busily at first.
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    gc.set_threshold(100_000)  # Imports create many objects, but no garbage.
    # Once glibc has freed a large block, it keeps freed memory up to that size. Otherwise it
    # returns every temporary array to the system, and the next array causes page faults again.
    bytes(_KEPT_BYTES)
    process = os.getpid()

    def interrupt(number: int, frame: FrameType | None) -> None:
        if os.getpid() != process:  # A forked worker that has not set its own handler yet.
            os._exit(128 + number)
        raise KeyboardInterrupt

    def unraisable(error: "sys.UnraisableHookArgs") -> None:
        if not isinstance(error.exc_value, KeyboardInterrupt):
            sys.__unraisablehook__(error)
            return
        # Python drops an exception that is raised in a finaliser, so raise it again a bit later.
        import _thread
        import threading

        threading.Timer(0.05, _thread.interrupt_main).start()

    sys.unraisablehook = unraisable
    try:
        signal.signal(signal.SIGTERM, interrupt)
        from .cli import main as run
    except KeyboardInterrupt:
        sys.stderr.write("raftfast: interrupted\n")
        return 130
    code = run()
    # Otherwise, Python looks through all objects for garbage, several times, before it exits.
    gc.freeze()
    return code


if __name__ == "__main__":
    sys.exit(main())
