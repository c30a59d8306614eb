"""The checks whose results depend on the release of Swift. Each release warns, formats and describes an API differently.

    toolchain.py if-tested COMMAND...   runs the command with the tested release, and reports a skip with any other
    toolchain.py warnings DIRECTORY     fails if the compiler has warned about a module in that build directory
"""

import ctypes
import json
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import skips

TESTED_RELEASE = "6.3"
# These are CXDiagnostic_Warning, and CXDiagnostic_DisplaySourceLocation with CXDiagnostic_DisplayColumn.
WARNING, WITH_LOCATION = 2, 3


def release() -> str:
    """The major and minor version of the Swift compiler."""
    output = subprocess.run(["swiftc", "--version"], capture_output=True, text=True, check=True).stdout
    return match[1] if (match := re.search(r"Swift version (\d+\.\d+)", output)) else "of an unknown version"


def libclang() -> Path:
    """Where the toolchain has this library, if it does. The swiftc on the PATH may be a version manager's proxy."""
    paths = json.loads(subprocess.run(["swiftc", "-print-target-info"], capture_output=True, check=True).stdout)["paths"]
    return Path(paths["runtimeResourcePath"]).with_name("libclang.so")


class ClangString(ctypes.Structure):
    _fields_ = [("data", ctypes.c_void_p), ("flags", ctypes.c_uint)]


def is_outdated(warning: str, saved: Path) -> bool:
    """Whether the warning's file has been edited or removed since, as happens to a target that this suite does not build."""
    if not (match := re.match(r"(/.*?):\d+:\d+: ", warning)):
        return False
    # The expansion of a macro has a path, but no file.
    source = Path(match[1])
    return source.stat().st_mtime_ns > saved.stat().st_mtime_ns if source.exists() else "swift-generated-sources" not in source.parts


def warnings(directory: Path) -> Iterator[str]:
    """Yields the warnings that the compiler has saved beside its output, in Clang's format.

    -warnings-as-errors would either fail a user's build, or make the tests compile that build again.
    """
    clang = ctypes.CDLL(str(libclang()))
    clang.clang_loadDiagnostics.restype = clang.clang_getDiagnosticInSet.restype = ctypes.c_void_p
    clang.clang_formatDiagnostic.restype, clang.clang_getCString.restype = ClangString, ctypes.c_char_p
    if not (files := sorted(directory.glob("*.build/*.dia"))):
        sys.exit(f"{directory} has no diagnostics of the compiler; build first")
    for path in files:
        if not (saved := ctypes.c_void_p(clang.clang_loadDiagnostics(os.fsencode(path), None, None))):
            sys.exit(f"{path} cannot be read; delete {directory} and build again")
        for index in range(clang.clang_getNumDiagnosticsInSet(saved)):
            diagnostic = ctypes.c_void_p(clang.clang_getDiagnosticInSet(saved, index))
            text = clang.clang_getCString(clang.clang_formatDiagnostic(diagnostic, WITH_LOCATION)).decode()
            if clang.clang_getDiagnosticSeverity(diagnostic) >= WARNING and not is_outdated(text, path):
                yield text


def main() -> None:
    match sys.argv[1:]:
        case ["if-tested", *command] if command:
            if (found := release()) == TESTED_RELEASE:
                os.execvp(command[0], command)
            skips.skip(" ".join(command), f"its result holds for Swift {TESTED_RELEASE}, and this is Swift {found}")
        case ["warnings", _] if not libclang().exists():
            skips.skip("the compiler's warnings", f"this toolchain has no {libclang()}")
        case ["warnings", directory]:
            if found_warnings := sorted(set(warnings(Path(directory)))):
                sys.exit("\n".join(found_warnings))
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
