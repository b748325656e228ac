"""The values of `top` and its effects stay as support/answers.py has pinned them."""

from tests.support.answers import assert_pinned, cases


@cases("top")
def test_a_sweep_gives_its_pinned_values(path, in_tmp_path):
    assert_pinned(path)
