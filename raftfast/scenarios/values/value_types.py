"""The types of a scenario's values, each with its limits and its description for error messages."""

import re
from collections.abc import Iterable
from functools import cached_property
from typing import Annotated, Any, Literal, get_args, get_origin

import msgspec
from msgspec import Meta, Struct

from raftfast._util.error_messages import Origin, show
from raftfast._util.limits import NODES_MAX, SEED_MAX
from raftfast._util.units import MS_MAX
from raftfast._util.wording import joined
from .distributions import Distribution

DURATION_MS_MAX = 3.2e11
"""The maximum length of a trial and of the time between two events, in ms (ten years)."""

NANOSECOND_MS = 1e-6
"""The shortest positive time, in ms. The engine counts whole nanoseconds."""

_UNPRINTABLE = re.compile("[\x00-\x1f\x7f-\x9f\u2028\u2029\ud800-\udfff]")

_TIME = "from 1e-6 (one nanosecond) to 1e9 milliseconds"

Ms = Annotated[float, Meta(ge=NANOSECOND_MS, le=MS_MAX, description=f"a number {_TIME}")]
MsOrZero = Annotated[
    float, Meta(ge=0, le=MS_MAX, description="a number from 0 to 1e9 milliseconds")
]
_DURATION = "from 1e-6 (one nanosecond) to 3.2e11 milliseconds (ten years)"
DurationMs = Annotated[
    float, Meta(ge=NANOSECOND_MS, le=DURATION_MS_MAX, description=f"a number {_DURATION}")
]
_DurationMsOrZero = Annotated[float, Meta(ge=0, le=DURATION_MS_MAX)]
Moment = Annotated[
    tuple[_DurationMsOrZero, _DurationMsOrZero],
    Meta(description="a number of milliseconds or a list [low, high], such as [10, 20]"),
]
Range = Annotated[
    tuple[Ms, Ms],
    Meta(description=f"one number or a list [low, high], such as [150, 300], {_TIME}"),
]
RangeOrZero = Annotated[
    tuple[MsOrZero, MsOrZero],
    Meta(description="0, a number of milliseconds or a list [low, high], such as [10, 20]"),
]
Share = Annotated[float, Meta(ge=0, le=1, description="a number between 0 and 1")]
NodeId = Annotated[int, Meta(ge=0, lt=NODES_MAX)]
Ids = Annotated[tuple[NodeId, ...], Meta(description="a list of ids from 0, such as [3, 4]")]
IdOrIds = Annotated[
    tuple[NodeId, ...],
    Meta(min_length=1, description="an id or a list of ids from 0, such as 0 or [1, 2]"),
]
Target = Literal["leader", "follower", "random"]
LinkEnd = Annotated[
    Target | tuple[NodeId, ...],
    Meta(description='an id, a list of ids from 0, "leader", "follower" or "random"'),
]
Flag = Annotated[bool, Meta(description="true or false")]
Places = Annotated[
    tuple[str, ...],
    Meta(
        min_length=1,
        description='a list of names in the table, such as ["eu", "eu", "us"]',
    ),
]
File = Annotated[str, Meta(min_length=1, description="the name of a file, a string")]

UNSETTABLE = (
    "cluster.leader",
    "cluster.terms",
    "timeouts.strategy",
    "timeouts.formula",
    "timeouts.candidate_ms",
    "timeouts.first_ms",
    "timeouts.scale",
    "timeouts.restart_on",
    "timeouts.redraw_on",
    "protocol.recheck_ms",
    "protocol.redraw_on_precandidate",
    "network.connection_timeout_ms",
    "scenario.time_unit_ms",
)
"""The keys that accept None, which unsets the value from a lower layer.

Only Python callers can do this, because TOML has no null value.
"""


class Key(Struct, frozen=True, dict=True):
    """The type of a key's value, and the description that follows "must be" in error messages."""

    kind: Any
    expected: str
    needed: bool
    is_distribution: bool
    is_range: bool
    is_ids: bool

    @cached_property
    def box(self) -> Any:
        """A struct type whose only field has the type of this key.

        Converting to a struct is faster, because msgspec caches the types of a struct but analyses
        a bare type again for every value.
        """
        return msgspec.defstruct("Box", [("value", self.kind)], array_like=True)


