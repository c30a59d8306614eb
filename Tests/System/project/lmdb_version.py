#!/usr/bin/env python3
"""Checks that LMDB 1.0 is refused by name, when building and at the start. The binary is WEED_BINARY.

A header and a preloaded library that report that version stand in for it.
"""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import skips
from harness import LOOPBACK, find_weed, free_ports

LIBRARY = 'char *mdb_version(int *major, int *minor, int *patch) { *major = 1, *minor = 0, *patch = 2; return "LMDB 1.0.2"; }'


class Refusal(unittest.TestCase):
    def setUp(self):
        self.scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def call(self, *words, **more):
        return subprocess.run(words, cwd=self.scratch, capture_output=True, text=True, timeout=30, check=False, **more)

    def test_the_header_is_refused(self):
        for major, minor in (0, 9), (1, 0):
            (self.scratch / "lmdb.h").write_text(
                "#include_next <lmdb.h>\n#undef MDB_VERSION_MAJOR\n#undef MDB_VERSION_MINOR\n"
                f"#define MDB_VERSION_MAJOR {major}\n#define MDB_VERSION_MINOR {minor}\n")
            done = self.call("cc", "-fsyntax-only", "-I.", ROOT / "Sources/CLMDB/shim.h")
            self.assertEqual((done.returncode, "LMDB 1.0" in done.stderr), (major, bool(major)), done.stderr)

    def test_the_library_is_refused_before_a_file_is_written(self):
        self.assertEqual(self.call("cc", "-shared", "-fPIC", "-o", "lmdb.so", "-xc", "-", input=LIBRARY).returncode, 0)
        weed, environment = find_weed(None), {**os.environ, "LD_PRELOAD": str(self.scratch / "lmdb.so")}
        (self.scratch / "data").mkdir()
        port, other = free_ports()
        for words in (["master", "-mdir=data", f"-ip={LOOPBACK}", f"-port={port}"],
                      ["volume", "-dir=data", f"-ip={LOOPBACK}", f"-port={port}", f"-master={LOOPBACK}:{other}"],
                      ["server", "-dir=data", f"-ip={LOOPBACK}", f"-master.port={port}", f"-volume.port={other}"],
                      ["compact", "-dir=data"], ["index", "verify", "-dir=data"]):
            done = self.call(weed, *words, env=environment)
            self.assertEqual(done.returncode, 78, done.stderr)
            self.assertIn("LMDB 1.0.2 is loaded, but weed needs LMDB 0.9", done.stderr)
            self.assertEqual(os.listdir(self.scratch / "data"), [])
        self.assertEqual(self.call(weed, "version", env=environment).returncode, 0)


if __name__ == "__main__":
    skips.run_unit_tests()
