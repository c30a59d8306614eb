#!/usr/bin/env python3
"""Backs up and restores a real tree of files with real processes, or measures the backup.

    Tests/System/backups/backup.py            the check
    Tests/System/backups/backup.py measure    bytes, processor time and memory; SeaweedFS is PEER, or is installed

The check stores 20,000 files of /usr and /opt, then backs up while clients write and vacuums and moves run. It kills
the backup 20 times, fills its disk, destroys the cluster, restores, and compares every byte.

The binary is WEED_BINARY, the seed is SEED, and SCALE multiplies the numbers of measured files.
The script runs in mount and network namespaces of its own, which needs root or user namespaces.
"""

import contextlib
import json
import os
import random
import shutil
import stat
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import private_network
from checked_files import DELETED, digest, in_parallel
from cluster import find_original
from harness import assign, fail, say
from ledger import Ledger
from local_cluster import Cluster

BINARY = os.path.abspath(os.environ.get("WEED_BINARY", ROOT / ".build/debug/weed"))
SEED = int(os.environ.get("SEED", random.randrange(1 << 32)))
MASTER = "-master=127.0.0.1:9333"
FILES, FILE_BYTES, TREE_BYTES, KILLS = 20_000, 256 << 10, 300 << 20, 20
TIMEOUT, COMMAND_TIMEOUT = 120, 900
PAIRS = "&replication=001&collection=pairs"
MARKER = "IN_PRIVATE_MOUNTS"


class Site(Cluster):
    """A cluster on fixed ports; leaving the block kills the servers and removes their directories."""

    def __init__(self, base, servers):
        super().__init__(BINARY, base, TIMEOUT)
        self.masters = [self.node("master", 9333, "-peers=none").start()]
        self.join(*(self.node("volume", 8081 + n, MASTER, "-max=40", "-sync=none") for n in range(servers)))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()
        for node in self.nodes:
            shutil.rmtree(node.directory)

    def finish(self, command, code=0, says=""):
        # A backup or a restore may take longer than any wait for the servers.
        return Cluster(BINARY, self.base, COMMAND_TIMEOUT).finish(command, code, says)


class PatientLedger(Ledger):
    """Repeats each change until it is acknowledged, so that a file has only one possible content."""

    def insist(self, fid, data):
        def is_acknowledged():
            self.change(fid, data)
            return self.contents[fid] == {DELETED if data is None else digest(data)}

        self.cluster.wait(f"a change of {fid}", is_acknowledged)

    def store(self, data, query=""):
        with contextlib.closing(self.cluster.client(9333)) as master:
            (fid,) = assign(master, query=query)
        self.expect(fid, {DELETED})
        self.insist(fid, data)
        return fid


def holders(cluster, volume):
    return [place["url"] for place in cluster.request(9333, f"/dir/lookup?volumeId={volume}").json().get("locations", [])]


def real_files():
    """Paths of FILES readable files."""
    paths, size = [], 0
    for folder, _, names in (entry for top in ("/usr", "/opt") for entry in os.walk(top)):
        for path in (os.path.join(folder, name) for name in names):
            found = os.lstat(path)
            room = (TREE_BYTES - size) // (FILES - len(paths))
            if stat.S_ISREG(found.st_mode) and found.st_size <= min(FILE_BYTES, 16 * room) and os.access(path, os.R_OK):
                paths.append(path)
                size += found.st_size
                if len(paths) == FILES:
                    return paths
    fail(f"/usr and /opt have only {len(paths)} suitable files")


class Load:
    """Clients that write, overwrite and delete, and an operator who vacuums and moves."""

    def __init__(self, files):
        self.cluster, self.files, self.stop = files.cluster, files, threading.Event()
        self.counts = {"changes": 0, "vacuums": 0, "moves": 0}
        self.pool = ThreadPoolExecutor(2)
        self.work = [self.pool.submit(self.write), self.pool.submit(self.maintain)]

    def write(self):
        dice, own = random.Random(SEED), []
        while not self.stop.wait(0.01):
            content, choice = dice.randbytes(dice.randrange(1, 20_000)), dice.random()
            if choice < 0.6 or not own:
                own.append(self.files.store(content, dice.choice(["", PAIRS])))
            elif choice < 0.8:
                self.files.insist(dice.choice(own), content)
            else:
                self.files.insist(own.pop(dice.randrange(len(own))), None)
            self.counts["changes"] += 1

    def maintain(self):
        dice = random.Random(SEED + 1)
        while not self.stop.wait(1):
            volumes = self.cluster.ask("/vol/replicas")["volumes"]
            self.cluster.run("volume vacuum", "-garbage=0", dice.choice(volumes)["volume"], code=None)
            self.counts["vacuums"] += 1
            volume = dice.choice(volumes)
            source = next(replica["node"] for replica in volume["replicas"] if replica["role"] == "member")
            self.cluster.run("volume move", f"-from={source}", volume["volume"], code=None)
            self.counts["moves"] += source not in holders(self.cluster, volume["volume"])

    def end(self):
        self.stop.set()
        for work in self.work:
            work.result()
        if not all(self.counts.values()):
            fail(f"the load did not do everything: {self.counts}")


