"""Runs the commands that raftfast prints as a next step, within a budget of simulated events."""

import re
import shlex
import shutil
import tempfile
from contextlib import contextmanager
from pathlib import Path

import pytest

from raftfast.runs.worker import Worker
from .command import raftfast
from .rough import roughen

EVENTS_MAX = 2e8
"""The budget of one command, which takes the event loop about half a minute."""
SKIPPED_PER_EVENT = 128
"""Skipped heartbeats take time only if clients write."""
PRINTED = re.compile(r"^(?:  |Next: )raftfast ((?:.*\\\n)*.*)", re.M)
MISSING_OPTION = re.compile(r"add (--save \S+), and run:")


@contextmanager
def limited_events():
    """Fail as soon as the plain trials within the context exceed the budget."""
    run = Worker.run
    spent = 0.0

    def counted(worker, seed, first, count):
        nonlocal spent
        # The simulator counts skipped events only for its last trial, so let one stand for all.
        probe = Worker(worker.config, worker.engine)
        values, events = run(probe, seed, first, 1)
        skipped = probe.ensemble.heartbeat_skipping.events
        spent += count * (events - skipped)
        if worker.config.writes.interval >= 0:
            spent += count * skipped / SKIPPED_PER_EVENT
        if spent > EVENTS_MAX:
            pytest.fail(f"the command simulates more than {EVENTS_MAX:,.0f} events")
        if count == 1:
            return values, events
        return run(worker, seed, first, count)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Worker, "run", counted)
        yield


def run_within_budget(words, folder):
    with limited_events():
        done = raftfast(*words, cwd=folder)
    assert done.returncode == 0, (words, done.stderr)
    return done


def follow(done, folder):
    """Run the next steps in an output, in a copy of the folder. Return their subcommands."""
    steps = [shlex.split(line.replace("\\\n", "")) for line in PRINTED.findall(done.stdout)]
    if not steps:
        return []
    with tempfile.TemporaryDirectory() as parent, pytest.MonkeyPatch.context() as patch:
        copy = shutil.copytree(folder, Path(parent, "copy"))
        roughen(patch)
        if option := MISSING_OPTION.search(" ".join(done.stdout.split())):
            run_within_budget([*done.args, *option[1].split()], copy)
        for words in steps:
            run_within_budget(words, copy)
    return [words[0] for words in steps]
