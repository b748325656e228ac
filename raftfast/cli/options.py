"""The options that several commands share, and the scenario that these options describe."""

from __future__ import annotations

import functools
import os
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, fields, replace
from typing import TYPE_CHECKING, Any, TypeVar

import click

from .._util import prints, units
from .._util.error_messages import suggestions
from .._util.limits import INT64_MAX, SEED_MAX
from .._util.printable import in_line, without_commands, without_login
from .._util.wording import joined
from ..errors import InputError
from ..output.formats import FORMATS
from ..readers.reading import readings
from ..scenarios import builtin
from .option_types import percentage, quantity, rate_or_zero, stall_lengths, stall_rate, unit_ms

if TYPE_CHECKING:
    from ..scenarios.scenario import Scenario
    from ..sweeps.specs.axes import Axis

FILE = click.Path(dir_okay=False)
MODES = ("auto", "bar", "plain", "none")

_QUIET = "Write only errors to stderr, without progress or advice."
_WITHOUT_EFFECT = (
    "trials", "seed", "jobs", "form", "samples", "plot", "report", "save", "output", "quiet",
    "mode",
)  # fmt: skip
"""The parameters that `repeat` skips, because they do not affect the result or are always added."""

_READINGS_TOLD = "raftfast.readings_told"
TYPED = "raftfast.typed"
"""The key in click's context that holds the arguments exactly as the user typed them."""

_JOBS_MAX = 1024
_DURATION_S_MAX = 1e9

Command = TypeVar("Command", bound=Callable[..., Any])
Decorator = Callable[[Callable[..., Any]], Callable[..., Any]]


def whole(low: int, high: int) -> Callable[[str], int]:
    """Return a parser for an integer from `low` to `high`, which may also be written as 1e6 or
    10k."""

    def convert(text: str) -> int:
        from decimal import Decimal, InvalidOperation

        text = str(text)  # Defaults are numbers.
        if problem := units.ambiguous(text):
            raise click.BadParameter(f"{text!r} {problem}")
        try:
            with_unit = units.whole(quantity(text, units.COUNTS, bare=None))
            number = Decimal(text) if with_unit is None else Decimal(with_unit)
            # The range is checked first: int() of 1e999999999 would exhaust the memory.
            if low <= number <= high and number == number.to_integral_value():
                return int(number)
        except InvalidOperation:
            pass
        wanted = f"a whole number from {low} to {high}, such as 100, 1_000 or 1e6"
        raise click.BadParameter(f"{text!r} must be {wanted}")

    return convert


def seconds(text: str) -> float:
    """Parse a duration such as 500ms, 30s, 2m or 1h into seconds. A bare number means seconds."""
    value = (quantity(text, units.TIMES_MS, bare=1000.0) or 0.0) / 1000
    if not 0 < value <= _DURATION_S_MAX:
        wanted = "above 0 and at most 1e9 seconds, such as 500ms, 30s, 2m or 30"
        raise click.BadParameter(f"{text!r} must be {wanted}")
    return value


