"""The report of `raftfast rank`."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Any

from .._util.units import DAY_MS
from .._util.wording import counted, joined, number, time
from ..output.reports.document import (
    Aside,
    Document,
    Figure,
    Hint,
    Item,
    Lines,
    Report,
    Strong,
    Table,
    Topic,
)
from ..output.reports.rates import crashes_text, often, stalls_text
from ..output.reports.words import differing_keys, shell, strategy_argument
from ..runs.long_run.stalls import own_stalls
from ..scenarios import preset
from ..scenarios.formulas import HISTORY, names_in
from ..scenarios.named_strategies import named
from ..scenarios.scenario import Scenario
from ..sweeps.export import as_text
from .result import SHARES_STATE, Leaderboard, Standing
from .saved_winner import winner_file
from .verification import Verification

_FIGURES = {
    "failover_tail_ms": ("tail", "mean of the slowest tenth of failovers"),
    "failover_ms": ("mean", "mean failover"),
    "failover_p99_ms": ("p99", "99th percentile of failovers"),
}
"""The heading and the description of each figure."""
_ENVIRONMENTS_MAX = 14
_USUAL = "uniform"
_CLOSE = 1.1
"""A rival within this multiple of the winner's figure might win with wider bounds."""


class LeaderboardReport(Report):
    """The ranking of strategies."""

    def __init__(self, board: Leaderboard) -> None:
        self.board = board
        self.ranked = [one for one in board.standings if one.place]
        self.failed = [one for one in board.standings if one.verdict == "failed"]
        self.is_single = len(board.environments) == 1

    def document(self, width: int | None = None) -> Document:
        board = self.board
        headline, *findings = self._findings()
        sections: list[Sequence[Item]] = [[Strong(headline), *findings, *self._caveats()]]
        if board.unfinished:
            missing = joined(board.unfinished)
            sections.insert(0, [Strong(f"Interrupted, so this ranking lacks {missing}.")])
        sections.append([self._table(), *self._key()])
        unranked = [one for one in board.standings if one.problem]
        sections += [failed(one, one.verification) for one in unranked if one.verification]
        sections.append([self._problem(one) for one in unranked if not one.verification])
        if not self.is_single and self.ranked:
            sections.append(self._by_environment())
        sections.append(self._notes())
        if width is None:
            sections.append([Topic("Verification"), *self._audits()])
        return Document([*sections, self.repeat()], self._about())

    def json(self) -> object:
        return self.board.to_dict()

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        rows = self.board.rows()
        cells = [list(map(as_text, row.values())) for row in rows]
        return list(rows[0]), cells

    def figure(self) -> Figure:
        from .plot import draw_leaderboard

        facts = "; ".join(self._about()) + ("; geometric means" if not self.is_single else "")
        what = _FIGURES[self.board.by][1]
        return draw_leaderboard(self.board, _USUAL, self._findings()[0], facts, what)

    def files(self) -> Mapping[str, str]:
        return {"The winner": winner_file(self.board.scenario())} if self.ranked else {}

    def _about(self) -> list[str]:
        board = self.board
        scenarios = list(board.environments.values())
        stalls = {
            stalls_text(DAY_MS / event["every_ms"], _lengths(event["for_ms"]))
            for scenario in scenarios
            for event in own_stalls(scenario)
        }
        names = [scenario.name or "default" for scenario in scenarios]
        systems = joined(list(dict.fromkeys(names)))
        where = counted(scenarios[0].cluster.nodes, "server")
        where = where if self.is_single else counted(len(scenarios), "environment")
        crashes = crashes_text(board.crashes_per_month)
        return [f"{systems}, {where}: {crashes}, with {joined(sorted(stalls))}"]

    def _findings(self) -> list[str]:
        """Return the answer, and then sentences on where the winner does worst."""
        board = self.board
        by = board.by
        limit = often(board.needless_per_month, "needless election")
        checks = self.ranked[0].verification if self.ranked else None
        if checks and any(audit.has_spikes for audit in checks.audits):
            limit = "an equal rate of elections from stalls"
        if not self.ranked and self.failed:
            return ["No strategy passes the checks."]
        if not self.ranked:
            return [f"No strategy works at {limit}."]
        best, *others = self.ranked
        winners = [one.strategy for one in self.ranked if one.place == 1]
        figure = f"the {_FIGURES[by][1]} is {time(best.figure(by))}"
        if not others:
            return [f"With {best.strategy} at {limit}, {figure}."]
        behind = [one for one in others if one.place != 1]
        if behind:
            rival = next((one for one in behind if one.strategy == _USUAL), behind[0])
            gain = 100 * (1 - best.figure(by) / rival.figure(by))
            figure += f", {gain:.0f} % less than with {rival.strategy}"
        if len(winners) == 1:
            which = "the best that passes the checks" if self.failed else "the best"
            headline = f"At {limit}, {best.strategy} is {which}: {figure}."
        else:
            tie = "tie for first place" if behind else "tie"
            headline = f"At {limit}, {joined(winners)} {tie}. With {best.strategy}, {figure}."
        return [headline] if self.is_single else [headline, self._weakness(best)]

    def _caveats(self) -> list[str]:
        board = self.board
        texts = []
        if self.failed:
            names = [one.strategy for one in self.failed]
            texts.append(f"{joined(names)} failed the checks; see below.")
        texts += self._verification()
        for one in self.ranked:
            if one.place == 1:
                if one.verification:
                    texts += doubts(one, one.verification, board.scenario(one.strategy))
            elif one.on_bounds and one.figure(board.by) < _CLOSE * self.ranked[0].figure(board.by):
                texts.append(
                    f"{one.strategy} is close behind, and was held at a bound of "
                    f"{joined(one.on_bounds)}. With a wider range, it might win."
                )
        return list(dict.fromkeys(texts))

    def _verification(self) -> list[str]:
        winners = [one for one in self.ranked if one.place == 1]
        unverified = [one.strategy for one in winners if not one.verification]
        if not winners:
            return []
        if unverified:
            verb = "was" if len(unverified) == 1 else "were"
            return [f"{joined(unverified)} {verb} not verified under cut links or in a plain run."]
        subject = "The winner" if len(winners) == 1 else "The winners"
        return [f"{subject} passed an audit by plain runs and a search for lasting faults."]

    def _audits(self) -> list[str]:
        texts = []
        for one in self.ranked:
            if one.verification:
                texts += passed(one, one.verification)
        return list(dict.fromkeys(texts))

    def _weakness(self, best: Standing) -> str:
        board = self.board
        by = board.by
        rivals = {name: _fastest(self.ranked[1:], by, name) for name in board.environments}
        ratios = {
            name: best.figure(by, name) / one.figure(by, name) for name, one in rivals.items()
        }
        worst = max(ratios, key=ratios.__getitem__)
        rival = rivals[worst]
        off = abs(100 * (ratios[worst] - 1))
        start = f"{best.strategy} does worst in {worst}, where it"
        if not board.differ(best, rival, worst):
            return f"{start} ties with {rival.strategy} (a difference of {off:.0f} %)."
        if ratios[worst] > 1:
            return f"{start} takes {off:.0f} % longer than {rival.strategy}."
        return f"{start} still takes {off:.0f} % less time than {rival.strategy}."

    def _table(self) -> Table:
        by = self.board.by
        figures = [by, *(name for name in _FIGURES if name != by)]
        headings = [_FIGURES[name][0] for name in figures]
        factor = ["factor", "timeouts"] if self.is_single else []
        rows = []
        for one in self.board.standings:
            cells = [number(one.figure(name)) for name in figures]
            cells.insert(1, f"{math.ceil(196 * one.error(by))} %")
            if _is_often_leaderless(one):
                cells = [""] * len(cells)  # They would show the patience of the simulation.
            scales = []
            if self.is_single:
                (fit,) = one.fits.values()
                low_ms, high_ms = self.board.timeouts_ms(one.strategy)
                scales = [number(fit.scale), f"{number(low_ms)} to {number(high_ms)}"]
            label = f"{one.place or '-':>2} {one.strategy}"
            rows.append([label, *cells, *scales, _setting(one)])
        has_settings = any(row[-1] for row in rows)
        setting = "setting" if has_settings else ""
        header = ["", headings[0], "+/-", *headings[1:], *factor, setting]
        other_figures = (4, 3)
        return Table(header, rows, (0, -1), is_prose=has_settings, spare=other_figures)

    def _key(self) -> list[Item]:
        text = "Times are in ms"
        text += "" if self.is_single else ", as geometric means over the environments"
        text += '. "tail" is the mean of the slowest tenth, and +/- gives a 95 % interval.'
        if self.is_single:
            text += " The factor is timeouts.scale."
        if len({one.place for one in self.ranked}) < len(self.ranked):
            text += " Strategies with the same place tie."
        if any(one.on_bounds for one in self.board.standings):
            text += " A value with * lies on a bound of the search."
        return [Aside(text)]

    def _problem(self, one: Standing) -> str:
        text = f"{one.strategy} is not ranked, because it {one.problem}."
        if _is_often_leaderless(one):
            return text
        if one.problem == SHARES_STATE:
            return f"{text} It gave other timeouts when it got the same draws again."
        rates = sorted(fit.expectation.needless_per_month for fit in one.fits.values())
        if rates[-1] <= self.board.needless_per_month:
            return text
        most = "" if self.is_single else "up to "
        return f"{text} Its figures come with {most}{often(rates[-1], 'needless election')}."

    def _timeouts_by_environment(self) -> str:
        best = self.ranked[0].strategy
        ranges = []
        for name in self.board.environments:
            low_ms, high_ms = self.board.timeouts_ms(best, name)
            ranges.append(f"{number(low_ms)} to {number(high_ms)} ms in {name}")
        return f"With {best}, the timeouts are {'; '.join(ranges)}."

    def _by_environment(self) -> list[Item]:
        board = self.board
        names = list(board.environments)
        if len(names) > _ENVIRONMENTS_MAX:
            return [
                Hint(f"To see each of the {len(names)} environments, use --format csv or json.")
            ]
        is_numbered = max(map(len, names)) > 10
        headings = [f"({i})" for i in range(1, len(names) + 1)] if is_numbered else names
        best = {name: _fastest(self.ranked, board.by, name) for name in names}
        rows = []
        for one in self.ranked:
            row = [one.strategy]
            for name in names:
                mark = "" if board.differ(one, best[name], name) else "*"
                row.append(mark + number(one.figure(board.by, name)))
            rows.append(row)
        legend = [Aside(f"({i}) {name}") for i, name in enumerate(names, 1) if is_numbered]
        return [
            f"The {_FIGURES[board.by][1]} in each environment, in ms:",
            Table(["", *headings], rows, gap=1),
            Aside("* best, or tied with the best"),
            *legend,
            self._timeouts_by_environment(),
        ]

    def _notes(self) -> list[Item]:
        board = self.board
        notes: list[Item] = []
        for one in self.ranked[:1]:
            if one.on_bounds:
                keys = joined([f"-P {key}=LOW..HIGH" for key in one.on_bounds])
                notes.append(
                    f"The best setting of {one.strategy} lies on a bound. More extreme settings "
                    "can fail in environments that were not simulated."
                )
                notes.append(Hint(f"To search further, add {keys}."))
            if any(fit.saved_scale > 1.002 * fit.scale for fit in one.fits.values()):
                notes.append(
                    "Timeouts are whole ticks, so the figures are interpolated between two steps "
                    "of the factor. The timeouts shown are rounded up to the next step."
                )
        larger = [
            one.strategy
            for one in self.ranked
            if any(fit.smallest_scale for fit in one.fits.values())
        ]
        if larger:
            where = "" if self.is_single else " in at least one environment"
            notes.append(
                f"For {joined(larger)}, the factor is larger than the limit on needless elections "
                f"requires{where}, because shorter timeouts made failovers slower."
            )
        if board.stalls is None:
            notes.append(
                "The lengths of the stalls are an assumption: their median is a quarter of the "
                "shortest timeout."
            )
            notes.append(Hint("To describe your cluster, add --stalls and --stall-ms."))
        return notes


