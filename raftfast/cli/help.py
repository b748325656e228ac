"""The help of a command: `-h` fits a screen, and `--help` has all options under headings."""

import re
from collections.abc import Callable, Sequence
from typing import Any
from weakref import WeakKeyDictionary

import click

from .invocation import TYPED

Decorator = Callable[[Callable[..., Any]], Callable[..., Any]]

SCENARIO = "Scenario"
STALLS_SECTION = "Stalls and crashes"
FILES_SECTION = "Measured files"
STATISTICS_SECTION = "Statistics"
TRIALS = "Trials"
OUTPUT_SECTION = "Output"
_SHARED = (SCENARIO, STALLS_SECTION, FILES_SECTION, STATISTICS_SECTION, TRIALS, OUTPUT_SECTION)
"""The shared sections, in order. They follow the sections that are specific to a command."""
_EXAMPLES_MAX = 3
_NAMES_WIDTH = 22

_headings: WeakKeyDictionary[click.Parameter, str] = WeakKeyDictionary()


def section(heading: str, *options: Decorator) -> Decorator:
    """Combine options into one decorator, and list them under a heading of --help."""

    def add(command: Callable[..., Any]) -> Callable[..., Any]:
        earlier = len(_declared(command))
        for option in reversed(options):
            command = option(command)
        for parameter in _declared(command)[earlier:]:
            _headings[parameter] = heading
        return command

    return add


def heading(text: str) -> Decorator:
    """Begin a section among a command's decorators. Shared options stay in their own sections."""

    def add(command: Callable[..., Any]) -> Callable[..., Any]:
        for parameter in _declared(command):
            _headings.setdefault(parameter, text)
        return command

    return add


def _declared(command: Any) -> list[click.Parameter]:
    if isinstance(command, click.Command):
        return list(command.params)
    return list(getattr(command, "__click_params__", ()))


class LongCommand(click.Command):
    """A command whose help exceeds a screen. `brief` names the options that most people need."""

    def __init__(self, *args: Any, brief: Sequence[str], **attrs: Any) -> None:
        super().__init__(*args, **attrs)
        self.brief = brief

    def format_help(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        typed = ctx.meta.get(TYPED, ())
        if "-h" in typed and "--help" not in typed:
            self._format_brief_help(ctx, formatter)
        else:
            super().format_help(ctx, formatter)

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        sections: dict[str, list[tuple[str, str]]] = {}
        for parameter in self.get_params(ctx):
            if isinstance(parameter, click.Argument):
                continue  # Skip the row that click adds since 8.5.1; the usage line is enough.
            if record := parameter.get_help_record(ctx):
                name = _headings.get(parameter, OUTPUT_SECTION)
                sections.setdefault(name, []).append(record)
        specific = [name for name in sections if name not in _SHARED]
        for name in [*specific, *_SHARED]:
            if name in sections:
                with formatter.section(name):
                    formatter.write_dl(sections[name])

    def _format_brief_help(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        self.format_usage(ctx, formatter)
        formatter.write_paragraph()
        first_paragraph = (self.help or "").partition("\n\n")[0]
        with formatter.indentation():
            formatter.write_text(first_paragraph)
        options = {name: parameter for parameter in self.params for name in parameter.opts}
        with formatter.section("Common options"):
            records = [_brief_record(name, options[name], ctx) for name in self.brief]
            formatter.write_dl(records, col_max=_NAMES_WIDTH)
        _, _, *examples = (self.epilog or "").split("\n")
        formatter.write("\nExamples:\n")
        for example in examples[:_EXAMPLES_MAX]:
            formatter.write(f"{example}\n")
        formatter.write(f"\nFor all options, run: {ctx.command_path} --help\n")


def _brief_record(name: str, option: click.Parameter, ctx: click.Context) -> tuple[str, str]:
    """Return one name of an option with its value, and the first sentence of its help."""
    names, text = option.get_help_record(ctx) or ("", "")
    value = re.sub(r"^(?:--?[\w-]+,? ?)+", "", names)
    sentence = re.split(r"(?<=\.)\s+(?=[A-Z\[])", text)[0]
    if option.multiple:
        sentence += " Repeatable."
    return f"{name} {value}".strip(), sentence
