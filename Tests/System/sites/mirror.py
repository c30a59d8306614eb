#!/usr/bin/env python3
"""Checks a mirror between two clusters of real processes.

    manual     the commands of docs/operations/mirror.md, in their order
    seeded     a standby that starts from a backup
    chunks     a manifest's delete takes no chunks that the primary has kept; headers reach every member
    drawbacks  a switchover asks before it drops deleted volumes or meets a missing server; a read-only mark is named
    stored     the sites in Tests/Fixtures/mirror open whole, also with new masters
    elections  three masters on each site lose their leaders, under load and during switchovers
    clocks     the standby's clocks are hours ahead or behind; needs cc
    expiry     steady uploads with a TTL, and different rules and clocks on both sites; needs cc
    dead_disk  a disk dies on each site; needs root
    full_disk  a switchover from a primary whose disk has no byte left; needs root
    filer      SeaweedFS's filer works with the long ids after a promotion

The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import contextlib
import ctypes
import json
import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from cells import check
from checked_files import DELETED, Files, digest
from failed_disks import FAILED, Disk
from harness import LOOPBACK
from local_cluster import Cluster, Node, run_scenarios
from recorded_section import RecordedSection
from skips import skip

CLONE_NEWNS = 0x20000


class Site(Cluster):
    prefix = ()

    def program(self, identity):
        return [*self.prefix, *super().program(identity)]

    @property
    def addresses(self):
        return self.master_flag.removeprefix("-master=")

    def shift_clocks(self, seconds):
        subprocess.run(["cc", "-shared", "-fPIC", ROOT / "Tests/System/lib/clock_shift.c", "-o", self.base / "clock.so", "-ldl"], check=True)
        self.prefix = ("env", f"LD_PRELOAD={self.base}/clock.so", f"CLOCK_SHIFT={self.base}/shift")
        os.symlink(str(seconds), self.base / "shift")

    def state(self):
        return self.ask("/cluster/report").get("mirror") or {"role": "none"}


class Sites(Cluster):
    """The machine of the mirror process, with the first primary `a` and its standby `b`."""

    def __init__(self, weed, base, timeout):
        super().__init__(weed, base, timeout)
        self.a, self.b = Site(weed, base / "a", timeout), Site(weed, base / "b", timeout)
        for site in self.a, self.b:
            site.ports, site.nodes = self.ports, self.nodes

    def words(self, verb, site):
        return ["mirror", verb, site.master_flag, f"-peer={(self.b if site is self.a else self.a).addresses}"]

    def mirror(self, verb, site, *flags, **expected):
        return self.offline(*self.words(verb, site), *flags, **expected)

    def start_process(self, words=None):
        self.process = Node([self.weed, *(words or self.words("run", self.b))], self.base / "mirror", 0).start()
        self.nodes.append(self.process)

    def follow(self, *flags):
        self.mirror("follow", self.b, *flags)
        self.start_process()

    def recorded(self, heading):
        names = {"a1:9333": self.a.addresses, "b1:9333": self.b.addresses}
        return RecordedSection(self.b, "mirror.md", heading, names | {"a1:8080": self.a.servers[0].address, "/disk1/weed": str(self.a.servers[0].directory)})

    def await_sync(self, site):
        began = time.monotonic()

        def is_synced():
            waited, state = time.monotonic() - began, site.state()
            check(state["role"] == "standby" and (state["lagSeconds"] or waited) < waited, str(state))
            return True
        self.wait("the standby", is_synced)

    def synced(self, site, files):
        """Trusts the lag, and reads every file once."""
        self.await_sync(site)
        primary, files.cluster = files.cluster, site
        files.read_all()
        files.cluster = primary


def upload(files, count, query="collection=pics", size=3000):
    return [files.cluster.wait("an upload", lambda: files.add(query, files.random.randbytes(size))) for _ in range(count)]


def manual(lab, files):
    a, b, metrics = lab.a, lab.b, lab.free_port()
    a.start(2, flags=["-defaultReplication=001", f"-metricsPort={metrics}"])
    b.start(1)
    page = (ROOT / "docs/operations/mirror.md").read_text().replace("a1:9333", a.addresses).replace("b1:9333", b.addresses)
    follow, run, status, there, back, ask, force, listing, resolve, home, _, *detach = map(
        str.split, re.findall(r"^ +(?:\$ )?weed (mirror .*)", page, re.MULTILINE))
    both, deleted, *_ = upload(files, 20) + upload(files, 1, size=5 << 20)
    lab.offline(*follow, "-dryRun", says="would be the standby")
    lab.mirror("follow", a, code=1, says="not swapped")
    check(a.state() == b.state() == {"role": "none"}, "a dry run or a refusal has changed a role")
    lab.offline(*follow, says="replication 000")
    lab.offline(*status, code=1)
    a.run("status", code=1, says="standby")
    check(b.request(b.leader().port, "/dir/assign").json()["cause"] == "standby", "the standby assigns")
    lab.start_process(run)
    lab.synced(b, files)
    lab.offline(*status, says="role: standby")
    exported = a.request(metrics, "/metrics").body.decode()
    for name in re.findall(r"weed_mirror_\w+", (ROOT / "deploy/alerts.yml").read_text() + (ROOT / "docs/reference/metrics.md").read_text()):
        check(f"\n{name}" in exported, f"{name} is not exported")
    check(b"Mirror lag" in b.request(b.leader().port, "/").body, "the page shows no lag")
    b.run("backup -dir=backup")
    for command, new, old in (there, b, a), (back, a, b):
        lab.offline(*command, "-dryRun", says="without loss")
        lab.offline(*command)
        files.cluster = new
        files.add("collection=pics", b"at once")
        lab.synced(old, files)

    lab.process.kill()
    unshipped = upload(files, 3) + upload(files, 2, "collection=new")
    files.change(deleted, None)
    files.change(both, loser := files.random.randbytes(3 << 20))
    lab.offline(*ask, says="may lack the changes")
    lab.offline(*force[:-1], code=1, says="-yes")
    lab.offline(*force)
    files.cluster = b
    files.change(both, b"the new primary wins")
    lab.start_process(run)
    listed = lab.offline(*listing)
    check(all(fid in listed for fid in [*unshipped, both, deleted]) and not (lab.base / "resolved").exists(), f"the dry run says {listed}")
    lab.mirror("resolve", a, "-discard", code=1, says="6 files and 1 delete")
    lab.offline(*[word.replace("-keepUploads", "-keep") for word in resolve], says="5 files copied")
    check([path.read_bytes() for path in lab.base.glob(f"resolved/conflicts/{both}*")] == [loser], "the losing version is not saved")
    check(any(lab.base.glob(f"resolved/replaced/{deleted}*")), "the deleted file is not saved")
    files.read_all()
    lab.synced(a, files)
    lab.offline(*home, says="is the primary")
    files.cluster = a
    lab.synced(b, files)

    for command in detach:
        lab.offline(*command, "-dryRun", says="would leave")
        lab.offline(*command)
    lab.offline(*status, code=1, says="not part of a mirror")
    own = [upload(Files(site, files.random), 1)[0].split(",")[1][:-8] for site in (a, b)]
    check(own[0] != own[1], "detached sites assign the same key")
    for files.cluster in a, b:
        files.read_all()
        files.cluster.settle(0)


def last_complete_backup(site):
    return int(re.search(r"^weed_backup_last_complete\S* (\d+)", (site.base / "backup.prom").read_text(), re.MULTILINE)[1])


def behind(lab, files):
    lab.a.start(1), lab.b.start(1)
    upload(files, 3)
    lab.follow("-maxLag=15s")
    lab.mirror("follow", lab.b, says="-maxLag=15s")
    lab.synced(lab.b, files)
    lab.process.kill()
    upload(files, 3)
    with lab.recorded("The standby is behind") as section:
        section.wait(1)
        lab.b.run(backup := "backup -dir=backup -metricsFile=backup.prom", code=1, says="standby is behind")
        check(last_complete_backup(lab.b) == 0, "the backup counts as complete")
        lab.b.run("backup forget -dir=backup")
        lab.start_process()
        section.wait(says="is healthy")
    lab.synced(lab.b, files)
    lab.b.run(backup)
    check(last_complete_backup(lab.b) > 0, "the backup does not count as complete")


def takeover(lab, files):
    a, b = lab.a, lab.b
    a.start(1), b.start(1), lab.follow("-maxLag=15s")
    volume, = a.grow("pics", "-count=1")
    files.fill(volume, 3)
    lab.synced(b, files), lab.process.kill()
    files.fill(volume, 1)
    for node in a.masters + a.servers:
        node.kill()
    lab.start_process()
    with lab.recorded("Take over after a disaster") as section:
        section.wait(1), section.run(), section.run()
    for node in a.masters + a.servers:
        node.start()
    with lab.recorded("Come back") as section:
        section.wait(1, "fenced")
        a.run("backup -dir=backup", code=1, says="site is fenced")
        section.wait(), section.run(), section.wait(says="is healthy")
    files.cluster = b
    files.read_all(), lab.synced(a, files)


def restored_standby(lab, files):
    """A standby that was restored while no process ran admits its loss, and a takeover by it loses no version unsaved."""
    a, b = lab.a, lab.b
    a.start(1), b.start(1), lab.follow()
    fid, = upload(files, 1)
    lab.synced(b, files), b.run("backup -dir=backup")
    files.change(fid, b"moments later")
    time.sleep(12)
    lab.synced(b, files), lab.process.kill()
    b.destroy(b.servers[0]), b.add(1)
    b.run("mirror promote -force -dryRun", says="unavailable")
    b.run("restore -dir=backup -replaceLost")
    b.run("status", code=1)
    b.run("mirror promote -force -yes", says="may lack any file")
    lab.start_process()
    lab.mirror("resolve", a, "-keep", "-dir=resolved")
    files.cluster = b
    kept = [files.request("GET", fid).body, *(path.read_bytes() for path in lab.base.glob("resolved/conflicts/*"))]
    check(b"moments later" in kept, "the overwrite is lost")


def lost_disks(lab, files):
    """Follows "A site has lost a disk" in the manual, on both sites."""
    lab.a.start(1), lab.b.start(1), lab.follow()
    volume, = lab.a.grow("pics", "-count=1")
    files.fill(volume, 5), files.delete_some(0.2)
    lab.synced(lab.b, files)
    lab.b.destroy(lab.b.servers[0]), lab.b.add(1)
    lab.b.run("status", code=1, says="mirror refill")
    lab.b.run("mirror refill", volume)
    lab.synced(lab.b, files)
    lab.a.destroy(server := lab.a.servers[0]), server.directory.mkdir(), lab.a.join(server)
    with lab.recorded("A site has lost a disk") as section:
        section.wait(1, "mirror refill"), section.run(), section.wait(says="is healthy")
    files.read_all(), lab.synced(lab.b, files)


def seeded(lab, files):
    a, b = lab.a, lab.b
    a.start(1), b.start(1)
    vacuumed, deleted, changed, *_ = upload(files, 40, size=50_000)
    a.run("backup", f"-dir={lab.base}/backup")
    files.change(vacuumed, None)
    a.run("volume vacuum -garbageThreshold=0")
    files.change(deleted, None), files.change(changed, b"newer")
    upload(files, 3)
    b.run("restore", f"-dir={lab.base}/backup")
    lab.mirror("follow", b, code=1, says="-seeded")
    lab.follow("-seeded")
    lab.wait("one dispute", lambda: b.state()["disputedFiles"] == 1)
    lab.mirror("promote", b, code=1, says="disputed")
    lab.mirror("resolve", b, "-discard", "-dryRun", says=vacuumed)
    lab.mirror("resolve", b, "-discard", "-yes", says="1 file discarded")
    lab.synced(b, files)
    check(sum(path.stat().st_size for path in b.base.glob("*/*.dat")) < 41 * 50_000, "restored files were copied again")


def chunks(lab, files):
    a, b = lab.a, lab.b
    a.start(1), b.start(2, flags=["-defaultReplication=001"])
    chunk, manifest = upload(files, 2)
    listing = json.dumps({"name": "big", "size": 3000, "chunks": [{"fid": chunk, "offset": 0, "size": 3000}]}).encode()
    check(files.request("PUT", manifest, listing, {"Seaweed-Color": "green"}, "?cm=true").status == 201, "no manifest")
    files.expect(manifest, files.contents[chunk])
    lab.follow()
    lab.synced(b, files)
    for server in a.servers + b.servers:
        check((found := b.request(server.port, f"/{manifest}").headers).get("color") == "green", f"{server.name} sends {found}")
    lab.process.kill()
    content = files.request("GET", chunk).body
    files.change(manifest, b"no longer a manifest"), files.change(manifest, None)
    files.expect(chunk, {DELETED})
    lab.start_process()
    lab.synced(b, files)
    check(not any(path.read_bytes().count(content) > 1 for path in b.base.glob("*/*.dat")), "the chunk was copied twice")


def drawbacks(lab, files):
    a, b = lab.a, lab.b
    a.start(1), b.start(2, flags=["-defaultReplication=001"])
    fid, = upload(files, 1)
    upload(Files(a, files.random), 1, "collection=doomed")
    lab.follow()
    lab.synced(b, files)
    b.stop(server := b.servers[0])
    lab.mirror("promote", b, code=1, says="-yes")
    b.join(server)
    a.run("collection delete -yes doomed")
    lab.synced(b, files)
    lab.mirror("promote", b, "-dryRun", says="last copy")
    lab.mirror("promote", b, code=1, says="last copy")
    a.run("volume mark -readonly", volume := fid.split(",")[0])
    lab.mirror("promote", b, "-yes")
    files.cluster = b
    files.change(fid, b"unshipped")
    lab.wait("the remedy", lambda: a.run("mirror status", says=f"mark -writable {volume}"))
    a.run("mirror promote -force -yes")
    lab.mirror("resolve", b, "-keep", "-dir=resolved", code=1, says="mark -writable")
    check(len(list(lab.base.glob("resolved/**/*,*"))) == 1, "each attempt has saved the file again")
    a.run("volume mark -writable", volume)
    lab.mirror("resolve", b, "-keep", "-dir=resolved", says="1 file copied")
    lab.synced(b, files)


def stored(lab, files):
    a, b = lab.a, lab.b
    subprocess.run(["tar", "-xzf", ROOT / "Tests/Fixtures/mirror/sites.tar.gz", "-C", lab.base], check=True)
    for fid, content in json.loads((lab.base / "expected.json").read_text()).items():
        files.expect(fid, {content})
    a.start(0, flags=[f"-mdir={a.base}/master"])
    check((a.state()["role"], a.state()["maxLagSeconds"]) == ("standby", 90), f"the stored record is {a.state()}")
    master = b.node("master", b.free_port(), "-peers=none")
    b.offline("raft", "adopt", f"-mdir={master.directory}", "-from=volume/cluster.json", f"-address={master.address}")
    b.masters = [master.start()]
    for site in a, b:
        site.join(site.new_server(f"-dir={site.base}/volume"))
    lab.start_process()
    files.cluster, largest = b, max(int(fid.split(",")[1][:-8], 16) for fid in files.contents)
    check(int(upload(files, 1)[0].split(",")[1][:-8], 16) > largest + 2 ** 44, "new masters leave no margin for keys")
    lab.synced(a, files)


def elections(lab, files):
    for site in lab.a, lab.b:
        site.start(2, masters=3, flags=["-defaultReplication=001"])
    upload(files, 100)
    lab.follow()
    for old, new in [(lab.a, lab.b), (lab.b, lab.a)] * 2:
        with files.excusing("reads", "changes"), files.load():
            for site in old, new:
                (leader := site.leader()).kill()
                lab.await_sync(new)
                leader.start()
        lab.synced(new, files)
        upload(files, 3, size=4 << 20)
        command = lab.spawn(*lab.words("promote", new), "-yes")
        lab.wait("the fence", lambda old=old: old.state()["role"] != "primary")
        for leader in [old.leader(), new.leader()]:
            leader.kill()
            leader.start()
        lab.finish(command)
        files.cluster = new
        upload(files, 5)
        files.read_all()
        lab.synced(old, files)


def clocks(lab, files):
    a, b = lab.a, lab.b
    b.shift_clocks(10800)
    a.start(1), b.start(1)
    lab.follow()
    for old, new in (a, b), (b, a):
        fids = upload(files, 4) + upload(files, 4, "collection=days&ttl=3d")
        lab.synced(new, files)
        lab.process.kill()
        for fid in fids:
            files.change(fid, files.random.choice([None, b"changed"]))
        # After a restart, only the times of the records can show that the changes are later.
        old.servers[0].kill()
        old.servers[0].start()
        time.sleep(3)
        check(all(3 <= site.state()["lagSeconds"] < 60 for site in (a, b)), f"wrong lags: {a.state()}, {b.state()}")
        lab.start_process()
        lab.synced(new, files)
        lab.mirror("promote", new)
        files.cluster = new
    lab.process.kill()
    unshipped, both = upload(files, 1)[0], fids[0]
    files.change(both, b"loses")
    b.run("mirror promote -force -yes")
    files.cluster = b
    files.change(both, b"wins")
    lab.mirror("resolve", a, "-keep", "-dir=resolved")
    files.read(unshipped), files.read(both)


def expiry(lab, files):
    a, b, short = lab.a, lab.b, Files(lab.a, files.random)
    b.shift_clocks(-20)
    a.start(1, flags=["-vacuumIntervalSeconds=5", "-vacuumDelaySeconds=0", "-garbageThreshold=0.05"]), b.start(3)
    a.run("collection set short -ttl=1m -yes")
    b.run("collection set short -replication=001 -ttl=1d -quota=1KB -yes")
    b.run("collection set pics -replication=001 -encodeAfter=1m -shards=2+1 -yes")
    upload(files, 30, "collection=pics&writableVolumeCount=1", size=100_000)
    upload(short, 3, "collection=once&ttl=1m&writableVolumeCount=1")
    lab.follow("-maxLag=20s")
    lab.synced(b, files)
    began, uploads = time.monotonic(), []
    while time.monotonic() < began + 170:
        uploads.append((time.monotonic(), upload(short, 1, "collection=short&writableVolumeCount=2")[0]))
        state = b.state()
        check(state["lagSeconds"] < 20 and not state["disputedFiles"], f"the mirror suffers: {state}")
        time.sleep(0.2)
    check(b.shards() and not a.shards(), "the standby does not encode by its own rule")
    files.delete_some(0.2)
    lab.synced(b, files)
    short.cluster = b
    for at, fid in uploads:
        if (age := time.monotonic() - at) < 55:
            short.read(fid)
        check(age < 85 or b.request(b.servers[0].port, f"/{fid}").status != 200, f"{fid} is served after {age:.0f} s")
    check({row["replication"] for row in b.ask("/vol/replicas")["volumes"] if row["collection"] == "short"} == {"001"},
          "the standby ignores its rule")
    lab.mirror("promote", b, "-yes")


def can_mount(scenario, script="mirror"):
    """Gives this process its own mount namespace, or skips the scenario."""
    if not shutil.which("xfs_io") or ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
        skip(script, f"{scenario} needs root and xfs_io")
        return False
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)
    return True


def full_disk(lab, files):
    if not can_mount("full_disk"):
        return
    disk = Disk(lab.base / "disk", "tmpfs")
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64m", "tmpfs", disk.path], check=True)
    try:
        lab.a.start(0), lab.b.start(1)
        lab.a.join(lab.a.new_server(f"-dir={disk.path}"))
        upload(files, 20)
        lab.follow()
        lab.synced(lab.b, files)
        subprocess.run(["cp", "--sparse=never", "/dev/zero", disk.path / "filler"], capture_output=True, check=False)
        check(shutil.disk_usage(disk.path).free == 0, "the disk is not full")
        lab.mirror("promote", lab.b, "-timeout=15s")
        files.cluster = lab.b
        upload(files, 5), files.read_all()
    finally:
        disk.unmount()


def dead_disk(lab, files):
    if not can_mount("dead_disk"):
        return
    with contextlib.ExitStack() as stack:
        disks = {site: Disk(site.base / "disk", "ext4") for site in (lab.a, lab.b)}
        for site, disk in disks.items():
            disk.mount_empty()
            stack.callback(disk.unmount)
            site.start(1, flags=["-defaultReplication=001"])
            site.join(site.new_server(f"-dir={disk.directory}", "-diskProbeSeconds=1"))
        upload(files, 200)
        lab.follow()
        for site, disk in disks.items():
            lab.synced(lab.b, files)
            check(any(disk.directory.glob("*.dat")), "the disk has no volume")
            site.add(1)
            with files.excusing("reads", "changes"), files.load():
                disk.shut_down()
                lab.wait("the failure", lambda site=site: site.run("status", code=1, says=FAILED))
                site.run("volume repair -all")
                lab.await_sync(lab.b)
            upload(files, 20)
        lab.synced(lab.b, files)
        lab.mirror("promote", lab.b, "-yes")


def filer(lab, files):
    peer = ROOT / ".build-go/venv/bin/weed"
    if not peer.exists():
        skip("mirror", "filer needs SeaweedFS (tools/dev/go-original)")
        return
    lab.a.start(1), lab.b.start(1)
    lab.follow()
    (store := lab.base / "filer").mkdir()
    port, contents = lab.free_port(), {}
    for site in lab.a, lab.b:
        words = [str(peer), "filer", site.master_flag, f"-ip={LOOPBACK}", f"-ip.bind={LOOPBACK}", f"-port={port}", f"-defaultStoreDir={store}"]
        lab.nodes.append(process := Node(words, store, port).start())
        lab.wait("the filer", lambda: lab.request(port, "/").status == 200)
        for size in 1000, 9 << 20:
            name, data = f"/{site.base.name}/{size}", files.random.randbytes(size)
            check(lab.request(port, name, "PUT", data).status == 201, f"{name} is not stored")
            contents[name] = digest(data)
        check(all(digest(lab.request(port, name).body) == content for name, content in contents.items()), "the filer reads other content")
        if site is lab.a:
            process.kill()
            lab.await_sync(lab.b)
            lab.b.run("mirror promote -force -yes")
    fid = lab.request(port, "/b/1000?metadata=true").json()["chunks"][0]["file_id"]
    check(len(fid) > 20 and lab.request(port, "/b/1000", "DELETE").status == 204, f"{fid} is short, or cannot be deleted")
    lab.wait("the chunk to go", lambda: lab.request(lab.b.servers[0].port, f"/{fid}").status == 404)


if __name__ == "__main__":
    run_scenarios("mirror", __doc__, [manual, behind, takeover, restored_standby, lost_disks,
                                    seeded, chunks, drawbacks, stored, elections, clocks, expiry, dead_disk, full_disk, filer], Sites,
                  lambda lab, generator: Files(lab.a, generator))
