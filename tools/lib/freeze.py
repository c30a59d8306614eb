"""Stops a process, for checks that need a server which accepts connections and responds to none."""

import contextlib
import os
import signal
import time

import processes

LIMIT_SECONDS = 30


def _can_run(pid: int) -> bool:
    """Whether a thread has yet to stop. One that waits for a stalled disk counts as stopped, because it stops when the disk responds."""
    states = set()
    for thread in os.listdir(f"/proc/{pid}/task"):
        with contextlib.suppress(OSError):
            states.add(processes.stat(int(thread))[0])
    return not states.isdisjoint("RS")


def freeze(pid: int) -> None:
    """Sends SIGSTOP, and returns when all threads have stopped. On a busy machine, they go on responding for some milliseconds."""
    os.kill(pid, signal.SIGSTOP)
    deadline = time.monotonic() + LIMIT_SECONDS
    while _can_run(pid):
        if time.monotonic() > deadline:
            raise TimeoutError(f"process {pid} still runs {LIMIT_SECONDS} s after SIGSTOP")
        time.sleep(0.001)
