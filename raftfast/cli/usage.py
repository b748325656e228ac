"""Formats each usage error as a single line that says what is wrong and how to fix it."""

import re
from collections.abc import Sequence
from itertools import pairwise, zip_longest

import click

from raftfast._util.command_lines import command_line, quoted
from raftfast._util.error_messages import closest_match, hint
lazy from raftfast.comparisons.simulations.strategies import is_strategy
lazy from raftfast.scenarios import preset
lazy from raftfast.scenarios.keys.short_keys import resolve_key, short_name
lazy from raftfast.scenarios.schema import KEYS
lazy from raftfast.scenarios.systems.settings import known, without_preset
lazy from .value_hints import can_be_listed, with_dots

_NAME = "raftfast"
_COMMAND_HINTS = {
    "resume": f"to resume a sweep, run {_NAME} sweep RESULTS.db",
    "scenarios": f"`{_NAME} run --help` describes the built-in scenarios",
    "plot": (
        f"for a finished sweep, run {_NAME} top RESULTS.db --plot FILE.svg; "
        "otherwise add --plot FILE.svg to run, sweep, compare, rank, check, trace or tune"
    ),
    "report": (
        f"for a finished sweep, run {_NAME} top RESULTS.db --report FILE.html; "
        "otherwise add --report FILE.html to run, sweep, compare, rank, check, trace or tune"
    ),
}
"""Hints for words that users often mistake for commands."""
MEASURE_THEN_CHECK = f"measure with -o new.csv, and then run {_NAME} check new.csv --against OLD"
_REDIRECT_HINT = "redirect the output, as in --format json > FILE"
_OPTION_HINTS = {
    ("sweep", "--by"): f"did you mean {_NAME} top RESULTS.db --by COLUMN, after the sweep?",
    ("rank", "--scenario"): "rank always simulates leader stalls and crashes, so leave it out",
    ("init", "--scenario"): f"for a scenario file, run {_NAME} init PRESET -o FILE",
    ("init", "--sweep"): "a sweep file is the default",
    ("check", "-o"): f"save a baseline with --save, or {_REDIRECT_HINT}",
    ("tune", "-o"): f"save a scenario with --save, or {_REDIRECT_HINT}",
    ("measure", "--against"): MEASURE_THEN_CHECK,
    ("measure", "--save"): "did you mean -o?",
    ("measure", "--nodes"): "did you mean --servers?",
}
"""Hints for options that users expect because another command has them."""
_EXTRA_ARGUMENT_HINTS = {
    "run": f"for several scenarios, use {_NAME} compare",
    "sweep": "list values with commas and without spaces, as in -L preset=A,B",
    "rank": "give only one preset or scenario file",
    "check": f"check one at a time, or list them in the file that `{_NAME} init --check` writes",
}
"""Hints for commands that were given more than one scenario."""
_OPTION_SYNONYMS = {
    "--by": ("--sort", "--sort-by", "--order-by"),
    "--worst": ("--reverse", "--desc"),
    "--where": ("--filter",),
    "--per": ("--group-by",),
    "--preset": ("--system",),
    "--threshold": ("--require", "--limit"),
    "--against": ("--baseline",),
    "--needless": ("--target", "--budget"),
    "--reference": ("--baseline", "--against"),
    "--limit": ("--top", "--count"),
}
"""The names that other tools use for some options."""


def usage_error_line(error: click.UsageError, argv: Sequence[str]) -> str:
    """Return the message for a usage error, in the form "command: option: problem; hint"."""
    # Click sets no context if an option lacks its value.
    command = error.ctx.command_path if error.ctx else " ".join([_NAME, *argv[:1]])
    problem = " ".join(_problem(error, argv).split())
    message = f"{command}: {problem}"
    if not problem.endswith("?"):
        message += f"; see {command} --help"
    return message


def unknown_command(name: str, commands: Sequence[str]) -> str:
    """Return the message for an unknown command, suggesting the command that was probably meant."""
    if name in _COMMAND_HINTS:
        return f"{name}: unknown command; {_COMMAND_HINTS[name]}"
    fallback = f"must be one of {', '.join(commands)}"
    if name.endswith(".toml"):
        fallback = f"to simulate a file: {_NAME} run {quoted(name)}"
    return f"{name}: unknown command; {hint(name, commands, fallback)}"


def unicode_dash_error(argv: Sequence[str]) -> str | None:
    """Return an error message if an option begins with a typographic dash, and otherwise None."""
    for word in argv:
        if re.match("[\u2012-\u2015\u2212][a-z]", word):
            name = word.partition("=")[0][1:]
            dashes = "-" if len(name) == 1 else "--"
            return f"{word}: begins with a long dash; write {dashes}{name}"
    return None


