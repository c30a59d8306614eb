#!/usr/bin/env python3
"""Runs the drills for buckets by the commands that status and the manual print, and then compares every object and the listing.

    dead_disk      a disk with a replica of the names dies under writes, and is replaced
    replaced_disk  status does not blame a replaced disk during a later outage
    lost_masters   the state of all masters is lost
    late_server    new masters deny no bucket, and create none unasked, while its server may still return
    full           a cluster without a free byte is emptied through S3, and takes puts again
    frozen         one of three servers freezes, and uploads go on with two of three copies
    one_closed     one of three servers is drained, and later full, and uploads go on with two of three copies
    all_replicas   -requireAllReplicas refuses those uploads
    readiness      /readyz passes without the masters, and fails beside a replica that nobody confirms
    first_puts     many new buckets get their first volumes at once
    undone         `aws s3 rm --recursive` is undone
    migrated       rclone moves a bucket from SeaweedFS and from MinIO

The binary is WEED_BINARY. The servers use free ports on loopback, and the disks are in a mount namespace of this script's own.
"""

import contextlib
import errno
import functools
import gzip
import os
import re
import shlex
import shutil
import subprocess
import sys
import textwrap
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from cells import check, run
from harness import LOOPBACK, say
from ledger import follow, printed_commands
from local_cluster import Node, run_scenarios
from loop_disk import Disk, enter_private_mounts
from recorded_section import replace_all
from s3_client import AWS_VARIABLES, S3, GatewayCluster
from skips import skip
from tmpfs import mount_tmpfs

MIB = 1 << 20
# A result that takes longer than this has waited for the gateway's retries, which last 20 s.
QUICK_SECONDS = 15
MOVE = "operations/minio.md", "Copy a bucket"
ENVIRONMENT = {name: value for name, value in os.environ.items() if not re.match(r"(?i)WEED_|AWS_|RCLONE_|MINIO_|.*_proxy$", name)} | AWS_VARIABLES


def section(page, heading):
    return re.search(rf"^#+ {re.escape(heading)}\n((?:(?!#).*\n)*)", (ROOT / "docs" / page).read_text(), re.MULTILINE)[1]


def manual(page, heading, program):
    """Returns the command lines of a section that begin with these words."""
    found = re.findall(rf"^(?: {{4,}}| *\$ )({program}.*)", section(page, heading), re.MULTILINE)
    check(found, f"{page} has no `{program}` under {heading}")
    return found


def needs(*programs, mounts=False):
    """Makes a scenario report a skip on a machine that lacks these programs, or the right to mount."""
    def decorate(scenario):
        @functools.wraps(scenario)
        def guarded(*arguments):
            missing = [name for name in programs if not shutil.which(name)] + ["the right to mount"] * (mounts and not CAN_MOUNT)
            return skip(f"s3-drills {scenario.__name__}", f"it needs {', '.join(missing)}") if missing else scenario(*arguments)
        return guarded
    return decorate


class Site(GatewayCluster):
    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.cleanups = contextlib.ExitStack()

    def close(self):
        super().close()
        self.cleanups.close()

    def paste(self, line, names=None, **options):
        """Runs a line of the manual, with this cluster's values in place of the examples."""
        words = shlex.split(replace_all(line, names) if names else line)
        return self.offline(*words[1:], *[self.master_flag] * (words[1] != "raft"), **options)

    def tool(self, *words, code=0, says=""):
        """Runs another program than weed, with the key `admin`."""
        return self.finish(subprocess.Popen(words, cwd=self.base, env=ENVIRONMENT, text=True, errors="replace", stdin=subprocess.DEVNULL,
                                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT), code, says)

    def aws(self, s3, command):
        self.tool("aws", f"--endpoint-url=http://{LOOPBACK}:{s3.port}", "s3", *command.split())

    def check_bucket(self):
        self.healthy()
        self.paste(manual("operations/buckets.md", "Check a bucket", "weed bucket check")[0])


