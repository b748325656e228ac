"""The extensions in raftfast._compiled, and the options with which they are compiled.

`simulator` has all modules of the core. On x86-64, `avx2` and `avx512` have the lanes again,
compiled for these vector instructions; raftfast/engine.py chooses among them at run time.
"""

import contextlib
import io
import os
import platform
import subprocess
import sys
import sysconfig

from Cython.Build import cythonize
from Cython.Compiler.Errors import CompileError
from setuptools import Extension

from .joining import COMPILED, JOINED, join_modules, with_real_lines
from .modules import LANE_MODULES, MODULES, VECTOR_MODULES

VECTOR_FLAGS = {
    "avx2": ["-DWIDTH=4", "-mavx2"],
    "avx512": ["-DWIDTH=8", "-mavx512f", "-mavx512dq"],
}
# The two backends must agree to the last bit: no contraction or reordering of floats. The core
# never relies on wrap-around. The other flags are worth a tenth of the speed: its loops are short.
FLAGS = [
    "-O3",
    "-g0",
    "-ffp-contract=off",
    "-fno-wrapv",
    "-fno-jump-tables",
    "-fno-tree-vectorize",
    "-w",
]
# As fast as -O3, and compiled in two thirds of the time.
GCC_FLAGS = [
    "-O2",
    "--param=early-inlining-insns=14",
    "-fno-tree-loop-distribute-patterns",
    "-fno-split-loops",
    "-fno-unswitch-loops",
    "-fno-peel-loops",
    "-finline-limit=1000",
]
# RAFTFAST_DEBUG=1: built in seconds, and slow; an index out of bounds, an overflow or a shift that
# is too wide raises an error or ends the process. RAFTFAST_SANITIZE=1: so does every access to
# memory that is not allocated (.ci/run).
DEBUG = os.environ.get("RAFTFAST_DEBUG") == "1"
if DEBUG:
    CHECKS = ["-fsanitize=undefined,float-cast-overflow", "-fno-sanitize-recover", "-O0", "-g1"]
elif os.environ.get("RAFTFAST_SANITIZE") == "1":
    CHECKS = ["-fsanitize=address,undefined", "-O1", "-g1"]
else:
    CHECKS = []
DIRECTIVES = {
    "language_level": 3,
    "infer_types": True,
    "annotation_typing": False,
    "boundscheck": DEBUG,
    "show_performance_hints": not DEBUG,  # Thousands of lines would hide an error.
    "wraparound": False,
    "cdivision": False,  # `//` and `%` round down, as in Python.
    "initializedcheck": False,
    "freethreading_compatible": True,
    # Nobody pickles or inspects these classes. Without that they compile a quarter faster.
    "auto_pickle": False,
    "binding": False,
}


def is_clang() -> bool:
    """Whether the C compiler is clang, also where it goes by the name of gcc, as on macOS.

    It refuses GCC_FLAGS, and the install would go on without the compiled backend.
    """
    compiler = os.environ.get("CC") or sysconfig.get_config_var("CC")
    return "__clang__" in subprocess.getoutput(f"{compiler} -dM -E -x c /dev/null")


def translate(name: str, modules: dict[str, str], flags: list[str]) -> Extension:
    """Translate modules to the C source of one extension, to be compiled with further `flags`."""
    common = [*FLAGS, *([] if is_clang() else GCC_FLAGS), *CHECKS]
    begins = join_modules(name, modules, common, is_debug=DEBUG)
    flags = [*common, *flags, *(["-DCHECKS_PLACES"] if CHECKS else [])]
    extension = Extension(
        f"raftfast._compiled.{name}",
        [str(JOINED / f"{name}.py")],
        include_dirs=[str(COMPILED)],
        # The defaults of MSVC do: /O2, and /fp:precise, which reorders nothing.
        extra_compile_args=[] if sys.platform == "win32" else flags,
        extra_link_args=CHECKS[:1],
    )
    messages = io.StringIO()
    try:
        with contextlib.redirect_stderr(messages):
            (extension,) = cythonize(
                extension,
                build_dir="build",
                include_path=["build/joined"],
                compiler_directives=DIRECTIVES,
                emit_linenums=bool(CHECKS),
            )
    except CompileError:
        sys.exit(1)
    finally:
        sys.stderr.write(with_real_lines(messages.getvalue(), begins))
    # Without a C compiler the install succeeds and the interpreted backend runs, unless this
    # is set. It must be set here: cythonize() loses it.
    extension.optional = os.environ.get("RAFTFAST_REQUIRE_COMPILED") != "1"
    return extension


def extensions() -> list[Extension]:
    """Translate the core to C, and return the extensions for this platform."""
    simulator = translate("simulator", MODULES | VECTOR_MODULES, [])
    # MSVC, which builds for Windows, has no vector types with operators. The checks of the debug
    # build cannot return from a function that returns a vector.
    if platform.machine() not in ("x86_64", "amd64") or sys.platform == "win32" or DEBUG:
        return [simulator]
    vectorised = (translate(name, LANE_MODULES, flags) for name, flags in VECTOR_FLAGS.items())
    return [simulator, *vectorised]
