#!/usr/bin/env python3
"""Checks that wrong clocks delete no data: clocks.py [SCENARIO...]

The binary is WEED_BINARY. A preloaded library moves the clocks of single processes, never the machine's. Needs cc.
"""

import contextlib
import os
import random
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from cells import Fault, check
from checked_files import Files
from local_cluster import Cluster, Node
from harness import LOOPBACK, fail, find_weed, say

JUMP = 40 * 86400
# Expired volumes are looked for every 5 s, so this covers two rounds.
ROUNDS = 12


class Lab(Cluster):
    """A cluster in which each process has a named clock."""

    skipped = 0

    def program(self, identity):
        return ["env", f"LD_PRELOAD={self.base.parent}/clock.so", f"CLOCK_SHIFT={self.base}/{self.clock}",
                f"CLOCK_SKIP={self.base}/skipped", self.weed]

    def shift(self, clock, seconds):
        os.symlink(str(seconds), self.base / "next")
        os.replace(self.base / "next", self.base / clock)

    def skip(self, seconds):
        """Lets time pass for all processes, which unlike a shift is no jump of their clocks."""
        self.skipped += seconds
        self.shift("skipped", self.skipped)

    def begin(self):
        """Starts a master with the clock `master` and a volume server with the clock `volume`."""
        self.clock = "master"
        self.start(0)
        self.clock = "volume"
        self.add(1)
        self.clock = "tool"

    def begin_alone(self):
        """Starts `weed server` with the clock `server`."""
        self.clock = "server"
        port, self.volume_port, directory = self.free_port(), self.free_port(), self.base / "server-data"
        directory.mkdir()
        words = ["server", f"-ip={LOOPBACK}", f"-ip.bind={LOOPBACK}", f"-master.port={port}", f"-volume.port={self.volume_port}",
                 f"-dir={directory}", "-volume.max=20"]
        self.masters = self.nodes = [Node([*self.program(""), *words], directory, port).start()]
        self.clock = "tool"

    def store(self, query="ttl=30d"):
        """Uploads a file that a vacuum would copy, and returns a function that tells whether it is served."""
        place = self.wait("a file id", lambda: self.ask(f"/dir/assign?writableVolumeCount=1&{query}"))
        port, path = int(place["url"].split(":")[1]), "/" + place["fid"]
        status = self.request(port, path + "?ttl=30d", "PUT", b"precious", **{"Content-Type": "image/jpeg"}).status
        check(status == 201, f"upload: {status}")
        return lambda: self.request(port, path).body == b"precious"

    def stored(self):
        """Returns the number of uploaded files in the servers' data files."""
        return sum(path.read_bytes().count(b"precious") for node in self.nodes for path in node.directory.glob("*.dat"))

    def reboot(self, *nodes):
        """Kills processes, and lets them find their next start in another boot of their machine."""
        for node in nodes:
            node.kill()
            for path in node.directory.glob("clock.state"):
                version, _, rest = path.read_text().split(" ", 2)
                path.write_text(f"{version} 77 {rest}")

    def await_status(self, code, says=""):
        self.wait(f"status {code}", lambda: self.run("status", code=code, says=says))


def ahead_at_start(lab):
    lab.begin()
    is_served = lab.store()
    lab.servers[0].kill()
    lab.shift("volume", JUMP)
    lab.servers[0].start()
    lab.await_status(1, "Clocks differ")
    check(lab.request(lab.servers[0].port, "/clock/confirm", "POST", b"").status == 409, "a contradicted clock was confirmed")
    time.sleep(ROUNDS)
    lab.shift("volume", 0)
    check(is_served(), "the file is gone")
    lab.await_status(0)


def behind_during_uploads(lab):
    lab.shift("volume", -JUMP)
    lab.begin()
    is_served = lab.store()
    lab.await_status(1, "behind master")
    lab.shift("volume", 0)
    lab.await_status(0)
    lab.servers[0].kill()
    lab.servers[0].start()
    time.sleep(ROUNDS)
    check(lab.stored() == 1, "the file is gone")
    lab.skip(7200)
    lab.wait("the file", is_served)


def behind_for_one_upload(lab):
    lab.begin()
    lab.grow("", "-ttl=30d")
    lab.shift("volume", -JUMP)
    lab.store()
    lab.shift("volume", 0)
    time.sleep(ROUNDS)
    check(lab.stored() == 1, "the file is gone")


