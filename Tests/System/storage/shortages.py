#!/usr/bin/env python3
"""Puts a master and two volume servers through each shortage under load, and reads back every acknowledged file.

The binary is WEED_BINARY. Like small_disk.py, this needs root or user namespaces.
"""

import contextlib
import http.client
import json
import os
import random
import resource
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
import small_disk
from small_disk import ENVIRONMENT, MASTER, VOLUME, request, stop

SECOND = "127.0.0.1:8081"
SEED = int(os.environ.get("TEST_SEED", random.randrange(1 << 30)))
# The limit on threads does not apply to the machine's root, so the servers get a user of their own.
OTHER_USER = ["setpriv", f"--reuid={60000 + os.getpid() % 5000}", "--regid=60000", "--clear-groups"]
WITHOUT_PROC = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs none /proc && exec "$@"', "sh"]


def as_limited_user():
    return OTHER_USER if subprocess.run([*OTHER_USER, "true"], capture_output=True, check=False).returncode == 0 else []


class Writer(threading.Thread):
    """Uploads replicated files to the first server, over connections that it keeps."""

    def __init__(self, number):
        super().__init__(daemon=True)
        self.random = random.Random(SEED + number)
        self.connections = {address: http.client.HTTPConnection(address, timeout=30) for address in (MASTER, VOLUME)}
        self.files, self.is_done = {}, False

    def ask(self, address, method, path, body=None):
        connection = self.connections[address]
        try:
            connection.request(method, path, body, {"Content-Type": "application/octet-stream"})
            response = connection.getresponse()
            return response.status, response.read()
        except (OSError, http.client.HTTPException):
            connection.close()
            return 0, b""

    def run(self):
        while not self.is_done:
            status, answer = self.ask(MASTER, "GET", "/dir/assign?replication=001")
            if status == 200:
                fid = json.loads(answer)["fid"]
                content = self.random.randbytes(self.random.choice([100] * 10 + [20_000] * 5 + [200_000]))
                if self.ask(VOLUME, "PUT", f"/{fid}", content)[0] == 201:
                    self.files[fid] = content
            time.sleep(0.03)
        for connection in self.connections.values():
            connection.close()


