"""Runs a script in a network namespace of its own, where the default ports are always free."""

import fcntl
import os
import shutil
import socket
import struct
import subprocess
import sys

MARKER = "IN_PRIVATE_NETWORK"
SIOCSIFFLAGS = 0x8914
IFF_UP = 0x1


def enter() -> bool:
    """Restarts the running script in a new namespace that has only loopback.

    Returns True in the restarted script, and False if this system does not permit namespaces.
    """
    if os.environ.pop(MARKER, None):
        with socket.socket() as control:
            fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
        return True
    unshare = ["unshare", "--net", *([] if os.geteuid() == 0 else ["--map-root-user"])]
    if not shutil.which("unshare"):
        return False
    if subprocess.run([*unshare, "true"], capture_output=True, check=False).returncode != 0:
        return False
    os.execvpe("unshare", [*unshare, sys.executable, *sys.argv], {**os.environ, MARKER: "1"})
