"""Each table of a Markdown report is a table of its own, whatever stands around it."""

import random
from itertools import pairwise

import pytest
from markdown_it import MarkdownIt

from raftfast import InputError, Notice, Scenario
from raftfast._util.error_messages import Origin
from raftfast.readers.columns.headings import ELECTIONS, Wanted
from raftfast.readers.elections import read_elections
from raftfast.readers.recognition import tables_in
from tests.support.examples import SEED

TIMES_MS = [182, 151, 207, 166, 143, 298]
ROWS = [f"| {run} | {time_ms} |" for run, time_ms in enumerate(TIMES_MS, 1)]
FAILOVERS = "\n".join(["| run | failover_ms |", "|--:|--:|", *ROWS])
NEIGHBOURS = {
    "wider table": "| Clients | Ops | p50 | p99 |\n|---|---|---|---|\n| 1 | 310 | 9 ms | 12 ms |",
    "table of the same width": "| Setting | Value |\n|---|---|\n| nodes | 3 |\n| clients | 8 |",
    "table without outer bars": "OS | Cores | Disk\n---|---|---\nLinux | 8 | SSD",
    "summary": "| statistic | failover_ms |\n|---|---|\n| Mean | 191 |\n| Max | 298 |",
    "JSON": '```json\n{\n  "nodes": 3,\n  "clients": [1, 8]\n}\n```',
    "attribute": "{: .no_toc }",
    "shortcode": "{{< toc >}}",
    "prose": "We ran 3 servers, 8 clients, and one monitor.\n" * 20,
}


def read(folder, *parts, column=None):
    path = folder / "report.md"
    path.write_text("\n\n".join(parts), "utf-8")
    (times,) = read_elections(str(path), Origin(None), Wanted(ELECTIONS, column)).values()
    return list(times.times_ms)


@pytest.mark.parametrize("titles", [("", ""), ("## First", "## Second")])
@pytest.mark.parametrize("neighbour", NEIGHBOURS)
def test_the_table_of_times_is_found_before_and_after_other_parts(tmp_path, neighbour, titles):
    other = NEIGHBOURS[neighbour]
    first, second = titles
    assert read(tmp_path, first, other, second, FAILOVERS) == TIMES_MS
    assert read(tmp_path, first, FAILOVERS, second, other) == TIMES_MS


def test_a_table_is_chosen_by_its_title_or_by_a_column(tmp_path):
    slow = "| trial | election_ms |\n|---|---|\n| 1 | 900 |\n| 2 | 950 |"
    parts = "## Fast", FAILOVERS, "## Slow", slow
    with pytest.raises(InputError, match=r"has several tables; .*: Fast, Slow"):
        read(tmp_path, *parts)
    assert read(tmp_path, *parts, column="Fast") == TIMES_MS
    assert read(tmp_path, *parts, column="election_ms") == [900, 950]


def test_the_text_of_a_section_applies_only_to_its_own_table(tmp_path):
    unitless = FAILOVERS.replace("failover_ms", "failover")
    other = NEIGHBOURS["wider table"]
    unit = "All times are in microseconds."
    assert read(tmp_path, "## A", unit, other, "Failed: 2", "## B", unitless) == TIMES_MS
    assert read(tmp_path, "## A", other, "## B", unit, unitless.replace("182", "182000"))[0] == 182
    with pytest.warns(Notice, match="may count failed elections"):
        read(tmp_path, "## A", other, "## B", unitless, "Failed: 1")


def test_rows_below_a_comment_or_a_rule_continue_their_table(tmp_path):
    with pytest.warns(Notice, match="different titles are pooled"):
        assert read(tmp_path, FAILOVERS, "# after lunch", "| 7 | 190 |")[-1] == 190
    assert read(tmp_path, f"{FAILOVERS}\n|---|---|\n| 7 | 190 |")[-1] == 190


def test_an_error_names_the_line_in_the_file(tmp_path):
    with pytest.raises(InputError, match="line 7: "):
        read(tmp_path, NEIGHBOURS["wider table"], FAILOVERS.replace("182", "-182"))


def test_broken_json_without_a_table_is_still_called_json(tmp_path):
    with pytest.raises(InputError, match="is not valid JSON"):
        read(tmp_path, '{"failover_ms": [182, 151')


def test_latencies_are_found_in_a_report(tmp_path):
    path = tmp_path / "report.md"
    latencies = FAILOVERS.replace("failover_ms", "one_way_ms")
    path.write_text(f"{NEIGHBOURS['wider table']}\n\n{latencies}", "utf-8")
    scenario = Scenario.of("paper", latency={"samples": path})
    assert list(scenario.network.latency_ms.values_ms) == TIMES_MS


