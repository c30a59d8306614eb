#!/usr/bin/env python3
"""Checks S3 buckets on the two sites of a mirror.

    standby    a standby serves reads, refuses changes, and protects names as a primary would
    recreated  a bucket is deleted and created again, while the standby still keeps the first
    takeover   a forced takeover and the way back, by the printed commands alone
    returned   a former primary that boots without a mirror process fences itself, and serves nothing
    unsure     a restarted primary holds changes briefly, and is not healthy, until it hears of the other site
    rewound    a former standby undoes an overwrite on request
    rivals     both sites have created a bucket of one name
    refill     the primary loses its only disk, and takes its bucket from the standby
    snapshot   a primary is put back whole, and assigns the keys of the standby's objects again
    displaced  the standby takes over from such a primary
    disputed   the disputes end with that takeover, although the old primary is down
    seeded     a standby that starts from a backup disputes nothing
    revived    a deleted bucket returns only on request, and its objects by the printed commands
    clients    restic and rclone write through two gateways, during a switchover and back; needs both

The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import time
from datetime import UTC, datetime
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import check
from harness import LOOPBACK
from ledger import pasted
from local_cluster import run_scenarios
from mirror import Site, Sites
from remedy_table import follows
from s3_client import AWS_VARIABLES, S3, GatewayCluster
from skips import skip

PART = 5 << 20
POLICY = b'{"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::pics/%s/*"}]}'


class GatewaySite(Site, GatewayCluster):
    def names_rows(self):
        return [self.row(volume) for volume in self.volumes("s3names_")]


class GatewaySites(Sites):
    def __init__(self, weed, base, timeout):
        super().__init__(weed, base, timeout)
        self.a, self.b = GatewaySite(weed, base / "a", timeout), GatewaySite(weed, base / "b", timeout)
        for site in self.a, self.b:
            site.ports, site.nodes = self.ports, self.nodes

    def begin(self):
        """Starts two sites of one server and their mirror, and returns a client for each; the primary has the bucket `pics`."""
        first = self.a.begin()
        self.b.start(1)
        self.follow()
        return first, S3(self.b.gateway().port)

    def printed(self, output, start):
        """Returns the words of the first printed command that begins so."""
        found = re.search(rf"`weed ({start}[^`]*)`", output)
        check(found, f"no `weed {start}` in: {output}")
        return shlex.split(pasted(found[1]))

    def come_back(self, **expected):
        """Runs the command that the old primary's status names."""
        self.wait("the fence", lambda: self.a.state()["role"] == "fenced")
        status = self.wait("the advice", lambda: self.a.run("status", code=1, says="-keepUploads"))
        output = self.offline(*self.printed(status, "mirror resolve"), **expected)
        self.await_sync(self.a)
        return output


def holds(s3, bucket, objects):
    check((names := s3.names(bucket)) == sorted(objects), f"{bucket} lists {names}")
    for name, content in objects.items():
        check(s3.get(f"{bucket}/{name}") == content, f"{bucket}/{name} has other bytes")


def store(s3, bucket, objects):
    for name, content in objects.items():
        s3.put(f"{bucket}/{name}", content)
    return objects


def open_uploads(s3, bucket):
    return s3.expect(200, "GET", bucket, query={"uploads": ""}).all("Upload", "Key")


def standby(lab, random):
    a, b = lab.a, lab.b
    primary = a.begin()
    objects = store(primary, "pics", {"empty": b"", "large": random.randbytes(PART), "small/one": b"one"})
    b.start(0, flags=["-defaultReplication=001"])
    b.join(*(b.new_server("-max=1") for _ in range(3)))
    b.run("collection set s3_* -encodeAfter=1m -shards=2+1 -yes")
    lab.follow()
    lab.await_sync(b)
    reader = S3(b.gateway().port)
    holds(reader, "pics", objects)
    check(reader.get("pics/small/one", headers={"if-none-match": '"other"'}) == b"one", "a conditional get fails")
    reader.expect("NoSuchKey", "GET", "pics/absent")
    check([row["replication"] for row in b.names_rows()] == ["002"], f"the names are in {b.names_rows()}")
    for method, path, query in [("PUT", "pics/new", {}), ("PUT", "pics/empty", {}), ("DELETE", "pics/large", {}), ("PUT", "other", {}),
                                ("POST", "pics/parts", {"uploads": ""})]:
        reply = reader.expect("AccessDenied", method, path, b"x" * (path == "pics/new"), query=query)
        check(b"standby" in reply.body, f"{method} {path} is refused with {reply.body}")

    # A mark holds back the chunks, and with them their name, but neither deletes nor settings.
    data = b.volumes("s3_")
    b.run("volume mark -readonly", *data)
    objects |= store(primary, "pics", {"small/one": b"newer"})
    primary.expect(204, "DELETE", "pics/empty")
    del objects["empty"]
    primary.expect(204, "PUT", "pics", POLICY % b"small", {"policy": ""})
    lab.wait("the delete", lambda: reader.expect("NoSuchKey", "GET", "pics/empty"))
    lab.wait("the setting", lambda: reader.expect(200, "GET", "pics", query={"policy": ""}))
    check(reader.get("pics/small/one") == b"one", "a name has overtaken its data")
    b.run("volume mark -writable", *data)
    lab.await_sync(b)
    holds(reader, "pics", objects)


