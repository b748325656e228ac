"""The `raftfast` command. It imports its subcommands on demand and turns errors into exit codes."""

import importlib
import sys
import warnings
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

import click

from raftfast._secrets import without_secrets
from raftfast._util.arguments import running_command
from raftfast._util.outputs import collected_failures
from raftfast._util.printable import in_line, without_commands
from raftfast.errors import InputError, Notice, RaftfastError
from raftfast.readers.reading import collecting
from raftfast.version import VERSION
from . import repetitions, usage
from .completion import complete_files
from .invocation import TYPED
from .messages import advise_readings, print_advice
from .options import accept_quiet
from .streams import configure_streams, discard_stdout

_GROUPS = {
    "Sweep parameters": ("run", "sweep", "status", "top", "export", "merge"),
    "Compare timeout strategies": ("compare", "rank", "strategies"),
    "Track regressions in CI": ("check", "history", "measure"),
    "Set up and inspect": ("init", "presets", "trace", "live", "info"),
    "Tune a real cluster": ("tune",),
}
"""The subcommands, as --help lists them. Most have a module of the same name, and the rest are in
results.py."""
_COMMANDS = [name for names in _GROUPS.values() for name in names]

_FAILED = 1
_INTERRUPTED = 130
_PIPE_CLOSED = 141


class _Group(click.Group):
    """The group of subcommands. It also handles Ctrl-C, closed pipes and the word `help`."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(_COMMANDS)

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        width = max(len(name) for name in _COMMANDS)
        for heading, names in _GROUPS.items():
            rows = []
            for name in names:
                if command := self.get_command(ctx, name):
                    rows.append((name.ljust(width), command.get_short_help_str(80)))
            with formatter.section(heading):
                formatter.write_dl(rows)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        if cmd_name not in _COMMANDS:
            return None
        if cmd_name in ("status", "top", "export", "merge"):
            command = getattr(importlib.import_module(".commands.results", __name__), cmd_name)
        else:
            command = importlib.import_module(f".commands.{cmd_name}", __name__).command
        return complete_files(accept_quiet(command))

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        if not args and not ctx.resilient_parsing:
            click.echo(ctx.get_help(), err=True)
            ctx.exit(InputError.exit_code)
        if args[:1] == ["help"]:
            args = [*args[1:2], "--help"]
        return super().parse_args(ctx, args)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        if args[0] not in _COMMANDS and not ctx.resilient_parsing:
            raise click.UsageError(usage.unknown_command(args[0], list(_COMMANDS)), ctx)
        if problem := usage.unicode_dash_error(args):
            raise click.UsageError(problem, ctx)
        args = ["--format=json" if word == "--json" else word for word in args]
        ctx.meta[TYPED] = args[1:]
        name, command, words = super().resolve_command(ctx, args)
        if command and not ctx.resilient_parsing:
            is_quiet = "-q" in words or "--quiet" in words
            for warning in repetitions.warnings(command, words):
                if not is_quiet:
                    print_advice(f"warning: {warning}")
        return name, command, words

    # By default, click prints an empty line on Ctrl-C, and exits with code 1 on a closed pipe.
    def make_context(self, *args: Any, **extra: Any) -> click.Context:
        with _exit_codes():
            return super().make_context(*args, **extra)

    def invoke(self, ctx: click.Context) -> Any:
        with _reporting_unwritten_files(), _exit_codes():
            result = super().invoke(ctx)
            advise_readings()
            return result


@click.group(
    cls=_Group,
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100},
    epilog="""\b
    Examples:
      raftfast run etcd --scenario leader-crash
      raftfast compare etcd-3.4 etcd-3.5 consul

    \b
    Shell completion (also zsh_source and fish_source):
      eval "$(_RAFTFAST_COMPLETE=bash_source raftfast)"

    Exit codes: 0 success, 1 failure while running or a safety violation, 2 invalid usage or input,
    3 breached threshold, 4 incomplete check, 130 interrupted.""",
)
@click.version_option(VERSION, prog_name="raftfast", message="%(prog)s %(version)s")
def raftfast() -> None:
    """Simulate Raft leader elections and report how long they take."""


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the command line and return its exit code, which is 141 if stdout has been closed."""
    configure_streams()
    try:
        with _shown_notices(), collecting(), running_command():
            code = raftfast.main(arguments, prog_name="raftfast", standalone_mode=False)
        with _exit_codes():
            sys.stdout.flush()
    except click.UsageError as error:
        words = sys.argv[1:] if arguments is None else arguments
        code = _write_error(usage.usage_error_line(error, words), error.exit_code)
    except click.exceptions.Exit as exit_request:
        code = exit_request.exit_code
    except click.Abort, KeyboardInterrupt:
        code = _fail("interrupted", _INTERRUPTED)
    return code if isinstance(code, int) else 0


@contextmanager
def _reporting_unwritten_files() -> Iterator[None]:
    """Report the files that could not be written, but keep an exit code such as a breach's."""
    code = 0
    with collected_failures() as failures:
        try:
            yield
        except click.exceptions.Exit as exit_request:
            code = exit_request.exit_code
    for failure in failures:
        code = _fail(str(failure), code or failure.exit_code)
    if code:
        raise click.exceptions.Exit(code)


@contextmanager
def _shown_notices() -> Iterator[None]:
    """Write each `Notice` to stderr as a single line."""
    with warnings.catch_warnings():
        warnings.simplefilter("always", Notice)
        shown: set[str] = set()
        show = warnings.showwarning

        def show_notice(
            message: Warning | str, category: type[Warning], *where: Any, **more: Any
        ) -> None:
            if not issubclass(category, Notice):
                show(message, category, *where, **more)
            elif str(message) not in shown:
                shown.add(str(message))
                print_advice(str(message))

        warnings.showwarning = show_notice
        yield


@contextmanager
def _exit_codes() -> Iterator[None]:
    """Report an exception in one line on stderr, and exit with the matching code."""
    try:
        yield
        return
    except RaftfastError as error:
        code = _fail(str(error), error.exit_code)
        notes = "\n".join(getattr(error, "__notes__", ()))
        for line in notes.splitlines():
            _write_error(without_commands(in_line(line)), code)
    except KeyboardInterrupt as interrupt:
        # If a sweep was interrupted, the exception's message says what was saved.
        details = [str(detail) for detail in interrupt.args]
        code = _fail("; ".join(["interrupted", *details]), _INTERRUPTED)
    except MemoryError:
        code = _fail("out of memory; use fewer --trials", _FAILED)
    except BrokenPipeError:
        discard_stdout()
        code = _PIPE_CLOSED
    except OSError as error:
        discard_stdout()
        where = f"{error.filename}: " if error.filename else ""
        code = _fail(f"{where}{error.strerror or error}", _FAILED)
    raise click.exceptions.Exit(code)


def _fail(message: str, code: int) -> int:
    """Write an error message to stderr and return the exit code."""
    line = f"raftfast: {without_commands(in_line(message))}"
    if code == _INTERRUPTED and sys.stderr.isatty():
        line = f"\n{line}"  # The terminal has just shown ^C.
    return _write_error(line, code)


def _write_error(line: str, code: int) -> int:
    click.echo(without_secrets(line), err=True)
    return code