@dataclass(frozen=True)
class ScenarioSource:
    """The command-line arguments that describe a scenario. If `point` is set, `path` is a results
    file."""

    path: str | None = None
    preset: str | None = None
    overrides: tuple[str, ...] = ()
    builtin: str | None = None
    point: int | None = None
    strategy: str | None = None

    def load(self, defaults: Mapping[str, Any] | None = None, *, warns: bool = True) -> Scenario:
        """Load the scenario, or use the tables in `defaults` if there is no file and no preset."""
        from .strategy_options import Loader

        loader = Loader(self.strategy, divert_prints)
        with loader.blaming_option():
            source = replace(self, overrides=tuple(loader.overrides(self.overrides)))
            scenario = source._scenario(defaults).with_code(loader.codes)
        # A key with no effect causes only a warning, as scripts may pass the same keys for every
        # system. Built-in scenarios cause none, as they may override the file's stop condition.
        if warns and self.builtin is None and not asked("quiet"):
            for error in scenario.without_effect():
                tell(str(error))
        if warns:
            advise_once(scenario.late_events)
        return scenario

    def _scenario(self, defaults: Mapping[str, Any] | None) -> Scenario:
        from ..scenarios.scenario import Scenario

        if self.point is not None:
            scenario = self._point_of_sweep(self.point)
        elif self.preset is None and is_preset_name(self.path):
            scenario = Scenario.preset(str(self.path), self.overrides)
        elif self.path is not None:
            _check_path(self.path)
            scenario = Scenario.load(self.path, self.overrides, self.preset)
        elif self.preset is not None:
            scenario = Scenario.preset(self.preset, self.overrides)
        else:
            scenario = Scenario.from_dict(defaults or {}, overrides=self.overrides)
        # A built-in scenario is adapted to the cluster, and -p takes precedence over both.
        return scenario if self.builtin is None else scenario.under(self.builtin, self.overrides)

    def _point_of_sweep(self, point: int) -> Scenario:
        """Return the scenario of a point in a results file, with that point's number of trials."""
        from ..sweeps.results import SweepResult

        if self.path is None:
            raise InputError("needs the results file of a sweep, such as results.db", key="--point")
        if self.preset is not None:
            raise InputError("cannot be combined with --point", key="--preset")
        with SweepResult.open(self.path) as result:
            scenario = result.scenario(point)
            trials = [f"trials={row['trials']}" for row in result.rows_of([point])]
        return scenario.overridden([*trials, *self.overrides])

    def words(self) -> list[str]:
        """Return the command-line arguments that select this scenario from the current
        directory."""
        words = [] if self.path is None else [as_argument(self.path)]
        words += [] if self.point is None else ["--point", str(self.point)]
        words += [] if self.preset is None else ["--preset", self.preset]
        words += [] if self.builtin is None else ["--scenario", self.builtin]
        words += [] if self.strategy is None else ["--strategy", self.strategy]
        return words + [word for text in self.overrides for word in ("-p", text)]


def parse_axes(ranges: Sequence[str], lists: Sequence[str], preset: str | None) -> list[Axis]:
    """Return the axes defined by -P and -L. These options may name the preset's settings."""
    if not ranges and not lists:
        return []
    from ..scenarios.settings import of_preset
    from ..sweeps.specs.axes import parse_list, parse_range

    with of_preset(preset):
        return [*map(parse_range, ranges), *map(parse_list, lists)]


def is_preset_name(argument: str | None) -> bool:
    """Return whether an argument names a preset. A file of the same name takes precedence."""
    if argument is None or os.path.isfile(argument):  # Listing the presets would slow startup.
        return False
    from ..scenarios import preset

    return argument in preset.names()


def as_argument(path: str) -> str:
    """Return a path in a form that cannot be mistaken for an option."""
    return f"./{path}" if path.startswith("-") else path


def repeat(trials: int | None = None, seed: int | None = None) -> list[str]:
    """Return a command line that reproduces the result of the current command.

    `trials` and `seed` are the values that were used. They are added as options unless they are
    None.
    """
    ctx = click.get_current_context()
    words = ctx.command_path.split()
    typed, _, _ = ctx.command.make_parser(ctx).parse_args([*ctx.meta[TYPED]])
    for param in ctx.command.params:
        name = param.name or ""
        if name in _WITHOUT_EFFECT or not is_given(name):
            continue
        value = typed[name]
        for text in [value] if isinstance(value, str | bool) else value:
            if isinstance(text, bool):
                words.append((param.opts if text else param.secondary_opts)[0])
            elif isinstance(param, click.Argument):
                words.append(as_argument(text))
            else:
                words += [param.opts[0], without_login(text)]
    words += [] if trials is None else ["-n", str(trials)]
    return words + ([] if seed is None else ["-s", str(seed)])