def recreated(lab, random):
    primary, reader = lab.begin()
    store(primary, "pics", {"old": b"old"})
    lab.await_sync(lab.b)
    lab.process.kill()
    primary.expect(204, "DELETE", "pics/old")
    primary.expect(204, "DELETE", "pics")
    lab.start_process()
    lab.await_sync(lab.b)
    lab.wait("the end of the bucket", lambda: reader.expect("NoSuchBucket", "GET", "pics/old"))
    check(not reader.expect(200, "GET", "").all("Buckets", "Bucket", "Name"), "the standby lists the deleted bucket")
    check(json.loads(lab.b.run("bucket info -o=json pics"))["objects"] == 1, "the standby has not kept the object")
    primary.put("pics")
    objects = store(primary, "pics", {"new": random.randbytes(1000)})
    lab.await_sync(lab.b)
    holds(reader, "pics", objects)
    check(lab.b.volumes("s3") == lab.a.volumes("s3"), "the standby keeps volumes of the first bucket")


@follows("bucket check")
def takeover(lab, random):
    a, b = lab.a, lab.b
    old, new = lab.begin()
    objects = store(old, "pics", {name: name.encode() for name in ["both", "deleted", "kept", "overwritten"]})
    parts = [random.randbytes(PART), b"last part"]
    query, completion = old.upload("pics/parts", *parts)
    old.put("pics/kept", b"<Tagging><TagSet><Tag><Key>owner</Key><Value>shop</Value></Tag></TagSet></Tagging>", query={"tagging": ""})
    lab.await_sync(b)
    check(new.expect(200, "GET", "pics/kept", query={"tagging": ""}).all("TagSet", "Tag", "Value") == ["shop"], "the standby lacks the tags")

    # The standby will get an earlier copy of one bucket's chunks back. Of the other, only the chunks arrive, with the deletes of those
    # that an overwrite has replaced.
    old.put("docs")
    docs = store(old, "docs", {"first": b"first"})
    lab.await_sync(b)
    server, = b.servers
    server.terminate()
    earlier = {path: path.read_bytes() for path in server.directory.glob("s3_docs_*") if path.is_file()}
    server.start(), b.await_servers()
    docs |= store(old, "docs", {"dataless": random.randbytes(3 << 20)})
    lab.await_sync(b)
    marked = b.volumes("s3names_pics")
    b.run("volume mark -readonly", *marked)
    objects |= store(old, "pics", {"overwritten": b"within the lag"})
    lab.wait("the delete of the old chunks", lambda: "would be restored" in b.run("bucket check -dryRun pics", code=None))
    lab.process.kill()
    b.run("volume mark -writable", *marked)
    server.terminate()
    for path in server.directory.glob("s3_docs_*"):
        path.unlink()
    for path, content in earlier.items():
        path.write_bytes(content)
    server.start(), b.await_servers()

    old.expect(200, "POST", "pics/parts", completion, query=query)
    objects["parts"] = b"".join(parts)
    objects |= store(old, "pics", {"unshipped": random.randbytes(3 << 20)})
    old.put("pics/both", loser := random.randbytes(3 << 20))
    old.expect(204, "DELETE", "pics/deleted")
    old.upload("pics/unfinished", b"part")
    old.expect(204, "PUT", "pics", POLICY % b"old", {"policy": ""})
    old.put("fresh")
    fresh = store(old, "fresh", {"only": b"only"})
    for node in a.masters + a.servers:
        node.kill()

    output = b.run("mirror promote -force -yes", says='"dataless" is lost')
    check('"overwritten" is restored' in output, f"the takeover says {output}")
    lab.offline(*lab.printed(output, "bucket check"), code=1, says="dataless")
    b.run("status", code=1, says="The old primary may have the data")
    new.expect("InternalError", "GET", "docs/dataless")
    check(new.get("pics/overwritten") == b"overwritten", "the earlier version is not served")
    new.expect("NoSuchUpload", "DELETE", "pics/parts", query=query)
    objects |= store(new, "pics", {"both": b"the new primary wins"})
    new.expect(204, "PUT", "pics", POLICY % b"new", {"policy": ""})
    own_query, own_completion = new.upload("pics/own", b"own")
    b.run("bucket sweep -force -wait=1s pics", code=1, says="resolve")

    for node in a.masters + a.servers:
        node.start()
    lab.start_process()
    lab.wait("the fence", lambda: "role: fenced" in a.run("mirror status", code=None))
    lab.wait("the fenced site's refusal", lambda: S3(old.port, key=None).expect("ServiceUnavailable", "GET", "readyz"))
    output = lab.come_back(says="1 object saved in conflicts/")
    check("bucket pics keeps the primary's policy" in output, f"the lost setting is not named: {output}")
    check((lab.base / "resolved/conflicts/pics/both").read_bytes() == loser, "the losing object is not saved")
    listed = [json.loads(line) for path in lab.base.glob("resolved/deleted-objects-*") for line in path.read_text().splitlines()]
    check(listed == [{"bucket": "pics", "key": "deleted"}] and "weed delete" not in output, f"the listed deletes are {listed}: {output}")
    check(open_uploads(new, "pics") == ["own"], f"the uploads are {open_uploads(new, 'pics')}")
    new.expect(200, "POST", "pics/own", own_completion, query=own_query)
    objects["own"] = b"own"
    lab.wait("a sweep", lambda: b.run("bucket sweep -force -wait=1s pics"))
    b.stored_bytes()
    lab.await_sync(a)
    for s3 in new, old:
        holds(s3, "pics", objects), holds(s3, "docs", docs), holds(s3, "fresh", fresh)


