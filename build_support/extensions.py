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
from pathlib import Path

from Cython.Build import cythonize
from Cython.Compiler.Errors import CompileError
from setuptools import Extension

from .joining import COMPILED, JOINED, join_modules, with_real_lines
from .modules import LANE_MODULES, MODULES, VECTOR_MODULES
from .reuse import keep_source, source_path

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
    "emit_code_comments": False,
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


def to_c(name: str, begins: dict[int, Path]) -> str:
    """Return the C source of a joined module."""
    messages = io.StringIO()
    try:
        with contextlib.redirect_stderr(messages):
            (extension,) = cythonize(
                Extension(f"raftfast._compiled.{name}", [str(JOINED / f"{name}.py")]),
                force=True,
                build_dir="build",
                include_path=["build/joined"],
                compiler_directives=DIRECTIVES,
                emit_linenums=bool(CHECKS),
            )
    except CompileError:
        sys.exit(1)
    finally:
        sys.stderr.write(with_real_lines(messages.getvalue(), begins))
    return Path(extension.sources[0]).read_text("utf-8")


def translate(name: str, modules: dict[str, str], builds: dict[str, list[str]]) -> list[Extension]:
    """Translate modules to C once, and return an extension for each name and its extra flags."""
    common = [*FLAGS, *([] if is_clang() else GCC_FLAGS), *CHECKS]
    begins = join_modules(name, modules, common, is_debug=DEBUG)
    # The joined files contain the flags, a hash of the headers, and the version of Cython.
    files = (JOINED / f"{name}.py", JOINED / f"{name}.pxd", Path(__file__))
    inputs = [*map(Path.read_bytes, files), predefined_macros()]
    code = None
    made = []
    for build, extra in builds.items():
        source = source_path(build, inputs)
        if not source.exists():
            code = code or to_c(name, begins)
            keep_source(source, code.replace(f"PyInit_{name}", f"PyInit_{build}"))
        flags = [*common, *extra, *(["-DCHECKS_PLACES"] if CHECKS else [])]
        extension = Extension(
            f"raftfast._compiled.{build}",
            [source.as_posix()],
            include_dirs=[str(COMPILED)],
            # MSVC needs no flags. Its defaults are /O2 and /fp:precise, which does not reorder
            # floating-point operations.
            extra_compile_args=[] if sys.platform == "win32" else flags,
            extra_link_args=CHECKS[:1],
            optional=not IS_REQUIRED,  # Without a C compiler, the Python backend is used.
        )
        made.append(extension)
    return made


def extensions() -> list[Extension]:
    """Translate the core to C, and return the extensions for this platform."""
    # The translation takes about a minute, which would be wasted. MSVC cannot be asked in this way.
    if sys.platform != "win32" and predefined_macros() is None:
        if IS_REQUIRED:
            sys.exit(
                "RAFTFAST_REQUIRE_COMPILED is 1, but no C compiler works; install one or set CC"
            )
        return []
    simulator = translate("simulator", MODULES | VECTOR_MODULES, {"simulator": []})
    # Build no vector extensions on Windows, because MSVC has no vector types with operators. The
    # debug build has none either, because its checks cannot return early from a function that
    # returns a vector.
    if platform.machine() not in ("x86_64", "amd64") or sys.platform == "win32" or DEBUG:
        return simulator
    return simulator + translate("lanes", LANE_MODULES, VECTOR_FLAGS)
