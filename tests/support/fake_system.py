"""A system file for fake_server.py, and the processes that it leaves behind."""

from contextlib import suppress
from pathlib import Path

from raftfast._util.toml import pairs

SERVER = Path(__file__).with_name("fake_server.py")


def write_system(folder, name="fake.toml", **keys):
    """Write a system file. Each server gets `folder` as an argument, so `servers_of` finds it."""
    table = {
        "command": f"{{python}} -S {SERVER} {{id}} {{delay_ms}} {{habit}} {{here}}",
        "leads": "became leader",
        "follows": "follows",
        "settle_s": [0.01, 0.03],
        "hold_ms": 20,
        "variables": {"delay_ms": 20, "habit": "plain"},
        **keys,
    }
    path = Path(folder) / name
    path.write_text("\n".join(pairs(table)) + "\n", "utf-8")
    return path


def servers_of(folder):
    """The ids of the running processes that `write_system(folder)` has started."""
    found = []
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        with suppress(OSError):
            arguments = path.read_bytes().decode(errors="replace").split("\0")
            if str(SERVER) in arguments and str(folder) in arguments:
                found.append(int(path.parent.name))
    return found
