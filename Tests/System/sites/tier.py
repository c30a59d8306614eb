#!/usr/bin/env python3
"""Checks the tier with real processes, and with SeaweedFS's S3 gateway as the store.

    manual     the commands of docs/operations/tier.md under load, with tokens and TLS; a wrong key; no key is shown
    stored     the cluster in Tests/Fixtures/tier opens whole
    noted      a stored index still reports its changed object
    changed    the store changes a byte of a small and of a large file
    chunked    verify checks chunks without downloading them, and a second upload passes a store that refuses reads
    rescue     all replicas are lost
    dead_disk  a member's disk dies; needs root
    full       a rule frees disks that take no more uploads; needs root
    mirror     both sites tier into one bucket, and switch over
    tools      SeaweedFS's filer and shell
    garage     a round trip with Garage; needs `garage` on the PATH

The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import contextlib
import hashlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from cells import check
from checked_files import Files
from failed_disks import FAILED, Disk
from harness import LOOPBACK
from local_cluster import Node, run_scenarios
from mirror import Sites, can_mount, upload
from shell import Tools
from recorded_section import RecordedSection
from skips import skip

PEER = ROOT / ".build-go/venv/bin/weed"
KEY, SECRET = "GK" + os.urandom(12).hex(), os.urandom(32).hex()


class Lab(Sites):
    """A store, whose settings every later process inherits, and up to two clusters."""

    def use_store(self, words, port):
        self.nodes.append(Node(list(map(str, words)), self.base / "store", port).start())
        self.url = f"http://{LOOPBACK}:{port}/cold"
        os.environ.update(WEED_TIER_URL=self.url, WEED_TIER_ACCESS_KEY=KEY, WEED_TIER_SECRET_KEY=SECRET)

    def start_gateway(self):
        (store := self.base / "store").mkdir()
        identity = {"name": "weed", "credentials": [{"accessKey": KEY, "secretKey": SECRET}], "actions": ["Admin"]}
        (store / "s3.json").write_text(json.dumps({"identities": [identity]}))
        ports = {role: self.free_port() for role in ("master", "volume", "filer", "s3")}
        self.use_store([PEER, "server", "-s3", f"-dir={store}", f"-ip={LOOPBACK}", f"-ip.bind={LOOPBACK}", "-master.telemetry=false",
                        "-master.peers=none", "-volume.max=30", "-s3.port.iceberg=0", "-s3.port.lance=0", f"-s3.config={store}/s3.json",
                        *(f"-{role}.port={port}" for role, port in ports.items())], ports["s3"])
        self.wait("the bucket", lambda: self.s3("", b"") is not None)

    def s3(self, key, body=None):
        """Gets or puts an object with curl's signer."""
        sending = [] if body is None else ["-X", "PUT", "--data-binary", "@-", "-H", "Content-Type: application/octet-stream"]
        done = subprocess.run(["curl", "-fsS", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3", "-u", f"{KEY}:{SECRET}", *sending, "-H",
                               f"x-amz-content-sha256: {hashlib.sha256(body or b'').hexdigest()}", f"{self.url}/{key}"],
                              input=body, capture_output=True, check=False)
        check(done.returncode == 0, f"{key}: {done.stderr}")
        return done.stdout

    def objects(self):
        return {(key := f"{folder['key']}{part:06}"): self.s3(key) for folder in folders(self.a) for part in range(folder["objects"])}


def folders(site):
    return json.loads(site.run("tier list -o=json"))


def filled(files, replication="000", large=0):
    """Returns a new volume with small files, and perhaps a large one."""
    (volume,) = files.cluster.grow("pics", "-count=1", f"-replication={replication}")
    # The load replaces every tenth file, and the large one must not be among them.
    files.fill(volume, 31)
    # An earlier volume must keep its large file.
    files.delete_some(0.1, volume)
    files.fill(volume, min(large, 1), large)
    return volume


def recorded(site, heading, page="tier.md"):
    return RecordedSection(site, page, heading, {"10.0.0.1:9333": site.addresses, "10.0.0.1:8080": site.servers[0].address})


