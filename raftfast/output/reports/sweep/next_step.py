"""The commands that a sweep's report offers as the next step, or their Python calls.

The *stall metrics*, such as the rate of needless elections, come from separate simulations of
leader stalls, so more trials do not improve them. A results file never loads the code of a
strategy. A command can name that code only as FILE.py or FILE.py:Class (`CODE_FILE`).
"""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

from raftfast._util.arguments import is_command
from raftfast._util.command_lines import command_line
from raftfast._util.pace import Pace
from raftfast._util.printable import as_argument
from raftfast.output.reports.descriptions import shell, with_option
from raftfast.output.reports.document import Item, Lines
from raftfast.scenarios.strategies.named_strategies import CODE_FILE
from raftfast.sweeps.analysis.recommendation import SweepRecommendation
from raftfast.sweeps.storage.database import MEMORY
from raftfast.sweeps.storage.stall_columns import missing_code
from .tied_sweep import tied_sweep


@dataclass
class NextCommands:
    """The commands that continue a sweep.

    Attributes:
        command: The command line that produced the report, which is empty for a Python call.
    """

    recommendation: SweepRecommendation
    command: Sequence[str]

    def settle_or_check(self, *, stall_metrics_are_unsure: bool) -> list[Item]:
        recommendation = self.recommendation
        # If a small fraction of the configurations tie, a narrower sweep may be the next step.
        if narrower := tied_sweep(recommendation, self.command):
            return narrower
        trials = recommendation.trials_to_settle
        if trials is not None and not recommendation.grid.is_unfinished:
            advice = "More trials may settle the result"
            extra_trials = trials - recommendation.origin.trials
            # Add the expected duration, such as " (in up to 3 min)".
            advice += Pace(recommendation.origin.trial_s).aside(extra_trials)
            if stall_metrics_are_unsure:
                advice += ", except for the stall metrics"
            if self.check_needs_code:
                advice += ". This command also checks stability"
            return [f"{advice}:", self._more_trials(trials)]
        if self.check_needs_code:
            return [
                "To check stability, resume the sweep with its code:",
                self._resume(),
            ]
        return []

    def refine(self) -> list[Item]:
        """Return the command that sweeps finer values, if the results file alone suffices."""
        if not is_command() or self._path == MEMORY or self._code_names:
            return []
        line = command_line(["raftfast", "sweep", as_argument(self._path), "--refine"])
        return [Lines([f"Next: {line}"], indent=0)]

    @property
    def check_needs_code(self) -> bool:
        unchecked = self.recommendation.unchecked
        return bool(unchecked and unchecked.missing_code)

    @property
    def _path(self) -> str:
        return self.recommendation.result.path

    @cached_property
    def _code_names(self) -> list[str]:
        """The names of the strategies that a results file cannot load."""
        return missing_code(self.recommendation.spec)

    def _more_trials(self, trials: int) -> Lines:
        """Return the command or the call that gives every point this many trials."""
        is_unsaved = self._path == MEMORY
        is_sweep_command = is_command() and "sweep" in self.command[:2]
        if is_sweep_command and (is_unsaved or self._code_names):
            return Lines(shell(with_option(self.command, "-n", str(trials))))
        if is_unsaved:
            return Lines([f"raftfast.sweep(..., trials={trials})"])
        return self._resume(trials)

    def _resume(self, trials: int | None = None) -> Lines:
        """Return the command that resumes the sweep, or a call if that needs Python objects."""
        names = self._code_names
        if not (is_command() and all(map(CODE_FILE.fullmatch, names))):
            return Lines([self._resuming_call(trials)])
        command = ["raftfast", "sweep", as_argument(self._path)]
        if trials is not None:
            command += ["-n", str(trials)]
        if names:
            command += ["--strategy", ",".join(names)]
        return Lines(shell(command))

    def _resuming_call(self, trials: int | None) -> str:
        arguments = [repr(self._path)]
        if trials is not None:
            arguments.append(f"trials={trials}")
        if self._code_names:
            arguments.append(f"strategy={_strategy_argument(self._code_names)}")
        call = f"raftfast.sweep({', '.join(arguments)})"
        return call if trials is not None else f"print({call})"


def _strategy_argument(names: Sequence[str]) -> str:
    if not all(name.isidentifier() or CODE_FILE.fullmatch(name) for name in names):
        return "..."  # Only the user can name a lambda or an instance.
    expressions = [repr(name) if CODE_FILE.fullmatch(name) else name for name in names]
    return expressions[0] if len(expressions) == 1 else f"[{', '.join(expressions)}]"
