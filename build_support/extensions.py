"""The extensions in raftfast._compiled, and the options with which they are compiled.

The extension `simulator` contains all modules of the core. On x86-64, the extensions `avx2` and
`avx512` contain further copies of the vector modules, compiled for those instruction sets.
raftfast/engine.py chooses among the extensions at run time.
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
# The two backends must agree to the last bit, so floating-point operations must not be fused or
# reordered. The core never relies on signed wrap-around. The other flags make the simulator about a
# tenth faster, because its loops are short.
FLAGS = [
    "-O3",
    "-g0",
    "-ffp-contract=off",
    "-fno-wrapv",
    "-fno-jump-tables",
    "-fno-tree-vectorize",
    "-w",
]
# With these flags, the code is as fast as with -O3, and compiles in two thirds of the time.
GCC_FLAGS = [
    "-O2",
    "--param=early-inlining-insns=14",
    "-fno-tree-loop-distribute-patterns",
    "-fno-split-loops",
    "-fno-unswitch-loops",
    "-fno-peel-loops",
    "-finline-limit=1000",
]
# RAFTFAST_DEBUG=1 builds a slow simulator in seconds. In that build, an index out of bounds, an
# overflow or a shift that is too wide raises an error or ends the process. RAFTFAST_SANITIZE=1,
# which .ci/run uses, also detects every access to unallocated memory.
DEBUG = os.environ.get("RAFTFAST_DEBUG") == "1"
if DEBUG:
    CHECKS = ["-fsanitize=undefined,float-cast-overflow", "-fno-sanitize-recover", "-O0", "-g1"]
elif os.environ.get("RAFTFAST_SANITIZE") == "1":
    CHECKS = ["-fsanitize=address,undefined", "-O1", "-g1"]
else:
    CHECKS = []
IS_REQUIRED = os.environ.get("RAFTFAST_REQUIRE_COMPILED") == "1"
DIRECTIVES = {
    "language_level": 3,
    "infer_types": True,
    "annotation_typing": False,
    "boundscheck": DEBUG,
    "show_performance_hints": not DEBUG,  # Thousands of hints would hide an error.
    "wraparound": False,
    "cdivision": False,  # `//` and `%` round down, as in Python.
    "initializedcheck": False,
    "freethreading_compatible": True,
    # Nothing pickles or inspects these classes, and they compile a quarter faster without support
    # for either.
    "auto_pickle": False,
    "binding": False,
}


def predefined_macros() -> str | None:
    """Return the macros that the C compiler defines, or None if the compiler cannot be run."""
    compiler = os.environ.get("CC") or sysconfig.get_config_var("CC")
    status, macros = subprocess.getstatusoutput(f"{compiler} -dM -E -x c /dev/null")
    return macros if status == 0 else None


def is_clang() -> bool:
    """Return whether the C compiler is clang, even if it is installed as `gcc`, as on macOS.

    Clang rejects GCC_FLAGS, and the installation would then continue without the compiled backend.
    """
    return "__clang__" in (predefined_macros() or "")


def translate(name: str, modules: dict[str, str], flags: list[str]) -> Extension:
    """Translate modules to the C source of one extension, to be compiled with the extra `flags`."""
    common = [*FLAGS, *([] if is_clang() else GCC_FLAGS), *CHECKS]
    begins = join_modules(name, modules, common, is_debug=DEBUG)
    flags = [*common, *flags, *(["-DCHECKS_PLACES"] if CHECKS else [])]
    extension = Extension(
        f"raftfast._compiled.{name}",
        [str(JOINED / f"{name}.py")],
        include_dirs=[str(COMPILED)],
        # MSVC needs no flags. Its defaults are /O2 and /fp:precise, which does not reorder
        # floating-point operations.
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
    # Without a C compiler, the installation succeeds and uses the Python backend, unless
    # RAFTFAST_REQUIRE_COMPILED is 1. Set `optional` only now, because cythonize() drops it.
    extension.optional = not IS_REQUIRED
    return extension


def extensions() -> list[Extension]:
    """Translate the core to C, and return the extensions for this platform."""
    # The translation takes about a minute, which would be wasted. MSVC cannot be asked in this way.
    if sys.platform != "win32" and predefined_macros() is None:
        if IS_REQUIRED:
            sys.exit(
                "RAFTFAST_REQUIRE_COMPILED is 1, but no C compiler works; install one or set CC"
            )
        return []
    simulator = translate("simulator", MODULES | VECTOR_MODULES, [])
    # Build no vector extensions on Windows, because MSVC has no vector types with operators. The
    # debug build has none either, because its checks cannot return early from a function that
    # returns a vector.
    if platform.machine() not in ("x86_64", "amd64") or sys.platform == "win32" or DEBUG:
        return [simulator]
    vectorised = (translate(name, LANE_MODULES, flags) for name, flags in VECTOR_FLAGS.items())
    return [simulator, *vectorised]
