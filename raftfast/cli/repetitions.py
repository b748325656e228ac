"""Makes sure that no value of a repeated option is dropped in silence."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from copy import copy

import click

from ..errors import InputError
from .invocation import TYPED

_CHECKED_EACH = ("column", "per")
"""The options that take one value elsewhere, but of which `check` reads `every_value`."""
_SUBJECTS = ("against", "fault", "who")
"""The options that decide what a gate judges, and that cannot have two values in one verdict."""
_LIST_FORMS = {"--per": "--per A,B", "--metrics": "--metrics A,B", "-c": "-c A,B"}


def every_value(name: str) -> list[str]:
    ctx = click.get_current_context()
    return _values(ctx.command, ctx.meta[TYPED]).get(name, [])


def warnings(command: click.Command, words: Sequence[str]) -> Iterator[str]:
    """Yield a warning for each option, and each key of -p, of which only the last value counts."""
    values = _values(command, words)
    is_gate = command.name == "check" or "--check" in words
    for param in (x for x in command.params if len(values.get(x.name or "", ())) > 1):
        option = param.opts[0]
        if is_gate and param.name in _SUBJECTS:
            raise InputError("is given twice; run the command once for each value", key=option)
        if param.name == "overrides":
            yield from (f"only the last -p {key} counts" for key in _repeated(values[param.name]))
        elif not param.multiple and not (is_gate and param.name in _CHECKED_EACH):
            form = _LIST_FORMS.get(option)
            if command.name == "sweep" and param.name in ("strategy", "preset", "builtin"):
                form = f"-L {option[2:]}=A,B"
            yield f"only the last {option} counts" + (
                f"; for several, write {form}" if form else ""
            )


def _values(command: click.Command, words: Sequence[str]) -> dict[str, list[str]]:
    """Return the distinct values of each option, by parsing the words as if all were repeatable."""
    options = [copy(param) for param in command.params if isinstance(param, click.Option)]
    for option in options:
        option.multiple = True
    twin = click.Command(command.name, params=[*options])
    parsed = twin.make_parser(click.Context(twin, resilient_parsing=True)).parse_args([*words])[0]
    return {name: [*dict.fromkeys(x)] for name, x in parsed.items() if isinstance(x, list)}


def _repeated(overrides: Sequence[str]) -> list[str]:
    from ..scenarios.settings import whole_key

    keys = [whole_key(text.partition("=")[0].strip()) for text in overrides]
    return [key for key in dict.fromkeys(keys) if keys.count(key) > 1]
