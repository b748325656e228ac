"""An unchanged build is reused, and a change of any of its inputs is built again."""

import shutil
from pathlib import Path

import pytest

from build_support import extensions

from ..support.command import ROOT


@pytest.mark.usefixtures("both")
def test_only_a_change_is_built_again(tmp_path, monkeypatch):
    for folder in ("raftfast/core", "raftfast/_compiled"):
        shutil.copytree(ROOT / folder, tmp_path / folder, ignore=shutil.ignore_patterns("*.so"))
    monkeypatch.chdir(tmp_path)
    translated = []
    monkeypatch.setattr(extensions, "to_c", lambda name: translated.append(name) or "code")

    def is_built_again():
        translated.clear()
        made, sources = extensions.extensions(), extensions.Sources()
        for extension in made:
            sources.write(extension)
        library = Path(made[0].sources[0]).with_name("library")
        is_missing = not library.exists()
        assert translated == (["simulator", "lanes"][: len(made)] if is_missing else [])
        library.touch()
        return is_missing

    assert is_built_again()
    assert not is_built_again()
    for name in ("core/shortcuts/lanes.py", "_compiled/vectors.h"):
        with Path("raftfast", name).open("a") as file:
            file.write("\n")
        assert is_built_again(), name
    monkeypatch.setenv("CFLAGS", "-DOTHER")
    assert is_built_again()
    monkeypatch.setattr(extensions, "predefined_macros", lambda: "#define __GNUC__ 99")
    assert is_built_again()
