"""`raftfast trace`: replay one trial, event by event."""

from dataclasses import replace
from functools import partial

import click

from raftfast._util.limits import INT64_MAX
from raftfast.cli.help import LongCommand, heading
from raftfast.cli.messages import advise_once
from raftfast.cli.option_types import integer_parser
from raftfast.cli.options import RunOptions, examples, run_options
from raftfast.cli.output import plot_options, show
from raftfast.cli.scenario_options import ScenarioSource, scenario_options
from raftfast.errors import RunError
from raftfast.output import formats
lazy from raftfast.output.reports.trace import TraceReport
lazy from raftfast.runs.problems import as_subjects, assess, warn_before_trials
lazy from raftfast.runs.traces.trace import trace
from .run import simulate

_WORST = "worst"


def _trial(text: str) -> int | str:
    if text == _WORST:
        return text
    try:
        return integer_parser(0, INT64_MAX)(text)
    except click.BadParameter as error:
        raise click.BadParameter(f'{error.message}, or "{_WORST}"') from None


@click.command(
    "trace",
    cls=LongCommand,
    brief=("--trial", "--summary", "--scenario", "-p", "--strategy", "--point", "-s", "--plot"),
    short_help="Replay one trial, event by event.",
    epilog=examples(
        "raftfast trace etcd --plot election.svg",
        "raftfast trace etcd --trial 7",
    ),
)
@scenario_options
@heading("Replay")
@click.option(
    "--trial",
    type=_trial,
    metavar="K|worst",
    help="Trial number, counted from 0, or 'worst' for the slowest trial of the run.  "
    "[default: a summary of the slowest trial]",
)
@click.option("--summary", is_flag=True, help="Write a line for each term instead of each event.")
@partial(run_options, formats=("text", *formats.FORMATS))
@plot_options
def command(
    source: ScenarioSource, run_args: RunOptions, trial: int | str | None, summary: bool
) -> None:
    """Replay trial K of `raftfast run` with the same scenario and seed, event by event.

    Without --trial, or with --trial worst, raftfast first runs all trials to find the one with the
    longest election. If stop.on is "duration", it picks the trial that spent the most time without
    a leader. The options -n, -j and --progress apply to that search.

    The text and table formats give the same output.
    """
    scenario = source.load()
    subjects = as_subjects({"": scenario})
    warn_before_trials(subjects)
    # The heading says which group is traced, so leave out the notes on many groups.
    advise_once(assess(as_subjects({"": scenario.replace(groups=1)})).notes)
    if isinstance(trial, int):
        transcript = trace(scenario, trial, run_args.seed)
    else:
        result = simulate(scenario, run_args)
        transcript = trace(scenario, result.worst_trial, run_args.seed)
        transcript = replace(transcript, slowest_of=result.trials)
    full_report = TraceReport(transcript)
    report = TraceReport(transcript, has_terms=summary or trial is None)
    show(report, transcript.slowest_of, transcript.seed, full_report)
    if transcript.outcome["violations"]:
        raise RunError(f"safety violated in trial {transcript.trial}")
