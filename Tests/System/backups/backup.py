#!/usr/bin/env python3
"""Backs up and restores a real tree of files with real processes, or measures the backup.

    Tests/System/backups/backup.py            the check
    Tests/System/backups/backup.py measure    bytes, processor time and memory; SeaweedFS is PEER, or is installed

The check stores 20,000 files of /usr and /opt, then backs up while clients write and vacuums and moves run. It kills
the backup 20 times, fills its disk, destroys the cluster, restores, and compares every byte.

The binary is WEED_BINARY, the seed is SEED, and SCALE multiplies the numbers of measured files.
The script runs in mount and network namespaces of its own, which needs root or user namespaces.
"""

import hashlib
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
from cluster import find_original
from harness import Client, assign, fail, say
from local_cluster import Cluster

BINARY = os.path.abspath(os.environ.get("WEED_BINARY", ROOT / ".build/debug/weed"))
SEED = int(os.environ.get("SEED", random.randrange(1 << 32)))
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("WEED_")}
MASTER = "-master=127.0.0.1:9333"
FILES, FILE_BYTES, TREE_BYTES, KILLS = 20_000, 256 << 10, 300 << 20, 20
TIMEOUT = 120
MARKER = "IN_PRIVATE_MOUNTS"


def weed(*words, code=0):
    """The output of a command, which has to exit with `code` unless that is None."""
    run = subprocess.run([BINARY, *words], capture_output=True, text=True, check=False, env=ENVIRONMENT, timeout=900)
    if code is not None and run.returncode != code:
        fail(f"weed {' '.join(words)}: exit code {run.returncode}, expected {code}\n{run.stdout}{run.stderr}")
    return run.stdout + run.stderr


def eventually(condition, what):
    deadline = time.monotonic() + TIMEOUT
    while True:
        try:
            if found := condition():
                return found
        except OSError:
            pass
        if time.monotonic() > deadline:
            fail(f"{what}: not within {TIMEOUT} s")
        time.sleep(0.1)


class Site:
    """A cluster and its clients; leaving the block kills the servers and removes their directories."""

    def __init__(self, base, servers):
        self.cluster, self.ports = Cluster(BINARY, base), [8081 + n for n in range(servers)]
        self.local = threading.local()

    def __enter__(self):
        self.cluster.masters = [self.cluster.node("master", 9333, "-peers=none").start()]
        self.cluster.join(*(self.cluster.node("volume", port, MASTER, "-max=40", "-sync=none") for port in self.ports))
        return self

    def __exit__(self, *_):
        self.cluster.close()
        for node in self.cluster.nodes:
            shutil.rmtree(node.directory)

    def client(self, port):
        return self.local.__dict__.setdefault(port, Client(port, TIMEOUT))

    def call(self, port, *request):
        return self.client(port).request(*request)

    def members(self, fid):
        answer = self.call(9333, "GET", f"/dir/lookup?volumeId={fid.split(',')[0]}").json()
        return [int(place["url"].split(":")[1]) for place in answer.get("locations", [])]

    def change(self, method, fid, content=None):
        """Repeats a write or a delete until it is acknowledged."""
        headers = {"Content-Type": "application/octet-stream"}
        eventually(
            lambda: any(self.call(port, method, f"/{fid}", content, headers).status in (201, 202, 204) for port in self.members(fid)[:1]),
            f"{method} {fid}",
        )

    def store(self, content, query=""):
        fid = assign(self.client(9333), query=query)[0]
        self.change("PUT", fid, content)
        return fid