def _fastest(standings: Sequence[Standing], by: str, environment: str) -> Standing:
    return min(standings, key=lambda one: one.figure(by, environment))


def _is_often_leaderless(one: Standing) -> bool:
    return any(fit.expectation.leaderless > 0.01 for fit in one.fits.values())


def _lengths(for_ms: Any) -> object:
    if isinstance(for_ms, dict) and list(for_ms) == ["uniform"]:
        return for_ms["uniform"]
    return for_ms


def _setting(one: Standing) -> str:
    return ", ".join(
        f"{key.rpartition('.')[2]}={value:g}{'*' if key in one.on_bounds else ''}"
        for key, value in one.searched.items()
    )


def passed(one: Standing, checks: Verification) -> list[str]:
    """Return what a strategy was checked for."""
    nodes = max(checks.scopes)
    texts = [
        f"{one.strategy} passed an audit by plain runs of {_length(checks)}, and the search for "
        f"faults (with {counted(nodes, 'server')}, {checks.scopes[nodes]})."
    ]
    if checks.shared_faults:
        faults = counted(checks.shared_faults, "fault")
        texts.append(f"Under {faults}, even uniform timeouts can stay without a working leader.")
    return texts


def _length(checks: Verification) -> str:
    return time(min(audit.each_ms for audit in checks.audits))


