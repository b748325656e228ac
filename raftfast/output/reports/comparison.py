"""The report that compares scenarios, or sweep points that differ in one key."""

from __future__ import annotations

import math
import re
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from functools import cached_property
from typing import TYPE_CHECKING, Any

import numpy as np

from ..._util.wording import counted, joined, plural, shorten_all, time
from ...comparisons.api import MAX_TRIALS
from ...comparisons.metric_rows import Comparison, too_few_for_same
from ...comparisons.metrics import OF_LEASES, plain
from ...comparisons.result import Compared, PairwiseResult
from ...comparisons.sides import Trials
from ...comparisons.sweep_points import averaged_pairs, averages, text_of
from ...comparisons.verdicts import rounded
from ...comparisons.winner import GROUPS_MAX, ties_of
from ...runs.result import Result
from ...runs.timeout_samples import follower_timeouts
from ...scenarios.range_parts import short_name
from ...statistics.metric import Metric
from ...sweeps.export import as_text
from . import metrics
from .document import Aside, CodeText, Document, Figure, Item, Report, Strong, Table, Topic
from .rates import crashes_text, often, stalls_text, without_leader
from .words import describe, fault_lines, few_trials

if TYPE_CHECKING:
    from ...comparisons.prices import Price
    from ...runs.long_run.expectation import Expectation

_DETAILED_MAX = 4
"""The maximum number of scenarios whose differences are shown on a terminal. If there are more,
only their values are shown."""

_NAME_BESIDE_PRICES = 15
"""With longer names, the table of prices needs a shorter heading to fit 80 columns."""

_ANSWERED = (
    "election_ms.mean", "election_ms.p99", "unavailable_ms.mean", "leader_changes.mean",
    "lost_leases.mean", "rate.censored", "election_ms.restricted_mean",
    "unavailable_ms.restricted_mean",
)  # fmt: skip

