"""Edits Cython's output, so that an error in a C function reaches the Python code that called it.

The C functions are `noexcept`, because a test for an error after each call would slow down every
event. Cython prints the error of such a function, such as a division by zero, and goes on with a
result of 0. Here, the function jumps back to the wrapper that Python has called, which raises the
error as the interpreted backend does. The jump leaks the references of the functions in between.
"""

import re

# A strategy in Python can call the core again, so each wrapper restores the earlier target.
_HEAD = """\
#include <setjmp.h>
#ifdef _MSC_VER
#define _Thread_local __declspec(thread)
#endif
static _Thread_local jmp_buf *core_caller;
#define CORE_CALL(call, failure) { \\
  jmp_buf here, *volatile outer = core_caller; \\
  core_caller = &here; \\
  if (setjmp(here) == 0) __pyx_r = call; else __pyx_r = failure; \\
  core_caller = outer; \\
}
#define CORE_RAISE(name, c_line, line, file, is_verbose, lacks_gil) { \\
  if (lacks_gil) PyGILState_Ensure(); \\
  __Pyx_AddTraceback(name, c_line, line, file); \\
  longjmp(*core_caller, 1); \\
}
"""
_PYTHON_HEADER = '#include "Python.h"\n'  # It must precede the headers of the C library.
_CONSTRUCTOR_CALL = re.compile(r"(?m)^  __pyx_r = (__pyx_pf_\w+__init__\(.*);$")
_METHOD_CALL = re.compile(r"(?m)^  __pyx_r = (__pyx_pf_(?!\w+__\().*);$")
_IGNORED = re.compile(r'__Pyx_WriteUnraisable\((?="(?!View\.MemoryView))')


def with_raised_errors(code: str) -> str:
    code = _CONSTRUCTOR_CALL.sub(r"  CORE_CALL(\1, -1)", code)
    code = _METHOD_CALL.sub(r"  CORE_CALL(\1, NULL)", code)
    code = _IGNORED.sub("CORE_RAISE(", code)
    return code.replace(_PYTHON_HEADER, _PYTHON_HEADER + _HEAD, 1)