def returned(lab, _):
    a, b = lab.a, lab.b
    old, new = lab.begin()
    store(old, "pics", {"public/one": b"old"})
    old.expect(204, "PUT", "pics", POLICY % b"public", {"policy": ""})
    fid, server = lab.wait("a file id", lambda: a.ask("/dir/assign"))["fid"], a.servers[0]
    check(a.request(server.port, f"/{fid}", "PUT", b"old").status == 201, "the upload has failed")
    lab.await_sync(b)
    for node in [lab.process, *a.masters, server]:
        node.kill()
    b.run("mirror promote -force -yes")
    new.expect(204, "DELETE", "pics/public/one"), new.put("later")
    for node in a.masters + a.servers:
        node.start()
    answer = lab.wait("an answer", lambda: a.request(server.port, f"/{fid}", "PUT", b"new"))
    check(answer.status >= 400 and a.state()["role"] == "fenced", f"the former primary gives {answer.status} as {a.state()['role']}")
    check(a.request(server.port, f"/{fid}").status == 503, "the fenced site serves a file")
    S3(old.port, key=None).expect("ServiceUnavailable", "GET", "pics/public/one")
    for path in "pics/public/one", "pics", "later", "":
        old.expect("ServiceUnavailable", "GET", path)
    a.masters[0].kill(), server.kill(), server.start()
    check(lab.wait("an answer", lambda: a.request(server.port, f"/{fid}")).status == 503, "the fence has not outlasted a restart")
    a.masters[0].start(), a.await_servers()
    lab.start_process()
    lab.come_back()
    old.expect("NoSuchKey", "GET", "pics/public/one")
    check(a.request(server.port, f"/{fid}").body == b"old", "the standby does not serve its file")


def unsure(lab, _):
    a, b = lab.a, lab.b
    primary, _ = lab.begin()
    store(primary, "pics", {"one": b"one"}), lab.await_sync(b)
    for node in [lab.process, *a.masters, *a.servers, *b.masters]:
        node.kill()
    for node in a.masters + a.servers:
        node.start()
    lab.wait("the doubt", lambda: a.run("status", code=1, says="whether it is still the primary"))
    a.run("mirror status", code=1)
    holds(primary, "pics", {"one": b"one"})
    store(primary, "pics", {"two": b"two"})
    b.masters[0].start()
    lab.wait("the answer", lambda: "still the primary" not in a.run("status", code=None))


def rewound(lab, _):
    primary, reader = lab.begin()
    store(primary, "pics", {"a": b"good"}), lab.await_sync(lab.b)
    time.sleep(0.1)
    to = datetime.now(UTC).strftime("-to=%Y-%m-%dT%H:%M:%S.%f")[:-3] + "Z"
    store(primary, "pics", {"a": b"spoiled"}), lab.await_sync(lab.b)
    lab.b.run("mirror promote")
    lab.b.run("bucket rewind pics", to, code=1, says="add -approximate")
    lab.b.run("bucket rewind -approximate pics", to, says="1 restored")
    holds(reader, "pics", {"a": b"good"})


