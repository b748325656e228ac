"""The edits of Cython's output match it, and leave the code of a trial alone."""

import platform
import re
import shutil
import subprocess

import pytest

from build_support import glue, translation
from build_support.glue import with_cheaper_glue
from build_support.joining import join
from tests.support.command import ROOT

DEFINITION = re.compile(r"(?ms)^static ([^\n;(]*?)(\w+)\([^\n;]*\{$(.*?)^\}")
ENTRY = "  __pyx_vtable_Rng.mix = (inlined_void (*)(void))__pyx_f_Rng_mix;\n"
PLAIN_ENTRY = ENTRY.replace("inlined_void", "void")


@pytest.mark.slow
def test_each_pattern_matches_and_marks_nothing_that_a_trial_runs(tmp_path, monkeypatch):
    monkeypatch.setattr(translation, "with_cheaper_glue", str)
    program = translation.read_core("simulator", ROOT)
    files = join(program, tmp_path / "simulator.py", {}, is_debug=False)
    translation.run_cython(files, tmp_path, tmp_path / "simulator.c")
    original = (tmp_path / "simulator.c").read_text("utf-8")
    edited = with_cheaper_glue(original)

    assert re.search(r"(?m)^  __pyx_vtable_.*inlined_", original)
    assert not re.search(r"(?m)^  __pyx_vtable_.*inlined_", edited)
    before_entries = re.findall(r"(?m)^(.*)\n  __pyx_vtable_.*__pyx_f_9simulator_", edited)
    assert {*before_entries} == {"#if __clang__ || !__GNUC__"}
    definitions = DEFINITION.findall(edited)
    marked = {name for result, name, _ in definitions if "GLUE" in result}
    for pattern in glue._NAMES:
        assert any(re.fullmatch(pattern, name) for name in marked), pattern

    # A trial may run the body of any method, and whatever that body calls.
    calls = {name: set(re.findall(r"(\w+)\(", body)) for _, name, body in definitions}
    methods = {name for name in calls if re.match(r"__pyx_p?f_9simulator_", name)}
    methods = {name for name in methods if not name.endswith(("__init__", "__get__"))}
    assert any(name.endswith("Ensemble_run_loop") for name in methods)
    assert len(methods) > 500
    assert not marked & methods.union(*(calls[name] for name in methods))


@pytest.mark.parametrize(
    "code",
    [
        pytest.param(ENTRY + "  self->__pyx_vtab->mix();\n", id="a call through the table"),
        pytest.param(ENTRY.replace("))", "))\n"), id="an entry on two lines"),
        pytest.param(PLAIN_ENTRY + "  self->__pyx_vtab->mix();\n", id="a call of a plain method"),
        pytest.param(PLAIN_ENTRY.replace("_f_Rng", "_memoryview"), id="a class of Cython's own"),
        pytest.param("static void __pyx_method_Rng_mix(void) {}\n", id="an unknown prefix"),
    ],
)
def test_other_output_stays_as_it_is(code):
    assert with_cheaper_glue(code) == with_cheaper_glue("") + code


def test_the_entry_of_an_inlined_method_is_removed():
    assert "mix" not in with_cheaper_glue(ENTRY)


@pytest.mark.parametrize("compiler", ["gcc", "clang"])
def test_only_gcc_loses_the_entry_of_another_method(compiler):
    if not shutil.which(compiler):
        pytest.skip(f"needs {compiler}")
    code = with_cheaper_glue(PLAIN_ENTRY) + "__clang_major__\n"
    command = [compiler, "-E", "-x", "c", "-"]
    output = subprocess.run(command, input=code, capture_output=True, text=True, check=True).stdout
    is_clang = "__clang_major__" not in output  # On macOS, `gcc` is Clang.
    assert (PLAIN_ENTRY in output) == is_clang


@pytest.mark.skipif(
    platform.machine() != "x86_64" or not shutil.which("cc"), reason="needs a compiler for x86-64"
)
def test_glue_clears_the_vector_registers_before_it_returns():
    code = with_cheaper_glue(
        "typedef long long vector __attribute__((vector_size(32)));\n"
        "static void Lanes__init__(vector *self) { *self += 1; }\n"
        "void *slot = Lanes__init__;\n"
    )
    assert "static GLUE void" in code
    command = ["cc", "-O2", "-mavx2", "-S", "-x", "c", "-", "-o", "-"]
    assembly = subprocess.run(command, input=code, capture_output=True, text=True, check=True)
    assert "vzeroupper" in assembly.stdout