SETTINGS = {
    "words": "| OS | Disk |\n|---|---|\n| Linux | SSD |",
    "numbers": NEIGHBOURS["table of the same width"],
    "machine": "| os | disk | cores |\n|---|---|---|\n| linux | ssd | 8 |",
    "servers": "| host | cores |\n|---|---|" + "\n| a | 8 |" * 9,
    "numbered servers": "| id | host |\n|---|---|\n| 1 | a |\n| 2 | b |",
    "round trips": "| host | rtt |\n|---|---|\n| a | 2 ms |\n| b | 3 ms |",
}
FORMS = {
    "table": ("| run | time |\n|---|---|\n", "| {run} | {time} |"),
    "named runs": ("| run | value |\n|---|---|\n", "| cold | {time} |"),
    "numbers": ("", "{time}"),
    "column": ("election\n", "{time}"),
    "CSV": ("run,system,time\n", "{run},etcd,{time}"),
}


@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize("settings", SETTINGS)
@pytest.mark.parametrize(
    "layout",
    [
        "# Failover times (us)\n\n{settings}\n\n{times}",
        "# Failover times (us)\n\n{settings}\n\n## Results\n\n{times}",
        "# Setup\n\nAll times in us.\n\n{settings}\n\n# Results\n\n{times}",
        "{settings}\n\nFailover times (us)\n{times}",
    ],
)
def test_times_and_their_unit_are_found_beside_settings(tmp_path, layout, settings, form):
    header, row = FORMS[form]
    rows = [row.format(run=run, time=1000 * time_ms) for run, time_ms in enumerate(TIMES_MS)]
    report = layout.format(settings=SETTINGS[settings], times=header + "\n".join(rows))
    assert read(tmp_path, report) == pytest.approx(TIMES_MS)


@pytest.mark.parametrize("subtitle", ["", "## Failovers"])
def test_a_title_applies_to_all_tables_below_it(tmp_path, subtitle):
    unitless = FAILOVERS.replace("failover_ms", "failover")
    table = unitless.replace("182", "182000")
    assert read(tmp_path, "# Times (us)", NEIGHBOURS["wider table"], subtitle, table)[0] == 182


def test_a_setting_may_name_the_unit_of_a_single_column(tmp_path):
    settings = "| setting | value |\n|---|---|\n| times | in us |"
    assert read(tmp_path, settings, "election\n182000\n151000\n207000") == TIMES_MS[:3]


@pytest.mark.parametrize("settings", ["numbers", "machine", "servers"])
def test_settings_do_not_stand_in_for_unreadable_times(tmp_path, settings):
    bullets = "\n".join(f"- {time_ms}" for time_ms in TIMES_MS)
    with pytest.raises(InputError, match="has 2 columns; must have one"):
        read(tmp_path, "# Times (ms)", SETTINGS[settings], bullets)


@pytest.mark.filterwarnings("ignore:.*different titles are pooled")
@pytest.mark.parametrize("gap", ["", "# restarted", "\n#restarted\n", "\nSee `cat log | less`.\n"])
def test_rows_without_outer_bars_continue_below_a_gap(tmp_path, gap):
    lines = [line.strip("|") for line in FAILOVERS.splitlines()]
    lines.insert(5, gap)
    assert read(tmp_path, "\n".join(lines)) == TIMES_MS


@pytest.mark.parametrize("heading", ["failover_ms", "failover"])
def test_a_longer_list_of_numbers_does_not_replace_the_table_of_times(tmp_path, heading):
    table = FAILOVERS.replace("failover_ms", heading)
    numbers = "\n".join(str(number**2) for number in range(20, 40))
    assert read(tmp_path, table, "## Appendix", numbers) == TIMES_MS


def test_a_table_that_resembles_a_list_of_servers_can_still_be_chosen(tmp_path):
    matrix = "| from | eu | asia |\n|---|---|---|\n| eu | 150 | 300 |\n| asia | 300 | 160 |"
    assert read(tmp_path, matrix, FAILOVERS, column="eu") == [150, 300]
    matrix = matrix.replace("150", "0").replace("160", "0")
    assert read(tmp_path, matrix, FAILOVERS) == TIMES_MS
    scenario = Scenario.of(None, nodes=2, matrix_rtt_ms=str(tmp_path / "report.md"))
    assert scenario.network.matrix[0][1] == 150


