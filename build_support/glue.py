"""Edits Cython's output, so that the C compiler spends less time on code that no trial runs."""

import re

# If the first function had a frame pointer, GCC would leave that register unused in all functions.
# GCC 12 emits vzeroupper only with expensive-optimizations. Without that instruction, AVX code
# makes all later SSE code in its thread slower, including the event loop.
_HEAD = """\
#if defined(__GNUC__) && !defined(__clang__)
#define GLUE __attribute__((__optimize__("O0", "omit-frame-pointer", "expensive-optimizations")))
#else
#define GLUE
#endif
"""
# Constructors, wrappers, type slots and the module's set-up do little but call Python's C API.
_PREFIXES = ("pw", "tp", "getprop", "pymod", "array", "memview")
# Each new simulator creates and frees many memory views, but never slices, copies or prints them.
_MEMORY_VIEWS = r"__pyx_memoryview_(?!\w*(?:cinit|dealloc|new))\w+"
_NAMES = [r"\w+__init__", r"__Pyx_modinit_\w+", _MEMORY_VIEWS]
_NAMES += [rf"__pyx_{kind}_\w+" for kind in _PREFIXES]
_GLUE = re.compile(rf"(?m)^static (?!CYTHON_INLINE)(?=[\w *]*\b(?:{'|'.join(_NAMES)})\()")
# Cython lists all C methods in tables, but calls those of a final class directly. The entry of an
# inlined method would only make the compiler keep a copy that never runs.
_INLINED_ENTRY = re.compile(r"(?m)^  __pyx_vtable_\w+\.(\w+) = \(inlined_.*;$")


def with_cheaper_glue(code: str) -> str:
    """Return equivalent C code. Whatever the patterns do not match only takes longer to compile."""
    indirect_calls = set(re.findall(r"[>.](\w+)\(", code))
    code = _INLINED_ENTRY.sub(lambda entry: entry[0] if entry[1] in indirect_calls else "", code)
    return _HEAD + _GLUE.sub("static GLUE ", code)
