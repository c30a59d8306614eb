#!/usr/bin/env python3
"""`weed index`, `weed compact` and LMDB scripts beside real servers.

The binary is $WEED_BINARY. Tests that change users or PID namespaces need root and are skipped without.
"""
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import skips
from cells import check
from local_cluster import Cluster, Node

WEED = os.environ.get("WEED_BINARY", str(ROOT / ".build/debug/weed"))
NOBODY = 65534
needs_root = unittest.skipUnless(os.geteuid() == 0, "needs root")

# Begins a transaction on argv[1], as mdb_stat or Python's lmdb would, and hangs.
SCRIPT = """
import ctypes, sys
lmdb, env, txn = ctypes.CDLL("liblmdb.so.0"), ctypes.c_void_p(), ctypes.c_void_p()
flags = 0 if sys.argv[2] == "write" else 0x20000
assert lmdb.mdb_env_create(ctypes.byref(env)) == 0
assert lmdb.mdb_env_open(env, sys.argv[1].encode(), flags | 0x204000, 0o600) == 0  # NOSUBDIR, NOTLS
assert lmdb.mdb_txn_begin(env, None, flags, ctypes.byref(txn)) == 0
while sys.argv[2] == "fill" and lmdb.mdb_txn_begin(env, None, flags, ctypes.byref(txn)) == 0:
    pass
print("inside", flush=True)
sys.stdin.read()
"""


def as_user(user):
    """Returns the words that run a command as this user."""
    return [] if user is None else ["setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups"]


