"""The values and verdicts of `check` and `history` stay as support/answers.py has pinned them."""

import pytest

from tests.support.answers import assert_pinned, cases

pytestmark = pytest.mark.usefixtures("in_tmp_path", "untimed_checks")


@cases("check")
def test_a_check_gives_its_pinned_result(path):
    assert_pinned(path)


@cases("history")
def test_a_history_gives_its_pinned_result(path):
    assert_pinned(path)
