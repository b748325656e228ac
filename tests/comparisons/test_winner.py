"""The winner of a comparison does not depend on the reference."""

from __future__ import annotations

from itertools import permutations

import raftfast


def test_a_noisy_reference_does_not_hide_the_winner():
    ranges = {"noisy": [150, 9000], "best": [150, 300], "second": [160, 310]}
    runs = {x: raftfast.run({"timeouts": {"election_ms": ms}}, 200) for x, ms in ranges.items()}
    for names in permutations(runs):
        compared = raftfast.compare(*map(runs.get, names), names=names, metrics="election_ms.mean")
        assert "best has the shortest election time" in str(compared)
