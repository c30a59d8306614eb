#!/usr/bin/env python3
"""Checks the rules of collections against other features, with real processes.

    drain      steps by age while a server is drained, and the leader is killed
    full_disk  a move to a disk that is full, and later has room
    headroom   neither a vacuum nor a rule's move makes status warn of a disk
    unmounted  the target disk of a move is unmounted, during the move and before the next
    filling    the target disk of a running move is drained
    unplaced   no server fits the defaults of a collection
    secure     rules, quotas and steps with TLS and tokens
    backup     rules.json after rules, or all masters, were lost
    seaweedfs  SeaweedFS's S3 gateway and shell

The binary is WEED_BINARY. The servers use free ports on loopback. Only `full_disk`, `headroom` and `unmounted` need root.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import check
from checked_files import Files
from cluster import find_original
from local_cluster import Cluster, run_scenarios
from harness import LOOPBACK, say
from shell import Tools
from skips import skip

MOVE = ("-moveAfter=1s", "-moveTo=hdd")
# An encode could otherwise wait for a day after the deletes of `fill`.
NO_DELAY = ("-vacuumDelaySeconds=0",)


class Lab(Cluster):
    """A cluster whose servers have a directory for each of their disk types."""

    def server_with(self, types, *flags):
        server = self.new_server(f"-disk={types}", *flags)
        paths = [server.directory / name for name in types.split(",")]
        for path in paths:
            path.mkdir()
        server.words.append("-dir=" + ",".join(map(str, paths)))
        return server

    def begin(self, *disks, masters=1, flags=()):
        self.start(0, masters, flags)
        self.join(*map(self.server_with, disks))

    def begin_with_mounted_hdd(self, *flags):
        """Starts one server whose HDD is a small file system of its own, and returns it and the mount point."""
        self.begin(flags=["-volumeSizeLimitMB=8"])
        server = self.server_with("ssd,hdd", *flags)
        mount, point = 'mount -t tmpfs -o size=128m none "$0" && exec "$@"', str(server.directory / "hdd")
        server.words = ["unshare", "--mount", "sh", "-c", mount, point, *server.words]
        self.join(server)
        server.directory = Path(f"/proc/{server.pid}/root{server.directory}")
        return server, point

    def set(self, name, *flags, **expected):
        return self.run("collection set", *flags, name, **expected)

    def rules(self):
        return {rule["collection"]: rule for rule in json.loads(self.run("collection rules -o=json"))}

    def obstacle(self, name):
        return self.rules()[name]["collections"][0].get("obstacle", "")

    def disks(self, pattern):
        """Returns the disk type of each matching file."""
        return sorted(path.parent.name for server in self.servers for path in server.directory.glob(f"*/{pattern}"))

    def shards(self, volume="*"):
        return [path for server in self.servers for path in server.directory.glob(f"*/*_{volume}.*.s[0-9][0-9]")]


def fill(lab, files, collection, volumes=1):
    lab.grow(collection, f"-count={volumes}")
    for _ in range(30 * volumes):
        files.add(f"collection={collection}", files.random.randbytes(files.random.randint(16, 80_000)))
    files.delete_some(0.1)


def drain(lab, files):
    lab.begin("ssd,hdd", "ssd,hdd", "ssd", "hdd", "hdd", masters=3, flags=NO_DELAY)
    lab.set("pics", "-replication=001", "-disk=ssd")
    fill(lab, files, "pics", volumes=4)
    leaving = lab.servers[0]
    lab.set("pics", *MOVE, "-encodeAfter=2s", "-shards=2+1")
    command = lab.spawn("drain", lab.master_flag, leaving.address)
    lab.wait("a move", lambda: lab.disks("pics_*.dat").count("hdd"))
    lab.leader().kill()
    lab.finish(command)
    lab.destroy(leaving)
    next(master for master in lab.masters if not master.is_running()).start()
    lab.wait("the last step", lambda: not lab.rules()["pics"]["collections"][0]["dueVolumes"])
    filled = sum(row["files"] > 0 for row in lab.listed())
    lab.settle(3 * filled)
    check(set(lab.disks("pics_*.s0?")) == {"hdd"}, "shards are on an SSD")
    files.read_all()


def full_disk(lab, files):
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode:
        return skip("a move onto a full disk", "it needs a mount namespace")
    server, _ = lab.begin_with_mounted_hdd()
    lab.set("pics", "-disk=ssd")
    fill(lab, files, "pics")
    with open(ballast := server.directory / "hdd/ballast", "wb") as file:
        os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(ballast).free - 1_500_000)
    # The move would fit, so the leader must know of the ballast before it gets the rule.
    lab.wait("the report of the full disk", lambda: re.search("little space|nearly full|below -minFreeSpace", lab.run("status", code=None)))
    lab.set("pics", *MOVE)
    lab.wait("the obstacle", lambda: "too little free space" in lab.obstacle("pics"))
    check(lab.disks("pics_*.dat") == ["ssd"], "the volume has left its SSD")
    files.read_all()
    ballast.unlink()
    lab.wait("the move", lambda: lab.disks("pics_*.dat") == ["hdd"])
    lab.settle(0)
    files.read_all()


def headroom(lab, files):
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode:
        return skip("jobs on a nearly full disk", "it needs a mount namespace")
    server, _ = lab.begin_with_mounted_hdd("-maintenanceMBps=1")
    lab.set("pics", "-disk=ssd")
    files.fill(lab.grow("pics", "-count=1")[0], 4, 1 << 20)
    files.fill(vacuumed := lab.grow("other", "-count=1")[0], 12, 1 << 20)
    files.change(files.live()[-1], None)
    with open(ballast := server.directory / "hdd/ballast", "wb") as file:
        os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(ballast).free - (15 << 20))
    vacuum = lab.spawn("volume", "vacuum", lab.master_flag, "-garbage=0", vacuumed)
    while vacuum.poll() is None:
        check("nearly full" not in lab.run("status", code=None), "status warns of a vacuum's copy")
        time.sleep(0.5)
    lab.finish(vacuum, says="vacuumed")
    lab.set("pics", *MOVE)
    lab.wait("the obstacle", lambda: "at which status warns" in lab.obstacle("pics"))
    check(lab.disks("pics_*.dat") == ["ssd"], "the volume has left its SSD")


def begin_slow_move(lab, files):
    lab.set("pics", "-disk=ssd")
    lab.grow("pics", "-count=1")
    for _ in range(12):
        files.add("collection=pics", files.random.randbytes(500_000))
    lab.set("pics", *MOVE)
    lab.wait("the copy", lambda: lab.disks("pics_*.move.incoming"))


def unmounted(lab, files):
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode:
        return skip("a move onto an unmounted disk", "it needs a mount namespace")
    server, point = lab.begin_with_mounted_hdd("-maintenanceMBps=1")
    begin_slow_move(lab, files)
    subprocess.run(["nsenter", f"--target={server.pid}", "--mount", "umount", "--lazy", point], check=True)
    lab.wait("the end of the move", lambda: "failed" in lab.run("jobs"))
    files.read_all()
    lab.run("status", code=1, says="its disk was unmounted")
    lab.run("volume grow -count=1 -disk=hdd", code=1)
    lab.wait("the obstacle", lambda: "has failed" in lab.obstacle("pics"))
    check(set(lab.disks("*.dat")) == {"ssd"}, "a volume is below the mount point")


def filling(lab, files):
    lab.begin()
    lab.join(server := lab.server_with("ssd,hdd", "-maintenanceMBps=1"))
    begin_slow_move(lab, files)
    lab.run("drain", f"{server.address}:{server.directory}/hdd", says="safe to remove")
    check("hdd" not in lab.disks("pics_*"), "the drained disk has files of the volume")
    files.read_all()


def unplaced(lab, files):
    lab.begin("hdd", "hdd,ssd", flags=[f"-metricsPort={(port := lab.free_port())}"])
    lab.set("pics", "-replication=001", "-disk=ssd", "-force")
    for query, code, text in ("replication=100", 0, "healthy"), ("collection=pics", 1, "pics: replication 001 cannot be placed"):
        check(lab.request(lab.leader().port, f"/dir/assign?{query}").status != 200, f"{query} got a file id")
        lab.run("status", code=code, says=text)
    lab.set("pics", "-disk=none")
    lab.run("status", says="healthy")
    files.add("collection=pics", b"content")
    metrics = lab.request(port, "/metrics").body.decode()
    for name in "", "pics":
        check(f'\nweed_assigns_without_volume_total{{collection="{name}"}} 1\n' in metrics, "the refused assigns are miscounted")
    lab.grow("old", "-count=1")
    lab.run("collection set old -replication=001", says=(command := "volume replication 001 -collection=old"))
    lab.run(command)
    check("warning" not in lab.run("collection set old -replication=001"), "the warning stays")
    lab.run("drain -timeout=10", lab.servers[0].address, code=1, says="weed: waiting: ")


def secure(lab, files):
    lab.secure()
    lab.begin("ssd,hdd", "ssd", "hdd", "hdd", flags=NO_DELAY)
    lab.set("pics", "-replication=001", "-disk=ssd")
    fill(lab, files, "pics")
    lab.set("pics", *MOVE, "-encodeAfter=2s", "-shards=2+1", "-quota=100kB")
    lab.wait("the encoding", lambda: lab.disks("pics_*.s0?") == ["hdd"] * 3)
    lab.settle(3)
    files.read_all()
    answer = lab.request(lab.leader().port, "/dir/assign?collection=pics")
    check((answer.status, answer.json().get("cause")) == (406, "quota"), f"assign: {answer.status} {answer.body}")
    lab.run("status", says="1 collection has reached the quota")
    other = Path(shutil.copytree(lab.base / f"certs/hosts/{LOOPBACK}", lab.base / "certs/other")) / "security.toml"
    other.write_text(other.read_text().replace('[jwt.signing.read]\nkey = "', '[jwt.signing.read]\nkey = "other'))
    server = lab.new_server()
    server.words[:2] = lab.program("other")
    lab.join(server)
    lab.run("status", code=1, says=f"{server.address} needs read tokens")


def backup(lab, files):
    lab.begin("hdd")
    saved = lab.base / "backup/rules.json"
    files.add("collection=pics", b"first")
    lab.run("backup -dir=backup")
    check(not saved.exists(), "a cluster without rules has a file for them")
    lab.set("pics", "-yes", "-ttl=30d", "-quota=1.5GiB", "-encodeAfter=never")
    lab.set("logs-*", "-disk=ssd", "-force")
    rules, _ = lab.run("collection rules"), lab.run("backup -dir=backup")
    for name in ("pics", "logs-*"):
        lab.set(name, "-clear")
    lab.run("backup -dir=backup", says="stays as it is")
    lab.run("restore -dir=backup", says=f"lacks 2 rules of the backup: after the restore, run `weed collection set -from={saved.relative_to(lab.base)}")
    lab.run("collection set -yes", f"-from={saved}", code=1, says="nothing was changed")
    lab.run("collection set -force", f"-from={saved}", code=1, says="pass -yes")
    check(not lab.rules(), "a refused file has set a rule")
    lab.set("other", "-quota=1GB")
    lab.run("backup -dir=backup", says="rules-before-4.json")
    lab.set("other", "-clear")
    # A pipe reports no length, and can be read only once.
    os.mkfifo(pipe := lab.base / "pipe")
    content = (lab.base / "backup/rules-before-4.json").read_bytes()
    threading.Thread(target=pipe.write_bytes, args=[content], daemon=True).start()
    for source in ("backup/rules-before-4.json", "pipe"):
        for name in lab.rules():
            lab.set(name, "-clear")
        lab.run(f"collection set -yes -force -from={source}")
        check(lab.run("collection rules") == rules, f"the rules restored from {source} differ")
    (lab.base / "typo.json").write_text('[{"collection": "a", "quotaBytes": 1}, {"collection": "b", "quota": 5}]')
    lab.run("collection set -from=typo.json", code=1, says='typo.json, rule 2: "quota" is no field')
    lab.masters[0].kill()
    lab.masters[0].words.append("-disableHttp")
    lab.masters[0].start()
    lab.wait("the warning", lambda: lab.run("backup -dir=backup", says="rules of collections are not saved"))


def seaweedfs(lab, files):
    original, reason = find_original(None)
    if not original:
        return skip("rules with SeaweedFS's gateway and shell", reason)
    # The gateway must not pass the master's default on as if a client had chosen it.
    lab.begin("ssd,hdd", "ssd,hdd", flags=["-defaultReplication=010"])
    lab.set("*", "-replication=000")
    tools = Tools(lab, original, files.random)
    tools.start_filer()
    gateway = tools.start("s3", f"-filer={LOOPBACK}:{tools.filer.port}", f"-ip.bind={LOOPBACK}", "-port={port}", "-port.iceberg=0",
                          "-port.lance=0", "-localSocket={dir}/socket")
    # A filer group is a prefix of its buckets' collections.
    lab.set("group_bucket-*", "-replication=001", "-disk=ssd", "-quota=1MB")
    lab.wait("the bucket", lambda: lab.request(gateway.port, "/bucket-a", "PUT").status == 200)
    data = files.random.randbytes(1_200_000)
    check(lab.request(gateway.port, "/bucket-a/first", "PUT", data).status == 200, "the first object was refused")
    check(lab.disks("*bucket-a_*.dat") == ["ssd"] * 2, f"the bucket is on {lab.disks('*bucket-a_*.dat')}")
    lab.wait("the full quota", lambda: lab.run("status", says="reached the quota"))
    began = time.monotonic()
    check(lab.request(gateway.port, "/bucket-a/second", "PUT", data).status >= 400, "an object passed the quota")
    say(f"  the gateway refused an object after {time.monotonic() - began:.1f} s")

    with tools.open_shell() as shell:
        shell.stdin.write("lock\n")
        shell.stdin.flush()
        lab.wait("the lock", lambda: lab.run("status", says="admin lock"))
        lab.set("group_bucket-*", *MOVE)
        lab.wait("the obstacle", lambda: "holds the admin lock" in lab.obstacle("group_bucket-*"))
        check(lab.disks("*bucket-a_*.dat") == ["ssd"] * 2, "a volume has moved under the shell's lock")
        shell.communicate("unlock\n", timeout=60)
    lab.wait("the moves", lambda: lab.disks("*bucket-a_*.dat") == ["hdd"] * 2)
    lab.settle(0)
    tools.shell("volume.list", says="Disk hdd")
    check(lab.request(gateway.port, "/bucket-a/first").body == data, "the object has changed")
    check(lab.request(gateway.port, "/bucket-a/first", "DELETE").status == 204, "the delete failed")
    lab.wait("room in the quota", lambda: lab.request(gateway.port, "/bucket-a/second", "PUT", data).status == 200)


if __name__ == "__main__":
    run_scenarios("rules", __doc__, [drain, full_disk, headroom, unmounted, filling, unplaced, secure, backup, seaweedfs], Lab, Files)
