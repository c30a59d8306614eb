"""Disks on loop devices, which can fail, in a mount namespace of the script's own."""

import contextlib
import ctypes
import errno
import fcntl
import mmap
import os
import struct
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from cells import check, run

MARKER = "IN_PRIVATE_MOUNTS"
LOOP_SET_STATUS64, LOOP_GET_STATUS64, SIZE_LIMIT_OFFSET = 0x4C04, 0x4C05, 32
FREEZE, THAW = 0xC0045877, 0xC0045878


def enter_private_mounts() -> bool:
    """Restarts the script in a new mount namespace. Returns True there, and False if this user cannot mount."""
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    if MARKER not in os.environ and subprocess.run(["unshare", "--mount", "true"], capture_output=True, check=False).returncode == 0:
        os.execvpe("unshare", ["unshare", "--mount", sys.executable, *sys.argv], {**os.environ, MARKER: "1"})
    return MARKER in os.environ


class Disk:
    """A mount point, and the image that is mounted there."""

    def __init__(self, path: Path, kind: str, megabytes: int = 400) -> None:
        self.path, self.kind, self.directory, self.megabytes = path, kind, path / "weed", megabytes
        path.mkdir()

    def mount_empty(self, has_directory: bool = True) -> None:
        image = f"{self.path}.img"
        run(["truncate", f"--size={self.megabytes}M", image])
        run([f"mkfs.{self.kind}", "-q", image])
        run(["mount", "-o", "loop,noatime", image, str(self.path)])
        os.unlink(image)
        self.device = subprocess.check_output(["findmnt", "-no", "SOURCE", self.path], text=True).strip()
        if has_directory:
            # A disk server may create the directory first.
            self.directory.mkdir(exist_ok=True)

    def unmount(self) -> None:
        subprocess.run(["umount", "--lazy", self.path], capture_output=True, check=False)

    def shut_down(self) -> None:
        """Makes every call fail, as after an error in the file system's journal."""
        run(["xfs_io", "-x", "-c", "shutdown -f", str(self.path)])

    def turn_read_only(self) -> None:
        """Makes ext4 refuse every write, as it does after an error, even to files that are open."""
        subprocess.run(["mount", "-o", "remount,abort", self.path], capture_output=True, check=False)
        check(self.needs_remount(), f"{self.path} still takes writes")

    @contextlib.contextmanager
    def frozen(self) -> Iterator[None]:
        """Makes every write hang, so that not even SIGKILL ends it. The file system may be unmounted meanwhile."""
        descriptor = os.open(self.path, os.O_RDONLY)
        try:
            check(os.fstat(descriptor).st_dev == os.stat(self.device).st_rdev, f"{self.device} is not mounted at {self.path}")
            fcntl.ioctl(descriptor, FREEZE, 0)
            try:
                yield
            finally:
                fcntl.ioctl(descriptor, THAW, 0)
        finally:
            os.close(descriptor)

    @contextlib.contextmanager
    def filled(self) -> Iterator[None]:
        """Gives all free blocks to a file outside the data directory."""
        with open(filler := self.path / "filler", "wb") as file:
            size, step = 0, self.megabytes << 20
            while step >= 4096:
                try:
                    os.posix_fallocate(file.fileno(), size, step)
                    size += step
                except OSError as error:
                    check(error.errno == errno.ENOSPC, f"{filler}: {error}")
                    step //= 2
        yield
        filler.unlink()

    def needs_remount(self) -> bool:
        """Brings the device back, and tries a write: after a failed one, XFS shuts down and ext4 becomes read-only."""
        self.set_reachable(True)
        try:
            os.utime(self.path)
        except OSError:
            return True
        return False

    def set_reachable(self, is_reachable: bool) -> None:
        """Takes the device away below the file system, whose cached pages stay readable, or brings it back."""
        with open(self.device, "r+b") as file:
            status = bytearray(fcntl.ioctl(file, LOOP_GET_STATUS64, bytes(232)))
            struct.pack_into("Q", status, SIZE_LIMIT_OFFSET, 0 if is_reachable else 4096)
            fcntl.ioctl(file, LOOP_SET_STATUS64, bytes(status))

    @contextlib.contextmanager
    def pinned(self, pattern: str) -> Iterator[None]:
        """Keeps files in the page cache, from which a kernel may reclaim idle pages even with free memory."""
        libc = ctypes.CDLL(None, use_errno=True)
        libc.mmap.restype = ctypes.c_void_p
        with contextlib.ExitStack() as mappings:
            for path in (path for path in self.directory.glob(pattern) if path.stat().st_size):
                length = ctypes.c_size_t(path.stat().st_size)
                with open(path, "rb") as file:
                    start = ctypes.c_void_p(libc.mmap(None, length, mmap.PROT_READ, mmap.MAP_SHARED, file.fileno(), ctypes.c_long(0)))
                mappings.callback(libc.munmap, start, length)
                check(libc.mlock(start, length) == 0, f"mlock {path}: {os.strerror(ctypes.get_errno())}")
            yield

    def evict(self, pattern: str) -> None:
        for path in self.directory.glob(pattern):
            with open(path, "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
