"""Functions that are one machine instruction or two in C: `_compiled/functions.pxd` has them again.

A packet is what the event queue delivers, in one integer: its kind (4 bits), sender and receiver
(10 bits each), and a payload above them.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from contextlib import nullcontext
from typing import TypeVar

from ..constants import MASK_64, PAYLOAD_MAX

Method = TypeVar("Method", bound=Callable[..., object])

byte = int
int32 = int
uint64 = int
"""Annotations of integers that have 8, 32 or 64 bits in C. Only `int32` and `int` have a sign."""

to_int = int
"""The integer part of a float that is not negative."""

unlikely = bool
"""A condition that is rarely true, so that the compiler optimises for the other case."""

bit_length = int.bit_length

nogil = nullcontext()
"""In a block `with nogil:`, C code lets other threads run."""

gil = nullcontext()
"""A method that is one block `with gil:` can use Python objects, although C code calls it."""


def inline(method: Method) -> Method:
    """Mark a method that most events need: C code has it wherever it is called."""
    return method


def bit_of(server: int) -> int:
    """The bit of a server in its word of a set of servers, 64 to a word."""
    return 1 << (server & 63)


def fold_product(x: int, y: int) -> int:
    """The upper 64 bits of a product of two 64-bit numbers, exclusive or the lower ones."""
    product = x * y
    return (product >> 64) ^ (product & MASK_64)


def strategy_function(address: int) -> Callable[..., int]:
    """The C function of a timeout strategy, from its address."""
    import ctypes

    return ctypes.CFUNCTYPE(ctypes.c_int64, *[ctypes.c_int64] * 6, ctypes.c_double)(address)


def power(x: float, y: float) -> float:
    """`pow` of C: an infinite number after an overflow, and nan if the result is not real."""
    try:
        return math.pow(x, y)
    except OverflowError:
        return -math.inf if x < 0 and y % 2 == 1 else math.inf
    except ValueError:
        return math.nan


def random_key(purpose: int, part: int) -> int:
    """The key of a random number: its purpose, and a server, a link or another part below 2**24."""
    return (purpose << 24) + part


def make_packet(kind: int, sender: int, receiver: int, payload: int) -> int:
    """A packet. One that is still to be addressed has receiver 0: see `with_receiver`."""
    return kind + (sender << 4) + (receiver << 14) + (payload << 24)


def with_receiver(packet: int, receiver: int) -> int:
    """The same packet, addressed."""
    return packet + (receiver << 14)


def kind_of(packet: int) -> int:
    """What it is: PACKET_VOTE_REQUEST, for instance."""
    return packet & 15


def sender_of(packet: int) -> int:
    """The id of the server that sent it."""
    return (packet >> 4) & 1023


def receiver_of(packet: int) -> int:
    """The id of the server that it is for."""
    return (packet >> 14) & 1023


def payload_of(packet: int) -> int:
    """The content of a message besides its term, or the number of a timer or fault."""
    return (packet >> 24) & PAYLOAD_MAX


def link_of(packet: int) -> int:
    """Its sender and receiver, as one number."""
    return (packet >> 4) & 0xFFFFF


def link_key(packet: int) -> int:
    """The part of a random number's key that tells messages of other kinds or links apart."""
    return packet & 0xFFFFF7


def sender_key(packet: int) -> int:
    """The same without the receiver, below 16 * SERVERS_SIZE."""
    return packet & 0x3FF7
