"""The report that compares scenarios, or sweep points that differ in one key."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any

from ..._util.wording import counted, joined, plural
from ...comparisons.metric_rows import Comparison
from ...comparisons.metrics import plain
from ...comparisons.result import Compared, PairwiseResult, by_metric
from ...comparisons.sweep_points import averaged_pairs, averaged_rows
from ...comparisons.winner import GROUPS_MAX
from ...scenarios.caveats import short_limit
from ...sweeps.export import as_text
from . import metrics
from .comparison_answer import DETAILED_MAX, ComparisonAnswer, Pairs, group_name
from .comparison_notes import doubts_about, notes_on
from .document import CodeText, Document, Figure, Hint, Item, Report, Strong, Table, Topic, TwoLines
from .prices import price_conditions, price_finding, price_notes, price_section
from .side_tables import SideTables
from .words import describe, fault_lines, without_stop_rule

Section = Sequence[Item]
_OTHER_COLUMNS = 38
"""The width that a pair's table needs for the difference and the verdict."""


class ComparisonReport(Report):
    """The report of `raftfast compare` for scenarios and sweeps.

    `source` has the path and the name of a sweep.
    """

    def __init__(self, compared: Compared, source: str = "") -> None:
        self.compared = compared
        self.answer = ComparisonAnswer(compared)
        if compared.by:
            common = list(self.answer.groups) if len(self.answer.groups) == 1 else []
            self.about = [fact for fact in (source, *common) if fact]
        else:
            self.about = self._facts()

    def document(self, width: int | None = None) -> Document:
        doubts = doubts_about(self.answer)
        notes = [*doubts, *self._left_out(width), *notes_on(self.answer)]
        hints = [note for note in notes if isinstance(note, Hint)]
        notes = [note for note in notes if note not in (*doubts, *hints)]
        if len(self.answer.groups) > 1:
            sections = self._groups(width)
        else:
            answer: list[str] = [Strong(self.answer.headline())]
            answer += (doubt for doubt in doubts if doubt not in hints)
            sections = [answer, *self._tables(self.compared.pairs, width)]
        results = self.answer.results
        censored = (result for result in results.values() if result.censored)
        limits = dict.fromkeys(filter(None, (short_limit(result.scenario) for result in censored)))
        sections[0] = [*sections[0], *list(limits)[-1:]]
        if self.compared.prices:
            if self.compared.stalls != "own":
                sections[0] = ["In a newly started cluster, without those stalls:", *sections[0]]
            # Put this table first: choosing depends on both failover time and needless elections.
            sections.insert(0, price_section(self.compared, self.answer.label))
        names = [name for name, result in results.items() if result.scenario.late_events]
        if names:
            # A scenario that is spared its fault looks best, so this must come before the verdict.
            text = f"With {joined(names)}, trials end before a fault begins, so they do not show"
            sections.insert(0, [Strong(f"{text} what that fault costs.")])
        sections += [
            [Topic("Notes"), *notes, *hints],
            self.repeat(),
        ]
        faults = fault_lines(result.scenario for result in results.values())
        return Document(sections, [*self.about, *faults, self._pairing()])

    def json(self) -> object:
        """Return the comparison. For a sweep, add the effect of each value, averaged over all
        groups."""
        if self.compared.by is None:
            return self.compared.to_dict()
        means = [row for mean in self.answer.averages for row in mean.to_dicts()]
        return {**self.compared.to_dict(), "averages": means}

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        """Return a row for each scenario and metric. For a sweep, each row begins with the keys of
        its group."""
        rows = self.compared.rows()
        return list(rows[0]), [[as_text(value) for value in row.values()] for row in rows]

    def figure(self) -> Figure:
        if prices := self.compared.prices:
            from ..plots.trade_off import draw_frontier

            about = without_stop_rule("; ".join(self.about))
            facts = "; ".join([about, price_conditions(self.compared)])
            facts = ". ".join([facts, *price_notes(self.compared)])
            return draw_frontier(
                prices, price_finding(prices, self.answer.label), facts, self.answer.label
            )
        if self.compared.by is None:
            return self._figure_of_scenarios()
        from ..plots.comparison import draw_effects

        means = self.answer.averages
        facts = "; ".join([*self.about, self._pairing()])
        return draw_effects(
            self.compared, means, self.answer.largest(means), facts, self.answer.label
        )

    def _figure_of_scenarios(self) -> Figure:
        from ..plots.comparison import draw_comparison, draw_in_rows
        from ..plots.many_sides import MANY

        compared = self.compared
        title = self.answer.headline()
        # Among curves and differences, a side without a leader would set the scale for all.
        has_stuck = any(side.censored == side.trials for side in compared.sides)
        if len(compared.sides) < (3 if has_stuck else MANY):
            facts = "; ".join([*self.about, self._pairing()])
            return draw_comparison(compared, title, facts, self.answer.label)
        table = self.answer.sides(compared.pairs, only_main=not compared.asked)
        shown = [f"{compared.main_time}.mean", f"{compared.main_time}.p99"]
        if compared.asked:
            shown = table.metrics[:2] or shown
        about = self.about if len(self.about) == 1 else []  # A line for each side would not fit.
        facts = "; ".join([*about, self._pairing()])
        label = self.answer.label
        heading = ""
        if len(self.answer.varied_keys) > 1:
            label = self.answer.short_label
            heading = " / ".join(self.answer.varied_keys)
        names = [label(side.name) for side in compared.sides]
        winners = [table.names.index(name) for name in table.best]
        return draw_in_rows(
            compared,
            table.order,
            shown,
            title,
            facts,
            names=names,
            winners=winners,
            heading=heading,
        )

    def files(self) -> Mapping[str, str]:
        return {
            f"Scenario {name}": result.scenario.to_toml()
            for name, result in self.answer.results.items()
        }

    def _tables(self, pairs: Pairs, width: int | None) -> list[Section]:
        """Return a table for each of a few pairs, or one table with a row for each side."""
        tables = SideTables(self.answer, pairs, width)
        if len(pairs) > DETAILED_MAX:
            first, *others = tables.differences() or [[]]
            return [[Topic("Differences"), *first], *others]
        values = tables.values() if width is None and len(pairs) > 1 else []
        details = [self._details(pair, width) for pair in pairs]
        return [[Topic("Values"), *values], [Topic("Differences"), *details[0]], *details[1:]]

    def _details(self, pair: PairwiseResult, width: int | None) -> Section:
        """Return the table of a pair. Names that are too long for its headings precede it."""
        answer = self.answer
        rows = self.compared.shown_rows(pair)
        both = self.compared.reference, pair.name
        labels = [answer.label(name) for name in both]
        longest_metric = max((len(row.metric) for row in rows), default=0)
        if width is None or len("".join(labels)) + longest_metric <= width - _OTHER_COLUMNS:
            return [metrics.details(rows, labels, width)]
        values = [answer.short_label(name) for name in both]
        if max(map(len, values)) > width // 4:
            title = f"{labels[1]} against the reference {labels[0]}:"
            return [title, metrics.details(rows, ["reference", "other"], width)]
        table = metrics.details(rows, values, width)
        keys = TwoLines(" / ".join(answer.varied_keys))
        return [table._replace(header=[keys, *table.header[1:]])]

    def _left_out(self, width: int | None) -> list[str]:
        """Return a note on the groups of points that are not shown."""
        count = len(self.answer.groups)
        if width and count > 1:
            return [Hint(f"To see each of the {count:,} groups, use --format csv or json.")]
        if count > GROUPS_MAX:
            return [f"The {count:,} groups are too many to list."]
        return []

    def _groups(self, width: int | None) -> list[Section]:
        """Return the average effect of each value over several groups of points."""
        means = self.answer.averages
        groups = self.answer.groups
        size = len({group_name(pair.group) for pair in averaged_pairs(self.compared)})
        averaged = f"These are averages over {counted(size, 'group')} of points."
        found = self._rows_of_groups()
        counts = _verdict_counts(found, len(groups))
        if any(len({row.verdict for row in rows}) > 1 for rows in found.values()):
            averaged += " The verdicts differ between the groups."
        averaged += self._partial_averages()
        if censored := len(groups) - size:
            averaged += (
                f" In {counted(censored, 'other group')}, all trials reached the time limit."
            )
        sections: list[Section] = [[Strong(self.answer.largest(means)), averaged]]
        sections += self._tables(means, width)
        title = "Number of groups with each verdict, and the range of their ratios:"
        sections.append([Topic("Groups of points"), title, counts])
        if width is None and len(groups) <= GROUPS_MAX:
            for name, pairs in groups.items():
                sections.append([Strong(name), *SideTables(self.answer, pairs, width).values()])
        return sections

    def _partial_averages(self) -> str:
        """Return a sentence on the shown metrics that only some groups can measure."""
        pairs = averaged_pairs(self.compared)
        sometimes = frozenset.union(*(pair.inapplicable for pair in pairs))
        sometimes -= frozenset.intersection(*(pair.inapplicable for pair in pairs))
        shown = by_metric(map(self.compared.shown_rows, self.answer.averages))
        partial = [metric for metric in shown if metric in sometimes]
        if not partial:
            return ""
        return f" Groups that cannot measure {joined(partial, 'or')} are left out of that average."

    def _rows_of_groups(self) -> dict[tuple[str, str], list[Comparison]]:
        """Return the rows of all groups, by value and main metric."""
        found: dict[tuple[str, str], list[Comparison]] = {}
        main = {
            plain(row.metric)
            for mean in self.answer.averages
            for row in self.answer.main_rows(mean)
        }
        pairs = averaged_pairs(self.compared)
        for mean in self.answer.averages:
            for row in averaged_rows([pair for pair in pairs if pair.name == mean.name]):
                if plain(row.metric) in main:
                    names = self.answer.label(mean.name), CodeText(plain(row.metric))
                    found.setdefault(names, []).append(row)
        return found

    def _facts(self) -> list[str]:
        """Describe the compared scenarios, in one line if they are alike or variants of one
        scenario."""
        names = list(self.answer.results)
        scenarios = [result.scenario for result in self.answer.results.values()]
        described = [describe(scenario) for scenario in scenarios]
        first, *others = described
        if varied := self.compared.varied:
            common = (fact for fact in first if all(fact in other for other in others))
            lines = [f"{len(names)} variants of {' and '.join(varied)}: {', '.join(common)}"]
            if "strategy" in varied and not self.answer.is_ranking:
                own = (scenario for scenario in scenarios if scenario.parameters)
                lines += dict.fromkeys(describe(scenario)[-1] for scenario in own)
            return lines
        if any(other != first for other in others):
            return [
                f"{name}: {', '.join(what)}" for name, what in zip(names, described, strict=True)
            ]
        return [f"{joined(names)}: {', '.join(first)}"]

    def _pairing(self) -> str:
        """Describe the number of trials, and whether the trials are compared in pairs."""
        compared = self.compared
        many = {side.trials for side in compared.sides}
        count = f"{min(many):,}" if len(many) == 1 else f"{min(many):,} to {max(many):,}"
        head = f"{count} {plural('trial', max(many))} each"
        if compared.paired:
            seed = compared.sides[0].seed
            return f"{head}, paired by using the same random numbers (seed {seed})"
        if compared.by is None:
            return f"{head}, unpaired: the seeds differ"
        if any(pair.paired for pair in compared.pairs):
            return f"{head}, paired where both points have samples, else unpaired"
        return f"{head}, unpaired"


def _verdict_counts(found: Mapping[tuple[str, str], list[Comparison]], groups: int) -> Table:
    """Return a table of how many groups have each verdict. The counts of a row sum to `groups`."""
    verdicts = ["lower", "higher", "same", "undecided"]
    if any(len(own) < groups for own in found.values()):
        verdicts.append("left out")
    rows = []
    for start, own in found.items():
        count = Counter(row.verdict for row in own)
        count["left out"] = groups - len(own)
        rows.append((*start, *(f"{count[verdict]:,}" for verdict in verdicts), _ratios(own)))
    return Table(["", "", *verdicts, "ratio"], rows, (0, 1), 1, keys=(0, 1))


def _ratios(rows: Sequence[Comparison]) -> str:
    """Return the range of the groups' ratios, because the slowest groups dominate an average."""
    ratios = sorted(row.ratio for row in rows if row.ratio is not None)
    if len(ratios) < len(rows):
        return ""
    ends = [f"{end:.2f}" if end < 10 else f"{end:.0f}" for end in (ratios[0], ratios[-1])]
    return " to ".join(dict.fromkeys(ends))
