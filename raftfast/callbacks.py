"""Custom timeout strategies: Python classes, or compiled functions that run at full speed."""

from __future__ import annotations

import ctypes
from collections.abc import Callable
from typing import Any, NamedTuple, Protocol, runtime_checkable

from .errors import InputError
from .limits import NS_PER_MS

SIGNATURE = "int64_t (int64_t, int64_t, int64_t, int64_t, int64_t, int64_t, double)"
"""The C signature of a compiled strategy.

The arguments are those of `Draw` in the same order, with times in whole nanoseconds; it returns the
timeout in nanoseconds. It is called without the GIL and from several threads at once, so its result
must depend on its arguments alone.
"""

_TYPE = ctypes.CFUNCTYPE(
    ctypes.c_int64, *[ctypes.c_int64] * 6, ctypes.c_double
)  # numba: types.int64(*[types.int64] * 6, types.float64)
# The base class of every ctypes function. It has no public name.
_FUNCTION: Any = _TYPE.__mro__[1]


class Draw(NamedTuple):
    """The arguments of a strategy, which is called once for every timeout.

    server: the server that waits.
    campaigning: whether it waits as a candidate or pre-candidate.
    lost: how many campaigns it has started in a row before this one.
    now_ms: the current simulated time.
    low_ms, high_ms: the timeout range that the scenario gives this server.
    u: a random number in [0, 1). Under one seed it is the same for every strategy, so comparisons
        use common random numbers.
    """

    server: int
    campaigning: bool
    lost: int
    now_ms: float
    low_ms: float
    high_ms: float
    u: float


@runtime_checkable
class Strategy(Protocol):
    """A strategy written in Python. It runs on the interpreted backend only."""

    def timeout_ms(self, draw: Draw) -> float:
        """Return the timeout in ms, above 0 and at most 1e9. Must depend on `draw` alone."""


Callback = Callable[[int, int, int, int, int, int, float], int]


def is_python(strategy: object) -> bool:
    """Whether a strategy is written in Python and so needs the interpreted backend."""
    return isinstance(strategy, Strategy)


def in_python(strategy: object) -> Callback:
    """Wrap a strategy for the interpreted backend. Raises InputError as `address` does."""
    if isinstance(strategy, Strategy):
        callback = strategy

        def draw(
            server: int, campaigning: int, lost: int, now: int, low: int, high: int, u: float
        ) -> int:
            times = (now / NS_PER_MS, low / NS_PER_MS, high / NS_PER_MS)
            wait_ms = callback.timeout_ms(Draw(server, bool(campaigning), lost, *times, u))
            try:
                return round(wait_ms * NS_PER_MS)
            except (TypeError, ValueError, OverflowError):  # None, nan or infinite.
                raise refusal(name_of(callback), wait_ms) from None

        return draw
    function = _TYPE(address(strategy))
    return lambda *arguments: int(function(*arguments))


def name_of(strategy: object) -> str:
    """The name of a strategy in error messages."""
    if isinstance(strategy, int):
        return f"the function at {strategy:#x}"
    return str(getattr(strategy, "__name__", type(strategy).__name__))


def refusal(name: str, wait_ms: object) -> InputError:
    """The error for a strategy that returned an invalid timeout."""
    problem = f"{name} returned a timeout of {wait_ms} ms; must be above 0 and at most 1e9 ms"
    return InputError(problem, key="strategy")


def address(strategy: object) -> int:
    """The address of a compiled strategy.

    Accepts a numba cfunc, a ctypes function, the capsule of a Cython function (`__pyx_capi__`), a
    `scipy.LowLevelCallable`, or the address itself. Raises InputError for anything else, and for a
    capsule with another signature.
    """
    # A scipy.LowLevelCallable wraps a ctypes function or a capsule.
    strategy = getattr(strategy, "function", strategy)
    pointer: object
    if isinstance(strategy, _FUNCTION):
        pointer = ctypes.cast(strategy, ctypes.c_void_p).value
    elif type(strategy).__name__ == "PyCapsule":
        pointer = _capsule_pointer(strategy)
    else:
        pointer = getattr(strategy, "address", strategy)
    if isinstance(pointer, bool) or not isinstance(pointer, int) or pointer <= 0:
        problem = f"{strategy!r}: must have a method timeout_ms(draw) or be a compiled function"
        raise InputError(f"{problem} {SIGNATURE}", key="strategy")
    return pointer


def _capsule_pointer(capsule: Any) -> int | None:
    get_name = ctypes.pythonapi.PyCapsule_GetName
    get_name.restype, get_name.argtypes = ctypes.c_char_p, [ctypes.py_object]
    name: bytes | None = get_name(capsule)
    if name and name.decode().replace(" noexcept", "").replace(" nogil", "") != SIGNATURE:
        problem = f"capsule of {name.decode()}: the signature must be {SIGNATURE}"
        raise InputError(problem, key="strategy")
    get_pointer = ctypes.pythonapi.PyCapsule_GetPointer
    get_pointer.restype = ctypes.c_void_p
    get_pointer.argtypes = [ctypes.py_object, ctypes.c_char_p]
    pointer: int | None = get_pointer(capsule, name)
    return pointer
