"""Pauses the leader of a real Nomad, and compares the pauses with the stalls that `tune` finds.

    python validation/logged_pauses.py

It needs what validation/real_systems.py needs, and takes about two minutes.
"""

import sys
import tempfile
from pathlib import Path

import raftfast

if __package__ in (None, ""):
    sys.path.insert(0, str(Path(__file__).resolve().parent.parent))
from validation.real_systems import FILES, enter_namespaces

PAUSES = 10
LENGTHS_MS = 600, 1400


def compare(logs: Path) -> None:
    """Print each pause beside the stall that was read for it from the logs."""
    measured = raftfast.measure(FILES["nomad"], trials=PAUSES, stall_ms=LENGTHS_MS, logs=logs)
    data = raftfast.tune(sorted(logs.iterdir())).data
    assert data is not None
    print(f"{measured.system}: {len(data.stalls)} stalls, {len(data.elections)} elections")
    for row in measured.failovers:
        end_s = row.at_s + row.stall_ms / 1000
        read_ms = [stall.length_ms for stall in data.stalls if abs(stall.end_s - end_s) < 1]
        read = [f"read {ms:.0f} ms ({ms / row.stall_ms - 1:+.1%})" for ms in read_ms]
        print(f"paused {row.stall_ms:4.0f} ms: {', '.join(read) or 'not logged'}")


if __name__ == "__main__":
    enter_namespaces()
    with tempfile.TemporaryDirectory() as name:
        compare(Path(name))
