"""Numbers, times and values as they are written in sentences, errors and files."""

import datetime
import math

import numpy as np
import pytest

from raftfast._util import error_messages as errors, printable, toml, wording
from raftfast._util.plain_data import plain_data

TEXTS = [
    (wording.counted, {(1, "crash"): "1 crash", (0, "crash"): "0 crashes",
                       (1200, "run of bytes"): "1,200 runs of bytes"}),
    (wording.number, {(999.4,): "999", (999.6,): "1000", (-12345.6,): "-12346",
                      (0.012345,): "0.0123", (123.4, 2): "123", (1.26, 2): "1.3"}),
    (wording.round_as_typed, {(150.684807,): 151, (-1234.56789,): -1235, (12.3456789,): 12.3,
                     (150.625,): 150.625, (math.inf,): math.inf, ((1 / 3, "a"),): [0.333, "a"]}),
    (wording.shorten, {("abcdef", 6): "abcdef", ("abcdefg", 6): "ab…efg", ("abcdefg", 5): "ab…fg",
                       ("a\nb", 9): "a\\nb"}),
    (wording.joined, {("a",): "a", ("ab",): "a and b", ("abc", "or"): "a, b or c"}),
    (wording.decimals, {(((0, 0.15),),): 2, (((0, 0.15),), 2): 3, (((0, 400),), 1, 0): 0,
                        (((0, 1e-5),), 1, 1, 4): 4}),
    (wording.numbers, {((1.234, 100.0), 3, 5): ["1.2", "100.0"], ((1234.4,), 1, 4): ["1234"],
                       ((None, 1234567.0), 1, 6): ["-", "1.23e+06"]}),
    (wording.duration, {(9.96,): "10 s", (119.4,): "119 s", (119.6,): "2 min", (3600,): "1 h",
                        (3599,): "59 min 59 s", (4400,): "1 h 13 min", (72 * 3600,): "3 days"}),
    (wording.time_range, {(2500, 3100): "2.5 to 3.1 s", (900, 1200): "900 ms to 1.2 s",
                          (2501, 2502): "2.5 s"}),
    (wording.number_text, {(None,): "?", (1234.56,): "1234.6", (1e4,): "10,000",
                           (-123456.7,): "-123,457"}),
    (wording.signed, {(None, 1): "?", (0.26, 1): "+0.3", (-0.04, 1): "0.0", (-0.04, 2): "-0.04"}),
    (errors.show, {("abcd", 6): '"abcd"', ("abcde", 6): '"ab...', ("é",): '"é"'}),
    (errors.type_description, {(None,): "null", (True,): "true or false", (1.5,): "number",
                               ((),): "list", (datetime.date.min,): "date or time",
                               (b"",): "object"}),
    (errors.mismatch, {(3, "a list"): "value 3: must be a list, not a number",
                       (3, "a number below 1"): "value 3: must be a number below 1",
                       (None, "a list"): "value null: must be a list, not null",
                       ("o", '"on"', ("on",)): 'value "o": must be "on"; did you mean "on"?'}),
    (errors.suggestions, {("abc", ("abd", "xyz", "abcdefghij")): ["abcdefghij", "abd"],
                          ("", ("a",)): []}),
    (printable.in_line, {("a\t\n\r\x7f\x9f\u202e\u2069é",): r"a\t\n\r\x7f\x9f\u202e\u2069é"}),
    (printable.without_commands, {("a::b\n ::c",): "a::b\n :\\:c", ("a ##[b",): "a #\\#[b"}),
    (printable.markdown_text, {(" > a > &lt; & $~_ ",): r"\> a > \&lt; & \$\~\_"}),
]  # fmt: skip


@pytest.mark.parametrize(("write", "texts"), TEXTS, ids=[x.__name__ for x, _ in TEXTS])
def test_values_are_written_as_people_read_them(write, texts):
    assert {arguments: write(*arguments) for arguments in texts} == texts


def test_toml_quotes_only_the_keys_that_need_it():
    lines = toml.pairs({"a-b_1": [True, {}], "p99.9": {"x y": "é\x7f"}})
    assert toml.file_text([lines, [], ["[c]"]]) == (
        'a-b_1 = [true, {}]\n"p99.9" = { "x y" = "é\\u007f" }\n\n[c]\n'
    )


def test_arrays_and_ranges_become_lists_at_any_depth():
    given = {"a": [range(3, 8, 2), (np.int64(4), {"b": np.array([0.5])})]}
    assert repr(plain_data(given)) == "{'a': [[3, 5, 7], (4, {'b': [0.5]})]}"


@pytest.mark.parametrize(
    ("low_ms", "high_ms", "text"),
    [
        (2500, 3100, "2.5 to 3.1 s"),
        (2500, 2500, "2.5 s"),
        (200, 3100, "200 ms to 3.1 s"),
        (30_000, 125_000, "30 s to 2 min 5 s"),
        (125_000, 190_000, "2 min 5 s to 3 min 10 s"),
    ],
)
def test_a_range_of_times_shares_only_a_single_unit(low_ms, high_ms, text):
    assert wording.time_range(low_ms, high_ms) == text