def _check_path(path: str) -> None:
    """Raise InputError if the path is a results file, or looks like a misspelt preset."""
    from ..scenarios import preset
    from ..sweeps.storage.database import is_database

    if is_database(path):
        raise InputError("is a results file; choose one of its points with --point N", source=path)
    if os.path.exists(path) or path.endswith(".toml"):
        return
    if near := suggestions(path, preset.names()):
        meant = f"did you mean --preset {joined(near[:1] if path in near else near, 'or')}?"
        raise InputError(f"no such file; {meant}", source=path)


def keep(ctx: click.Context, param: click.Parameter, value: Any) -> None:
    """Store the value of an option so that `asked` can return it."""
    ctx.meta[f"raftfast.{param.name}"] = value


def kept_option(*names: str, **settings: Any) -> Decorator:
    """Declare an option whose value is read with `asked` instead of being passed to the command."""
    return click.option(*names, expose_value=False, **{"callback": keep, **settings})


def asked(name: str) -> Any:
    """Return the value of a `kept_option`, or None if the current command has no such option."""
    context = click.get_current_context(silent=True)
    return None if context is None else context.meta.get(f"raftfast.{name}")


def divert_prints() -> None:
    """Make a strategy print to stderr if the current command writes data to stdout."""
    if asked("form") in ("json", "csv"):
        prints.divert()
        click.get_current_context().call_on_close(prints.restore)


def is_given(name: str) -> bool:
    """Return whether the user gave this parameter on the command line."""
    source = click.get_current_context().get_parameter_source(name)
    return source is not click.core.ParameterSource.DEFAULT


def tell(first: str, *others: str) -> None:
    """Write a message to stderr, with control characters escaped."""
    lines = map(in_line, (f"raftfast: {first}", *others))
    click.echo(without_commands("\n".join(lines)), err=True)


def advise(text: str) -> None:
    """Write advice to stderr, unless the command was given -q."""
    if not asked("quiet"):
        tell(text)


def advise_readings() -> None:
    """Report on stderr what was read from each file, unless this was already reported.

    The report is delayed until the work starts, so that a rejected file produces only an error
    message.
    """
    if context := click.get_current_context(silent=True):
        read = readings()
        advise_once(map(str, read[context.meta.get(_READINGS_TOLD, 0) :]))
        context.meta[_READINGS_TOLD] = len(read)


def advise_once(texts: Iterable[str | None]) -> None:
    """Write the texts as advice, skipping repeated and empty texts."""
    for text in dict.fromkeys(filter(None, texts)):
        advise(text)


def _with_values(ctx: click.Context, param: click.Parameter, texts: tuple[str, ...]) -> Any:
    """Reject `-p KEY VALUE` early, before VALUE is mistaken for the scenario file."""
    if texts:
        from ..scenarios.layers import split_override

        for text in texts:
            split_override(text)
    return texts


