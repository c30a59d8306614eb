#!/usr/bin/env python3
"""Lets a disk with ext4 or XFS fail under a running server, and replaces it as the manual says.

The disks are loop devices in a mount namespace of this script's own, which needs root. WEED_BINARY names the binary.
"""

import contextlib
import random
import sys
import threading
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import Fault, check, run
from local_cluster import Cluster
from harness import Scratch, base_parser, fail, find_weed, say, seeded
from loop_disk import Disk, enter_private_mounts
from skips import skip

FAILED = "1 data directory has failed"


class Site:
    """Three servers, of which the first has all its volumes on the disk, and an empty second directory."""

    def __init__(self, cluster, disk, seed):
        self.cluster, self.disk, self.random = cluster, disk, random.Random(seed)
        cluster.start(0)
        self.server = cluster.new_server(f"-dir={disk.directory}")
        cluster.join(self.server)
        self.single = self.fill("single", "000", 5)
        cluster.add(2)
        # Three replicas on three servers can only be repaired onto the second directory.
        self.protected = self.fill("replicated", "002", 600) | (encoded := self.fill("encoded", "002", 60))
        cluster.run("volume encode -force -shards=4+2", next(iter(encoded)).split(",")[0])
        self.busy = self.fill("busy", "002", 20)
        self.server.terminate()
        self.server.words.append(f"-dir={disk.directory},{self.server.directory}")
        self.server.start()
        self.await_health()
        run(["sync", "--file-system", str(disk.path)])

    def fill(self, collection, replication, count):
        (volume,) = self.cluster.grow(collection, f"-replication={replication}", "-count=1")
        files = {f"{volume},{key:x}12345678": self.random.randbytes(self.random.randint(1, 9000)) for key in range(16, 16 + count)}
        for fid, data in files.items():
            check(self.put(self.server, fid, data), f"the upload of {fid} failed")
        return files

    def put(self, server, fid, data):
        return self.cluster.request(server.port, f"/{fid}", "POST", data, **{"Content-Type": "application/octet-stream"}).status == 201

    def read(self, files, server):
        for fid, data in files.items():
            answer = self.cluster.request(server.port, f"/{fid}")
            check(answer.status == 200 and answer.body == data, f"GET {fid} at {server.name}: {answer.status} {answer.body[:80]}")

    def await_health(self):
        self.cluster.wait("a healthy cluster", lambda: self.cluster.run("status"))

    def await_report(self):
        began = time.monotonic()
        self.cluster.wait("the report", lambda: self.cluster.run("status", code=1, says=FAILED))
        say(f"  reported after {time.monotonic() - began:.1f} s")

    def await_repair(self):
        def is_repaired():
            check(not any(issues := [self.cluster.row(volume).get("issues") for volume in volumes]), f"{issues}")
            return len(self.server.shards()) == 2
        volumes = {int(fid.split(",")[0]) for fid in self.protected | self.busy}
        self.cluster.wait("the repair", is_repaired)

    @contextlib.contextmanager
    def load(self):
        """Reads and overwrites files at all servers; no read may fail, and an overwrite may be repeated."""
        is_over, faults = threading.Event(), []

        def work():
            try:
                while not is_over.wait(0.2):
                    server, fid = self.random.choice(self.cluster.servers), self.random.choice(sorted(self.busy))
                    self.read(dict(self.random.sample(sorted((self.protected | self.busy).items()), 10)), server)
                    self.busy[fid] = self.random.randbytes(2000)
                    self.cluster.wait("an overwrite", lambda at=server, fid=fid: self.put(at, fid, self.busy[fid]))
            except (Fault, OSError) as fault:
                faults.append(fault)

        thread = threading.Thread(target=work)
        thread.start()
        try:
            yield
        finally:
            is_over.set()
            thread.join()
        check(not faults, f"under load: {faults}")

    def replace_disk(self):
        self.server.terminate()
        self.disk.unmount()
        self.disk.mount_empty()
        self.server.start()
        self.cluster.await_servers()
        self.cluster.wait("the lost volume", lambda: self.cluster.run("status", code=1, says="weed volume forget"))
        self.cluster.run("volume forget", next(iter(self.single)).split(",")[0])
        self.cluster.run("volume repair -all")
        self.await_health()
        self.cluster.run("volume verify -all")
        self.cluster.stop(self.cluster.servers[1])
        self.read(self.protected | self.busy, self.server)


def shutdown(site):
    with site.load():
        site.disk.shut_down()
        site.await_report()
        site.await_repair()
    site.replace_disk()


def unplugged(site):
    """Reads now meet index pages that are mapped, and cannot be loaded."""
    site.disk.evict("*")
    site.disk.set_reachable(False)
    with site.load():
        site.await_report()
        site.await_repair()
    site.replace_disk()


def idle(site):
    """No request meets the fault, and the page cache still has the files of the only replica."""
    site.read(site.single, site.server)
    with site.disk.pinned("single_*"):
        site.disk.set_reachable(False)
        site.await_report()
        for server in site.cluster.servers:
            site.read(site.single, server)
    check(not site.disk.needs_remount(), "the file system has stopped")
    site.await_health()
    site.read(site.single | site.protected, site.server)


def main():
    trials = {trial.__name__: trial for trial in [shutdown, unplugged, idle]}
    parser = base_parser(__doc__.splitlines()[0])
    parser.add_argument("--only", default=",".join(trials), help="the ways in which the disk fails")
    parser.add_argument("--file-systems", default="ext4,xfs")
    options = parser.parse_args()
    if not enter_private_mounts():
        return skip("failed disks", "this user cannot mount")
    weed, seed, base = find_weed(options.weed), seeded(options.seed, "failed disks"), Path(Scratch(options, "failed-disks").path)
    faults = []
    for kind in options.file_systems.split(","):
        pending = [(name, 1) for name in options.only.split(",")]
        for name, attempt in pending:
            say(f"{kind}, {name}")
            cluster = Cluster(weed, base / f"{kind}-{name}-{attempt}", timeout=180)
            disk = Disk(cluster.base / "disk", kind)
            try:
                disk.mount_empty()
                trials[name](Site(cluster, disk, seed))
            except Fault as fault:
                # One of the server's rare periodic writes makes this the trial "unplugged", from which no disk returns by itself.
                if name == "idle" and disk.needs_remount() and attempt < 5:
                    say("  the disk was not idle, and its file system has stopped")
                    pending.append((name, attempt + 1))
                else:
                    faults.append(f"{kind}, {name}: {fault}")
            finally:
                cluster.close()
                disk.unmount()
    if faults:
        fail("\n".join(faults))


if __name__ == "__main__":
    main()