class Objects:
    """The possible contents of each name in the bucket `photos`, where None stands for no object."""

    def __init__(self, lab, s3, random):
        self.lab, self.s3, self.random = lab, s3, random
        self.contents, self.acknowledged = {}, 0
        s3.put("photos")

    def change(self, name, data):
        """Puts an object, or deletes it if `data` is None. Only a status of 500 or 503 leaves the outcome open."""
        reply = self.s3.send("DELETE" if data is None else "PUT", f"photos/{name}", data or b"")
        before = self.contents.setdefault(name, {None})
        if reply.status < 300:
            self.contents[name] = {data}
            self.acknowledged += 1
        elif reply.status in (500, 503):
            before.add(data)
        return reply

    def fill(self, prefix, count):
        """Stores small objects, an empty one and one in parts."""
        for name, size in [(f"{prefix}empty", 0), *((f"{prefix}{number}", 3000) for number in range(count))]:
            check((reply := self.change(name, self.random.randbytes(size))).status == 200, f"the put of {name} gives {reply.body}")
        parts = self.random.randbytes(5 * MIB), b"end"
        query, document = self.s3.upload(f"photos/{prefix}large", *parts)
        self.s3.expect(200, "POST", f"photos/{prefix}large", document, query)
        self.contents[f"{prefix}large"] = {b"".join(parts)}

    @contextlib.contextmanager
    def traffic(self):
        """Runs a client that changes each object at most once after its put, so that later changes hide no loss."""
        done = threading.Event()

        def work():
            while not done.wait(0.05):
                name = f"traffic/{len(self.contents)}"
                self.change(name, self.random.randbytes(2000))
                if len(self.contents) % 2:
                    self.change(name, self.random.choice([None, self.random.randbytes(2000)]))
        with ThreadPoolExecutor(1) as pool:
            client = pool.submit(work)
            try:
                yield
            finally:
                done.set()
        client.result()

    def await_changes(self, count=10):
        goal = self.acknowledged + count
        self.lab.wait(f"{count} acknowledged changes", lambda: self.acknowledged >= goal)

    def verify(self):
        present = []
        for name, possible in self.contents.items():
            reply = self.s3.send("GET", f"photos/{name}")
            check(reply.result in (200, "NoSuchKey"), f"the get of {name} gives {reply.status} {reply.body[:400]}")
            check((reply.body if reply.status == 200 else None) in possible, f"{name} is not as it was acknowledged: status {reply.status}")
            present += [name] * (reply.status == 200)
        listed = self.s3.names("photos", max_keys=50)
        check(listed == sorted(present), f"the listing differs in {sorted(set(listed) ^ set(present))[:10]}")


@needs("mkfs.xfs", "xfs_io", mounts=True)
def dead_disk(lab, random):
    disk = Disk(lab.base / "disk", "xfs")
    lab.cleanups.callback(disk.unmount)
    disk.mount_empty()
    lab.start(2, flags=["-defaultReplication=001", "-repairAfterSeconds=900"])
    lab.join(victim := lab.new_server(f"-dir={disk.directory}"))
    objects = Objects(lab, S3(lab.gateway().port), random)
    objects.fill("a/", 30), objects.verify()
    (names,) = lab.volumes("s3names_")
    check(victim in (first := lab.members(names)), "the disk has no replica of the names")
    lab.add(1)
    with objects.traffic():
        objects.await_changes()
        disk.shut_down()
        status = lab.wait("the advice", lambda: "has failed" in (text := lab.run("status", code=1, says="weed volume repair")) and text)
        objects.await_changes()
        follow(lab, next(command for command in printed_commands(status) if "volume repair" in command))
        check(set(lab.members(names)) == set(lab.servers) - {victim}, "the names have not got a new replica")
        objects.await_changes()
    objects.verify()

    victim.terminate(), disk.unmount(), disk.mount_empty(), victim.start()
    lab.await_servers(), lab.check_bucket()
    lab.paste(manual("operations/recovery.md", "A disk has failed", "weed volume verify")[0], says="no damage found")
    # Changes go on without a second server only if the new replica of the names works.
    lab.stop(next(server for server in first if server is not victim))
    with objects.traffic():
        objects.await_changes()
    objects.verify()


