"""Pauses the leader of a real Nomad, and compares with the stalls that `raftfast tune` reads.

    python validation/logged_pauses.py

It needs what validation/real_systems.py needs, and takes about two minutes.
"""

from __future__ import annotations

import os
import random
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import raftfast

if __package__ in (None, ""):
    sys.path.insert(0, str(Path(__file__).resolve().parent.parent))
from validation.members import MEMBERS, Nomad
from validation.real_systems import NAMESPACES

PAUSES = 10
SHORTEST_S, LONGEST_S = 0.6, 1.4


def compare(folder: Path) -> None:
    """Run a cluster in a folder, and print each pause beside the stall that was read for it."""
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    cluster = Nomad(folder, {})
    cluster.run()
    pauses = []
    for _ in range(PAUSES):
        time.sleep(random.uniform(*cluster.settle_s))
        length_s = random.uniform(SHORTEST_S, LONGEST_S)
        pauses.append((time.time() + length_s, 1000 * length_s))
        cluster.pause(length_s)
    data = raftfast.tune([cluster.log(i) for i in MEMBERS]).data
    assert data is not None
    print(f"Nomad {cluster.version()}: {len(data.stalls)} stalls, {len(data.elections)} elections")
    for end_s, length_ms in pauses:
        read_ms = [stall.length_ms for stall in data.stalls if abs(stall.end_s - end_s) < 1]
        read = [f"read {ms:.0f} ms ({ms / length_ms - 1:+.1%})" for ms in read_ms]
        print(f"paused {length_ms:4.0f} ms: {', '.join(read) or 'not logged'}")


if __name__ == "__main__":
    if sys.argv[1:]:
        compare(Path(sys.argv[1]))
    else:
        with tempfile.TemporaryDirectory() as name:
            user = ["--user", "--map-root-user"] if os.getuid() else []
            command = ["unshare", *user, *NAMESPACES, sys.executable, __file__, name]
            sys.exit(subprocess.run(command, check=False).returncode)
