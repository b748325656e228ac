"""The output of numbers, bars, commands and progress."""

import math
import shlex
from typing import Any

import pytest
from hypothesis import given, strategies as st

from raftfast._util import wording
from raftfast._util.printable import markdown_text
from raftfast.cli import progress
from raftfast.output.formats import table
from raftfast.output.reports import descriptions as show
from raftfast.output.reports.document import Chart, Listing

WORDS = st.lists(
    st.text(st.characters(codec="utf-8", exclude_characters="\n\0")), min_size=1, max_size=12
)


@pytest.mark.parametrize(
    ("seconds", "text"),
    [
        (0, "0 ms"),
        (0.00531, "5.31 ms"),
        (0.4, "400 ms"),
        (0.9999, "1 s"),
        (1.26, "1.3 s"),
        (9.51, "9.5 s"),
        (12.4, "12 s"),
        (60, "60 s"),
        (125, "2 min 5 s"),
        (180, "3 min"),
        (3600 * 3 + 12 * 60, "3 h 12 min"),
        (3600 * 71.5, "71 h 30 min"),
        (1e6, "11 days 13 h"),
    ],
)
def test_durations_are_formatted_with_a_suitable_unit(seconds: float, text: str) -> None:
    assert wording.duration(seconds) == text


@pytest.mark.parametrize(
    ("value", "text"), [(833_777, "834,000"), (999.6, "1,000"), (99.96, "100"), (1.234, "1.23")]
)
def test_amounts_keep_three_digits(value: float, text: str) -> None:
    assert wording.amount(value) == text


@pytest.mark.parametrize(
    ("intervals", "places"),
    [
        ([], 1),
        ([None, [None, 5.0]], 1),
        ([[2.0, 2.0]], 1),
        ([[100.0, 300.0]], 1),
        ([[182.0, 182.8]], 1),
        ([[182.40, 182.48], [1.0, 9.0]], 2),
        ([[0.0, 1e-12]], 6),
    ],
)
def test_decimals_suit_the_narrowest_interval(intervals: list[Any], places: int) -> None:
    assert wording.decimals(intervals) == places


@given(st.floats(0, 1e9), st.floats(1e-6, 1e3))
def test_rounding_keeps_the_ends_of_an_interval_distinct(low: float, width: float) -> None:
    high = low + width
    first, _, last = wording.between([low, high], wording.decimals([[low, high]])).partition(" to ")
    assert high == low or high - low < 1e-5 or first != last


@pytest.mark.slow
@given(st.lists(st.none() | st.just(0.0) | st.floats(1e-6, 1e9), min_size=1), st.integers(0, 6))
def test_formatted_numbers_are_short_and_accurate(values: list[float | None], places: int) -> None:
    texts = wording.numbers(values, places, 8)
    assert all(len(text) <= 8 for text in texts)
    for value, text in zip(values, texts, strict=True):
        assert (text == "-") == (value is None)
        if value is not None:
            assert float(text) == pytest.approx(value, rel=0.005, abs=0.5)


@pytest.mark.parametrize(
    ("rate", "shown"),
    [
        ({"value": 0.0421, "ci95": [0.0383, 0.0462]}, ("4.21 %", "3.83 to 4.62 %")),
        ({"value": 0.0, "ci95": [0.0, 3.8e-6]}, ("0.0000 %", "0.0000 to 0.0004 %")),
        ({"value": 0.0, "ci95": [0.0, 1.9e-9]}, ("0.00000000 %", "0.00000000 to 0.00000019 %")),
        ({"value": 1.0, "ci95": [0.9, 1.0]}, ("100.00 %", "90.00 to 100.00 %")),
        ({"value": None, "ci95": None}, ("-", "")),
    ],
)
def test_rates_are_percentages(rate: dict[str, Any], shown: tuple[str, str]) -> None:
    assert wording.percent(rate) == shown


def test_an_unknown_end_is_put_into_words() -> None:
    assert wording.between([12.5, None], 1) == "at least 12.5"
    assert wording.between([None, 12.5], 1, " ms") == "at most 12.5 ms"
    assert wording.between([None, None], 1) == "unknown"
    assert wording.between(None, 1) == ""


@pytest.mark.slow
@given(WORDS)
def test_a_command_can_be_pasted(words: list[str]) -> None:
    lines = show.shell(words)
    assert shlex.split("\n".join(lines).replace("\\\n", "")) == words


@pytest.mark.posix("a shell that continues lines")
def test_a_long_command_breaks_between_options() -> None:
    words = ["raftfast", "run", *["-p", "network.loss=0.1234"] * 9, "-n", "10000", "-s", "1"]
    lines = show.shell(words)
    assert len(lines) > 2
    assert max(map(len, lines)) <= 80
    assert all(line.endswith(" \\") for line in lines[:-1])
    assert not any(line.removesuffix(" \\").endswith("-p") for line in lines)


