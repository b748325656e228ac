"""Builds the extensions in raftfast._compiled from the modules of raftfast/core.

`simulator` has all of them. On x86-64, `avx2` and `avx512` have the lanes again, compiled for these
vector instructions; raftfast/engine.py chooses among them at run time.

The modules of an extension are joined into one file: a C compiler inlines only what it sees in one
file, and apart they simulate a tenth to a fifth fewer elections a second. `c_types.py` finds their
C types, and `c_subset.py` refuses code that would mean something else in C.
"""

import contextlib
import io
import os
import platform
import re
import runpy
import subprocess
import sys
import sysconfig
from pathlib import Path

from Cython import __version__ as cython_version
from Cython.Build import cythonize
from Cython.Compiler.Errors import CompileError
from setuptools import Extension, setup

sys.path.insert(0, "")
from c_subset import Subset
from c_types import Declarations

# The modules in the order in which they use each other, with the names that Python code sees: those
# that the rest of raftfast and its tests use of a class.
MODULES = {
    "rng": "base below draw start_trial",
    "queue": "clear next_at overflowed pop push term",
    "distributions": "normal_quantile sample",
    "trace_buffer": "clear enable enabled overflowed rows size",
    "clock": "exact",
    "dynatune": (
        "add_measurement enabled heartbeats_per_timeout interval overflowed reset_follower "
        "timeout tune"
    ),
    "detector": "dynatune kind on_heartbeat start timeout",
    "raft": (
        "become_follower contact forget_leader got_unknown has_message leader let_logs_grow "
        "log lose_state nodes on_timeout out_packet out_term out_to pre_vote quorum replicate "
        "repoll role set_lease set_log start_as_leader step stop term timer_events to_persist "
        "transfer_leadership use_explicit_leases voted_for votes_granted votes_refused"
    ),
    "formula": "",
    "strategy": "callback invalid_frame invalid_ms registers",
    "timer_settings": "dynatune first",
    "timeouts": "apply clear deadline start stop",
    "leases": "",
    "backoff": "",
    "connections": "",
    "network": "",
    "server_queue": "",
    "disks": "",
    "safety": (
        "broken check_change check_leader check_vote clear overflowed set_follower "
        "start_votes violations"
    ),
    "counters": "",
    "stop": "",
    "undisturbed": "",
    "lost_heartbeats": "",
    "quiet_time": "",
    "lease_holder": "",
    "availability": "",
    "faults": "",
    "parts": "dynatune events lanes_row now row safety status strategy timeouts trace_buffer",
    "trial_start": "",
    "ensemble": "cancel next_replay run run_trial",
    "bin_table": "bins_of_ranks encode",
}
VECTOR_MODULES = {
    "histogram": "add clear fold overflowed read_bins read_sums trials",
    "lane_rng": "",
    "lane_distributions": "",
    "lane_links": "",
    "lane_servers": "",
    "lane_ballot": "",
    "lane_election": "",
    "lanes": "reconfigure_network settle",
}
VECTOR_FLAGS = {
    "avx2": ["-DWIDTH=4", "-mavx2"],
    "avx512": ["-DWIDTH=8", "-mavx512f", "-mavx512dq"],
}
CORE = Path("raftfast/core")
COMPILED = Path("raftfast/_compiled")
JOINED = Path("build/joined/raftfast/_compiled")
C_FUNCTIONS = ("functions.pxd", "vectors.pxd")
# BUILD tells the extensions of one build from older ones. With the options in it, the file is also
# compiled again when they change.
CODE_HEAD = """\
import cython
from array import array
SOURCES = "{digest}"
BUILD = "{digest} {options}"
def runs_width(width): return supports_width(width)
"""
TYPES_HEAD = f"""\
cimport cython
from libc.math cimport exp, isnan, log, sqrt
from libc.stdint cimport int64_t, uint64_t
cdef extern from *:
    \"""
    #if defined(__GNUC__)
    __attribute__((__used__))  /* `raftfast info` reads it from the file. */
    #endif
    static const char built_with[] = "_cython_{cython_version.replace(".", "_")}.";
    \"""
"""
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