def manual(lab, files):
    a, metrics = lab.a, lab.free_port()
    lab.start_gateway(), a.secure(), a.start(1)
    a.join(a.new_server(f"-metricsPort={metrics}"))
    volume = filled(files, "001", 17 << 20)
    page = (ROOT / "docs/operations/tier.md").read_text().replace(" 7\n", f" {volume}\n")
    tier, rule, tiered, decode, listing, ask, prune = re.findall(r"^ {4}weed (.*)", page, re.MULTILINE)
    a.run(tier, "-dryRun", says="would")
    check(folders(a) == [], "a dry run has uploaded")
    with files.load():
        a.run(tier)
    a.run(rule), a.run(tiered, says="pics"), a.run(prune, says="deleted 0"), a.settle(0)
    files.read_all()

    os.environ["WEED_TIER_SECRET_KEY"] = SECRET + "0"
    a.stop(server := a.servers[1]), a.join(server)
    a.run(listing, code=1, says="403")
    a.wait("the report", lambda: a.run("status", code=1, says="403"))
    a.offline("config", "volume", f"-config_dir=certs/hosts/{LOOPBACK}", says="tier")
    check("403" in server.log(), "the server does not log its fault")
    shown = [a.request(node.port, path).body for node in (server, a.leader()) for path in ("/", "/ui/index.html", "/status")]
    shown += [lab.request(metrics, "/metrics").body, *(path.read_bytes() for path in a.base.glob("*.log"))]
    check(re.search(rb"\nweed_tier_failures_total [1-9]", b"".join(shown)), "no failure is counted")
    check(not re.search(f"{KEY}|{SECRET}".encode(), b"".join(shown)), "a key is shown")
    os.environ["WEED_TIER_SECRET_KEY"] = SECRET
    a.stop(server), a.join(server), a.settle(0)

    with files.load():
        a.run(decode)
    a.run(ask, says="would be deleted"), a.run(listing, says="retired"), a.run(prune, says="deleted 2 objects")
    check(folders(a) == [], "objects are left")
    files.read_all()


def start_fixture(lab, files, name):
    a = lab.a
    subprocess.run(["tar", "-xzf", ROOT / f"Tests/Fixtures/tier/{name}.tar.gz", "-C", a.base], check=True)
    expected = json.loads((a.base / "expected.json").read_text())
    lab.start_gateway()
    for key, content in expected["objects"].items():
        lab.s3(key, bytes.fromhex(content))
    for fid, content in expected["files"].items():
        files.expect(fid, {content})
    a.start(0, flags=[f"-mdir={a.base}/master"])
    a.join(a.new_server(f"-dir={a.base}/volume"))
    return expected


def noted(lab, files):
    expected = start_fixture(lab, files, "changed")
    lab.a.wait("the stored report of a change", lambda: "changed" in json.dumps(lab.a.ask("/cluster/report")["troubles"]))
    for key, content in expected["intact"].items():
        lab.s3(key, bytes.fromhex(content))
    files.read_all(), lab.a.settle(0)


def stored(lab, files):
    start_fixture(lab, files, "cluster")
    (a := lab.a).settle(0)
    a.wait("a retired folder", lambda: sorted(folder["state"] for folder in folders(a)) == ["retired", "used"])
    check([rule["tierAfterSeconds"] for rule in a.ask("/col/rules")["rules"]] == [180 * 86400] * 2, "the rules have changed")
    files.read_all()


def changed(lab, files):
    a = lab.a
    lab.start_gateway(), a.start(1)
    a.run("volume tier", volume := filled(files, large=10 << 20))
    ((key, intact),) = lab.objects().items()
    damaged = bytearray(intact)
    for fid in (victims := [files.live()[0], files.live()[-1]]):
        damaged[intact.index(files.request("GET", fid).body[-100:])] ^= 1
    lab.s3(key, bytes(damaged))
    a.stop(server := a.servers[0]), a.join(server)
    for fid in victims:
        check((status := files.request("GET", fid).status) == 503, f"{fid}: {status}")
    server.terminate(), a.stop(server), a.join(server)
    with recorded(a, "Objects are missing or changed", "rare-problems.md") as section:
        section.wait(1, "changed")
        a.run("volume decode", volume, code=1), a.run("backup -dir=backup", code=1)
        a.run("backup forget -dir=backup")
        lab.s3(key, intact)
        section.run(), section.wait(says="is healthy")
    files.read_all()


def chunked(lab, files):
    a, metrics = lab.a, lab.free_port()
    lab.start_gateway(), a.start(0)
    a.join(server := a.new_server(f"-metricsPort={metrics}"))
    (volume,) = a.grow("pics", "-count=1")
    (a.base / "tree").mkdir()
    (a.base / "tree/old.mp4").write_bytes(files.random.randbytes(20 << 20))
    again = "upload -collection=pics -dir=tree -list=list.tsv -patience=1"
    a.run(again)
    chunk = next(row["fid"] for row in json.loads(a.run("volume files -o=json", volume)) if row["isChunk"])
    a.run("volume tier", volume)

    os.environ["WEED_TIER_SECRET_KEY"] = SECRET + "0"
    a.stop(server), a.join(server)
    (a.base / "tree/young").write_text("young")
    check("uploaded 1 file " in a.run(again, code=1, says="could not be checked"), "not just the new file was stored")
    os.environ["WEED_TIER_SECRET_KEY"] = SECRET
    a.stop(server), a.join(server), a.settle(0)

    a.run("volume verify -all", says="no damage found")
    downloaded = re.search(rb"\nweed_tier_downloaded_bytes_total (.*)", lab.request(metrics, "/metrics").body)[1]
    check(float(downloaded) < 4 << 20, f"verify has downloaded {downloaded} bytes")
    a.run("delete", chunk)
    a.run("volume verify -all", code=1, says=f"its chunk {chunk} is missing")
    a.run(again, says="old.mp4 was stored again")


