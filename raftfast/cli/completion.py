"""Lets a shell complete the names of files and presets."""

import glob
import os

import click
from click.shell_completion import CompletionItem

lazy from raftfast.scenarios import preset


class _FileName(click.types.StringParamType):
    """A name that the command checks itself, unlike a `click.Path`."""

    def shell_complete(
        self, ctx: click.Context, param: click.Parameter, incomplete: str
    ) -> list[CompletionItem]:
        return [CompletionItem(incomplete, type="file")]


class _FileOrPreset(_FileName):
    def shell_complete(
        self, ctx: click.Context, param: click.Parameter, incomplete: str
    ) -> list[CompletionItem]:
        presets = [name for name in preset.names() if name.startswith(incomplete)]
        if not presets:
            return super().shell_complete(ctx, param, incomplete)
        # An item of the type "file" would make bash discard the presets.
        paths = sorted(glob.glob(f"{glob.escape(incomplete)}*"))
        files = [f"{path}/" if os.path.isdir(path) else path for path in paths]
        return [CompletionItem(name) for name in (*presets, *files)]


FILE_OR_PRESET = _FileOrPreset()
_FILE_NAME = _FileName()


def complete_files(command: click.Command) -> click.Command:
    """Complete file names for all arguments, and for the options whose help shows a FILE."""
    for parameter in command.params:
        if parameter.type is not click.STRING:
            continue
        metavar = parameter.metavar or ""
        is_argument = isinstance(parameter, click.Argument)
        if is_argument and ("PRESET" in metavar or "SCENARIO" in metavar):
            parameter.type = FILE_OR_PRESET
        elif is_argument or metavar.startswith("FILE"):
            parameter.type = _FILE_NAME
    return command
