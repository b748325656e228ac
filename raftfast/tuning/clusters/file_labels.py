"""Gives each file of a cluster a short label, which can stand for the member that wrote it."""

import os
from collections import defaultdict
from collections.abc import Iterable
from itertools import takewhile
from pathlib import PurePath


def file_labels(paths: Iterable[str]) -> dict[str, str]:
    """Return each file's base name, or as much of its path as tells it from its namesakes."""
    namesakes = defaultdict(list)
    for path in dict.fromkeys(paths):
        namesakes[os.path.basename(path)].append(path)
    labels = {}
    for name, group in namesakes.items():
        folders = [PurePath(path).parent.parts for path in group]
        levels = zip(*folders, strict=False)
        shared = sum(1 for _ in takewhile(lambda level: len(set(level)) == 1, levels))
        for path, parts in zip(group, folders, strict=True):
            labels[path] = os.path.join(*parts[shared:], name)
    return labels
