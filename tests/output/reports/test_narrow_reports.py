"""Whatever the width or the format, a report keeps its rows apart and its numbers whole."""

import html
import random
import re
from functools import cache

import pytest

import raftfast
from raftfast._util.arguments import running_command
from raftfast._util.wording import shorten
from raftfast.output.formats import md, table
from raftfast.output.pages.html import fragment
from raftfast.output.pages.notebook import report
from raftfast.output.reports.document import Hint, Listing, Medium, Table
from raftfast.output.reports.sweep.report import SweepReport
from tests.support.examples import examples
from tests.support.rankings import points_report

AXES = {
    "election-timeout": [1000, 1500],
    "heartbeat-interval": [50, 100],
    "nodes": [3, 5],
    "latency": [1, 25],
}
FORMS = (60, 80, 120, "md", "html")
NUMBER = re.compile(r"\d+(?:\.\d+)?")


def axes(count):
    return dict(list(AXES.items())[:count])


@cache
def reports():
    """Return each report with the words of each row that must appear in it."""
    found = []
    for count in range(1, 5):
        points = raftfast.sweep("etcd", vary=axes(count), trials=40, jobs=1)
        found.append((SweepReport.of(points, None, None, ["election_ms.p50"]), []))
        for more in None, ["messages", "terms", "campaigns", "election_ms.p90"]:
            found.append((points_report(points, count=16, more=more), []))
        compared = raftfast.compare("etcd", vary=axes(count), trials=40, jobs=1)
        rows = [list(label.values.values()) for label in compared.labels.values()]
        found.append((report(compared), rows if len(rows) > 5 else []))
    formulas = [f"low_ms + {step}*server + 5*u + 0*lost + 0*nodes" for step in range(100, 130)]
    for count, metrics in (2, ()), (7, ["mean", "p50"]), (30, ()):
        strategies = formulas[:count]
        compared = raftfast.compare("paper", strategies=strategies, trials=40, metrics=metrics)
        found.append((report(compared), [[name] for name in strategies]))
    ranked = ["uniform", formulas[0]]
    board = raftfast.rank("paper", ranked, trials=100, verify=False, fixed_parameters=True)
    found.append((report(board), [[name] for name in ranked]))
    verdict = raftfast.check("etcd", trials=40, thresholds={"p50": "<= 900", "mean": "<= 9000"})
    found.append((report(verdict), [["election_ms.p50"], ["election_ms.mean"]]))
    return found


def rendered(shown, form, monkeypatch):
    if form == "md":
        return md.text(shown).replace("\\", "")
    if form == "html":
        rows = fragment(shown).replace("</td>\n", " ")
        return html.unescape(re.sub(r"<[^>]*>", "", rows))
    monkeypatch.setenv("COLUMNS", str(form))
    return table.text(shown)


def has_line_with(text, cells):
    pattern = ".*".join(rf"(?<![\d.]){re.escape(cell.strip())}(?!\d)" for cell in cells)
    return re.search(pattern, text) is not None


@pytest.mark.slow
def test_rows_stay_apart_and_numbers_whole_at_any_width(rough_rates, monkeypatch):
    draw = random.Random(1)
    cases = [(case, form) for case in reports() for form in FORMS]
    cases += [(draw.choice(reports()), draw.randint(60, 120)) for _ in range(examples(20))]
    for (shown, sides), form in cases:
        text = rendered(shown, form, monkeypatch)
        medium = Medium.terminal(form) if isinstance(form, int) else Medium.MARKUP
        assert "…" not in text, text
        for cells in sides:
            assert has_line_with(text, cells) or cells[0] in " ".join(text.split()), (cells, text)
        items = [item for section in shown.document(medium).sections for item in section]
        for one in (item for item in items if isinstance(item, Table)):
            keys = [tuple(row[k] for k in one.keys) for row in one.rows]
            # A line with only a name heads the rows below it, and may recur under each status.
            named = [key for key, row in zip(keys, one.rows, strict=True) if any(row[1:])]
            assert len(set(named)) == len(named) or "threshold" in one.header, text
            for row, row_keys in zip(one.rows, keys, strict=True):
                assert has_line_with(text, row_keys), (row_keys, text)
                needed = " ".join(cell for k, cell in enumerate(row) if k not in one.spare)
                assert set(NUMBER.findall(needed)) <= set(NUMBER.findall(text)), (row, text)
        if medium.is_terminal:
            assert max(map(len, text.splitlines())) <= medium.width, text


def lines_of(items, width, monkeypatch):
    monkeypatch.setenv("COLUMNS", str(width))
    return table.text(Listing(lambda _: items)).splitlines()


def test_spare_columns_go_first_then_headings_wrap_and_then_the_table_is_split(monkeypatch):
    header = ["election-timeout", "heartbeat-interval", "election time", "95 % interval", "other"]
    row = ["1000", "50", "123456.7", "123400.1 to 123500.2", "7"]
    one = Table(header, [row], (), spare=[4], keys=(0, 1))

    def rows(width):
        return [line.split() for line in lines_of([one], width, monkeypatch) if "1000" in line]

    interval = row[3].split()
    assert rows(80) == [[*row[:3], *interval, "7"]]
    assert rows(75) == rows(55) == [[*row[:3], *interval]]
    assert len(lines_of([one], 75, monkeypatch)) == 2
    assert rows(45) == [row[:3], [*row[:2], *interval]]


def test_a_long_name_gets_its_own_line(monkeypatch):
    name = "build/" * 8 + "1000"
    lines = lines_of([Table(["", "mean"], [[name, "123456.7"], ["b", "2.5"]])], 55, monkeypatch)
    assert [line.split() for line in lines] == [["mean"], [name], ["123456.7"], ["b", "2.5"]]
    assert len(lines[2]) == len(lines[3]) == 55


def test_only_a_command_prints_hints_and_only_two_lines_of_them(monkeypatch):
    items = ["answer", Hint("first"), Hint("long " * 20), "warning", Hint("second"), Hint("third")]
    with running_command():
        assert lines_of(items, 80, monkeypatch) == ["answer", "first", "warning", "second"]
    assert lines_of(items, 80, monkeypatch) == ["answer", "warning"]
    assert "first" not in fragment(Listing(lambda _: items))


@pytest.mark.parametrize("most", range(8, 44))
def test_shortening_cuts_no_number(most):
    text = "election-timeout=1500, loss=0.125, nodes=31, latency=2500"
    assert set(NUMBER.findall(shorten(text, most))) <= set(NUMBER.findall(text))
