"""Calls a user's rules for the simulator (see `core/protocol/custom_rules.py`)."""

from __future__ import annotations

import reprlib
from collections.abc import Sequence
from copy import deepcopy
from functools import partial
from typing import Any, NamedTuple

from .._util.error_messages import hint
from .._util.limits import NS_PER_MS
from .._util.printable import in_line
from .._util.wording import joined
from ..callbacks import Callback, failure
from ..core import constants
from ..rules import METHODS, Request, Response, Rules, Server, _Action
from ..scenarios.strategy_code import Code

_ROLES: Any = {
    constants.ROLE_FOLLOWER: "follower",
    constants.ROLE_PRE_CANDIDATE: "pre-candidate",
    constants.ROLE_CANDIDATE: "candidate",
    constants.ROLE_LEADER: "leader",
}
_METHODS = {getattr(constants, f"RULE_{name.upper()}"): name for name in METHODS}
_ACTIONS = {
    name.removeprefix("ACTION_").lower(): bit
    for name, bit in vars(constants).items()
    if name.startswith("ACTION_")
}


class Content(NamedTuple):
    """The payload that the state machine gave a message, and the note that a rule attached."""

    payload: int
    note: Any


class RuleCaller:
    """Holds the rules of one simulated cluster, and the notes on its messages.

    Attributes:
        makers: For each server, a function that returns its current instance of the rules.
        timer_ns: The time that the last call of `set_timer` asked for.
        traced: In a traced trial, the actions of each call that had any, as text.
    """

    def __init__(
        self,
        code: Code,
        priorities: Sequence[int],
        log_lengths: Sequence[int],
        scale: float,
        callback: Callback,
    ) -> None:
        """`log_lengths` has the different lengths of the initial logs, in ascending order."""
        strategy = code.implementation
        self._class = strategy if isinstance(strategy, type) else type(strategy)
        self._name = code.name
        self._priorities = tuple(priorities)
        self._log_lengths = log_lengths
        self._scale = scale
        self._callback = callback
        self.makers = [partial(self._instance, server) for server in range(len(priorities))]
        self.timer_ns = 0
        self.start_trial(is_traced=False)

    def start_trial(self, is_traced: bool) -> None:
        self._is_traced = is_traced
        self.traced: list[list[str]] = []
        self._instances: dict[int, Any] = {}
        self._request_notes: dict[int, Any] = {}
        self._response_note: Any = None
        self._contents: list[Content] = []

    def _instance(self, server: int) -> Any:
        if server not in self._instances:
            self._instances[server] = self._callback.makers[server]()
        return self._instances[server]

    def forget(self, server: int) -> None:
        """Discard the instance of a server that has crashed."""
        self._instances.pop(server, None)

    # Calls.

    def call(
        self,
        method: int,
        state: tuple[Any, ...],
        ballot: tuple[list[int], list[int]],
        message: tuple[int, int, bool, int],
    ) -> int:
        """Call a method of a server's rules, and return the ACTION_ bits of what it did."""
        me = self._server(_METHODS[method], state, ballot)
        rules = self._instance(me.id)
        if method == constants.RULE_ON_TIMEOUT:
            self._request_notes[me.id] = None
            result = rules.on_timeout(me)
        elif method == constants.RULE_ON_REQUEST:
            self._response_note = None
            result = rules.on_request(me, self._request(*message))
        else:
            sender, _, is_pre_vote, packed = message
            payload, note = self.unpack(packed)
            result = rules.on_response(me, Response(sender, is_pre_vote, payload != 0, note))
        if result is not None:
            remedy = "return nothing, and call an action such as me.ignore()"
            raise TypeError(f"{me._method} returned {reprlib.repr(result)}; {remedy}")
        return self._take_actions(me)

    def _server(
        self, method: str, state: tuple[Any, ...], ballot: tuple[list[int], list[int]]
    ) -> Server:
        server, role, term, voted_for, leader, log, now_ns, heard_ns, u = state
        granted, refused = ballot
        return Server(
            id=server,
            role=_ROLES[role],
            term=term,
            voted_for=None if voted_for == constants.NONE else voted_for,
            leader=None if leader == constants.NONE else leader,
            log=self._log(log),
            now_ms=now_ns / NS_PER_MS,
            heard_ms=heard_ns / NS_PER_MS,
            u=u,
            priorities=self._priorities,
            granted=frozenset(granted),
            refused=frozenset(refused),
            _method=method,
            _actions=[],
        )

    def _request(self, sender: int, term: int, is_pre_vote: bool, packed: int) -> Request:
        payload, note = self.unpack(packed)
        is_transfer = payload >= constants.TRANSFER_FLAG
        log = self._log(payload % constants.TRANSFER_FLAG)
        own_note = None if note is None else deepcopy(note)  # Other voters get the note, too.
        return Request(sender, term, is_pre_vote, log, is_transfer, own_note)

    def _log(self, position: int) -> int:
        """Convert a log's position, which is 0 for the shortest log even if it has entries."""
        if position < len(self._log_lengths):
            return self._log_lengths[position]
        return self._log_lengths[-1] + position

    def _take_actions(self, me: Server) -> int:
        bits = 0
        for name, arguments in me._actions:
            bits |= _ACTIONS[name]
            if name == "set_timer":
                timer_ns = round(arguments[0] * self._scale * NS_PER_MS)
                self.timer_ns = min(max(timer_ns, 1), constants.DURATION_MAX_NS)
            elif name == "attach" and me._method == "on_request":
                self._response_note = arguments[0]
            elif name == "attach":
                self._request_notes[me.id] = arguments[0]
        if bits and self._is_traced:
            self.traced.append([action_text(action) for action in me._actions])
        return bits

    def fail(self, error: BaseException, method: int, server: int, now_ns: int) -> None:
        """Keep the exception of a call, as a one-line InputError."""
        name = _METHODS[method]
        if getattr(self._class, name) is getattr(Rules, name):
            name = "__init__"  # An inherited method does nothing, so the constructor has failed.
        code = getattr(getattr(self._class, name), "__code__", None)
        when = f"in {self._name}, for server {server} at {now_ns / NS_PER_MS:.1f} ms"
        self._callback.error = failure(
            _explained(error), code.co_filename if code else self._name, when
        )

    # Notes. A packet has no room for a note, so its payload is replaced by the number of a
    # `Content`. The note thus stays with its message, however late that message arrives.

    def pack(self, server: int, payload: int, is_request: bool) -> int:
        """Return the payload with which a request or a response travels."""
        note = self._request_notes.get(server) if is_request else self._response_note
        if is_request and payload >= constants.TRANSFER_FLAG:
            note = None  # The leader has started this campaign, and not `on_timeout`.
        if note is None and payload < constants.PACKED_PAYLOAD:
            return payload
        self._contents.append(Content(payload, note))
        return constants.PACKED_PAYLOAD + len(self._contents) - 1

    def unpack(self, payload: int) -> Content:
        if payload < constants.PACKED_PAYLOAD:
            return Content(payload, None)
        return self._contents[payload - constants.PACKED_PAYLOAD]


def _explained(error: BaseException) -> BaseException:
    """Say what would be right, if a rule has used an attribute that its arguments lack."""
    if not isinstance(error, AttributeError):
        return error
    if isinstance(error.obj, Server | Request | Response):
        names = [name for name in dir(error.obj) if not name.startswith("_")]
        error.args = (f"{error}; {hint(error.name, names, f'it has {joined(names)}')}",)
    elif str(error).startswith("immutable type"):
        error.args = ("the arguments of a rule are read-only; keep state in self",)
    return error


def action_text(action: _Action) -> str:
    """Return an action in the form of its call, such as "set_timer(120.5)"."""
    if action.name == "set_timer":
        return f"set_timer({action.arguments[0]:g})"
    arguments = ", ".join(reprlib.repr(argument) for argument in action.arguments)
    return f"{action.name}({in_line(arguments)})"
