"""Formats the commands that raftfast prints, so that they can be pasted into the user's shell."""

import re
import shlex
import sys
from collections.abc import Iterable

IS_WINDOWS = sys.platform == "win32"

# PowerShell splits a word that begins with a hyphen at a period or a colon.
_PLAIN_ON_WINDOWS = re.compile(r"[\w./\\][\w./\\:+=-]*|-[\w=-]*")
_BEFORE_QUOTE = re.compile(r'(\\+)(?="|\Z)')


def posix_quoted(word: str) -> str:
    """Quote a word for a POSIX shell, such as that of a CI job, on any platform."""
    return shlex.quote(word)


def quoted(word: str) -> str:
    """Quote a word for a POSIX shell or, on Windows, for both cmd.exe and PowerShell."""
    if not IS_WINDOWS:
        return posix_quoted(word)
    if _PLAIN_ON_WINDOWS.fullmatch(word):
        return word
    # A program takes backslashes literally, unless a quote follows them.
    escaped = _BEFORE_QUOTE.sub(r"\1\1", word).replace('"', '""')
    return f'"{escaped}"'


def command_line(words: Iterable[str]) -> str:
    return " ".join(map(quoted, words))


def command_lines(words: Iterable[str], width: int) -> list[str]:
    """Return a long command on several lines, with each option and its value on the same line."""
    if IS_WINDOWS:  # cmd.exe and PowerShell have different continuation characters.
        return [command_line(words)]
    parts: list[str] = []
    previous = ""
    for word in words:
        if previous.startswith("-"):
            parts[-1] += f" {quoted(word)}"
            previous = ""
        else:
            parts.append(quoted(word))
            previous = word
    lines = [parts[0]]
    for part in parts[1:]:
        if len(lines[-1]) + len(part) > width - 5:
            lines[-1] += " \\"
            lines.append("   ")
        lines[-1] += f" {part}"
    return lines