def kill_backups(cluster, directory):
    """Kills KILLS running backups. Some copy slowly, and the others die in any phase."""
    dice, kills = random.Random(SEED + 2), 0
    began = time.monotonic()
    cluster.run("backup", f"-dir={directory}")
    usual = time.monotonic() - began
    while kills < KILLS:
        flags, seconds = (["-full", "-limitMBps=10"], 2.5) if kills % 2 else ([], usual)
        process = cluster.spawn("backup", MASTER, f"-dir={directory}", *flags)
        try:
            output, _ = process.communicate(timeout=dice.uniform(0, seconds))
            if process.returncode != 0:
                fail(f"a backup after {kills} kills failed:\n{output}")
        except subprocess.TimeoutExpired:
            process.kill()
            process.communicate()
            kills += 1
            if kills % 5 == 0:
                cluster.offline("restore", f"-dir={directory}", "-verify")


def fill_disk(cluster, disk, directory):
    free = shutil.disk_usage(disk).free
    with (disk / "filler").open("wb") as filler:
        os.posix_fallocate(filler.fileno(), 0, free - (2 << 20))
    cluster.run("backup", f"-dir={directory}", "-full", code=1, says="No space left")
    cluster.offline("restore", f"-dir={directory}", "-verify")
    (disk / "filler").unlink()


def compare(cluster, files):
    """Fails unless the files' volumes have all their replicas, and each replica agrees with the ledger."""
    copies = {row["volume"]: 2 if row["collection"] == "pairs" else 1 for row in cluster.ask("/vol/replicas")["volumes"]}

    def check_copies():
        for volume in {int(fid.split(",")[0]) for fid in files.contents}:
            if len(found := holders(cluster, volume)) != copies[volume]:
                fail(f"volume {volume} is on {found}")

    check_copies()
    files.check(cluster)
    check_copies()


def check(base):
    disk = base / "disk"
    disk.mkdir()
    directory = disk / "backup"
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={4 * TREE_BYTES}", "none", disk], check=True)
    try:
        with Site(base / "old", 3) as cluster:
            files, before = (PatientLedger(cluster, random.Random(SEED)) for _ in range(2))

            def store(numbered):
                content = Path(numbered[1]).read_bytes()
                files.store(content, PAIRS if numbered[0] % 3 == 0 else "")
                return len(content)

            say(f"stored {FILES} files, {sum(in_parallel(store, enumerate(real_files()))) >> 20} MiB")
            large = base / "large"
            large.write_bytes(random.Random(SEED).randbytes(9 << 20))
            files.expect(json.loads(cluster.run("upload", "-maxMB=1", large))[0]["fid"], {digest(large.read_bytes())})
            for fid, contents in files.contents.items():
                before.expect(fid, contents)
            load = Load(files)
            try:
                cluster.run("backup", f"-dir={directory}", "-generations=2")
                kill_backups(cluster, directory)
                say(f"killed the backup {KILLS} times")
                fill_disk(cluster, disk, directory)
                say("filled its disk")
                cluster.run("backup", f"-dir={directory}")
                cluster.wait("a vacuum and a move", lambda: all(load.counts.values()))
            finally:
                load.end()
            say(f"meanwhile: {load.counts}")
            loaded = json.loads(cluster.offline("restore", f"-dir={directory}", "-list", "-o=json"))[-1]["generation"]
            cluster.run("backup", f"-dir={directory}")
        with Site(base / "new", 3) as cluster:
            cluster.run("restore", f"-dir={directory}")
            compare(cluster, files)
            live = len(files.live())
            say(f"restored the last generation: {live} files are equal, {len(files.contents) - live} stay deleted")
            fresh = PatientLedger(cluster, files.random).store(b"new", "&collection=fresh")
            numbers = [(int(fid.split(",")[0]), int(fid.split(",")[1][:-8], 16)) for fid in [fresh, *files.contents]]
            if not all(numbers[0][0] > volume and numbers[0][1] > key for volume, key in numbers[1:]):
                fail(f"{fresh} is not above every id of the old cluster")
        with Site(base / "new", 2) as cluster:
            cluster.run("restore", f"-dir={directory}", f"-generation={loaded}")
            compare(cluster, before)
            say(f"restored generation {loaded}, made under load: the {len(before.contents)} files from before it are equal")
    finally:
        subprocess.run(["umount", "-l", disk], check=False)