def replaced_disk(lab, _):
    s3 = lab.begin(servers=3)
    replaced, other, _ = lab.servers

    def put():
        lab.wait("a put", lambda: s3.put("pics/a", b"a"))
    put(), lab.destroy(replaced), put()
    replaced.directory.mkdir(), lab.join(replaced), lab.healthy()
    lab.stop(other), put()
    status = lab.run("status", code=1, says=f"{other.address} is disconnected")
    check("without the disk" not in status, f"the new disk is blamed: {status}")


def lost_masters(lab, random):
    lab.start(3, 3, ["-defaultReplication=001"])
    objects = Objects(lab, s3 := S3(lab.gateway().port), random)
    objects.fill("a/", 30)
    s3.put("idle"), s3.put("gone"), s3.put("gone/a", b"a"), s3.expect(204, "DELETE", "gone/a"), s3.expect(204, "DELETE", "gone")
    cors = b"<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>"
    s3.put("photos", cors, query={"cors": ""})
    query, document = s3.upload("photos/open", b"begun before the loss")
    with objects.traffic():
        objects.await_changes()
        for master in lab.masters:
            master.kill(), shutil.rmtree(master.directory), master.directory.mkdir()
        lab.run("status", code=1, says="cannot reach any master")
        lab.paste(manual("operations/masters.md", "All masters are lost", "weed raft adopt")[0],
                  {"/var/lib/weed": str(lab.masters[0].directory), "/disk1/weed": str(lab.servers[0].directory), "10.0.0.1:9333": lab.masters[0].address})
        for master in lab.masters:
            master.start(), lab.leader()
        lab.await_servers()
        goal = objects.acknowledged + 10
        lab.wait("changes in a healthy cluster", lambda: objects.acknowledged >= goal and lab.run("status"))
    lab.check_bucket()
    s3.expect(200, "POST", "photos/open", document, query)
    objects.contents["open"] = {b"begun before the loss"}
    objects.fill("b/", 10)
    # One gateway has outlived the masters, and the other knows only the new ones.
    for client in s3, S3(lab.gateway().port):
        objects.s3 = client
        objects.verify()
        check((buckets := client.expect(200, "GET", "").all("Buckets", "Bucket", "Name")) == ["idle", "photos"], f"the buckets are {buckets}")
        check(client.expect(200, "GET", "photos", query={"cors": ""}).all("CORSRule", "AllowedOrigin") == ["*"], "the CORS rule is lost")


def late_server(lab, _):
    lab.start(1)
    s3 = S3((gateway := lab.gateway()).port)
    s3.put("photos"), s3.put("photos/a", b"a")
    (master,), (late,) = lab.masters, lab.servers
    lab.add(1)
    cluster_file = lab.servers[1].directory / "cluster.json"
    lab.wait("the cluster's id", cluster_file.exists)
    lab.grow("files", "-replication=001")
    master.words.append("-newCluster")
    for way in "newCluster", "adopt":
        gateway.kill(), lab.stop(late), master.kill(), shutil.rmtree(master.directory), master.directory.mkdir()
        if way == "adopt":
            lab.offline("raft", "adopt", f"-mdir={master.directory}", f"-from={cluster_file}", f"-address={master.address}")
        master.start(), lab.await_servers()
        s3 = S3((gateway := lab.gateway("-buckets=photos")).port)
        for _ in range(2):
            lab.wait("the end of the warm-up", lambda s3=s3: s3.expect(200, "GET", ""))
            s3.expect("ServiceUnavailable", "GET", "photos/a"), s3.expect("ServiceUnavailable", "PUT", "photos/b", b"b")
            master.kill(), master.start(), lab.await_servers()
        s3.put("asked"), s3.expect(204, "DELETE", "asked"), s3.expect("NoSuchBucket", "GET", "asked")
        check(not lab.volumes("s3names_photos"), "the bucket was created anew")
        lab.join(late)
        check(lab.wait("the object", lambda s3=s3: s3.get("photos/a")) == b"a", "the object has other bytes")
    lab.wait("the end of the wait", lambda: s3.expect("NoSuchBucket", "GET", "never"))


