"""What the public `Raft` refuses: arguments and messages that make no sense, each by its name."""

import dataclasses
from typing import Any

import pytest
from msgspec.structs import replace

from raftfast import Scenario
from raftfast.core import constants
from raftfast.core.primitives.functions import make_packet
from raftfast.runs.engine_config import engine_config
from raftfast.runs.live.machine import Raft, Ready
from raftfast.runs.live.messages import (
    COUNT_MAX,
    AppendRequest,
    AppendResponse,
    Message,
    PreVoteRequest,
    PreVoteResponse,
    VoteRequest,
    VoteResponse,
    from_packet,
)
from tests.support.machines import MS, NOW, candidate, expire, server


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("server", 3),
        ("server", -1),
        ("server", "0"),
        ("server", True),
        ("server", 0.5),
        ("nodes", 0),
        ("nodes", 1024),
        ("nodes", None),
        ("election_ms", (300, 150)),
        ("election_ms", 0),
        ("election_ms", (1, 2, 3)),
        ("election_ms", float("nan")),
        ("election_ms", (0, 1)),
        ("election_ms", 1e10),
        ("election_ms", "150"),
        ("election_ms", ()),
        ("candidate_ms", -1),
        ("candidate_ms", (2, 1)),
        ("heartbeat_ms", 0),
        ("heartbeat_ms", float("inf")),
        ("heartbeat_ms", None),
        ("heartbeat_ms", True),
        ("pre_vote", "on"),
        ("pre_vote", 1),
        ("timer", "poll"),
        ("step_down_timer", "drop"),
        ("quorum", 0),
        ("quorum", 4),
        ("quorum", "majority"),
        ("log", -1),
        ("log", COUNT_MAX + 1),
        ("term", -1),
        ("term", 1.5),
        ("voted_for", 3),
        ("voted_for", -1),
        ("seed", -1),
        ("seed", 2**64),
        ("now_ns", 0.5),
        ("now_ns", 2**62),
        ("engine", "fast"),
    ],
)
def test_invalid_arguments_are_rejected(engine: str, name: str, value: Any) -> None:
    with pytest.raises(ValueError, match=rf"^{name}: must be "):
        Raft(**{"server": 0, "nodes": 3, "engine": engine, name: value})


GOOD = [
    VoteRequest(1, 0, 1, 0),
    VoteResponse(1, 0, 1, True),
    AppendRequest(1, 0, 1),
    AppendResponse(1, 0, 1, True),
    PreVoteRequest(1, 0, 1, 0),
    PreVoteResponse(1, 0, 1, 1),
]
BAD_FIELDS: list[tuple[str, Any]] = [
    ("to", 1),
    ("to", None),
    ("sender", 0),
    ("sender", 3),
    ("sender", -1),
    ("sender", "1"),
    ("term", -1),
    ("term", COUNT_MAX + 1),
    ("term", None),
    ("log", -1),
    ("log", None),
    ("granted", None),
    ("granted", -1),
    ("success", 1),
]


@pytest.mark.parametrize(
    ("message", "name", "value"),
    [
        pytest.param(message, name, value, id=f"{type(message).__name__}-{name}-{value}")
        for message in GOOD
        for name, value in BAD_FIELDS
        if hasattr(message, name)
    ],
)
def test_invalid_messages_change_nothing(
    engine: str, message: Message, name: str, value: Any
) -> None:
    raft = candidate(engine)
    state = (raft.role, raft.term, raft.voted_for, raft.votes, raft.deadline_ns)
    bad = dataclasses.replace(message, **{name: value})
    with pytest.raises(ValueError, match=rf"^message\.{name}: "):
        raft.receive(bad, NOW)
    assert (raft.role, raft.term, raft.voted_for, raft.votes, raft.deadline_ns) == state
    raft.receive(message, 300 * MS)


@pytest.mark.parametrize("message", GOOD, ids=lambda message: type(message).__name__)
def test_only_a_pre_vote_response_can_have_term_0(engine: str, message: Message) -> None:
    """Section 5.1: terms are numbered from 1, 0 is before any election."""
    before = dataclasses.replace(message, term=0)
    if isinstance(message, PreVoteResponse):
        server(engine).receive(before, 1)
    else:
        with pytest.raises(ValueError, match=r"^message\.term: "):
            server(engine).receive(before, 1)


