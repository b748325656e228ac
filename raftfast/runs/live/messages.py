"""Leader-election messages, and functions that validate the values passed in by callers."""

import operator
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from raftfast._util.units import MS_MAX
from raftfast.core import constants
from raftfast.core.primitives.functions import kind_of, make_packet, payload_of, sender_of

COUNT_MAX = constants.TRANSFER_FLAG - 1
"""The largest term and log length. The engine packs each into 64 bits along with server ids."""


@dataclass(frozen=True, slots=True)
class Message:
    """The base class of all messages between `Raft` servers.

    Attributes:
        sender: The id of the sending server.
        to: The id of the receiving server.
        term: The sender's current term, unless the subclass specifies otherwise.
    """

    sender: int
    to: int
    term: int


@dataclass(frozen=True, slots=True)
class VoteRequest(Message):
    """A candidate's request for a vote in `term`.

    Attributes:
        log: The length of the candidate's log.
    """

    log: int


@dataclass(frozen=True, slots=True)
class VoteResponse(Message):
    """The response to a `VoteRequest`.

    Attributes:
        granted: Whether the sender votes for server `to` in `term`.
    """

    granted: bool


@dataclass(frozen=True, slots=True)
class AppendRequest(Message):
    """A heartbeat from the leader of `term`."""


@dataclass(frozen=True, slots=True)
class AppendResponse(Message):
    """The response to an `AppendRequest`.

    Attributes:
        success: Whether the sender follows server `to` in `term`.
    """

    success: bool


@dataclass(frozen=True, slots=True)
class PreVoteRequest(Message):
    """A message that asks whether the sender would get a vote in `term`.

    The sender has not entered that term yet.

    Attributes:
        log: The length of the sender's log.
    """

    log: int


@dataclass(frozen=True, slots=True)
class PreVoteResponse(Message):
    """The response to a `PreVoteRequest`.

    Attributes:
        granted: The term in which the sender would vote for server `to`, or 0 for a denial.
    """

    granted: int


def from_packet(packet: int, to: int, term: int) -> Message:
    """Convert a packet from the engine's outbox to a message.

    Raises NotImplementedError if the packet is of a kind that only simulated servers send.
    """
    kind = kind_of(packet)
    payload = payload_of(packet)
    if kind not in _KINDS:
        raise NotImplementedError(f"packet of kind {kind}: has no message in raftfast.runs.live")
    message = _KINDS[kind]
    _, name, validate = FORMATS[message]
    extra_field = {}
    if name:
        extra_field[name] = bool(payload) if validate is flag else payload
    return message(sender_of(packet), to, term, **extra_field)


def to_packet(message: Message, kind: type[Message]) -> int:
    """Convert a message that has passed `check` to a packet for the engine."""
    number, name, _ = FORMATS[kind]
    return make_packet(number, message.sender, message.to, int(getattr(message, name, 0)))


def check(message: Message, kind: type[Message], server: int, nodes: int) -> None:
    """Validate a message of type `kind` that `server` received in a cluster of `nodes` servers.

    Raises TypeError if the message has another type. Raises ValueError, naming the field, if the
    message is addressed to another server, comes from `server` itself or an unknown server, or has
    a number that is out of range.
    """
    if not isinstance(message, kind):
        raise TypeError(f"message: must be a {kind.__name__}, not {type(message).__name__}")
    if message.to != server:
        raise ValueError(f"message.to: must be {server}, the id of this server, not {message.to!r}")
    sender = check_integer("message.sender", message.sender, 0, nodes - 1)
    if sender == server:
        raise ValueError(f"message.sender: must be another server than {server}")
    # Only a pre-vote response can come from a server in term 0.
    lowest = 0 if kind is PreVoteResponse else 1
    check_integer("message.term", message.term, lowest, COUNT_MAX)
    _, name, validate = FORMATS[kind]
    if name:
        validate(f"message.{name}", getattr(message, name))


def count(name: str, value: object) -> int:
    """Return `value` if it is a valid term or log length, or raise ValueError citing `name`."""
    return check_integer(name, value, 0, COUNT_MAX)


def check_integer(name: str, value: object, low: int, high: int) -> int:
    """Return `value` if it is an integer in [low, high], or raise ValueError citing `name`."""
    try:
        number = None if isinstance(value, bool) else operator.index(value)  # type: ignore[arg-type]
    except TypeError:
        number = None
    if number is None or not low <= number <= high:
        raise ValueError(f"{name}: must be a whole number from {low} to {high}, not {value!r}")
    return number


def flag(name: str, value: object) -> bool:
    if not isinstance(value, bool):
        raise ValueError(f"{name}: must be True or False, not {value!r}")
    return value


def milliseconds(name: str, value: object) -> float:
    """Return `value` if it is from 1e-6 to 1e9 ms, or raise a ValueError that cites `name`."""
    if isinstance(value, bool) or not (isinstance(value, int | float) and 1e-6 <= value <= MS_MAX):
        raise ValueError(f"{name}: must be from 1e-6 to 1e9 milliseconds, not {value!r}")
    return value


def bounds(name: str, value: object) -> tuple[float, float]:
    """Return `value` as a range (low, high) in ms, or raise a ValueError that cites `name`.

    A single number counts as both ends.
    """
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
"""The encoding of each message type.

Each entry has the engine's packet kind, the name of the message's extra field or "", and the
function that validates that field.
"""

_KINDS = {number: message for message, (number, _, _) in FORMATS.items()}