def loopback_bytes():
    line = next(line for line in Path("/proc/net/dev").read_text().splitlines() if "lo:" in line)
    return int(line.split(":")[1].split()[0])


def cost(binary, directory, *flags):
    """Processor seconds and peak resident MiB of a backup into an empty directory."""
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir()
    command = [binary, "backup", MASTER, f"-dir={directory}", *flags]
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, cwd=directory)
    # the kernel's figure at exit includes the memory of this script, which the child had before exec
    peak = 0
    while (ended := os.wait4(process.pid, os.WNOHANG))[0] == 0:
        lines = Path(f"/proc/{process.pid}/status").read_text().splitlines()
        peak = max([peak] + [int(line.split()[1]) for line in lines if line.startswith("VmHWM")])
        time.sleep(0.01)
    process.returncode = ended[1]
    if ended[1] != 0 or not any(path.stat().st_size > 8 for path in directory.glob("*.dat")):
        fail(f"{' '.join(command)} failed")
    return ended[2].ru_utime + ended[2].ru_stime, peak / 1024


def measure(base, peer):
    directory, missed, memory = base / "backup", [], []
    scale = float(os.environ.get("SCALE", "1"))
    with Site(base / "cluster", 1) as cluster:

        def fill(collection, count, size):
            cluster.run("benchmark", f"-collection={collection}", f"-n={count}", f"-size={size}", "-c=64", "-read=false")

        # about the same bytes each, so that only the number of files can change the memory
        cases = [(int(100_000 * scale), 3000), (int(1_000_000 * scale), 256), (int(300 * scale), 1 << 20)]
        for volume, (count, size) in enumerate(cases, 1):
            cluster.run("volume grow", f"-collection=c{volume}", "-count=1")
            fill(f"c{volume}", count, size)
            flags = [f"-volumeId={volume}", f"-collection=c{volume}"]
            theirs, ours = (min(cost(binary, directory, *flags) for _ in range(2)) for binary in (peer, BINARY))
            say(f"full, {count} files of {size} bytes: {ours[0]:.2f} s and {ours[1]:.0f} MiB; SeaweedFS {theirs[0]:.2f} s and {theirs[1]:.0f} MiB")
            memory.append(ours[1])
            if ours[0] > theirs[0]:
                missed.append(f"processor time for {count} files")
            data = cluster.servers[0].directory / f"c{volume}_{volume}.dat"
            before = (directory / data.name).stat().st_size
            fill(f"c{volume}", max(count // 100, 1), size)
            sent = loopback_bytes()
            cluster.run("backup", f"-dir={directory}", *flags)
            sent, changed = loopback_bytes() - sent, (directory / data.name).stat().st_size - before
            say(f"incremental, 1 % more: {sent} bytes on the network for {changed} appended, ratio {sent / changed:.3f}")
            if sent > 1.1 * changed:
                missed.append(f"incremental bytes for {count} files")
    if memory[1] > 1.1 * memory[0]:
        missed.append("memory")
    if missed:
        fail("targets missed: " + ", ".join(missed))


def main():
    if sys.argv[1:] not in ([], ["measure"]):
        sys.exit(__doc__)
    if MARKER not in os.environ:
        # while there is a network to install it from
        peer, why = find_original(os.environ.get("PEER")) if sys.argv[1:] else ("", "")
        if peer is None:
            sys.exit(f"backup: SeaweedFS is needed: {why}")
        unshare = ["unshare", "--mount", *([] if os.geteuid() == 0 else ["--map-root-user"])]
        os.execvpe("unshare", [*unshare, sys.executable, *sys.argv], {**os.environ, MARKER: "1", "PEER": peer})
    if not private_network.enter():
        sys.exit("backup: cannot create a network namespace")
    base = Path(tempfile.mkdtemp(prefix="weed-backup-"))
    # The commands would take these variables as flags.
    for name in [name for name in os.environ if name.startswith("WEED_")]:
        del os.environ[name]
    os.environ["TMPDIR"] = str(base)
    say(f"seed {SEED}; the servers' log stays in {base} after a failure")
    if sys.argv[1:]:
        measure(base, os.environ["PEER"])
    else:
        check(base)
    shutil.rmtree(base)
    say("ok")


if __name__ == "__main__":
    main()
