#!/usr/bin/env python3
"""Rewinds buckets with `weed bucket rewind`, and lists versions with `weed bucket history`.

    disaster   on three machines, a job overwrites or deletes a tree and a restic repository; servers restart and vacuum, and both come back
    objects    content, metadata and parts return for an object, a prefix and a bucket; a rewind is repeated, resumed and rewound
    losses     vacuumed data is named, and a time before a vacuum of the names is refused
    damaged    a damaged record leaves earlier versions in doubt, which -approximate accepts
    beside     changes during a rewind stay, and an unread replica or an empty selection is reported
    times      the ways to write a time
    room       a rewind that would fill the disk is refused
    stored     the marks in a stored names volume, and a vacuum by a release without marks

The binary is WEED_BINARY. The servers use free ports on loopback, and the small disk is in a mount namespace of this script's own.
"""

import datetime
import json
import os
import re
import shutil
import signal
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
from cells import check, run
from harness import LOOPBACK, Client, upload
from local_cluster import run_scenarios
from loop_disk import enter_private_mounts
from s3_client import AWS_VARIABLES, S3, GatewayCluster
from skips import skip
from tmpfs import mount_tmpfs

MIB = 1 << 20
FIXTURES = ROOT / "Tests/Fixtures/buckets"


class Lab(GatewayCluster):
    def tool(self, *words, code=0):
        """Runs a client without the settings of whoever runs this check."""
        environment = {"PATH": os.environ["PATH"], "HOME": str(self.base), "RESTIC_PASSWORD": "test", **AWS_VARIABLES}
        return self.finish(subprocess.Popen(list(map(str, words)), cwd=self.base, env=environment, text=True, errors="replace",
                                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT), code)

    def json(self, command, *words, code=0):
        done = self.outcome("bucket", command, self.master_flag, "-o=json", *words)
        check(done.returncode == code, f"{command} {words}: exit {done.returncode}\n{done.stdout[-2000:]}{done.stderr}")
        return json.loads(done.stdout)

    def rewind(self, *words, code=0):
        """Returns the status of each name."""
        return {row["name"]: row["status"] for row in self.json("rewind", *words, code=code)}

    def vacuum(self, prefix):
        self.healthy()
        self.run("volume vacuum -garbageThreshold=0", *self.volumes(prefix))


def moment():
    """Returns a flag with a time between the last change and the next."""
    time.sleep(0.01)
    now = datetime.datetime.now(datetime.UTC).isoformat()
    time.sleep(0.01)
    return f"-to={now}"


def state(s3, bucket="pics"):
    """Returns the content and the stored headers of each object."""
    def read(name):
        reply = s3.expect(200, "GET", f"{bucket}/{name}", headers={"x-amz-checksum-mode": "ENABLED"})
        return reply.body, {key.lower(): value for key, value in reply.headers.items() if not re.search("(?i)date|modified|-id", key)}
    return {name: read(name) for name in s3.names(bucket)}


