#!/usr/bin/env python3
"""Lets a disk with ext4 or XFS fail under a running server, and replaces it as the manual says.

The disks are loop devices in a mount namespace of this script's own, which needs root. WEED_BINARY names the binary.
"""

import random
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import Fault, check, run
from checked_files import digest
from ledger import Ledger
from local_cluster import Cluster
from harness import Scratch, base_parser, fail, find_weed, say, seeded
from loop_disk import Disk, enter_private_mounts
from skips import skip

FAILED = "1 data directory has failed"


class Site(Ledger):
    """Three servers, of which the first has all its volumes on the disk, and an empty second directory."""

    def __init__(self, cluster, disk, seed):
        super().__init__(cluster, random.Random(seed))
        self.disk = disk
        cluster.start(0)
        self.server = self.entry = cluster.new_server(f"-dir={disk.directory}")
        cluster.join(self.server)
        self.single = self.store("single", "000", 5)
        cluster.add(2)
        # Three replicas on three servers can only be repaired onto the second directory.
        self.protected = self.store("replicated", "002", 600) + (encoded := self.store("encoded", "002", 60))
        cluster.run("volume encode -force -shards=4+2", encoded[0].split(",")[0])
        self.busy = self.store("busy", "002", 20)
        self.server.terminate()
        self.server.words.append(f"-dir={disk.directory},{self.server.directory}")
        self.server.start()
        self.await_health()
        run(["sync", "--file-system", str(disk.path)])

    def locate(self, method, fid):
        """Changes enter at a chosen server, even if its replica has failed."""
        return [self.entry.port], {}

    def store(self, collection, replication, count):
        (volume,) = self.cluster.grow(collection, f"-replication={replication}", "-count=1")
        before = len(self.acknowledged)
        for _ in range(count):
            self.fill(volume, 1, self.random.randint(1, 9000))
        check(len(fids := self.acknowledged[before:]) == count, f"uploads to {collection} have failed: {self.counts}")
        return fids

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
        volumes = {int(fid.split(",")[0]) for fid in self.protected + self.busy}
        self.cluster.wait("the repair", is_repaired)

    def step(self):
        """Reads and overwrites files at any server. No read may fail, and an overwrite may be repeated."""
        self.entry, fid, data = self.random.choice(self.cluster.servers), self.random.choice(self.busy), self.random.randbytes(2000)
        self.read_at(self.entry.port, self.random.sample(self.protected + self.busy, 10))
        self.cluster.wait("an overwrite", lambda: self.change(fid, data) or self.contents[fid] == {digest(data)})

    def replace_disk(self):
        self.server.terminate()
        self.disk.unmount()
        self.disk.mount_empty()
        self.server.start()
        self.cluster.await_servers()
        self.cluster.wait("the lost volume", lambda: self.cluster.run("status", code=1, says="weed volume forget"))
        self.cluster.run("volume forget", self.single[0].split(",")[0])
        self.cluster.run("volume repair -all")
        self.await_health()
        self.cluster.run("volume verify -all")
        self.cluster.stop(self.cluster.servers[1])
        self.read_at(self.server.port, self.protected + self.busy)


def shutdown(site):
    with site.traffic(per_second=5):
        site.disk.shut_down()
        site.await_report()
        site.await_repair()
    site.replace_disk()


def unplugged(site):
    """Reads now meet index pages that are mapped, and cannot be loaded."""
    site.disk.evict("*")
    site.disk.set_reachable(False)
    with site.traffic(per_second=5):
        site.await_report()
        site.await_repair()
    site.replace_disk()


def idle(site):
    """No request meets the fault, and the page cache still has the files of the only replica."""
    site.read_at(site.server.port, site.single)
    with site.disk.pinned("single_*"):
        site.disk.set_reachable(False)
        site.await_report()
        for server in site.cluster.servers:
            site.read_at(server.port, site.single)
    check(not site.disk.needs_remount(), "the file system has stopped")
    site.await_health()
    site.read_at(site.server.port, site.single + site.protected)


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
