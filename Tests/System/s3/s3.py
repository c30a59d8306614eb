#!/usr/bin/env python3
"""Checks the S3 gateway and its buckets on real processes.

    objects    names, ranges, copies, conditions, listings and uploads in parts
    bodies     a body that fails its length, checksum or signature stores nothing
    keys       every call with every kind of key, and a key file that changes
    isolation  nothing for files touches a bucket, and an older collection of such a name stays ordinary
    outage     puts and deletes go on while a server is off, and a sweep frees what they left
    secure     TLS and tokens, with encoded data
    startup    one process, and the refusals to start
    restored   a backup repairs a damaged name and chunk, and gives a bucket no TTL
    undeleted  `weed bucket` brings deleted objects back, and lists, creates and deletes buckets
    repaired   the advice for outdated, damaged and unprotected names works
    stored     the stored bucket opens whole; stored_tags does that for tags and settings
    kills      the AWS command line syncs a tree and a file of S3_MEGABYTES there and back, while processes are killed

The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import base64
import hashlib
import itertools
import json
import os
import shutil
import socket
import subprocess
import sys
import sysconfig
import tarfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from cells import check
from harness import LOOPBACK, say
from ledger import pasted, printed_commands
from local_cluster import Node, run_scenarios
from remedy_table import follows
from s3_client import AWS_VARIABLES, S3, GatewayCluster, completion, sha256

MIB = 1 << 20
FIXTURE = ROOT / "Tests/Fixtures/buckets/bucket.tar.gz"


def objects(lab, random):
    s3 = lab.begin(flags=["-domainName=s3.test"])
    names = ["a/b", "a//b", "a/", "a/../b", "a+b c%20", "\x01\n<&>", "\u00e9", "e\u0301", *("x" * size for size in (478, 479, 480, 959, 960, 1024)), "x" * 479 + "/y"]
    for name in names:
        s3.put(f"pics/{name}", name.encode())
    check(all(s3.get(f"pics/{name}") == name.encode() for name in names), "a name has another's content")
    check(s3.names("pics", max_keys=2) == sorted(names, key=str.encode), "the listing is wrong")
    check(s3.names("pics", prefix="a/", delimiter="/", max_keys=1) == ["a/", "a/../", "a//", "a/b"], "the common prefixes are wrong")
    listed, head = s3.expect(200, "GET", "pics", query={"prefix": "a/b"}), s3.expect(200, "HEAD", "pics/a/b").headers
    modified = time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.strptime(head["last-modified"], "%a, %d %b %Y %H:%M:%S GMT"))
    check(listed.all("Contents", "LastModified") + listed.all("Contents", "ETag") == [modified, head["etag"]], "a listing differs from the headers")
    check(s3.get("a/b", headers={"host": "pics.s3.test"}) == b"a/b", "a host does not name its bucket")
    s3.expect("KeyTooLongError", "PUT", "pics/" + "x" * 1025)
    s3.expect("NoSuchBucket", "PUT", "other/a")
    s3.expect("InvalidBucketName", "PUT", "Pics_")
    s3.expect("BucketNotEmpty", "DELETE", "pics")

    first, last = random.randbytes(5 * MIB + 1), random.randbytes(1000)
    query, document = s3.upload("pics/large", first, last)
    check(s3.expect(200, "GET", "pics", query={"uploads": ""}).all("Upload", "Key") == ["large"], "the upload is not listed")
    s3.expect("InvalidPart", "POST", "pics/large", completion(first, b"other"), query)
    for _ in range(2):
        s3.expect(200, "POST", "pics/large", document, query)
    s3.expect("NoSuchUpload", "DELETE", "pics/large", query=query)
    s3.put("pics/copy", headers={"x-amz-copy-source": "pics/large"})
    for name, (text, part) in itertools.product(["large", "copy"], {"-1500": slice(-1500, None), f"{2 * MIB - 1}-{4 * MIB}": slice(2 * MIB - 1, 4 * MIB + 1)}.items()):
        check(s3.expect(206, "GET", f"pics/{name}", headers={"range": f"bytes={text}"}).body == (first + last)[part], f"range {text} is wrong")
    s3.expect(204, "DELETE", "pics/large")
    s3.put("pics/copy", headers={"x-amz-copy-source": "pics/copy", "x-amz-metadata-directive": "REPLACE", "x-amz-meta-a": "b"})
    lab.stored_bytes()
    reply = s3.expect(200, "GET", "pics/copy")
    check(reply.body == first + last and reply.headers["x-amz-meta-a"] == "b", "the copy has changed")
    query, document = s3.upload("pics/small", last, last)
    s3.expect("EntityTooSmall", "POST", "pics/small", document, query)

    other = S3(lab.gateway().port)
    with ThreadPoolExecutor(8) as pool:
        results = list(pool.map(lambda n: (s3, other)[n % 2].send("PUT", "pics/lock", b"%d" % n, headers={"if-none-match": "*"}).status, range(8)))
    check(sorted(results) == [200] + [412] * 7 and s3.get("pics/lock") == b"%d" % results.index(200), f"racing creates end with {results}")
    for name in s3.names("pics"):
        s3.expect(204, "DELETE", f"pics/{name}")
    lab.wait("the space to be free", lambda: lab.stored_bytes() < 10_000)
    s3.expect(204, "DELETE", "pics")
    check(not list(lab.servers[0].directory.glob("s3*")), "files of the bucket are left")
    s3.put("pics"), other.put("pics/new")
    check(s3.names("pics") == ["new"], "the second bucket of the name is wrong")


def bodies(lab, random):
    s3, data = lab.begin(), b"123456789"
    sums = {"crc32": bytes.fromhex("cbf43926"), "crc32c": bytes.fromhex("e3069283"), "crc64nvme": bytes.fromhex("ae8b14860a799888"),
            "sha1": hashlib.sha1(data).digest(), "sha256": hashlib.sha256(data).digest()}
    for name, digest in sums.items():
        header, value = f"x-amz-checksum-{name}", base64.b64encode(digest).decode()
        s3.put("pics/good", data, headers={header: value})
        s3.expect("BadDigest", "PUT", "pics/bad", data[::-1], headers={header: value})
        trailing = {"x-amz-content-sha256": "STREAMING-UNSIGNED-PAYLOAD-TRAILER", "x-amz-trailer": header, "x-amz-decoded-content-length": "9"}
        framed = f"4\r\n1234\r\n5\r\n56789\r\n0\r\n{header}:{value}\r\n\r\n".encode()
        s3.put("pics/good", framed, headers=trailing)
        s3.expect("BadDigest", "PUT", "pics/bad", framed.replace(b"1234", b"4321"), headers=trailing)
    for length in range(0, len(framed) - 2, 3):
        check(s3.send("PUT", "pics/bad", framed[:length], headers=trailing).status == 400, f"a body cut at {length} is taken")
    for length in "8", "10":
        s3.expect("IncompleteBody", "PUT", "pics/bad", framed, headers=trailing | {"x-amz-decoded-content-length": length})
    large = random.randbytes(3 * MIB)

    def signed(stamp, signature):
        body = b""
        for start in range(0, len(large) + 1, 1 << 16):
            chunk = large[start:start + (1 << 16)]
            signature = s3.sign(stamp, [signature, sha256(b""), sha256(chunk)], "-PAYLOAD")
            body += b"%x;chunk-signature=%s\r\n%s\r\n" % (len(chunk), signature.encode(), chunk)
        return body
    length = {"x-amz-decoded-content-length": str(len(large))}
    s3.put("pics/good", signed, headers=length)
    s3.expect("SignatureDoesNotMatch", "PUT", "pics/bad", lambda *seed: signed(*seed).replace(large[-20:], bytes(20)), headers=length)
    s3.expect("XAmzContentSHA256Mismatch", "PUT", "pics/bad", large, headers={"x-amz-content-sha256": sha256(data)})
    s3.expect("BadDigest", "PUT", "pics/bad", data, headers={"content-md5": base64.b64encode(bytes(16)).decode()})
    s3.expect("MetadataTooLarge", "PUT", "pics/bad", headers={"x-amz-meta-a": "x" * 2048})
    for header in {"x-amz-server-side-encryption": "AES256"}, {"x-amz-object-lock-mode": "COMPLIANCE"}, {"x-amz-storage-class": "GLACIER"}:
        s3.expect("NotImplemented", "PUT", "pics/bad", data, headers=header)
    for method, name in itertools.product(["PUT", "DELETE"], ["retention", "legal-hold", "future"]):
        s3.expect("NotImplemented", method, "pics/good", query={name: ""})
    for document in b"<Delete>", b'<!DOCTYPE d [<!ENTITY e "good">]><Delete><Object><Key>&e;</Key></Object></Delete>', b"<Delete>" + b"<a>" * 99:
        s3.expect("MalformedXML", "POST", "pics", document, {"delete": ""})
    check(s3.names("pics") == ["good"] and s3.get("pics/good") == large, "a refused request has had an effect")
    lab.wait("the refused bodies to be deleted", lambda: lab.stored_bytes() < len(large) + 10_000)
    with socket.create_connection((LOOPBACK, s3.port), 60) as raw:
        raw.sendall(b"PUT /pics/empty HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\nExpect: 100-continue\r\n\r\n")
        check(raw.recv(12) == b"HTTP/1.1 100", "an empty body gets no 100 Continue")


def keys(lab, _):
    actions = {"reader": ["Read:pics"], "writer": ["Write:pics"], "lister": ["List"], "folder": ["Read:pics/a/*", "Write:pics/a/*", "List:pics/a/*"],
               "owner": ["Admin:pi*"], "stranger": ["Admin:pic", "Admin:pics2"]}
    lab.keys(**actions)
    s3, part = lab.begin(), {"uploadId": "0" * 32}
    s3.put("pics/kept")
    calls = [("PUT", "pics", {}, "writer folder"), ("DELETE", "pics", {}, ""), ("HEAD", "pics", {}, "reader writer lister folder"),
             ("GET", "pics", {}, "lister"), ("GET", "pics", {"query": {"prefix": "a/"}}, "lister folder"), ("GET", "pics", {"query": {"uploads": ""}}, "lister"),
             ("GET", "pics/kept", {}, "reader"), ("HEAD", "pics/a/b", {}, "reader folder"), ("PUT", "pics/b", {}, "writer"), ("DELETE", "pics/a/b", {}, "writer folder"),
             ("PUT", "pics/a/b", {"headers": {"x-amz-copy-source": "pics/kept"}}, ""), ("PUT", "pics/a/b", {"query": {"x-amz-copy-source": "pics/kept"}}, ""),
             ("POST", "pics/b", {"query": {"uploads": ""}}, "writer"), ("POST", "pics", {"query": {"delete": ""}}, "writer folder"),
             *((method, "pics/b", {"query": part}, "writer") for method in ("PUT", "GET", "POST", "DELETE"))]
    for (method, path, options, allowed), key in itertools.product(calls, [*actions, None]):
        status = S3(s3.port, key).send(method, path, **options).status
        check((status != 403) == (key in [*allowed.split(), "owner"]), f"{key}: {method} {path} {options} gives {status}")
    reply = S3(s3.port, "folder").expect(200, "POST", "pics", b"<Delete><Object><Key>kept</Key></Object></Delete>", {"delete": ""})
    check(reply.all("Error", "Code") == ["AccessDenied"], "a batch delete passes a key's prefix")
    check(not S3(s3.port, "stranger").expect(200, "GET", "").all("Buckets", "Bucket"), "a stranger sees the bucket")
    S3(s3.port, secret="wrong").expect("SignatureDoesNotMatch", "GET", "pics/kept")
    S3(s3.port, skew=-1200).expect("RequestTimeTooSkewed", "GET", "pics/kept")
    s3.expect("AccessDenied", "PUT", "pics/b", unsigned={"x-amz-copy-source": "pics/kept"})
    (lab.base / "s3.json").write_text('{"identities": [')
    lab.wait("the file to be refused", lambda: "keeps its previous settings" in lab.nodes[-1].log())
    S3(s3.port, "reader").get("pics/kept")
    lab.keys(anonymous=["Read:pics"])
    lab.wait("the new keys", lambda: S3(s3.port, "reader").expect("InvalidAccessKeyId", "GET", "pics/kept"))
    S3(s3.port, None).get("pics/kept")


def isolation(lab, _):
    lab.start(2)
    s3 = S3(lab.gateway().port)
    old = lab.ask("/dir/assign?collection=s3_old")
    s3.expect("BucketAlreadyExists", "PUT", "old")
    for method, status in ("PUT", 201), ("GET", 200), ("DELETE", 202):
        for server in lab.servers[:1 if method == "DELETE" else 2]:
            found = lab.request(server.port, "/" + old["fid"], method, b"old" if method == "PUT" else None).status
            check(found == status, f"{method} in the ordinary collection gives {found}")
    lab.run("collection delete -yes s3_old")

    lab.run("collection set s3_pics -yes -ttl=1m")
    s3.put("pics"), s3.put("pics/a", b"private")
    (data,), (names,) = lab.volumes("s3_pics"), lab.volumes("s3names_")
    check(not lab.row(data).get("ttl"), "the bucket's volume has a TTL")
    (holder,) = lab.members(data)
    (other,) = set(lab.servers) - {holder}
    fid = lab.request(holder.port, f"/live?volume={data}").json()["files"][-1]["fid"]
    check(lab.request(holder.port, f"/{fid}").body == b"private", "an admitted caller cannot read by id")
    check(b"private" not in lab.request(other.port, f"/{fid}").body, "a server relays a read by id")
    manifest = lab.ask("/dir/assign")["fid"]
    lab.request(holder.port, f"/{manifest}?cm=true", "PUT", json.dumps({"size": 7, "chunks": [{"fid": fid, "offset": 0, "size": 7}]}).encode())
    lab.request(holder.port, f"/{manifest}", "DELETE")
    for server, method, query in itertools.product(lab.servers, ["PUT", "DELETE"], ["", "?type=replicate"]):
        status = lab.request(server.port, f"/{fid}{query}", method, b"x", **{"Content-Type": "image/png"}).status
        check(status >= 400, f"{method} by id gives {status}")
    lab.run("delete", fid, code=1, says="belongs to the S3 bucket pics")
    for collection in "s3_pics", lab.row(names)["collection"]:
        for route in "/dir/assign", "/col/delete":
            check(lab.request(lab.leader().port, f"{route}?collection={collection}").status == 406, f"{route} takes {collection}")
    lab.run("volume encode -force", names, code=1, says="names of a bucket")
    lab.stored_bytes()
    check(s3.get("pics/a") == b"private", "the object has changed")

    # New masters that have not heard of the names still leave the data alone.
    if lab.members(names) == [holder]:
        lab.run("volume move", f"-from={holder.address}", names)
    master = lab.leader()
    lab.stop(other), master.kill(), shutil.rmtree(master.directory), master.start()
    lab.wait("the data volume", lambda: lab.volumes("s3_pics"))
    check(lab.request(master.port, "/col/delete?collection=s3_pics").status == 406, "new masters delete a bucket's data")
    lab.run("volume mark -readonly", data)
    stray = lab.wait("an id", lambda: lab.ask("/dir/assign?collection=s3_pics")["fid"])
    check(lab.request(holder.port, f"/{stray}", "PUT", b"stray").status == 201, "an ordinary file is refused")
    lab.join(other), lab.healthy()
    for volume in set(lab.volumes("s3_pics")) - {int(stray.split(",")[0])}:
        lab.run("volume mark -readonly", volume)
    s3.put("pics/b", b"b"), lab.run("bucket sweep -wait=1s pics")
    check(lab.request(holder.port, f"/{stray}").body == b"stray", "a sweep deletes an ordinary file")


@follows("bucket sweep -force")
def outage(lab, random):
    s3 = lab.begin(servers=3)
    for number in range(110):
        s3.put(f"pics/{number}", random.randbytes(5000))
    lab.stop(server := lab.members(lab.volumes("s3_pics")[0])[0])
    lab.wait("a put", lambda: s3.put("pics/new", b"new"))
    for number in range(110):
        s3.expect(204, "DELETE", f"pics/{number}")
    lab.nodes[-1].kill()
    lab.join(server), lab.healthy()
    gateway = lab.gateway("-sweepInterval=1s", "-sweepWait=1s")
    lab.wait("the sweep to ask", lambda: "weed bucket sweep -force pics" in gateway.log())
    lab.run("bucket sweep -dryRun pics", says="seem unused")
    lab.wait("the report", lambda: lab.run("status", code=1, says="so many unused files"))
    check(lab.vacuumed_bytes() > 1_000_000, "the files were deleted unasked")
    follow(lab, gateway.log(), "bucket sweep", "-wait=1s")
    check(lab.stored_bytes() < 20_000 and S3(gateway.port).get("pics/new") == b"new", "the sweep has deleted the wrong files")


def secure(lab, random):
    lab.secure()
    lab.start(3, flags=["-defaultReplication=001"])
    host = lab.base / f"certs/hosts/{LOOPBACK}"
    s3, data = S3(lab.gateway(f"-cert.file={host}/tls.crt", f"-key.file={host}/tls.key", tls=lab.tls).port, tls=lab.tls), random.randbytes(3 * MIB)
    s3.put("pics"), s3.put("pics/a", data), s3.put("pics/b", b"b")
    check(lab.request(lab.servers[0].port, "/bucket", "POST", b"x").status == 401, "a server takes a request without a token")
    lab.run("volume encode -force -shards=4+2", *lab.volumes("s3_pics"))
    s3.put("pics/b", b"new")
    lab.stop(lab.servers[0])
    check((s3.get("pics/a"), s3.get("pics/b")) == (data, b"new"), "encoded objects have changed")


def alone(lab):
    """Starts `weed server -s3` on the directory `alone`."""
    lab.keys()
    (directory := lab.base / "alone").mkdir(exist_ok=True)
    master, volume, port = (lab.free_port() for _ in range(3))
    words = ["server", f"-ip={LOOPBACK}", f"-dir={directory}", f"-master.port={master}", f"-volume.port={volume}", "-volume.max=1",
             "-volume.preStopSeconds=0", "-volume.minFreeSpace=1MiB", "-s3", f"-s3.port={port}", f"-s3.config={lab.base}/s3.json"]
    lab.nodes.append(node := Node([lab.weed, *words], directory, port).start())
    lab.wait("the gateway", lambda: S3(port).get(""))
    return node, S3(port)


def startup(lab, _):
    node, s3 = alone(lab)
    # Only the data volume takes the one slot.
    s3.put("pics"), s3.put("pics/a", b"a"), s3.put("more"), s3.names("pics")
    s3.expect("InsufficientStorage", "PUT", "more/a", b"a")
    node.kill()
    (index,) = node.directory.glob("*.by-name")
    index.write_bytes(index.read_bytes().replace(b"\x00\x00a", b"\x00\x00b"))
    node.start()
    check(lab.wait("a listing", lambda: s3.names("pics")) == ["a"] and s3.get("pics/a") == b"a", "a damaged index is believed")
    node.terminate()
    os.environ.pop("AWS_ACCESS_KEY_ID", None)
    lab.offline("s3", f"-ip={LOOPBACK}", code=78, says="weed scaffold -config=s3")
    lab.offline("s3", "-filer=localhost:8888", code=2, says="rclone")
    lab.offline("server", f"-ip={LOOPBACK}", "-dir=alone", "-s3", "-s3.config=s3.json", "-disableHttp", code=2, says="-disableHttp")
    (node.directory / "filerldb2").mkdir()
    lab.offline("server", f"-ip={LOOPBACK}", "-dir=alone", "-s3", "-s3.config=s3.json", code=78, says="rclone")
    lab.offline("scaffold", "-config=s3", "-output=fresh")
    check((lab.base / "fresh/s3.json").stat().st_mode & 0o77 == 0, "others can read the key")
    lab.offline("config", "s3", "-config=fresh/s3.json")
    lab.keys(odd=["Reed"])
    lab.offline("config", "s3", "-config=s3.json", code=78, says='"Reed"')


def restored(lab, _):
    s3 = lab.begin()
    s3.put("pics/damaged-name", b"a"), s3.put("pics/b", b"damaged-chunk"), s3.put("pics/c", b"old")
    lab.run("backup -dir=backup")
    s3.put("pics/c", b"new")
    lab.stop(server := lab.servers[0])
    for path in server.directory.glob("s3*.dat"):
        path.write_bytes(path.read_bytes().replace(b"damaged-", b"Damaged-"))
    lab.join(server)
    s3.expect("InternalError", "GET", "pics/damaged-name"), s3.expect("InternalError", "GET", "pics/b")
    lab.run("restore -dir=backup -damaged")
    check([s3.get(f"pics/{name}") for name in s3.names("pics")] == [b"damaged-chunk", b"new", b"a"], "the objects were not repaired")
    lab.run("restore -dir=backup -overwrite", says="1 restored")
    check(s3.get("pics/c") == b"old", "the overwrite was not undone")
    for path in ("pics/b", "pics/c", "pics/damaged-name", "pics"):
        s3.expect(204, "DELETE", path)
    lab.run("restore -dir=backup -ttl=1m", code=1, says="leave out -ttl")
    s3.put("pics"), lab.run("restore -dir=backup", code=1, says="not the one that was saved")
    # A server that the masters do not remember can still bring the names of another bucket.
    (saved,) = (lab.base / "backup").glob("s3names_*.dat")
    shutil.copy(saved, (other := lab.new_server()).directory / f"{saved.name.rpartition('_')[0]}_99.dat")
    lab.join(other)
    lab.wait("the second names volume", lambda: lab.run("status", code=1, says="several names volumes"))
    lab.run("volume delete -yes", max(lab.volumes("s3names_"))), lab.healthy()
    lab.run("restore -dir=backup -missing")
    check(s3.get("pics/c") == b"old", "the restored bucket is wrong")


def follow(lab, text, words, *more, **options):
    """Runs the command with these words that a text suggests."""
    return lab.run(pasted(next(line for line in printed_commands(text) if words in line)).removeprefix("weed "), *more, **options)


def undeleted(lab, random):
    s3, parts = lab.begin(servers=2), [random.randbytes(5 * MIB), b"end"]
    query, document = s3.upload("pics/a/large", *parts, headers={"x-amz-meta-a": "b"})
    s3.expect(200, "POST", "pics/a/large", document, query), s3.put("pics/a/empty"), s3.put("pics/a/reused", b"old"), s3.put("pics/b", b"b")
    before = s3.get("pics", query={"prefix": "a/l"})
    lab.run("bucket delete pics", code=1, says="has objects")
    for name in s3.names("pics"):
        s3.expect(204, "DELETE", f"pics/{name}")
    s3.put("pics/a/reused", b"new"), time.sleep(2)
    lab.run("bucket undelete -within=1s pics", says="0 restored")
    lab.run("bucket undelete -within=1h -dryRun pics", says='"b": would be restored')
    for selection, count in ("-object=a/", 0), ("-object=a/empty", 1), ("-prefix=a/", 1), ("-prefix=a/", 0):
        lab.run(f"bucket undelete -within=1h {selection} pics", says=f"{count} restored")
    check(lab.stored_bytes() < 2 * 5 * MIB + 10_000, "an undelete has left unused files")
    check([s3.get(f"pics/{name}") for name in s3.names("pics")] == [b"", b"".join(parts), b"new"], "the wrong objects are back")
    part = s3.expect(206, "GET", "pics/a/large", query={"partNumber": 2})
    check((part.body, part.headers["x-amz-meta-a"], s3.get("pics", query={"prefix": "a/l"})) == (b"end", "b", before), "the object's description has changed")
    lab.run("bucket create more"), lab.run("bucket create gone"), lab.run("bucket delete gone")
    lab.run("bucket list -o json", says=f'[{{"bucket":"more","objects":0,"bytes":0}},{{"bucket":"pics","objects":3,"bytes":{5 * MIB + 6}}}]')


@follows("bucket check", "bucket check -repair")
def repaired(lab, _):
    s3 = lab.begin()
    s3.put("pics/damaged-name", b"a"), s3.put("pics/b", b"damaged-chunk"), s3.put("pics/c", b"old")
    # The names return to a snapshot, and so refer to a deleted chunk.
    lab.stop(server := lab.servers[0])
    snapshot = {path: path.read_bytes() for path in server.directory.glob("s3names_*") if path.is_file()}
    synced = (server.directory / "volumes.synced").read_bytes()
    lab.join(server), s3.put("pics/c", b"new")
    lab.wait("the delete of the old chunk", lambda: "0 of 3" in lab.run("bucket sweep -dryRun pics"))
    lab.stop(server)
    for path in server.directory.glob("s3names_*"):
        path.write_bytes(snapshot[path]) if path in snapshot else path.unlink()
    (server.directory / "volumes.synced").write_bytes(synced)
    lab.join(server), lab.healthy()
    follow(lab, lab.run("bucket sweep -dryRun pics", code=1), "bucket check", says='"c": restored')
    lab.stored_bytes()
    lab.stop(server := lab.servers[0])
    for path in server.directory.glob("s3*.dat"):
        path.write_bytes(path.read_bytes().replace(b"damaged-", b"Damaged-"))
    lab.join(server)
    s3.expect("InternalError", "GET", "pics/b")
    lab.run("bucket check pics", code=1, says="a damaged name: lost")
    follow(lab, lab.wait("the advice", lambda: lab.run("status", code=1, says="bucket check")), "bucket check", says="2 removed")
    lab.healthy(), s3.put("pics/damaged-name", b"again")
    check([s3.get(f"pics/{name}") for name in s3.names("pics")] == [b"old", b"again"], "the wrong objects are left")
    # The leader cannot raise the names by itself while their only server is off.
    (data,) = lab.volumes("s3_pics")
    lab.add(2), lab.run("volume move", f"-to={lab.servers[1].address}", data), lab.stop(server), lab.run("volume replication 001", data)
    text = lab.wait("the advice", lambda: lab.run("status", code=1, says="less protected than the data"))
    lab.join(server)
    lab.wait("the copy of the names", lambda: follow(lab, text, "volume replication")), lab.healthy()
    check(len(lab.members(*lab.volumes("s3names_"))) == 3, "the names have not got three replicas")


def stored(lab, _):
    """With S3_WRITE_FIXTURE=1, this first stores the bucket."""
    parts = [bytes(range(256)) * (5 << 12), b"end"]
    if os.environ.get("S3_WRITE_FIXTURE"):
        node, s3 = alone(lab)
        s3.put("pics"), s3.put("pics/small", b"small", headers={"x-amz-meta-a": "b"}), s3.put("pics/empty")
        query, document = s3.upload("pics/large", *parts)
        s3.expect(200, "POST", "pics/large", document, query), s3.upload("pics/open", b"open"), s3.names("pics")
        node.terminate()
        with tarfile.open(FIXTURE, "w:gz") as archive:
            for path in [*node.directory.glob("s3*.dat"), *node.directory.glob("s3*.by-name")]:
                archive.add(path, path.name)
        shutil.rmtree(node.directory)
    shutil.unpack_archive(FIXTURE, lab.base / "alone")
    _, s3 = alone(lab)
    (unfinished,) = s3.expect(200, "GET", "pics", query={"uploads": ""}).all("Upload", "UploadId")
    s3.expect(200, "POST", "pics/open", completion(b"open"), {"uploadId": unfinished})
    found = {name: s3.get(f"pics/{name}") for name in s3.names("pics")}
    check(found == {"small": b"small", "empty": b"", "large": b"".join(parts), "open": b"open"}, "the stored objects have changed")
    check(s3.expect(200, "HEAD", "pics/small").headers["x-amz-meta-a"] == "b", "the metadata has changed")


def stored_tags(lab, _):
    """With S3_WRITE_FIXTURE=1, this first stores the bucket."""
    fixture, size = FIXTURE.with_name("tagged.tar.gz"), {"x-amz-transition-default-minimum-object-size": "varies_by_storage_class"}
    documents = {"tagging": "<Tagging><TagSet><Tag><Key>team</Key><Value>kept</Value></Tag></TagSet></Tagging>",
                 "versioning": "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>",
                 "lifecycle": "<LifecycleConfiguration><Rule><ID>kept</ID><Status>Enabled</Status><DelMarkerExpiration/></Rule></LifecycleConfiguration>"}
    if os.environ.get("S3_WRITE_FIXTURE"):
        node, s3 = alone(lab)
        s3.put("pics"), s3.put("pics/a", headers={"x-amz-tagging": "owner=a%26b"})
        for name, text in documents.items():
            s3.send("PUT", "pics", text.encode(), {name: ""}, size)
        node.terminate()
        with tarfile.open(fixture, "w:gz") as archive:
            for path in node.directory.glob("s3*.dat"):
                archive.add(path, path.name)
        shutil.rmtree(node.directory)
    shutil.unpack_archive(fixture, lab.base / "alone")
    _, s3 = alone(lab)
    tagging, versioning, lifecycle = (s3.expect(200, "GET", "pics", query={name: ""}) for name in documents)
    found = [s3.expect(200, "GET", "pics/a", query={"tagging": ""}).all("TagSet", "Tag", "Value"), tagging.all("TagSet", "Tag", "Value"),
             versioning.all("Status"), lifecycle.all("Rule", "ID"), {name: lifecycle.headers[name] for name in size}]
    check(found == [["a&b"], ["kept"], ["Suspended"], ["kept"], size], f"the stored tags and settings are {found}")


def kills(lab, random):
    lab.begin(servers=3, masters=3)
    gateways = [lab.nodes[-1], lab.gateway()]
    shutil.copytree(sysconfig.get_path("stdlib"), lab.base / "tree", ignore_dangling_symlinks=True, ignore=shutil.ignore_patterns("__pycache__", "site-packages"))
    with open(lab.base / "tree/large", "wb") as file:
        for _ in range(int(os.environ.get("S3_MEGABYTES", 500))):
            file.write(random.randbytes(MIB // 16 + 1) * 16)
    variables = os.environ | AWS_VARIABLES | {"AWS_MAX_ATTEMPTS": "12"}
    turns = itertools.cycle([lab.servers[0], gateways[0], None, lab.servers[1], gateways[1], lab.servers[2]])

    def aws(gateway, *words):
        command = subprocess.Popen(["aws", f"--endpoint-url=http://{gateway.address}", "s3", *words, "--only-show-errors"], cwd=lab.base, env=variables)
        count = 0
        while time.sleep(3) or command.poll() is None:
            node = next(turns) or lab.leader()
            node.kill(), time.sleep(1), node.start()
            lab.await_servers()
            count += 1
        say(f"aws s3 {' '.join(words)}: {count} kills")
        check(command.returncode == 0, f"aws s3 {words[0]} has failed")
    aws(gateways[0], "sync", "tree", "s3://pics")
    aws(gateways[1], "sync", "s3://pics", "back")
    files = [path.relative_to(lab.base / "tree") for path in (lab.base / "tree").rglob("*") if path.is_file()]
    check(subprocess.run(["diff", "-rqN", "tree", "back"], cwd=lab.base).returncode == 0 and all((lab.base / "back" / path).exists() for path in files),
          "the tree has changed")
    aws(gateways[0], "rm", "--recursive", "s3://pics")
    lab.healthy()
    say(lab.run("bucket sweep -force -wait=2s pics"))
    check((left := lab.stored_bytes()) < 1_000_000, f"the emptied bucket has {left} bytes")
    say(f"{len(files)} files came back, and the emptied bucket has {left} bytes")


if __name__ == "__main__":
    run_scenarios("s3", __doc__, [objects, bodies, keys, isolation, outage, secure, startup, restored, undeleted, repaired, stored, stored_tags, kills], GatewayCluster)