CELLS = ["n2", "a \\| b", "#3", "issue # 4", "x-y", "eu-1", "`a \\| b`"]


def random_table(rng):
    width = rng.randint(2, 4)
    column = rng.randrange(width)
    has_bars = rng.random() < 0.7
    names = ["#", "old \\| new", "leader", "note"] if has_bars else ["a", "b \\| c", "d", "e"]
    rows = [[*names[:column], "election_ms", *names[column + 1 : width]]]
    rows.append([rng.choice([":-:", "-", "---", "--:", ":-"]) for _ in range(width)])
    for _ in range(rng.randint(3, 8)):
        row = [rng.choice(CELLS[:2] if i == 0 else CELLS) for i in range(width)]
        row[column] = str(rng.randint(150, 300))
        rows.append(row)
    if not has_bars:
        rows[1][0] = "---"  # A single hyphen would begin a list.
    edge = "|" if has_bars else ""
    lines = [f"{edge} {' | '.join(row)} {edge}".strip() for row in rows]
    return "\n".join([*lines, rng.choice(["", "<!-- | 1 | 9000 | -->", "<!--\n| 9000 |\n-->"])])


def rendered_rows(text):
    rows = []
    tokens = MarkdownIt("commonmark").enable("table").parse(text)
    for before, token in pairwise(tokens):
        if token.type == "tr_open":
            rows.append([])
        elif before.type in ("th_open", "td_open"):
            rows[-1].append(token.content.strip("`"))
    return rows


@pytest.mark.slow
def test_cells_are_those_that_github_renders(tmp_path):
    rng = random.Random(SEED)
    path = tmp_path / "report.md"
    for _ in range(200):
        text = random_table(rng)
        path.write_text(text, "utf-8")
        (table,) = tables_in(str(path), Origin(None), tmp_path, spaces=False)
        assert [row.cells for row in table.rows] == rendered_rows(text), text


def test_a_comment_in_a_code_block_is_no_title(tmp_path):
    other = "| trial | election_ms |\n|---|---|\n| 1 | 900 |\n| 2 | 950 |"
    code = "```sh\n# start the cluster\nmake run\n```"
    assert read(tmp_path, "## Fast", code, FAILOVERS, "## Slow", other, column="Fast") == TIMES_MS


@pytest.mark.parametrize("is_first", [True, False])
@pytest.mark.parametrize(
    "failures",
    [
        "| run | error |\n|---|---|\n| 7 | no leader |\n| 8 | timeout |",
        "| metric | value |\n|---|---|\n| runs | 8 |\n| failed | 2 |",
        "| runs | failed |\n|---|---|\n| 8 | 2 |",
        "| run | error |\n|---|---|\n\n## Second day\n\n| 7 | no leader |\n| 8 | timeout |",
    ],
)
def test_failures_in_another_table_are_not_lost(tmp_path, failures, is_first):
    parts = ["## Other", failures, "## Runs", FAILOVERS]
    with pytest.raises((InputError, Notice), match="failed election"):
        read(tmp_path, *(parts if is_first else parts[2:] + parts[:2]))


@pytest.mark.parametrize(
    "short",
    [
        "| nodes | election (ms) | heartbeat (ms) |\n|---|---|---|\n| 5 | 150 | 50 |",
        "| system | runs | failover_ms |\n|---|---|---|" + "\n| etcd | 6 | 191 |" * 3,
        "| system | runs | failover_ms |\n|---|---|---|" + "\n| etcd | 6 | 191 |" * 5,
        "| run | trials | failover_ms |\n|---|---|---|\n| nightly | 6 | 191 |",
        "| system | count | failover_ms |\n|---|---|---|" + "\n| etcd | 6 | 191 |" * 5,
        "| nodes | seed | election (ms) |\n|---|---|---|\n| 5 | 42 | 150 |",
        "| run | nodes | election (ms) |\n|---|---|---|\n| nightly | 5 | 150 |",
        "| # | system | failover_ms |\n|---|---|---|\n| 1 | etcd | 191 |\n| 2 | consul | 260 |",
        "| node | election (ms) | tick (ms) |\n|---|---|---|\n| 1 | 150 | 5 |\n| 2 | 200 | 5 |",
    ],
)
@pytest.mark.parametrize("headings", ["run | duration (ms)", "killed node | duration (ms)"])
def test_settings_and_summaries_never_win_over_the_runs(tmp_path, short, headings):
    parts = "## Setup", short, "## Runs", "\n".join([f"| {headings} |", "|---|---|", *ROWS])
    with pytest.raises(InputError, match="choose one with --column: Runs, Setup"):
        read(tmp_path, *parts)
    assert read(tmp_path, *parts, column="Runs") == TIMES_MS


