#!/usr/bin/env python3
"""Measures how long a gateway's requests wait for a hung disk, a broken link or a bucket that is away.

    hung_of_three  the disk under a `weed server -s3` hangs, and its own gateway goes on with two of three copies
    hung_of_two    the same with two copies, of which that disk has one
    hung_alone     the only disk hangs: a put is refused, and /readyz fails until the disk responds
    hung_reads     a disk answers no read, and gets through S3 and by file id go to the other copies
    slow_syncs     a disk whose syncs take 2 s stays in use
    cut_server     only the gateway's packets to one volume server are lost
    cut_leader     only the gateway's packets to the leader are lost
    away           one of two buckets is away, which neither delays the lists nor fails /readyz
    first_bucket   a cluster gets its first bucket while one of three masters is off

The binary is WEED_BINARY. The servers and disks are in network and mount namespaces of this script's own.
"""

import contextlib
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
import private_network
from cells import check, run
from disk_trouble import compiled
from harness import LOOPBACK, say
from local_cluster import Node, run_scenarios
from loop_disk import Disk, enter_private_mounts
from s3_client import S3
from s3_drills import MIB, Site
from skips import skip

# The limits have room for a busy machine, and lie below the timeouts that they rule out.
GET_SECONDS, PUT_SECONDS, STUCK_PUT_SECONDS = 8, 18, 40
GATEWAY_GROUP = 4711
FIRST_PORT = 1000


class Lab(Site):
    def machine(self, *flags, preload=None, **variables):
        """Starts a `weed server -s3` whose volume server comes first in the order of addresses, and returns its disk and its client."""
        self.keys()
        disk = Disk(self.base / "disk", "ext4")
        self.cleanups.callback(disk.unmount)
        disk.mount_empty()
        port, s3_port = self.free_port(), self.free_port()
        node = Node([self.weed, "server", f"-ip={LOOPBACK}", f"-dir={disk.directory}", f"-master.dir={self.base / 'state'}", f"-master.port={port}",
                     f"-volume.port={FIRST_PORT}", "-volume.max=20", "-volume.minFreeSpace=1MiB", "-master.volumeSizeLimitMB=16",
                     "-s3", f"-s3.port={s3_port}", f"-s3.config={self.base}/s3.json", *flags], self.base / "machine", port)
        if preload:
            library, problem = compiled(preload, str(self.base))
            check(library, f"cannot build {preload}: {problem}")
            node.words[:0] = ["env", f"LD_PRELOAD={library}", *(f"{name}={value}" for name, value in variables.items())]
        self.nodes.append(node.start()), self.masters.append(node)
        self.await_ready(s3 := S3(s3_port), 200)
        return disk, s3

    def add_machine(self, name):
        count = len(self.ask("/cluster/report")["servers"])
        self.new_server(f"-hostId={name}").start()
        self.wait("the server", lambda: len(self.ask("/cluster/report")["servers"]) > count)

    def await_ready(self, s3, result):
        self.wait(f"/readyz to give {result}", lambda: S3(s3.port, key=None).expect(result, "GET", "readyz"))

    def marked_gateway(self):
        """Starts a gateway whose packets `cut` can tell from those of the servers."""
        group = os.getegid()
        os.setegid(GATEWAY_GROUP)
        try:
            return S3(self.gateway().port)
        finally:
            os.setegid(group)

    def cut(self, port):
        self.cleanups.callback(run, ["nft", "flush", "ruleset"])
        run(["nft", "add table inet cut; add chain inet cut out { type filter hook output priority 0; }; "
                    f"add rule inet cut out meta skgid {GATEWAY_GROUP} tcp dport {port} drop"])


@contextlib.contextmanager
def hanging(disk):
    run(["fsfreeze", "--freeze", str(disk.path)])
    try:
        yield
    finally:
        run(["fsfreeze", "--unfreeze", str(disk.path)])


@contextlib.contextmanager
def within(seconds, what):
    began = time.monotonic()
    yield
    say(f"{what}: {(took := time.monotonic() - began):.1f} s")
    check(took < seconds, f"{what} took {took:.1f} s, and not under {seconds} s")


