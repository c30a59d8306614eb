#!/usr/bin/env python3
"""Checks that a copy of a whole cluster completes on disks that hold its data only once it is encoded or tiered.

    mirror_encoded   a first copy; a new standby is warned until it has the rule; changes pass meanwhile
    mirror_tiered    the same with object storage
    restore_encoded  a restore names the saved rules before it writes anything, and completes with them
    restore_tiered   the same with object storage
    restore_young    volumes that were overwritten after their encode are encoded again at once
    mirror_young     the same for a first copy of tiered volumes
    slots            a restore into too few slots is refused, and a first copy fits into just enough
    refill           a primary's disks are lost, and filled again
    blocked          a copy names the step that cannot run, and goes on once it can
    ages             a copy's age survives a restart, an election and a move; young volumes take no step

The binary is WEED_BINARY. The servers use free ports on loopback. Every scenario needs root and cc.
"""

import contextlib
import os
import shlex
import shutil
import subprocess
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import check
from checked_files import Files
from local_cluster import run_scenarios
from mirror import can_mount
from tier import Lab

DAY = 86_400
# Three full replicas of these volumes take 48 MB on each of three disks, and their shards take 24 MB.
VOLUMES, FILES, FILE_SIZE, DISK = 12, 8, 500_000, "44m"
STEPS = {"encode": "-encodeAfter=30d -shards=4+2", "tier": "-tierAfter=30d"}


class SmallDisks(Lab):
    def __init__(self, weed, base, timeout):
        # One wait can cover a dozen encodes, one after the other.
        super().__init__(weed, base, 3 * timeout)
        self.mounts = contextlib.ExitStack()

    def close(self):
        super().close()
        self.mounts.close()

    def small_server(self, site, *flags):
        """Returns a server with the default `-minFreeSpace` on a disk of its own."""
        server = site.new_server(*flags)
        server.words.remove("-minFreeSpace=1MiB")
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK}", "tmpfs", server.directory], check=True)
        self.mounts.callback(subprocess.run, ["umount", "-l", server.directory], check=False)
        return server

    def start_small(self, site, masters=1):
        site.start(0, masters, flags=["-defaultReplication=002"])
        site.join(*(self.small_server(site) for _ in range(3)))


def fill_in_the_past(site, files, count, servers=3):
    """Starts a site, and returns its volumes, whose files were uploaded 40 days ago."""
    site.shift_clocks(-40 * DAY)
    site.start(servers, flags=[f"-defaultReplication=00{servers - 1}"])
    volumes = site.grow("pics", f"-count={count}")
    for volume in volumes:
        files.fill(volume, FILES, FILE_SIZE)
    (site.base / "now").symlink_to("0")
    os.replace(site.base / "now", site.base / "shift")
    return volumes


def prepare(lab, files, step, is_young=False):
    """Returns the volumes of a primary that has encoded or tiered them all."""
    if step == "tier":
        lab.start_gateway()
    volumes = fill_in_the_past(lab.a, files, VOLUMES)
    lab.a.run("volume encode -force -shards=4+2" if step == "encode" else "volume tier", *volumes)
    lab.a.run(f"collection set pics {STEPS[step]}")
    for volume in volumes if is_young else []:
        files.change(next(fid for fid in files.live() if fid.startswith(f"{volume},")), os.urandom(FILE_SIZE))
    return volumes


def await_steps(site, volumes, step):
    field = "ratio" if step == "encode" else "isTiered"
    site.wait("the steps", lambda: set(volumes) <= {row["volume"] for row in site.ask("/vol/replicas")["volumes"] if row.get(field)})


def check_complete(site, volumes):
    """No volume has taken its step before its last file had arrived."""
    for volume in volumes:
        sizes = [replica["localSize"] for replica in site.row(volume)["replicas"] if replica.get("base")]
        check(sizes and max(sizes) < FILE_SIZE, f"volume {volume} keeps {sizes} bytes outside its base")


def mirror(lab, files, step, is_young=False):
    a, b = lab.a, lab.b
    volumes = prepare(lab, files, step, is_young)
    lab.start_small(b)
    lab.mirror("follow", b, "-dryRun", says="lacks room")
    b.run(f"collection set pics {STEPS[step]}")
    check("room" not in (output := lab.mirror("follow", b)), output)
    lab.start_process([*lab.words("run", b), "-limitMBps=10"])
    await_steps(b, volumes[:1], step)
    files.change(deleted := next(fid for fid in files.live() if fid.startswith(f"{volumes[0]},")), None)
    b.wait("the delete", lambda: b.request(b.members(volumes[0])[0].port, f"/{deleted}").status == 404)
    lab.synced(b, files)
    await_steps(b, volumes, step), check_complete(b, volumes)
    a.run("mirror status")


