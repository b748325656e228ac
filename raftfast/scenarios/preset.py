"""The presets that come with raftfast, which are scenario files in `raftfast/scenarios/presets`.

Like any scenario file, a preset can be based on another preset. It then lists only the differences.
"""

import os
import re
from collections.abc import Mapping
from functools import cache
from typing import Any, NamedTuple
lazy import tomllib
lazy from importlib import resources
lazy from importlib.resources.abc import Traversable

from raftfast._util.arguments import spelled
from raftfast._util.error_messages import Origin, suggestions
from raftfast._util.wording import joined
from raftfast.errors import InputError

SOURCE_PREFIX = "preset "
"""The source of a preset's layer consists of this prefix followed by the preset's name."""

_SUFFIX = ".toml"
_LABEL = re.compile(
    r"(Source|Left out|Note(?: if [a-z ]+| on old versions)?|Title|Group|Newer|Validated):"
)
_CONDITIONAL = "Note if "
VALIDATIONS = {
    "measured on the real system": "system",
    "measured on its library": "library",
    "compared with published results": "paper",
    "read from its source": "source",
}
"""The ways in which a preset can be validated, each with a short label for tables."""
SHORT_NAMES = {"etcd": "etcd-3.5"}
"""Aliases of presets. Never redefine one, because results would change with the release."""
GROUPS = ("systems", "libraries", "papers")


class About(NamedTuple):
    """The information in the comment at the top of a preset's file.

    A preset inherits the caveats and, by default, the group of the preset that it is based on. If
    the preset names no source, it also inherits `source` and `left_out`. A missing entry is None.

    Attributes:
        description: The system or experiment that the preset describes.
        title: The system and its election timeouts, in one line of the list of presets.
        source: Where the preset's values come from.
        left_out: The behaviour of the real system that the preset does not simulate.
        result_note: A note that is shown below all results of the preset.
        version_note: A note on the system's old versions, which reports leave out.
        group: One of GROUPS.
        newer: The name of the preset for the system's current version.
        caveats: Notes that apply only to some scenarios, keyed by the name of their condition in
            `caveats.py`.
        validated: One of the keys of VALIDATIONS.
    """

    description: str
    title: str
    source: str | None
    left_out: str | None
    result_note: str | None
    version_note: str | None
    group: str | None
    newer: str | None
    caveats: Mapping[str, str]
    validated: str | None = None

    @property
    def note(self) -> str | None:
        """The notes that apply to every scenario, or None if there are none."""
        return " ".join(filter(None, [self.version_note, self.result_note])) or None

    @property
    def summary(self) -> str:
        return self.description.partition("\n\n")[0]


@cache
def _folder() -> Traversable:
    return resources.files(__package__)


def packaged_toml(name: str) -> dict[str, Any]:
    """Return the tables of a TOML file that is installed in this package."""
    return tomllib.loads((_folder() / name).read_text(encoding="utf-8"))


@cache
def names() -> list[str]:
    files = (entry.name for entry in (_folder() / "presets").iterdir())
    return sorted(file.removesuffix(_SUFFIX) for file in files if file.endswith(_SUFFIX))


def full_name(name: str) -> str:
    return SHORT_NAMES.get(name, name)


def text(name: str) -> str:
    """Return the text of a preset's file. Raises InputError for an unknown name."""
    if name in names():
        return (_folder() / "presets" / f"{name}{_SUFFIX}").read_text(encoding="utf-8")
    raise Origin("preset").wrong(name, f"unknown preset; {suggest(str(name))}")


def is_preset(source: str | None) -> bool:
    return source is not None and source.startswith(SOURCE_PREFIX)


def is_file(argument: str) -> bool:
    """Return whether an argument names a file rather than a preset.

    Raises InputError if it names neither.
    """
    if argument.endswith(_SUFFIX) or os.path.basename(argument) != argument:
        return True
    if argument in names():
        return False
    if argument in SHORT_NAMES:
        return os.path.isfile(argument)
    if os.path.exists(argument):
        return True
    raise _unknown(argument)


