"""Small disks in memory, for the checks that run in a mount namespace of their own."""

from pathlib import Path

from cells import run


def mount_tmpfs(path: Path | str, megabytes: int | None = None) -> None:
    """Mounts an empty file system on a directory; without a size, it may take half of the memory."""
    run(["mount", "-t", "tmpfs", *["-o", f"size={megabytes}m"] * (megabytes is not None), "tmpfs", str(path)])
