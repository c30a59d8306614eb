#!/usr/bin/env python3
"""Checks backup, restore and export of buckets on real processes.

    steady     backups under overwrites and vacuums are restored whole, into empty clusters
    objects    objects come back by name or prefix, also into a bucket that was created again
    lost       the only replica of the names, and then of the data, is lost and restored by the printed commands
    overwritten  objects whose only present version is lost return to the saved one, which no backup prunes meanwhile
    halved     neither a backup nor status takes half of a bucket for a whole one
    exported   a bucket becomes a tree of its names: from a cluster, from data directories and from a backup
    disks      an export from several disks takes the current replicas, and refuses if a newer one may be missing
    secure     a backup, a restore and an export with TLS and tokens
    clients    restic and rclone write through two gateways, and verify what a restore brings back

The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import contextlib
import hashlib
import json
import os
import shutil
import subprocess
import sys
import sysconfig
import tarfile
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
import skips
from cells import check
from harness import say
from ledger import follow, printed_commands
from local_cluster import run_scenarios
from s3_client import AWS_VARIABLES, S3, GatewayCluster

MIB = 1 << 20
CORS = b"<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>https://example.org</AllowedOrigin></CORSRule></CORSConfiguration>"


def advice(text, words):
    return next(line for line in printed_commands(text) if words in line)


def content(s3, bucket="pics"):
    return {name: s3.get(f"{bucket}/{name}") for name in s3.names(bucket)}


@contextlib.contextmanager
def empty_cluster(lab, name, servers=1):
    with contextlib.closing(GatewayCluster(lab.weed, lab.base / name, lab.timeout)) as other:
        other.start(servers)
        yield other


@contextlib.contextmanager
def meanwhile(*steps):
    """Repeats each step on a thread of its own, and fails if one does."""
    done = threading.Event()

    def repeat(step):
        while not done.is_set():
            step()
    with ThreadPoolExecutor(len(steps)) as pool:
        running = [pool.submit(repeat, step) for step in steps]
        try:
            yield
        finally:
            done.set()
        for future in running:
            future.result()


def steady(lab, random):
    s3 = lab.begin(servers=2)
    versions = {f"dir/{number}": [] for number in range(40)}

    def overwrite(name=None):
        name = name or random.choice(sorted(versions))
        s3.put(f"pics/{name}", body := random.randbytes(2000))
        versions[name].append(body)
    for name in versions:
        overwrite(name)
    query, _ = s3.upload("pics/unfinished", b"part")
    floors = []
    with meanwhile(overwrite, lambda: threading.Event().wait(0.5) or lab.request(lab.leader().port, "/vol/vacuum?garbageThreshold=0")):
        for flags in ([], ["-bucket=pics"]):
            floors.append({name: len(bodies) - 1 for name, bodies in versions.items()})
            lab.run("backup -dir=backup", *flags, says="is complete")
    for generation, floor in enumerate(floors, 1):
        with empty_cluster(lab, f"new{generation}", servers=2) as other:
            other.run("restore -dryRun", f"-dir={lab.base}/backup")
            say(printed := other.run("restore", f"-dir={lab.base}/backup", f"-generation={generation}", says="40 objects checked"))
            check("bucket pics: its volumes are restored" in printed and " 0 restored" not in printed, "the restore seems to have done nothing")
            other.stored_bytes()
            copy = S3(other.gateway().port)
            found = content(copy)
            check(found.keys() == versions.keys() and all(body in versions[name][floor[name]:] for name, body in found.items()),
                  f"generation {generation} has a wrong or outdated object")
            copy.expect("NoSuchUpload", "DELETE", "pics/unfinished", query=query)
            other.run("restore", f"-dir={lab.base}/backup", f"-generation={generation}", says="0 restored")


def objects(lab, random):
    s3 = lab.begin()
    saved = {"a/1": b"one", "a/1x": b"", "a/it's -x": b"two", "b": b"three"}
    for name, body in saved.items():
        s3.put(f"pics/{name}", body, headers={"content-type": "text/x", "x-amz-meta-k": "v"})
    query, listed = s3.upload("pics/a/parts", *(parts := [random.randbytes(5 * MIB), b"end"]))
    s3.expect(200, "POST", "pics/a/parts", listed, query=query)
    saved["a/parts"] = b"".join(parts)
    tag = s3.expect(200, "HEAD", "pics/a/parts").headers["ETag"]
    s3.put("pics", CORS, query={"cors": ""}), lab.run("backup -dir=backup")
    for name in saved:
        s3.expect(204, "DELETE", f"pics/{name}")
    s3.put("pics/a/it's -x", b"newer")
    lab.stored_bytes()
    restore = "restore -dir=backup -bucket=pics"
    lab.run(restore, "-prefix=a/1", "-dryRun", says="2 would be restored"), lab.run(restore, "-object=a/", code=1, says="no such object")
    lab.run(restore, "-object=a/1", says="1 restored")
    check(content(s3) == {"a/1": b"one", "a/it's -x": b"newer"}, "another object than the named one has changed")
    check(s3.expect(200, "HEAD", "pics/a/1").headers["x-amz-meta-k"] == "v", "the metadata is lost")
    lab.run(restore, "-prefix=a/", code=1, says="1 changed since")
    check(s3.get("pics/a/it's -x") == b"newer" and "b" not in s3.names("pics"), "a prefix has undone too much")
    check(s3.get("pics/a/parts") == saved["a/parts"] and s3.expect(206, "GET", "pics/a/parts", query={"partNumber": 2}).headers["ETag"] == tag,
          "the object in parts has changed")
    follow(lab, advice(lab.run(restore, "-prefix=a/it's", code=1), "-overwrite"))
    follow(lab, advice(lab.run("restore -dir=backup", code=1, says="1 absent"), "-prefix"))
    check(content(s3) == saved, "the objects differ from the backup")
    lab.run("restore -dir=backup")

    def delete_bucket():
        for name in s3.names("pics"):
            s3.expect(204, "DELETE", f"pics/{name}")
        s3.expect(204, "DELETE", "pics")
    delete_bucket(), s3.put("pics"), s3.put("pics/new", b"kept")
    follow(lab, advice(lab.run("restore -dir=backup", code=1, says="not the one that was saved"), "-prefix"), says="lacks the saved cors")
    check(content(s3) == saved | {"new": b"kept"} and len(lab.volumes("s3names_")) == 1, "the new bucket has not got the objects")
    delete_bucket(), lab.run(restore, "-object=b", says="created")
    check(content(s3) == {"b": b"three"} and b"example.org" in s3.get("pics", query={"cors": ""}), "the bucket was not created with its settings")
    delete_bucket(), lab.run(restore, says="5 objects checked"), lab.healthy()
    check(content(s3) == saved, "the deleted bucket has not come back")
    # An application that creates its bucket at the start gets the saved volume ids in a new cluster.
    with empty_cluster(lab, "new") as other:
        copy = S3(other.gateway().port)
        copy.put("pics"), copy.put("pics/new", b"kept")
        other.run("restore -missing", f"-dir={lab.base}/backup", says="5 restored"), other.healthy()
        check(content(copy) == saved | {"new": b"kept"}, "the new cluster's bucket has not got the objects")
    with empty_cluster(lab, "used") as other:
        (copy := S3(other.gateway().port)).put("other")
        for words in "5 restored", "0 restored":
            other.run(restore.replace("backup", f"{lab.base}/backup"), says=words), other.healthy()
        check(content(copy) == saved, "a cluster that has used the ids has not got the objects")
    # The names take no slot.
    with empty_cluster(lab, "tight", servers=0) as other:
        other.join(other.new_server(f"-max={len(lab.volumes('s3_'))}"))
        other.run("restore", f"-dir={lab.base}/backup", says="5 objects checked")


def lost(lab, _):
    s3 = lab.begin()
    for name in "abc":
        s3.put(f"pics/{name}", name.encode())
    lab.run("backup -dir=backup")

    def lose(prefix):
        lab.stop(server := lab.servers[0])
        for path in server.directory.glob(f"{prefix}*"):
            shutil.rmtree(path) if path.is_dir() else path.unlink()
        lab.join(server)
        text = lab.wait("the loss", lambda: lab.run("status", code=1, says="-replaceLost"))
        return advice(text, "-replaceLost").replace("<backup>", "backup")
    s3.put("pics/b", b"later"), s3.expect(204, "DELETE", "pics/c"), lab.stored_bytes()
    follow(lab, lose("s3names_"), says="2 restored"), lab.healthy()
    check(content(s3) == {name: name.encode() for name in "abc"}, "the objects are not those of the backup")
    lab.run("backup -dir=backup"), s3.put("pics/late", b"never saved")
    text = follow(lab, lose("s3_"), code=1, says='"late" is lost')
    check(s3.send("GET", "pics/late").status >= 500, "a name without data gives no error")
    follow(lab, advice(text, "-repair")), lab.healthy()
    check(content(s3) == {name: name.encode() for name in "abc"}, "the objects have not got their data back")


def overwritten(lab, _):
    s3 = lab.begin()
    s3.put("pics/a", b"saved"), s3.put("pics/b", b"saved"), lab.run("backup -dir=backup -generations=1")
    s3.put("pics/a", b"lost"), s3.put("pics/b", b"lost"), s3.put("pics/c", b"never saved")
    lab.stop(server := lab.servers[0])
    for path in server.directory.glob("s3_*"):
        path.unlink()
    lab.join(server)
    lab.wait("the loss", lambda: lab.run("status", code=1, says="-replaceLost"))
    (data,) = lab.volumes("s3_")
    lab.run("volume forget", data)
    offer = lab.run("restore -dir=backup", data, code=1, says="returns 2 lost objects")
    check(s3.send("GET", "pics/a").status >= 500, "an earlier version has come back unasked")
    for _ in range(2):
        lab.run("backup -dir=backup", code=1, says="have no data in the cluster")
    s3.put("pics/b", b"newer")
    text = follow(lab, advice(offer, "-generation=1 -damaged"), code=1, says='"a" has returned')
    follow(lab, advice(text, "-repair"))
    check(content(s3) == {"a": b"saved", "b": b"newer"}, f"the bucket has {content(s3)}")
    lab.run("backup -dir=backup"), lab.healthy()

    # The command that status prints needs no second step.
    s3.put("pics/a", b"lost again")
    lab.stop(server)
    for path in server.directory.glob("s3_*"):
        path.unlink()
    lab.join(server)
    text = lab.wait("the loss", lambda: lab.run("status", code=1, says="-replaceLost"))
    follow(lab, advice(text, "-replaceLost").replace("<backup>", "backup")), lab.healthy()
    check(content(s3) == {"a": b"saved", "b": b"newer"}, f"the bucket has {content(s3)}")


def halved(lab, _):
    s3 = lab.begin()
    s3.put("pics/a", b"a"), lab.run("backup -dir=backup -generations=1")
    for prefix in "s3_", "s3names_":
        lab.run("volume delete -yes", *lab.volumes(prefix))
        texts = [lab.run("backup -dir=backup", code=1, says="still needs it") for _ in range(2)]
        follow(lab, advice(texts[-1], "restore"))
        check(content(s3) == {"a": b"a"}, f"the volume of {prefix} has not come back")
        lab.run("backup -dir=backup"), lab.healthy()
    # The restore fails after the names, because the file with the data cannot be opened.
    (data,) = lab.volumes("s3_")
    (path,) = (lab.base / "backup/generations").glob(f"**/{data}/*.dat")
    with empty_cluster(lab, "new") as other:
        path.rename(hidden := lab.base / "hidden")
        other.run("restore", f"-dir={lab.base}/backup", code=1)
        other.run("status", code=1, says="objects without data")
        hidden.rename(path)
        other.run("restore", f"-dir={lab.base}/backup"), other.healthy()


def tree(directory):
    return {str(path.relative_to(directory)): path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def exported(lab, random):
    s3 = lab.begin()
    plain = {"a/b/c.txt": b"text", "empty": b"", "__/__/out": b"plain", "large": random.randbytes(9 * MIB + 1), "é +%.bin": b"odd"}
    for name, body in (plain | {"a/": b"", "../../out": b"inside", "gone": b"x"}).items():
        s3.put(f"pics/{name}", body)
    s3.put("other"), s3.put("other/x", b"x"), s3.expect(204, "DELETE", "pics/gone"), s3.upload("pics/unfinished", b"part")
    lab.run("backup -dir=backup")
    data = f"-dir={lab.servers[0].directory}"
    for number, source in enumerate([lab.master_flag, data, "-dir=backup"]):
        lab.offline("export", source, "-bucket=pics", f"-o=out{number}/", says='"../../out" is saved as "__/__/out~')
        found = tree(lab.base / f"out{number}")
        check(plain.items() <= found.items() and [found[name] for name in found if name not in plain] == [b"inside"], f"{source}: the tree differs")
        lab.offline("export", source, "-bucket=pics", f"-o=out{number}/", says="6 were there already")
        lab.offline("export", source, "-bucket=pics", "-prefix=a/", "-o=a.tar")
        with tarfile.open(lab.base / "a.tar") as archive:
            check(archive.getnames() == ["a/b/c.txt"], f"{source}: the archive has {archive.getnames()}")
        check(json.loads(lab.offline("export", source, "-bucket=pics", "-object=large", "-o=json"))["size"] == 9 * MIB + 1, "the listing is wrong")
        lab.offline("export", source, "-bucket=absent", "-o=none/", code=1, says="bucket absent")
        lab.offline("export", source, "-bucket=pics", "-object=larg", "-o=json", code=1, says="has no object")
    lab.stop(server := lab.servers[0])
    for path in server.directory.glob("s3_pics*.dat"):
        path.write_bytes(path.read_bytes().replace(b"inside", b"Inside"))
    lab.offline("export", data, "-bucket=pics", "-o=damaged/", code=1, says='"../../out" not exported')
    check(tree(lab.base / "damaged") == plain, "a damaged object has cost others, or was saved")


def disks(lab, _):
    lab.start(3, flags=["-defaultReplication=002"])
    s3 = S3(lab.gateway().port)
    s3.put("pics")
    for name in "changed", "deleted":
        s3.put(f"pics/{name}", b"old")
    fid = lab.wait("a file id", lambda: lab.ask("/dir/assign"))["fid"]
    away, *others = lab.servers

    def write(body):
        return lab.wait("an upload", lambda: lab.request(others[0].port, f"/{fid}", "PUT", body).status == 201)
    write(b"old")
    lab.stop(away)
    write(b"new")
    for name in "changed", "added":
        lab.wait("a put", lambda name=name: s3.expect(200, "PUT", f"pics/{name}", b"new"))
    s3.expect(204, "DELETE", "pics/deleted")
    for node in lab.masters + others:
        node.kill()

    def export(servers, *flags, **expected):
        target = Path(tempfile.mkdtemp(dir=lab.base))
        lab.offline("export", "-dir=" + ",".join(str(server.directory) for server in servers), f"-o={target}/", *flags, **expected)
        return tree(target)
    by_id = [f"-volumeId={fid.split(',')[0]}", "-fileNameFormat={{.Key}}"]
    for flags, new, old in (["-bucket=pics"], {"changed": b"new", "added": b"new"}, {"changed": b"old", "deleted": b"old"}), (by_id, {fid: b"new"}, {fid: b"old"}):
        for servers in lab.servers, lab.servers[::-1], others:
            check(export(servers, *flags) == new, f"{flags}: the export is not current")
        for servers in [away], [away, others[0]]:
            check(not export(servers, *flags, code=1, says="may be out of date"), "a refused export has written files")
        export([away], *flags, "-dryRun", code=1, says="add -force")
        check(export([away, others[0]], *flags, "-force", says="may be out of date") == new, "a forced export takes the older replica")
        check(export([away], *flags, "-force") == old, "a forced export lacks what the disk has")


def secure(lab, _):
    lab.secure()
    s3 = lab.begin()
    s3.put("pics/a", b"a")
    lab.run("backup -dir=backup"), s3.expect(204, "DELETE", "pics/a")
    # Buckets need the access of a gateway.
    program = lab.program("hosts/127.0.0.1")
    lab.program = lambda _: program
    lab.run("restore -dir=backup -missing", says="1 restored"), lab.run("export -bucket=pics -o=out/")
    check(content(s3) == tree(lab.base / "out") == {"a": b"a"}, "the object has not come back")


def clients(lab, _):
    if absent := [name for name in ("restic", "rclone") if not shutil.which(name)]:
        return skips.skip("S3 backup with real clients", f"{' and '.join(absent)} is not installed")
    s3 = lab.begin(servers=3)
    first, second = lab.nodes[-1], lab.gateway()
    s3.put("repo")
    shutil.copytree(Path(sysconfig.get_path("stdlib")) / "email", lab.base / "tree")
    (lab.base / "tree/large").write_bytes(hashlib.shake_128(b"").digest(12 * MIB))
    variables = {name: value for name, value in os.environ.items() if name != "AWS_CA_BUNDLE"} | AWS_VARIABLES | {"RESTIC_PASSWORD": "test"}

    def run(*words):
        done = subprocess.run(words, cwd=lab.base, env=variables, capture_output=True, text=True, check=False, timeout=300)
        check(done.returncode == 0, f"{words}: {done.stdout[-1000:]}{done.stderr[-2000:]}")

    def restic(gateway, *words):
        run("restic", "--no-cache", f"--repo=s3:http://{gateway.address}/repo", *words)

    def rclone(gateway, *words):
        run("rclone", "--config=", "--s3-provider=Other", "--s3-env-auth", f"--s3-endpoint=http://{gateway.address}", "--s3-upload-cutoff=5M",
            *words, "tree", ":s3:pics")
    restic(first, "init"), restic(first, "backup", "tree"), rclone(second, "sync")
    with meanwhile(lambda: restic(first, "backup", "--force", "tree"), lambda: rclone(second, "sync", "--ignore-times"),
                   lambda: threading.Event().wait(1) or lab.request(lab.leader().port, "/vol/vacuum?garbageThreshold=0")):
        for _ in range(2):
            lab.run("backup -dir=backup", says="is complete")
    with empty_cluster(lab, "new", servers=3) as other:
        say(other.run("restore", f"-dir={lab.base}/backup"))
        other.stored_bytes()
        gateway = other.gateway()
        # The backup may have the lock of a restic that was running.
        restic(gateway, "unlock", "--remove-all"), restic(gateway, "check", "--read-data"), rclone(gateway, "check", "--download")


if __name__ == "__main__":
    run_scenarios("s3-backup", __doc__, [steady, objects, lost, overwritten, halved, exported, disks, secure, clients], GatewayCluster)
