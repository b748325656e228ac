"""Marks for tests that need more than Python and raftfast's dependencies."""

import importlib
import os
import shutil

import pytest

IS_WINE = os.environ.get("RAFTFAST_UNDER_WINE") == "1"


def _can_import(name):
    try:
        importlib.import_module(name)
    except ImportError:
        return False
    return True


needs_git = pytest.mark.skipif(not shutil.which("git"), reason="needs git")
needs_links = pytest.mark.skipif(IS_WINE, reason="Wine makes no symbolic links")
needs_workbooks = pytest.mark.skipif(
    IS_WINE and not _can_import("python_calamine"), reason="Wine cannot load python-calamine"
)