def master_ahead(lab):
    lab.begin()
    is_served = lab.store()
    lab.shift("master", JUMP)
    lab.await_status(1, "Clocks differ")
    lab.stop(server := lab.servers[0])
    lab.shift("master", 2 * JUMP)
    time.sleep(ROUNDS)
    check(lab.ask("/vol/replicas")["volumes"], "the master forgot the volume")
    lab.shift("master", 0)
    lab.join(server)
    lab.wait("the file", is_served)
    lab.await_status(0)


def rules_wait(lab):
    lab.begin()
    is_served = lab.store("collection=pics")
    lab.run("collection set -encodeAfter=7d -shards=1+1 pics")
    lab.shift("master", JUMP)
    lab.await_status(1, "Clocks differ")
    lab.run("collection rules", says="no volume is due")
    lab.shift("volume", JUMP)
    time.sleep(ROUNDS)
    lab.run("collection rules", says="no volume is due")
    # Reads hide the file while the clock is beyond its TTL.
    lab.shift("volume", 0)
    check(is_served(), "the file is gone")


def shard_timeouts(lab):
    """The wait for a shard must not depend on the wall clock."""
    lab.begin()
    lab.clock = "volume"
    lab.add(2)
    files = Files(lab, random.Random(0))
    files.fill(lab.grow("cold", "-count=1")[0], 30, size=100_000)
    lab.run("volume encode -shards=2+1 1")
    lab.shift("volume", -JUMP)
    files.read_all()
    lab.run("volume decode 1")


def upload_outlasts_ttl(lab):
    lab.begin()
    os.mkfifo(lab.base / "pipe")
    upload = lab.spawn("upload", lab.master_flag, "-ttl=1d", "-maxMB=1", "pipe")
    with open(lab.base / "pipe", "wb", buffering=0) as pipe:
        pipe.write(b"precious" + os.urandom(3 << 20))
        lab.wait("the first chunk", lab.stored)
        lab.shift("volume", JUMP)
    lab.finish(upload, code=1, says="use a longer TTL")


def lone_server(lab):
    lab.begin_alone()
    lab.store()
    lab.store("")
    lab.shift("server", JUMP)
    lab.await_status(1, "A clock has jumped")
    lab.run("volume vacuum", "-garbageThreshold=0")
    time.sleep(ROUNDS)
    check(lab.stored() == 2, "a file is gone")
    check(lab.request(lab.volume_port, "/clock/confirm", "POST", b"").status == 200, "the clock was not confirmed")
    lab.wait("the expiry of the volume", lambda: lab.stored() == 1)
    lab.await_status(0)


def all_reboot_ahead(lab):
    """The master trusts the clock that it starts with, but has witnessed nothing."""
    lab.clock = "all"
    lab.start(2)
    is_served = lab.store()
    lab.store("")
    lab.reboot(*lab.nodes)
    lab.shift("all", JUMP)
    for node in lab.nodes:
        node.start()
    lab.await_status(0, "A clock has skipped")
    lab.skip(7200)
    lab.await_status(0, "A clock has skipped")
    lab.run("volume vacuum", "-garbageThreshold=0")
    time.sleep(ROUNDS)
    check(is_served() and lab.stored() == 2, "a file is gone")
    lab.run("status", says=f"curl -X POST {min(server.address for server in lab.servers)}/clock/confirm")
    check(lab.request(lab.servers[0].port, "/clock/confirm", "POST", b"").status == 200, "the clock was not confirmed")
    lab.wait("the expiry of the volume", lambda: lab.stored() == 1)
    lab.wait("the end of the note", lambda: "A clock" not in lab.run("status"))


def one_was_off(lab):
    """Only the second server has seen the time pass, and tells the first through a master that has restarted."""
    lab.clock = "all"
    lab.start(1)
    is_served = lab.store()
    lab.add(1)
    lab.reboot(server := lab.servers[0])
    lab.skip(JUMP)
    lab.masters[0].kill()
    lab.masters[0].start()
    server.start()
    lab.await_servers()
    lab.wait("the expiry of the file", lambda: not is_served())
    lab.wait("the end of the note", lambda: "A clock" not in lab.run("status"))


def offline_compaction(lab):
    lab.begin()
    lab.store("")
    lab.stop(server := lab.servers[0])
    lab.shift("tool", JUMP)
    lab.offline("compact", f"-dir={server.directory}", "1", says="kept 1 expired file")
    check(lab.stored() == 1, "the file is gone")
    lab.offline("compact", f"-dir={server.directory}", "-trustClock", "1")
    check(lab.stored() == 0, "the file is left")