def disaster(lab, random):
    if missing := [name for name in ("rclone", "restic") if not shutil.which(name)]:
        return skip("s3-rewind disaster", f"it needs {', '.join(missing)}")
    lab.start(3, 3, ["-defaultReplication=002", "-vacuumIntervalSeconds=2", "-vacuumDelaySeconds=86400"])
    lab.keys(creator=["Create", "Read", "List"])
    s3 = S3(lab.gateway().port)
    s3.put("tree"), s3.put("backups")
    tree = Path(shutil.copytree(ROOT / "docs", lab.base / "tree"))
    for package in "asyncio", "email", "encodings", "xml":
        shutil.copytree(Path(sysconfig.get_path("stdlib"), package), tree / package)
    (tree / "large.bin").write_bytes(random.randbytes(12 * MIB))
    rclone = "rclone", "--s3-provider=Other", "--s3-env-auth", f"--s3-endpoint=http://{LOOPBACK}:{s3.port}", "--s3-upload-cutoff=8M"
    restic = "restic", "--no-cache", f"--repo=s3:http://{LOOPBACK}:{s3.port}/backups"
    lab.tool(*rclone, "sync", tree, ":s3:tree"), lab.tool(*restic, "init"), lab.tool(*restic, "backup", tree)
    paths = [f"{bucket}/{name}" for bucket in ("tree", "backups") for name in s3.names(bucket)]
    random.shuffle(paths)

    def spoil(path, job=s3, results=(204, 200)):
        # The tree is only overwritten, so that no delete holds back the vacuum of its names.
        if path.startswith("backups/") and len(path) % 2:
            job.expect(results[0], "DELETE", path)
        else:
            job.expect(results[1], "PUT", path, b"junk")

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda path: spoil(path, S3(s3.port, "creator"), ["AccessDenied"] * 2), paths))
    lab.tool(*rclone, "check", "--download", tree, ":s3:tree"), lab.tool(*restic, "check", "--read-data")

    # The first server misses the time of the rewind, and the second a part of the job.
    first, second, _ = sorted(lab.servers, key=lambda server: server.address)
    s3.put("tree/late.txt", b"outdated")
    lab.stop(first)
    (tree / "late.txt").write_bytes(b"late"), s3.put("tree/late.txt", b"late")
    before = moment()
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(spoil, ["tree/late.txt", *paths[::3]]))
        lab.join(first), lab.healthy(), lab.stop(second)
        list(pool.map(spoil, paths[1::3]))
        lab.join(second), lab.healthy()
        list(pool.map(spoil, paths[2::3]))
    lab.tool(*rclone, "check", "--download", tree, ":s3:tree", code=1)
    (leader := lab.leader()).kill(), leader.start()
    lab.await_servers(), lab.healthy()

    # An ordinary file's overwrite is not protected, so its vacuum shows that the periodic one has run.
    place = lab.ask("/dir/assign?collection=control")
    for _ in range(3):
        check(upload(Client(int(place["url"].rpartition(":")[2])), place["fid"], random.randbytes(MIB)).status == 201, "the upload fails")
    lab.wait("the periodic vacuum", lambda: all(path.stat().st_size < 2 * MIB for path in lab.base.glob("*/control_*.dat")))
    lab.healthy()
    for bucket in "tree", "backups":
        lab.run("bucket sweep -wait=3s", bucket)
    restored = {f"{bucket}/{name}": status for bucket in ("tree", "backups") for name, status in lab.rewind(before, bucket).items()}
    check(restored == dict.fromkeys(["tree/late.txt", *paths], "restored"), f"{len(restored)} names of {len(paths) + 1} are reported")
    lab.tool(*rclone, "check", "--download", tree, ":s3:tree"), lab.tool(*restic, "check", "--read-data")


def objects(lab, random):
    s3 = lab.begin()
    headers = {"content-type": "text/x-a", "cache-control": "max-age=7", "x-amz-meta-a": "b", "x-amz-checksum-crc32": "y/Q5Jg=="}
    s3.put("pics/a/meta", b"123456789", headers=headers), s3.put("pics/a/headers", b"same", headers={"x-amz-meta-a": "b"})
    for name in "a/gone", "b", "b2", "same", "\x1b[2J\n":
        s3.put(f"pics/{name}", name.encode())
    s3.put("pics/empty"), s3.put("pics/old", b"old"), s3.expect(204, "DELETE", "pics/old")
    query, document = s3.upload("pics/large", random.randbytes(5 * MIB), b"end")
    s3.expect(200, "POST", "pics/large", document, query)
    good, before = state(s3), moment()
    for name in "a/meta", "b", "b", "b2", "empty", "large", "new", "new", "old", "brief", "\x1b[2J\n":
        s3.put(f"pics/{name}", random.randbytes(9))
    s3.put("pics/same", b"same"), s3.expect(204, "DELETE", "pics/a/gone"), s3.expect(204, "DELETE", "pics/brief")
    s3.put("pics/a/headers", headers={"x-amz-copy-source": "pics/a/headers", "x-amz-metadata-directive": "REPLACE"})
    bad = state(s3)

    check(len(lab.json("rewind", "-dryRun", before, "pics")) == 8 and state(s3) == bad, "the dry run has another plan, or changes objects")
    check("\x1b" not in lab.run("bucket rewind -dryRun", before, "pics", says='"b": would be restored'), "a name controls the terminal")
    versions = lab.json("history", "pics", "b")
    check([row["state"] for row in versions] == ["restorable", "restorable", "current"] and versions[0]["bytes"] == 1, f"the history is {versions}")
    check([row["state"] for row in lab.json("history", "pics/a/gone")] == ["restorable", "deleted"], "the history lacks the delete")
    lab.run("bucket history pics never", code=1, says='no version of "never"')

    undo = re.search(r"undo this rewind, use (\S+)", lab.run("bucket rewind -object=b", f"-to={versions[0]['time']}", "pics", says="1 restored"))[1]
    check(state(s3) == bad | {"b": good["b"]}, "-object selects other objects")
    check(lab.rewind(before, "-prefix=a/", "pics") == dict.fromkeys(["a/meta", "a/headers", "a/gone"], "restored"), "-prefix selects other objects")
    lab.run("bucket rewind", before, "pics", says="2 created since")
    check(state(s3) == bad | good, "the content or the metadata differs")
    check(s3.expect(206, "GET", "pics/large", query={"partNumber": 2}).body == b"end", "the parts are lost")
    check(lab.rewind(before, "pics") == {}, "a second rewind changes objects")
    lab.rewind(undo, "pics")
    check(state(s3) == good | bad, "the rewind cannot be rewound")

    names = [f"many/{number}" for number in range(300)]
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda name: s3.put(f"pics/{name}", name.encode()), names))
        good, before = state(s3), moment()
        list(pool.map(lambda name: s3.put(f"pics/{name}", b"junk"), names))
    with lab.spawn("bucket", "rewind", lab.master_flag, before, "pics") as command:
        next(line for line in command.stdout if line.endswith(": restored\n"))
        command.kill()
    # A swap that the first command has sent may still arrive, and is then reported as a client's change.
    lab.wait("the rest of the rewind", lambda: lab.run("bucket rewind", before, "pics"))
    check(state(s3) == good, "an interrupted rewind is not finished")
    lab.run("bucket check pics")


