#!/usr/bin/env python3
"""Runs backups and exports as they are run unattended: from the systemd units, as root, refused, and killed.

No service manager takes part. The binary is WEED_BINARY.
"""

import contextlib
import os
import random
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import skips
import unit_filter
from checked_files import Files
from local_cluster import Cluster

BINARY = os.path.abspath(os.environ.get("WEED_BINARY", ROOT / ".build/debug/weed"))
SERVICE = ROOT / "deploy/weed-backup.service"
NOBODY = 65534


class Unattended(unittest.TestCase):
    def setUp(self):
        self.base = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="weed-backup-")))
        self.cluster = self.enterContext(contextlib.closing(Cluster(BINARY, self.base, timeout=120)))
        self.cluster.start(1)
        self.files = Files(self.cluster, random.Random(1))
        self.files.add("", b"content")

    @unittest.skipUnless(shutil.which("systemd-analyze"), "needs systemd-analyze")
    def test_the_units_make_a_backup_and_the_metrics_of_the_alerts(self):
        text = SERVICE.read_text().replace("/usr/bin/weed", BINARY).replace("/var/lib/weed-backup", str(self.base / "state"))
        (self.base / SERVICE.name).write_text(text)
        timer = shutil.copy(SERVICE.with_suffix(".timer"), self.base)
        verified = subprocess.run(["systemd-analyze", "verify", "--man=no", timer], capture_output=True, text=True, check=True)
        self.assertNotIn("weed-backup", verified.stderr)

        variables = dict(re.findall(r"^Environment=(\w+)=(.*)$", text, re.MULTILINE))
        variables["WEED_MASTER"] = self.cluster.masters[0].address
        # Filters belong to a thread.
        with ThreadPoolExecutor(1) as thread:
            thread.submit(unit_filter.apply, SERVICE).result()
            for line in re.findall(r"^ExecStart(?:Pre)?=-?(.*)$", text, re.MULTILINE):
                command = shlex.split(line.replace("${WEED_DIR}", variables["WEED_DIR"]))
                thread.submit(subprocess.run, command, env=variables, capture_output=True, check=True).result()
        self.cluster.run("restore", "-verify", "-dir=" + variables["WEED_DIR"])
        metrics = Path(variables["WEED_METRICSFILE"]).read_text()
        for name in re.findall(r"weed_backup_\w+", (ROOT / "deploy/alerts.yml").read_text()):
            self.assertRegex(metrics, rf"(?m)^{name}\{{.*\}} [1-9]\d*$")

    @unittest.skipUnless(os.geteuid() == 0, "needs root")
    def test_a_run_as_root_leaves_all_to_the_owner(self):
        self.base.chmod(0o755)
        (self.base / "backup").mkdir()
        os.chown(self.base / "backup", NOBODY, NOBODY)
        self.cluster.run("backup", "-dir=backup")
        self.assertEqual({path.stat().st_uid for path in (self.base / "backup").rglob("*")}, {NOBODY})

    def test_a_killed_export_leaves_nothing(self):
        self.files.add("", os.urandom(40 << 20))
        scratch = self.base / "scratch"
        scratch.mkdir()
        for number in [signal.SIGINT, signal.SIGTERM, signal.SIGKILL]:
            before = set(self.base.iterdir())
            export = subprocess.Popen(
                [BINARY, "export", self.cluster.master_flag, "-o=all.tar"], cwd=self.base, env={"TMPDIR": str(scratch)},
                preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))  # noqa: PLW1509
            while export.poll() is None and int(re.search(r"wchar: (\d+)", Path(f"/proc/{export.pid}/io").read_text())[1]) < 1 << 20:
                time.sleep(0.001)
            export.send_signal(number)
            self.assertEqual(export.wait(), -number)
            self.assertEqual(set(self.base.iterdir()), before)
            if number != signal.SIGKILL:
                self.assertEqual(list(scratch.iterdir()), [])

    def test_a_refusal_is_not_taken_for_an_older_master(self):
        def weed(*words):
            # The cluster's commands mix both streams, and the reason belongs on standard error.
            return subprocess.run([BINARY, *words, self.cluster.master_flag], cwd=self.base, capture_output=True, text=True, timeout=120, check=False)

        self.cluster.close()
        self.cluster.servers, self.cluster.timeout = [], 60
        (master,) = self.cluster.masters
        master.start([*master.words, "-disableHttp"])
        self.cluster.wait("a refusal", lambda: "-disableHttp" in weed("volume", "jobs").stderr)
        for words in [["backup", "-dir=backup"], ["volume", "verify", "-all"], ["export", "-o=all.tar"], ["volume", "list"]]:
            result = weed(*words)
            self.assertEqual(result.returncode, 1, f"{words}: {result.stdout}{result.stderr}")
            self.assertIn("cannot be reached", result.stderr)


if __name__ == "__main__":
    skips.run_unit_tests(warnings="ignore")
