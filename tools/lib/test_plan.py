"""The steps of the three suites of `tools/test`. `Tests/System/runner.py` fails if a check is in none of them."""

import os
import re
import shlex
from pathlib import Path

import skips
from test_runner import Lane, Step

ROOT = Path(__file__).resolve().parents[2]

# The upgrade checks start from these releases.
EARLIER_RELEASE = "de21006"
CATALOG_RELEASE = "1ff4f88"
LAST_RELEASE = "f1ba986d"

# These targets only compute, so they may get the processor as late as the background does.
COMPUTING_TARGETS = {"BytesTests", "ClusterSimulationTests", "RaftTests", "SimulationTests"}
# These targets use the processor for a fraction of their time.
WAITING_TARGETS = {"HTTPClientTests", "RaftNodeTests", "RPCTests", "VolumeTests"}
# The tests of these targets wait for timers and for each other's work, which a slow machine has no time for in parallel.
SERIAL_TARGETS = {"HTTPServerTests", "MasterTests", "RaftNodeTests", "RPCTests", "VolumeTests"}

# The quick suite leaves these Swift tests to steps of their own, and runs all others.
SEED_TESTS = "/(seedsHold|mastersHold|unevenClustersHold|rulesHold)"
SIMULATOR_TESTS = "/(plantedBugsAreCaught|unevenClustersCatchPlantedBugs|digestsHold|theSameSeedGivesTheSameRun)"
SEAWEEDFS_TESTS = r"\.(GoMaster|GoPeers|GoVolumeServer)Tests/"
PROCESS_TARGET = "ProcessTests"

# The longest checks of the system suite take over half an hour on two slow cores.
LONG_SECONDS = 5400


def targets() -> list[str]:
    """The test targets that run in one process."""
    return sorted(set(re.findall(r'"(\w+Tests)"', (ROOT / "Package.swift").read_text())) - {PROCESS_TARGET})


def lane_of(target: str) -> Lane:
    return Lane.BACKGROUND if target in COMPUTING_TARGETS else Lane.SIDE if target in WAITING_TARGETS else Lane.MAIN


def swift_tests(pattern: str, *flags: str, build: str = ".build") -> str:
    """The command for the matching tests, which fails if there are none. `swift test` would lock the build directory."""
    return shlex.join([f"{build}/debug/weedPackageTests.xctest", "--testing-library", "swift-testing", "--filter", pattern, *flags])


def target_tests(target: str, is_serial: bool, build: str = ".build", also_skipped: tuple[str, ...] = ()) -> str:
    """The command for the tests of one target that are in the quick suite."""
    order = ["--no-parallel" if is_serial else "--parallel"]
    skipped = "|".join([SEED_TESTS, SIMULATOR_TESTS, SEAWEEDFS_TESTS, *also_skipped])
    return swift_tests(rf"^{target}\.", "--skip", skipped, *order, build=build)


def process_checks(binary: str, needs: tuple[str, ...], commands: dict[str, str], lane: Lane = Lane.MAIN,
                   limit_seconds: float = Step.limit_seconds) -> list[Step]:
    """Steps that run real processes of a binary, or of the one that WEED_BINARY names."""
    setting = "" if os.environ.get("WEED_BINARY") else f"WEED_BINARY=$PWD/{binary} "
    return [Step(name, setting + command, needs, lane, limit_seconds=limit_seconds) for name, command in commands.items()]


def or_skip(condition: str, line: str) -> str:
    return f'{condition} || echo {shlex.quote(line)} >>"${skips.VARIABLE}"'


SETUP = Step("setup", "tools/setup --test", prepares=True)
BUILD = Step("build", "tools/lib/swift-build --build-tests --explicit-target-dependency-import-check error", ("setup",), prepares=True)
SEAWEEDFS = Step("install-seaweedfs", or_skip("tools/go-original", "SeaweedFS: it cannot be installed"), ("setup",), prepares=True)
BUILT = ("build",)


def quick() -> list[Step]:
    return [
        SETUP,
        Step("tidy", "tools/tidy && tools/lint-python", ("setup",), Lane.SIDE),
        Step("runner", "Tests/System/runner.py", ("setup",), Lane.SIDE),
        Step("openapi-routes", "Tests/System/openapi_routes.py", ("setup",), Lane.SIDE),
        BUILD,
        Step("api", "tools/api-check", BUILT),
        *process_checks(".build/debug/weed", BUILT, {"failover": "Tests/System/failover.py"}),
        *(Step(target, target_tests(target, target in SERIAL_TARGETS), BUILT, lane_of(target)) for target in targets()),
        Step("seeds", "SIMULATION_SEED=$TEST_SEED SIMULATION_COUNT=20 MASTERS_COUNT=20 CLUSTER_COUNT=10 "
             + swift_tests(SEED_TESTS), BUILT, Lane.BACKGROUND),
    ]


