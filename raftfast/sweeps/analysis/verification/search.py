"""Searches for the best configuration, and measures only the running clusters that this needs."""

from collections.abc import Sequence

import numpy as np

from raftfast.runs.long_run.evidence import Effort
from raftfast.sweeps.analysis.decision.problems import ConfigurationProblems
from raftfast.sweeps.analysis.decision.regret import Decision, decide
from raftfast.sweeps.measurements import Measurements
from .answers import answer
from .contest import contest
from .knowledge import Knowledge
from .questions import RowRequest, only_row_needs, requested_needs, winner_needs
from .setup import Setup
from .steps import Need, NeedTopic


class Search:
    """Lists the open questions and has them answered, until none is left."""

    def __init__(
        self, setup: Setup, measurements: Measurements, problems: ConfigurationProblems
    ) -> None:
        self.known = Knowledge(setup)
        self.problems = problems
        self.measurements = measurements
        # If the sweep has measured all points, begin with these, so that later queries agree.
        if setup.may_measure and setup.has_code:
            effort = measurements.judge.exported_effort
            cells = np.argwhere(setup.is_usable).tolist()
            self._answer([Need(NeedTopic.CLUSTER, row, column, effort) for row, column in cells])

    def decide(self, requests: Sequence[RowRequest] = ()) -> Decision:
        """Find the winner, and measure the requested rows. These may change the winner."""
        while True:
            needs, winner = contest(self.known)
            if not needs:
                decision = self._decision(winner)
                needs = winner_needs(self.known, decision) or self._requested(requests, winner)
            if not needs:
                return decision
            self._answer(needs)

    def describe_only_row(self, effort: Effort) -> Decision:
        """Measure a sweep's only configuration in every condition, without recommending it."""
        while needs := only_row_needs(self.known, effort):
            self._answer(needs)
        return self._decision(contest(self.known).winner)

    def _requested(self, requests: Sequence[RowRequest], winner: int | None) -> list[Need]:
        return [need for one in requests for need in requested_needs(self.known, one, winner)]

    def _decision(self, winner: int | None) -> Decision:
        known = self.known
        limits, defects = known.constraints.limits, known.constraints.defects
        return decide(known.hopes.for_decision(), limits, defects, known.objections(), winner)

    def _answer(self, needs: Sequence[Need]) -> None:
        answer(needs, self.known, self.measurements, self.problems)
