"""Runs random scripts of faults through a Raft library and through raftfast, and compares them.

Exits with 1 if a difference is unexplained. Such a script is shrunk and printed as a scenario file.
"""

import argparse
import sys
from collections import Counter

from .libraries import LIBRARIES
from .scripts import Script, generate_commit, shrink
from .study import Twins, Verdict, write_records


def report(script: Script, verdict: Verdict) -> str:
    cause = f"explained by {verdict.cause}" if verdict.cause else "UNEXPLAINED"
    return "\n#   ".join([f"# Script {script.seed}: {cause}", *map(str, verdict.differences)])


def smallest_example(twins: Twins, script: Script, cause: str | None) -> str:
    """Return a scenario file with the fewest faults that still differ for the same cause."""

    def differs(shorter: Script) -> bool:
        verdict = twins.compare(shorter)
        return bool(verdict.differences) and verdict.cause == cause

    smallest = shrink(script, differs)
    kept = f"# Faults after shrinking: {len(smallest.faults)} of {len(script.faults)}"
    return f"{kept}\n{smallest.scenario().to_short_toml()}"


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="python -m validation.twins", description=__doc__)
    parser.add_argument("library", choices=LIBRARIES)
    parser.add_argument("--first", type=int, default=0, help="the seed of the first script")
    parser.add_argument("--scripts", type=int, default=50, help="the number of scripts")
    parser.add_argument("--trials", type=int, default=400, help="the library's trials per script")
    parser.add_argument("--commits", action="store_true", help="time the first commit (only etcd)")
    parser.add_argument("--shrink", action="store_true", help="also shrink explained differences")
    parser.add_argument("--record", action="store_true", help="store the results for the tests")
    options = parser.parse_args(arguments)
    if min(options.scripts, options.trials) < 1:
        parser.error("--scripts and --trials must be at least 1")
    if options.commits and options.library != "etcd":
        parser.error("--commits needs etcd, because the other drivers report no commits")

    library = LIBRARIES[options.library]
    twins = Twins(library, options.trials)
    verdicts = []
    for seed in range(options.first, options.first + options.scripts):
        script = generate_commit(seed, library.presets) if options.commits else library.script(seed)
        verdicts.append(verdict := twins.compare(script))
        if verdict.differences:
            print(report(script, verdict), flush=True)
            if verdict.is_unexplained or options.shrink:
                print(smallest_example(twins, script, verdict.cause), flush=True)
    if options.record:
        name = f"{options.library}-commits" if options.commits else options.library
        write_records(name, [record for x in verdicts for record in x.records])

    causes = Counter(x.cause or "unexplained" for x in verdicts if x.differences)
    print(f"# Scripts that differ: {causes.total()} of {options.scripts}")
    for cause, count in causes.most_common():
        print(f"#   {cause}: {count}")
    print(
        f"# raftfast is {twins.library_s / twins.model_s:.0f} times as fast, in CPU time per trial."
    )
    return int("unexplained" in causes)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
