"""The queue of deliveries returns them by time, then in the order in which they were added."""

import heapq
import random

import pytest
from hypothesis import given, settings, strategies as st

from raftfast import engine as engines
from raftfast.core import constants
from tests.support.examples import examples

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


@pytest.mark.slow
@settings(max_examples=examples(50))
@given(steps)
def test_deliveries_are_ordered_by_time_then_by_sequence(engine, steps):
    check_order(engine, steps)


@pytest.mark.sampled
@pytest.mark.parametrize("spans", [[1], [3000], [10**7], [40, 40, 10**6], [10**4] * 30 + [10**9]])
def test_a_long_burst_stays_in_order(engine, spans):
    """The times go round the calendar, crowd into one of its lists, or lie beyond it."""
    queue, rng = engines.load(engine).Queue(4096), random.Random(1)
    for _ in range(2):
        queue.clear()
        expected, now = [], 0
        for packet in range(6000):
            if not expected or rng.random() < (0.8 if len(expected) < 300 else 0.4):
                at = now + rng.randrange(rng.choice(spans))
                queue.push(at, packet, packet % 7)
                heapq.heappush(expected, (at, packet, packet % 7))
            else:
                now = queue.next_at
                assert (now, queue.pop(), queue.term) == heapq.heappop(expected)


def test_a_full_queue_reports_an_overflow(engine):
    queue = engines.load(engine).Queue(32)
    for i in range(constants.WINDOW + 33):
        queue.push(i, i, 0)
    assert queue.overflowed
    queue.clear()
    assert not queue.overflowed
    assert queue.next_at == constants.NEVER
