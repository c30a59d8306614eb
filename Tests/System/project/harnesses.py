#!/usr/bin/env python3
"""Tests that a server which a check has paused runs no thread. It needs no build."""

import sys
import tempfile
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from masters import Server, wait_until

THREADS = 50
PROGRAM = f"""
import threading, time
for _ in range({THREADS}):
    threading.Thread(target=time.sleep, args=(600,)).start()
"""


class Pause(unittest.TestCase):
    def test_no_thread_of_a_paused_server_runs(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        server = Server("sleeper", [sys.executable, "-c", PROGRAM], directory / "log", 0).start()
        self.addCleanup(server.kill)
        threads = Path(f"/proc/{server.pid}/task")
        wait_until("the threads", lambda: len(list(threads.iterdir())) > THREADS, 60, [])
        states = sorted(threads.glob("*/stat"))
        for _ in range(50):
            server.pause()
            self.assertEqual({path.read_text().rpartition(")")[2].split()[0] for path in states}, {"T"})
            server.resume()


if __name__ == "__main__":
    unittest.main()