def losses(lab, _):
    s3 = lab.begin()
    s3.put("pics/a", b"a"), s3.put("pics/b", b"b")
    before = moment()
    s3.put("pics/a", b"junk")
    lab.wait("the delete of the old chunk", lambda: any(row["garbageBytes"] for row in lab.listed() if row["collection"] == "s3_pics"))
    lab.vacuum("s3_")
    s3.put("pics/b", b"junk")
    lab.run("bucket rewind -within=2 pics", code=2, says="such as"), lab.run("bucket rewind -object=typo", before, "pics", code=1, says="no object")
    lab.run("bucket set pics -quota=1B")
    lab.wait("the quota", lambda: lab.run("bucket rewind -dryRun", before, "pics", code=1, says="weed bucket set pics -quota="))
    lab.run("bucket set pics -quota=none")
    lab.run("bucket rewind -dryRun", before, "pics", code=1, says='"a": cannot be brought back')
    check([row["state"] for row in lab.json("history", "pics", "a")] == ["lost", "current"], "the history offers vacuumed data")
    lab.run("bucket rewind -dryRun", f"-to={lab.json('info', 'pics')['rewindsTo']}", "pics", says='"b": would be restored')
    check(lab.rewind(before, "pics", code=1) == {"a": "lost", "b": "restored"}, "the loss is not named")
    check((s3.get("pics/a"), s3.get("pics/b")) == (b"junk", b"b"), "a loss has changed an object, or kept another from returning")
    lab.vacuum("s3names_")
    lab.servers[0].kill(), lab.servers[0].start(), lab.healthy()
    s3.put("pics/b", b"junk")
    earliest = re.search(r"history before (\S+);", lab.run("bucket rewind", before, "pics", code=1, says="nothing was changed"))[1]
    check(lab.rewind(f"-to={earliest}", "pics") == {"b": "restored"} and s3.get("pics/b") == b"b", "the offered time does not work")
    s3.expect(204, "DELETE", "pics/a"), lab.vacuum("s3names_"), s3.expect(204, "DELETE", "pics/b")
    check("1 restored" in lab.run("bucket undelete -within=1h pics", code=1, says="a vacuum has dropped"), "the later delete is not undone")
    lab.run("bucket undelete -within=1h -object=b pics", says="0 restored")


def damaged(lab, _):
    s3 = lab.begin()
    s3.put("pics/a", b"good"), s3.put("pics/tmp"), s3.expect(204, "DELETE", "pics/tmp")
    (server := lab.servers[0]).terminate()
    (path,) = server.directory.glob("s3names_pics*.dat")
    data = bytearray(path.read_bytes())
    # This bit is in the size of the deleted record, which comes 12 bytes after its cookie.
    data[data.rindex(b"s3nm", 0, data.index(b"\0\3tmp")) + 14] ^= 4
    path.write_bytes(data), server.start(), lab.healthy()
    before = moment()
    lab.wait("a put", lambda: s3.put("pics/a", b"junk"))
    lab.run("bucket rewind", before, "pics", code=1, says="-approximate restores")
    lab.run("bucket rewind -approximate", before, "pics", code=1, says="1 restored")
    check(s3.get("pics/a") == b"good", "the readable version is not back")
    lab.run("bucket undelete -within=1h pics", code=1, says="damage may hide")


