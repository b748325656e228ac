"""The build chooses the vector paths by the compiler's targets, not by the machine it runs on."""

import sys
import sysconfig

import pytest

from build_support import extensions


@pytest.mark.parametrize(
    ("platform", "macro", "flags", "expected"),
    [
        ("linux", "__x86_64__", "", ["avx2", "avx512"]),
        ("linux", "__aarch64__", "", ["neon"]),
        ("linux", "__i386__", "", []),
        ("win32", "__x86_64__", "", []),
        ("darwin", "__aarch64__", "", ["neon"]),
        ("darwin", "__x86_64__", "-arch arm64", ["neon"]),
        ("darwin", "__x86_64__", "-arch arm64 -arch x86_64", ["avx2", "avx512", "neon"]),
    ],
)
def test_each_target_gets_its_paths(monkeypatch, platform, macro, flags, expected):
    monkeypatch.delenv("ARCHFLAGS", raising=False)
    monkeypatch.setattr(sysconfig, "get_config_var", {"CFLAGS": flags}.get)
    monkeypatch.setattr(sys, "platform", platform)
    monkeypatch.setattr(extensions, "DEBUG", False)
    monkeypatch.setattr(extensions, "predefined_macros", lambda: f"#define {macro} 1")
    paths = extensions.vector_paths()
    assert [*paths] == expected
    if len(paths) == 3:
        assert paths["avx2"] == ["-Xarch_x86_64", "-DWIDTH=4", "-Xarch_x86_64", "-mavx2"]