class Inspection(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.root.chmod(0o755)
        self.data, self.index = self.root / "data", self.root / "index"
        self.log = self.data / "raft/data.mdb"
        self.flags = [f"-dir={self.data}", f"-dir.idx={self.index}"]
        self.cluster = Cluster(WEED, self.root, timeout=60)
        self.addCleanup(self.cluster.close)
        self.master, self.volume, self.metrics = (self.cluster.free_port() for _ in range(3))
        self.server = Node([], self.data, self.master)
        self.cluster.nodes = self.cluster.servers = [self.server]

    def start(self, user=None, prefix=()):
        """Returns the id of a first upload. The server has a process group, because `unshare` passes no signal on."""
        self.server.start(["setsid", "env", "-C", self.root, *prefix, *as_user(user), self.cluster.weed, "server", "-ip=127.0.0.1",
                           f"-dir={self.data}", "-volume.max=40", f"-volume.dir.idx={self.index}",
                           f"-master.port={self.master}", f"-volume.port={self.volume}", f"-metricsPort={self.metrics}"])
        return self.cluster.wait("an upload", self.upload)

    def stop(self):
        os.killpg(self.server.pid, signal.SIGTERM)
        self.assertEqual(self.server.process.process.wait(60), 0)
        self.assertNotIn("shutdown cleanup failed", self.server.log(10**9))

    def request(self, port, method, path, body=None):
        answer = self.cluster.request(port, path, method, body, **{"Content-Type": "application/octet-stream"})
        check(answer.status < 300, f"{method} {path}: {answer.status} {answer.body!r}")
        return answer.body

    def assign(self, count=1):
        return json.loads(self.request(self.master, "GET", f"/dir/assign?collection=pics&count={count}"))["fid"]

    def upload(self, fid=None, body=b"hello"):
        fid = fid or self.assign()
        self.request(self.volume, "POST", f"/{fid}", body)
        return fid

    def weed(self, *arguments, code=0, user=None):
        done = subprocess.run([*as_user(user), self.cluster.weed, *arguments], capture_output=True, text=True, timeout=120,
                              cwd=self.root, umask=0o077, check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout

    def listing(self, *flags, user=None):
        text = self.weed("index", "list", *self.flags, "-o", "json", *flags, user=user)
        return [json.loads(line) for line in text.splitlines()]

    def index_of(self, fid):
        return next(self.index.glob(f"pics_{fid.split(',')[0]}.*.lmdb"))

    def script(self, path, mode, prefix=()):
        script = self.enterContext(subprocess.Popen([*prefix, sys.executable, "-c", SCRIPT, str(path), mode],
                                                    stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.assertEqual(script.stdout.readline(), b"inside\n")
        return script

    def commit(self, times):
        """Each new volume is at least one commit to the Raft log."""
        for _ in range(times):
            self.request(self.master, "GET", "/vol/grow?count=1&collection=scratch")
            self.request(self.master, "GET", "/col/delete?collection=scratch")

    def hand_over(self):
        """Makes the directories those of a service user, who can run the binary."""
        self.cluster.weed = shutil.copy(WEED, self.root)
        for directory in self.data, self.index:
            directory.mkdir()
            os.chown(directory, NOBODY, NOBODY)

    def test_commands_find_volumes_and_print_json(self):
        fid = self.start()
        volume = f"-volumeId={fid.split(',')[0]}"
        first = self.assign(5)
        for number in range(5):
            self.upload(f"{first}_{number}")
        self.request(self.volume, "DELETE", f"/{fid}")
        rows = self.listing()
        self.assertEqual(sorted(row["state"] for row in rows), ["deleted"] + ["live"] * 5)
        self.assertEqual([row["fid"] for row in self.listing("-state=deleted")], [fid])
        key = int(first.split(",")[1][:-8], 16)
        self.assertEqual([row["key"] for row in self.listing(f"-from={first}_1", f"-to={key + 2:#x}")],
                         [key + 1, key + 2])
        self.assertEqual(len(self.weed("index", "list", *self.flags).splitlines()), 7)
        found = json.loads(self.weed("index", "get", *self.flags, "-o", "json", fid))
        self.assertIn({name: found[name] for name in rows[0]}, rows)
        stats = json.loads(self.weed("index", "stats", *self.flags, "-o", "json"))
        self.assertEqual(sum(one["files"] for one in stats), 5)
        self.weed("index", "stats", f"-dir={self.data}", volume, code=78)
        self.weed("index", "stats", *self.flags, "-volumeId=999", code=1)
        self.weed("compact", *self.flags, code=78)
        self.stop()
        report = json.loads(self.weed("compact", f"-dir={self.root},{self.data}", self.flags[1], "-o", "json"))
        self.assertEqual(sum(one["recordsAfter"] for one in report), 5)
        self.index_of(fid).unlink()
        results = json.loads(self.weed("index", "verify", *self.flags, "-o", "json", code=1))
        self.assertEqual([one["volume"] for one in results if "error" in one], [int(fid.split(",")[0])])
        self.assertEqual(len(results), len(report))

    def test_compact_skips_a_volume_with_too_little_garbage(self):
        def compact(*flags):
            """Returns whether the volume was rewritten, which the preview must have known."""
            words = "compact", *self.flags, f"-volumeId={fid.split(',')[0]}", *flags
            preview, before = self.weed(*words, "-dryRun"), data.stat().st_ino
            result = json.loads(self.weed(*words, "-o", "json"))
            self.assertEqual([result["isSkipped"], "would be skipped" in preview], [data.stat().st_ino == before] * 2)
            return not result["isSkipped"]

        self.start()
        fid = self.assign(10)
        for number in range(10):
            self.upload(f"{fid}_{number}", os.urandom(10_000))
        for number in range(4):
            self.request(self.volume, "DELETE", f"/{fid}_{number}")
        self.stop()
        data = self.data / f"pics_{fid.split(',')[0]}.dat"
        self.weed("compact", *self.flags, "-garbageThreshold=30", code=2)
        self.assertEqual([compact("-garbageThreshold=0.5"), compact("-garbageThreshold=0.3"), compact(), compact("-force")],
                         [False, True, False, True])
        # A volume that has lost its end is read-only until it is compacted, which is needed once.
        os.truncate(data, data.stat().st_size - 15_000)
        self.assertEqual([compact("-garbageThreshold=0.5") for _ in range(2)], [True, False])

    def test_the_raft_log_is_read_while_the_master_runs(self):
        def entries(*flags):
            return json.loads(self.weed("raft", "log", f"-mdir={self.data}", "-o", "json", *flags))["entries"]

        def metric(name):
            lines = self.request(self.metrics, "GET", "/metrics").decode().splitlines()
            return float(next(line for line in lines if line.startswith(f"{name} ")).split()[1])

        self.start()
        self.commit(3)
        running = entries()
        self.assertEqual([entry["index"] for entry in running], list(range(1, len(running) + 1)))
        self.assertEqual((running[0]["type"], len(running[0]["members"])), ("genesis", 1))
        self.assertEqual((metric("weed_raft_has_leader"), metric("weed_raft_term")), (1, running[-1]["term"]))
        self.assertGreaterEqual(metric("weed_raft_last_index"), len(running))
        text = self.weed("raft", "log", f"-mdir={self.data}")
        for expected in f"voter 127.0.0.1:{self.master}", "allocate 1 volume id", "of scratch":
            self.assertIn(expected, text)
        self.assertIn(f"127.0.0.1:{self.master}", self.weed("raft", "status", f"-mdir={self.data}"))
        self.stop()
        self.assertEqual([entry["content"] for entry in entries("-from=3")][:len(running) - 2], [entry["content"] for entry in running[2:]])
        self.weed("raft", "log", f"-mdir={self.index}", code=78)
        # A reader that took the lock would write its pid there, and keep a master from starting.
        (lock := self.log.with_name("owner.lock")).unlink()
        self.weed("raft", "status", f"-mdir={self.data}"), entries()
        self.assertFalse(lock.exists())
        whole = self.log.read_bytes()
        for page in range(2, len(whole) // 4096):
            self.log.write_bytes(whole[:page * 4096 + 10] + bytes(range(256)) * 15 + whole[page * 4096 + 3850:])
            self.weed("config", "master", f"-mdir={self.data}")

    def test_a_missing_data_file_is_not_overlooked(self):
        data = self.data / f"pics_{self.start().split(',')[0]}.dat"
        self.stop()
        data.unlink()
        for command in ["index", "verify"], ["index", "stats"], ["compact"], ["export", "-o=all.tar"]:
            self.weed(*command, *self.flags, code=1)
        data.with_suffix(".held").touch()
        self.weed("index", "verify", *self.flags, code=1)
        data.with_suffix(".vif").unlink()
        self.weed("index", "verify", *self.flags)

    def test_closed_and_full_output(self):
        self.start()
        reader, writer = os.pipe()
        os.close(reader)
        with open(writer, "wb") as closed, open("/dev/full", "wb") as full:
            for command in "list", "stats":
                for output, code, text in (closed, 0, b""), (full, 1, b"No space left on device"):
                    done = subprocess.run([WEED, "index", command, *self.flags], stdout=output,
                                          stderr=subprocess.PIPE, timeout=60, check=False)
                    self.assertEqual(done.returncode, code)
                    self.assertIn(text, done.stderr)

    def test_commands_beside_uploads_and_vacuums(self):
        fid = self.start()
        kept = {self.upload() for _ in range(20)} | {fid}
        done = threading.Event()

        def load():
            while not done.is_set():
                for size in [100] * 20 + [300_000]:
                    self.request(self.volume, "DELETE", "/" + self.upload(body=os.urandom(size)))
                self.request(self.master, "GET", "/vol/vacuum?garbageThreshold=0.001")

        thread = threading.Thread(target=load)
        thread.start()
        try:
            revisions = 0
            while thread.is_alive() and revisions < 8:
                self.weed("index", "verify", *self.flags)
                self.assertLessEqual(kept, {row["fid"] for row in self.listing("-state=live")})
                stats = json.loads(self.weed("index", "stats", *self.flags, "-o", "json"))
                revisions = sum(one["revision"] for one in stats)
            self.assertTrue(thread.is_alive())
        finally:
            done.set()
            thread.join()

    def test_hung_and_killed_readers_leave_no_growing_log(self):
        self.start()
        killed = self.script(self.log, "read")
        killed.kill()
        killed.wait()
        self.script(self.log, "read")
        before = self.log.stat().st_size
        self.commit(100)
        self.assertLess(self.log.stat().st_size - before, 1 << 20)
        self.stop()
        self.start()

    def test_write_transactions_block_neither_commits_nor_stop_nor_start(self):
        fid = self.start()
        for path in self.log, self.index_of(fid):
            self.script(path, "write")
        self.commit(2)
        self.stop()
        self.assertEqual([(row["fid"], row["indexed"]) for row in self.listing()], [(fid, True)])
        self.script(self.log, "write")
        self.start()
        self.assertEqual(self.request(self.volume, "GET", f"/{fid}"), b"hello")

    def test_a_full_reader_table_stops_nothing(self):
        fid = self.start()
        for path in self.log, self.index_of(fid):
            self.script(path, "fill")
        self.commit(2)
        self.assertEqual([row["fid"] for row in self.listing()], [fid])
        self.stop()
        self.assertTrue(all(row["indexed"] for row in self.listing()))

    @needs_root
    def test_lock_files_of_another_user_stop_nothing(self):
        self.hand_over()
        fid = self.start(NOBODY)
        self.stop()
        for path in self.log, self.index_of(fid):
            Path(f"{path}-lock").unlink()
            self.script(path, "read")
        self.start(NOBODY)
        self.upload(fid, b"changed")
        self.stop()
        self.assertTrue(all(row["indexed"] for row in self.listing(user=NOBODY - 1)))

    @needs_root
    def test_same_pid_in_another_namespace_stops_nothing(self):
        prefix = ["unshare", "--pid", "--fork", "--kill-child"]
        if subprocess.run([*prefix, "true"], check=False).returncode:
            self.skipTest("no PID namespaces")
        fid = self.start(prefix=prefix)
        self.script(self.index_of(fid), "read", prefix)
        self.stop()
        self.assertTrue(all(row["indexed"] for row in self.listing()))

    @needs_root
    def test_root_leaves_everything_to_the_service(self):
        self.hand_over()
        fid = self.start(NOBODY)
        self.stop()
        for path in self.data.glob("*.dat"):
            path.chmod(0o640)
        commands = [("index", "verify", *self.flags), ("raft", "status", f"-mdir={self.data}"),
                    ("compact", *self.flags, "-force"), ("index", "export", *self.flags, "-offsetBytes=4"),
                    ("index", "export", *self.flags, f"-volumeId={fid.split(',')[0]}", f"-o={self.index}/x.idx"),
                    ("compact", self.flags[0], "-force"), ("raft", "log", f"-mdir={self.data}")]
        for command in commands:
            for path in [*self.data.rglob("*lock"), *self.index.glob("*lock")]:
                path.unlink()
            self.weed(*command)
            for path in [*self.data.rglob("*"), *self.index.iterdir()]:
                self.assertEqual((path.stat().st_uid, path.stat().st_gid), (NOBODY, NOBODY), (command, path))
        self.assertEqual({path.stat().st_mode & 0o777 for path in self.data.glob("*.dat")}, {0o640})
        self.start(NOBODY)
        self.assertEqual(list(self.index.glob("pics*.idx")), [])
        self.request(self.volume, "DELETE", f"/{fid}")
        self.stop()


if __name__ == "__main__":
    skips.run_unit_tests()