class Shortages(small_disk.DiskTest):
    def begin(self, prefix=(), flags=(), log=None, mount=None):
        """Starts the cluster and the load; `prefix` runs each server."""
        self.base.chmod(0o777)
        self.prefix, self.servers = list(prefix), []
        self.directories = [self.base / name for name in ("master", "first", "second")]
        for directory in self.directories:
            directory.mkdir()
            if mount:
                subprocess.run(["mount", "-t", "tmpfs", "-o", mount, "none", directory], check=True)
                self.addCleanup(subprocess.run, ["umount", "-l", directory], check=False)
            directory.chmod(0o777)
        commands = [["master", "-peers=none", f"-mdir={self.directories[0]}"]] + [
            ["volume", f"-port={port}", f"-master={MASTER}", f"-dir={directory}", "-max=30", "-preStopSeconds=0"]
            for port, directory in zip((8080, 8081), self.directories[1:], strict=True)]
        with self.log.open("ab") as file:
            for words in commands:
                self.servers.append(subprocess.Popen(
                    [*prefix, self.binary, *words, "-ip=127.0.0.1", "-threads=2", *flags],
                    stdout=file, stderr=log or file, cwd=self.base, env=ENVIRONMENT))
                self.addCleanup(stop, self.servers[-1], signal.SIGKILL)
        self.writers = [Writer(number) for number in range(3)]
        for writer in self.writers:
            writer.start()
            self.addCleanup(setattr, writer, "is_done", True)
        self.await_writes()

    def await_writes(self):
        before = [len(writer.files) for writer in self.writers]
        self.eventually(lambda: all(len(writer.files) >= count + 10 for writer, count in zip(self.writers, before, strict=True)), "uploads")

    def check_status(self):
        status = self.status()
        self.assertEqual(status.returncode, 0, status.stdout + status.stderr)

    def await_log(self, text):
        self.eventually(lambda: text in self.log.read_text(errors="replace"), f"a log line with {text!r}")

    @contextlib.contextmanager
    def limited(self, name, soft, servers=None):
        """Lowers a limit of the running servers; `name` is an option of prlimit."""
        def change(server, *words):
            user = self.prefix if self.prefix == OTHER_USER else []
            return subprocess.run([*user, "prlimit", f"--pid={server.pid}", *words], capture_output=True, text=True, check=True).stdout

        before = {server: change(server, f"--{name}", "--output=SOFT", "--noheadings").strip() for server in servers or self.servers}
        for server in before:
            change(server, f"--{name}={soft}:")
        yield
        for server, value in before.items():
            if server.poll() is None:
                change(server, f"--{name}={value}:")

    def finish(self):
        """Checks that the servers recover by themselves, hold every acknowledged file, and stop cleanly."""
        self.assertEqual([server.poll() for server in self.servers], [None] * 3, self.log.read_text(errors="replace")[-4000:])
        self.await_writes()
        self.eventually(lambda: self.status().returncode == 0, "a healthy cluster")
        self.read_back()
        self.stop_servers()

    def read_back(self):
        for writer in self.writers:
            writer.is_done = True
        for writer in self.writers:
            writer.join()
            for fid, content in writer.files.items():
                for address in VOLUME, SECOND:
                    self.assertTrue(request("GET", f"{address}/{fid}") == (200, content), f"{fid} on {address}")

    def stop_servers(self):
        for server in reversed(self.servers):
            stop(server)
            self.assertEqual(server.returncode, 0)

    def test_clients_cannot_take_the_descriptors_of_storage_and_peers(self):
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        self.begin(["prlimit", "--nofile=400"])
        with contextlib.ExitStack() as clients:
            early = Writer(0)
            clients.callback(early.connections[MASTER].close)
            self.assertEqual(early.ask(MASTER, "GET", "/dir/status")[0], 200)
            for address in MASTER, SECOND:
                host, port = address.split(":")
                for _ in range(450):
                    client = clients.enter_context(socket.create_connection((host, int(port))))
                    with contextlib.suppress(OSError):
                        client.sendall(b"GET /1,01aabbccdd HTTP/1.1\r\nHost: a\r\n\r\n")
            self.await_log("ulimit -n")
            for address in MASTER, SECOND:
                self.eventually(lambda address=address: request("GET", f"{address}/healthz")[0] == 200, "a health check")
            status, body = request("GET", f"{SECOND}/1,01aabbccdd")
            self.assertEqual(status, 503)
            self.assertIn(b"400 file descriptors", body)
            self.await_writes()
            # A new volume needs descriptors on both servers, and a command needs a new connection.
            self.assertEqual(early.ask(MASTER, "GET", "/vol/grow?count=1&replication=001&collection=new")[0], 200)
            self.check_status()
        self.finish()

    def test_idle_grpc_clients_leave_room_for_health_checks(self):
        self.begin(["prlimit", "--nofile=400"])
        with contextlib.ExitStack() as clients:
            for _ in range(450):
                client = clients.enter_context(socket.create_connection(("127.0.0.1", 18081)))
                with contextlib.suppress(OSError):
                    client.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes([0, 0, 0, 4, 0, 0, 0, 0, 0]))
            self.await_log("ulimit -n")
            self.assertEqual(request("GET", f"{SECOND}/healthz")[0], 200)
            self.await_writes()
        self.finish()

    def test_no_descriptor_at_all(self):
        self.begin()
        with self.limited("nofile", 3):
            for address in MASTER, VOLUME, SECOND:
                host, port = address.split(":")
                socket.create_connection((host, int(port))).close()
            self.await_log("ulimit -n")
            time.sleep(6)
        self.finish()

    def test_no_threads(self):
        self.begin(as_limited_user())
        with self.limited("nproc", 1):
            # Idle workers of the runtime end after 5 s, and cannot be replaced.
            time.sleep(7)
            for name in "abc":
                self.assertEqual(request("GET", f"{MASTER}/vol/grow?count=2&replication=001&collection={name}")[0], 200)
            self.await_log("ulimit -u")
            self.await_writes()
            self.check_status()
            self.read_back()
            self.stop_servers()

    def test_no_inodes(self):
        self.begin(mount="size=1g,nr_inodes=300")
        fillers = []
        for directory in self.directories:
            while os.statvfs(directory).f_favail:
                descriptor, path = tempfile.mkstemp(dir=directory, prefix="other-")
                os.close(descriptor)
                fillers.append(path)
        self.eventually(lambda: "inodes" in self.status().stdout, "a report")
        self.assertEqual(self.status().returncode, 1)
        self.check(dict(self.writers[0].files))
        for path in fillers:
            os.unlink(path)
        self.finish()

    def test_a_master_that_its_full_disk_has_stopped_forwards_to_the_leader(self):
        disk, masters = self.mount(self.base / "state0", 4), [f"127.0.0.1:{9333 + number}" for number in range(3)]
        for number in range(3):
            self.start("server", "-ip=127.0.0.1", f"-master.port={9333 + number}", f"-volume.port={8080 + number}", f"-dir=data{number}",
                       f"-master.dir=state{number}", f"-master.peers={','.join(masters)}")
        self.eventually(lambda: all(request("GET", f"{master}/readyz")[0] == 200 for master in masters), "three masters")

        def has_stopped():
            """The master frees its reserve, and every transfer adds to its log."""
            subprocess.run(["dd", "if=/dev/zero", f"of={disk}/other", "oflag=append", "conv=notrunc"], capture_output=True, check=False)
            self.weed("raft", "transfer", f"-master={masters[1]}")
            return b"Stopped" in request("GET", f"{MASTER}/cluster/status")[1]

        self.eventually(has_stopped, "the master's stop")
        for _ in range(2):
            self.eventually(lambda: request("GET", f"{MASTER}/dir/assign")[0] == 200, "an assign through the stopped master")
            self.eventually(lambda: self.weed("raft", "transfer", f"-master={masters[1]}").returncode == 0, "another leader")
        self.assertEqual(request("GET", f"{MASTER}/readyz")[0], 503)
        self.eventually(lambda: "cannot keep its state" in (text := self.status().stdout) and "Restart it" not in text, "the cause alone")
        (disk / "other").unlink()
        self.eventually(lambda: self.status().returncode == 0, "a healthy cluster")

    def test_status_names_one_nearly_full_disk_of_several(self):
        small, large = self.mount(self.base / "small", 256), self.mount(self.base / "large", 2000)
        self.start_master()
        self.start("volume", "-ip=127.0.0.1", f"-master={MASTER}", f"-dir={small},{large}", "-minFreeSpace=1MiB")
        self.store_some(1, 1000)
        self.assertNotIn("little space", self.status().stdout)
        (small / "other").write_bytes(bytes(shutil.disk_usage(small).free - (6 << 20)))
        text = self.eventually(lambda: "1 disk has little space left" in (text := self.status().stdout) and text, "a note")
        self.assertIn(f"{VOLUME}, {small}: ", text)
        self.check_status()
        (small / "other").unlink()
        self.eventually(lambda: "little space" not in self.status().stdout, "the note's end")

    def test_a_limit_on_the_file_size(self):
        self.begin()
        # The log is a file too, and must stay below the limit.
        with self.limited("fsize", 100_000, self.servers[2:]):
            self.eventually(lambda: "ulimit -f" in self.status().stdout, "a report")
            self.assertEqual(self.status().returncode, 1)
            self.check(dict(self.writers[0].files))
        # The volumes whose writes have failed stay read-only until a restart.
        self.await_writes()
        self.read_back()
        self.stop_servers()

    def test_an_impossible_preallocation_is_no_fault_of_the_directory(self):
        self.begin()
        request("GET", f"{MASTER}/vol/grow?count=1&collection=huge&preallocate={1 << 62}")
        time.sleep(3)
        self.assertNotIn("takes no writes", self.log.read_text(errors="replace"))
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
        with open(self.base / "pipe", "wb") as log:
            self.begin(flags=["-v=4"], log=log)
        self.finish()

    def test_commands_name_the_limit(self):
        self.begin()
        limits = [(f"--nofile={count}", "ulimit -n") for count in range(4, 24)] + [(f"--nproc={count}", "ulimit -u") for count in (1, 2, 4)]
        # A user's threads count together, so the commands would take each other's.
        runs = [
            (text, subprocess.Popen(
                [*(["setpriv", f"--reuid={50000 + number}"] if as_limited_user() else []), "prlimit", limit,
                 self.binary, "status", f"-master={MASTER}"],
                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env=ENVIRONMENT))
            for number, (limit, text) in enumerate(limits)]
        for text, run in runs:
            output, _ = run.communicate(timeout=small_disk.TIMEOUT)
            self.assertTrue(run.returncode == 0 or run.returncode > 0 and text in output, (run.args, run.returncode, output))
        self.finish()


if __name__ == "__main__":
    os.environ["TEST_SEED"] = str(SEED)
    small_disk.isolate()
    print(f"seed {SEED}", flush=True)
    unittest.main()
