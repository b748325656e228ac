"""The messages of leader election, and checks of the values that callers pass in."""

from __future__ import annotations

import operator
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from ..._util.units import MS_MAX
from ...core import constants
from ...core.primitives.functions import kind_of, make_packet, payload_of, sender_of

COUNT_MAX = constants.TRANSFER_FLAG - 1
"""The largest term and log length: the engine packs them together with ids into 64 bits."""


@dataclass(frozen=True, slots=True)
class Message:
    """The fields of every message: two server ids, and a term, by default the sender's."""

    sender: int
    to: int
    term: int


@dataclass(frozen=True, slots=True)
class VoteRequest(Message):
    """A candidate of `term` requests a vote; `log` is the length of its log."""

    log: int


@dataclass(frozen=True, slots=True)
class VoteResponse(Message):
    """`granted` says whether the sender votes for `to` in `term`."""

    granted: bool


@dataclass(frozen=True, slots=True)
class AppendRequest(Message):
    """A heartbeat of the sender, the leader of `term`."""


@dataclass(frozen=True, slots=True)
class AppendResponse(Message):
    """`success` says whether the sender follows `to` in `term`."""

    success: bool


@dataclass(frozen=True, slots=True)
class PreVoteRequest(Message):
    """The sender asks whether it would get a vote in `term`, before it begins that term."""

    log: int


@dataclass(frozen=True, slots=True)
class PreVoteResponse(Message):
    """`granted` is the term in which the sender would vote for `to`, or 0 if it would not."""

    granted: int


def from_packet(packet: int, to: int, term: int) -> Message:
    """Return the message for a packet from the engine's outbox.

    Raises NotImplementedError for a kind that servers outside a simulation do not send.
    """
    kind, payload = kind_of(packet), payload_of(packet)
    if kind not in _KINDS:
        raise NotImplementedError(f"packet of kind {kind}: has no message in raftfast.runs.live")
    message = _KINDS[kind]
    _, name, judge = FORMATS[message]
    last = {name: bool(payload) if judge is flag else payload} if name else {}
    return message(sender_of(packet), to, term, **last)


def to_packet(message: Message, kind: type[Message]) -> int:
    """Return a message that `check` has accepted as a packet for the engine."""
    number, name, _ = FORMATS[kind]
    return make_packet(number, message.sender, message.to, int(getattr(message, name, 0)))


def check(message: Message, kind: type[Message], server: int, nodes: int) -> None:
    """Check a message that `server`, one of `nodes`, received as a message of this kind.

    Raises TypeError for another kind, and ValueError with the name of the field for a message to
    another server, from `server` itself or an unknown one, or with a number that is out of range.
    """
    if not isinstance(message, kind):
        raise TypeError(f"message: must be a {kind.__name__}, not {type(message).__name__}")
    if message.to != server:
        raise ValueError(f"message.to: must be {server}, the id of this server, not {message.to!r}")
    sender = whole("message.sender", message.sender, 0, nodes - 1)
    if sender == server:
        raise ValueError(f"message.sender: must be another server than {server}")
    # Only the answer to a pre-vote can come from a server in term 0.
    lowest = 0 if kind is PreVoteResponse else 1
    whole("message.term", message.term, lowest, COUNT_MAX)
    _, name, judge = FORMATS[kind]
    if name:
        judge(f"message.{name}", getattr(message, name))


def count(name: str, value: object) -> int:
    """Return a term or the length of a log. Raises ValueError with the name for other values."""
    return whole(name, value, 0, COUNT_MAX)


def whole(name: str, value: object, low: int, high: int) -> int:
    """Return an integer in [low, high]. Raises ValueError with the name for other values."""
    try:
        number = None if isinstance(value, bool) else operator.index(value)  # type: ignore[arg-type]
    except TypeError:
        number = None
    if number is None or not low <= number <= high:
        raise ValueError(f"{name}: must be a whole number from {low} to {high}, not {value!r}")
    return number


def flag(name: str, value: object) -> bool:
    """Return a bool. Raises ValueError with the name for other values."""
    if not isinstance(value, bool):
        raise ValueError(f"{name}: must be True or False, not {value!r}")
    return value


def milliseconds(name: str, value: object) -> float:
    """Return a time from 1e-6 to 1e9 ms. Raises ValueError with the name for other values."""
    if isinstance(value, bool) or not (isinstance(value, int | float) and 1e-6 <= value <= MS_MAX):
        raise ValueError(f"{name}: must be from 1e-6 to 1e9 milliseconds, not {value!r}")
    return value


def bounds(name: str, value: object) -> tuple[float, float]:
    """Return a range (low, high) in milliseconds; a single number is both ends. Raises ValueError
    with the name for other values."""
    if not isinstance(value, tuple | list):
        number = milliseconds(name, value)
        return number, number
    if len(value) != 2:
        raise ValueError(f"{name}: must be one number or two, (low, high), not {value!r}")
    low, high = (milliseconds(name, end) for end in value)
    if low > high:
        raise ValueError(f"{name}: must be (low, high) with low <= high, not {value!r}")
    return low, high


FORMATS: Mapping[type[Message], tuple[int, str, Callable[[str, object], int]]] = {
    VoteRequest: (constants.PACKET_VOTE_REQUEST, "log", count),
    VoteResponse: (constants.PACKET_VOTE_RESPONSE, "granted", flag),
    AppendRequest: (constants.PACKET_APPEND_REQUEST, "", count),
    AppendResponse: (constants.PACKET_APPEND_RESPONSE, "success", flag),
    PreVoteRequest: (constants.PACKET_PRE_VOTE_REQUEST, "log", count),
    PreVoteResponse: (constants.PACKET_PRE_VOTE_RESPONSE, "granted", count),
}
"""For each type of message: its kind in the engine, its field besides the term, if any, and the
function that checks that field."""

_KINDS = {number: message for message, (number, _, _) in FORMATS.items()}
