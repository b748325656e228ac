"""The values and verdicts of `compare` stay as support/answers.py has pinned them."""

from tests.support.answers import assert_pinned, cases


@cases("compare")
def test_a_comparison_gives_its_pinned_result(path, in_tmp_path, rough_rates):
    assert_pinned(path)
