"""Ensures that no value of a repeated option is silently dropped."""

from collections.abc import Iterator, Sequence
from contextlib import suppress

import click

from raftfast.errors import InputError
lazy from raftfast.scenarios.systems.settings import whole_key
from .invocation import CHECKED_EACH, option_values

_SUBJECTS = ("against", "fault", "who")
"""The options that select what is checked. A single verdict cannot cover two of their values."""
_LIST_FORMS = {"--per": "--per A,B", "--metrics": "--metrics A,B", "-c": "-c A,B"}


def warnings(command: click.Command, words: Sequence[str]) -> Iterator[str]:
    """Yield a warning for each repeated option or -p key whose earlier values are ignored."""
    values = option_values(command, words)
    is_gate = command.name == "check" or "--check" in words
    for param in command.params:
        param_values = values.get(param.name or "", [])
        if len(param_values) < 2:
            continue
        option = param.opts[0]
        if is_gate and param.name in _SUBJECTS:
            raise InputError("is given twice; run the command once for each value", key=option)
        takes_every_value = param.multiple or (is_gate and param.name in CHECKED_EACH)
        if param.name == "overrides":
            for key in _repeated_keys(param_values):
                yield f"only the last -p {key} counts"
        elif not takes_every_value:
            form = _LIST_FORMS.get(option)
            if command.name == "sweep" and param.name in ("strategy", "preset", "builtin"):
                form = f"-L {option[2:]}=A,B"
            warning = f"only the last {option} counts"
            if form:
                warning += f"; for several, write {form}"
            yield warning


def _repeated_keys(overrides: Sequence[str]) -> list[str]:
    keys = []
    for text in overrides:
        key = text.partition("=")[0].strip()
        with suppress(InputError):  # An ambiguous name may be the parameter of a formula.
            key = whole_key(key)
        keys.append(key)
    return [key for key in dict.fromkeys(keys) if keys.count(key) > 1]
