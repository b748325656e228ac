"""Converts a result for measured elections to its subclass for benchmarks."""

from dataclasses import fields
from typing import Any


def extended[Subclass](instance: Any, subclass: type[Subclass], **more: Any) -> Subclass:
    """Return a dataclass's values, and `more` values, as an instance of one of its subclasses."""
    values = {field.name: getattr(instance, field.name) for field in fields(instance)}
    return subclass(**values | more)
