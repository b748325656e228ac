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
_PREFIXES = ("pw", "tp", "getprop", "pymod", "array", "memview", "pf_15View", "pf___pyx")
_SET_UP = r"__Pyx_(?:modinit|Init|Import|PyType_Ready|SetVtable|setup_reduce)\w*"
# Each new simulator creates and frees many memory views, but never slices, copies or prints them.
_MEMORY_VIEWS = r"__pyx_memoryview_(?!\w*(?:cinit|dealloc|new))\w+"
_NAMES = [r"\w+__init__", _SET_UP, _MEMORY_VIEWS, *(rf"__pyx_{kind}_\w+" for kind in _PREFIXES)]
_GLUE = re.compile(rf"(?m)^static (?!CYTHON_INLINE)(?=[\w *]*\b(?:{'|'.join(_NAMES)})\()")


def with_cheaper_glue(code: str) -> str:
    """Return equivalent C code. Whatever the patterns do not match only takes longer to compile."""
    # Cython lists all C methods in tables, but calls those of a final class directly. An entry then
    # only makes the compiler keep a copy of a method that it has inlined, or that nothing calls.
    indirect_calls = "|".join(set(re.findall(r"[>.](\w+)\(", code)))
    entry = rf"(?m)^  __pyx_vtable_\w+\.(?!(?:{indirect_calls}) )\w+ = "
    code = re.sub(entry + r"\(inlined_.*;$", "", code)
    # Without the other entries, Clang would inline far more, and take a third longer.
    code = re.sub(entry + r".*\)__pyx_f_\w+;$", r"#if __clang__ || !__GNUC__\n\g<0>\n#endif", code)
    return _HEAD + _GLUE.sub("static GLUE ", code)
