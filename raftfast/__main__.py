"""The entry point of the `raftfast` command and of `python -m raftfast`."""

import gc
import os
import signal
import sys
from types import FrameType
lazy import _thread
lazy import threading

_KEPT_BYTES = 30 << 20


def main() -> int:
    """Run the command line and return its exit code, even if Ctrl-C interrupts the imports.

    SIGTERM, which stops containers and CI jobs, is handled like Ctrl-C.
    """
    # Disable numpy's linear algebra threads. raftfast does not need them, and they spin at startup.
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    gc.set_threshold(200_000)  # Collect rarely, because imports create many objects but no garbage.
    # Allocate and free one large block, so that glibc retains freed memory up to that size.
    # Otherwise glibc returns every temporary array to the system, and each new array page-faults.
    bytes(_KEPT_BYTES)
    process = os.getpid()

    def interrupt(number: int, frame: FrameType | None) -> None:
        if os.getpid() != process:  # A forked worker that has not set its own handler yet.
            os._exit(128 + number)
        raise KeyboardInterrupt

    def unraisable(error: sys.UnraisableHookArgs) -> None:
        if not isinstance(error.exc_value, KeyboardInterrupt):
            sys.__unraisablehook__(error)
            return
        # Python ignores exceptions in finalisers, so raise the KeyboardInterrupt again shortly.
        threading.Timer(0.05, _thread.interrupt_main).start()

    sys.unraisablehook = unraisable
    try:
        signal.signal(signal.SIGTERM, interrupt)
        from .cli import main as run  # noqa: PLC0415 (Ctrl-C may interrupt this import.)
    except KeyboardInterrupt:
        sys.stderr.write("raftfast: interrupted\n")
        return 130
    code = run()
    # Freeze all objects, so that Python does not scan them for garbage several times at exit.
    gc.freeze()
    return code


if __name__ == "__main__":
    sys.exit(main())