def backup_ahead(lab):
    lab.begin()
    lab.store()
    lab.run("backup", "-dir=backup", "-generations=1")
    # New masters do not know the volume, just as if it had expired.
    lab.close()
    lab.servers = []
    lab.start(0)
    lab.clock = "backup-tool"
    lab.shift("backup-tool", JUMP)
    for _ in range(2):
        lab.run("backup", "-dir=backup", "-rebind", code=None)
    check(any(b"precious" in path.read_bytes() for path in (lab.base / "backup").rglob("*.dat")), "the backup is gone")


def backup_stops(lab):
    lab.begin_alone()
    lab.store("ttl=")
    lab.run("backup", "-dir=once")
    for day in range(3):
        lab.shift("server", day * 86400)
        lab.run("backup", "-dir=nightly")
    lab.shift("server", 3 * 86400 + 60)
    check("backup to" not in lab.run("status", code=None, says="Last backup:     24 h ago"), "a backup is missed too early")
    lab.shift("server", 5 * 86400)
    check("/once" not in lab.run("status", code=1, says="/nightly has stopped running"), "a one-off backup is missed")
    lab.run("backup forget", "-dir=nightly")
    check("backup to" not in lab.run("status", code=None, says="Last backup:     5 days ago"), "the schedule is not forgotten")


def mass_delete(lab):
    """With the default vacuum, a mass delete can be undone for a day, in spite of a move, restarts and an election."""
    lab.clock = "all"
    lab.start(3, masters=3)
    files, scratch = Files(lab, random.Random(0)), Files(lab, random.Random(1))
    undone, final, control = (lab.grow(name, "-count=1", "-replication=001")[0] for name in ("undone", "final", "control"))
    files.fill(undone, 20)
    contents = dict(files.contents)
    files.fill(final, 20)
    scratch.fill(control, 1)

    def garbage(volume):
        return next(row["garbageBytes"] for row in lab.listed() if row["volume"] == volume)

    def await_round():
        """Overwritten files do not wait, so their vacuum shows that a round has run."""
        lab.await_status(0)
        for _ in range(3):
            scratch.change(scratch.live()[0], os.urandom(10_000))
        lab.wait("the heartbeat", lambda: garbage(control))
        for _ in range(6):
            lab.skip(840)
            time.sleep(3)
            if not garbage(control):
                return lab.wait("the end of the round", lambda: not lab.active_jobs())
        raise Fault("the periodic vacuum does not run")

    files.delete_some(1)
    await_round()
    check(garbage(undone) and garbage(final), "the first round has made the delete final")
    lab.skip(20 * 3600)
    for member in lab.members(final):
        lab.await_status(0)
        lab.run("volume move", f"-from={member.address}", final)
    for node in [lab.leader(), *lab.servers]:
        node.kill()
        node.start()
    await_round()
    check(garbage(final), "the delete is final before its day is over")
    lab.await_status(0)
    lab.run("undelete", *contents)
    files.contents.update(contents)
    files.read_all()
    lab.skip(4 * 3600)
    await_round()
    lab.wait("the vacuum", lambda: not garbage(undone) and not garbage(final))
    files.read_all()


SCENARIOS = {scenario.__name__: scenario for scenario in (
    mass_delete, ahead_at_start, behind_during_uploads, behind_for_one_upload, master_ahead, rules_wait, lone_server, offline_compaction,
    all_reboot_ahead, one_was_off, backup_ahead, backup_stops, shard_timeouts, upload_outlasts_ttl)}


def main():
    weed = find_weed(None)
    with tempfile.TemporaryDirectory(prefix="clocks-") as base:
        subprocess.run(["cc", "-shared", "-fPIC", ROOT / "Tests/System/lib/clock_shift.c", "-o", f"{base}/clock.so", "-ldl"], check=True)

        def passes(name):
            with contextlib.closing(Lab(weed, Path(base) / name, 60)) as lab:
                try:
                    SCENARIOS[name](lab)
                except (Fault, OSError) as fault:
                    say(f"{name}: FAILED: {fault}\n" + "\n".join(f"--- {node.name}\n{node.log(4)}" for node in lab.nodes))
                    return False
            say(f"{name}: passed")
            return True

        with ThreadPoolExecutor(4) as pool:
            if not all(list(pool.map(passes, sys.argv[1:] or SCENARIOS))):
                fail("a wrong clock did harm")


if __name__ == "__main__":
    main()
