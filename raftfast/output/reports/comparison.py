"""The report that compares scenarios, or sweep points that differ in one key."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from functools import cached_property
from typing import TYPE_CHECKING, Any

from ..._util.wording import counted, joined, plural, time
from ...comparisons.api import MAX_TRIALS
from ...comparisons.metrics import OF_LEASES, is_rate
from ...comparisons.result import Compared, PairwiseResult
from ...comparisons.sides import Trials
from ...comparisons.sweep_points import averages, text_of
from ...comparisons.verdicts import rounded
from ...comparisons.winner import GROUPS_MAX, ties_of
from ...scenarios.range_parts import short_name
from ...statistics.differences import ALPHA
from ...statistics.metric import Metric
from ...sweeps.export import as_text
from . import metrics
from .document import Aside, Document, Figure, Item, Report, Strong, Table, Topic
from .fairness import warnings_about
from .rates import crashes_text, often, stalls_text, without_leader
from .words import describe, fault_lines

if TYPE_CHECKING:
    from ...comparisons.prices import Price
    from ...runs.long_run.expectation import Expectation

_DETAILED_MAX = 4
"""The maximum number of scenarios whose differences are shown on a terminal. If there are more,
only their values are shown."""

_NAME_BESIDE_PRICES = 15
"""With longer names, the table of prices needs a shorter heading to fit 80 columns."""

_CORRECTIONS = {"holm": "Holm", "bh": "Benjamini-Hochberg"}

Pairs = Sequence["PairwiseResult"]
Section = Sequence[Item]


class ComparisonReport(Report):
    """The report of `raftfast compare` for scenarios and sweeps.

    `source` has the path and the name of a sweep, and `labels` are shorter names for tables.
    """

    def __init__(
        self,
        compared: Compared,
        source: str = "",
        varied: Sequence[str] = (),
        labels: Mapping[str, str] | None = None,
    ) -> None:
        self.compared = compared
        self.results = {x.name: x.result for x in compared.sides if x.result is not None}
        self.labels = labels or {}
        self.groups: dict[str, list[PairwiseResult]] = {}
        for pair in compared.pairs:
            self.groups.setdefault(_common(pair.group), []).append(pair)
        # It is easier to choose among many strategies if the fastest comes first.
        self.is_ranking = [*varied] == ["strategy"] and len(compared.pairs) > _DETAILED_MAX
        self.about = [*filter(None, [source])] if compared.by else self._facts(varied)

    @cached_property
    def _averages(self) -> Pairs:
        return averages(self.compared)

    @cached_property
    def _ties(self) -> dict[str, list[bool]] | None:
        if len(self.results) < 3:
            return None
        return ties_of(self.compared, self.compared.pairs, [*map(Trials.of, self.results.values())])

    def document(self, width: int | None = None) -> Document:
        sections = self._scenarios(width) if self.compared.by is None else self._points(width)
        if self.results:
            labelled = {self._label(name): x for name, x in self.results.items()}
            sections.insert(1, warnings_about(labelled))
        if self.compared.prices:
            # Put this table first: choosing depends on both failover time and needless elections.
            sections.insert(0, _price_section(self.compared, self._label))
        if names := [name for name, x in self.results.items() if x.scenario.late_events]:
            # A scenario that is spared its fault looks best, so this must come before the verdict.
            text = f"With {joined(names)}, trials end before a fault begins, so they do not show"
            sections.insert(0, [Strong(f"{text} what that fault costs.")])
        sections += [self._left_out(width), [Topic("Notes"), *self._notes(width)], self.repeat()]
        faults = fault_lines(result.scenario for result in self.results.values())
        return Document(sections, [*self.about, *faults, self._pairing()])

    def json(self) -> object:
        """Return the comparison. For a sweep, add the effect of each value, averaged over all
        groups."""
        if self.compared.by is None:
            return self.compared.to_dict()
        means = [row for mean in self._averages for row in mean.to_dicts()]
        return {**self.compared.to_dict(), "averages": means}

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        """Return a row for each scenario and metric. For a sweep, each row begins with the keys of
        its group."""
        rows = self.compared.rows()
        return [*rows[0]], [[as_text(value) for value in row.values()] for row in rows]

    def figure(self) -> Figure:
        if prices := self.compared.prices:
            from ..plots.trade_off import draw_frontier

            facts = f"{'; '.join(self.about)}; {_price_conditions(self.compared)}"
            return draw_frontier(prices, _price_finding(prices, self._label), facts, self._label)
        if self.compared.by is None:
            from ..plots.comparison import draw_comparison

            facts = "; ".join([*self.about, self._pairing()])
            return draw_comparison(self.compared, self._sentences()[0], facts, self._label)
        from ..plots.comparison import draw_effects

        means = self._averages
        facts = "; ".join([*self.about, self._pairing().partition(";")[0]])
        return draw_effects(self.compared, means, self._largest(means), facts, self._label)

    def files(self) -> Mapping[str, str]:
        return {f"Scenario {x}": y.scenario.to_toml() for x, y in self.results.items()}

    def _label(self, name: str) -> str:
        by = self.compared.by
        return self.labels.get(name, name) if by is None else f"{short_name(by)}={name}"

    def _against(self, pair: PairwiseResult) -> str:
        return f"{self._label(pair.name)} compared with {self._label(self.compared.reference)}"

    def _finding(self, pair: PairwiseResult) -> str:
        first, *others = metrics.verdicts(self.compared.shown_rows(pair), self.compared.band)
        name, reference = map(self._label, (pair.name, self.compared.reference))
        rest = "".join(f" {clause[0].upper()}{clause[1:]}." for clause in others)
        return f"With {name} instead of {reference}, {first}.{rest}"

    def _largest(self, means: Pairs) -> str:
        """Return a sentence with the verdicts on the value that has the largest effect."""
        return self._finding(max(means, key=lambda mean: abs(mean.rows[0].difference or 0.0)))

    def _sides(self, pairs: Pairs) -> metrics.SideTable:
        reference, shown = self.compared.reference, self.compared.shown_rows
        return metrics.SideTable(
            reference, pairs, shown, self._label, is_ranking=self.is_ranking,
            ties=self._ties or pairs[0].ties,
        )  # fmt: skip

    def _sentences(self) -> list[str]:
        """Return the findings as sentences, the most important first."""
        pairs = self.compared.pairs
        groups = [[*map(self._label, names)] for names in self._identical()]
        same = [f"{joined(names)} give identical results, trial for trial." for names in groups]
        if groups and len(groups[0]) == len(self.compared.sides):
            return same
        best = self._sides(pairs).best_sentence() or "No scenario is clearly the best."
        detailed = pairs if len(pairs) <= _DETAILED_MAX else ()
        findings = (self._finding(x) for x in detailed if not self._repeats_reference(x))
        return [*([best] if len(pairs) > 1 else []), *findings, *same]

    def _scenarios(self, width: int | None) -> list[Section]:
        pairs = self.compared.pairs
        # With only two scenarios, an HTML report shows their values in the table of differences.
        sides = self._sides(pairs).items(width) if width or len(pairs) > 1 else []
        first, *others = self._differences(pairs, width) or [[]]
        return [
            [*map(Strong, self._sentences())],
            [Topic("Values"), *sides],
            [Topic("Differences"), *first],
            *others,
        ]

    def _differences(self, pairs: Pairs, width: int | None) -> list[Section]:
        """Return a table of differences for each pair, unless there are too many pairs."""
        every, rows = self.compared.pairs, self.compared.shown_rows
        few = every if len(every) <= _DETAILED_MAX else ()
        # If there is only one pair, the headline of an HTML report already names it.
        is_named = width is None and len(every) == 1
        return [
            [
                *([] if is_named else [Aside(self._against(pair))]),
                metrics.details(rows(pair), width, self.compared.band),
            ]
            for pair in pairs
            if pair in (few if width else every[:GROUPS_MAX])
            and not (width and self._repeats_reference(pair))
        ]

    def _left_out(self, width: int | None) -> Section:
        """Return a note on where to find the differences that are not shown."""
        if len(self.groups) > GROUPS_MAX:
            return [f"To see each of the {len(self.groups):,} groups, use --format csv or json."]
        if (more := len(self.compared.pairs) - GROUPS_MAX) > 0 and width is None:
            return [f"To see {counted(more, 'more comparison')}, use --format csv."]
        if len(self.compared.pairs) > _DETAILED_MAX and width:
            return ["To see all differences with their intervals, use --format md, csv or json."]
        return []

    def _points(self, width: int | None) -> list[Section]:
        """Return the average effect of each value, the verdict counts, and then the results for
        each group of points."""
        compared, groups = self.compared, self.groups
        names = list(dict.fromkeys(pair.name for pair in compared.pairs))
        others = ", ".join(names) if len(names) <= _DETAILED_MAX else f"{len(names)} values"
        many = f"{len(groups):,} groups of points" if len(groups) > 1 else "points"
        means = self._averages
        what = f"This compares {compared.by} = {others} with {compared.reference}"
        sections: list[Section] = [
            [
                *([] if width else [Strong(self._largest(means))]),
                Strong(f"{what}, in {many} that differ only in this key."),
            ]
        ]
        if len(groups) > 1:
            findings = map(self._finding, means[:GROUPS_MAX])
            texts = [f"{finding} This is the average over all groups." for finding in findings]
            if len(means) <= _DETAILED_MAX:
                tables = (
                    metrics.details(compared.shown_rows(mean), width, self.compared.band)
                    for mean in means
                )
                sections += [[item] for pair in zip(texts, tables, strict=True) for item in pair]
            else:
                sections.append(texts)
        sections.append([Topic("Groups of points"), self._verdict_counts()])
        # More tables would push the averages out of sight.
        for common, pairs in groups.items() if len(groups) <= GROUPS_MAX else ():
            title = [Strong(common)] if common else []
            sections.append([*title, *self._sides(pairs).items(width)])
            sections += self._differences(pairs, width)
        return sections

    def _verdict_counts(self) -> Table:
        """Return a table of how many groups have each verdict, by value and metric."""
        counts: dict[tuple[str, str], Counter[str]] = {}
        for pair in self.compared.pairs:
            for row in self.compared.shown_rows(pair):
                names = self._label(pair.name), row.metric
                counts.setdefault(names, Counter())[row.verdict] += 1
        verdicts = ("lower", "higher", "same", "undecided")
        rows = [(*names, *(f"{count[x]:,}" for x in verdicts)) for names, count in counts.items()]
        return Table(["", "", *verdicts], rows, (0, 1))

    def _facts(self, varied: Sequence[str]) -> list[str]:
        """Describe the compared scenarios, in one line if they are alike or variants of one
        scenario."""
        names = [*self.results]
        first, *others = described = [describe(x.scenario) for x in self.results.values()]
        if varied:
            common = (fact for fact in first if all(fact in other for other in others))
            lines = [f"{len(names)} variants of {' and '.join(varied)}: {', '.join(common)}"]
            if "strategy" in varied and not self.is_ranking:
                own = (x.scenario for x in self.results.values() if x.scenario.parameters)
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

    def _legend(self) -> list[str]:
        """Explain the verdicts and the p-values."""
        compared = self.compared
        tests = compared.tests
        band = f"{100 * compared.band:g} %"
        shown = [row for pair in compared.pairs for row in compared.shown_rows(pair)]
        parts = []
        if compared.by is not None or any(row.verdict == "same" for row in shown):
            parts.append(f'"Same" means that the whole interval is within {band} of the reference.')
        if compared.correction == "none":
            parts.append("The p-values are not corrected for the number of metrics.")
        elif not tests:
            parts.append("All p-values are 1, because no trials differ.")
        elif tests > 1:
            method = _CORRECTIONS[compared.correction]
            parts.append(f"The p-values are corrected for {tests:,} tests ({method}).")
            if any(x.verdict == "undecided" and x.p < ALPHA <= x.p_corrected for x in shown):
                parts.append("The intervals are uncorrected, so they can exclude 0 by chance.")
            if len(self.groups) > 1:
                parts.append("The p-values of the averages are corrected separately.")
        return parts

    def _notes(self, width: int | None) -> list[str]:
        """Return notes on how to read the tables, and on how to settle undecided verdicts."""
        compared = self.compared
        shown = [row for pair in compared.pairs for row in compared.shown_rows(pair)]
        has_details = compared.by is not None or not (width and self._left_out(width))
        parts = self._legend() if has_details else []
        if any(is_rate(row.metric) for row in shown):
            parts.append("Rates are in per cent.")
        every = {row.metric for pair in compared.pairs for row in pair.rows}
        seen = {row.metric for row in shown}
        if compared.only_shown:
            parts.append("Only the main metrics were compared; for all, add --metrics all.")
        elif len(seen) < len(every):
            parts.append(f"To see {counted(len(every - seen), 'more metric')}, add --metrics all.")
        notes = [" ".join(parts)] if parts else []
        scenarios = [result.scenario for result in self.results.values()]
        notes += dict.fromkeys(filter(None, (scenario.strategy_note for scenario in scenarios)))
        notes += dict.fromkeys(text for scenario in scenarios for text in scenario.caveats)
        if len({x.strategy for x in scenarios}) > 1 and len({x.network for x in scenarios}) > 1:
            notes.append(
                "The scenarios differ in their network as well as in their strategy. For a verdict "
                "on the strategies alone, compare them on one network at a time, with -p."
            )
        if "needless_campaigns.mean" in seen and len({x.protocol.pre_vote for x in scenarios}) > 1:
            notes.append("Needless campaigns include pre-votes, which depose no leader.")
        limits_ms = {scenario.stop.horizon_ms for scenario in scenarios}
        if len(limits_ms) > 1 and any(side.censored for side in compared.sides):
            notes.append(
                "The scenarios have different limits (stop.limit_ms). Each is compared with the "
                "reference up to the shorter limit of the two."
            )
        if compared.looks > 1:
            notes.append(
                f"Testing stopped after {compared.look} of at most {compared.looks} rounds of "
                "trials. The p-values and intervals allow for the repeated testing."
            )
        if compared.skipped:
            notes.append(
                f"Left out: {counted(compared.skipped, 'group')} without a point with "
                f"{compared.reference}, or without another point to compare it with."
            )
        return notes + [f"{text}." for text in self._open()]

    def _open(self) -> list[str]:
        """Return one line of advice if any verdict is undecided."""
        compared = self.compared
        pairs = self._averages if len(self.groups) > GROUPS_MAX else compared.pairs
        rows = [x for pair in pairs for x in compared.shown_rows(pair) if x.verdict == "undecided"]
        if not rows:
            return []
        if all(Metric.of(row.metric).statistic == "max" for row in rows):
            return ["A maximum has no interval, so it gets no verdict"]
        more = [row.more_trials for row in rows if row.more_trials is not None]
        start = f"{len(rows):,} verdicts are" if len(rows) > 1 else "One verdict is"
        if len(more) == len(rows):
            advice = f"about {rounded(max(more)):,} more trials would settle"
            return [f"{start} undecided; {advice} {'them' if len(rows) > 1 else 'it'}"]
        if compared.by is not None:
            return [f"{start} undecided; to add trials, repeat the sweep with a larger -n"]
        can_go_on = compared.looks == 1 and compared.trials < MAX_TRIALS and not compared.is_settled
        return [f"{start} undecided; to add trials, use {'--until decided' if can_go_on else '-n'}"]

    def _identical(self) -> list[list[str]]:
        """Return the groups of scenarios whose trials are all the same."""
        groups: dict[str, list[str]] = {}
        for side in self.compared.sides:
            if side.result is not None:
                # The digest leaves out the leases.
                leases = [side.result.histograms().total(x) for x in OF_LEASES]
                groups.setdefault(f"{side.digest}{leases}", []).append(side.name)
        return [names for names in groups.values() if len(names) > 1]

    def _repeats_reference(self, pair: PairwiseResult) -> bool:
        return any({pair.name, self.compared.reference} <= {*x} for x in self._identical())


def _common(group: Mapping[str, Any]) -> str:
    return ", ".join(f"{key} = {text_of(value)}" for key, value in group.items())


def _price_conditions(compared: Compared) -> str:
    """Describe the crashes and stalls that the estimates assume."""
    crashes, stalls = crashes_text(compared.crashes_per_month), compared.stalls
    if stalls is None or isinstance(stalls, str):
        return f"{crashes}, and stalls as the scenario says"
    return f"{crashes}, with {stalls_text(*stalls)}"


def _precision(figures: Sequence[Expectation]) -> str:
    """Return a sentence on the widest confidence intervals in the table of prices."""
    failover, needless = (
        max(
            (
                x.interval(name)[1] / value - 1
                for x in figures
                if (value := getattr(x, name)) > least
            ),
            default=0.0,
        )
        for name, least in (("failover_ms", 0.0), ("needless_per_month", 0.1))
    )
    rates = f"; rates above 0.1 a month, to {math.ceil(100 * needless)} %" if needless else ""
    return f"Mean failovers are accurate to {math.ceil(100 * failover)} %{rates} (95 % intervals)."


def _price_finding(prices: Sequence[Price], label: Callable[[str], str]) -> str:
    """Return a sentence that names the unbeaten scenarios, fastest first."""
    best = sorted((x for x in prices if not x.beaten_by), key=lambda x: x.expectation.failover_ms)
    if best[0].expectation.leaderless == 1:
        return "None of these scenarios replaces a crashed leader."
    names = [label(price.name) for price in best]
    if len(names) == 1:
        own, others = (
            best[0].expectation,
            [x.expectation for x in prices if x.expectation.leaderless < 1],
        )
        is_fastest = all(own.failover_ms <= x.failover_ms for x in others)
        has_fewest = all(own.needless_per_month <= x.needless_per_month for x in others)
        failover = "the fastest failover" if is_fastest else "about the fastest failover"
        fewer = "fewer" if has_fewest else "noticeably fewer"
        return f"{names[0]} has {failover}, and no other has {fewer} needless elections."
    return f"These offer the best trade-offs, fastest failover first: {joined(names)}."


def _price_section(compared: Compared, label: Callable[[str], str]) -> list[Item]:
    """Return the finding and a table of the scenarios, from the fastest failover to the slowest."""
    prices, rows = compared.prices, []
    for price in sorted(prices, key=lambda price: price.expectation.failover_ms):
        what = price.expectation
        cells = ["never", "", "", ""]
        if what.leaderless != 1:
            cells = [time(what.failover_ms), time(what.failover_p99_ms)]
            cells += [often(what.needless_per_month), without_leader(what.outage_ms_per_month)]
        rows.append([label(price.name), *cells, "beaten" if price.beaten_by else ""])
    has_room = max(len(row[0]) for row in rows) <= _NAME_BESIDE_PRICES
    header = [
        "",
        "failover",
        "99 % within",
        "needless" + (" elections" if has_room else ""),
        "no leader",
        "",
    ]
    note = (
        '"Beaten" means that an unbeaten scenario is better in failover or in needless elections, '
        "and at most 3 % slower with at most 10 % more needless elections."
    )
    return [
        Strong(_price_finding(prices, label)),
        f"If {_price_conditions(compared)}:",
        Table(header, rows, (0, -1)),
        Aside(_precision([price.expectation for price in prices])),
        *([Aside(note)] if any(price.beaten_by for price in prices) else []),
        *(
            f"With {label(price.name)}, {100 * share:.3g} % of crashes leave no leader for 100 "
            "election timeouts. These failovers are counted as lasting that long."
            for price in prices
            if 0 < (share := price.expectation.leaderless) < 1
        ),
    ]
