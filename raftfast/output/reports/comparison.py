"""The report that compares scenarios, or sweep points that differ in one key."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any

from ..._util.wording import counted, joined, plural, shorten_all
from ...comparisons.metric_rows import Comparison
from ...comparisons.metrics import plain
from ...comparisons.result import Compared, PairwiseResult, by_metric
from ...comparisons.sweep_points import averaged_pairs, averaged_rows
from ...comparisons.winner import GROUPS_MAX
from ...scenarios.caveats import short_limit
from ...sweeps.export import as_text
from . import metrics
from .comparison_answer import DETAILED_MAX, ComparisonAnswer, Pairs, group_name
from .comparison_notes import notes_on
from .document import CodeText, Document, Figure, Item, Report, Strong, Table, Topic
from .prices import price_conditions, price_finding, price_notes, price_section
from .words import describe, fault_lines, without_stop_rule

Section = Sequence[Item]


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
        if len(self.answer.groups) > 1:
            sections = self._groups(width)
        else:
            sections = [[Strong(self.answer.headline())], *self._tables(self.compared.pairs, width)]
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
            [Topic("Notes"), *notes_on(self.answer), *self._left_out(width)],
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
        facts = "; ".join([*self.about, self._pairing().partition(";")[0]])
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
        table = self.answer.sides(compared.pairs)
        shown = [f"{compared.main_time}.mean", f"{compared.main_time}.p99"]
        if compared.asked:
            shown = table.metrics[:2] or shown
        about = self.about if len(self.about) == 1 else []  # A line for each side would not fit.
        facts = "; ".join([*about, self._pairing()])
        return draw_in_rows(compared, table.order, shown, title, facts)

    def files(self) -> Mapping[str, str]:
        return {
            f"Scenario {name}": result.scenario.to_toml()
            for name, result in self.answer.results.items()
        }

    def _tables(self, pairs: Pairs, width: int | None) -> list[Section]:
        """Return a table for each pair, or one table of all sides. An HTML report has both."""
        has_sides = len(pairs) > (DETAILED_MAX if width else 1)
        sides = [Topic("Values"), *self.answer.sides(pairs).items(width)] if has_sides else []
        detailed = () if width and has_sides else pairs[:GROUPS_MAX]
        details: list[Section] = [[self._details(pair, width)] for pair in detailed]
        first = details[0] if details else []
        return [sides, [Topic("Differences"), *first], *details[1:]]

    def _details(self, pair: PairwiseResult, width: int | None) -> Table:
        names = list(dict.fromkeys(side.name for side in self.compared.sides))
        labels = [self.answer.label(name) for name in names]
        two_longest = sorted(len(label) for label in labels)[-2:]
        if width and sum(two_longest) > width // 3:
            values = [re.sub(r"[\w.-]+=", "", label) for label in labels]
            if len(set(values)) == len(values):
                labels = values
            labels = shorten_all(labels, width // 6)
        both = [labels[names.index(name)] for name in (self.compared.reference, pair.name)]
        return metrics.details(self.compared.shown_rows(pair), both, width)

    def _left_out(self, width: int | None) -> Section:
        """Return a note on where to find the differences that are not shown."""
        if len(self.answer.groups) > (1 if width else GROUPS_MAX):
            return [
                f"To see each of the {len(self.answer.groups):,} groups, use --format csv or json."
            ]
        if max(map(len, self.answer.groups.values())) > (DETAILED_MAX if width else GROUPS_MAX):
            return ["To see all differences with their intervals, use --format csv or json."]
        return []

    def _groups(self, width: int | None) -> list[Section]:
        """Return the average effect of each value over several groups of points."""
        means = self.answer.averages
        groups = self.answer.groups
        size = len({group_name(pair.group) for pair in averaged_pairs(self.compared)})
        averaged = f"These are averages over {counted(size, 'group')} of points."
        counts = self._verdict_counts()
        if any(sum(count != "0" for count in row[2:-1]) > 1 for row in counts.rows):
            averaged += " The verdicts differ between the groups."
        averaged += self._partial_averages()
        if censored := len(groups) - size:
            averaged += (
                f" In {counted(censored, 'other group')}, all trials reached the time limit."
            )
        sections: list[Section] = [[Strong(self.answer.largest(means)), averaged]]
        sections += self._tables(means, width)
        sections.append([Topic("Groups of points"), counts])
        if width is None and len(groups) <= GROUPS_MAX:
            for name, pairs in groups.items():
                sections.append([Strong(name), *self.answer.sides(pairs).items(width)])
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

    def _verdict_counts(self) -> Table:
        """Return a table of how many groups have each verdict, by value and metric."""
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
        verdicts = ("lower", "higher", "same", "undecided")
        rows = []
        for start, own in found.items():
            count = Counter(row.verdict for row in own)
            rows.append((*start, *(f"{count[verdict]:,}" for verdict in verdicts), _ratios(own)))
        return Table(["groups", "", *verdicts, "ratio"], rows, (0, 1), 1)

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
        return (
            f"{head}, unpaired; for a paired comparison with narrower intervals, run the sweep "
            "with --samples"
        )


def _ratios(rows: Sequence[Comparison]) -> str:
    """Return the range of the groups' ratios, because the slowest groups dominate an average."""
    ratios = sorted(row.ratio for row in rows if row.ratio is not None)
    if len(ratios) < len(rows):
        return ""
    ends = [f"{end:.2f}" if end < 10 else f"{end:.0f}" for end in (ratios[0], ratios[-1])]
    return " to ".join(dict.fromkeys(ends))
