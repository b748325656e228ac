"""Output for other programs is UTF-8, even where a redirected stdout has another encoding."""

import io
from contextlib import redirect_stdout

import pytest

from raftfast.cli import main

NAME = "Z\u00fcrich \u6771\u4eac"


@pytest.mark.parametrize("form", ["md", "csv"])
def test_a_data_format_is_utf_8(form, in_tmp_path, untimed_checks):
    with open("raftfast.toml", "w", encoding="utf-8") as file:
        file.write(f'trials = 5\n[[scenario]]\nname = "{NAME}"\n[thresholds]\nmean = "<= 1e6"')
    stdout = io.TextIOWrapper(io.BytesIO(), encoding="cp1252")
    with redirect_stdout(stdout):
        assert main(["check", "--format", form, "--verbose"]) == 0
    assert NAME in stdout.buffer.getvalue().decode("utf-8")


def test_a_preset_is_utf_8():
    stdout = io.TextIOWrapper(io.BytesIO(), encoding="utf-16")
    with redirect_stdout(stdout):
        assert main(["presets", "etcd"]) == 0
    assert b"[timeouts]" in stdout.buffer.getvalue()
