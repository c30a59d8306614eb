#!/usr/bin/env python3
"""Runs weed on small, full, read-only and missing disks.

The binary is WEED_BINARY. The disks are tmpfs mounts in a mount namespace of this script's own, and the
servers use the default ports in a network namespace of its own. That needs root or user namespaces.
"""

import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.error
import urllib.request
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import private_network

BINARY = os.path.abspath(os.environ.get("WEED_BINARY", ROOT / ".build/debug/weed"))
MASTER, VOLUME = "127.0.0.1:9333", "127.0.0.1:8080"
TIMEOUT = 120
MARKER = "IN_PRIVATE_MOUNTS"
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("WEED_")}
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def request(method, url, body=None):
    """The status and the body; status 0 when nothing answers."""
    headers = {"Content-Type": "application/octet-stream"} if body is not None else {}
    try:
        with OPENER.open(urllib.request.Request(f"http://{url}", body, headers, method=method), timeout=TIMEOUT) as answer:
            return answer.status, answer.read()
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.read()
    except OSError:
        return 0, b""


def stop(process, how=signal.SIGTERM):
    if process.poll() is None:
        process.send_signal(how)
    process.wait(TIMEOUT)


class DiskTest(unittest.TestCase):
    def setUp(self):
        self.binary = BINARY
        self.base = Path(tempfile.mkdtemp(prefix="weed-disks-"))
        self.addCleanup(shutil.rmtree, self.base)
        self.log = self.base / "log"
        self.log.touch()

    def mount(self, path, megabytes):
        path.mkdir(parents=True, exist_ok=True)
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={megabytes}m", "none", path], check=True)
        self.addCleanup(subprocess.run, ["umount", "-l", path], capture_output=True, check=False)
        return path

    def start(self, *words, **environment):
        with self.log.open("ab") as log:
            process = subprocess.Popen(
                [self.binary, *words], stdout=log, stderr=log, cwd=self.base,
                env={**ENVIRONMENT, "TMPDIR": str(self.base), **environment},
            )
        self.addCleanup(stop, process, signal.SIGKILL)
        return process

    def weed(self, *words):
        return subprocess.run(
            [self.binary, *words], capture_output=True, text=True, check=False, cwd=self.base, env=ENVIRONMENT, timeout=600
        )

    def eventually(self, condition, what):
        deadline = time.monotonic() + TIMEOUT
        while not (found := condition()):
            if time.monotonic() > deadline:
                self.fail(f"{what}: not within {TIMEOUT} s\n{self.log.read_text(errors='replace')[-4000:]}")
            time.sleep(0.2)
        return found

    def start_master(self):
        process = self.start("master", "-ip=127.0.0.1", "-peers=none", f"-mdir={self.base}/master")
        self.eventually(lambda: request("GET", f"{MASTER}/cluster/healthz")[0] == 200, "a leader")
        return process

    def start_volume(self, directory, joins=True):
        process = self.start("volume", "-ip=127.0.0.1", f"-master={MASTER}", f"-dir={directory}", "-max=0", "-preStopSeconds=0")
        if joins:
            self.eventually(lambda: VOLUME.encode() in request("GET", f"{MASTER}/dir/status")[1], "a volume server")
        return process

    def store(self, size, query=""):
        """The id and the content of a new file; None if it is refused."""
        status, answer = request("GET", f"{MASTER}/dir/assign?{query}")
        if status != 200:
            return None
        fid, content = json.loads(answer)["fid"], os.urandom(size)
        return (fid, content) if request("PUT", f"{VOLUME}/{fid}", content)[0] == 201 else None

    def store_some(self, count, size, query=""):
        return dict(self.eventually(lambda: self.store(size, query), "an upload") for _ in range(count))

    def check(self, files):
        for fid, content in files.items():
            self.assertTrue(request("GET", f"{VOLUME}/{fid}") == (200, content), fid)

    def status(self):
        return self.weed("cluster", "status", f"-master={MASTER}")


class Package(DiskTest):
    def test_a_tree_in_five_collections_on_2_gb(self):
        made = subprocess.run([ROOT / "tools/package", "--weed", BINARY], stdout=subprocess.PIPE, text=True, check=True)
        root = self.base / "root"
        subprocess.run(["dpkg-deb", "--extract", made.stdout.splitlines()[-1], root], check=True)
        self.binary = root / "usr/bin/weed"
        # The packaged configuration names /var/lib/weed; this namespace gets a /var/lib of its own.
        self.mount(Path("/var/lib"), 1)
        data = self.mount(Path("/var/lib/weed"), 2000)
        server = self.start("server", WEED_OPTIONS=str(root / "usr/share/weed/weed.toml"))
        self.eventually(lambda: VOLUME.encode() in request("GET", f"{MASTER}/dir/status")[1], "the server")
        tree = sorted(path for path in (ROOT / "Sources").rglob("*") if path.is_file())
        self.assertGreater(len(tree), 100)
        collections = ["docs", "pics", "logs", "mail", "code"]
        stored = {}
        for collection in collections:
            done = self.weed("upload", f"-master={MASTER}", f"-collection={collection}", f"-dir={ROOT / 'Sources'}")
            self.assertEqual(done.returncode, 0, done.stderr)
            stored[collection] = [entry for line in done.stdout.splitlines() for entry in json.loads(line)]
            self.assertTrue(list(data.glob(f"{collection}_*.dat")), collection)
        self.check(self.store_some(1, 1000, "ttl=1d") | self.store_some(1, 1000, "ttl=2d"))
        self.eventually(lambda: self.status().returncode == 0, "a healthy cluster")
        stop(server)
        self.start("server", WEED_OPTIONS=str(root / "usr/share/weed/weed.toml"))
        self.eventually(lambda: self.status().returncode == 0, "a healthy cluster after a restart")
        expected = sorted((path.name, path.read_bytes()) for path in tree)
        for collection, entries in stored.items():
            found = sorted((os.path.basename(entry["fileName"]), request("GET", f"{VOLUME}/{entry['fid']}")[1]) for entry in entries)
            self.assertTrue(found == expected, collection)


