"""Skips the tests of latency and cut links on a machine without network namespaces."""

import os

import pytest

import raftfast
from raftfast.harness.network import SwitchedNetwork


def network_or_skip(*arguments):
    try:
        return SwitchedNetwork(*arguments)
    except raftfast.RunError as error:
        if os.environ.get("RAFTFAST_REQUIRE_NAMESPACES") == "1":
            raise
        pytest.skip(str(error))