def digest(content):
    return hashlib.sha256(content).digest()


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

    def __init__(self, cluster, files):
        self.cluster, self.files, self.stop = cluster, files, threading.Event()
        self.deleted, self.counts = [], {"changes": 0, "vacuums": 0, "moves": 0}
        self.pool = ThreadPoolExecutor(2)
        self.work = [self.pool.submit(self.write), self.pool.submit(self.maintain)]

    def write(self):
        dice, own = random.Random(SEED), []
        while not self.stop.wait(0.01):
            content, choice = dice.randbytes(dice.randrange(1, 20_000)), dice.random()
            if choice < 0.6 or not own:
                own.append(self.cluster.store(content, dice.choice(["", "&replication=001&collection=pairs"])))
                self.files[own[-1]] = digest(content)
            elif choice < 0.8:
                fid = dice.choice(own)
                self.cluster.change("PUT", fid, content)
                self.files[fid] = digest(content)
            else:
                self.deleted.append(own.pop(dice.randrange(len(own))))
                self.cluster.change("DELETE", self.deleted[-1])
                del self.files[self.deleted[-1]]
            self.counts["changes"] += 1

    def maintain(self):
        dice = random.Random(SEED + 1)
        while not self.stop.wait(1):
            volumes = self.cluster.call(9333, "GET", "/vol/replicas").json()["volumes"]
            weed("volume", "vacuum", MASTER, "-garbage=0", str(dice.choice(volumes)["volume"]), code=None)
            self.counts["vacuums"] += 1
            volume = dice.choice(volumes)
            source = next(replica["node"] for replica in volume["replicas"] if replica["role"] == "member")
            weed("volume", "move", MASTER, f"-from={source}", str(volume["volume"]), code=None)
            self.counts["moves"] += int(source.split(":")[1]) not in self.cluster.members(str(volume["volume"]))

    def end(self):
        self.stop.set()
        for work in self.work:
            work.result()
        if not all(self.counts.values()):
            fail(f"the load did not do everything: {self.counts}")


def kill_backups(directory):
    """Kills KILLS running backups. Some copy slowly, and the others die in any phase."""
    dice, kills = random.Random(SEED + 2), 0
    began = time.monotonic()
    weed("backup", MASTER, f"-dir={directory}")
    usual = time.monotonic() - began
    while kills < KILLS:
        flags, seconds = (["-full", "-limitMBps=10"], 2.5) if kills % 2 else ([], usual)
        command = [BINARY, "backup", MASTER, f"-dir={directory}", *flags]
        process = subprocess.Popen(command, env=ENVIRONMENT, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        try:
            output, _ = process.communicate(timeout=dice.uniform(0, seconds))
            if process.returncode != 0:
                fail(f"a backup after {kills} kills failed:\n{output}")
        except subprocess.TimeoutExpired:
            process.kill()
            process.communicate()
            kills += 1
            if kills % 5 == 0:
                weed("restore", f"-dir={directory}", "-verify")


def fill_disk(disk, directory):
    free = shutil.disk_usage(disk).free
    with (disk / "filler").open("wb") as filler:
        os.posix_fallocate(filler.fileno(), 0, free - (2 << 20))
    output = weed("backup", MASTER, f"-dir={directory}", "-full", code=1)
    if "No space left" not in output:
        fail(f"the backup does not say that its disk is full:\n{output}")
    weed("restore", f"-dir={directory}", "-verify")
    (disk / "filler").unlink()


def compare(cluster, files, deleted):
    def check(fid):
        ports = cluster.members(fid)
        if len(ports) != copies[fid.split(",")[0]]:
            fail(f"{fid} is on {ports}")
        for port in ports:
            answer = cluster.call(port, "GET", f"/{fid}")
            if (answer.status, digest(answer.body) if answer.status == 200 else None) != (200 if fid in files else 404, files.get(fid)):
                fail(f"{fid} on {port}: status {answer.status}, {len(answer.body)} bytes")

    volumes = cluster.call(9333, "GET", "/vol/replicas").json()["volumes"]
    copies = {str(volume["volume"]): 2 if volume["collection"] == "pairs" else 1 for volume in volumes}
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(check, [*files, *deleted]))


