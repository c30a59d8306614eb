#!/usr/bin/env python3
"""Runs weed on small, full, read-only and missing disks.

The binary is WEED_BINARY. The disks are tmpfs mounts in a mount namespace of this script's own, and the
servers use the default ports in a network namespace of its own. That needs root or user namespaces.
"""

import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import private_network
from cells import Fault
from harness import LOOPBACK
from ledger import Ledger
from local_cluster import Cluster, Node

BINARY = os.path.abspath(os.environ.get("WEED_BINARY", ROOT / ".build/debug/weed"))
MASTER, VOLUME = 9333, 8080
TIMEOUT = 120
MARKER = "IN_PRIVATE_MOUNTS"


class Lab(Cluster):
    """A cluster on the default ports, whose servers keep their temporary files in its directory."""

    master_flag = f"-master={LOOPBACK}:{MASTER}"
    # These words come before the binary in the command of each server.
    prefix = ()

    def program(self, identity):
        return [self.weed] if identity == "client" else ["env", "-C", str(self.base), f"TMPDIR={self.base}", *self.prefix, self.weed]

    def start_master(self):
        self.masters = [self.node("master", MASTER, "-peers=none").start()]
        self.wait("a leader", lambda: self.request(MASTER, "/cluster/healthz").status == 200)

    def start_volume(self, directory):
        self.join(server := self.node("volume", VOLUME, self.master_flag, f"-dir={directory}", "-max=0", "-preStopSeconds=0"))
        return server

    def start_combined(self, port, *flags):
        """Starts a `weed server` whose master has this port."""
        self.nodes.append(node := Node([*self.program("server"), "server", *flags], self.base / f"server-{port}", port))
        self.masters.append(node.start())
        return node

    def status(self, code=None, says=""):
        return self.run("cluster status", code=code, says=says)

    def await_health(self):
        self.wait("a healthy cluster", lambda: self.status(code=0))

    def logs(self, lines=10**9):
        return "\n".join(node.log(lines) for node in self.nodes)

    def wait(self, what, condition):
        try:
            return super().wait(what, condition)
        except Fault as fault:
            fault.add_note(self.logs(15))
            raise


class Uploads(Ledger):
    """Sends every upload to the volume server on the default port, without a lookup."""

    def locate(self, method, fid):
        return [VOLUME], {}

    def is_up(self, port):
        return True


class DiskTest(unittest.TestCase):
    def setUp(self):
        self.base = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="weed-disks-")))
        self.lab = Lab(BINARY, self.base, TIMEOUT)
        self.addCleanup(self.lab.close)
        self.files = Uploads(self.lab, random.Random(), query="")

    def mount(self, path, megabytes):
        path.mkdir(parents=True, exist_ok=True)
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={megabytes}m", "none", path], check=True)
        self.addCleanup(subprocess.run, ["umount", "-l", path], capture_output=True, check=False)
        return path

    def stop(self, server):
        """Returns the exit code after SIGTERM."""
        self.assertIsNotNone(code := server.terminate(TIMEOUT), f"{server.name} did not stop")
        return code

    def check_upload(self, size):
        self.files.read_at(VOLUME, self.files.upload(1, size))

    def delete(self, fids):
        for fid in fids:
            self.assertEqual(self.lab.request(VOLUME, f"/{fid}", "DELETE").status, 202)


class Package(DiskTest):
    def test_a_tree_in_five_collections_on_2_gb(self):
        made = subprocess.run([ROOT / "tools/package", "--weed", BINARY], stdout=subprocess.PIPE, text=True, check=True)
        root = self.base / "root"
        subprocess.run(["dpkg-deb", "--extract", made.stdout.splitlines()[-1], root], check=True)
        lab = self.lab
        lab.weed, lab.prefix = str(root / "usr/bin/weed"), [f"WEED_OPTIONS={root}/usr/share/weed/weed.toml"]
        # The packaged configuration names /var/lib/weed; this namespace gets a /var/lib of its own.
        self.mount(Path("/var/lib"), 1)
        data = self.mount(Path("/var/lib/weed"), 2000)
        server = lab.start_combined(MASTER)
        lab.wait("the server", lambda: f"{LOOPBACK}:{VOLUME}".encode() in lab.request(MASTER, "/dir/status").body)
        tree = sorted(path for path in (ROOT / "Sources").rglob("*") if path.is_file())
        self.assertGreater(len(tree), 100)
        collections = ["docs", "pics", "logs", "mail", "code"]
        stored = {}
        for collection in collections:
            output = lab.run("upload", f"-collection={collection}", f"-dir={ROOT / 'Sources'}")
            stored[collection] = [entry for line in output.splitlines() for entry in json.loads(line)]
            self.assertTrue(list(data.glob(f"{collection}_*.dat")), collection)
        for ttl in "1d", "2d":
            self.files.query = f"ttl={ttl}"
            self.check_upload(1000)
        lab.await_health()
        self.stop(server)
        server.start()
        lab.await_health()
        expected = sorted((path.name, path.read_bytes()) for path in tree)
        for collection, entries in stored.items():
            found = sorted((os.path.basename(entry["fileName"]), lab.request(VOLUME, f"/{entry['fid']}").body) for entry in entries)
            self.assertTrue(found == expected, collection)