@pytest.mark.parametrize("encoding", ["utf-8", "ascii"])
def test_bars_are_as_long_as_their_counts(encoding: str, monkeypatch: pytest.MonkeyPatch) -> None:
    class Stream:
        def __init__(self) -> None:
            self.encoding = encoding

        def isatty(self) -> bool:
            return False

    monkeypatch.setattr("sys.stdout", Stream())
    chart = Chart("title", [0.0, 1.0, 2.0, 3.0, math.inf], [[800_000, 400_000, 0, 1]])
    _, *lines = table.text(Listing(lambda _: [chart])).splitlines()
    full = "#" if encoding == "ascii" else "█"
    lengths = [line.count(full) for line in lines]
    assert lengths[0] == pytest.approx(2 * lengths[1], abs=1)
    assert lengths[2] == 0
    assert lengths[3] == 1
    assert [line.split()[-2] for line in lines] == ["66.67", "33.33", "0.00", "<0.01"]
    assert lines[3].split()[:2] == ["over", "3.0"]
    assert max(map(len, lines)) <= show.WIDTH


@pytest.mark.parametrize("text", ["a|b", "*x*", "<b>", r"back\slash", "[link](x)"])
def test_markdown_special_characters_are_escaped(text: str) -> None:
    escaped = markdown_text(text)
    assert escaped.replace("\\", "") == text.replace("\\", "")
    assert escaped != text


# Progress.


class Clock:
    """A clock that a test sets."""

    def __init__(self) -> None:
        self.now = 100.0

    def __call__(self) -> float:
        return self.now


def test_the_progress_rate_is_measured_from_the_first_call() -> None:
    clock = Clock()
    reporter = progress.Reporter(1000, "points", clock=clock)
    clock.now += 3
    reporter(500, 1000)
    assert reporter.describe(500) == "500 of 1,000 points (50 %)"
    clock.now += 0.5
    assert reporter.describe(750) == "750 of 1,000 points (75 %), 500/s, 500 ms left"


def test_the_finished_part_of_a_long_trial_counts() -> None:
    clock = Clock()
    reporter = progress.Reporter(2, clock=clock)
    reporter(0, 2)
    clock.now += 60
    assert reporter.describe(0, running=0.5) == "0 of 2 trials (25 %), 0.00833/s, 3 min left"


@pytest.mark.parametrize("short", [False, True])
def test_progress_lines_appear_every_five_seconds(
    short: bool, capsys: pytest.CaptureFixture[str]
) -> None:
    clock = Clock()
    lines = progress.Reporter(1000, short=short, clock=clock)
    for _ in range(23):
        clock.now += 0.5
        lines(int(10 * (clock.now - 100)), 1000)
    lines.close(finished=True)
    said = capsys.readouterr().err.splitlines()
    assert said == [
        "raftfast: 50 of 1,000 trials (5 %), 10/s, 95 s left",
        "raftfast: 100 of 1,000 trials (10 %), 10/s, 90 s left",
        "raftfast: 115 trials in 12 s, 10/s",
    ]


def test_an_unchanged_progress_line_repeats_once_a_minute(
    capsys: pytest.CaptureFixture[str],
) -> None:
    clock = Clock()
    lines = progress.Reporter(0, "stability checks", clock=clock, may_end_early=True)
    written = {}
    for second in range(1, 140):
        clock.now += 1
        lines(154 if second < 130 else 155, 0)
        if line := capsys.readouterr().err:
            written[second] = line
    unchanged = "raftfast: stability checks: 154 done\n"
    changed = "raftfast: stability checks: 155 done\n"
    assert written == {2: unchanged, 62: unchanged, 122: unchanged, 130: changed}


def test_the_progress_total_may_grow(capsys: pytest.CaptureFixture[str]) -> None:
    clock = Clock()
    lines = progress.Reporter(1000, short=True, clock=clock)
    lines(1000, 1000)
    clock.now += 2
    lines(2000, 2000)
    lines.close(finished=True)
    assert capsys.readouterr().err == "raftfast: 2,000 trials in 2 s, 1,000/s\n"


@pytest.mark.parametrize(
    ("mode", "raises", "said"),
    [
        ("auto", False, 0),
        ("plain", False, 1),
        ("bar", False, 1),
        ("none", False, 0),
        ("plain", True, 0),
    ],
)
def test_the_progress_mode_decides_whether_a_final_line_is_printed(
    mode: str, raises: bool, said: int, capsys: pytest.CaptureFixture[str]
) -> None:
    try:
        with progress.progress_reporter(10, mode=mode) as report:
            assert (report is None) == (mode == "none")
            if report is not None:
                report(10, 10)
            if raises:
                raise KeyboardInterrupt
    except KeyboardInterrupt:
        pass
    assert len(capsys.readouterr().err.splitlines()) == said