@pytest.mark.parametrize("headings", ["run | gap (ms)", "# | ms", "node | downtime (ms)"])
def test_five_rows_do_not_win_over_a_table_whose_headings_show_runs(tmp_path, headings):
    summary = "| system | failover_ms |\n|---|---|" + "\n| etcd | 191 |" * 5
    runs = "\n".join([f"| {headings} |", "|---|---|", *ROWS])
    with pytest.raises(InputError, match="choose one with --column: Runs, Summary"):
        read(tmp_path, "## Summary", summary, "## Runs", runs)


@pytest.mark.parametrize(
    ("count", "runs"),
    [
        (1, "| round | gap (ms) |\n|---|---|\n" + "\n".join(ROWS)),
        (3, "| test | latency (ms) |\n|---|---|\n" + "\n".join(ROWS)),
        (3, "| gap_ms |\n|---|" + "".join(f"\n| {time_ms} |" for time_ms in TIMES_MS)),
    ],
)
def test_fewer_rows_do_not_win_over_a_table_that_may_list_runs(tmp_path, count, runs):
    summary = "| system | failover_ms |\n|---|---|" + "\n| etcd | 191 |" * count
    with pytest.raises(InputError, match="choose one with --column: Runs, Summary"):
        read(tmp_path, "## Summary", summary, "## Runs", runs)


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize(
    ("headings", "cells"),
    [
        ("round | heartbeat (ms)", "{} | 50"),
        ("test | leader", "Run {} | n1"),
        ("system | run", "etcd | {}"),
    ],
)
@pytest.mark.parametrize("count", [3, 5])
def test_numbered_failovers_are_read_beside_other_runs(tmp_path, headings, cells, count):
    rows = [f"| {cells.format(run)} | {ms} |" for run, ms in enumerate(TIMES_MS[:count], 1)]
    runs = "\n".join([f"| {headings} | failover_ms |", "|---|---|---|", *rows])
    syncs = "| run | fsync_ms |\n|---|---|" + "\n| 1 | 2.5 |" * 10
    assert read(tmp_path, "## Failovers", runs, "## Disk", syncs) == TIMES_MS[:count]


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize(
    ("count", "headings", "row"),
    [
        (2, "sample | fsync_ms", "1 | 2.5"),
        (3, "clients | p99 (ms)", "8 | 12.5"),
        (1, "time | event", "12:00:01 | vote"),
        (4, "step | duration (ms)", "vote | 31"),
        (5, "node | election timeout (ms)", "n1 | 150"),
        (6, "run | fsync_ms", "1 | 2.5"),
    ],
)
def test_unnumbered_failovers_are_read_beside_other_times(tmp_path, count, headings, row):
    rows = [f"| n1 | {time_ms} |" for time_ms in TIMES_MS[:count]]
    runs = "\n".join(["| killed node | failover_ms |", "|---|---|", *rows])
    other = f"| {headings} |\n|---|---|" + f"\n| {row} |" * 10
    assert read(tmp_path, "## Failovers", runs, "## Other", other) == TIMES_MS[:count]


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize(
    ("heading", "labels"),
    [
        ("run", [1]),
        ("run", [1, 2, 3]),
        ("run", ["01", "02", "03"]),
        ("run", ["#1", "#2", "#3"]),
        ("run", ["A", "B", "C"]),
        ("run", [7]),
        ("trial", [1, 2, 4]),
        ("term", [7, 8, 9]),
        ("test", ["01", "02", "03"]),
        ("no.", [1]),
        ("iteration", [0, 1, 2]),
        ("seed", [41, 42]),
        ("seed", [7, 3, 99, 12, 5, 8]),
        ("killed node", ["a", "b", "c", "a", "b", "c"]),
        ("Runs", [1, 2, 3, 4, 5, 6]),
    ],
)
def test_a_few_runs_are_read_beside_a_longer_table_of_other_times(tmp_path, heading, labels):
    rows = [f"| {label} | 1 | {ms} |" for label, ms in zip(labels, TIMES_MS, strict=False)]
    runs = "\n".join([f"| {heading} | elections | failover_ms |", "|---|---|---|", *rows])
    steps = "| step | duration (ms) |\n|---|---|" + "\n| vote | 2.5 |" * 10
    assert read(tmp_path, "## Failovers", runs, "## Steps", steps) == TIMES_MS[: len(labels)]


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize(("heading", "cell"), [("fault", "leader failure"), ("error", "none")])
def test_a_table_that_describes_every_run_lists_only_its_further_runs_as_failed(
    tmp_path, heading, cell
):
    rows = [f"| {run} | {cell} |" for run in range(1, len(TIMES_MS) + 1)]
    other = "\n".join([f"| run | {heading} |", "|---|---|", *rows])
    assert read(tmp_path, "## Runs", FAILOVERS, "## Other", other) == TIMES_MS
    with pytest.raises((InputError, Notice), match="failed election"):
        read(tmp_path, "## Runs", FAILOVERS, "## Other", f"{other}\n| 7 | timeout |")


