#!/usr/bin/env python3
"""Fills a disk with ext4, XFS and btrfs, frees it by deletes and the automatic vacuum, and fills it again.

XFS and btrfs must hold about as much as ext4, as a share of the space that the empty file system offers. So must a disk
that release 0.4 has filled. WEED_BINARY names the binary, and OLD_WEED that of 0.4. The disks are
images in a mount namespace of this script's own, which needs root.
"""

import contextlib
import os
import random
import shutil
import subprocess
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import Fault, check, run
from harness import Client, Scratch, Server, base_parser, fail, find_weed, say, seeded, upload
from skips import skip

MARKER = "IN_PRIVATE_MOUNTS"
# XFS needs 300 MiB.
DISK_BYTES = 320 << 20
# Without reserved blocks, root and other users get the same ext4. Without --mixed, one more chunk of metadata would take
# a quarter of so small a btrfs.
FORMATS = {"ext4": ["mkfs.ext4", "-q", "-m0"], "xfs": ["mkfs.xfs", "-q"], "btrfs": ["mkfs.btrfs", "-q", "--mixed"]}
# The default floor depends on the largest volume, and thus on timing. This share is fixed, and has room for a vacuum.
FLOOR = 0.15
FLAGS = ["-master.volumeSizeLimitMB=20", "-master.vacuumIntervalSeconds=2", "-master.vacuumDelaySeconds=0", "-volume.preStopSeconds=0"]
# A disk counts as full once uploads have been refused for this long.
FULL_SECONDS = 4
WAIT_SECONDS = 120
# XFS and btrfs must hold this part of what ext4 holds. One large upload can move the result by 4%.
TOLERANCE = 0.9


