"""Measures what a formula or a class costs, as a ratio to built-in timeouts in the event loop.

    python bench/strategy_speed.py

All variants run in turn, many times, and each ratio is the median of these rounds.
"""

from __future__ import annotations

import os
import statistics
import time

from raftfast import Draw, Scenario
from raftfast.runs.engine_config import engine_config
from raftfast.runs.worker import Worker

ROUNDS, TRIALS = 61, 2000
PRESETS = ("default", "paper", "etcd-3.5", "consul")


class Slots:
    """The rule of the first formula, as a class."""

    def timeout_ms(self, draw: Draw) -> float:
        """Return the timeout of a server's slot."""
        return draw.low_ms + 20 * draw.server + 25 * draw.lost + 5 * draw.u


STRATEGIES = ("low_ms + 20*server + 25*lost + 5*u", "exponential-backoff", "adaptive", Slots)


def seconds(worker: Worker) -> float:
    """Return the CPU time of one round."""
    began = time.process_time()
    worker.run(1, 0, TRIALS)
    return time.process_time() - began


def main() -> None:
    """Print a row of ratios for each strategy."""
    os.environ["RAFTFAST_EVERY_EVENT"] = "1"
    print(f"{'':36}" + "".join(f"{name:>10}" for name in PRESETS))
    for strategy in STRATEGIES:
        ratios = []
        for plain in map(Scenario.preset, PRESETS):
            scenario = plain.with_strategy(strategy)
            own, built_in = (Worker(engine_config(x), "compiled") for x in (scenario, plain))
            rounds = (seconds(own) / seconds(built_in) for _ in range(ROUNDS))
            ratios.append(statistics.median(rounds))
        print(f"{scenario.strategy:36}" + "".join(f"{ratio:10.2f}" for ratio in ratios))


if __name__ == "__main__":
    main()
