"""The elections of election.c with SimPy, a common library for such simulations in Python.

    pip install simpy && python bench/election.py 1000

prints the CPU time in seconds and the mean time to a leader in ms.
"""

import random
import sys
import time
from collections.abc import Generator
from typing import Any

import simpy

SERVERS = 5


def server(
    env: simpy.Environment, me: int, inboxes: list[simpy.Store], elected: simpy.Event
) -> Generator[simpy.Event, Any]:
    """The process of one server, which waits for a message or its timeout until it is elected."""
    term, votes, has_voted = 0, 0, False
    deadline = random.uniform(150, 300)

    def send(to: int, kind: str) -> None:
        arrival = env.timeout(random.uniform(1, 5), (kind, me, term))
        arrival.callbacks.append(lambda event: inboxes[to].put(event.value))

    while True:
        message = inboxes[me].get()
        yield message | env.timeout(deadline - env.now)
        if not message.triggered:
            message.cancel()
            term, votes, has_voted = term + 1, 1, True
            deadline = env.now + random.uniform(150, 300)
            for peer in range(SERVERS):
                if peer != me:
                    send(peer, "request")
            continue
        kind, sender, message_term = message.value
        if message_term > term:
            term, votes, has_voted = message_term, 0, False
        if kind == "request":
            is_granted = message_term == term and not has_voted
            if is_granted:
                has_voted = True
                deadline = env.now + random.uniform(150, 300)
            send(sender, "granted" if is_granted else "refused")
        elif kind == "granted" and message_term == term:
            votes += 1
            if votes > SERVERS // 2:
                elected.succeed()
                return


def elect() -> float:
    """Start the servers and return the time at which the first leader is elected, in ms."""
    env = simpy.Environment()
    elected = env.event()
    inboxes = [simpy.Store(env) for _ in range(SERVERS)]
    for me in range(SERVERS):
        env.process(server(env, me, inboxes, elected))
    env.run(until=elected)
    return float(env.now)


if __name__ == "__main__":
    trials, began = int(sys.argv[1]), time.process_time()
    mean_ms = sum(elect() for _ in range(trials)) / trials
    print(time.process_time() - began, mean_ms)
