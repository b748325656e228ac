"""Gives each file of a cluster a short label, which can stand for the member that wrote it."""

import os
from collections import defaultdict
from collections.abc import Iterable
from pathlib import PurePath

from raftfast._util.wording import common_prefix_length


def file_labels(paths: Iterable[str]) -> dict[str, str]:
    """Return each file's base name, or as much of its path as tells it from its namesakes."""
    namesakes = defaultdict(list)
    for path in dict.fromkeys(paths):
        namesakes[os.path.basename(path)].append(path)
    labels = {}
    for name, group in namesakes.items():
        folders = [PurePath(path).parent.parts for path in group]
        shared = common_prefix_length(folders)
        for path, parts in zip(group, folders, strict=True):
            labels[path] = os.path.join(*parts[shared:], name)
    return labels
