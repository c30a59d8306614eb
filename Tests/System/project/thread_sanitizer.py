#!/usr/bin/env python3
"""Runs the tests and real clusters under the thread sanitizer, and fails if it reports anything.

    Tests/System/project/thread_sanitizer.py [NAME...]   build into .build-tsan, then run all, or the named targets and checks

Every process writes its reports to .build-tsan/reports, so a race also counts in a server that a check kills.
"""

import os
import shutil
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import test_plan
from harness import fail, say

BUILD = ROOT / ".build-tsan"
REPORTS = BUILD / "reports"
# These files prevent false reports where Swift's own libraries or the module Locks synchronize.
ANNOTATIONS = {source: BUILD / f"{source.stem}.o" for source in sorted((ROOT / "Tests/System/lib").glob("*_annotations.*"))}
WRAPPED = [f"--wrap=__tsan_{name}" for name in ("atomic32_compare_exchange_val", "atomic32_exchange", "external_write")]
LINK = [word for argument in (*ANNOTATIONS.values(), *WRAPPED) for word in ("-Xlinker", argument)]
# These tests compute on one thread, so they cannot race, and each would take minutes here.
SINGLE_THREADED = "/(randomBytesNeverCrash|randomReportsKeep|randomTopologiesHold|holdersAreKnownWhere|theDigestsAgreeExactly)"
CLUSTERS = {
    "failover": "Tests/System/clusters/failover.py",
    "kill-loop": "Tests/System/kill-loop --rounds 3 --threads 4",
    "cluster-check": "Tests/System/cluster-check --only placement,loss,wipe --limit 300",
    "move-check": "Tests/System/move-check --only move,crash --moves 4 --crashes 3",
    "erasure": "Tests/System/storage/erasure.py --only three_servers,unconverted --megabytes 2 --repair-now",
}
# Four threads count under a contended Mutex, or without it if there is an argument. Then a thread counts and resumes
# a continuation, once before its task has suspended and once after.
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

nonisolated(unsafe) var waiting: CheckedContinuation<Void, Never>?
@concurrent func handOver(pause: UInt32) async {
    await withCheckedContinuation { continuation in
        waiting = continuation
        var thread = pthread_t()
        pthread_create(&thread, nil, { _ in
            usleep(20_000)
            count += 1
            waiting?.resume()
            return nil
        }, nil)
        pthread_detach(thread)
        usleep(pause)
    }
    count += 1
}
await handOver(pause: 200_000)
await handOver(pause: 0)
"""


def build():
    BUILD.mkdir(exist_ok=True)
    # Only Clang knows Swift's calling convention, and the toolchain has one.
    clang = Path(shutil.which("swiftc")).resolve().with_name("clang")
    compilers = {".c": [clang if clang.exists() else "clang", "-fPIC"], ".swift": ["swiftc", "-parse-as-library"]}
    for source, output in ANNOTATIONS.items():
        if not output.exists() or output.stat().st_mtime < source.stat().st_mtime:
            subprocess.run([*compilers[source.suffix], "-c", source, "-o", output], check=True)
            # The package manager does not know that the programs depend on this file.
            for name in ["weed", "weedPackageTests.xctest"]:
                (BUILD / "debug" / name).unlink(missing_ok=True)
    subprocess.run(["tools/lib/swift-build", "--build-tests", "--sanitize=thread", "--scratch-path", BUILD, *LINK,
                    "-debug-info-format", "none", "-Xswiftc", "-gline-tables-only"], cwd=ROOT, check=True)


def run(name, command):
    """The exit code and output of a command, and the reports of all its processes."""
    # weed has its own handler for SIGBUS, which tests provoke.
    options = f"log_path='{REPORTS / name}' exitcode=0 handle_sigbus=0"
    environment = {**os.environ, "TSAN_OPTIONS": options, "NO_COLOR": "1", "WEED_BINARY": str(BUILD / "debug/weed")}
    done = subprocess.run(command, shell=True, cwd=ROOT, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, errors="replace", check=False)
    return done.returncode, done.stdout, "".join(path.read_text(errors="replace") for path in sorted(REPORTS.glob(f"{name}.*")))


def check_the_sanitizer():
    """A silent run proves something only if a planted race is reported."""
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run(["swiftc", "-sanitize=thread", *LINK, "-o", f"{directory}/probe", "-"],
                       input=PROBE, text=True, check=True)
        if (locked := run("probe-locked", f"{directory}/probe")) != (0, "", ""):
            fail(f"correct synchronization is reported; the annotations in Tests/System/lib may not fit this toolchain: {locked}")
        code, _, reports = run("probe-racing", f"{directory}/probe race")
        if code != 0 or not reports:
            fail("a planted race is not reported")


def check(name, command):
    """Whether a command passes without a report."""
    began = time.monotonic()
    code, output, reports = run(name, command)
    if reports:
        output += subprocess.run(["swift", "demangle", "--simplified"], input=reports[:20_000], capture_output=True, text=True, check=False).stdout
    say(f"{output}thread sanitizer: {name}: exit code {code}, {'reports' if reports else 'no report'}, {time.monotonic() - began:.0f} s")
    return code == 0 and not reports


def main():
    # Instrumented tests are ten times slower, and would reach their time limits while they wait for each other.
    commands = {target: test_plan.target_tests(target, is_serial=True, build=BUILD.name, also_skipped=(SINGLE_THREADED,))
                for target in test_plan.targets() if target not in test_plan.COMPUTING_TARGETS} | CLUSTERS
    if set(sys.argv[1:]) - set(commands):
        sys.exit(f"{__doc__}\nThe names are: {' '.join(commands)}")
    build()
    shutil.rmtree(REPORTS, ignore_errors=True)
    REPORTS.mkdir()
    check_the_sanitizer()
    names = sys.argv[1:] or list(commands)
    with ThreadPoolExecutor(2) as pool:
        passes = list(pool.map(lambda name: check(name, commands[name]), names))
    if not all(passes):
        fail(f"{', '.join(name for name, passed in zip(names, passes, strict=True) if not passed)}; the reports are in {REPORTS}")


if __name__ == "__main__":
    main()
