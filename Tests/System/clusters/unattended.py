#!/usr/bin/env python3
"""Lets each ordinary fault strike a cluster of unequal disks under steady changes, and gives no command.

The disks are in a mount namespace of this script's own, which needs root. WEED_BINARY names the binary.
"""

import contextlib
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import Fault, check, run
from harness import say
from local_cluster import Cluster, run_scenarios
from loop_disk import Disk, enter_private_mounts
from skips import skip
from tmpfs import mount_tmpfs

OCTETS = {"Content-Type": "application/octet-stream"}


class Site(Cluster):
    """Three masters and four servers. The victim has a replica of a plain volume with two replicas, one with three, and an encoded one."""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.timeout = 180
        self.cleanups = contextlib.ExitStack()
        # Each file has the contents that it may have, with None for a deleted one.
        self.files = {}
        self.is_over = threading.Event()
        self.writer = threading.Thread(target=self.write_steadily)

    def set_up(self, generator):
        self.random = generator
        self.start(0, masters=3)
        self.disk = Disk(self.base / "disk", "ext4")
        self.cleanups.callback(self.disk.unmount)
        self.disk.mount_empty()
        self.victim = self.new_server(f"-dir={self.disk.directory}")
        self.join(self.victim, self.server_of(600))
        (self.pair,) = self.grow("pair", "-replication=001", "-count=1")
        self.join(self.server_of(300))
        self.triples = self.grow("triple", "-replication=002", "-count=2")
        for volume in self.pair, *self.triples:
            for key in range(0x100000, 0x100010):
                check(self.change(f"{volume},{key:x}12345678", generator.randbytes(20000)), "an upload failed")
        self.run("volume encode -force -shards=4+2", self.triples[1])
        self.join(self.server_of(200))
        self.await_health()
        self.writer.start()
        time.sleep(3)

    def server_of(self, megabytes):
        server = self.new_server()
        mount_tmpfs(server.directory, megabytes)
        self.cleanups.callback(run, ["umount", "--lazy", str(server.directory)])
        return server

    def close(self):
        self.is_over.set()
        super().close()
        self.cleanups.close()

    def ports_of(self, fid):
        return [int(place["url"].split(":")[1]) for place in self.ask(f"/dir/lookup?volumeId={fid.split(',')[0]}")["locations"]]

    def change(self, fid, data, port=None):
        port = port or self.random.choice(self.ports_of(fid))
        self.files.setdefault(fid, [None]).append(data)
        status = self.request(port, f"/{fid}", "POST" if data else "DELETE", data, **OCTETS).status
        if status < 300:
            self.files[fid] = [data]
        return status < 300

    def write_steadily(self):
        own = list(self.files)
        while not self.is_over.wait(0.1):
            with contextlib.suppress(Fault, OSError):
                self.change(self.random.choice(own), self.random.choice([None, self.random.randbytes(3000), self.random.randbytes(300)]))
                own.append(self.ask("/dir/assign?" + self.random.choice(["collection=pair&replication=001", "collection=triple&replication=002"]))["fid"])
                self.change(own[-1], self.random.randbytes(3000))

    def await_overwrites(self, volumes):
        """Waits until every server that a lookup names takes a write."""
        began = time.monotonic()
        for fid in (f"{volume},20000012345678" for volume in volumes):
            self.wait(f"an overwrite of {fid}", lambda fid=fid: all(self.change(fid, self.random.randbytes(99), port) for port in self.ports_of(fid)))
        say(f"  overwrites in volumes {volumes} after {time.monotonic() - began:.1f} s")

    def await_overwrites_without_repair(self):
        self.await_overwrites(self.triples)
        check(not any(job["kind"] == "repair" for job in self.ask("/vol/jobs")["jobs"]), "overwrites waited for a repair")

    def await_protection(self):
        """Waits for every volume, while status rightly goes on reporting the disk."""
        def is_protected():
            issues = {issue for row in self.ask("/vol/replicas")["volumes"] for issue in row.get("issues", [])}
            check(issues <= {"stale"}, f"{issues}")
            return True
        self.await_overwrites([self.pair])
        self.wait("the repairs", is_protected)

    def await_health(self):
        self.wait("a healthy cluster", lambda: self.run("status"))

    def elect(self):
        leader = self.leader()
        leader.kill()
        leader.start()

    def cut_power(self):
        self.servers.remove(self.victim)
        running = self.servers
        self.servers = []
        for node in reversed(self.nodes):
            node.kill()
        for node in self.masters + running:
            node.start()
        self.servers = running

    def verify(self):
        self.await_health()
        self.is_over.set()
        self.writer.join()
        for fid, allowed in self.files.items():
            for port in self.ports_of(fid):
                answer = self.request(port, f"/{fid}")
                check({200: answer.body, 404: None}.get(answer.status, "an error") in allowed, f"{fid} at {port}: {answer.status}")


