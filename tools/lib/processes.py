"""What /proc says about a process and its children."""

import contextlib
import os
import time


def stat(pid: int) -> list[str]:
    """The fields of /proc/PID/stat from the state on."""
    with open(f"/proc/{pid}/stat") as file:
        return file.read().rpartition(")")[2].split()


def children(pid: int) -> list[int]:
    """The child processes, those that have ended but were not waited for included."""
    found = []
    for name in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):
            if int(stat(int(name))[1]) == pid:
                found.append(int(name))
    return found


def processor_seconds(pid: int) -> float:
    """User and system time of a process and of the children that it has waited for."""
    return sum(map(int, stat(pid)[11:15])) / os.sysconf("SC_CLK_TCK")


def peak_memory(pid: int) -> int:
    """The most bytes that were resident."""
    with open(f"/proc/{pid}/status") as file:
        return next(int(line.split()[1]) for line in file if line.startswith("VmHWM:")) << 10


def anonymous_memory(pid: int) -> int:
    """The resident bytes that no file backs, or 0 for a process that has ended but was not waited for."""
    with open(f"/proc/{pid}/status") as file:
        return sum(int(line.split()[1]) for line in file if line.startswith("RssAnon:")) << 10


def precise_seconds(pid: int) -> float:
    """User and system time of a process without its children, not rounded to clock ticks."""
    # Python lacks clock_getcpuclockid, so this computes the id that it returns on Linux.
    return time.clock_gettime((~pid << 3) | 2)
