#!/usr/bin/env python3
"""Runs the tests and real clusters under the thread sanitizer, and fails if it reports anything.

    Tests/System/thread_sanitizer.py [NAME...]   build into .build-tsan, then run all, or the named targets and checks
    Tests/System/thread_sanitizer.py --build     only build

Every process writes its reports to .build-tsan/reports, so a race also counts in a server that a check kills.
"""

import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / "tools/lib"))
import test_plan
from harness import fail, say

BUILD = ROOT / ".build-tsan"
REPORTS = BUILD / "reports"
ANNOTATIONS = BUILD / "mutex_annotations.o"
CLUSTERS = {
    "failover": "Tests/System/failover.py",
    "kill-loop": "tools/kill-loop --rounds 3 --threads 4",
    "cluster-check": "tools/cluster-check --only placement,loss,wipe --limit 300",
    "move-check": "tools/move-check --only move,crash --moves 4 --crashes 3",
}
# Four threads count under a contended Mutex, or without it if there is an argument.
PROBE = """
import Glibc
import Synchronization

let lock = Mutex(())
nonisolated(unsafe) var count = 0
var threads = [pthread_t](repeating: 0, count: 4)
for index in threads.indices {
    pthread_create(&threads[index], nil, { _ in
        for _ in 0..<50_000 {
            if CommandLine.argc > 1 { count += 1 } else { lock.withLock { _ in count += 1 } }
        }
        return nil
    }, nil)
}
for thread in threads { pthread_join(thread, nil) }
"""


def build():
    BUILD.mkdir(exist_ok=True)
    source = ROOT / "tools/lib/mutex_annotations.c"
    if not ANNOTATIONS.exists() or ANNOTATIONS.stat().st_mtime < source.stat().st_mtime:
        # Only Clang knows Swift's calling convention, and the toolchain has one.
        clang = Path(shutil.which("swiftc")).resolve().with_name("clang")
        subprocess.run([clang if clang.exists() else "clang", "-c", "-O1", "-fPIC", source, "-o", ANNOTATIONS], check=True)
        # The package manager does not know that the programs depend on this file.
        for name in ["weed", "weedPackageTests.xctest"]:
            (BUILD / "debug" / name).unlink(missing_ok=True)
    subprocess.run(["tools/lib/swift-build", "--build-tests", "--sanitize=thread", "--scratch-path", BUILD, "-Xlinker", ANNOTATIONS,
                    "-debug-info-format", "none", "-Xswiftc", "-gline-tables-only"], cwd=ROOT, check=True)


def run(name, command):
    """The exit code of a command, and the reports of all its processes."""
    # weed has its own handler for SIGBUS, which tests provoke.
    options = f"log_path='{REPORTS / name}' exitcode=0 handle_sigbus=0"
    environment = {**os.environ, "TSAN_OPTIONS": options, "WEED_BINARY": str(BUILD / "debug/weed")}
    code = subprocess.run(command, shell=True, cwd=ROOT, env=environment, check=False).returncode
    return code, "".join(path.read_text(errors="replace") for path in sorted(REPORTS.glob(f"{name}.*")))


def check_the_sanitizer():
    """A silent run proves something only if a planted race is reported."""
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run(["swiftc", "-sanitize=thread", "-Xlinker", ANNOTATIONS, "-o", f"{directory}/probe", "-"],
                       input=PROBE, text=True, check=True)
        if (locked := run("probe-locked", f"{directory}/probe")) != (0, ""):
            fail(f"a correct use of Mutex is reported; tools/lib/mutex_annotations.c may not fit this toolchain: {locked}")
        code, reports = run("probe-racing", f"{directory}/probe race")
        if code != 0 or not reports:
            fail("a planted race is not reported")


def main():
    # Instrumented tests are ten times slower, and would reach their time limits while they wait for each other.
    commands = {target: test_plan.target_tests(target, is_serial=True, build=BUILD.name)
                for target in test_plan.targets() if target not in test_plan.COMPUTING_TARGETS} | CLUSTERS
    if sys.argv[1:] == ["--build"]:
        return build()
    if set(sys.argv[1:]) - set(commands):
        sys.exit(f"{__doc__}\nThe names are: {' '.join(commands)}")
    build()
    shutil.rmtree(REPORTS, ignore_errors=True)
    REPORTS.mkdir()
    check_the_sanitizer()
    failed = []
    for name in sys.argv[1:] or commands:
        began = time.monotonic()
        code, reports = run(name, commands[name])
        if reports:
            subprocess.run(["swift", "demangle", "--simplified"], input=reports[:20_000], text=True, check=False)
        if code != 0 or reports:
            failed.append(name)
        say(f"thread sanitizer: {name}: exit code {code}, {reports.count('SUMMARY:')} reports, {time.monotonic() - began:.0f} s")
    if failed:
        fail(f"{', '.join(failed)}; the reports are in {REPORTS}")


if __name__ == "__main__":
    main()