@pytest.mark.parametrize("message", [None, "vote", Message(1, 0, 1), VoteRequest])
def test_other_objects_raise_a_type_error(engine: str, message: Any) -> None:
    with pytest.raises(TypeError, match=r"^message: "):
        server(engine).receive(message, 1)


def test_handlers_accept_only_their_message(engine: str) -> None:
    raft = server(engine)
    handlers: list[Any] = [
        raft.on_vote_request,
        raft.on_vote_response,
        raft.on_append_request,
        raft.on_append_response,
        raft.on_pre_vote_request,
        raft.on_pre_vote_response,
    ]
    for handler, accepted in zip(handlers, GOOD, strict=True):
        for message in GOOD:
            if message is not accepted:
                with pytest.raises(
                    TypeError, match=rf"^message: must be a {type(accepted).__name__}"
                ):
                    handler(message, 1)


def test_messages_can_be_compared_and_hashed() -> None:
    assert VoteRequest(1, 0, 1, 5) == VoteRequest(sender=1, to=0, term=1, log=5)
    assert len({AppendRequest(1, 0, 1), AppendRequest(1, 0, 1)}) == 1
    with pytest.raises(dataclasses.FrozenInstanceError):
        VoteRequest(1, 0, 1, 5).term = 2  # type: ignore[misc]


def test_the_largest_cluster_and_the_highest_term_are_accepted(engine: str) -> None:
    raft = Raft(
        server=1022, nodes=1023, term=COUNT_MAX, log=COUNT_MAX, pre_vote=True, engine=engine
    )
    asked = expire(raft).messages
    assert len(asked) == 1022
    assert asked[-1] == PreVoteRequest(1022, 1021, COUNT_MAX + 1, COUNT_MAX)
    for peer in range(511):
        ready = raft.receive(PreVoteResponse(peer, 1022, COUNT_MAX, 0), NOW)
        assert ready == Ready()
    # A pre-vote for a term that is out of range is refused, so the server stays where it is.
    with pytest.raises(ValueError, match=r"^message\.granted: "):
        raft.receive(PreVoteResponse(0, 1022, COUNT_MAX, COUNT_MAX + 1), NOW)


# What `live` does not know.


def test_every_kind_of_message_is_translated_or_rejected() -> None:
    """A kind that is new to the simulator must not turn into another message."""
    kinds = {
        constants.PACKET_VOTE_REQUEST: VoteRequest(1, 0, 5, 1),
        constants.PACKET_VOTE_RESPONSE: VoteResponse(1, 0, 5, True),
        constants.PACKET_APPEND_REQUEST: AppendRequest(1, 0, 5),
        constants.PACKET_APPEND_RESPONSE: AppendResponse(1, 0, 5, True),
        constants.PACKET_PRE_VOTE_REQUEST: PreVoteRequest(1, 0, 5, 1),
        constants.PACKET_PRE_VOTE_RESPONSE: PreVoteResponse(1, 0, 5, 1),
    }
    for kind in range(16):
        packet = make_packet(kind, 1, 0, 1)
        if kind in kinds:
            assert from_packet(packet, 0, 5) == kinds[kind]
        else:
            with pytest.raises(NotImplementedError, match=rf"^packet of kind {kind}: "):
                from_packet(packet, 0, 5)


def test_every_message_can_be_received(engine: str) -> None:
    kinds = {kind.__name__ for kind in Message.__subclasses__()}
    assert {type(message).__name__ for message in GOOD} == kinds
    for message in GOOD:
        assert isinstance(server(engine).receive(message, 1), Ready)


@pytest.mark.parametrize(
    ("setting", "problem"),
    [
        ("cluster.learners=[1]", "receivers -3"),
        ("protocol.on_rejection=follower", "timer events 0x800"),
    ],
)
def test_rules_that_only_the_simulator_has_are_rejected(
    engine: str, setting: str, problem: str
) -> None:
    raft = server(engine, nodes=2)
    scenario = Scenario.from_dict({"cluster": {"nodes": 2}}, overrides=[setting])
    raft._raft = type(raft._raft)(replace(engine_config(scenario).voting, quorum=2))
    with pytest.raises(NotImplementedError, match=rf"^{problem}: unknown to raftfast\.live"):
        expire(raft)
        raft.receive(VoteResponse(1, 0, 1, False), NOW)
