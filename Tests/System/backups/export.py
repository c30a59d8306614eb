#!/usr/bin/env python3
"""`weed export` and `weed fix` on the volumes of a real server; archives are read by GNU tar.

The binary is $WEED_BINARY.
"""
import contextlib
import gzip
import json
import os
import random
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from local_cluster import Cluster, Node

WEED = os.environ.get("WEED_BINARY", str(ROOT / ".build/debug/weed"))
BY_ID = "-fileNameFormat={{.Key}}"


def tree(directory):
    return {str(path.relative_to(directory)): path.read_bytes() for path in directory.rglob("*") if path.is_file()}


class Export(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.data, self.scratch = self.root / "data", self.root / "scratch"
        self.scratch.mkdir()
        self.random = random.Random(1)
        self.cluster = self.enterContext(contextlib.closing(Cluster(WEED, self.root, timeout=60)))
        master_port, self.port = self.cluster.free_port(), self.cluster.free_port()
        self.dir = f"-dir={self.data}"
        self.server = Node([WEED, "server", "-ip=127.0.0.1", self.dir, "-volume.max=20", "-volume.preStopSeconds=0",
                            f"-master.port={master_port}", f"-volume.port={self.port}"], self.data, master_port)
        # The one process is both the master and the volume server.
        self.cluster.nodes = self.cluster.masters = self.cluster.servers = [self.server]
        self.master = self.cluster.master_flag
        self.start()

    def tearDown(self):
        self.assertEqual(list(self.scratch.iterdir()), [])

    def start(self):
        self.server.start()
        self.first = self.cluster.wait("a file id", lambda: self.cluster.ask("/dir/assign?count=1000"))["fid"]
        self.volume, self.count = self.first.split(",")[0], 0

    def stop(self):
        self.assertEqual(self.server.terminate(60), 0)

    def request(self, method, path, body=None, headers=None):
        answer = self.cluster.request(self.port, path, method, body, **headers or {})
        self.assertLess(answer.status, 300, f"{method} {path}: {answer.body[:400]}")
        return answer.body

    def upload(self, body, name=b"a.jpg", mime=b"image/jpeg", fid=None):
        """Stores a file; all of one start are in one volume."""
        if fid is None:
            key = int(self.first.split(",")[1][:-8], 16) + self.count
            fid, self.count = f"{self.volume},{key:02x}{self.first[-8:]}", self.count + 1
        head = b'--X\r\nContent-Disposition: form-data; name="file"; filename="%s"\r\nContent-Type: %s\r\n\r\n'
        self.request("POST", f"/{fid}", head % (name, mime) + body + b"\r\n--X--\r\n",
                     {"Content-Type": "multipart/form-data; boundary=X"})
        return fid

    def fill(self, count):
        bodies = [self.random.randbytes(3000) for _ in range(count)]
        return {self.upload(body): body for body in bodies}

    def weed(self, *arguments, code=0, stdout=subprocess.PIPE):
        done = subprocess.run([WEED, *arguments], stdout=stdout, stderr=subprocess.PIPE, timeout=120, cwd=self.root,
                              env={**os.environ, "TMPDIR": str(self.scratch)}, check=False)
        self.errors = done.stderr.decode(errors="replace")
        self.assertEqual(done.returncode, code, self.errors)
        return done.stdout

    def exported(self, *flags, code=0, tar=False):
        target = Path(tempfile.mkdtemp(dir=self.root))
        archive = self.weed("export", *flags, "-o=-" if tar else f"-o={target}", code=code)
        if tar:
            done = subprocess.run(["tar", "-x", "-C", target], input=archive, capture_output=True, check=False)
            self.assertEqual((done.returncode, done.stderr), (0, b""))
        return tree(target)

    def listing(self, *flags):
        return [json.loads(line) for line in self.weed("export", self.dir, "-o=json", *flags).splitlines()]

    def damage(self, offset, count):
        with open(self.data / f"{self.volume}.dat", "r+b") as file:
            file.seek(offset)
            file.write(b"\xee" * count)

    def remove_indexes(self):
        for path in [*self.data.glob("*.lmdb*"), *self.data.glob("*.idx")]:
            path.unlink()

    def test_every_kind_of_file_online_and_offline(self):
        files = self.fill(5)
        gone, replaced = list(files)[:2]
        self.request("DELETE", f"/{gone}")
        del files[gone]
        files[self.upload(b"new", fid=replaced)] = b"new"
        files[self.upload(b"")] = b""
        large = self.random.randbytes(700_000)
        files[self.upload(large)] = large
        text = self.upload(b"text " * 200_000, b"a.txt", b"text/plain")
        files[text] = b"text " * 200_000
        one = f"-volumeId={self.volume}"
        self.assertEqual(self.exported(self.master, one, BY_ID), files)
        self.assertEqual(self.exported(self.master, BY_ID, "-gzip=unpack", tar=True), files)
        self.assertEqual(self.exported(self.dir, BY_ID), files)
        self.stop()
        before = tree(self.data)
        archived = self.exported(self.dir, one, BY_ID, tar=True)
        archived[text] = gzip.decompress(archived.pop(f"{text}.gz"))
        self.assertEqual(archived, files)
        self.assertEqual({row["fid"] for row in self.listing()}, set(files))
        self.assertEqual([row["fid"] for row in self.listing("-deleted") if row["deleted"]], [gone, replaced, gone])
        self.assertEqual(len(self.listing("-limit=2")), 2)
        self.assertEqual([row["size"] for row in self.listing("-newer=2999-01-01T00:00:00")], [0])
        self.assertEqual(tree(self.data), before)
        self.remove_indexes()
        self.assertEqual(self.exported(self.dir, BY_ID), files)

    def test_chunked_files(self):
        body = self.random.randbytes(2_500_000) + b"text " * 300_000
        (self.root / "big.txt").write_bytes(body)
        fid = json.loads(self.weed("upload", self.master, "-maxMB=1", "big.txt"))[0]["fid"]
        for source, tar in (self.master, False), (self.dir, False), (self.dir, True):
            self.assertEqual(self.exported(source, BY_ID, tar=tar)[fid], body)
        chunk = json.loads(self.request("GET", f"/{fid}?cm=false"))["chunks"][1]["fid"]
        self.request("DELETE", f"/{chunk}")
        for source in self.master, self.dir:
            files = self.exported(source, BY_ID, code=1)
            self.assertIn(f"{fid} not exported", self.errors)
            self.assertNotIn(fid, files)
            self.assertIn(chunk.encode(), files[f"{fid}.manifest"])

    def test_names_stay_inside_and_lose_no_file(self):
        names = [(b"same", b"a/b"), (b"same", b"a/b"), (b"b", b"a/."), (b"x", b"a/b/same"), (b"up", b"../../.."),
                 (b"root", bytes(self.root)), ("é".encode() * 127, b"a/" + b"m" * 200),
                 (b"through", b"link/x"), (b"link", b"./."), (b"line\x1b", b"a/b")]
        bodies = [self.random.randbytes(100) for _ in names]
        for body, (name, mime) in zip(bodies, names, strict=True):
            self.upload(body, name, mime)
        flags = self.dir, "-fileNameFormat={{.Mime}}/{{.Name}}"
        archived = self.exported(*flags, tar=True)
        self.assertCountEqual(archived.values(), bodies)
        # the server stores names as UTF-8, so other bytes come from the format
        odd = os.fsdecode(b"\xff" * 150)
        for tar in False, True:
            self.assertIn(f"{odd}/same", self.exported(self.dir, "-fileNameFormat=" + odd + "/{{.Name}}", tar=tar))
        target, outside = self.root / "deep/er/target", self.root / "outside"
        target.mkdir(parents=True)
        outside.mkdir()
        (target / "link").symlink_to(outside)
        for _ in range(2):
            self.weed("export", *flags, f"-o={target}")
            self.assertCountEqual(tree(target).values(), bodies)
        self.assertEqual(list(outside.iterdir()), [])
        self.assertNotIn(b"\x1b", self.weed("export", self.dir))
        self.weed("export", *flags, f"-o={self.data}", code=1)

    def test_unwritable_output(self):
        self.fill(2)
        with open("/dev/full", "wb") as full:
            self.weed("export", self.dir, "-o=-", stdout=full, code=1)
            self.assertIn("No space left", self.errors)
            self.weed("export", self.dir, stdout=full, code=1)
        self.weed("export", self.dir, "-o=missing/a.tar", code=1)
        self.weed("export", self.dir, "-o=data.log/", code=1)
        self.weed("export", self.dir, "-o=a.tar.gz", code=2)

    def test_damage_costs_only_the_damaged_files(self):
        files = self.fill(8)
        self.stop()
        rows = self.listing()
        self.damage(rows[1]["start"] + 100, 1)
        self.damage(rows[4]["start"], 40)
        self.damage(rows[7]["start"] + 100, 1)
        lost = [rows[index]["fid"] for index in (1, 4, 7)]
        intact = {fid: body for fid, body in files.items() if fid not in lost}
        for tar in False, True:
            self.assertEqual(self.exported(self.dir, BY_ID, code=1, tar=tar), intact)
            for fid in lost:
                self.assertRegex(self.errors, f"{fid[:-8]}.{{8}} not exported")
        self.start()
        self.assertEqual(self.exported(self.master, BY_ID, code=1), intact)
        self.assertIn("files not exported: 3", self.errors)
        self.stop()
        self.remove_indexes()
        self.assertEqual(self.exported(self.dir, BY_ID, code=1), intact)
        self.assertIn("may reappear", self.errors)

    def test_fix(self):
        files = self.fill(4)
        gone = next(iter(files))
        self.request("DELETE", f"/{gone}")
        del files[gone]
        files.update(self.fill(2))
        self.weed("fix", self.data, code=78)
        self.assertIn(f"in use by pid {self.server.pid}", self.errors)
        self.stop()
        data = self.data / f"{self.volume}.dat"
        with open(data, "r+b"):
            for command, code in [(["fix", data], 1), (["compact", self.dir], 1), (["compact", self.dir, "-dryRun"], 78),
                                  (["index", "export", self.dir, "-offsetBytes=4"], 78)]:
                self.weed(*command, code=code)
                self.assertIn("in use by another process", self.errors)
        self.remove_indexes()
        self.assertIn(b"5 files indexed, .idx written", self.weed("fix", "-offsetBytes=4", data))
        self.assertEqual(data.with_suffix(".idx").stat().st_size, 7 * 16)
        self.weed("index", "verify", self.dir, f"-volumeId={self.volume}")

        self.damage(next(row["start"] for row in self.listing("-deleted") if row["name"] == "*tombstone"), 32)
        self.weed("fix", self.data, code=1)
        self.assertEqual(self.exported(self.dir, BY_ID, code=1), files)
        self.remove_indexes()
        self.weed("fix", data, code=1)
        self.assertIn("-ignoreError", self.errors)
        self.assertEqual(list(self.data.glob("*.lmdb*")), [])
        self.weed("fix", "-ignoreError", data)
        self.assertIn("may be back", self.errors)
        self.start()
        for fid, body in files.items():
            self.assertEqual(self.request("GET", f"/{fid}"), body)


if __name__ == "__main__":
    unittest.main()