def server_stops(site, _):
    site.stop(site.victim)
    site.await_overwrites_without_repair()
    site.await_protection()
    site.verify()


def disk_stops(site, _):
    site.disk.set_reachable(False)
    site.await_overwrites_without_repair()
    site.await_protection()
    site.stop(site.victim)
    site.verify()


def balancing_waits(site, _):
    site.stop(site.victim)
    site.wait("the report", lambda: site.run("status", code=1))
    time.sleep(3)
    check(site.request(site.leader().port, "/vol/balance", "POST").status < 300, "balancing was refused")
    site.wait("the note", lambda: site.run("status", code=1, says="balancing waits"))


def disk_fills(site, _):
    subprocess.run(["dd", "if=/dev/zero", f"of={site.disk.path}/log", "bs=1M"], capture_output=True, check=False)
    site.wait("the report", lambda: site.run("status", code=1, says="below -minFreeSpace"))
    site.await_overwrites_without_repair()
    site.wait("the reason", lambda: site.run("status", code=1, says=f"changes go on without {site.victim.address}, which cannot write"))
    site.await_protection()
    (site.disk.path / "log").unlink()
    site.verify()


def large_file_does_not_fit(site, _):
    """The attempts of one upload must not fill the other members' disks."""
    with open(site.disk.path / "log", "wb") as log:
        subprocess.run(["cat", "/dev/zero"], stdout=log, stderr=subprocess.DEVNULL, check=False)
        log.truncate(log.seek(0, 2) - (45 << 20))
    site.await_overwrites([site.pair])
    (other,) = (member for member in site.members(site.pair) if member is not site.victim)
    check(not site.change(f"{site.pair},30000012345678", site.random.randbytes(50 << 20), other.port), "the file was stored")
    size = (other.directory / f"pair_{site.pair}.dat").stat().st_size
    check(size < 110 << 20, f"the other replica has grown to {size} bytes")
    # Two other members take the file, and the third rejoins only when it has the room.
    check(site.change(f"{site.triples[0]},30000012345678", site.random.randbytes(50 << 20), other.port), "two members did not store the file")
    time.sleep(5)
    site.await_overwrites([site.pair])
    (site.disk.path / "log").unlink()
    site.await_protection()
    site.verify()


def disk_turns_read_only(site, _):
    subprocess.run(["mount", "-o", "remount,abort", site.disk.path], capture_output=True, check=False)
    site.wait("the report", lambda: site.run("status", code=1))
    site.await_overwrites_without_repair()
    site.await_protection()
    site.stop(site.victim)
    site.verify()


def disk_is_replaced(site, _):
    for master in site.masters:
        master.terminate()
        master.words.append("-repairAfterSeconds=3600")
        master.start()
        site.await_health()
    site.stop(site.victim)
    site.disk.unmount()
    site.disk.mount_empty()
    site.join(site.victim)
    site.verify()


def machine_is_late(site, _):
    site.cut_power()
    site.await_overwrites_without_repair()
    site.await_protection()
    site.elect()
    site.await_health()
    site.join(site.victim)
    site.wait("the removal of the late replicas", lambda: not list(site.disk.directory.glob(f"pair_{site.pair}.dat")))
    site.verify()


def machine_never_returns(site, _):
    site.cut_power()
    site.await_overwrites_without_repair()
    site.elect()
    site.await_protection()
    site.verify()


if __name__ == "__main__":
    if enter_private_mounts():
        run_scenarios("unattended", __doc__, [server_stops, disk_stops, disk_fills, disk_turns_read_only, disk_is_replaced, machine_is_late,
                                              machine_never_returns, large_file_does_not_fit, balancing_waits], Site, Site.set_up)
    else:
        skip("unattended clusters", "this user cannot mount")
