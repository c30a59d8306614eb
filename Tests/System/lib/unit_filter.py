"""Applies the system call restrictions of a systemd unit without systemd, by libseccomp."""

import ctypes
import errno
import mmap
import subprocess
from pathlib import Path

ALLOW, DENY = 0x7FFF0000, 0x00050000 | errno.EPERM
MASKED_EQUAL = 7


class Comparison(ctypes.Structure):
    _fields_ = [("argument", ctypes.c_uint), ("operator", ctypes.c_int), ("a", ctypes.c_uint64), ("b", ctypes.c_uint64)]


def expand(name: str) -> set[str]:
    """The calls that a name such as `mincore` or `@resources` stands for."""
    if not name.startswith("@"):
        return {name}
    text = subprocess.run(["systemd-analyze", "syscall-filter", name], capture_output=True, text=True, check=True).stdout
    members = [line.strip() for line in text.splitlines()[1:]]
    return {call for member in members if member and not member.startswith("#") for call in expand(member)}


def apply(unit: Path) -> None:
    """Restricts the calling thread, and what it starts, by SystemCallFilter and MemoryDenyWriteExecute."""
    settings = [line.partition("=") for line in unit.read_text().splitlines()]
    allowed = expand("@default")
    for value in (value for name, _, value in settings if name == "SystemCallFilter"):
        calls = {call for name in value.lstrip("~").split() for call in expand(name)}
        allowed = allowed - calls if value.startswith("~") else allowed | calls
    library = ctypes.CDLL("libseccomp.so.2")
    library.seccomp_init.restype = ctypes.c_void_p

    def load(default: int, action: int, rules: list[tuple[str, Comparison | None]]) -> None:
        context = ctypes.c_void_p(library.seccomp_init(default))
        for name, comparison in rules:
            number = library.seccomp_syscall_resolve_name(name.encode())
            if number >= 0:
                library.seccomp_rule_add_array(context, action, number, int(bool(comparison)), comparison and ctypes.byref(comparison))
        if library.seccomp_load(context) != 0:
            raise OSError("cannot load a seccomp filter")

    if ("MemoryDenyWriteExecute", "=", "yes") in settings:
        both = mmap.PROT_WRITE | mmap.PROT_EXEC
        load(ALLOW, DENY, [("mmap", Comparison(2, MASKED_EQUAL, both, both)),
                           ("mprotect", Comparison(2, MASKED_EQUAL, mmap.PROT_EXEC, mmap.PROT_EXEC))])
    load(DENY, ALLOW, [(name, None) for name in sorted(allowed)])