def take_all_space(directory):
    """Does what another program on the same disk can do."""
    with open(directory / "filler", "ab", buffering=0) as file:
        try:
            while True:
                file.write(bytes(4096))
        except OSError as error:
            check(error.errno == errno.ENOSPC, f"{directory}: {error}")


@needs("aws", mounts=True)
def full(lab, random):
    lab.start(0, flags=["-defaultReplication=001"])
    disks = [lab.base / "disk1", lab.base / "disk2"]
    for disk in disks:
        disk.mkdir()
        mount_tmpfs(disk, 64)
        lab.cleanups.callback(run, ["umount", "--lazy", str(disk)])
        # The harness lowers `-minFreeSpace`, but the manual's promise is for the default.
        server = lab.new_server(f"-dir={disk}/weed")
        server.words.remove("-minFreeSpace=1MiB")
        lab.join(server)
    objects = Objects(lab, s3 := S3(lab.gateway().port), random)
    s3.put("idle"), objects.fill("a/", 100)
    while (reply := objects.change(f"b/{len(objects.contents)}", random.randbytes(MIB // 2))).status == 200:
        check(len(objects.contents) < 500, "the disks take more than their size")
    check(reply.result == "InsufficientStorage", f"a put on full disks gives {reply.status} {reply.body}")
    for disk in disks:
        take_all_space(disk)
    lab.wait("the advice", lambda: lab.run("status", code=1, says="delete files and vacuum"))
    objects.verify()

    # These are the requests of `aws s3 mb` and `rb`. The start of that program would take most of the time on a busy machine.
    for method, bucket, results in ("PUT", "more", ["InsufficientStorage"]), ("DELETE", "photos", ["BucketNotEmpty"]), ("DELETE", "idle", [204, "InsufficientStorage"]):
        began, reply = time.monotonic(), s3.send(method, bucket)
        seconds = time.monotonic() - began
        check(reply.result in results and seconds < QUICK_SECONDS, f"{method} of the bucket {bucket} gives {reply.status} after {seconds:.0f} s: {reply.body}")
    lab.aws(s3, "rm --recursive --only-show-errors s3://photos")
    objects.contents = {name: {None} for name in objects.contents}
    objects.verify()

    lab.paste(manual("operations/space.md", "Reclaim space", "weed volume vacuum")[0])
    lab.check_bucket()
    objects.fill("c/", 10), objects.verify()
    lab.aws(s3, "mb s3://more")


def frozen(lab, random):
    lab.start(3, flags=["-defaultReplication=002"])
    objects = Objects(lab, s3 := S3(lab.gateway().port), random)
    objects.fill("a/", 10), lab.healthy()
    before = lab.volumes("s3_photos")
    # Gateways ask the servers in the order of their addresses, so every request meets this one first.
    victim = min(lab.servers, key=lambda server: server.address)
    victim.pause()
    lab.cleanups.callback(victim.resume)
    objects.verify(), objects.fill("b/", 10)
    s3.put("more"), s3.put("more/a", b"a")
    assigned = lab.ask("/dir/assign")
    check(assigned["url"] != victim.address, f"an assign names the frozen server: {assigned}")
    lab.run("status", code=1, says="files with only two copies")
    victim.resume(), lab.healthy(), objects.verify()
    for volume in (*lab.volumes("s3"), int(assigned["fid"].split(",")[0])):
        check(len(lab.members(volume)) == 3, f"volume {volume} has not got its third replica")
    check(lab.volumes("s3_photos") == before, "the outage has added a volume to the bucket")
    check(lab.ask("/cluster/report")["bucketsWithoutSpare"] == 0, "status says that writes can stop")


def one_closed(lab, random):
    lab.start(2, flags=["-defaultReplication=002"])
    disk = lab.base / "disk"
    disk.mkdir()
    mount_tmpfs(disk, 256)
    lab.cleanups.callback(run, ["umount", "--lazy", str(disk)])
    lab.join(third := lab.new_server(f"-dir={disk}/weed"))
    objects = Objects(lab, s3 := S3(lab.gateway().port), random)
    objects.fill("a/", 10), lab.healthy()

    lab.run("drain -patience=1", third.address, code=1)
    s3.put("drained"), s3.put("drained/a", b"a")
    lab.run("drain -stop", third.address), lab.healthy()

    take_all_space(disk)
    s3.put("drained/b", random.randbytes(MIB))
    objects.fill("b/", 10), s3.put("more"), s3.put("more/a", b"a")
    lab.wait("the warning", lambda: lab.run("status", code=1, says="files with only two copies"))
    run(["mount", "-o", "remount,size=1g", str(disk)])
    lab.healthy(), objects.verify()


def all_replicas(lab, _):
    lab.start(3, flags=["-defaultReplication=002", "-requireAllReplicas"])
    lab.ask("/dir/assign"), lab.stop(lab.servers[0])
    answer = lab.request(lab.leader().port, "/dir/assign")
    check(answer.status == 503, f"an assign without the third server gives {answer.status}")


def readiness(lab, _):
    lab.start(3, flags=["-defaultReplication=002"])
    s3 = S3(lab.gateway().port)
    probe = S3(s3.port, key=None)
    lab.wait("readiness without a bucket", lambda: probe.expect(200, "GET", "readyz"))
    s3.put("pics"), s3.put("pics/a", b"a")
    lab.masters[0].kill()
    lab.wait("readiness without a master", lambda: probe.expect(200, "GET", "readyz"))
    check(s3.get("pics/a") == b"a", "the object has changed")
    lab.servers, gone = lab.servers[:1], lab.servers[1:]
    for server in gone:
        server.kill()
    lab.wait("the end of the lease", lambda: probe.expect("ServiceUnavailable", "GET", "readyz"))
    probe.expect(200, "GET", "healthz")


def first_puts(lab, _):
    lab.start(0)
    server = lab.new_server()
    server.words = [word for word in server.words if not word.startswith("-max=")]
    lab.join(server)
    port = lab.gateway().port
    buckets = [f"tenant{number}" for number in range(40)]
    for bucket in buckets:
        S3(port).put(bucket)
    with ThreadPoolExecutor(len(buckets)) as pool:
        list(pool.map(lambda bucket: S3(port).put(f"{bucket}/a", b"a"), buckets))


@needs("aws")
def undone(lab, random):
    lab.start(2, flags=["-defaultReplication=001"])
    objects = Objects(lab, S3(lab.gateway().port), random)
    objects.fill("2025/", 3), objects.fill("2026/", 30), objects.change("2026/0", b"overwritten")
    lab.aws(objects.s3, "rm --recursive --only-show-errors s3://photos")
    check(not objects.s3.names("photos"), "the bucket is not empty")
    objects.change("2026/1", b"newer than the mistake")
    (line,) = manual("operations/rewind.md", "Undelete objects", "weed bucket undelete")
    lab.paste(line, says="31 restored")
    check(objects.s3.names("photos", delimiter="/") == ["2026/"], "objects outside the prefix are back")
    lab.paste(line, {"-prefix=2026/": ""}, says="5 restored")
    # The restored objects must not depend on the deleted files, which a vacuum drops.
    lab.stored_bytes(), lab.check_bucket(), objects.verify()


def start_peer(lab, name, port, words):
    (directory := lab.base / name).mkdir()
    lab.nodes.append(node := Node(words(directory), directory, port).start())
    lab.wait(name, lambda: S3(port).put("photos"))
    return node


def move_from(lab, peer, random):
    """Follows the manual's steps, with changes between the two copies."""
    old, new = S3(peer.port), S3(lab.gateway().port)
    described = {"content-type": "image/x-test", "cache-control": "max-age=60", "content-disposition": "inline", "x-amz-meta-camera": "Model 7"}
    parts = random.randbytes(5 * MIB), b"end"
    wanted = {name: (random.randbytes(size), described) for name, size in {"empty": 0, "a/b c+%20é": 10, "a/b c+%20e\u0301": 10, "changed": 10, "deleted": 10}.items()}
    wanted["packed"] = gzip.compress(b"text" * 99), {"content-type": "text/plain", "content-encoding": "gzip"}
    for name, (data, headers) in wanted.items():
        lab.wait("a put", lambda name=name, data=data, headers=headers: old.put(f"photos/{name}", data, headers=headers))
    query, document = old.upload("photos/large", *parts, headers=described)
    old.expect(200, "POST", "photos/large", document, query)
    wanted["large"] = b"".join(parts), described
    settings = textwrap.dedent(re.search(r"```ini\n(.*?) *```", section(*MOVE), re.DOTALL)[1])
    (lab.base / "move.conf").write_text(replace_all(settings, {":9000": f":{old.port}", ":8334": f":{new.port}"}))
    create, first, *rest = map(shlex.split, manual(*MOVE, "rclone"))
    # rclone compares sizes and whole seconds, so the overwrite must not share its second with the first put.
    time.sleep(1)
    lab.tool(*create), new.expect(200, "HEAD", "photos"), lab.tool(*first)

    for name in "changed", "added":
        wanted[name] = random.randbytes(10), {"content-type": "text/x-later"}
        old.put(f"photos/{name}", wanted[name][0], headers=wanted[name][1])
    old.expect(204, "DELETE", "photos/deleted"), wanted.pop("deleted")
    lab.tool(*rest[-1], code=1, says="differences found")
    output = [lab.tool(*words) for words in rest][-1]
    check(f"{len(wanted)} matching files" in output, f"rclone has not compared every object: {output}")
    peer.kill()
    check((listed := new.names("photos")) == sorted(wanted), f"the new bucket has {listed}")
    for name, (data, headers) in wanted.items():
        reply = new.expect(200, "GET", f"photos/{name}")
        check(reply.body == data and {key: reply.headers[key] for key in headers} == headers, f"{name} has changed:\n{reply.headers}")
        new.expect(204, "DELETE", f"photos/{name}")
    new.expect(204, "DELETE", "photos")
    say(f"moved {len(wanted)} objects from {peer.name}")


@needs("rclone")
def migrated(lab, random):
    lab.start(1), lab.keys()
    if seaweedfs := subprocess.run([ROOT / "tools/dev/go-original"], stdout=subprocess.PIPE, text=True, check=False).stdout.strip():
        ports = {role: lab.free_port() for role in ("master", "volume", "filer", "s3")}
        move_from(lab, start_peer(lab, "seaweedfs", ports["s3"], lambda directory: [
            seaweedfs, "server", f"-dir={directory}", f"-ip={LOOPBACK}", f"-ip.bind={LOOPBACK}", "-master.telemetry=false", "-master.peers=none",
            "-master.volumeSizeLimitMB=64", "-volume.max=30", "-s3", f"-s3.config={lab.base}/s3.json", "-s3.port.iceberg=0", "-s3.port.lance=0",
            *(f"-{role}.port={port}" for role, port in ports.items())]), random)
    else:
        skip("s3-drills migrated, from SeaweedFS", "SeaweedFS cannot be installed")
    if shutil.which("minio"):
        port = lab.free_port()
        move_from(lab, start_peer(lab, "minio", port, lambda directory: [
            "env", "MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_ROOT_USER=admin", "MINIO_ROOT_PASSWORD=admin-secret",
            "minio", "server", f"--address={LOOPBACK}:{port}", f"--certs-dir={lab.base}/minio-certs", str(directory)]), random)
    else:
        skip("s3-drills migrated, from MinIO", "it needs minio")


if __name__ == "__main__":
    CAN_MOUNT = enter_private_mounts()
    run_scenarios("s3-drills", __doc__, [dead_disk, replaced_disk, lost_masters, late_server, full, frozen, one_closed, all_replicas, readiness, first_puts, undone, migrated], Site)