class Disks(DiskTest):
    def setUp(self):
        super().setUp()
        self.disk = self.mount(self.base / "disk", 64)
        self.lab.start_master()

    def test_a_disk_filled_with_files_can_be_vacuumed(self):
        lab, disk = self.lab, self.disk
        lab.start_volume(disk)
        fids = self.files.upload(1, 500_000)
        while b"below -minFreeSpace" not in lab.request(VOLUME, "/status").body:
            self.assertLess(len(fids), 140)
            fids += filter(None, [self.files.try_upload(500_000)])
        self.assertGreater(len(fids), 55)
        before = shutil.disk_usage(disk).free
        self.delete(fids[::3])
        del fids[::3]
        lab.run("volume vacuum -garbage=0")
        self.assertGreater(shutil.disk_usage(disk).free, before + (8 << 20))
        self.files.read_at(VOLUME, fids + self.files.upload(1, 500_000))

    def test_a_disk_filled_by_another_program_can_be_freed(self):
        lab, disk = self.lab, self.disk
        server = lab.start_volume(disk)
        fids = self.files.upload(1000, 10_000)
        subprocess.run(["dd", "if=/dev/zero", f"of={disk}/other", "bs=4k"], capture_output=True, check=False)
        self.assertEqual(shutil.disk_usage(disk).free, 0)
        server.kill()
        server.start()
        lab.await_servers()
        lab.wait("a read", lambda: lab.request(VOLUME, f"/{fids[0]}").status == 200)
        self.delete(fids)

        def is_freed():
            lab.run("volume vacuum", code=None)
            return shutil.disk_usage(disk).free > 9 << 20

        lab.wait("free space", is_freed)
        self.check_upload(1000)

    def test_a_read_only_disk_is_served_after_a_crash_and_without_indexes(self):
        lab, disk = self.lab, self.disk
        server = lab.start_volume(disk)
        fids = self.files.upload(20, 5000)
        server.kill()
        for removed in ["nothing", "*.lmdb*"]:
            subprocess.run(["mount", "-o", "remount,rw", disk], check=True)
            for path in disk.glob(removed):
                path.unlink()
            subprocess.run(["mount", "-o", "remount,ro", disk], check=True)
            server.start()
            lab.wait("a report", lambda: lab.status(says="read-only file system"))
            self.files.read_at(VOLUME, fids)
            self.assertEqual(self.stop(server), 0)

    def test_the_only_disk_is_not_mounted_and_then_replaced(self):
        lab, directory = self.lab, self.disk / "weed"
        server = lab.start_volume(directory)
        fid = self.files.upload(3, 5000)[0]
        volume = fid.split(",")[0]
        lab.wait("a record", lambda: f"volume {volume} ".encode() in lab.request(MASTER, f"/vol/directories?node={server.address}").body)
        self.stop(lab.servers.pop())
        self.stop(lab.masters.pop())
        subprocess.run(["umount", self.disk], check=True)
        lab.start_master()
        server.start()
        lab.wait("the refusal", lambda: f"{directory}: the directory is missing" in lab.logs() or directory.exists())
        self.assertFalse(directory.exists())
        server.kill()

        directory.mkdir()
        lab.join(server)
        self.check_upload(5000)
        self.assertGreaterEqual(lab.request(VOLUME, f"/{fid}").status, 500)
        lab.wait("a report", lambda: lab.status(says=f"`weed volume forget {volume} "))
        lab.status(code=1)
        # The masters' catalog still has the volume, so the server's list alone does not settle the loss.
        (directory / "missing-volumes").unlink()
        self.stop(lab.servers.pop())
        lab.join(server)
        lab.status(says=f"`weed volume forget {volume} ")
        lab.run("volume forget", volume)
        lab.await_health()


def isolate():
    """Restarts the running script in mount and network namespaces of its own, and drops the variables that configure weed."""
    if MARKER not in os.environ:
        unshare = ["unshare", "--mount", *([] if os.geteuid() == 0 else ["--map-root-user"])]
        os.execvpe("unshare", [*unshare, sys.executable, *sys.argv], {**os.environ, MARKER: "1"})
    if not private_network.enter():
        sys.exit("small_disk: cannot create a network namespace")
    for name in [name for name in os.environ if name.startswith("WEED_")]:
        del os.environ[name]


if __name__ == "__main__":
    isolate()
    # The ledger leaves its connections to the garbage collector, which would warn of each.
    unittest.main(warnings="ignore")