def doubts(one: Standing, checks: Verification, scenario: Scenario) -> list[str]:
    """Return the weaknesses of a winner, and what its checks cannot promise."""
    length = _length(checks)
    texts = []
    if slow := checks.slow:
        texts.append(
            f"However, {one.strategy} is slow if the servers that usually win fail ({slow.fault}). "
            f"There is then no leader for {time(slow.own_ms)}, against {time(slow.uniform_ms)} "
            "with uniform timeouts."
        )
    if checks.flaw:
        texts.append(checks.flaw)
    history = sorted(HISTORY & names_in(scenario.timeouts.formula or "0"))
    if scenario.timeouts.code or (history and one.strategy not in named()):
        reason = f"reads {joined(history)}" if history else "is code"
        total = time(min(audit.clusters * audit.each_ms for audit in checks.audits))
        texts.append(
            f"{one.strategy} {reason}, so it can change over time, and was verified for only "
            f"{length}. A slower drift would go unnoticed, and so would early timeouts that come "
            f"only once or twice in {total}."
        )
    spiky = [audit for audit in checks.audits if audit.has_spikes]
    if spiky:
        worst = max(spiky, key=lambda audit: audit.needless_per_month)
        texts.append(
            "The rate of needless elections is not promised, because the ranking does not count "
            f"elections from spikes of latency. In {worst.environment}, the plain runs had "
            f"{counted(worst.needless, 'needless election')} in "
            f"{time(worst.clusters * worst.each_ms)}."
        )
    return texts