def hung(lab, random, replication):
    disk, s3 = lab.machine(f"-master.defaultReplication={replication}")
    copies = int(replication) + 1
    # The bucket's first volumes cannot avoid the disk, because no other server is there to take its place.
    for count, name in enumerate(("second", "third"), 2):
        lab.add_machine(name)
        if count == copies:
            s3.put("pics"), s3.put("pics/old", old := random.randbytes(MIB)), s3.put("pics/replaced", b"old")
    lab.wait("three copies of the names", lambda: len(lab.row(lab.volumes("s3names")[0])["replicas"]) == 3 and not lab.active_jobs())

    def first_put(name):
        with within(STUCK_PUT_SECONDS, f"the put of {name}, which meets the hang"):
            s3.put(f"pics/{name}", b"new")

    with ThreadPoolExecutor(16) as pool, hanging(disk):
        stuck = [pool.submit(first_put, name) for name in ("first", "replaced")]
        with within(PUT_SECONDS, "the first put that succeeds"):
            later = []
            while not any(put.done() and put.result().status == 200 for put in later):
                check(len(later) < STUCK_PUT_SECONDS, "no put succeeds")
                later.append(pool.submit(s3.send, "PUT", f"pics/later{len(later)}", b"later"))
                time.sleep(1)
        with within(GET_SECONDS, "a get"):
            check(s3.get("pics/old") == old, "the object has changed")
        for put in stuck:
            put.result(STUCK_PUT_SECONDS)
        statuses = [put.result(STUCK_PUT_SECONDS).status for put in later]
        say(f"later puts: {statuses}")
        S3(s3.port, key=None).expect(200, "GET", "readyz")
    lab.healthy()
    check([s3.get("pics/first"), s3.get("pics/replaced")] == [b"new"] * 2, "a put was undone when the disk came back")
    for number, status in enumerate(statuses):
        check(status == 503 or s3.get(f"pics/later{number}") == b"later", f"put {number} was undone")


def hung_of_three(lab, random):
    hung(lab, random, "002")


def hung_of_two(lab, random):
    hung(lab, random, "001")


def hung_alone(lab, _):
    disk, s3 = lab.machine()
    s3.put("pics"), s3.put("pics/a", b"a")
    with hanging(disk):
        with within(80, "the refusal of a put"):
            check((status := s3.send("PUT", "pics/b", b"b").status) == 503, f"the put gives {status}")
        S3(s3.port, key=None).expect("ServiceUnavailable", "GET", "readyz")
    lab.await_ready(s3, 200)
    lab.wait("a put", lambda: s3.put("pics/b", b"b"))


def hung_reads(lab, random):
    trigger = lab.base / "trigger"
    _, s3 = lab.machine("-master.defaultReplication=002", preload="disk_stall.c", WEED_STALL_TRIGGER=trigger, WEED_STALL_DIRECTORY=lab.base / "disk")
    lab.add_machine("second"), lab.add_machine("third")
    s3.put("pics"), s3.put("pics/a", data := random.randbytes(MIB))
    fid = lab.ask("/dir/assign")["fid"]
    check(lab.request(FIRST_PORT, f"/{fid}", "PUT", data).status == 201, "the upload by id fails")
    apart = S3(lab.gateway().port)

    def get(client):
        with within(GET_SECONDS, "a get that meets the hang"):
            check(client.get("pics/a") == data, "the object has changed")

    trigger.touch()
    try:
        with ThreadPoolExecutor() as pool:
            list(pool.map(get, [s3, apart]))
        time.sleep(1)
        # The stall, at which the disk's queue refuses reads, is still 5 s away.
        with within(3, "a get by id"):
            check(lab.request(FIRST_PORT, f"/{fid}").body == data, "the file has changed")
    finally:
        trigger.unlink()