def _problem(error: click.UsageError, argv: Sequence[str]) -> str:
    if meant := _rank_with_strategy_options(error, argv):
        return f"write --strategy before each strategy; did you mean {meant}?"
    if isinstance(error, click.NoSuchOption):
        return f"{error.option_name}: unknown option{_suggestion(error, argv)}"
    if isinstance(error, click.MissingParameter) and error.param is not None:
        return f"{_display_name(error.param)}: missing"
    if isinstance(error, click.BadParameter) and (error.param or error.param_hint):
        name = _display_name(error.param) if error.param else str(error.param_hint).strip("'")
        message = f"{name}: {error.message.rstrip('.')}"
        is_check = error.ctx is not None and error.ctx.info_name == "check"
        if is_check and error.message.startswith("'junit'"):
            message += "; did you mean --junit FILE?"
        if name == "--servers" and (values := _listed_values(name, error, argv)):
            return f"{name}: must be one number; did you mean -L nodes={values}?"
        return message
    message = error.format_message().rstrip(".")
    if "extra argument" in message and error.ctx:
        if "=" in message:
            message += "; write -p before each KEY=VALUE"
        elif error.ctx.command.name in _EXTRA_ARGUMENT_HINTS:
            message += f"; {_EXTRA_ARGUMENT_HINTS[error.ctx.command.name]}"
    return message[:1].lower() + message[1:]


def _display_name(param: click.Parameter) -> str:
    """Return the long name of an option, or the name of an argument as shown in the usage line."""
    if isinstance(param, click.Option):
        long_names = [name for name in param.opts if name.startswith("--")]
        return long_names[0] if long_names else param.opts[0]
    return (param.metavar or param.human_readable_name).strip("[]. ")


def _suggestion(error: click.NoSuchOption, argv: Sequence[str]) -> str:
    """Suggest the scenario key or the option that the user probably meant by an unknown option."""
    params = error.ctx.command.params if error.ctx else []
    options = [param for param in params if isinstance(param, click.Option)]
    option_names = [name for option in options for name in option.opts]
    typed = "-o" if error.option_name in ("--out", "--output") else error.option_name
    command = error.ctx.command.name if error.ctx else None
    if remedy := _OPTION_HINTS.get((command or "", typed)):
        return f"; {remedy}"
    takes_keys = "-p" in option_names and command != "measure"  # Its -p changes a system file.
    if takes_keys and (override := _matching_override(error.option_name, argv)):
        values = _listed_values(error.option_name, error, argv)
        if values and (axis := _as_list(override, values)):
            return f"; did you mean -L {axis}?"
        return f"; did you mean -p {override}?"
    names = [name[2:] for name in option_names if name.startswith("--")]
    if near := closest_match(error.option_name.lstrip("-"), names):
        return f"; did you mean --{near}?"
    for name, synonyms in _OPTION_SYNONYMS.items():
        if error.option_name in synonyms and name in option_names:
            return f"; did you mean {name}?"
    listed = ", ".join(_display_name(option) for option in options)
    return f"; the options are {listed}" if options else ""


def _as_list(override: str, values: str) -> str | None:
    """Return the argument of -L for the key of a suggested -p option, if -L accepts the values."""
    key, _, placeholder = override.partition("=")
    if placeholder != "VALUE":  # The key takes ranges, whereas the user has listed numbers.
        return f"{key}={placeholder},{placeholder}"
    if not can_be_listed(key, values):
        return None
    return quoted(f"{short_name(key)}={values}")


def _listed_values(option: str, error: click.UsageError, argv: Sequence[str]) -> str | None:
    """Return the value of an option if it is a list such as 3,5,7, and the command has -L."""
    params = error.ctx.command.params if error.ctx else []
    if not any("-L" in param.opts for param in params):
        return None
    for word, following in zip_longest(argv, argv[1:], fillvalue=""):
        name, _, attached = word.partition("=")
        if name == option:
            value = attached or following
            is_list = "," in value and not value.startswith(("[", "{"))
            return with_dots(value) if is_list else None
    return None


def _rank_with_strategy_options(error: click.UsageError, argv: Sequence[str]) -> str | None:
    """Return the right command if `rank` was given strategies as arguments, like `compare`."""
    if error.ctx is None or error.ctx.command.name != "rank":
        return None
    has_scenario = isinstance(error, click.NoSuchOption) and error.option_name == "--scenario"
    if not has_scenario and "extra argument" not in error.format_message():
        return None
    options = [param for param in error.ctx.command.params if isinstance(param, click.Option)]
    options_with_value = {name for option in options if not option.is_flag for name in option.opts}
    words = [_NAME, "rank"]
    has_strategy_argument = False
    for previous, word in pairwise(argv):
        if "--scenario" in (previous, word.partition("=")[0]):
            continue  # `rank` always simulates leader stalls and crashes.
        is_argument = not word.startswith("-") and previous not in options_with_value
        if is_argument and is_strategy(word):
            has_strategy_argument = True
            words.append("--strategy")
        words.append(word)
    return command_line(words) if has_strategy_argument else None


def _matching_override(option: str, argv: Sequence[str]) -> str | None:
    """Return KEY=VALUE for the setting or the scenario key that an option's name abbreviates."""
    name = option.lstrip("-")
    if name in known():
        words = {preset.full_name(word.removeprefix("--preset=")) for word in argv}
        presets = words.intersection(preset.names())
        is_declared = presets and presets.issubset(known()[name])
        return f"{name}=VALUE" if is_declared else without_preset(name)
    short_key = "lease" if name == "clients" else name.replace("-", "_")
    key = resolve_key(short_key, KEYS)
    return f"{key}=VALUE" if key else None
