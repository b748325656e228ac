"""Joins modules of raftfast/core into one file for Cython, and writes its C declarations.

A C compiler inlines only what it sees in one file. Compiled apart, the modules simulate a tenth to
a fifth fewer elections a second.
"""

import re
import runpy
from pathlib import Path

from Cython import __version__ as cython_version

from .c_subset import Subset
from .c_types import Declarations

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


def join_modules(
    extension: str, modules: dict[str, str], flags: list[str], *, is_debug: bool
) -> dict[int, Path]:
    """Write the joined module and its types. Returns after which of its lines each file begins."""
    values = runpy.run_path(str(CORE / "constants.py"))
    constants = {name: value for name, value in values.items() if isinstance(value, int | float)}
    functions = "\n".join((COMPILED / name).read_text("utf-8") for name in C_FUNCTIONS)
    paths = {name: CORE / f"{name}.py" for name in modules}
    declarations = Declarations(constants, CORE / "config.py", functions)
    classes = [declarations.declare(paths[name], modules[name].split()) for name in modules]
    Subset(declarations).check(paths.values())
    declared = "\n".join([TYPES_HEAD, c_constants(constants), functions, *classes])
    if is_debug:  # The caller of a `noexcept` function never learns of an index out of bounds.
        declared = re.sub(r" noexcept nogil$", " nogil", declared, flags=re.MULTILINE)

    digest = runpy.run_path(str(COMPILED / "freshness.py"))["digest"]()
    code = CODE_HEAD.format(digest=digest, options=" ".join(flags))
    begins = {}
    for path in (CORE / "primitives/arrays.py", *paths.values()):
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