def complete_preset(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:
    from ..scenarios import preset

    return [name for name in preset.names() if name.startswith(incomplete)]


def complete_builtin(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:
    return [name for name in builtin.names() if name.startswith(incomplete)]


def complete_strategy(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:
    from ..scenarios.named_strategies import named

    return [name for name in named() if name.startswith(incomplete)]


def complete_key(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:
    from ..scenarios.schema import KEYS
    from ..scenarios.settings import known

    return [f"{key}=" for key in (*KEYS, *known()) if key.startswith(incomplete)]


def preset_option(help_text: str) -> Decorator:
    """Declare --preset NAME, which is passed to the command as `preset`."""
    return click.option("--preset", metavar="NAME", shell_complete=complete_preset, help=help_text)


def builtin_option(help_text: str) -> Decorator:
    """Declare --scenario NAME, which is passed to the command as `builtin`."""
    return click.option(
        "--scenario", "builtin", metavar="NAME", shell_complete=complete_builtin, help=help_text,
    )  # fmt: skip


def strategy_option(help_text: str = "", **how: Any) -> Decorator:
    """Declare --strategy NAME, which is passed to the command as `strategy`."""
    kinds = (
        "a name from `raftfast strategies`, a formula such as 'low_ms + 20*server + k*u' with "
        "-p timeouts.parameters.k=5, NAME=FORMULA, or FILE.py:Class."
    )
    text = f"The timeout strategy: {kinds} {help_text}".strip()
    return click.option(
        "--strategy", metavar="NAME", shell_complete=complete_strategy, help=text, **how,
    )  # fmt: skip


def keys_option(help_text: str) -> Decorator:
    """Declare the repeatable option -p KEY=VALUE, which is passed to the command as `overrides`."""
    return click.option(
        "-p", "overrides", metavar="KEY=VALUE", multiple=True, shell_complete=complete_key,
        callback=_with_values, help=help_text,
    )  # fmt: skip


def together(*options: Decorator) -> Decorator:
    """Combine several options into one decorator. The help lists them in the given order."""

    def add(command: Callable[..., Any]) -> Callable[..., Any]:
        for option in reversed(options):
            command = option(command)
        return command

    return add


def combined(
    name: str, kind: type[ScenarioSource] | type[RunOptions], *options: Decorator
) -> Callable[[Command], Command]:
    """Declare options whose values are passed to the command as one dataclass argument, `name`."""

    def add(command: Command) -> Command:
        @functools.wraps(command)
        def with_options(**arguments: Any) -> Any:
            own = {field.name: arguments.pop(field.name) for field in fields(kind)}
            return command(**{name: kind(**own)}, **arguments)

        return together(*options)(with_options)  # type: ignore[return-value]

    return add


point_option = click.option(
    "--point", type=whole(0, INT64_MAX), metavar="N",
    help="Replay this point of a sweep. Give the sweep's results file instead of a scenario.",
)  # fmt: skip
scenario_options = combined(
    "source",
    ScenarioSource,
    click.argument("path", required=False, metavar="[SCENARIO.toml|PRESET]"),
    preset_option("Start from this preset, instead of the one that the file names."),
    builtin_option(f"Fault or event to simulate: {joined(builtin.names(), 'or')}."),
    strategy_option(),
    keys_option("Set a scenario key, such as cluster.nodes=7. Repeatable."),
    point_option,
)
"""The argument and options that select a scenario. The command receives them as `source`."""


def format_option(*formats: str) -> Decorator:
    """Declare --format with these choices. The first choice is the default."""
    return kept_option(
        "--format", "form", type=click.Choice(formats), default=formats[0], show_default=True,
        help="Output format. --json is short for --format json.",
    )  # fmt: skip


@dataclass(frozen=True)
class RunOptions:
    """The values of -n, -s and -j. If trials or seed is None, the scenario's own value applies."""

    trials: int | None
    seed: int | None
    jobs: int | None


where_option = click.option(
    "--where", metavar="CONDITION", multiple=True,
    help="Use only the points that meet a condition, such as 'rate.split_first_term<1% and "
    "election_ms.p99<1.5s' or cluster.nodes=3,5. The operators <=, >, >= and != work, too. "
    "Repeatable.",
)  # fmt: skip
quiet_option = kept_option("-q", "--quiet", is_flag=True, help=_QUIET)
progress_option = kept_option(
    "--progress", "mode", type=click.Choice(MODES), default=MODES[0], show_default=True,
    help="How to show progress on stderr; auto uses a bar on a terminal and lines elsewhere.",
)  # fmt: skip
band_option = click.option(
    "--band", type=percentage, metavar="PERCENT", default="1", show_default=True,
    help="Ignore differences below this percentage of the reference value.",
)  # fmt: skip
seed_option = click.option(
    "-s", "--seed", type=whole(0, SEED_MAX), metavar="S",
    help="Random seed.  [default: from the scenario]",
)  # fmt: skip
jobs_option = click.option(
    "-j", "--jobs", type=whole(1, _JOBS_MAX), metavar="J",
    help="Number of workers. It does not affect the result.  [default: all cores]",
)  # fmt: skip


def run_options(
    command: Command,
    formats: tuple[str, ...] = FORMATS,
    trials_help: str = "Number of trials, such as 1e6.  [default: from the scenario]",
) -> Command:
    """Add -n, -s, -j, --format, -q and --progress. The command receives the first three as
    `settings`."""
    trials = click.option(
        "-n", "--trials", type=whole(1, INT64_MAX), metavar="N",
        help=trials_help,
    )  # fmt: skip
    options = (
        trials,
        seed_option,
        jobs_option,
        format_option(*formats),
        quiet_option,
        progress_option,
    )
    return combined("settings", RunOptions, *options)(command)


def accept_quiet(command: click.Command) -> click.Command:
    """Add -q to a command that lacks it, so that scripts can pass it to every command."""
    if all(param.name != "quiet" for param in command.params):
        quiet_option(command)
    return command


def examples(*commands: str) -> str:
    """Return the section of a help text that lists example commands."""
    return "\n  ".join(["\b\nExamples:", *commands])


stall_ms_option = click.option(
    "--stall-ms", type=stall_lengths, metavar="LENGTHS",
    help="How long the stalls last: a range such as 200..2000, in which all values are equally "
    "likely, or a distribution such as '{lognormal=[150,0.8]}'.",
)  # fmt: skip


def stall_options(help_text: str) -> Decorator:
    """Declare --stalls, --stall-ms and --crashes. The rates are passed per day."""
    return together(
        click.option(
            "--stalls", type=stall_rate, metavar="RATE",
            help=f"{help_text} Specify 'own' to use the stalls that the scenario defines.",
        ),
        stall_ms_option,
        click.option(
            "--crashes", type=rate_or_zero, metavar="RATE", default="1/month", show_default=True,
            help="How often the leader of the stalling cluster crashes.",
        ),
    )  # fmt: skip


def given_stalls(stalls: float | str | None, stall_ms: object) -> Any:
    """Return the `stalls` argument of the API for a command that assumes no stalls by default."""
    if isinstance(stalls, float) != (stall_ms is not None):
        raise click.UsageError("--stalls RATE and --stall-ms must be given together")
    if stalls is None and is_given("crashes"):
        raise click.UsageError("--crashes needs --stalls")
    return stalls if stall_ms is None else (stalls, stall_ms)


def per_month(per_day: float) -> float:
    """Convert the value of an option that is a rate, without leaving a rounding error."""
    return float(f"{per_day * units.MONTH_DAYS:.12g}")


clients_option = click.option(
    "--clients", type=click.Choice(["kubernetes", "patroni", "pd", "cockroachdb"]),
    help="Also count how often this kind of client loses its lease because of an outage.",
)  # fmt: skip


column_options = together(
    kept_option(
        "--column", metavar="NAME",
        help="The heading or number (from 1) of the column with the measured times. You can "
        "also give the name of a sheet, a benchmark or a metric.",
    ),
    kept_option(
        "--unit", type=unit_ms, metavar="UNIT",
        help="The unit of measured times if their file does not state one: ns, us, ms or s.  "
        "[default: ms]",
    ),
    kept_option(
        "--per", metavar="COLUMN",
        help="Group the measured times by the values in this column. Use 'none' to pool all rows.",
    ),
    kept_option(
        "--failed-if", metavar="COLUMN=VALUE", multiple=True,
        help="Count the rows with this value (with !=, any other value) as elections without a "
        "leader. Use 'none' if no column marks failures. Repeatable.  [default: the baseline's "
        "rules, or columns such as status and exit_code]",
    ),
)  # fmt: skip
"""The options that control how measured times are read."""
COLUMN_OPTIONS = ("column", "unit", "per", "failed_if")


def refuse_column_options(problem: str) -> None:
    """Raise InputError if one of `column_options` was given."""
    for name in filter(is_given, COLUMN_OPTIONS):
        raise InputError(problem, key=f"--{name.replace('_', '-')}")
