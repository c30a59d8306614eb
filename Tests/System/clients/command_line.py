#!/usr/bin/env python3
"""Checks the command line where it meets the system: shells, the journal, /etc/weed and read-only directories.

The binary is WEED_BINARY, or .build/debug/weed.
"""

import contextlib
import json
import os
import pty
import select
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
from search_path import ROOT
import skips

BINARY = os.path.abspath(os.environ.get("WEED_BINARY", ROOT / ".build/debug/weed"))
TIMEOUT = 60
COMPLETIONS = {
    "weed statu": "weed status",
    "weed volume list -master=localhost:9333 -sta": "weed volume list -master=localhost:9333 -state",
    "weed volume delete 3 -ye": "weed volume delete 3 -yes",
    "weed volume list -state=mi": "weed volume list -state=missing",
    "weed status -o js": "weed status -o json",
    "weed upload 'a b' pho": "weed upload 'a b' photo.jpg",
    "weed server -options=pho": "weed server -options=photo.jpg",
}


def free_port() -> int:
    """A free port whose gRPC port is free too."""
    while True:
        with socket.socket() as http, socket.socket() as grpc, contextlib.suppress(OSError, OverflowError):
            http.bind(("127.0.0.1", 0))
            port: int = http.getsockname()[1]
            grpc.bind(("127.0.0.1", port + 10000))
            return port


