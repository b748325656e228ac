"""Removes passwords and tokens from the text that raftfast prints or saves."""

import re

HIDDEN = "***"

# These patterns are compiled on first use, because most commands see no URL.
_LOGIN = r"""(?x)
    (?P<scheme> :// | (?<=http):/ | (?<=https):/ )  # As a path, a URL loses one slash.
    (?: [^/\s?\#@]*                  # either a login without special characters,
      | [^/:@\[\n]* :                # or a user
        (?! \d+ (?: [/?\#,] | :\s ))  # without a port,
        (?: (?!://) [^@\n] )*        # and a password that may contain spaces and slashes
    ) @
    (?: [^/?\#@\n]* @ )*             # The host follows the last @.
"""
_PARAMETER = r"""(?ix)
    (?P<name> [?&\#;] [\w.-]{0,40}?
        (?: token | secret | pass (?: word | wd )? | pwd | key | auth (?: orization )? | bearer
          | sig (?: nature )? | credentials? | session | jwt
        )
        (?: [_-]? id )? =
    )
    [^&\#\s'",]*? (?= [&\#\s'",] | :\s | $ )
"""
# After a host name and a slash, an @ belongs to the path, as in https://example.org/raft@v2.
_UP_TO_LAST_AT = r"(?s)://(?![\w-]+(?:\.[\w-]+)+/)(?:(?!://).)*@"
_SECRET_WORDS = ("token", "secret", "password")


def without_secrets(text: str) -> str:
    """Remove the logins from all URLs in a text, and hide parameters such as ?api_key=VALUE."""
    if ":/" not in text:
        return text
    text = re.sub(_LOGIN, r"\g<scheme>", text)
    return re.sub(_PARAMETER, rf"\g<name>{HIDDEN}", text)


def public_value(value: str) -> str:
    """Like `without_secrets`, for one argument, in which a login may contain any character."""
    return without_secrets(re.sub(_UP_TO_LAST_AT, "://", value) if "@" in value else value)


def public_assignment(text: str) -> str:
    """Return NAME=VALUE without secrets. The whole value is one if the name says so."""
    name, equals, _ = text.partition("=")
    if equals and any(word in name.lower() for word in _SECRET_WORDS):
        return f"{name}={HIDDEN}"
    return public_value(text)