def c_constants(constants: dict[str, int | float]) -> str:
    """The constants of core/constants.py for C: an enum where they fit, as it can size arrays."""
    enum, defines, declarations = [], [], []
    for name, value in constants.items():
        if isinstance(value, int) and abs(value) < 1 << 31:
            enum.append(f"    {name} = {value}")
            continue
        kind = "double" if isinstance(value, float) else "int64_t"
        literal = value.hex() if isinstance(value, float) else f"INT64_C({value})"
        if kind == "int64_t" and value >= 1 << 63:
            kind, literal = "uint64_t", f"U{literal}"
        defines.append(f"    #define {name} {literal}")
        declarations.append(f"    const {kind} {name}")
    lines = ["cdef enum:", *enum, "cdef extern from *:", '    """', *defines, '    """']
    return "\n".join([*lines, *declarations, ""])


def write(path: Path, text: str) -> None:
    """Write a file unless it is the same already, so that nothing is compiled twice."""
    path.parent.mkdir(parents=True, exist_ok=True)
    if not path.exists() or path.read_text(encoding="utf-8") != text:
        path.write_text(text, encoding="utf-8")


def join_modules(extension: str, modules: dict[str, str]) -> dict[int, Path]:
    """Write the joined module and its types. Returns after which of its lines each file begins."""
    values = runpy.run_path(str(CORE / "constants.py"))
    constants = {name: value for name, value in values.items() if isinstance(value, int | float)}
    functions = "\n".join((COMPILED / name).read_text("utf-8") for name in C_FUNCTIONS)
    paths = {name: CORE / f"{name}.py" for name in modules}
    declarations = Declarations(constants, CORE / "config.py", paths.values(), functions)
    classes = [declarations.declare(paths[name], modules[name].split()) for name in modules]
    Subset(declarations).check(paths.values())
    declared = "\n".join([TYPES_HEAD, c_constants(constants), functions, *classes])
    if DEBUG:  # The caller of a `noexcept` function never learns of an index out of bounds.
        declared = re.sub(r" noexcept nogil$", " nogil", declared, flags=re.MULTILINE)

    digest = runpy.run_path(str(COMPILED / "sources.py"))["digest"]()
    code = CODE_HEAD.format(digest=digest, options=" ".join([*FLAGS, *CHECKS]))
    begins = {}
    for path in (CORE / "arrays.py", *paths.values()):
        begins[code.count("\n")] = path
        text = path.read_text(encoding="utf-8")
        begin = re.search(r"^(class|def) ", text, re.MULTILINE).start()
        code += "\n" * text.count("\n", 0, begin) + text[begin:]
    # Objects with vectors get an allocator that aligns them, and that the collector does not know.
    code = code.replace("\n\n\nclass Lane", "\n@cython.no_gc\n@cython.cclass\nclass Lane")
    code += "".join(f"align_instances({name})\n" for name in re.findall(r"\nclass (Lane\w*)", code))
    # Lists of zeros are C arrays, which have them from the start.
    code = re.sub(r"^( +)self\.\w+(: \S+)? = \[0\] \* ", r"\1pass  # ", code, flags=re.MULTILINE)
    code = code.replace("with nogil:", "with cython.nogil:").replace("    @inline\n", "\n")
    code = code.replace("with gil:", "if True:")  # The declaration of its method takes the GIL.
    write(JOINED / f"{extension}.pxd", declared)
    write(JOINED / f"{extension}.py", code)
    write(JOINED / "__init__.py", "")
    write(JOINED.parent / "__init__.py", "")
    return begins


def with_real_lines(errors: str, begins: dict[int, Path]) -> str:
    """Cython's messages, with the places in raftfast/core instead of those in the joined module."""

    def real(match: re.Match[str]) -> str:
        begin = max(line for line in begins if line < int(match[1]))
        return f"{begins[begin]}:{int(match[1]) - begin}"

    return re.sub(r"\S*_compiled\S\w+\.py:(\d+)", real, errors)


def translate(name: str, modules: dict[str, str], flags: list[str]) -> Extension:
    """Translate modules to the C source of one extension, to be compiled with further `flags`."""
    begins = join_modules(name, modules)
    flags = [*FLAGS, *CHECKS, *flags, *(["-DCHECKS_PLACES"] if CHECKS else [])]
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


if not is_clang():
    FLAGS += GCC_FLAGS
extensions = [translate("simulator", MODULES | VECTOR_MODULES, [])]
# MSVC, which builds for Windows, has no vector types with operators. The checks of the debug build
# cannot return from a function that returns a vector.
if platform.machine() in ("x86_64", "amd64") and sys.platform != "win32" and not DEBUG:
    lanes = {"rng": "", "distributions": "", **VECTOR_MODULES}
    extensions += [translate(name, lanes, flags) for name, flags in VECTOR_FLAGS.items()]

setup(ext_modules=extensions, options={"build_ext": {"parallel": 2}})