def beside(lab, _):
    lab.start(3, flags=["-defaultReplication=002"])
    s3 = S3(lab.gateway().port)
    for path in "pics", "pics/spoiled", "pics/put", "pics/deleted":
        s3.put(path, b"old" * ("/" in path))
    before = moment()
    s3.put("pics/spoiled", b"junk")
    lab.run("bucket rewind -prefix=typo", before, "pics", says="no object matches")
    lab.run("bucket undelete -within=1h -prefix=typo pics", says="no object that was deleted")
    with lab.spawn("bucket", "rewind", lab.master_flag, before, "pics") as command:
        command.stdout.readline(), command.send_signal(signal.SIGSTOP)
        try:
            s3.put("pics/put", b"new"), s3.expect(204, "DELETE", "pics/deleted")
        finally:
            command.send_signal(signal.SIGCONT)
        output = command.stdout.read()
    check((s3.names("pics"), s3.get("pics/put"), s3.get("pics/spoiled")) == (["put", "spoiled"], b"new", b"old"), f"a change is undone: {output}")
    # The command can have made its last plan before it was stopped.
    check(command.returncode == ("changed meanwhile" in output), f"exit {command.returncode}: {output}")

    lab.stop(server := lab.servers[0])
    lab.wait("a put", lambda: s3.put("pics/spoiled", b"junk"))
    lab.run("bucket rewind -object=spoiled", before, "pics", code=1, says="1 replica of the names could not be read")
    lab.run("bucket undelete -within=1h pics", code=1, says="1 replica of the names could not be read")
    check((s3.get("pics/spoiled"), s3.get("pics/deleted")) == (b"old", b"old"), "what the other replicas know is not restored")
    lab.join(server), lab.healthy()
    lab.run("bucket rewind -object=spoiled", before, "pics", says="0 restored")


def times(lab, _):
    lab.begin()

    def understood(text, code=0):
        done = subprocess.run([lab.weed, "bucket", "rewind", lab.master_flag, "-dryRun", f"-to={text}", "pics"], text=True, capture_output=True,
                              env=os.environ | {"TZ": "CET-1CEST,M3.5.0,M10.5.0/3"}, check=False)
        check(done.returncode == code, f"{text!r}: exit {done.returncode}: {done.stderr}")
        return done.stderr if code else re.search(r"pics to (\S+),", done.stderr)[1]

    for text in ("2024-01-31 14:30", "2024/1/31 2:30 PM", "2024-01-31T13:30:00Z", "2024-01-31 13:30:00 UTC", "2024-01-31T08:30-05:00", "1706707800",
                 "2024-01-31 19:00:00 +0530 IST", "2024-01-31 13:30:00 +0000 UTC", "2024-01-31 15:30 UTC+2", "Wed, 31 Jan 2024 13:30:00 GMT",
                 "Wed Jan 31 14:30:00 CET 2024", "January 31, 2024 at 14:30"):
        check((found := understood(text)) == "2024-01-31T14:30:00+01:00", f"{text!r} is read as {found}")
    for text, wanted in {"2024-07-01": "2024-07-01T00:00:00+02:00", "2024-07-01 12am": "2024-07-01T00:00:00+02:00",
                         "2024-07-01T10:00:00.25Z": "2024-07-01T12:00:00.250+02:00", "2024-10-27 02:30 CET": "2024-10-27T02:30:00+01:00"}.items():
        check((found := understood(text)) == wanted, f"{text!r} is read as {found}")
    for text, least, most in ("90 minutes ago", 5400, 6000), ("yesterday 9pm", 2 * 3600, 29 * 3600), ("0:00 UTC", 0, 25 * 3600):
        found = datetime.datetime.fromisoformat(understood(text)).timestamp()
        check(least <= time.time() - found <= most, f"{text!r} is another time")
    for text in "", "noon", "01/02/2024", "01-02-2024", "2024-02-30", "25:00", "13pm", "monday 9:00", "2h", "2M ago", "9:00 PST", "2024-03-31 02:30", "0001-01-01":
        understood(text, code=2)
    check("+02:00 or 2024-10-27T02:30:00+01:00" in understood("2024-10-27 02:30", code=2), "a repeated hour is not explained")
    check("in the future" in understood("2200-01-01", code=1), "a future time is not explained")
    lab.run("bucket rewind pics", code=2, says="-to or -within")
    lab.run("bucket rewind -within=1h pics", says="created later")
    lab.run("bucket rewind -within=1h other", code=1, says="no bucket other")