Pairs = Sequence["PairwiseResult"]
Section = Sequence[Item]
_SAME = 1.05
"""Typical timeouts count as equal up to this ratio."""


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
        common = [*self.groups] if len(self.groups) == 1 else []
        self.about = [*filter(None, [source, *common])] if compared.by else self._facts(varied)

    @cached_property
    def _averages(self) -> Pairs:
        return averages(self.compared)

    @cached_property
    def _ties(self) -> dict[str, list[bool]] | None:
        if len(self.results) < 3:
            return None
        return ties_of(self.compared, self.compared.pairs, [*map(Trials.of, self.results.values())])

    def document(self, width: int | None = None) -> Document:
        if len(self.groups) > 1:
            sections = self._groups(width)
        else:
            sections = [[Strong(self._answer())], *self._tables(self.compared.pairs, width)]
        if self.compared.prices:
            if self.compared.stalls != "own":
                sections[0] = ["In a newly started cluster, without those stalls:", *sections[0]]
            # Put this table first: choosing depends on both failover time and needless elections.
            sections.insert(0, _price_section(self.compared, self._label))
        if names := [name for name, x in self.results.items() if x.scenario.late_events]:
            # A scenario that is spared its fault looks best, so this must come before the verdict.
            text = f"With {joined(names)}, trials end before a fault begins, so they do not show"
            sections.insert(0, [Strong(f"{text} what that fault costs.")])
        sections += [[Topic("Notes"), *self._notes(), *self._left_out(width)], self.repeat()]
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
            return draw_comparison(self.compared, self._answer(), facts, self._label)
        from ..plots.comparison import draw_effects

        means = self._averages
        facts = "; ".join([*self.about, self._pairing().partition(";")[0]])
        return draw_effects(self.compared, means, self._largest(means), facts, self._label)

    def files(self) -> Mapping[str, str]:
        return {f"Scenario {x}": y.scenario.to_toml() for x, y in self.results.items()}

    def _label(self, name: str) -> str:
        by = self.compared.by
        return self.labels.get(name, name) if by is None else f"{short_name(by)}={name}"

    def _main_rows(self, pair: PairwiseResult) -> list[Comparison]:
        """Return the rows that the answer is about. The table has the others."""
        shown = self.compared.shown_rows(pair)
        wanted = {*_ANSWERED, *self.compared.asked}
        main = [row for row in shown if row.metric in wanted]
        main = main or [row for row in shown if row.metric == "rate.availability"]
        return main if main and len(shown) > len(self.compared.asked) else shown

    def _finding(self, pair: PairwiseResult) -> str:
        clauses = metrics.verdicts(self._main_rows(pair), self.compared.band)
        first, *others = clauses or ["the main metrics do not differ"]
        name, reference = map(self._label, (pair.name, self.compared.reference))
        if not any(pair.have_leaders):
            return f"With {name} and with {reference}, all trials reached the time limit."
        if not all(pair.have_leaders):
            stuck = name if pair.have_leaders[0] else reference
            return f"With {stuck}, all trials reached the time limit."
        rest = ", and ".join(others)
        rest = rest and f" {rest[0].upper()}{rest[1:]}."
        return f"With {name} instead of {reference}, {first}.{rest}"

    def _largest(self, means: Pairs) -> str:
        """Return a sentence with the verdicts on the value that has the largest effect."""
        pairs = self.compared.pairs
        verdicts = {(x.name, row.verdict) for x in pairs for row in self._main_rows(x)[:1]}
        if any({(x.name, "lower"), (x.name, "higher")} <= verdicts for x in means):
            return f"The direction of the effect of {self.compared.by} depends on the other keys."
        if len(means) > _DETAILED_MAX and any(map(self._main_rows, means)):
            return self._sides(means, only_main=True).best_sentence()
        sizes = [[abs(row.difference or 0.0) for row in self._main_rows(x)] for x in means]
        return self._finding(means[sizes.index(max(sizes))])

    def _sides(self, pairs: Pairs, *, only_main: bool = False) -> metrics.SideTable:
        shown = self._main_rows if only_main else self.compared.shown_rows
        return metrics.SideTable(
            self.compared.reference, pairs, shown, self._label, is_ranking=self.is_ranking,
            ties=self._ties or pairs[0].ties,
        )  # fmt: skip

    def _answer(self) -> str:
        pairs = self.compared.pairs
        if any(len(names) == len(self.compared.sides) for names in self._identical):
            return self._sameness(self._identical[0])
        if all(side.censored == side.trials for side in self.compared.sides):
            return "On every side, all trials reached the time limit."
        if len(pairs) == 1 or not any(map(self._main_rows, pairs)):
            return self._finding(pairs[0])
        stuck = [self._label(x.name) for x in self.compared.sides if x.censored == x.trials]
        best = self._sides(pairs, only_main=True).best_sentence()
        if not stuck:
            return best
        return f"{best} That leaves out {joined(stuck)}, where all trials reached the time limit."

    def _sameness(self, names: Sequence[str]) -> str:
        is_small = too_few_for_same(self.compared.trials, self.compared.band)
        doubt = ", but more trials may show a rare difference" if is_small else ""
        sides = joined([*map(self._label, names)])
        return f"{sides} give identical results, trial for trial{doubt}."

    def _tables(self, pairs: Pairs, width: int | None) -> list[Section]:
        """Return a table for each pair, or one table of all sides. An HTML report has both."""
        has_sides = len(pairs) > (_DETAILED_MAX if width else 1)
        sides = [Topic("Values"), *self._sides(pairs).items(width)] if has_sides else []
        detailed = () if width and has_sides else pairs[:GROUPS_MAX]
        first, *others = [[self._details(pair, width)] for pair in detailed] or [[]]
        return [sides, [Topic("Differences"), *first], *others]

    def _details(self, pair: PairwiseResult, width: int | None) -> Table:
        names = [*dict.fromkeys(side.name for side in self.compared.sides)]
        labels = [*map(self._label, names)]
        if width and sum(sorted(map(len, labels))[-2:]) > width // 3:
            values = [re.sub(r"[\w.-]+=", "", label) for label in labels]
            labels = shorten_all(values if len({*values}) == len(values) else labels, width // 6)
        both = [labels[names.index(name)] for name in (self.compared.reference, pair.name)]
        return metrics.details(self.compared.shown_rows(pair), both, width)

    def _left_out(self, width: int | None) -> Section:
        """Return a note on where to find the differences that are not shown."""
        if len(self.groups) > (1 if width else GROUPS_MAX):
            return [f"To see each of the {len(self.groups):,} groups, use --format csv or json."]
        if max(map(len, self.groups.values())) > (_DETAILED_MAX if width else GROUPS_MAX):
            return ["To see all differences with their intervals, use --format csv or json."]
        return []

    def _groups(self, width: int | None) -> list[Section]:
        """Return the average effect of each value over several groups of points."""
        means, groups = self._averages, self.groups
        size = len({_common(pair.group) for pair in averaged_pairs(self.compared)})
        averaged = f"These are averages over {counted(size, 'group')} of points."
        counts = self._verdict_counts()
        if any(f"{size:,}" not in row[2:-1] for row in counts.rows):
            averaged += " The verdicts differ between the groups."
        if dead := len(groups) - size:
            averaged += f" In {counted(dead, 'other group')}, all trials reached the time limit."
        sections: list[Section] = [[Strong(self._largest(means)), averaged]]
        sections += self._tables(means, width)
        sections.append([Topic("Groups of points"), counts])
        if width is None and len(groups) <= GROUPS_MAX:
            sections += ([Strong(x), *self._sides(y).items(width)] for x, y in groups.items())
        return sections

    def _verdict_counts(self) -> Table:
        """Return a table of how many groups have each verdict, by value and metric."""
        found: dict[tuple[str, str], list[Comparison]] = {}
        main = {plain(row.metric) for mean in self._averages for row in self._main_rows(mean)}
        for pair in averaged_pairs(self.compared):
            for row in (row for row in pair.rows if plain(row.metric) in main):
                names = self._label(pair.name), CodeText(plain(row.metric))
                found.setdefault(names, []).append(row)
        verdicts, rows = ("lower", "higher", "same", "undecided"), []
        for start, own in found.items():
            count = Counter(row.verdict for row in own)
            rows.append((*start, *(f"{count[x]:,}" for x in verdicts), _ratios(own)))
        return Table(["groups", "", *verdicts, "ratio"], rows, (0, 1), 1)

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

    def _legend(self) -> str:
        compared, parts = self.compared, []
        pairs = self._averages if len(self.groups) > 1 else compared.pairs
        shown = [row for pair in pairs for row in compared.shown_rows(pair)]
        judged = shown if len(pairs) <= _DETAILED_MAX else []
        if any(row.verdict == "same" for row in judged):
            parts.append(f'"Same" means within {100 * compared.band:g} %.')
        if len(self.groups) > 1 or metrics.need_correction_note(judged):
            parts.append(metrics.CORRECTED)
        if any(row.words.endswith("of cases") for row in judged):
            parts.append("In a share of cases, a tie counts as half.")
        if compared.only_shown:
            parts.append("Only the main metrics were compared; for all, add --metrics all.")
        elif len(shown) < sum(len(pair.rows) for pair in pairs):
            parts.append("To see more metrics, add --metrics all.")
        return " ".join(parts)

    def _notes(self) -> list[str]:
        compared = self.compared
        seen = {row.metric for pair in compared.pairs for row in compared.shown_rows(pair)}
        notes = [self._sameness(x) for x in self._identical if len(x) < len(compared.sides)]
        notes += warnings_about({self._label(name): x for name, x in self.results.items()})
        scenarios = [result.scenario for result in self.results.values()]
        notes += dict.fromkeys(filter(None, (scenario.strategy_note for scenario in scenarios)))
        caveats = {self._label(name): x.scenario.caveats for name, x in self.results.items()}
        for text in dict.fromkeys(text for own in caveats.values() for text in own):
            names = [name for name, own in caveats.items() if text in own]
            notes.append(text if len(names) == len(caveats) else f"{joined(names)}: {text}")
        if len({x.strategy for x in scenarios}) > 1 and len({x.network for x in scenarios}) > 1:
            notes.append(
                "The scenarios differ in their network as well as in their strategy. For a verdict "
                "on the strategies alone, compare them on one network at a time, with -p."
            )
        if "needless_campaigns.mean" in seen and len({x.protocol.pre_vote for x in scenarios}) != 1:
            notes.append("Needless campaigns include any pre-votes, which depose no leader.")
        limits_ms = {scenario.stop.horizon_ms for scenario in scenarios}
        if len(limits_ms) > 1 and any(side.censored for side in compared.sides):
            notes.append(
                "The scenarios have different limits (stop.limit_ms). Each is compared with the "
                "reference up to the shorter limit of the two."
            )
        if compared.skipped:
            notes.append(
                f"Left out: {counted(compared.skipped, 'group')} without a point with "
                f"{compared.reference}, or without another point to compare it with."
            )
        return [*notes, *few_trials(compared.trials), *filter(None, [self._legend(), self._open()])]

    def _open(self) -> str:
        """Return one line of advice if any verdict is undecided."""
        compared = self.compared
        pairs = self._averages if len(self.groups) > 1 else compared.pairs
        rows = [x for pair in pairs for x in compared.shown_rows(pair) if x.verdict == "undecided"]
        if all(Metric.of(row.metric).statistic == "max" for row in rows):
            return "A maximum has no interval, so it gets no verdict." if rows else ""
        more = [row.more_trials for row in rows if row.more_trials is not None]
        if len(more) == len(rows):
            return f"About {rounded(max(more)):,} more trials would settle what is undecided."
        how = "raise -n"
        if not compared.is_settled and (compared.until or compared.trials < MAX_TRIALS):
            how = "raise --max-trials" if compared.until else "use --until decided"
        return f"To add trials, {'repeat the sweep with a larger -n' if compared.by else how}."

    @cached_property
    def _identical(self) -> list[list[str]]:
        """Return the groups of scenarios whose trials are all the same."""
        groups: dict[str, list[str]] = {}
        for side in self.compared.sides:
            if side.result is not None:
                # The digest leaves out the leases.
                leases = [side.result.histograms().total(x) for x in OF_LEASES]
                groups.setdefault(f"{side.digest}{leases}", []).append(side.name)
        return [names for names in groups.values() if len(names) > 1]


def _ratios(rows: Sequence[Comparison]) -> str:
    """Return the range of the groups' ratios, because the slowest groups dominate an average."""
    ratios = sorted(row.ratio for row in rows if row.ratio is not None)
    ends = (ratios[0], ratios[-1]) if len(ratios) == len(rows) else ()
    return " to ".join(dict.fromkeys(f"{x:.2f}" if x < 10 else f"{x:.0f}" for x in ends))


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


def warnings_about(results: Mapping[str, Result]) -> list[str]:
    """Return sentences on timeouts that are too short, or that differ between strategies."""
    scenarios = {name: result.scenario for name, result in results.items()}
    if not any(scenario.strategy for scenario in scenarios.values()):
        return []
    samples = {name: follower_timeouts(scenario) for name, scenario in scenarios.items()}
    texts = []
    for name, x in samples.items():
        if not (scenarios[name].timeouts.formula or scenarios[name].timeouts.code):
            continue
        start = f"With {name}, followers can time out after {time(x.shortest_ms)}"
        if x.shortest_ms <= x.heartbeat_ms:
            texts.append(
                f"{start}, but heartbeats come only every {time(x.heartbeat_ms)}, so no leader "
                "would last in a running cluster."
            )
        elif x.shortest_ms < x.lease_ms:
            texts.append(
                f"{start}, but voters refuse them for {time(x.lease_ms)} after the last heartbeat. "
                "This lease follows timeouts.election_ms and timeouts.scale, not the strategy."
            )
    # The first campaign also shows the delay of a strategy that lets timeouts pass.
    detections = {name: result.samples["detect_ms"] for name, result in results.items()}
    what = "timeout"
    typical = {name: x.median_ms for name, x in samples.items()}
    if all(x.stop.on != "duration" for x in scenarios.values()) and not any(
        np.isnan(times).all() for times in detections.values()
    ):
        what = "time to the first campaign"
        typical = {name: float(np.nanmedian(times)) for name, times in detections.items()}
    first, *_, last = sorted(typical, key=typical.__getitem__)
    if (
        scenarios[first].strategy != scenarios[last].strategy
        and typical[last] > _SAME * typical[first]
    ):
        texts.append(
            f"The median {what} is {time(typical[first])} with {first} and {time(typical[last])} "
            f"with {last}. To compare at an equal rate of needless elections, use raftfast rank."
        )
    return texts
