"""Translates the core to C: `python -m build_support.translation simulator|lanes FILE`.

Each translation has its own process, so that it runs beside the other translation or a compiler.
"""

import contextlib
import gc
import io
import re
import sys
from pathlib import Path

from Cython.Compiler import Main

from .joining import JOINED, join_modules, with_real_lines
from .modules import LANE_MODULES, MODULES, VECTOR_MODULES
from .options import CHECKS, DEBUG, DIRECTIVES, compiler_flags

CONTENTS = {"simulator": MODULES | VECTOR_MODULES, "lanes": LANE_MODULES}
_GLUE = re.compile(
    r"^static (?=[^(=\n]*\b__pyx_(?:\w*__(?:init|get|set|del)__|tp_|[gs]etprop_|pymod_exec"
    r"|memoryview|array_|MemviewEnum|unpickle)\w*\()",
    re.MULTILINE,
)
_GLUE_MACRO = """\
#if defined(__GNUC__) && !defined(__clang__)
#define RAFTFAST_GLUE __attribute__((optimize("O1", "fp-contract=off")))
#else
#define RAFTFAST_GLUE
#endif
"""


def translate(name: str, target: Path) -> None:
    """Join the modules of one of CONTENTS, and write their C source."""
    begins = join_modules(name, CONTENTS[name], compiler_flags(), is_debug=DEBUG)
    with contextlib.redirect_stderr(io.StringIO()) as messages:
        result = Main.compile(
            str(JOINED / f"{name}.py"),
            full_module_name=f"raftfast._compiled.{name}",
            output_file=str(target),
            include_path=["build/joined"],
            compiler_directives=DIRECTIVES,
            emit_linenums=bool(CHECKS),
        )
    sys.stderr.write(with_real_lines(messages.getvalue(), begins))
    if result.num_errors:
        sys.exit(1)
    code = without_method_tables(target.read_text("utf-8"))
    target.write_text(code if CHECKS else with_plain_glue(code), "utf-8")


def with_plain_glue(code: str) -> str:
    """Let GCC optimise constructors, properties and memory views less, because no trial runs them.

    These functions are half of the machine code, and Cython has no directive to mark them.
    """
    return _GLUE_MACRO + _GLUE.sub("static RAFTFAST_GLUE ", code)


def without_method_tables(code: str) -> str:
    """Leave the tables of virtual methods empty, unless some call goes through them.

    All classes are final, but Cython has no directive to omit the tables. They would make the
    compiler generate a separate copy of every method that it has inlined.
    """
    if re.search(r"vtabstruct_8raftfast.*__pyx_vtab\)->|__pyx_vtabptr_8raftfast\w+->", code):
        return code
    return re.sub(r"(?m)^  __pyx_vtable_8raftfast\w+\.\w+ = .*", "", code)


if __name__ == "__main__":
    gc.disable()  # Cython's trees live until the end, and scanning them takes much of its time.
    translate(sys.argv[1], Path(sys.argv[2]))
