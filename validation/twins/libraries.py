"""The libraries that have a driver, and how to build and run each driver."""

import json
import os
import subprocess
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from .history import Note
from .scripts import DURATION_MS, FAULTS, Script, generate

_DRIVERS = Path(__file__).with_name("drivers")
_BUILD = Path(__file__).parents[2] / "build" / "twins"
_GO_SETTINGS = {"GO111MODULE": "off", "GOPATH": "/usr/share/gocode", "CGO_ENABLED": "0"}


@dataclass(frozen=True)
class Library:
    """A Raft library, and the presets that describe it.

    Attributes:
        omissions: The behaviours that the model leaves out, and that the driver can switch off
            (see README.md). Each maps to the action without which it has no effect, or to None.
    """

    driver: str
    presets: tuple[str, ...]
    omissions: Mapping[str, str | None]
    faults: tuple[str, ...] = FAULTS

    def script(self, seed: int) -> Script:
        return generate(seed, self.presets, self.faults)

    def omissions_in(self, script: Script) -> list[str]:
        actions = {None, *(action.do for action in script.actions())}
        return [name for name, action in self.omissions.items() if action in actions]

    def run(
        self, script: Script, trials: int, without: Sequence[str] = ()
    ) -> tuple[list[list[Note]], float]:
        """Return the history of each trial, and the CPU time of the trials in seconds."""
        job = {
            "seed": script.seed,
            "trials": trials,
            "nodes": script.nodes,
            "cold": script.kind == "cold-start",
            "until_commit": script.until_commit,
            "pre_vote": script.scenario().protocol.pre_vote != "off",
            "latency_ms": script.latency_ms,
            "loss": script.loss,
            "duration_ms": DURATION_MS,
            "actions": [action._asdict() for action in script.actions()],
            "without": dict.fromkeys(without, True),
        }
        output = json.loads(
            subprocess.check_output(_command(self.driver), input=json.dumps(job), text=True)
        )
        return output["histories"], output["cpu_s"]


LIBRARIES = {
    "etcd": Library(
        "etcd.go",
        ("etcd-3.4", "etcd-3.5", "etcd-3.5"),
        {"late-tick": "resume", "handover": "transfer", "replication": None},
    ),
    "hashicorp": Library(
        "hashicorp.go",
        ("hashicorp-raft-1.6",),
        # The driver can switch off "lease-timer" only together with "replication".
        {"backoff": "restart", "handover": "transfer", "replication": None, "lease-timer": None},
        # testing/synctest has one clock, and cannot stop the goroutines of a single server.
        tuple(kind for kind in FAULTS if kind != "pause"),
    ),
    "pysyncobj": Library(
        "syncobj.py",
        ("pysyncobj",),
        {"handover": "transfer", "log-loss": "restart", "polling": None, "replication": None},
    ),
}


@cache
def _command(driver: str) -> list[str]:
    """Return the command that runs a driver, after building the driver if it is written in Go."""
    source = _DRIVERS / driver
    if source.suffix == ".py":
        return [sys.executable, str(source)]
    program = str(_BUILD / source.stem)
    # Omit the debug information, with which Go 1.19 cannot link the go:linkname in etcd.go.
    build = ["go", "build", "-ldflags=-w", "-o", program, "world.go", driver]
    subprocess.run(build, cwd=_DRIVERS, env=os.environ | _GO_SETTINGS, check=True)
    return [program]