def full() -> list[Step]:
    return [
        SETUP,
        BUILD,
        SEAWEEDFS,
        Step("build-fuzzer", "tools/fuzz 0", ("setup",), Lane.BACKGROUND, prepares=True),
        Step("build-last-release", f"tools/build-release --quick {LAST_RELEASE}", ("setup",), Lane.BACKGROUND, prepares=True),
        Step("planted-bugs", swift_tests(SIMULATOR_TESTS), BUILT, Lane.BACKGROUND),
        Step("simulate-engine", "tools/simulate $TEST_SEED 500", BUILT, Lane.BACKGROUND),
        # These seeds are the same for everyone, so what they find comes from the change under test.
        Step("simulate-masters", "tools/simulate --masters 1 5000", ("setup",), Lane.BACKGROUND),
        Step("simulate-cluster", "tools/simulate --cluster 1 200", BUILT, Lane.BACKGROUND),
        *process_checks(".build/debug/weed", (*BUILT, SEAWEEDFS.name), {
            PROCESS_TARGET: swift_tests(rf"^{PROCESS_TARGET}\."),
            "seaweedfs-peers": swift_tests(SEAWEEDFS_TESTS, "--no-parallel"),
            "shell": "Tests/System/shell.py --only encoded,tiered",
        }),
        *process_checks(".build/debug/weed", BUILT, {
            "real-input": "tools/real-input --limit 400 --largest 4000000",
            "kill-loop": "tools/kill-loop --rounds 3 --threads 4",
            # The time of a restart says little about a debug build on a busy machine.
            "memory-check": "tools/memory-check --needles 50000 --large-gb 0.2 --read-mb 4 --reads 4000 --writes 500 --restart-seconds 60",
            "hostile-clients": "tools/hostile-clients --quick",
            "masters-check": "tools/masters-check --rounds 1 --genesis 2 --kills 3 --stops 1 --minutes 0.1 --busy",
            "crash-images": "tools/crash-images --lives 1 --images 25",
            "addresses": "Tests/System/addresses.py --only shuffle,clone,hung_follower,full_server --rounds 1",
            "shortages": "Tests/System/shortages.py",
            "cluster-check": "tools/cluster-check --only placement,loss,wipe --limit 300",
            "move-check": "tools/move-check --only move,crash --moves 4 --crashes 3",
            "erasure": "Tests/System/erasure.py --only three_servers,growth --megabytes 2 --repair-now",
            "rules": "Tests/System/rules.py --only secure,backup,unplaced",
            "stored-formats": "Tests/System/stored_formats.py",
            "cache-check": "tools/cache-check",
            "metrics-check": "tools/metrics-check",
            "docs": "Tests/System/docs.py",
            "deploy": "Tests/System/deploy.py",
            "images": "Tests/System/images.py",
            "backup-clients": "Tests/System/backup_clients.py",
        }),
        *process_checks(".build/debug/weed", (*BUILT, "build-last-release"), {
            "upgrade": f"OLD_WEED=$(tools/build-release --quick {LAST_RELEASE}) Tests/System/upgrade.py"}),
        Step("fuzz", "tools/fuzz 3", ("build-fuzzer",)),
    ]


def system() -> list[Step]:
    release = "true" if os.environ.get("WEED_BINARY") else "tools/build"
    binary = ".build/release/weed"
    checks = {path.stem: f"Tests/System/{path.name}" for path in sorted((ROOT / "Tests/System").glob("*.py"))
              if path.stem not in ("runner", "library", "openapi_routes", "thread_sanitizer", "upgrade")}
    checks |= {name: f"tools/{name}" for name in [
        "cache-check", "cluster-check", "crash-images", "hostile-clients", "kill-loop", "masters-check", "memory-check",
        "metrics-check", "move-check", "package-check", "real-input"]}
    checks["package-check"] += " && tools/package-check --release trixie"
    waiting = ["access", "addresses", "backup", "clocks", "cluster-check", "containers", "conversion", "deploy", "many_volumes",
               "masters-check", "move-check", "package-check", "pages", "peers", "rules", "scrub", "secure_commands", "secure_rollout",
               "security_reloads", "shell", "slow_disks", "small_disk", "stalled_disk"]
    return [
        Step("setup", "tools/setup --system", prepares=True),
        Step("release", release, ("setup",), prepares=True),
        SEAWEEDFS,
        Step("earlier-release", f"tools/build-release {EARLIER_RELEASE} && tools/build-release {CATALOG_RELEASE}",
             ("setup",), Lane.BACKGROUND, prepares=True),
        Step("mutants", "tools/mutants", ("setup",), Lane.BACKGROUND),
        Step("library", "Tests/System/library.py", ("setup",), Lane.BACKGROUND),
        Step("engine-check", "tools/engine-check", ("setup",), Lane.BACKGROUND),
        *process_checks(binary, ("release", SEAWEEDFS.name), {
            "interop": "tools/interop", "takeover": "tools/takeover", "erasure": checks.pop("erasure")}, limit_seconds=LONG_SECONDS),
        *process_checks(binary, ("release", "earlier-release"), {
            "upgrade-check": f"OLD_WEED=$(tools/build-release {EARLIER_RELEASE}) tools/upgrade-check",
            "upgrade-check-0.2": f"OLD_WEED=$(tools/build-release {CATALOG_RELEASE}) tools/upgrade-check --has-catalog"}),
        *process_checks(binary, ("release",), {name: checks[name] for name in waiting}, Lane.SIDE),
        *process_checks(binary, ("release",), {name: checks[name] for name in checks if name not in waiting}),
        # Instrumented tests need the whole machine, which the other lanes have left by now.
        Step("thread_sanitizer", "Tests/System/thread_sanitizer.py", ("setup",), limit_seconds=LONG_SECONDS),
    ]


def suites() -> dict[str, list[Step]]:
    return {"quick": quick(), "full": full(), "system": system()}
