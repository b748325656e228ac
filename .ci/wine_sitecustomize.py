"""Works around two functions that Wine 8 lacks. `.ci/windows` installs this as sitecustomize."""

import _winapi
import ctypes
import os

_CURRENT_PROCESS = ctypes.c_void_p(-1)
_BASIC_INFORMATION = 0


def parent_process_id():
    """Every worker calls `os.getppid`, which would crash for lack of PssCaptureSnapshot."""
    information = (ctypes.c_size_t * 6)()
    ctypes.windll.ntdll.NtQueryInformationProcess(
        _CURRENT_PROCESS, _BASIC_INFORMATION, information, ctypes.sizeof(information), None
    )
    return information[-1]


os.getppid = parent_process_id
del _winapi.CopyFile2  # `shutil` then copies files itself.
os.environ["RAFTFAST_UNDER_WINE"] = "1"