class Disk:
    """A mounted image, a server on it, and the files that the server has acknowledged."""

    def __init__(self, path, seed):
        self.path, self.random = path, random.Random(seed)
        self.offered = shutil.disk_usage(path).free
        self.noise = self.random.randbytes(16 << 20)
        self.files = {}
        self.server = None
        self.refusal = ""

    @contextlib.contextmanager
    def served_by(self, weed):
        # The master's state is on another disk, and the volume server keeps its address.
        flags = [*FLAGS, f"-master.dir={self.path}.master", f"-volume.minFreeSpace={int(self.offered * FLOOR) >> 20}MiB"]
        self.server = self.server or Server(weed, str(self.path), flags, max_volumes=100)
        self.server.weed = weed
        self.master, self.volume = Client(self.server.master_port), Client(self.server.volume_port)
        try:
            self.server.start()
            yield
            check(self.server.terminate() == 0, "the server did not stop cleanly")
        finally:
            self.server.kill()

    def store(self, size):
        """Uploads a file, and returns whether it was accepted."""
        answer = self.master.request("GET", "/dir/assign")
        if answer.status == 200:
            fid, start = answer.json()["fid"], self.random.randrange(len(self.noise) - size)
            answer = upload(self.volume, fid, self.noise[start:start + size])
            if answer.status == 201:
                self.files[fid] = slice(start, start + size)
                return True
        self.refusal = f"{answer.status} {answer.body[:600]}"
        return False

    def next_size(self):
        """Most files are small, because btrfs loses space with each sync. The rarest are spooled, which calls fallocate."""
        (largest,) = self.random.choices([16_000, 600_000, 9_000_000], [900, 100, 0.2])
        return largest if largest > 1 << 20 else self.random.randint(1, largest)

    def held(self):
        return sum(part.stop - part.start for part in self.files.values()) / self.offered

    def fill(self):
        """Uploads until the disk is full, and returns the share of it that the files take."""
        accepted = time.monotonic()
        while (waited := time.monotonic() - accepted) < FULL_SECONDS or "below -minFreeSpace" not in self.refusal:
            check(waited < WAIT_SECONDS, f"uploads are refused, and not for lack of space: {self.refusal}")
            if self.store(self.next_size()):
                accepted, self.refusal = time.monotonic(), ""
            else:
                # This saves waiting up to 30 s for btrfs to free the files that a vacuum has replaced.
                run(["sync", "--file-system", str(self.path)])
                time.sleep(0.2)
        return self.held()

    def free(self, seconds=WAIT_SECONDS):
        """Deletes most files, and keeps trying small uploads until the automatic vacuum has freed their space."""
        for fid in self.random.sample(sorted(self.files), len(self.files) * 7 // 10):
            answer = self.volume.request("DELETE", f"/{fid}")
            check(answer.status == 202, f"DELETE {fid}: {answer.status} {answer.body[:300]}")
            del self.files[fid]
        deadline = time.monotonic() + seconds
        while not self.store(1000) or self.has_garbage():
            check(time.monotonic() < deadline, f"no vacuum of all volumes within {seconds} s; last refusal: {self.refusal}")
            time.sleep(0.1)

    def has_garbage(self):
        return any(volume["DeletedByteCount"] > 0.4 * volume["Size"] for volume in self.server.status()["Volumes"])

    def verify(self):
        for fid, part in self.files.items():
            answer = self.volume.request("GET", f"/{fid}")
            check(answer.status == 200 and answer.body == self.noise[part], f"GET {fid}: {answer.status}, {len(answer.body)} bytes")

    def cycle(self):
        """Returns the shares that the disk holds when it is first full, and after a vacuum."""
        first = self.fill()
        self.free()
        second = self.fill()
        self.verify()
        return {"full": first, "refilled": second}

    def take_all_space(self):
        """Fills the disk, as another program might."""
        with open(self.path / "other", "ab", buffering=0) as file:
            for size in (1 << 20, 4096):
                with contextlib.suppress(OSError):
                    while file.write(self.noise[:size]):
                        pass
                run(["sync", "--file-system", str(self.path)])

    def surplus(self):
        return sum(path.stat().st_blocks * 512 - path.stat().st_size for path in self.path.glob("*.dat"))

    def data_files(self):
        return {path.name: (path.stat().st_size, path.stat().st_mtime_ns) for path in self.path.glob("*.dat")}


@contextlib.contextmanager
def mounted(kind, path, seed):
    image = f"{path}.image"
    path.mkdir()
    with open(image, "wb") as file:
        file.truncate(DISK_BYTES)
    run([*FORMATS[kind], image])
    run(["mount", "-o", "loop", image, str(path)])
    try:
        yield Disk(path, seed)
    finally:
        run(["umount", "-l", str(path)])
        os.remove(image)


def new_disk(disk, weed, _):
    with disk.served_by(weed):
        shares = disk.cycle()
        disk.take_all_space()
    # A write to a mapped file must not crash a server that starts on a full disk.
    with disk.served_by(weed):
        disk.verify()
    return shares


def used_disk(disk, weed, old):
    with disk.served_by(old):
        disk.fill()
        # On XFS, release 0.4.0 may have left itself no room for a vacuum.
        with contextlib.suppress(Fault):
            disk.free(seconds=15)
        held = disk.fill()
    say(f"  release 0.4 holds {held:.0%}, and leaves {disk.surplus() >> 20} MiB beyond the ends of its data files")
    before = disk.data_files()
    with disk.served_by(weed):
        check(before.items() <= disk.data_files().items(), "opening the volumes changed the length or time of a data file")
        check(disk.surplus() < 0.02 * disk.offered, f"{disk.surplus()} bytes stay allocated beyond the ends of the data files")
        return disk.cycle()


def main():
    parser = base_parser(__doc__.splitlines()[0])
    parser.add_argument("--only", default=",".join(FORMATS), help="the file systems to compare with ext4")
    options = parser.parse_args()
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    if MARKER not in os.environ:
        if subprocess.run(["unshare", "--mount", "true"], capture_output=True, check=False).returncode != 0:
            return skip("full file systems", "this user cannot mount")
        os.execvpe("unshare", ["unshare", "--mount", sys.executable, *sys.argv], {**os.environ, MARKER: "1"})
    weed, old = find_weed(options.weed), os.environ.get("OLD_WEED")
    seed, base = seeded(options.seed, "file systems"), Path(Scratch(options, "file-systems").path)
    trials = [(kind, new_disk) for kind in FORMATS if kind in ["ext4", *options.only.split(",")]]
    if old:
        trials += [(kind, used_disk) for kind, _ in trials[1:]]
    else:
        skip("disks that release 0.4 has filled", "OLD_WEED names no binary")
    expected, faults = None, []
    for kind, trial in trials:
        title = f"{kind}, {trial.__name__.replace('_', ' ')}"
        with contextlib.ExitStack() as stack:
            try:
                disk = stack.enter_context(mounted(kind, base / f"{kind}-{trial.__name__}", seed))
            except (Fault, FileNotFoundError) as error:
                skip(title, str(error))
                if kind == "ext4":
                    return
                continue
            try:
                shares = trial(disk, weed, old and os.path.abspath(old))
            except Fault as fault:
                faults.append(f"{title}: {fault}")
                if kind == "ext4":
                    break
                continue
        say(f"{title}: of {disk.offered >> 20} MiB, " + ", ".join(f"{share:.0%} {stage}" for stage, share in shares.items()))
        expected = expected or shares
        # Release 0.4 leaves garbage, and on btrfs replaced blocks, which only a vacuum frees.
        stages = ["refilled"] if trial is used_disk else shares
        faults += [f"{title}: holds {shares[stage]:.0%} when {stage}, and ext4 {expected[stage]:.0%}"
                   for stage in stages if shares[stage] < TOLERANCE * expected[stage]]
    if faults:
        fail("\n".join(faults))


if __name__ == "__main__":
    main()