def rivals(lab, _):
    old, new = lab.begin()
    lab.await_sync(lab.b)
    lab.process.kill()
    lab.b.run("mirror promote -force -yes")
    for s3 in old, new:
        s3.put("twice")
    saved = store(old, "twice", {"empty": b"", "folder/old": b"old", "../outside": b"stays inside"})
    objects = store(new, "twice", {"new": b"new"})
    lab.start_process()
    lab.come_back(says="3 objects saved")
    for name, content in saved.items():
        check((lab.base / "resolved/conflicts/twice" / name.replace("..", "__")).read_bytes() == content, f"{name} is not saved")
    for s3 in new, old:
        holds(s3, "twice", objects)
    check(lab.b.volumes("s3") == lab.a.volumes("s3"), "the sites have different volumes")


def refill(lab, random):
    primary, reader = lab.begin()
    objects = store(primary, "pics", {f"{number}": random.randbytes(1000) for number in range(20)})
    primary.upload("pics/unfinished", b"part")
    lab.await_sync(lab.b)
    lab.a.destroy(server := lab.a.servers[0]), server.directory.mkdir(), lab.a.join(server)
    status = lab.wait("the loss", lambda: lab.a.run("status", code=1, says="mirror refill"))
    lab.offline(*lab.printed(status, "mirror refill"), says="20 objects copied")
    objects |= store(primary, "pics", {"later": b"later"})
    lab.await_sync(lab.b)
    for s3 in primary, reader:
        holds(s3, "pics", objects)
        check(not open_uploads(s3, "pics"), "an upload is carried over")


def reuse_keys(lab, random):
    """Returns both clients, the objects that only the standby has, and those of the primary, whose chunks have the same keys and sizes."""
    primary, reader = lab.begin()
    kept = store(primary, "pics", {"kept": b"kept", "overwritten": b"first"})
    nodes = lab.a.masters + lab.a.servers

    def restart(work):
        for node in nodes:
            node.terminate()
        for node in nodes:
            work(node.directory, node.directory.with_suffix(".snapshot"))
            node.start()
        lab.a.await_servers()
    lab.await_sync(lab.b)
    restart(lambda directory, snapshot: subprocess.run(["cp", "-a", directory, snapshot], check=True))
    # The sites tell two versions apart only if they are more than 5 s apart.
    time.sleep(8)
    lost = store(primary, "pics", {name: random.randbytes(1000) for name in ["lost", "overwritten", "last"]})
    lab.await_sync(lab.b)
    restart(lambda directory, snapshot: (shutil.rmtree(directory), snapshot.rename(directory)))
    kept |= store(primary, "pics", {f"later{number}": random.randbytes(1000) for number in range(3)})
    lab.wait("the disputes", lambda: len(lab.b.state()["disputedVolumes"]) == 2)
    check(reader.names("pics") == sorted(["kept", *lost]), "a name has arrived whose chunk has the key of another")
    return primary, reader, lost, kept


def snapshot(lab, random):
    primary, reader, lost, kept = reuse_keys(lab, random)
    # The operator may well resolve the data first, which replaces the standby's chunks.
    lab.mirror("resolve", lab.b, "-keepUploads", "-dir=resolved", *lab.b.volumes("s3_"), says="3 objects saved")
    lab.mirror("resolve", lab.b, "-keepUploads", "-dir=resolved")
    saved = {path.name: path.read_bytes() for path in lab.base.glob("resolved/conflicts/pics/*")}
    check(saved == lost, f"the saved objects differ: {list(saved)}")
    lab.await_sync(lab.b)
    for s3 in primary, reader:
        holds(s3, "pics", kept)


def displaced(lab, random):
    _, new, objects, later = reuse_keys(lab, random)
    objects["kept"] = later.pop("kept")
    del later["overwritten"]
    lab.process.kill()
    output = lab.b.run("mirror promote -force -yes")
    check("is lost" not in output, f"the takeover says {output}")
    check("-discard" not in lab.b.run("status", code=None), "the new primary reports the disputes that it had as the standby")
    lab.start_process()
    lab.come_back()
    saved = {path.name: path.read_bytes() for path in lab.base.glob("resolved/conflicts/pics/*")}
    check(later.items() <= saved.items(), f"of the old primary's objects, {list(saved)} are saved")
    lab.b.stored_bytes()
    holds(new, "pics", objects)


