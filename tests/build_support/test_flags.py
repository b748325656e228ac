"""Our compiler flags follow the flags with which a distribution has built its Python."""

import shutil
import subprocess

import pytest

from build_support import options

DISTRIBUTIONS = {
    "Red Hat": "-O2 -Wall -Werror=format-security",
    "Debian": "-O2 -Wall -fstack-protector-strong -Wformat -Werror=format-security",
}


@pytest.mark.parametrize("distribution", DISTRIBUTIONS)
@pytest.mark.parametrize("compiler", ["gcc", "clang"])
def test_a_small_file_compiles_without_a_warning(tmp_path, monkeypatch, compiler, distribution):
    if not shutil.which(compiler):
        pytest.skip(f"{compiler} is not installed")
    monkeypatch.setenv("CC", compiler)
    (tmp_path / "small.c").write_text("int twice(int x) { return 2 * x; }\n", "utf-8")
    flags = [*DISTRIBUTIONS[distribution].split(), *options.compiler_flags()]
    command = [compiler, *flags, "-c", "small.c"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")