def failed(one: Standing, checks: Verification) -> list[Item]:
    """Return the evidence against a strategy."""
    start = f"{one.strategy} is not ranked, because it {one.problem}."
    if stuck := checks.stuck:
        remedy = {
            True: " Pre-vote with check-quorum cures all such faults that were found.",
            False: " Pre-vote does not cure all such faults.",
            None: "",
        }[checks.pre_vote_helps]
        return [
            f"{start} The cluster is then unavailable for {100 * stuck.unavailable:.0f} % of the "
            f"time, whereas uniform timeouts elect a leader.{remedy} To see the fault:",
            Lines(shell(run_command(stuck.scenario))),
        ]
    audit = checks.audits[-1]
    ranked = one.fits[audit.environment].expectation
    if not audit.is_slower:
        found = f"the clusters had {often(audit.needless_per_month, 'needless election')}"
        promised = often(ranked.needless_per_month)
    elif audit.failover_ms < math.inf:
        found = f"the mean failover was {time(audit.failover_ms)}"
        promised = time(ranked.failover_ms)
    else:
        found = "a crash left no leader"
        promised = f"a failover of {time(ranked.failover_ms)}"
    when = f"After {time(audit.each_ms)} in {audit.environment}"
    return [f"{start} {when}, {found}, instead of {promised}."]


def run_command(scenario: Scenario) -> list[str]:
    """Return a command that runs a scenario, as a preset and the keys that differ from it."""
    own_names = (scenario.system, scenario.name)
    name = next((own for own in own_names if own in preset.names()), "default")
    known = Scenario.preset(name).to_dict()
    words = ["raftfast", "run", name]
    if strategy := scenario.timeouts.strategy:
        words += ["--strategy", strategy_argument(scenario)]
        known["timeouts"]["strategy"] = strategy
        if not scenario.timeouts.code:  # Beside rules, a formula is a key of its own.
            known["timeouts"]["formula"] = scenario.timeouts.formula
    known["stop"]["stable_ms"] = scenario.stop.stable_ms  # It follows from the timeouts.
    words += differing_keys(scenario, known)
    return [*words, "-n", str(scenario.trials), "-s", str(scenario.seed)]