def test_a_title_selects_one_of_the_pooled_tables(tmp_path):
    parts = "## Fast", FAILOVERS, "## Slow", FAILOVERS.replace("| 182 |", "| 982 |")
    assert read(tmp_path, *parts, column="Fast") == TIMES_MS
    assert read(tmp_path, *parts, column="slow.failover_ms") == [982, *TIMES_MS[1:]]


def test_a_table_does_not_take_the_unit_of_an_earlier_subsection(tmp_path):
    other = "| trial | election_s |\n|---|---|\n| 1 | 9 |\n| 2 | 8 |\n| 3 | 7 |"
    bare = FAILOVERS.replace("failover_ms", "failover")
    parts = "## Slow", "### Details", "All times are in seconds.", other, "## Fast", bare
    assert read(tmp_path, *parts, column="Fast") == TIMES_MS


@pytest.mark.parametrize(
    "row",
    [
        "| Go | >= 1.21 |",
        "| log level | error |",
        "| failed nodes | 1 |",
        "| tolerated failures | 2 |",
        "| timeout | no leader within 10 s |",
        "| failed | 0 |",
    ],
)
def test_ordinary_settings_are_no_failures(tmp_path, row):
    settings = f"| name | value |\n|---|---|\n{row}"
    assert read(tmp_path, "## Setup", settings, "## Runs", FAILOVERS) == TIMES_MS


@pytest.mark.parametrize(
    "code",
    [
        "1. ```sh\n   make\n   ```",
        "```\nf()\n~~~~^^^\n```",
        "````\n```\n````",
    ],
)
def test_titles_follow_any_code_block(tmp_path, code):
    other = "| trial | election_ms |\n|---|---|\n| 1 | 900 |\n| 2 | 950 |"
    assert read(tmp_path, code, "## A", FAILOVERS, "## B", other, column="A") == TIMES_MS


def test_a_heading_wins_over_the_title_of_a_pooled_table(tmp_path):
    with pytest.warns(Notice, match="pooled"):
        times_ms = read(tmp_path, "## Failover", FAILOVERS, "## Two", FAILOVERS, column="failover")
    assert times_ms == 2 * TIMES_MS


def test_comments_keep_their_units_and_may_follow_a_time(tmp_path):
    table = "| run | time |\n|---|---|\n| 1 | 24 |\n| 2 | 31  # slow disk |\n| 3 | 25 |"
    assert read(tmp_path, "<!-- unit: s | host: a -->", table) == [24_000, 31_000, 25_000]


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("title", ["# Leader failure", "# Election timeout", "# Errors"])
@pytest.mark.parametrize("neighbour", ["summary", "table of the same width"])
def test_a_title_that_mentions_a_failure_makes_no_list_of_failed_runs(tmp_path, title, neighbour):
    assert read(tmp_path, title, FAILOVERS, NEIGHBOURS[neighbour]) == TIMES_MS


@pytest.mark.filterwarnings("error")
def test_a_part_has_only_the_failures_below_its_own_title(tmp_path):
    summary = "| outcome | count |\n|---|---|\n| failed | 2 |\n| runs | 8 |"
    parts = "# etcd", FAILOVERS, "# consul", FAILOVERS, summary
    assert read(tmp_path, *parts, column="etcd") == TIMES_MS
    with pytest.raises(InputError, match="may count failed elections"):
        read(tmp_path, *parts, column="consul")


@pytest.mark.filterwarnings("ignore")
def test_a_comment_may_follow_a_failed_run(tmp_path):
    plain = read(tmp_path, f"{FAILOVERS}\n| 7 | failed |")
    assert read(tmp_path, f"{FAILOVERS}\n| 7 | failed # disk full |") == plain