class Disks(DiskTest):
    def test_a_disk_filled_with_files_can_be_vacuumed(self):
        disk = self.mount(self.base / "disk", 64)
        self.start_master()
        self.start_volume(disk)
        files = self.store_some(1, 500_000)
        while b"below -minFreeSpace" not in request("GET", f"{VOLUME}/status")[1]:
            self.assertLess(len(files), 140)
            files.update(filter(None, [self.store(500_000)]))
        self.assertGreater(len(files), 55)
        before = shutil.disk_usage(disk).free
        for fid in list(files)[::3]:
            self.assertEqual(request("DELETE", f"{VOLUME}/{fid}")[0], 202)
            del files[fid]
        self.assertEqual(self.weed("volume", "vacuum", "-garbage=0", f"-master={MASTER}").returncode, 0)
        self.assertGreater(shutil.disk_usage(disk).free, before + (8 << 20))
        self.check(files | self.store_some(1, 500_000))

    def test_a_disk_filled_by_another_program_can_be_freed(self):
        disk = self.mount(self.base / "disk", 64)
        self.start_master()
        server = self.start_volume(disk)
        files = self.store_some(1000, 10_000)
        subprocess.run(["dd", "if=/dev/zero", f"of={disk}/other", "bs=4k"], capture_output=True, check=False)
        self.assertEqual(shutil.disk_usage(disk).free, 0)
        stop(server, signal.SIGKILL)
        self.start_volume(disk)
        self.eventually(lambda: request("GET", f"{VOLUME}/{next(iter(files))}")[0] == 200, "a read")
        for fid in files:
            self.assertEqual(request("DELETE", f"{VOLUME}/{fid}")[0], 202)
        self.eventually(
            lambda: self.weed("volume", "vacuum", f"-master={MASTER}") and shutil.disk_usage(disk).free > 9 << 20, "free space"
        )
        self.check(self.store_some(1, 1000))

    def test_a_read_only_disk_is_served_after_a_crash_and_without_indexes(self):
        disk = self.mount(self.base / "disk", 64)
        self.start_master()
        server = self.start_volume(disk)
        files = self.store_some(20, 5000)
        stop(server, signal.SIGKILL)
        for removed in ["nothing", "*.lmdb*"]:
            subprocess.run(["mount", "-o", "remount,rw", disk], check=True)
            for path in disk.glob(removed):
                path.unlink()
            subprocess.run(["mount", "-o", "remount,ro", disk], check=True)
            server = self.start_volume(disk, joins=False)
            self.eventually(lambda: "read-only file system" in self.status().stdout, "a report")
            self.check(files)
            stop(server)
            self.assertEqual(server.returncode, 0)

    def test_the_only_disk_is_not_mounted_and_then_replaced(self):
        directory = self.mount(self.base / "disk", 64) / "weed"
        master = self.start_master()
        server = self.start_volume(directory)
        fid = next(iter(self.store_some(3, 5000)))
        self.eventually(lambda: f"volume {fid.split(',')[0]} ".encode() in request("GET", f"{MASTER}/vol/directories?node={VOLUME}")[1], "a record")
        stop(server)
        stop(master)
        subprocess.run(["umount", directory.parent], check=True)
        self.start_master()
        self.assertEqual(self.start_volume(directory, joins=False).wait(TIMEOUT), 78)
        self.assertIn(f"{directory} is missing", self.log.read_text())
        self.assertFalse(directory.exists())

        directory.mkdir()
        server = self.start_volume(directory)
        self.check(self.store_some(1, 5000))
        self.assertGreaterEqual(request("GET", f"{VOLUME}/{fid}")[0], 500)
        volume = fid.split(",")[0]
        self.eventually(lambda: f"`weed volume forget {volume} " in self.status().stdout, "a report")
        self.assertEqual(self.status().returncode, 1)
        # The masters' catalog still has the volume, so the server's list alone does not settle the loss.
        (directory / "missing-volumes").unlink()
        stop(server)
        self.start_volume(directory)
        self.assertIn(f"`weed volume forget {volume} ", self.status().stdout)
        forgotten = self.weed("volume", "forget", f"-master={MASTER}", volume)
        self.assertEqual(forgotten.returncode, 0, forgotten.stderr)
        self.eventually(lambda: self.status().returncode == 0, "a healthy cluster")


def isolate():
    """Restarts the running script in mount and network namespaces of its own."""
    if MARKER not in os.environ:
        unshare = ["unshare", "--mount", *([] if os.geteuid() == 0 else ["--map-root-user"])]
        os.execvpe("unshare", [*unshare, sys.executable, *sys.argv], {**os.environ, MARKER: "1"})
    if not private_network.enter():
        sys.exit("small_disk: cannot create a network namespace")


if __name__ == "__main__":
    isolate()
    unittest.main()