def disputed(lab, random):
    """The mirror process outlives the primary."""
    reuse_keys(lab, random)
    lab.b.run("status", code=1, says="-discard")
    for node in lab.a.masters + lab.a.servers:
        node.terminate()
    lab.b.run("mirror promote -force -yes", says="disputed")
    time.sleep(3)
    lab.wait("the end of the disputes", lambda: "-discard" not in lab.b.run("status", code=None))


def seeded(lab, _):
    objects = store(lab.a.begin(), "pics", {"one": b"one"})
    lab.b.start(1)
    lab.a.run("backup", f"-dir={lab.base}/backup"), lab.b.run("restore", f"-dir={lab.base}/backup")
    lab.follow("-seeded")
    lab.await_sync(lab.b)
    holds(S3(lab.b.gateway().port), "pics", objects)


def revived(lab, _):
    primary, reader = lab.begin()
    objects, volumes = store(primary, "pics", {"one": b"one"}), lab.a.volumes("s3")
    lab.await_sync(lab.b)
    primary.expect(204, "DELETE", "pics/one")
    lab.wait("the delete", lambda: not reader.names("pics"))
    primary.expect(204, "DELETE", "pics")
    lab.wait("the deleted volumes", lambda: lab.b.state()["deletedVolumes"] == volumes)
    lab.mirror("resolve", lab.b, "-keep", "-dir=resolved", says="add its volumes to this command: " + " ".join(map(str, volumes)))
    primary.expect("NoSuchBucket", "GET", "pics")
    output = lab.mirror("resolve", lab.b, "-keep", "-dir=resolved", *volumes)
    lab.await_sync(lab.b)
    for command in "mirror promote", "bucket undelete":
        lab.offline(*lab.printed(output, command))
    holds(reader, "pics", objects)


def clients(lab, random):
    if missing := [name for name in ("restic", "rclone") if not shutil.which(name)]:
        skip("s3_mirror", f"clients needs {' and '.join(missing)}")
        return
    a, b, tree = lab.a, lab.b, lab.base / "tree"
    for site in a, b:
        site.start(2, flags=["-defaultReplication=001"])
    lab.follow()
    ports = {site: [site.gateway().port for _ in range(2)] for site in (a, b)}
    variables = os.environ | AWS_VARIABLES | {"RESTIC_PASSWORD": "password", "RCLONE_CONFIG": os.devnull}
    variables.pop("AWS_CA_BUNDLE", None)

    def start(*words):
        return subprocess.Popen(list(map(str, words)), env=variables, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def restic(port, *words):
        return start("restic", f"--repo=s3:http://{LOOPBACK}:{port}/backups", "--no-cache", *words)

    def rclone(port, *words):
        return start("rclone", "--s3-provider=Other", "--s3-env-auth", f"--s3-endpoint=http://{LOOPBACK}:{port}", "--s3-upload-cutoff=5M",
                     "--retries=1", *words, tree, ":s3:tree")

    def change_tree():
        for path in random.sample(sorted(tree.iterdir()), len(list(tree.iterdir())) // 3):
            path.unlink()
        for number in random.sample(range(100), 40):
            (tree / f"{number}").write_bytes(random.randbytes(random.randrange(50_000)))
        (tree / "large").write_bytes(random.randbytes(PART + 1000))

    def write(site):
        return [restic(ports[site][0], "backup", tree), rclone(ports[site][1], "sync")]

    def verify(site):
        lab.finish(restic(ports[site][1], "check", "--read-data", "--no-lock"), says="no errors")
        lab.finish(rclone(ports[site][0], "check", "--download"), says="0 differences")
        for bucket in "backups", "tree":
            site.run("bucket check", bucket, says=" 0 restored")

    tree.mkdir()
    lab.finish(restic(ports[a][0], "init"))
    change_tree()
    for command in write(a):
        lab.finish(command)
    for old, new in (a, b), (b, a):
        lab.await_sync(new)
        verify(new)
        change_tree()
        before = S3(ports[old][0]).names("tree")
        interrupted = write(old)
        lab.wait("the first changes", lambda old=old, before=before: S3(ports[old][0]).names("tree") != before)
        lab.mirror("promote", new, "-yes")
        for command in interrupted:
            command.kill()
            command.communicate()
        for bucket in "backups", "tree":
            new.run("bucket check", bucket, says=" 0 restored")
        lab.finish(restic(ports[new][0], "unlock", "--remove-all"))
        for command in write(new):
            lab.finish(command)
        verify(new)


if __name__ == "__main__":
    run_scenarios("s3_mirror", __doc__, [standby, recreated, takeover, returned, unsure, rewound, rivals, refill, snapshot, displaced, disputed, seeded, revived, clients], GatewaySites)