def outage(lab, files):
    lab.start_gateway(), lab.a.start(1)
    lab.a.run("volume tier", filled(files))
    with recorded(lab.a, "The store fails") as section:
        (store := lab.nodes[0]).pause()
        check(files.request("GET", files.live()[0]).status == 503, "a read did not get 503")
        section.wait(1, "cannot reach")
        store.resume()
        section.wait(says="is healthy")
    files.read_all()


def other_bucket(lab, files):
    """Without any read, status reports that a new bucket lacks the objects."""
    lab.start_gateway()
    settings = lab.base / "security.toml"
    settings.write_text(first := f"[tier]\nurl = '{os.environ.pop('WEED_TIER_URL')}'\n")
    lab.a.start(0), lab.a.join(lab.a.new_server(f"-config_dir={lab.base}"))
    lab.a.run("volume tier", filled(files)), lab.a.settle(0)
    time.sleep(3)
    lab.url += "er"
    lab.s3("", b"")
    settings.write_text(first.replace("/cold", "/colder"))
    lab.a.wait("the report", lambda: lab.a.run("status", code=1, says="missing"))
    settings.write_text(first), lab.a.settle(0)


def rescue(lab, files):
    a = lab.a
    lab.start_gateway(), a.start(1)
    a.run("volume tier", volume := filled(files, large=17 << 20))
    a.destroy(a.servers[0]), a.add(1)
    a.run("tier prune -yes", says="deleted 0"), a.run("tier list", says="used")
    (a.servers[0].directory / f"pics_{volume}.dat").write_bytes(b"".join(lab.objects().values()))
    os.kill(a.servers[0].pid, signal.SIGHUP)
    a.wait("the replica", lambda: a.run("volume accept", f"-node={a.servers[0].address}", volume))
    a.wait("its activation", lambda: [replica["state"] for replica in a.row(volume)["replicas"] if replica["role"] == "member"] == ["single"])
    files.change(files.live()[0], b"writable again")
    files.read_all()


@contextlib.contextmanager
def disks(site, count):
    """Yields small file systems in a mount namespace of this process, or none without root."""
    if not can_mount("a real disk", "tier"):
        yield []
        return
    with contextlib.ExitStack() as stack:
        for disk in (made := [Disk(site.base / f"disk{number}", "ext4") for number in range(count)]):
            disk.mount_empty()
            stack.callback(disk.unmount)
        yield made


def dead_disk(lab, files):
    a = lab.a
    with disks(a, 1) as made:
        for disk in made:
            lab.start_gateway(), a.start(1)
            a.join(a.new_server(f"-dir={disk.directory}", "-diskProbeSeconds=1"))
            before, during = filled(files, "001"), filled(files, "001", 17 << 20)
            a.run("volume tier", before), a.add(1)
            with files.excusing("reads", "changes"), files.load():
                command = a.spawn("volume", "tier", a.master_flag, during)
                a.wait("the job", a.active_jobs)
                disk.shut_down()
                a.finish(command, code=None)
                a.wait("the failure", lambda: a.run("status", code=1, says=FAILED))
                a.wait("the repair", lambda: a.run("volume repair -all"))
                a.run("volume tier", during)
            check(all(a.row(volume)["isTiered"] and a.row(volume)["healthy"] for volume in (before, during)), "not tiered and repaired")
            a.run("tier prune -yes"), a.stop(a.servers[0])
            files.read_all()


def full(lab, files):
    a = lab.a
    with disks(a, 2) as made:
        if not made:
            return
        lab.start_gateway(), a.start(0, flags=["-defaultReplication=001"])
        a.join(*(a.new_server(f"-dir={disk.directory}", "-minFreeSpace=20MiB") for disk in made))
        files.fill(volume := filled(files, "001"), 15, 4 << 20)
        files.delete_some(0.2)
        for disk in made:
            subprocess.run(["fallocate", "-l", str(shutil.disk_usage(disk.path).free - (8 << 20)), disk.path / "other"], check=True)
        a.wait("a full cluster", lambda: a.request(a.leader().port, "/dir/assign?collection=pics").status != 200)
        a.run("collection set pics -tierAfter=1s")
        a.wait("the rule", lambda: a.row(volume).get("isTiered"))
        upload(files, 3, "collection=new")
        files.read_all()


