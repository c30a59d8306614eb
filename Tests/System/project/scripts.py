#!/usr/bin/env python3
"""Tests which binary the scripts choose, refuse and publish. It needs no build: the programs that they call are stand-ins."""

import json
import os
import runpy
import shutil
import subprocess
import sys
import tarfile
import tempfile
import unittest
from pathlib import Path
from unittest import mock

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import skips
import toolchain

RELEASE = "version 0.7.0 linux amd64"
DEBUG = f"{RELEASE}\nthis build is unoptimized; tools/build makes the fast one"
SEAWEEDFS = ["version 30GB 4.18 1a2b3c4 linux amd64", "version 8000GB 4.48 pypi linux amd64", "version 0.76 linux amd64"]


class Checkout(unittest.TestCase):
    """A copy of the scripts, with a PATH that has no weed of this machine."""

    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="weed scripts ")))
        shutil.copytree(ROOT / "tools", self.root / "tools")
        (self.root / "system").mkdir()
        for name in "awk bash cat cp dirname dpkg env grep gzip mkdir mktemp readlink rm sed seq setsid sleep tar".split():
            if path := shutil.which(name):
                (self.root / "system" / name).symlink_to(path)
        (self.root / "system/python3").symlink_to(sys.executable)
        self.environment = {"PATH": ":".join(str(self.root / name) for name in ["first", "second", "system"]), "WEED_O": "json"}
        self.script("tools/setup", "echo installing")

    def script(self, path, body):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(f"#!/usr/bin/env bash\n{body}\n")
        (self.root / path).chmod(0o755)

    def weed(self, path, version):
        self.script(path, f'if [[ $1 != version ]]; then echo "{path} $*"; elif [[ $WEED_O == json ]]; then printf "{{\\n}}"; '
                          f'else echo "{version}"; fi')

    def call(self, tool, *words, code=0):
        done = subprocess.run([self.root / "tools" / tool, *words], cwd=self.root, env=self.environment, capture_output=True,
                              text=True, timeout=60, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stderr if code else done.stdout.strip()


class OfflineTools(Checkout):
    def setUp(self):
        super().setUp()
        self.weed("built", DEBUG)
        self.script("tools/lib/swift-build", "echo building; mkdir -p .build/debug; cp built .build/debug/weed")

    def test_they_use_the_best_binary_that_exists_and_build_nothing(self):
        for path, version in [("second/weed", RELEASE), (".build/debug/weed", DEBUG), (".build/release/weed", RELEASE)]:
            self.weed(path, version)
            self.assertEqual(self.call("inspect-index", "list", "-dir=a b"), f"{path} index list -dir=a b")
            self.assertEqual(self.call("compact-volume", "3"), f"{path} compact 3")

    def test_they_pass_over_seaweedfs_and_a_binary_that_cannot_run(self):
        self.weed("second/weed", RELEASE)
        self.script(".build/release/weed", "exit 127")
        for version in SEAWEEDFS:
            self.weed("first/weed", version)
            self.assertEqual(self.call("compact-volume"), "second/weed compact")

    def test_they_build_if_there_is_none_and_keep_the_output_clean(self):
        self.weed("first/weed", SEAWEEDFS[0])
        self.assertEqual(self.call("compact-volume"), "built compact")

    def test_a_link_named_weed_does_not_call_itself(self):
        self.weed("second/weed", RELEASE)
        (self.root / "first").mkdir()
        (self.root / "first/weed").symlink_to(self.root / "tools/run-weed")
        self.assertEqual(self.call("../first/weed", "status"), "second/weed status")
        (self.root / "first/inspect").symlink_to(self.root / "tools/inspect-index")
        self.assertEqual(self.call("../first/inspect"), "second/weed index")


class Quickstart(Checkout):
    def setUp(self):
        super().setUp()
        self.script("tools/lib/swift-build", "")
        self.script("tools/build", "")
        self.script("first/curl", "exit 7")
        self.script(".build/debug/weed", '[[ $1 != scaffold ]] || exit 0; echo "debug $*" >&2; exit 3')
        self.line = "server -dir=./data -ip=127.0.0.1 -a -s3 -s3.console.port=9001 -s3.config=./data/s3.json\n"

    def test_it_starts_the_debug_build_unless_there_is_a_release_and_passes_on_the_exit_code(self):
        self.assertEqual(self.call("quickstart", "-a", code=3), f"debug {self.line}")
        self.script("release", '[[ $1 != scaffold ]] || exit 0; echo "release $*" >&2; exit 4')
        self.script("tools/build", "mkdir -p .build/release; cp release .build/release/weed")
        for words in ["--release", "-a"], ["-a"]:
            self.assertEqual(self.call("quickstart", *words, code=4), f"release {self.line}")

    def test_the_gateway_avoids_a_taken_port_and_follows_the_flags(self) -> None:
        self.script("first/curl", "[[ $* == *:8333* || $* == *:9001* ]] && exit 52; exit 7")
        self.environment["HOME"] = "own"
        for given, added in [("-s3=false", ""), ("-s3.config own.json", " -s3 -s3.port=8334 -s3.console.port=9002"),
                             ("-dir=~/a,b -s3.port=8333 -s3.console.port=0", " -s3 -s3.config=own/a/s3.json")]:
            self.assertEqual(self.call("quickstart", *given.split(), code=3), f"debug server -dir=./data -ip=127.0.0.1 {given}{added}\n")

    def test_it_leaves_another_server_at_its_ports_alone(self):
        self.script("first/curl", "")
        self.assertIn("already responds", self.call("quickstart", code=78))


class DebugBuilds(Checkout):
    def test_packages_and_benchmarks_refuse_them(self):
        self.weed("debug", DEBUG)
        for words in [["package"], ["package", "--binary-only"], *(["benchmark", name] for name in ("erasure", "small-files", "replication"))]:
            self.assertIn("is a debug build", self.call(*words, "--weed=debug", code=1), words)
        self.assertFalse((self.root / ".build/package").exists())
        self.weed("release", RELEASE)
        self.call("package", "--weed=release", "--binary-only")

    def test_every_benchmark_asks(self):
        commands = [command for command, _ in runpy.run_path(str(ROOT / "tools/benchmark"))["BENCHMARKS"].values()]
        scripts = {path for path in [*ROOT.glob("tools/*bench-*"), *ROOT.glob("tools/bench/*.py")] if os.access(path, os.X_OK)}
        self.assertEqual(scripts, {command[0] for command in commands} - {"swift"})
        for path in [*scripts, ROOT / "tools/dev/count-instructions"]:
            self.assertIn("require_optimized(", path.read_text(), path)


class BenchmarkPages(Checkout):
    def setUp(self):
        super().setUp()
        (self.root / "docs/images").mkdir(parents=True)
        for page in ("README.md", "docs/benchmarks.md"):
            shutil.copy(ROOT / page, self.root / page)
        self.results = self.root / "tools/bench/results.json"

    def render(self, s3):
        run = {name: value for name, value in json.loads(self.results.read_text()).items() if name != "s3"}
        self.results.write_text(json.dumps(run | s3))
        self.call("bench-compare", "--render")
        self.call("bench-compare", "--check")
        return [(self.root / page).read_text() for page in ("docs/benchmarks.md", "tools/bench/README.md")]

    def test_a_shape_without_results_says_so(self):
        self.assertEqual(self.render({})[0].count("No run is recorded"), 3)

    def test_losses_are_marked_and_each_row_stands_once(self):
        figures = {"A, per second": (10, 40, 20), "B, per second": (80, 40, 20), "C, ms": (10, 40, None), "D, ms": (None, 40, 20), "E, CPU": (30, 40, 20)}
        rows = {title: dict(zip(("weed", "MinIO", "Garage"), cells, strict=True)) for title, cells in figures.items()}
        pages = self.render({"s3": {"slow-syncs": {"command": "", "machine": [], "versions": {}, "rows": rows}}})
        self.assertEqual([[line for line in page.splitlines() if line[2:].startswith(tuple(rows))] for page in pages], [
            ["| A, per second | 10 | 40 | 20 | **0.25** |", "| B, per second | 80 | 40 | 20 | 2.00 |",
             "| C, ms | 10 | 40 | over the limit | 0.25 |", "| D, ms | over the limit | 40 | 20 | **inf** |"],
            ["| E, CPU | 30 | 40 | 20 | **1.50** |"]])

    def test_one_benchmark_keeps_the_results_of_the_other(self):
        before = json.loads(self.results.read_text())
        subprocess.run([sys.executable, "-B", "-c", "import report; report.save({'rows': {}})"], cwd=self.results.parent, check=True)
        self.assertEqual(json.loads(self.results.read_text()), before | {"rows": {}})


class SlowSyncs(unittest.TestCase):
    def test_every_kind_of_sync_is_delayed_and_no_plain_write(self):
        if not shutil.which("cc"):
            self.skipTest("needs cc")
        with mock.patch.object(sys, "path", [str(ROOT / "tools/bench"), *sys.path]):
            import s3_servers
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        syncs = s3_servers.SlowSyncs(directory)
        if subprocess.run([*syncs.prefix, "true"], check=False).returncode:
            self.skipTest("needs seccomp notifications")
        syncs.delay(1)
        opened = "import mmap, os; plain = os.open('a', os.O_RDWR | os.O_CREAT); synced = os.open('a', os.O_RDWR | os.O_DSYNC); os.write(plain, b'x')"
        for call, count in {"os.pwrite(plain, b'x', 0)": 0, "os.fsync(plain)": 1, "os.fdatasync(plain)": 1, "os.write(synced, b'x')": 1,
                            "os.pwrite(synced, b'x', 0)": 1, "mmap.mmap(plain, 1).flush()": 1}.items():
            before = syncs.count
            subprocess.run([*syncs.prefix, sys.executable, "-c", f"{opened}; {call}"], cwd=directory, check=True)
            self.assertEqual(syncs.count - before, count, call)


class Toolchains(Checkout):
    def test_checks_of_one_release_are_skipped_with_another(self):
        self.script("first/swiftc", 'echo "Swift version 7.0 (swift-7.0-RELEASE)"')
        self.script("tools/check", 'python3 tools/lib/toolchain.py if-tested bash -c "exit 3"')
        self.assertRegex(self.call("check"), "^skipped .* this is Swift 7.0$")
        self.script("first/swiftc", f'echo "Swift version {toolchain.TESTED_RELEASE}.9 (swift-RELEASE)"')
        self.call("check", code=3)

    def test_a_warning_is_found_after_the_build_that_printed_it(self):
        if toolchain.release() != toolchain.TESTED_RELEASE or not toolchain.libclang().exists():
            return self.skipTest("warnings fail only with the tested release of Swift, and its libclang")
        # A version manager puts a proxy on the PATH.
        self.script("first/swiftc", f'exec "{shutil.which("swiftc")}" "$@"')
        self.enterContext(mock.patch.dict(os.environ, PATH=f"{self.root}/first:{os.environ['PATH']}"))
        (self.root / "A.build").mkdir()
        for declaration, expected in ("let", 0), ("var", 1):
            (self.root / "a.swift").write_text(f"func one() -> Int {{ {declaration} value = 1; return value }}")
            subprocess.run(["swiftc", "-frontend", "-typecheck", self.root / "a.swift", "-serialize-diagnostics-path", "A.build/A.dia"],
                           cwd=self.root, capture_output=True, check=True)
            found = list(toolchain.warnings(self.root))
            self.assertEqual([line.split(" warning: ")[0] for line in found], [f"{self.root}/a.swift:1:25:"] * expected)
        os.utime(self.root / "A.build/A.dia", (0, 0))
        self.assertEqual(list(toolchain.warnings(self.root)), [])


@unittest.skipUnless(shutil.which("dpkg"), "needs dpkg")
class Publish(Checkout):
    def setUp(self):
        super().setUp()
        shutil.copytree(ROOT / "deploy", self.root / "deploy")
        (self.root / "deploy/helm/weed/Chart.yaml").write_text('version: 1.2.3\nappVersion: "1.2.3"\n')
        (self.root / "CHANGELOG.md").write_text("## Unreleased\nlater\n## 1.2.3\n### Added\nthis\n## 1.2.2\nearlier\n")
        architecture = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
        self.files = [f".build/package/weed_1.2.3_{architecture}.deb", f".build/package/weed-1.2.3-{architecture}.tar.gz"]
        self.script(self.files[0], "")
        with tarfile.open(self.root / self.files[1], "w:gz") as archive:
            archive.add(self.root / self.files[0], f"weed-1.2.3-{architecture}/usr/bin/weed")
        self.script("first/buildah", 'echo "buildah $*" >>calls; [[ $1 != bud || -x ${@: -1}/weed ]]')
        self.script("first/helm", 'echo "helm $*" >>calls; [[ $1 != package ]] || grep "^  repository" "$2/values.yaml" >>calls')
        self.script("first/gh", 'echo "gh $*" >>calls; cat >notes')
        self.environment |= {"REGISTRY": "registry.example", "GITHUB_REPOSITORY": "Owner/Weed", "GITHUB_ACTOR": "a", "GH_TOKEN": "secret"}

    def test_it_publishes_all_four_and_the_release_last(self):
        self.call("dev/publish", "v1.2.3")
        calls = (self.root / "calls").read_text()
        self.assertRegex(calls, r"(?s)\n  repository: registry.example/owner/weed\n.*\nbuildah push registry.example/owner/weed:1.2.3\n"
                                r"helm push \S+/weed-1.2.3.tgz oci://registry.example/owner/charts\n"
                                rf"gh release create v1.2.3 .* {' '.join(self.files)} \S+/weed-1.2.3.tgz\n$")
        self.assertNotIn("secret", calls)
        self.assertEqual((self.root / "notes").read_text(), "### Added\nthis\n")

    def test_it_publishes_nothing_if_a_version_differs(self):
        self.assertIn("usage", self.call("dev/publish", "main", code=2))
        self.assertIn("run tools/package", self.call("dev/publish", "v1.2.4", code=1))
        for path in ["CHANGELOG.md", "deploy/helm/weed/Chart.yaml"]:
            (self.root / path).write_text((self.root / path).read_text().replace("1.2.3", "1.2.30"))
            self.assertIn(path, self.call("dev/publish", "v1.2.3", code=1))
        self.assertFalse((self.root / "calls").exists())


if __name__ == "__main__":
    skips.run_unit_tests()
