"""The option --save of `raftfast sweep` and `raftfast top`."""

import click

from raftfast._util.outputs import deferring_failure
from raftfast._util.saving import check_name
from raftfast.cli.messages import print_advice
from raftfast.cli.option_types import OUTPUT
lazy from raftfast.sweeps.analysis.recommendation import NoRecommendation, SweepRecommendation


def _check_path(ctx: click.Context, param: click.Parameter, path: str | None) -> str | None:
    if path is not None:
        check_name(path, (".toml",), "--save")
    return path


save_option = click.option(
    "--save",
    type=OUTPUT,
    metavar="FILE.toml",
    callback=_check_path,
    help="Save the winner as a scenario file, in its worst condition.",
)


def save_winner(recommendation: SweepRecommendation | NoRecommendation, path: str) -> None:
    """A failure ends the command only after its report."""
    with deferring_failure():
        recommendation.save(path)
        print_advice(f"saved the winner as {path}")
