"""The queue of deliveries returns them by time, then in the order in which they were added."""

from __future__ import annotations

import heapq

from hypothesis import given, settings, strategies as st

from raftfast import engine as engines
from raftfast.core import constants

from ..support.examples import examples

# A small range of times makes ties common; bursts fill the window and the heap.
steps = st.lists(
    st.one_of(
        st.tuples(st.just("push"), st.integers(0, 30), st.integers(1, 60)),
        st.tuples(st.just("pop"), st.integers(1, 80), st.just(0)),
    ),
    max_size=40,
)


def check_order(engine: str, steps, capacity: int = 4096) -> None:
    queue = engines.load(engine).Queue(capacity)
    expected: list[tuple[int, int, int, int]] = []
    pushed = 0
    for action, number, more in steps:
        if action == "push":
            for i in range(more):
                at = (number * 7 + i * 11) % 31
                add = queue.schedule if (number + i) % 23 == 0 else queue.push
                add(at, 1000 + pushed, pushed % constants.TERM_LIMIT)
                heapq.heappush(expected, (at, pushed, 1000 + pushed, pushed % constants.TERM_LIMIT))
                pushed += 1
        else:
            for _ in range(min(number, len(expected))):
                at, _, payload, term = heapq.heappop(expected)
                assert queue.next_at == at
                assert (queue.pop(), queue.term) == (payload, term)
        assert queue.next_at == (expected[0][0] if expected else constants.NEVER)
    assert not queue.overflowed


@settings(max_examples=examples(50))
@given(steps)
def test_deliveries_are_ordered_by_time_then_by_sequence(engine, steps):
    check_order(engine, steps)


def test_a_full_queue_reports_an_overflow(engine):
    queue = engines.load(engine).Queue(32)
    for i in range(constants.WINDOW + 32):
        queue.push(i, i, 0)
    assert queue.overflowed
    queue.clear()
    assert not queue.overflowed
    assert queue.next_at == constants.NEVER