class CommandLine(unittest.TestCase):
    def setUp(self) -> None:
        self.base = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.base / "weed").symlink_to(BINARY)
        (self.base / "photo.jpg").write_text("content")
        self.environment = {"PATH": f"{self.base}:/usr/bin:/bin", "HOME": str(self.base), "TERM": "xterm"}

    def shell(self, line: str, mount: str = "") -> subprocess.CompletedProcess[str]:
        """Runs a command line, in a mount namespace of its own if `mount` gives the arguments of a mount."""
        if mount and self.shell(f"unshare -m mount {mount}").returncode != 0:
            self.skipTest("mounting needs root")
        words = ["unshare", "-m", "sh", "-c", f"mount {mount} && {line}"] if mount else ["sh", "-c", line]
        return subprocess.run(words, cwd=self.base, env=self.environment, capture_output=True, text=True,
                              timeout=TIMEOUT, check=False)

    def succeed(self, line: str, mount: str = "") -> str:
        """Repeats a command line until it succeeds, and returns its output."""
        deadline = time.monotonic() + TIMEOUT
        while (done := self.shell(line, mount)).returncode != 0:
            self.assertLess(time.monotonic(), deadline, f"{line}: {done.stderr}")
            time.sleep(0.2)
        return done.stdout

    def start(self, words: list[str], stream: int = subprocess.DEVNULL) -> None:
        process = subprocess.Popen(words, cwd=self.base, env=self.environment, stdin=stream, stdout=stream,
                                   stderr=stream)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)

    def check_completion(self, shell: list[str], setup: str) -> None:
        if not shutil.which(shell[0]):
            self.skipTest(f"{shell[0]} is not installed")
        terminal, device = pty.openpty()
        self.addCleanup(os.close, terminal)
        self.start(["setsid", "-c", *shell], device)
        os.close(device)
        result = self.base / "result"
        os.write(terminal, f"{setup}\n".encode())
        for line, expected in COMPLETIONS.items():
            result.write_text("")
            # After the Tab, Ctrl-A and Ctrl-E turn the line into one that only records it.
            os.write(terminal, f'{line}\t\x01echo "\x05" >> result\n'.encode())
            deadline = time.monotonic() + TIMEOUT
            while not result.read_text().endswith("\n") and time.monotonic() < deadline:
                if select.select([terminal], [], [], 0.1)[0]:
                    os.read(terminal, 65536)
            self.assertEqual(result.read_text().strip(), expected)

    def test_bash(self) -> None:
        self.check_completion(["bash", "--norc"], "source <(weed completion bash)")

    def test_zsh(self) -> None:
        self.check_completion(["zsh", "-f"], "autoload compinit; compinit -u; source <(weed completion zsh)")

    def test_zsh_as_packaged(self) -> None:
        self.succeed("weed completion zsh > _weed")
        self.check_completion(["zsh", "-f"], "fpath=($PWD $fpath); autoload compinit; compinit -u")

    def test_fish(self) -> None:
        self.check_completion(["fish", "--no-config"],
                              "fish_default_key_bindings; set fish_autosuggestion_enabled 0; "
                              "weed completion fish | source")

    def test_only_a_typed_command_may_lack_its_subcommand(self) -> None:
        port = free_port()
        self.start([BINARY, "master", "-ip=127.0.0.1", f"-port={port}", "-mdir=m", "-peers=none"])
        (self.base / "admin.conf").write_text(f"master=127.0.0.1:{port}\n")
        self.succeed("weed volume list -options=admin.conf")
        # A volume server that is not taken for a mistake fails at once, because it has no directory.
        self.environment.update(TMPDIR=str(self.base), WEED_IP="127.0.0.1", WEED_PORT=str(port))
        terminal, device = pty.openpty()
        self.addCleanup(os.close, terminal)
        self.start(["setsid", "-c", "bash", "--norc"], device)
        os.close(device)
        for command in f"volume -master=127.0.0.1:{port}", "volume -options=admin.conf", "backup -options=admin.conf":
            (self.base / "script").write_text(f"weed {command}\nexit\n")
            for line, is_typed in (f"weed {command}", True), ("sh script", False):
                os.write(terminal, f"{line} 2>&1 | cat > part; mv part result\n".encode())
                output = self.succeed("cat result && rm result")
                self.assertEqual("name a subcommand" in output, is_typed, f"{line}: {output}")

    def test_a_path_is_a_path_and_the_temporary_directory_is_no_default(self) -> None:
        self.environment.update(TMPDIR=str(self.base), WEED_IP="127.0.0.1")
        before = sorted(self.base.iterdir())
        for line, says in (("server", "pass -dir="), ("volume -port=0", "pass -dir="), ("master", "pass -mdir="),
                           ("server -dir='d{1...2}'", "-dir=d1,d2"), ("volume -dir=d -dir.idx='i*'", "pattern"),
                           ("master -mdir=s3://a", "address"), ("raft adopt -mdir=s3://a -from=a -address=a:1", "address"),
                           ("backup -dir=s3://a", "address"), ("download -dir=s3://a 1,01637037d6", "address"),
                           ("export -dir=. -o=s3://a/", "address"), ("certs -dir=host:a 127.0.0.1", "address"),
                           ("scaffold -output=host:a", "address")):
            done = self.shell(f"timeout 20 weed {line}")
            self.assertEqual((done.returncode, says in done.stderr), (2, True), f"{line}: {done.stderr}")
        self.assertEqual(sorted(self.base.iterdir()), before)
        port = free_port()
        server = f"weed server -master.port={port} -volume.port=0"
        self.succeed(f"""({server} -dir=. & until weed status -master=127.0.0.1:{port}; do sleep 0.1; done; kill $!; wait)""")
        self.assertIn("no -dir was given", self.shell(f"{server} 2>log & until grep -q 'try it' log || ! kill -0 $!; do sleep 0.1; done; kill $!; wait; cat log").stdout)

    def test_a_file_that_reports_no_size_is_not_stored_empty(self) -> None:
        port = free_port()
        self.start([BINARY, "server", "-ip=127.0.0.1", f"-master.port={port}", "-volume.port=0", "-dir=data"])
        upload = f"weed upload -master=127.0.0.1:{port}"
        self.succeed(f"touch empty; {upload} empty - </proc/version")
        done = self.shell(f"{upload} /proc/version")
        self.assertEqual(done.returncode, 1)
        self.assertIn("standard input", done.stdout)

    def test_an_added_directory_knows_its_cluster_and_a_drain_names_the_master_state(self) -> None:
        master, volume = free_port(), free_port()
        server = f"weed server -ip=127.0.0.1 -master.port={master} -volume.port={volume}"
        self.environment["WEED_MASTER"] = f"127.0.0.1:{master}"

        @contextlib.contextmanager
        def running(directories: str):
            with subprocess.Popen([*server.split(), f"-dir={directories}"], cwd=self.base, env={"PATH": str(self.base)},
                                  stderr=subprocess.DEVNULL) as process:
                try:
                    yield self.succeed(f"weed status && test -e {directories[-1]}/cluster.json")
                finally:
                    process.terminate()

        with running("a"):
            self.succeed("weed upload photo.jpg")
            self.assertIn("filers", self.succeed("weed collection set '*' -quota=1GB 2>&1"))
        with running(f"{self.base}/a,{self.base}/b"):
            self.assertIn("a/raft", self.succeed(f"weed drain 127.0.0.1:{volume}:{self.base}/a"))
        self.assertEqual(self.shell(f"env -u WEED_MASTER {server} -dir=b").returncode, 78)
        (self.base / "a/raft").rename(self.base / "b/raft")
        with running("b"):
            self.assertIn("-quota=1GB", self.succeed("weed collection rules"))

    def test_only_the_journal_gets_priorities(self) -> None:
        self.succeed("touch log other")
        for flag in "", "-log_json":
            server = f"weed server -ip=127.0.0.1 -master.port=0 -volume.port=0 -pprof {flag} -dir=photo.jpg/x"
            for stream, marks in ("log", {"<3>", "<4>"}), ("other", set()):
                lines = self.shell(f"JOURNAL_STREAM=$(stat -c %d:%i {stream}) {server} 2>log; cat log").stdout
                self.assertEqual({line[:3] for line in lines.splitlines() if line[0] == "<"} - {"<6>"}, marks)

    def test_a_read_only_directory_names_the_setting(self) -> None:
        (self.base / "disk").mkdir()
        for line in "master -port=0 -mdir", "server -master.port=0 -volume.port=0 -dir":
            done = self.shell(f"weed {line}={self.base}/disk/new -ip=127.0.0.1", "-t tmpfs -o ro none disk")
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(f"ReadWritePaths={self.base}/disk/new", done.stderr)

    def test_an_installed_machine_with_tls_and_tokens(self) -> None:
        (self.base / "etc/weed").mkdir(parents=True)
        (self.base / "etc/weed/weed.toml").write_text(
            f"dir = 'data'\nip = '127.0.0.1'\nmaster.port = {free_port()}\nvolume.port = {free_port()}\n")
        self.succeed("weed certs -inPlace 127.0.0.1 && cp certs/client/security.toml .")
        self.start([BINARY, "server", "-options=etc/weed/weed.toml", "-config_dir=certs/hosts/127.0.0.1"])
        mount = "--bind etc /etc"
        self.assertIn("/etc/weed/weed.toml:1", self.succeed("mkdir -p empty; cd empty; weed config", mount))
        self.assertIn("`weed config`", self.shell("cd empty; weed config server", mount).stderr)
        settings = json.loads(self.succeed("cd empty; weed config service -o json", mount))
        self.assertEqual(settings["server"]["dir"]["value"], "data")
        fid = json.loads(self.succeed("weed upload photo.jpg", mount))[0]["fid"]
        steps = json.loads(self.succeed(f"weed delete -dryRun {fid}", mount))
        self.assertEqual(steps, [{"dryRun": True, "subject": fid, "action": "would be deleted (7 bytes)"}])
        self.assertEqual(self.succeed(f"weed download -dir=out {fid} && cat out/photo.jpg", mount), "content")

    def test_dry_runs_leave_the_masters_as_they_are(self) -> None:
        ports = [free_port() for _ in range(3)]
        first, second, outsider = (f"127.0.0.1:{port}" for port in ports)
        for port in ports:
            peers = "none" if port == ports[2] else f"{first},{second}"
            self.start([BINARY, "master", "-ip=127.0.0.1", f"-port={port}", f"-mdir={port}", f"-peers={peers}"])
        self.environment["WEED_MASTER"] = first
        self.succeed("weed raft list | grep leader")
        successor = self.succeed("weed raft transfer -dryRun")
        self.assertIn("would become the leader", successor)
        self.assertIn("would be added", self.succeed(f"weed raft add -dryRun {outsider}"))
        for _ in range(2):
            self.assertIn(f"leaving {first}\n", self.succeed(f"weed raft remove -dryRun {second}"))
        self.assertEqual(self.succeed("weed raft transfer -dryRun"), successor)


if __name__ == "__main__":
    skips.run_unit_tests()
