"""Makes text from untrusted files safe to display."""

import re

# Control characters, which could form escape sequences, and characters that change the direction of
# text.
_CONTROL = re.compile("[\x00-\x09\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]")

_MARKUP = re.compile(r"([\\`*_{}\[\]<|#~$]|^>|&(?=#?\w+;))")

_WORKFLOW_COMMAND = re.compile(r"^[^\S\n]*:(?=:)|#(?=#\[)", re.MULTILINE)


def without_commands(text: str) -> str:
    """Insert a backslash into anything that GitHub Actions would run as a workflow command."""
    return _WORKFLOW_COMMAND.sub(r"\g<0>\\", text) if "::" in text or "##[" in text else text


def printable(text: str) -> str:
    """Return the text with all control characters escaped except newlines."""
    # Surrogates stand for the bytes of a file name that is not UTF-8, and cannot be written.
    text = text.encode(errors="backslashreplace").decode()
    return _CONTROL.sub(lambda match: match[0].encode("unicode_escape").decode(), text)


def in_line(text: str) -> str:
    """Return the text with all control characters escaped, including newlines."""
    return printable(text).replace("\n", "\\n")


def markdown_text(text: str) -> str:
    """Return the text with Markdown syntax escaped.

    Leading and trailing spaces are removed, because they would break bold text.
    """
    return _MARKUP.sub(r"\\\1", text.strip())


def as_argument(path: str) -> str:
    """Return a path in a form that cannot be mistaken for an option."""
    return f"./{path}" if path.startswith("-") else path