def restore(lab, files, step, is_young=False):
    b, backup = lab.b, f"-dir={lab.base}/backup"
    volumes = prepare(lab, files, step, is_young)
    lab.a.run("backup", backup)
    lab.start_small(b)
    b.run("restore -dryRun", backup, code=1, says="lacks room")
    advice = b.run("restore", backup, code=1, says="lacks room").split("`")[1]
    check(b.listed() == [], "the refused restore has created volumes")
    b.offline(*shlex.split(advice)[1:])
    check("lack" not in (output := b.run("restore", backup)), output)
    await_steps(b, volumes, step)
    files.cluster = b
    files.read_all()


def slots(lab, files):
    a, b, backup = lab.a, lab.b, f"-dir={lab.base}/backup"
    a.start(2, flags=["-defaultReplication=001"])
    for volume in a.grow("pics", "-count=9"):
        files.fill(volume, 2)
    a.run("backup", backup)
    b.start(0, flags=["-defaultReplication=001"])
    b.join(*(b.new_server("-max=6") for _ in range(2)))
    b.run("restore", backup, code=1, says="need 18 slots, and the servers have 12 free")
    check(b.listed() == [], "the refused restore has created volumes")
    b.join(b.new_server("-max=6"))
    lab.follow(), lab.synced(b, files)


def refill(lab, files):
    # The first site's leader does not trust its clock, which has jumped, so the second one is refilled.
    b, volumes = lab.b, prepare(lab, files, "encode")
    b.start(3, flags=["-defaultReplication=002"])
    lab.follow(), lab.synced(b, files)
    lab.mirror("promote", b, "-yes")
    for server in list(b.servers):
        b.destroy(server)
    b.run(f"collection set pics -force {STEPS['encode']}")
    b.join(*(lab.small_server(b) for _ in range(3)))
    lab.mirror("refill", b, "-yes")
    await_steps(b, volumes, "encode"), check_complete(b, volumes)
    files.cluster = b
    files.read_all()


def blocked(lab, files):
    b = lab.b
    volumes = prepare(lab, files, "encode")
    lab.start_small(b)
    b.run("collection set pics -encodeAfter=30d -shards=10+4")
    lab.mirror("follow", b, says="10+4 shards need 4 servers")
    lab.start_process()
    b.wait("the cause", lambda: b.run("mirror status", code=1, says="the step of its rule cannot run: 10+4 needs 4 servers"))
    check(all(shutil.disk_usage(server.directory).free > 0 for server in b.servers), "a disk is full")
    b.run("collection set pics -shards=4+2")
    lab.synced(b, files)
    await_steps(b, volumes, "encode")


def ages(lab, files):
    a, b = lab.a, lab.b
    (old,) = fill_in_the_past(a, files, 1, servers=1)
    (young,) = a.grow("pics", "-count=1")
    files.fill(young, 3)
    b.start(3, masters=3)
    lab.follow(), lab.synced(b, files)

    def is_old():
        (server,) = b.members(old)
        info = next(volume for volume in b.request(server.port, "/status").json()["Volumes"] if volume["Id"] == old)
        return time.time() - info["ModifiedAtSecond"] > 39 * DAY
    b.wait("the age", is_old)
    lab.process.kill()
    b.stop(source := b.members(old)[0]), b.join(source)
    b.leader().kill()
    b.await_servers()
    check(is_old(), "a restart has reset the age")
    target = next(server for server in b.servers if server is not source)
    b.wait("the move", lambda: b.run("volume move", f"-from={source.address}", f"-to={target.address}", old))
    check(is_old(), "a move has reset the age")
    b.run(f"collection set pics {STEPS['encode']}")
    await_steps(b, [old], "encode")
    check(not b.row(young).get("ratio"), "the young volume was encoded")


def scenario(name, run, *arguments):
    def mounted(lab, files):
        if can_mount(name, "whole_copies"):
            run(lab, files, *arguments)
    mounted.__name__ = name
    return mounted


if __name__ == "__main__":
    run_scenarios("whole_copies", __doc__, [
        scenario("mirror_encoded", mirror, "encode"), scenario("mirror_tiered", mirror, "tier"),
        scenario("restore_encoded", restore, "encode"), scenario("restore_tiered", restore, "tier"),
        scenario("restore_young", restore, "encode", True), scenario("mirror_young", mirror, "tier", True), scenario("slots", slots),
        scenario("refill", refill), scenario("blocked", blocked), scenario("ages", ages)], SmallDisks,
        lambda lab, generator: Files(lab.a, generator))
