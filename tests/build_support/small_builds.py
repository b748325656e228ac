"""Sends small classes through the real checks, translator and compiler flags."""

import importlib.util
import math
import shlex
import subprocess
import sysconfig
from array import array
from os import environ
from typing import Any

from build_support.classes import read_program
from build_support.joining import join
from build_support.options import compiler_flags
from build_support.program import COMPILED
from build_support.translation import run_cython
from raftfast.core import constants
from raftfast.core.primitives import arrays, functions, vectors
from tests.support.command import ROOT


def checked(folder, sources, visible=()):
    """Write each source to a module of its name, and return the program."""
    for name, source in sources.items():
        (folder / f"{name}.py").write_text(source, "utf-8")
    return read_program(ROOT, {folder / f"{name}.py": visible for name in sources})


def compiled(folder, program, flags=(), *, is_debug=False):
    """Build a program, and return its classes by name."""
    name = folder.name  # An extension cannot be unloaded, so each needs its own name.
    source, library = folder / f"{name}.c", folder / f"{name}.so"
    run_cython(join(program, folder / f"{name}.py", {}, is_debug=is_debug), folder, source)
    compiler, *linking = shlex.split(sysconfig.get_config_var("LDSHARED"))
    includes = [f"-I{sysconfig.get_path('include')}", f"-I{ROOT / COMPILED}"]
    options = [*linking, "-fPIC", *includes, *compiler_flags(), *flags]
    compiler = shlex.split(environ.get("CC", compiler))
    subprocess.run([*compiler, *options, source, "-o", library], check=True)
    spec = importlib.util.spec_from_file_location(name, library)
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return vars(module)


def interpreted(source, **more):
    """Run a source with all names that the core can import, and return its classes by name."""
    names = {"array": array, "Any": Any, "sqrt": math.sqrt, "isnan": math.isnan, **more}
    for module in (constants, arrays, functions, vectors):
        names |= vars(module)
    exec(source, names)
    return names
