#!/usr/bin/env python3
"""Puts a master and two volume servers through each shortage under load, and reads back every acknowledged file.

The binary is WEED_BINARY. Like small_disk.py, this needs root or user namespaces.
"""

import contextlib
import os
import random
import resource
import shutil
import socket
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
import small_disk
from harness import LOOPBACK
from small_disk import MASTER, VOLUME

SECOND = 8081
SEED = int(os.environ.get("TEST_SEED", random.randrange(1 << 30)))
# The limit on threads does not apply to the machine's root, so the servers get a user of their own.
OTHER_USER = ["setpriv", f"--reuid={60000 + os.getpid() % 5000}", "--regid=60000", "--clear-groups"]
WITHOUT_PROC = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs none /proc && exec "$@"', "sh"]


def as_limited_user():
    return OTHER_USER if subprocess.run([*OTHER_USER, "true"], capture_output=True, check=False).returncode == 0 else []


class Writer(small_disk.Uploads):
    """Uploads files to the first server, over connections that it keeps."""

    def step(self):
        self.try_upload(self.random.choice([100] * 10 + [20_000] * 5 + [200_000]))

    def read_back(self, port):
        self.read_at(port, list(self.acknowledged))


class Shortages(small_disk.DiskTest):
    def begin(self, prefix=(), flags=(), mount=None):
        """Starts the cluster and the load; `prefix` runs each server."""
        lab, flags = self.lab, ["-threads=2", *flags]
        self.base.chmod(0o777)
        lab.prefix = prefix
        lab.masters = [lab.node("master", MASTER, "-peers=none", *flags)]
        lab.servers = [lab.node("volume", port, lab.master_flag, "-max=30", "-preStopSeconds=0", *flags) for port in (VOLUME, SECOND)]
        for node in lab.nodes:
            if mount:
                subprocess.run(["mount", "-t", "tmpfs", "-o", mount, "none", node.directory], check=True)
                self.addCleanup(subprocess.run, ["umount", "-l", node.directory], check=False)
            node.directory.chmod(0o777)
            node.start()
        self.writers = [Writer(lab, random.Random(SEED + number), "replication=001") for number in range(3)]
        self.load = self.enterContext(contextlib.ExitStack())
        for writer in self.writers:
            self.load.enter_context(writer.traffic(per_second=33))
        self.await_writes()

    def await_writes(self):
        goals = {writer: len(writer.acknowledged) + 10 for writer in self.writers}
        self.lab.wait("uploads", lambda: all(len(writer.acknowledged) >= goal for writer, goal in goals.items()))

    def await_log(self, text):
        self.lab.wait(f"a log line with {text!r}", lambda: text in self.lab.logs())

    @contextlib.contextmanager
    def limited(self, name, soft, servers=None):
        """Lowers a limit of the running servers; `name` is an option of prlimit."""
        def change(server, *words):
            user = OTHER_USER if self.lab.prefix == OTHER_USER else []
            return subprocess.run([*user, "prlimit", f"--pid={server.pid}", *words], capture_output=True, text=True, check=True).stdout

        before = {server: change(server, f"--{name}", "--output=SOFT", "--noheadings").strip() for server in servers or self.lab.nodes}
        for server in before:
            change(server, f"--{name}={soft}:")
        yield
        for server, value in before.items():
            if server.is_running():
                change(server, f"--{name}={value}:")

    def finish(self):
        """Checks that the servers recover by themselves, hold every acknowledged file, and stop cleanly."""
        self.assertTrue(all(node.is_running() for node in self.lab.nodes), self.lab.logs(15))
        self.await_writes()
        self.lab.await_health()
        self.read_back()
        self.stop_servers()

    def read_back(self):
        self.load.close()
        for writer in self.writers:
            for port in VOLUME, SECOND:
                writer.read_back(port)

    def stop_servers(self):
        for node in reversed(self.lab.nodes):
            self.assertEqual(self.stop(node), 0)

    def test_clients_cannot_take_the_descriptors_of_storage_and_peers(self):
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        self.begin(["prlimit", "--nofile=400"])
        with contextlib.ExitStack() as clients:
            early = clients.enter_context(contextlib.closing(self.lab.client(MASTER)))
            self.assertEqual(early.request("GET", "/dir/status").status, 200)
            connection = early.socket
            for port in MASTER, SECOND:
                for _ in range(450):
                    client = clients.enter_context(socket.create_connection((LOOPBACK, port)))
                    with contextlib.suppress(OSError):
                        client.sendall(b"GET /1,01aabbccdd HTTP/1.1\r\nHost: a\r\n\r\n")
            self.await_log("ulimit -n")
            for port in MASTER, SECOND:
                self.lab.wait("a health check", lambda port=port: self.lab.request(port, "/healthz").status == 200)
            answer = self.lab.request(SECOND, "/1,01aabbccdd")
            self.assertEqual(answer.status, 503)
            self.assertIn(b"400 file descriptors", answer.body)
            self.await_writes()
            # A new volume needs descriptors on both servers, and a command needs a new connection.
            self.assertEqual(early.request("GET", "/vol/grow?count=1&replication=001&collection=new").status, 200)
            self.assertIs(early.socket, connection, "the master has closed the early connection")
            self.lab.status(code=0)
        self.finish()

    def test_idle_grpc_clients_leave_room_for_health_checks(self):
        self.begin(["prlimit", "--nofile=400"])
        with contextlib.ExitStack() as clients:
            for _ in range(450):
                client = clients.enter_context(socket.create_connection((LOOPBACK, SECOND + 10000)))
                with contextlib.suppress(OSError):
                    client.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes([0, 0, 0, 4, 0, 0, 0, 0, 0]))
            self.await_log("ulimit -n")
            self.assertEqual(self.lab.request(SECOND, "/healthz").status, 200)
            self.await_writes()
        self.finish()

    def test_no_descriptor_at_all(self):
        self.begin()
        with self.limited("nofile", 3):
            for port in MASTER, VOLUME, SECOND:
                socket.create_connection((LOOPBACK, port)).close()
            self.await_log("ulimit -n")
            time.sleep(6)
        self.finish()

    def test_no_threads(self):
        self.begin(as_limited_user())
        with self.limited("nproc", 1):
            # Idle workers of the runtime end after 5 s, and cannot be replaced.
            time.sleep(7)
            for name in "abc":
                self.assertEqual(self.lab.request(MASTER, f"/vol/grow?count=2&replication=001&collection={name}").status, 200)
            self.await_log("ulimit -u")
            self.await_writes()
            self.lab.status(code=0)
            self.read_back()
            self.stop_servers()

    def test_no_inodes(self):
        self.begin(mount="size=1g,nr_inodes=300")
        fillers = []
        for directory in (node.directory for node in self.lab.nodes):
            while os.statvfs(directory).f_favail:
                descriptor, path = tempfile.mkstemp(dir=directory, prefix="other-")
                os.close(descriptor)
                fillers.append(path)
        self.lab.wait("a report", lambda: self.lab.status(says="inodes"))
        self.lab.status(code=1)
        self.writers[0].read_back(VOLUME)
        for path in fillers:
            os.unlink(path)
        self.finish()

    def test_a_master_that_its_full_disk_has_stopped_forwards_to_the_leader(self):
        lab, disk = self.lab, self.mount(self.base / "state0", 4)
        masters = [f"{LOOPBACK}:{MASTER + number}" for number in range(3)]
        for number in range(3):
            lab.start_combined(MASTER + number, f"-ip={LOOPBACK}", f"-master.port={MASTER + number}", f"-volume.port={VOLUME + number}",
                               f"-dir=data{number}", f"-master.dir=state{number}", f"-master.peers={','.join(masters)}")
        lab.wait("three masters", lambda: all(lab.request(master.port, "/readyz").status == 200 for master in lab.masters))
        transfer = ["raft", "transfer", f"-master={masters[1]}"]

        def has_stopped():
            """The master frees its reserve, and every transfer adds to its log."""
            subprocess.run(["dd", "if=/dev/zero", f"of={disk}/other", "oflag=append", "conv=notrunc"], capture_output=True, check=False)
            lab.offline(*transfer, code=None)
            return b"Stopped" in lab.request(MASTER, "/cluster/status").body

        lab.wait("the master's stop", has_stopped)
        for _ in range(2):
            lab.wait("an assign through the stopped master", lambda: lab.request(MASTER, "/dir/assign").status == 200)
            lab.wait("another leader", lambda: lab.offline(*transfer))
        self.assertEqual(lab.request(MASTER, "/readyz").status, 503)
        lab.wait("the cause alone", lambda: "Restart it" not in lab.status(says="cannot keep its state"))
        (disk / "other").unlink()
        lab.await_health()

    def test_status_names_one_nearly_full_disk_of_several(self):
        small, large = self.mount(self.base / "small", 256), self.mount(self.base / "large", 2000)
        lab = self.lab
        lab.start_master()
        lab.join(server := lab.node("volume", VOLUME, lab.master_flag, f"-dir={small},{large}", "-minFreeSpace=1MiB"))
        self.files.upload(1, 1000)
        self.assertNotIn("little space", lab.status())
        (small / "other").write_bytes(bytes(shutil.disk_usage(small).free - (6 << 20)))
        self.assertIn(f"{server.address}, {small}: ", lab.wait("a note", lambda: lab.status(says="1 disk has little space left")))
        lab.status(code=0)
        (small / "other").unlink()
        lab.wait("the note's end", lambda: "little space" not in lab.status())

    def test_a_limit_on_the_file_size(self):
        self.begin()
        # The log is a file too, and must stay below the limit.
        with self.limited("fsize", 100_000, self.lab.servers[1:]):
            self.lab.wait("a report", lambda: self.lab.status(says="ulimit -f"))
            self.lab.status(code=1)
            self.writers[0].read_back(VOLUME)
        # The volumes whose writes have failed stay read-only until a restart.
        self.await_writes()
        self.read_back()
        self.stop_servers()

    def test_an_impossible_preallocation_is_no_fault_of_the_directory(self):
        self.begin()
        self.lab.request(MASTER, f"/vol/grow?count=1&collection=huge&preallocate={1 << 62}")
        time.sleep(3)
        self.assertNotIn("takes no writes", self.lab.logs())
        self.finish()

    def test_no_proc(self):
        self.begin(WITHOUT_PROC)
        time.sleep(3)
        self.finish()

    def test_a_blocked_log(self):
        os.mkfifo(self.base / "pipe")
        pipe = os.open(self.base / "pipe", os.O_RDWR | os.O_NONBLOCK)
        self.addCleanup(os.close, pipe)
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(pipe, b"\n")
        self.begin(["sh", "-c", 'exec "$@" 2>pipe', "sh"], ["-v=4"])
        self.finish()

    def test_commands_name_the_limit(self):
        self.begin()
        limits = [(f"--nofile={count}", "ulimit -n") for count in range(4, 24)] + [(f"--nproc={count}", "ulimit -u") for count in (1, 2, 4)]
        # A user's threads count together, so the commands would take each other's.
        runs = [
            (text, subprocess.Popen(
                [*(["setpriv", f"--reuid={50000 + number}"] if as_limited_user() else []), "prlimit", limit,
                 self.lab.weed, "status", self.lab.master_flag],
                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
            for number, (limit, text) in enumerate(limits)]
        for text, run in runs:
            output, _ = run.communicate(timeout=small_disk.TIMEOUT)
            self.assertTrue(run.returncode == 0 or run.returncode > 0 and text in output, (run.args, run.returncode, output))
        self.finish()


if __name__ == "__main__":
    os.environ["TEST_SEED"] = str(SEED)
    small_disk.isolate()
    print(f"seed {SEED}", flush=True)
    # The ledger leaves its connections to the garbage collector, which would warn of each.
    unittest.main(warnings="ignore")