def check(base):
    disk = base / "disk"
    disk.mkdir()
    directory = disk / "backup"
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={4 * TREE_BYTES}", "none", disk], check=True)
    try:
        files = {}
        with Site(base / "old", 3) as cluster:

            def store(number, path):
                content = Path(path).read_bytes()
                files[cluster.store(content, "&replication=001&collection=pairs" if number % 3 == 0 else "")] = digest(content)
                return len(content)

            with ThreadPoolExecutor(4) as pool:
                say(f"stored {FILES} files, {sum(pool.map(store, range(FILES), real_files())) >> 20} MiB")
            large = base / "large"
            large.write_bytes(random.Random(SEED).randbytes(9 << 20))
            files[json.loads(weed("upload", MASTER, "-maxMB=1", str(large)))[0]["fid"]] = digest(large.read_bytes())
            before = dict(files)
            load = Load(cluster, files)
            try:
                weed("backup", MASTER, f"-dir={directory}", "-generations=2")
                kill_backups(directory)
                say(f"killed the backup {KILLS} times")
                fill_disk(disk, directory)
                say("filled its disk")
                weed("backup", MASTER, f"-dir={directory}")
                eventually(lambda: all(load.counts.values()), "a vacuum and a move")
            finally:
                load.end()
            say(f"meanwhile: {load.counts}")
            loaded = json.loads(weed("restore", f"-dir={directory}", "-list", "-o=json"))[-1]["generation"]
            weed("backup", MASTER, f"-dir={directory}")
        with Site(base / "new", 3) as cluster:
            weed("restore", MASTER, f"-dir={directory}")
            compare(cluster, files, load.deleted)
            say(f"restored the last generation: {len(files)} files are equal, {len(load.deleted)} stay deleted")
            fresh = cluster.store(b"new", "&collection=fresh")
            numbers = [(int(fid.split(",")[0]), int(fid.split(",")[1][:-8], 16)) for fid in [fresh, *files, *load.deleted]]
            if not all(numbers[0][0] > volume and numbers[0][1] > key for volume, key in numbers[1:]):
                fail(f"{fresh} is not above every id of the old cluster")
        with Site(base / "new", 2) as cluster:
            weed("restore", MASTER, f"-dir={directory}", f"-generation={loaded}")
            compare(cluster, before, [])
            say(f"restored generation {loaded}, made under load: the {len(before)} files from before it are equal")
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
    process = subprocess.Popen(command, env=ENVIRONMENT, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, cwd=directory)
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
            weed("benchmark", MASTER, f"-collection={collection}", f"-n={count}", f"-size={size}", "-c=64", "-read=false")

        # about the same bytes each, so that only the number of files can change the memory
        cases = [(int(100_000 * scale), 3000), (int(1_000_000 * scale), 256), (int(300 * scale), 1 << 20)]
        for volume, (count, size) in enumerate(cases, 1):
            weed("volume", "grow", MASTER, f"-collection=c{volume}", "-count=1")
            fill(f"c{volume}", count, size)
            flags = [f"-volumeId={volume}", f"-collection=c{volume}"]
            theirs, ours = (min(cost(binary, directory, *flags) for _ in range(2)) for binary in (peer, BINARY))
            say(f"full, {count} files of {size} bytes: {ours[0]:.2f} s and {ours[1]:.0f} MiB; SeaweedFS {theirs[0]:.2f} s and {theirs[1]:.0f} MiB")
            memory.append(ours[1])
            if ours[0] > theirs[0]:
                missed.append(f"processor time for {count} files")
            data = base / f"cluster/volume-{cluster.ports[0]}/c{volume}_{volume}.dat"
            before = (directory / data.name).stat().st_size
            fill(f"c{volume}", max(count // 100, 1), size)
            sent = loopback_bytes()
            weed("backup", MASTER, f"-dir={directory}", *flags)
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
    ENVIRONMENT["TMPDIR"] = str(base)
    say(f"seed {SEED}; the servers' log stays in {base} after a failure")
    if sys.argv[1:]:
        measure(base, os.environ["PEER"])
    else:
        check(base)
    shutil.rmtree(base)
    say("ok")


if __name__ == "__main__":
    main()