def mirror(lab, files):
    a, b = lab.a, lab.b
    lab.start_gateway(), a.start(1), b.start(1)
    early, late = filled(files, large=5 << 20), filled(files)
    a.run("volume tier", early)
    lab.follow(), lab.synced(b, files)
    with files.load():
        b.run("volume tier", early, late), a.run("volume tier", late)
    files.delete_some(0.2), lab.synced(b, files)
    lab.mirror("promote", b)
    files.cluster = b
    with files.load():
        a.run("volume decode", early), a.run("tier prune -yes", says="deleted 1")
    files.delete_some(0.2), lab.synced(a, files)
    files.read_all()
    b.destroy(b.servers[0]), b.add(1)
    b.run("status", code=1, says=f"mirror refill {b.master_flag} {early} {late}")
    b.run("mirror refill", early, late)
    files.read_all()


def small_standby(lab, files):
    """The copies count as new, so only the filling disk makes the standby tier them."""
    a, b = lab.a, lab.b
    with disks(b, 1) as made:
        if not made:
            return
        subprocess.run(["fallocate", "-l", str(shutil.disk_usage(made[0].path).free - (70 << 20)), made[0].path / "other"], check=True)
        lab.start_gateway(), a.start(1), b.start(0, flags=["-volumeSizeLimitMB=8"])
        b.join(b.new_server(f"-dir={made[0].directory}", "-minFreeSpace=10MiB"))
        b.run("collection set pics -tierAfter=180d")
        for volume in a.grow("pics", "-count=20"):
            files.fill(volume, 5, 1 << 20)
        lab.follow(), lab.synced(b, files)
        b.wait("the note", lambda: b.run("status", code=None, says="-tierAfter"))


def tools(lab, files):
    a, seaweedfs = lab.a, Tools(lab.a, str(PEER), files.random)
    lab.start_gateway(), a.start(3, flags=["-defaultReplication=001"]), seaweedfs.start_filer()
    a.grow("pics", "-count=1")
    a.run("volume tier", *(volumes := seaweedfs.store(10, "collection=pics")))
    before, volume = folders(a), volumes[0]
    check(a.request(seaweedfs.filer.port, seaweedfs.paths.popitem()[0], "DELETE").status == 204, "the filer cannot delete")
    (target,) = set(a.servers) - set(members := a.members(volume))
    seaweedfs.shell(f"volume.move -volumeId={volume} -source={members[0].address} -target={target.address}")
    a.settle(0)
    seaweedfs.shell("volume.vacuum -garbageThreshold=0.001", "volume.fix.replication -apply", "volume.check.disk -apply", "volume.fsck",
                    "volume.balance -apply", "volume.deleteEmpty -quietFor=1s -apply")
    a.settle(0)
    check([bool(replica.get("base")) for replica in a.row(volume)["replicas"]] == [True] * 2, f"not two thin replicas: {a.row(volume)}")
    check(folders(a) == before, "the shell has changed the bucket")
    seaweedfs.read_all()


def garage(lab, files):
    if not shutil.which("garage"):
        skip("tier", "garage needs Garage")
        return
    port, settings = lab.free_port(), lab.base / "garage.toml"
    settings.write_text(f'metadata_dir = "{lab.base}/meta"\ndata_dir = "{lab.base}/data"\nreplication_factor = 1\n'
                        f'rpc_bind_addr = "{LOOPBACK}:{(rpc := lab.free_port())}"\nrpc_public_addr = "{LOOPBACK}:{rpc}"\n'
                        f'rpc_secret = "{os.urandom(32).hex()}"\n[s3_api]\ns3_region = "us-east-1"\napi_bind_addr = "{LOOPBACK}:{port}"\n')
    lab.use_store(["garage", "-c", settings, "server"], port)

    def administer(command):
        return subprocess.run(["garage", "-c", settings, *command.split()], capture_output=True, text=True, check=True).stdout
    lab.wait("Garage", lambda: lab.request(port, "/"))
    for command in (f"layout assign -z one -c 1G {administer('node id -q')[:16]}", "layout apply --version 1", "bucket create cold",
                    f"key import --yes {KEY} {SECRET}", f"bucket allow --read --write cold --key {KEY}"):
        administer(command)
    lab.a.start(1)
    volume = filled(files, large=17 << 20)
    for verb in "tier", "verify", "decode":
        lab.a.run(f"volume {verb}", volume)
        files.read_all()
    lab.a.run("tier prune -yes", says="deleted 2 objects")
    check(folders(lab.a) == [], "objects are left")


if __name__ == "__main__":
    if PEER.exists():
        run_scenarios("tier", __doc__, [manual, stored, noted, changed, chunked, outage, other_bucket, rescue, dead_disk, full, mirror, small_standby, tools, garage], Lab,
                      lambda lab, generator: Files(lab.a, generator))
    else:
        skip("tier", "the store is SeaweedFS (tools/dev/go-original)")
