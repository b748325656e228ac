"""Ranks all named strategies, and writes the results into validation/LEADERBOARD.md.

    python validation/leaderboard.py

The page holds the ranking of `raftfast rank PRESET --suite` for two presets. This
takes a few minutes on two cores. Afterwards, check that the text around them still holds.
"""

import os
import re
import subprocess
import sys
from pathlib import Path

PRESETS = ("paper", "etcd-3.5")
COLUMNS = "100"  # A narrower table would have no room for the mean and the p99.


def main() -> None:
    """Replace the block of each preset."""
    page = Path(__file__).with_name("LEADERBOARD.md")
    for preset in PRESETS:
        command = ["raftfast", "rank", preset, "--suite"]
        arguments = [sys.executable, "-m", *command]
        output = subprocess.check_output(
            arguments, text=True, env=os.environ | {"COLUMNS": COLUMNS}
        )
        start = f"```text\n$ {' '.join(command)}\n"
        setup, _summary, ranking, *_ = output.split("\n\n")
        result = f"{setup}\n\n...\n\n{ranking.rstrip()}\n"
        before, after = re.split(f"{re.escape(start)}.*?```", page.read_text("utf-8"), flags=re.S)
        page.write_text(f"{before}{start}{result}```{after}", "utf-8")


if __name__ == "__main__":
    main()
