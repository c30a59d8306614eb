#!/usr/bin/env python3
"""Checks on real processes that rules apply to buckets, and that the names follow their data's protection.

    replication  the names follow a rule, a third server and a command, survive an outage, and let a drain finish
    disks        a rule moves the data and gives it no TTL; names leave the only SSD when they need more servers
    quota        a full quota refuses puts with a 403, while reads and deletes go on
    steps        objects can be read, replaced, deleted, swept and checked after a rule has encoded and tiered them
    clients      restic and rclone, through two gateways, verify their data after encoding and after tiering

The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import os
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import check
from local_cluster import run_scenarios
from mock_store import Store
from s3_client import AWS_VARIABLES, S3, GatewayCluster
from skips import skip

MIB = 1 << 20


class Lab(GatewayCluster):
    """A cluster whose servers have an object store."""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        for name in [name for name in os.environ if name.startswith("WEED_TIER_") or name.upper().endswith("_PROXY")]:
            del os.environ[name]
        self.store = Store()
        os.environ.update(WEED_TIER_URL=self.store.url, WEED_TIER_ACCESS_KEY="key", WEED_TIER_SECRET_KEY="secret")

    def close(self):
        super().close()
        self.store.close()

    def names(self, bucket="pics"):
        return self.volumes(f"s3names_{bucket}_")[0]

    def await_names(self, replication, bucket="pics"):
        names = self.names(bucket)
        self.wait(f"names with {replication}", lambda: self.row(names)["replication"] == replication and len(self.members(names)) == 1 + sum(map(int, replication)))
        self.healthy()

    def take_step(self, rule, *fields):
        """Gives a rule a step, waits until all data has taken it, and removes it so that later uploads stay as they are."""
        self.run("collection set", rule, *fields)
        self.wait("the step", lambda: all(self.has_taken(fields[0], self.row(volume)) for volume in self.volumes("s3_")))
        self.run("collection set", rule, fields[0].split("=")[0] + "=none")
        self.healthy()
        check(not any(self.has_taken(step, self.row(volume)) for volume in self.volumes("s3names_") for step in ("-encode", "-tier")), "names have taken a step")

    @staticmethod
    def has_taken(step, row):
        return bool(row.get("isTiered") if step.startswith("-tier") else row.get("ratio"))


def fill(s3, random, count=12):
    objects = {f"dir{number % 2}/{number}": random.randbytes(random.randrange(1, 60_000)) for number in range(count)}
    for name, data in objects.items():
        s3.put(f"pics/{name}", data)
    return objects


def read_all(s3, objects):
    check(s3.names("pics", max_keys=5) == sorted(objects), "the listing is wrong")
    for name, data in objects.items():
        check(s3.get(f"pics/{name}") == data, f"{name} has changed")
        first, last = len(data) // 3, len(data) * 2 // 3
        check(s3.expect(206, "GET", f"pics/{name}", headers={"range": f"bytes={first}-{last}"}).body == data[first:last + 1], f"a range of {name} is wrong")


def replication(lab, random):
    s3 = lab.begin()
    objects, names = fill(s3, random), lab.names()
    lab.add(1)
    advice = lab.run("collection set s3_pics -replication=001", says="weed volume replication 001 -collection=s3_pics")
    lab.await_names("001")
    lab.run(advice.partition("to change them: weed ")[2].splitlines()[0])
    check(all(len(lab.members(volume)) == 2 for volume in lab.volumes("s3")), "a volume has one replica")
    lab.add(1)
    lab.await_names("002")
    lab.run("volume replication 001 -all", says="the names of its bucket need that")
    check(names in [volume["volume"] for volume in lab.listed("-collection=s3_pics")], "the list lacks the names")
    lab.run("volume verify -collection=s3_pics", says=f"in {3 + 2 * len(lab.volumes('s3_'))} replicas")
    s3.put("pics/replaced", b"old"), s3.expect(204, "DELETE", "pics/replaced")
    lab.run("volume vacuum -garbage=0 -collection=s3_pics", says=f"volume {names}")

    lab.stop(server := lab.servers[0])
    objects["new"] = b"new"
    lab.wait("a put", lambda: s3.put("pics/new", b"new"))
    read_all(s3, objects)
    check(lab.row(names)["replication"] == "002", "an outage has changed the setting")
    lab.join(server), lab.await_names("002")

    # The third server replaces the first, so the names give up the replica that they have gained.
    lab.run("drain", server.address)
    lab.stop(server), lab.await_names("001")
    lab.run("collection set s3_pics -replication=000"), lab.run("volume replication 000 -collection=s3_pics")
    lab.await_names("000")
    read_all(s3, objects)


def disks(lab, random):
    lab.start(2)
    lab.join(fast := lab.new_server("-disk=ssd"))
    s3 = S3(lab.gateway().port)
    s3.put("pics")
    lab.run("collection set s3_pics -yes -disk=ssd -ttl=1m", says="the TTL does not apply")
    lab.run("collection set -dryRun -quota=1MB", lab.row(lab.names())["collection"], says="no rule applies")
    objects = fill(s3, random)
    check(all(lab.members(volume) == [fast] and not lab.row(volume).get("ttl") for volume in lab.volumes("s3")), "a volume has a TTL, or is on no SSD")
    lab.run("collection set s3_pics -disk=hdd -moveAfter=1s -moveTo=hdd")
    lab.wait("the move", lambda: not list(fast.directory.glob("s3_*.dat")))
    lab.healthy()
    check(lab.members(lab.names()) == [fast], "the rule has moved the names")
    read_all(s3, objects)
    lab.run("volume replication 001", *lab.volumes("s3_"))
    lab.await_names("001")
    lab.stop(fast)
    read_all(s3, objects)


def quota(lab, random):
    s3 = lab.begin()
    objects, data = fill(s3, random), random.randbytes(MIB)
    s3.put("pics/large", data)
    query, document = s3.upload("pics/parts", b"part")
    lab.run("collection set s3* -quota=1MB")
    lab.wait("the refusal", lambda: s3.expect("QuotaExceeded", "PUT", "pics/large", data))
    # The quota is soft, so small uploads can pass for some seconds after a large one was refused.
    lab.wait("the refusal of a small part", lambda: s3.expect("QuotaExceeded", "PUT", "pics/parts", b"more", query | {"partNumber": 2}))
    for options in {"body": data}, {"headers": {"x-amz-copy-source": "pics/large"}}, {"body": b"more", "query": query | {"partNumber": 2}}:
        check(s3.expect("QuotaExceeded", "PUT", "pics/parts", **options).status == 403, "clients would repeat the request")
    s3.expect(200, "POST", "pics/parts", document, query)
    read_all(s3, objects | {"large": data, "parts": b"part"})
    s3.put("other"), s3.put("other/a", b"a pattern's quota is for each bucket")
    s3.expect(204, "DELETE", "pics/large")
    lab.wait("the delete to free the quota", lambda: s3.put("pics/large", b"small"))


def steps(lab, random):
    lab.start(3)
    s3 = S3(lab.gateway().port)
    s3.put("pics")
    objects = fill(s3, random, 20)
    parts = random.randbytes(5 * MIB), b"last"
    query, document = s3.upload("pics/large", *parts)
    s3.expect(200, "POST", "pics/large", document, query)
    objects["large"] = b"".join(parts)
    kept = sorted(objects)
    for fields in ["-encodeAfter=1s", "-shards=4+2"], ["-tierAfter=1s"]:
        lab.take_step("s3*", *fields)
        lab.await_names("002")
        # An upload after the encode begins a volume with one replica, and tiering adds none, so that server has to stay.
        needed = [member for volume in lab.volumes("s3_") if lab.row(volume)["replication"] == "000" for member in lab.members(volume)]
        lab.stop(server := next(server for server in lab.servers if server not in needed))
        read_all(s3, objects)
        lab.join(server), lab.healthy()
        replaced, deleted, orphaned = kept.pop(0), kept.pop(0), kept.pop(0)
        objects[replaced] = b"replaced"
        s3.put(f"pics/{replaced}", objects[replaced]), s3.expect(204, "DELETE", f"pics/{deleted}")
        del objects[deleted], objects[orphaned]
        s3.expect("NoSuchKey", "GET", f"pics/{deleted}")
        # The mark fails the delete of the chunk, which is left to the sweep.
        lab.run("volume mark -readonly -collection=s3_pics")
        s3.expect(204, "DELETE", f"pics/{orphaned}")
        lab.nodes[-1].kill(), lab.nodes[-1].start()
        lab.run("volume mark -writable -collection=s3_pics"), lab.healthy()
        lab.run("bucket sweep -wait=1s pics", says="deleted 1 ")
        lab.run("bucket check pics")
        lab.run("volume vacuum -garbage=0 -collection=s3_pics"), lab.healthy()
        read_all(s3, objects)
    check(lab.store.size() > 5 * MIB and not lab.shards(), "the data is not in the object store alone")


def clients(lab, random):
    if missing := [name for name in ("restic", "rclone") if not shutil.which(name)]:
        return skip("restic and rclone on encoded and tiered buckets", f"{' and '.join(missing)} is not on the PATH")
    # The clients can delete enough of a volume to delay its next step for a day.
    lab.start(3, flags=["-defaultReplication=001", "-vacuumDelaySeconds=0"])
    gateways = [lab.gateway(), lab.gateway()]
    for bucket in "pics", "backups":
        S3(gateways[0].port).put(bucket)
    (tree := lab.base / "tree").mkdir()
    variables = os.environ | AWS_VARIABLES | {"RESTIC_PASSWORD": "password", "RCLONE_CONFIG": str(lab.base / "rclone.conf")}
    variables.pop("AWS_CA_BUNDLE", None)

    def run(*words):
        done = subprocess.run(words, cwd=lab.base, env=variables, capture_output=True, text=True, timeout=lab.timeout, check=False)
        check(done.returncode == 0, f"{words}: {done.stdout[-1000:]}{done.stderr[-2000:]}")

    def restic(gateway, *words):
        run("restic", "--no-cache", f"--repo=s3:http://{gateway.address}/backups", *words)

    def rclone(gateway, *words):
        run("rclone", "--s3-provider=Other", "--s3-env-auth", f"--s3-endpoint=http://{gateway.address}", "--s3-upload-cutoff=5M", *words, "tree", ":s3:pics")

    def write(names):
        for name in names:
            (tree / str(name)).write_bytes(random.randbytes(6 * MIB if name == 0 else random.randrange(300_000)))
        gateways.reverse()
        with ThreadPoolExecutor(2) as pool:
            for work in [pool.submit(restic, gateways[0], "backup", "tree"), pool.submit(rclone, gateways[1], "sync")]:
                work.result()

    def verify():
        restic(gateways[1], "check", "--read-data"), rclone(gateways[0], "check", "--download")
    restic(gateways[0], "init")
    write(range(30))
    for number, fields in enumerate([["-encodeAfter=1s", "-shards=4+2"], ["-tierAfter=1s"]]):
        lab.take_step("s3_*", *fields)
        verify()
        (tree / str(number + 1)).unlink()
        write(range(20, 35))
        restic(gateways[1], "forget", "--keep-last=1", "--prune")
    verify()


if __name__ == "__main__":
    run_scenarios("s3_rules", __doc__, [replication, disks, quota, steps, clients], Lab)