def room(lab, random):
    if not CAN_MOUNT:
        return skip("s3-rewind room", "it needs the right to mount")
    (disk := lab.base / "disk").mkdir()
    mount_tmpfs(disk, 128)
    try:
        lab.start(0)
        lab.join(lab.new_server(f"-dir={disk}/weed"))
        s3, content = S3(lab.gateway().port), random.randbytes(35 * MIB)
        s3.put("pics"), s3.put("pics/a", content)
        before = moment()
        s3.put("pics/a", random.randbytes(35 * MIB))
        lab.wait("a heartbeat", lambda: lab.run("bucket rewind -dryRun", before, "pics", code=1, says="80% full"))
        lab.run("bucket rewind", before, "pics", code=1, says="80% full")
        check(s3.get("pics/a") != content, "a refused rewind has changed the object")
        check(lab.rewind("-force", before, "pics") == {"a": "restored"} and s3.get("pics/a") == content, "-force does not restore the object")
    finally:
        lab.close()
        run(["umount", "--lazy", str(disk)])


def write_fixture(lab):
    """Stores one replica of a bucket that was vacuumed, and that has then missed two versions."""
    lab.start(3, flags=["-defaultReplication=002"])
    s3, flags = S3(lab.gateway().port), {}

    def put(version):
        s3.put("marks/a", version.encode())
        flags[version] = moment()
    s3.put("marks"), put("vacuumed"), put("first"), lab.vacuum("s3names_"), put("last before")
    lab.stop(server := lab.servers[0]), put("missed"), put("copied"), lab.join(server), lab.healthy()
    flags["copied"] = moment()
    put("current"), server.terminate(), lab.close()
    (times_file := server.directory / "times.json").write_text(json.dumps(flags))
    with tarfile.open(FIXTURES / "history.tar.gz", "w:gz") as archive:
        archive.add(times_file, times_file.name)
        for path in server.directory.glob("s3*.dat"):
            # The second byte is the replication.
            path.write_bytes(b"\3\0" + path.read_bytes()[2:])
            archive.add(path, path.name)


def stored(lab, _):
    """With S3_WRITE_FIXTURE=1, this first stores the bucket."""
    if os.environ.get("S3_WRITE_FIXTURE"):
        write_fixture(Lab(lab.weed, lab.base / "fixture"))
    lab.start(0, flags=["-vacuumIntervalSeconds=0"])
    server = lab.new_server()
    shutil.unpack_archive(FIXTURES / "history.tar.gz", server.directory)
    shutil.unpack_archive(FIXTURES / "bucket.tar.gz", earlier := lab.base / "earlier")
    # The other fixture has no marks, and gets the compaction revision 1.
    names = next(earlier.glob("s3names*.dat"))
    content = names.read_bytes()
    (server.directory / names.name.replace("_1.dat", "_9.dat")).write_bytes(content[:5] + b"\1" + content[6:])
    flags = json.loads((server.directory / "times.json").read_text())
    lab.join(server), lab.healthy()
    s3 = S3(lab.gateway().port)
    for version in "first", "copied", "current":
        lab.rewind(flags[version], "marks")
        check(s3.get("marks/a") == version.encode(), f"{version!r} does not return")
    lab.run("bucket rewind", flags["vacuumed"], "marks", code=1, says="a vacuum has dropped")
    lab.run("bucket rewind", flags["missed"], "marks", code=1, says="were behind")

    before = moment()
    s3.put("pics/empty", b"junk")
    server.kill(), server.start(), lab.healthy()
    lab.run("bucket rewind", flags["current"], "pics", code=1, says="a vacuum has dropped")
    check(lab.rewind(before, "pics") == {"empty": "restored"}, "the history does not begin with the upgrade")


if __name__ == "__main__":
    CAN_MOUNT = enter_private_mounts()
    run_scenarios("s3-rewind", __doc__, [disaster, objects, losses, damaged, beside, times, room, stored], Lab)
