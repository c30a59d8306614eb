#!/usr/bin/env python3
"""Compares what status says about gets and puts with what clients meet, while disks and servers fail.

    reboot      one of three servers is away: puts go on, and status advises no lasting change
    pair        one of two servers is away: puts fail until it returns, and no refusal is remembered
    dead_disk   a dead disk is named before the volumes, with its bytes
    hung_disk   the only disk hangs
    read_only   the only disk turns read-only
    full        all disks are full, with and without clients
    no_leader   two of three masters are down

The binary is WEED_BINARY. The servers use free ports on loopback, and the disks are in a mount namespace of this script's own.
"""

import contextlib
import json
import os
import re
import shutil
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import check, run
from local_cluster import run_scenarios
from loop_disk import Disk, enter_private_mounts
from s3_client import S3, GatewayCluster
from skips import skip

BODY = os.urandom(300_000)


class Lab(GatewayCluster):
    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.cleanups = contextlib.ExitStack()

    def close(self):
        self.cleanups.close()
        super().close()

    def set_up(self, replication, disks=0, masters=1):
        """Starts one server for each copy, of which the last `disks` have a disk that can fail, and stores an object."""
        self.start(0, masters, [f"-defaultReplication={replication}", "-repairAfterSeconds=900"])
        servers = [self.new_server() for _ in range(int(replication) + 1)]
        self.disks = [Disk(self.base / f"disk{number}", "ext4") for number in range(disks)]
        for disk, server in zip(self.disks, reversed(servers), strict=False):
            self.cleanups.callback(disk.unmount)
            disk.mount_empty()
            server.words.append(f"-dir={disk.directory}")
            server.words.remove(f"-dir={server.directory}")
        self.join(*servers)
        self.s3 = S3(self.gateway().port)
        self.s3.put("pics"), self.s3.put("pics/a", BODY), self.healthy()
        self.wait("the object's size in heartbeats", lambda: self.run("volume list").count(" kB") > 0)
        self.begins("Cluster is healthy: .* Gets and puts work.", code=0)

    def begins(self, pattern, code=1):
        """Waits until the first line of status matches, and returns the text above the totals."""
        def matches():
            text = self.run("status", code=code)
            check(re.fullmatch(pattern, text.splitlines()[0]), text)
            return text.partition("\nMasters:")[0]
        return self.wait(f"status to begin with {pattern!r}", matches)

    def put(self):
        """Returns the status of a put."""
        return self.s3.send("PUT", "pics/b", BODY).status


def reboot(lab, _):
    lab.set_up("002")
    lab.stop(away := lab.servers[-1])
    text = lab.begins("Gets and puts work.")
    check(re.search(rf"Volume server {away.address} is disconnected: 30\d kB lack a copy", text), text)
    check(not re.search("`weed (volume|cluster|raft)", text), f"status advises more than a restart:\n{text}")
    check(lab.put() == 200 and lab.s3.get("pics/a") == BODY, "status was wrong")
    lab.begins("Gets and puts work.")
    lab.join(away), lab.begins("Cluster is healthy: .* Gets and puts work.", code=0)


def pair(lab, _):
    lab.set_up("001")
    lab.stop(away := lab.servers[-1])
    check("have one copy left" in lab.begins("Gets work. Puts fail."), "the bytes at risk are missing")
    check(lab.put() == 503 and lab.s3.get("pics/a") == BODY, "status was wrong")
    lab.join(away), lab.healthy()
    check(lab.put() == 200, "status was wrong")
    lab.begins("Cluster is healthy: .* Gets and puts work.", code=0)


def dead_disk(lab, _):
    lab.set_up("002", disks=1)
    lab.disks[0].shut_down()
    lab.wait("the disk's failure", lambda: lab.run("status", code=1, says="has failed"))
    verdict = "Gets and puts work." if lab.put() == 200 else "Gets work. (Some p|P)uts fail."
    text = lab.begins(verdict)
    places = [text.find(words) for words in (f"Disk {lab.disks[0].directory} of", "data directory has failed", "under-replicated")]
    check(0 < places[0] < places[1] < places[2] and "volume replication" not in text, text)
    lab.run("status", code=1, says="Volume servers:  3 of 3 up, but 1 disk is out of service")
    (fault,) = json.loads(lab.outcome("status", "-o=json", lab.master_flag).stdout)["faults"]
    check(fault["bytesAtRisk"] >= len(BODY) and fault["directory"] == str(lab.disks[0].directory), str(fault))


def hung_disk(lab, _):
    lab.set_up("000", disks=1)
    run(["fsfreeze", "--freeze", str(lab.disks[0].path)])
    try:
        check(lab.put() >= 500, "a put has succeeded")
        check("takes no writes" in lab.begins("Gets (work|may fail). Puts fail."), "the disk is not named")
    finally:
        run(["fsfreeze", "--unfreeze", str(lab.disks[0].path)])
    lab.wait("a put", lambda: lab.put() == 200), lab.begins("Cluster is healthy: .* Gets and puts work.", code=0)


def read_only(lab, _):
    lab.set_up("000", disks=1)
    run(["mount", "-o", "remount,abort", str(lab.disks[0].path)])
    check(lab.put() >= 500, "a put has succeeded")
    check(f"Disk {lab.disks[0].directory} of" in lab.begins(".* [Pp]uts fail."), "the disk is not named")


def full(lab, _):
    lab.set_up("001", disks=2)
    for disk in lab.disks:
        with contextlib.suppress(OSError), open(disk.path / "filler", "wb") as filler:
            os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(disk.path).free - (256 << 10))
    text = lab.begins("Gets work. Puts fail.")
    check("is full" in text and "other disks" not in text and "lacking copies" not in text, text)
    check(lab.put() == 507 and lab.s3.get("pics/a") == BODY, "status was wrong")
    lab.begins("Gets work. Puts fail.")
    for disk in lab.disks:
        (disk.path / "filler").unlink()
    lab.healthy()
    check(lab.put() == 200, "status was wrong")
    lab.begins("Cluster is healthy: .* Gets and puts work.", code=0)


def no_leader(lab, _):
    lab.set_up("001", masters=3)
    first, second = (master for master in lab.masters if master is not lab.leader())
    first.kill()
    check("raft remove" not in lab.begins("Gets and puts work."), "status advises to remove a master that may be rebooting")
    second.kill()
    lab.begins("Gets may fail. Puts fail.")


if __name__ == "__main__":
    SCENARIOS = [reboot, pair, no_leader]
    if enter_private_mounts() and shutil.which("mkfs.ext4") and shutil.which("xfs_io"):
        SCENARIOS += [dead_disk, hung_disk, read_only, full]
    else:
        skip("s3-verdicts with disks", "it needs the right to mount, mkfs.ext4 and xfs_io")
    run_scenarios("s3-verdicts", __doc__, SCENARIOS, Lab)