def _choices(kind: Any) -> tuple[str, ...]:
    """Return the strings that the `Literal` parts of a type accept."""
    if get_origin(kind) is Literal:
        return tuple(get_args(kind))
    return tuple(choice for part in get_args(kind) for choice in _choices(part))


def _description(kind: Any) -> str:
    """Return the outermost description in an annotation, or else its limits or choices."""
    for meta in reversed(getattr(kind, "__metadata__", ())):  # The outermost one comes last.
        if meta.description:
            return str(meta.description)
        high = f"{meta.le:g}" if meta.lt is None else f"below {meta.lt:g}"
        whole = "whole " if get_args(kind)[0] is int else ""
        return f"a {whole}number from {meta.ge:g} to {high.replace('e+0', 'e')}"
    annotated = [part for part in get_args(kind) if hasattr(part, "__metadata__")]
    if inner := _first_description(annotated):
        return inner
    if choices := _choices(kind):
        return joined([f'"{choice}"' for choice in choices], "or")
    return _first_description(get_args(kind))


def _first_description(kinds: Iterable[Any]) -> str:
    for kind in kinds:
        if description := _description(kind):
            return description
    return ""


def field_key(kind: Any, needed: bool) -> Key:
    """Return the `Key` for a struct field of this type. `needed` means that it has no default."""
    kinds = (kind, *get_args(kind))
    return Key(
        kind,
        _description(kind),
        needed,
        is_distribution=Distribution in kinds,
        is_range=bool({Range, RangeOrZero, Moment} & set(kinds)),
        is_ids=IdOrIds in kinds or LinkEnd in kinds,
    )


def integer(value: Any) -> Any:
    """Convert a whole float such as 7.0 to an int, and return any other value unchanged."""
    return int(value) if isinstance(value, float) and value.is_integer() else value


def rounded(value: float) -> float:
    """Round to six decimals, which removes floating-point errors. Whole numbers become integers."""
    return integer(round(value, 6))  # type: ignore[no-any-return]


def short_ids(ids: tuple[int, ...]) -> object:
    """Return a single id as a number, and several ids as a tuple."""
    return ids[0] if len(ids) == 1 else ids


def convert(shape: Key, value: object, at: Origin) -> Any:
    """Check the type and limits of a key's value, and convert it to the type of its struct field.

    A range becomes a pair, and a single id becomes a tuple. None is valid for the `UNSETTABLE`
    keys. An invalid value raises an InputError that names the source, the key, the value and what
    is expected.
    """
    if value is None:
        if at.key in UNSETTABLE:
            return None
        raise at.mismatch(value, shape.expected)
    try:
        converted = msgspec.convert((_prepared(str(at.key), shape, value),), shape.box).value
    except msgspec.ValidationError:
        choices = _choices(shape.kind)
        if isinstance(value, str) and value in choices and str(at.key).endswith(".groups"):
            remedy = f'[["{value}"]] cuts that one server off from the others'
            raise at.wrong(value, f"must be {shape.expected}; {remedy}") from None
        raise at.mismatch(value, shape.expected, choices) from None
    # Check the constraints that msgspec cannot express.
    if at.key == "seed" and converted > SEED_MAX:
        raise at.mismatch(value, shape.expected)
    if at.key == "timeouts.tick_ms" and 0 < converted < NANOSECOND_MS:
        raise at.wrong(value, f"must be 0 (continuous) or a number {_TIME}")
    if shape.is_range and converted[0] > converted[1]:
        raise at.wrong(value, "must be [low, high] with low <= high")
    if at.key in ("name", "timeouts.strategy") and _UNPRINTABLE.search(converted):
        raise at.wrong(value, "must be a string of one line without control characters")
    return converted


def _prepared(key: str, shape: Key, value: object) -> object:
    """Expand the shorthands for ranges and ids, which msgspec does not understand."""
    if isinstance(value, bool):
        return value
    if isinstance(value, int | float) and shape.is_range:
        return (value, value)
    if isinstance(value, int) and (shape.is_ids or key.endswith(".who")):
        return (value,)
    if isinstance(value, int | float) and key in ("timeouts.strategy", "timeouts.formula"):
        return show(value)  # A number is a formula, too.
    return integer(value) if key == "trials" else value
