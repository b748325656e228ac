"""How many random examples the tests try, and from which seeds.

RAFTFAST_TEST_FACTOR multiplies every count, and RAFTFAST_TEST_SEED selects other examples. By
default, every run tries the same examples, so that no change is blamed for a rare failure.
"""

import os
import random

FACTOR = float(os.environ.get("RAFTFAST_TEST_FACTOR", "1"))
SEED = int(os.environ.get("RAFTFAST_TEST_SEED", "0"))


def examples(count):
    return max(1, round(count * FACTOR))


def seeds(count):
    return range(SEED << 32, (SEED << 32) + examples(count))


def some(cases, count, salt=""):
    """Return a random choice of `count` expensive cases. A large FACTOR selects all of them."""
    cases = list(cases)
    return random.Random(f"{SEED} {salt}").sample(cases, min(len(cases), examples(count)))