def slow_syncs(lab, random):
    trigger = lab.base / "trigger"
    _, s3 = lab.machine("-master.defaultReplication=002", preload="disk_fault.c", WEED_FAULT_TRIGGER=trigger, WEED_FAULT_DELAY_MS=2000)
    lab.add_machine("second"), lab.add_machine("third")
    s3.put("pics"), s3.put("pics/a", data := random.randbytes(MIB)), lab.healthy()
    epochs = [lab.row(volume)["epoch"] for volume in lab.volumes("s3")]
    trigger.write_text("slow .dat")

    def use(number):
        time.sleep(number / 3)
        for _ in range(2):
            s3.put(f"pics/{number}", data)
            check(s3.get(f"pics/{number}") == data, "the object has changed")

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(use, range(4)))
    check(epochs == [lab.row(volume)["epoch"] for volume in lab.volumes("s3")], "the slow disk has interrupted a volume")


def cut_server(lab, random):
    lab.start(3, flags=["-defaultReplication=002"])
    s3 = lab.marked_gateway()
    s3.put("pics"), s3.put("pics/a", data := random.randbytes(MIB))
    # Gateways ask the servers in the order of their addresses, so every request meets this one first.
    lab.cut(min(lab.servers, key=lambda server: server.address).port)
    time.sleep(0.1)
    with within(GET_SECONDS, "a change that no read precedes"):
        s3.expect(200, "POST", "pics/parts", query={"uploads": ""})
    with within(GET_SECONDS, "a get, a put and a listing"):
        check(s3.get("pics/a") == data, "the object has changed")
        s3.put("pics/b", data)
        check(s3.names("pics") == ["a", "b"], "the listing is wrong")
    S3(s3.port, key=None).expect(200, "GET", "readyz")


def cut_leader(lab, random):
    lab.start(1, masters=3)
    s3 = lab.marked_gateway()
    s3.put("pics"), s3.put("pics/a", data := random.randbytes(MIB))
    lab.cut(lab.leader().port)
    with within(PUT_SECONDS, "a put that needs an assign"):
        s3.put("pics/b", data)
    with within(GET_SECONDS, "a new bucket"):
        s3.put("more")


def away(lab, _):
    lab.start(1)
    s3, first = S3(lab.gateway().port), lab.servers[0]
    probe = S3(s3.port, key=None)
    s3.put("gone"), s3.put("gone/a", b"a")
    lab.add(1), lab.stop(first)
    s3.put("here"), s3.put("here/a", b"a")
    with within(GET_SECONDS, "ListBuckets"):
        listing = s3.expect(200, "GET", "")
    check(listing.all("Buckets", "Bucket", "Name") == ["gone", "here"], f"a bucket is not listed: {listing.body}")
    check(not listing.all("Buckets", "Bucket", "CreationDate")[1].startswith("1970"), f"a date is wrong: {listing.body}")
    with within(GET_SECONDS, "bucket info"):
        lab.run("bucket info", "gone", code=1, says="a part is unavailable")
    with within(PUT_SECONDS, "bucket list"):
        lab.run("bucket list -o=json", code=1, says='{"bucket":"here","objects":1,"bytes":1}')
    for _ in range(5):
        probe.expect(200, "GET", "readyz"), time.sleep(0.3)
    second = lab.servers[0]
    lab.add(1), lab.stop(second)
    # The leader and a volume server are up, but no object can be read or written.
    lab.await_ready(s3, "ServiceUnavailable")
    lab.join(first)
    lab.await_ready(s3, 200)


def first_bucket(lab, _):
    lab.start(0, masters=3, flags=["-holdUpgrade"])
    next(master for master in lab.masters if master is not lab.leader()).kill()
    lab.add(1)
    s3 = S3(lab.gateway().port)
    s3.put("pics"), s3.put("pics/a", b"a")
    check(s3.get("pics/a") == b"a", "the object has changed")


if __name__ == "__main__":
    if enter_private_mounts() and private_network.enter():
        run_scenarios("s3-waits", __doc__, [hung_of_three, hung_of_two, hung_alone, hung_reads, slow_syncs, cut_server, cut_leader, away, first_bucket], Lab)
    else:
        skip("s3-waits", "it needs the right to mount, and a network namespace")
