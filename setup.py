"""Builds the extension raftfast._compiled.simulator from the modules of raftfast/core.

The modules are joined into one file: a C compiler inlines only what it sees in one file, and apart
they simulate a tenth to a fifth fewer elections a second. `join_modules` says what else it changes,
and `c_types.py` finds their C types.
"""

import contextlib
import io
import os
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
    "timer_settings": "dynatune first invalid_timeout",
    "timeouts": "apply clear deadline start stop",
    "raft": (
        "become_follower contact forget_leader got_unknown has_message leader let_logs_grow "
        "log lose_state nodes on_timeout out_packet out_term out_to pre_vote quorum replicate "
        "repoll role set_lease set_log start_as_leader step stop term timer_events to_persist "
        "transfer_leadership use_explicit_leases voted_for votes_granted votes_refused"
    ),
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
    "parts": "dynatune events now safety status timeouts trace_buffer",
    "trial_start": "",
    "ensemble": "cancel run run_trial",
    "histogram": "add clear overflowed read_bins read_sums trials",
}
CORE = Path("raftfast/core")
COMPILED = Path("raftfast/_compiled")
JOINED = Path("build/joined/raftfast/_compiled")
TYPES_HEAD = f"""\
cimport cython
from libc.math cimport exp, log, sqrt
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
# RAFTFAST_DEBUG=1: built in seconds, and slow; an index out of bounds raises an error or ends the
# process. RAFTFAST_SANITIZE=1: so does every overflow, and every access to memory that is not
# allocated (.ci/run).
DEBUG = os.environ.get("RAFTFAST_DEBUG") == "1"
if DEBUG:
    CHECKS = ["-fsanitize=bounds", "-fno-sanitize-recover", "-O0", "-g1"]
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
    "cdivision": True,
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


def join_modules() -> dict[int, Path]:
    """Write the joined module and its types. Returns after which of its lines each file begins."""
    values = runpy.run_path(str(CORE / "constants.py"))
    constants = {name: value for name, value in values.items() if isinstance(value, int | float)}
    declarations = Declarations(
        constants, CORE / "config.py", [CORE / f"{name}.py" for name in MODULES]
    )
    functions = (COMPILED / "functions.pxd").read_text(encoding="utf-8")
    types = [TYPES_HEAD, c_constants(constants), functions]
    digest = runpy.run_path(str(COMPILED / "sources.py"))["digest"]()
    # The checks are in the file because it is not compiled again unless it has changed.
    code = f'import cython  # {CHECKS}\nfrom array import array\nSOURCES = "{digest}"\n'
    begins = {}
    for name, visible in {"arrays": "", **MODULES}.items():
        path = CORE / f"{name}.py"
        begins[code.count("\n")] = path
        text = path.read_text(encoding="utf-8")
        begin = re.search(r"^(class|def) ", text, re.MULTILINE).start()
        code += "\n" * text.count("\n", 0, begin) + text[begin:]
        types += [declarations.declare(path, visible.split())] if name in MODULES else []
    # Lists of zeros are C arrays, which have them from the start.
    code = re.sub(r"^( +)self\.\w+ = \[0\] \* ", r"\1pass  # ", code, flags=re.MULTILINE)
    code = code.replace("with nogil:", "with cython.nogil:").replace("    @inline\n", "\n")
    declared = "\n".join(types)
    if DEBUG:  # The caller of a `noexcept` function never learns of an index out of bounds.
        declared = re.sub(r" noexcept nogil$", " nogil", declared, flags=re.MULTILINE)
    write(JOINED / "simulator.pxd", declared)
    write(JOINED / "simulator.py", code)
    write(JOINED / "__init__.py", "")
    write(JOINED.parent / "__init__.py", "")
    return begins


def with_real_lines(errors: str, begins: dict[int, Path]) -> str:
    """Cython's messages, with the places in raftfast/core instead of those in the joined module."""

    def real(match: re.Match[str]) -> str:
        begin = max(line for line in begins if line < int(match[1]))
        return f"{begins[begin]}:{int(match[1]) - begin}"

    return re.sub(r"\S*simulator\.py:(\d+)", real, errors)


if not is_clang():
    FLAGS += GCC_FLAGS
begins = join_modules()
messages = io.StringIO()
try:
    with contextlib.redirect_stderr(messages):
        extensions = cythonize(
            Extension(
                "raftfast._compiled.simulator",
                [str(JOINED / "simulator.py")],
                # The defaults of MSVC do: /O2, and /fp:precise, which reorders nothing.
                extra_compile_args=[] if sys.platform == "win32" else FLAGS + CHECKS,
                extra_link_args=CHECKS[:1],
            ),
            build_dir="build",
            include_path=["build/joined"],
            compiler_directives=DIRECTIVES,
            emit_linenums=bool(CHECKS),
        )
except CompileError:
    sys.exit(1)
finally:
    sys.stderr.write(with_real_lines(messages.getvalue(), begins))
for extension in extensions:
    # Without a C compiler the install succeeds and the interpreted backend runs, unless this
    # is set. It must be set here: cythonize() loses it.
    extension.optional = os.environ.get("RAFTFAST_REQUIRE_COMPILED") != "1"

setup(ext_modules=extensions)
