"""Compares versions of raftfast."""

import re


def is_before(version: str, release: str) -> bool:
    """Return whether a version of raftfast is earlier than a release."""
    return _version_numbers(version) < _version_numbers(release)


def _version_numbers(version: str) -> list[int]:
    return [int(digits) for digits in re.findall("[0-9]{1,9}", version)]