def check_known(argument: str) -> None:
    """Raise InputError if a word that does not look like a path is neither a preset nor a file."""
    has_suffix = os.path.splitext(argument)[1][1:].isalpha()
    if os.path.lexists(argument) or has_suffix or os.path.dirname(argument):
        return
    if full_name(argument) not in names():
        raise _unknown(argument)


def _unknown(argument: str) -> InputError:
    # Read the file, because the module of the named strategies imports this module.
    if argument in packaged_toml("strategies/named_strategies.toml"):
        problem = spelled(
            "is a strategy, not a preset",
            f"is a strategy, not a preset; did you mean --strategy {argument}?",
        )
        return InputError(problem, source=argument)
    return InputError(f"neither a preset nor a file; {suggest(argument)}", source=argument)


def label(argument: str) -> str:
    """Return the name under which results show a preset or a file."""
    return argument if os.path.isfile(argument) else full_name(argument)


def suggest(name: str) -> str:
    """Return advice for an unknown preset name, listing similar presets or else all presets."""
    if near := suggestions(name, names()):
        return f"did you mean {joined(near, 'or')}? `raftfast presets` lists all"
    return f"presets: {', '.join(names())}"


def load(name: str) -> dict[str, Any]:
    """Return a preset's tables, merged on top of the tables of its base preset, if any.

    A preset's own [settings] table replaces the inherited table entirely. Raises
    InputError if the name is unknown.
    """
    tables = tomllib.loads(text(name))
    if "preset" not in tables:
        return tables
    base = load(tables.pop("preset"))
    for table, overrides in tables.items():
        if isinstance(overrides, dict) and table != "settings":
            base[table] = {**base.get(table, {}), **overrides}
        else:
            base[table] = overrides
    return base


@cache
def base_preset(name: str) -> str | None:
    """Return the name of the preset on which a preset is based, or None."""
    base: str | None = tomllib.loads(text(name)).get("preset")
    return base


@cache
def has_one_timeout(name: str | None) -> bool:
    """Return whether a preset is a real system whose followers and candidates share their range.

    Otherwise, the followers' range is another timer, or includes a lease.
    """
    if name not in names() or describe(name).group not in ("systems", "libraries"):
        return False
    return "candidate_ms" not in load(name)["timeouts"]


@cache
def describe(name: str) -> About:
    """Parse the comment at the top of a preset's file. Raises InputError for an unknown name.

    An empty comment line begins a new paragraph, and so does each label, such as "Source:".
    """
    description = []
    texts = {}
    for paragraph in _comment_paragraphs(name):
        if match := _LABEL.match(paragraph):
            texts[match[1]] = paragraph[match.end() :].strip()
        elif paragraph:
            description.append(paragraph)
    source = texts.get("Source")
    left_out = texts.get("Left out")
    group = texts.get("Group")
    caveats = {
        label.removeprefix(_CONDITIONAL): text
        for label, text in texts.items()
        if label.startswith(_CONDITIONAL)
    }
    if base_name := base_preset(name):
        base = describe(base_name)
        group = group or base.group
        caveats = {**base.caveats, **caveats}
        if source is None:
            source = base.source
            left_out = base.left_out
    return About(
        description="\n\n".join(description),
        title=texts.get("Title", name),
        source=source,
        left_out=left_out,
        result_note=texts.get("Note"),
        version_note=texts.get("Note on old versions"),
        group=group,
        newer=texts.get("Newer"),
        caveats=caveats,
        validated=texts.get("Validated"),
    )


def _comment_paragraphs(name: str) -> list[str]:
    paragraphs = [""]
    for line in text(name).splitlines():
        if not line.startswith("#"):
            break
        comment = line.lstrip("#").strip()
        if not comment or _LABEL.match(comment):
            paragraphs.append("")
        paragraphs[-1] = f"{paragraphs[-1]} {comment}".strip()
    return paragraphs
