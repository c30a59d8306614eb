"""The steps of the three suites of `tools/test`. `Tests/System/project/runner.py` fails if a check is in none of them."""

import dataclasses
import os
import re
import shlex
from collections.abc import Sequence
from pathlib import Path

import releases
import skips
import test_index
from test_runner import Lane, Step

ROOT = Path(__file__).resolve().parents[2]

# These targets take the longest to compile or to run, so the quick suite leaves them to the full one.
LONG_TARGETS = {"ClusterSimulationTests", "ConsensusSimulationTests", "FuzzTests", "MasterTests", "SimulationTests", "VolumeTests", "YearsSimulationTests"}
# These targets only compute, so they may get the processor as late as the background does.
COMPUTING_TARGETS = {"BytesTests", "ClusterSimulationTests", "ConsensusSimulationTests", "FuzzTests", "RaftTests", "SimulationTests", "YearsSimulationTests"}
# These targets use the processor for a fraction of their time.
WAITING_TARGETS = {"HTTPClientTests", "RaftNodeTests", "RPCTests", "VolumeTests"}
# The tests of these targets wait for timers and for each other's work, which a slow machine has no time for in parallel.
SERIAL_TARGETS = {"HTTPServerTests", "MasterTests", "RaftNodeTests", "RPCTests", "VolumeTests"}

# These Swift tests have steps of their own. The step of a target runs all others.
SEED_TESTS = "/(seedsHold|mastersHold|unevenClustersHold|unattendedClustersHold|rulesHold|bucketsHold|outagesNeedNobody|mirroredBucketsHold)"
LONG_ARRIVALS = "coldDataArrivesOnDisks|aVolumeThatIsEncodedOnThePrimary|aBlockedStepIsNamed"
SIMULATOR_TESTS = f"/(plantedBugsAreCaught|un(even|attended)ClustersCatchPlantedBugs|digestsHold|theSameSeedGivesTheSameRun|{LONG_ARRIVALS})"
# These take minutes without optimization, so they run in the system suite.
LONG_PLANT_TESTS = (r"\.(Years|Cluster)SimulationTests/(plantedBugsAreCaught|un(even|attended)ClustersCatchPlantedBugs)"
                    rf"|\.ArrivalTests/({LONG_ARRIVALS})")
SEAWEEDFS_TESTS = r"\.SeaweedFS(Master|Peers|VolumeServer)Tests/"
PROCESS_TARGET = "ProcessTests"
# The name of the step, and of the suite, that `--filter` makes.
FILTER = "filter"

# SwiftPM links all test targets into this program.
TEST_PROGRAM = ".build/debug/weedPackageTests.xctest"

# The longest checks of the system suite take over half an hour on two slow cores.
LONG_SECONDS = 5400


def targets() -> list[str]:
    """The test targets that run in one process."""
    return sorted(set(re.findall(r'"(\w+Tests)"', (ROOT / "Package.swift").read_text())) - {PROCESS_TARGET})


def lane_of(target: str) -> Lane:
    return Lane.BACKGROUND if target in COMPUTING_TARGETS else Lane.SIDE if target in WAITING_TARGETS else Lane.MAIN


def swift_tests(pattern: str, *, is_serial: bool = False, skipped: tuple[str, ...] = (), program: str = TEST_PROGRAM) -> str:
    """The command for the matching tests, which fails if there are none. `swift test` would lock the build directory."""
    return shlex.join([program, "--testing-library", "swift-testing", "--filter", pattern,
                       *["--skip", "|".join(skipped)] * bool(skipped), "--no-parallel" if is_serial else "--parallel"])


def target_tests(target: str, is_serial: bool, build: str = ".build", also_skipped: tuple[str, ...] = ()) -> str:
    """The command for the tests of one target that have no step of their own."""
    return swift_tests(rf"^{target}\.", is_serial=is_serial, skipped=(SEED_TESTS, SIMULATOR_TESTS, SEAWEEDFS_TESTS, *also_skipped),
                       program=TEST_PROGRAM.replace(".build", build))


def target_step(target: str) -> Step:
    return Step(target, target_tests(target, target in SERIAL_TARGETS), TESTS_BUILT, lane_of(target), targets=(target,))


def process_checks(binary: str, needs: tuple[str, ...], commands: dict[str, str], lane: Lane = Lane.MAIN,
                   limit_seconds: float = Step.limit_seconds, targets: tuple[str, ...] = ()) -> list[Step]:
    """Steps that run real processes of a binary, or of the one that WEED_BINARY names."""
    setting = "" if os.environ.get("WEED_BINARY") else f"WEED_BINARY=$PWD/{binary} "
    return [Step(name, setting + command, needs, lane, limit_seconds=limit_seconds, targets=targets) for name, command in commands.items()]


def or_skip(condition: str, line: str) -> str:
    return f'{condition} || echo {shlex.quote(line)} >>"${skips.VARIABLE}"'


# The quickstart makes the same build.
BUILD = Step("build", "tools/lib/swift-build --product weed", ("setup",), prepares=True)
# `fit_build` names the targets.
BUILD_TESTS = Step("build-tests", "tools/lib/swift-build --build-tests", ("setup",), prepares=True)
SEAWEEDFS = Step("install-seaweedfs", or_skip("tools/dev/go-original", "SeaweedFS: it cannot be installed"), ("setup",), prepares=True)
BUILT, TESTS_BUILT = (BUILD.name,), (BUILD_TESTS.name,)
TOOLCHAIN = "python3 -B tools/lib/toolchain.py"
WARNINGS = Step("warnings", f"{TOOLCHAIN} if-tested {TOOLCHAIN} warnings .build/debug", (*BUILT, *TESTS_BUILT))


def fit_build(suite: str, steps: list[Step], root: Path = ROOT) -> list[Step]:
    """Builds only the test targets that the steps run; incrementally, if the steps are nothing but such targets."""
    builds_weed = any(step.name == BUILD.name for step in steps)
    names = {target for step in steps for target in step.targets}
    if suite == FILTER:
        # A single test is not worth a second cold build, so it uses .build-edit only if its targets were built there.
        is_incremental = all((root / f".build-edit/debug/Modules/{name}.swiftmodule").exists() for name in names)
    else:
        is_incremental = all(step.prepares or step.targets == (step.name,) for step in steps)
    if names and not builds_weed and is_incremental:
        program = TEST_PROGRAM.replace(".build", ".build-edit")
        command = "tools/lib/swift-build --incremental --build-tests --scratch-path .build-edit"
    else:
        # The suite keeps a link to its program, because another suite or a simulation may link one with other targets.
        program = f".build/debug/{suite}.xctest"
        command = f"{BUILD_TESTS.command} && ln -f {TEST_PROGRAM} {program}"
    if names:
        command = f"WEED_TARGETS={','.join(sorted(names))} {command}"

    def fitted(step: Step) -> Step:
        if step.name != BUILD_TESTS.name:
            return dataclasses.replace(step, command=step.command.replace(TEST_PROGRAM, program))
        # Both builds lock the directory, and more steps wait for weed.
        return dataclasses.replace(step, command=command, needs=step.needs + BUILT * builds_weed)

    return list(map(fitted, steps))


def quick() -> list[Step]:
    return [
        Step("setup", "tools/setup --quick", prepares=True),
        Step("runner", "Tests/System/project/runner.py", ("setup",), Lane.SIDE),
        Step("scripts", "Tests/System/project/scripts.py", ("setup",), Lane.SIDE),
        Step("harnesses", "Tests/System/project/harnesses.py", ("setup",), Lane.SIDE),
        Step("openapi-routes", "Tests/System/clients/openapi_routes.py", ("setup",), Lane.SIDE),
        BUILD,
        BUILD_TESTS,
        WARNINGS,
        *process_checks(".build/debug/weed", BUILT, {"failover": "Tests/System/clusters/failover.py"}),
        *(target_step(target) for target in targets() if target not in LONG_TARGETS),
    ]


def simulation(name: str, arguments: str, target: str) -> Step:
    return Step(name, f"TEST_PROGRAM={TEST_PROGRAM} tools/dev/simulate {arguments}", TESTS_BUILT, Lane.BACKGROUND, targets=(target,))


def full() -> list[Step]:
    # A step that chooses tests by their names may find them in any target.
    every_target = tuple(targets())
    return [
        Step("setup", "tools/setup --test", prepares=True),
        BUILD,
        SEAWEEDFS,
        # The API check reads the built modules, so it shares the lane of the next build.
        Step("api", f"{TOOLCHAIN} if-tested tools/dev/api-check", BUILT, Lane.BACKGROUND),
        # The checks of real processes mostly wait, so the tests compile beside them.
        dataclasses.replace(BUILD_TESTS, lane=Lane.BACKGROUND),
        WARNINGS,
        # Lint is not in the quick suite, whose result must not depend on the version of a formatter.
        Step("tidy", "tools/dev/tidy --no-format && tools/dev/lint-python && tools/dev/lint-javascript", ("setup",), Lane.BACKGROUND),
        Step("format", f"{TOOLCHAIN} if-tested tools/dev/tidy --format-only", ("setup",), Lane.BACKGROUND),
        *(target_step(target) for target in sorted(LONG_TARGETS)),
        Step("seeds", "SIMULATION_SEED=$TEST_SEED SIMULATION_COUNT=20 MASTERS_COUNT=20 CLUSTER_COUNT=4 " + swift_tests(SEED_TESTS),
             TESTS_BUILT, Lane.BACKGROUND, targets=every_target),
        Step("planted-bugs", swift_tests(SIMULATOR_TESTS, skipped=(LONG_PLANT_TESTS,)),
             TESTS_BUILT, Lane.BACKGROUND, targets=every_target),
        # The example waits for the other builds, which lock the directory.
        Step("library", "tools/lib/swift-build --product shelf && Tests/System/clients/library.py Example Catalog Modules", (*BUILT, *TESTS_BUILT), Lane.SIDE),
        simulation("simulate-engine", "$TEST_SEED 500", "SimulationTests"),
        # These seeds are the same for everyone, so what they find comes from the change under test.
        simulation("simulate-masters", "--masters 1 50", "ConsensusSimulationTests"),
        simulation("simulate-cluster", "--cluster 1 10", "ClusterSimulationTests"),
        *process_checks(".build/debug/weed", (*BUILT, *TESTS_BUILT, SEAWEEDFS.name), {
            PROCESS_TARGET: swift_tests(rf"^{PROCESS_TARGET}\.")}, targets=(PROCESS_TARGET,)),
        *process_checks(".build/debug/weed", (*BUILT, *TESTS_BUILT, SEAWEEDFS.name), {
            "seaweedfs-peers": swift_tests(SEAWEEDFS_TESTS, is_serial=True)}, targets=every_target),
        *process_checks(".build/debug/weed", (*BUILT, SEAWEEDFS.name), {
            "shell": "Tests/System/clients/shell.py --only encoded,tiered",
            "tier": "Tests/System/sites/tier.py --only manual,stored,noted,changed",
            "tier-store": "Tests/System/sites/tier_store.py --only downloads,resumed,unfinished,network",
            "whole-copies": "Tests/System/backups/whole_copies.py --only restore_tiered",
        }, Lane.SIDE),
        *process_checks(".build/debug/weed", BUILT, {
            "addresses": "Tests/System/clusters/addresses.py --only shuffle,clone,hung_follower,full_server --rounds 1",
            "rules": "Tests/System/clusters/rules.py --only secure,backup,unplaced",
            "copies": "Tests/System/clusters/copies.py --only third_machine,one_host,stored_flag,held_upgrade",
            "backup-advice": "Tests/System/backups/backup_advice.py --only lost_volume,unreadable,rolled_back,vacuumed,changed_file,stale_replica,"
                             "racing_client,forgotten,refilled,damaged_backup,reused_id",
            "backup-reports": "Tests/System/backups/backup_reports.py --only failing,two_hosts,no_http,limits,secure",
            "browsers": "Tests/System/clients/browsers.py --only tokens,proxies,unlisted,outages",
            "chunks": "Tests/System/clients/chunks.py --only damaged,away,flags,listing,unused",
            "trees": "TREE_FILES=300 Tests/System/clients/trees.py",
            "mirror": "Tests/System/sites/mirror.py --only manual,seeded,chunks,stored",
            "mirror-remedies": "Tests/System/sites/mirror_remedies.py --only drop_deleted,refill,stored",
            "procedures": "Tests/System/operations/procedures.py --only server_down,damaged_file",
            "remedies": "Tests/System/operations/remedies.py --only table,merged_after_restore,damaged_file,lost_part",
            "stored-formats": "Tests/System/storage/stored_formats.py",
            # These two share a Python environment, so they must not install it at the same time.
            "master-format": "Tests/System/storage/master_format.py",
            "guides": "Tests/System/operations/guides.py",
            "s3": "Tests/System/s3/s3.py --only objects,bodies,keys,isolation,outage,secure,startup,restored,undeleted,repaired,stored,stored_tags",
            "s3-protocol": "Tests/System/s3/s3_protocol.py --only urls,forms,cors,public,refusals,checksums,expiry,images,client",
            "s3-clients": "Tests/System/s3/s3_clients.py --only aws,boto3,examples",
            "s3-backup": "Tests/System/s3/s3_backup.py --only objects,lost,overwritten,halved,exported",
            "s3-drills": "Tests/System/s3/s3_drills.py --only dead_disk,replaced_disk,full,frozen,one_closed,all_replicas,readiness,first_puts",
            "s3-disks": "Tests/System/s3/s3_disks.py --only refusals,processes,swaps,hung_swap,mirror,odd_disks,conversion,growth,late_master,"
                        "late_disks,left_behind,moved,bare_backup,detached,late_state,odd_mounts,stored",
            "s3-waits": "Tests/System/s3/s3_waits.py --only hung_of_three,hung_reads,cut_server,cut_leader,away,first_bucket",
            "s3-mirror": "Tests/System/s3/s3_mirror.py --only recreated,takeover,snapshot",
            "s3-rules": "Tests/System/s3/s3_rules.py --only replication,quota",
            "s3-safety": "Tests/System/s3/s3_safety.py --only key_file,uploads,downloads,listings,thumbnails,logs",
            "access": "Tests/System/security/access.py s3_port_alone behind_proxy strangers migration_ends bucket_names lent_addresses "
                      "many_connections token_limits first_cluster",
            "many-disks": "Tests/System/storage/many_disks.py --only cold_reads,known_damage,relayed_upload,fixed_volumes",
        }, Lane.SIDE),
        *process_checks(".build/debug/weed", BUILT, {
            "real-input": "Tests/System/real-input --limit 400 --largest 4000000",
            "kill-loop": "Tests/System/kill-loop --rounds 3 --threads 4",
            # The time of a restart says little about a debug build on a busy machine.
            "memory-check": "Tests/System/memory-check --needles 50000 --large-gb 0.2 --read-mb 4 --reads 4000 --writes 500 --restart-seconds 60",
            "hostile-clients": "Tests/System/hostile-clients --quick",
            "masters-check": "Tests/System/masters-check --rounds 1 --genesis 2 --kills 3 --stops 1 --minutes 0.1 --busy",
            "crash-images": "Tests/System/crash-images --lives 1 --images 25",
            "shortages": "Tests/System/storage/shortages.py",
            "cluster-check": "Tests/System/cluster-check --only placement,loss,wipe --limit 300",
            "move-check": "Tests/System/move-check --only move,crash --moves 4 --crashes 3",
            "erasure": "Tests/System/storage/erasure.py --only three_servers,growth --megabytes 2 --repair-now",
            "lmdb-version": "Tests/System/project/lmdb_version.py",
            "cache-check": "Tests/System/cache-check",
            "metrics-check": "Tests/System/metrics-check",
            "docs": "Tests/System/operations/docs.py",
            "deploy": "Tests/System/operations/deploy.py",
            "images": "Tests/System/clients/images.py",
            "backup-clients": "Tests/System/backups/backup_clients.py",
            "s3-applications": "Tests/System/s3/s3_applications.py --only acls,settings,tags,version2,origins,details,slashes,unknown,creators,nginx,caddy,"
                               "metadata,presigned,conditions,late",
            "s3-status": "Tests/System/s3/s3_status.py --only logs,missing,given_up,key_file,twins,conditions,pages",
            "s3-verdicts": "Tests/System/s3/s3_verdicts.py --only reboot,no_leader",
            "s3-console": "Tests/System/s3/s3_console.py --only brief,origin,names",
            "s3-admin": "Tests/System/s3/s3_admin.py --only keys,revocation,key_file,hints,generations,one_line",
            "s3-rewind": "Tests/System/s3/s3_rewind.py --only objects,losses,damaged,beside,stored",
        }),
    ]


def earlier(release: str) -> str:
    """The command that builds a release once, and prints its binary."""
    return f"tools/dev/build-release --quick {releases.RELEASES[release]}"


def system() -> list[Step]:
    release = "true" if os.environ.get("WEED_BINARY") else "tools/build"
    binary = ".build/release/weed"
    # This program has the tests of the simulation that ran last.
    optimized_plants = swift_tests(LONG_PLANT_TESTS, program=".build-cluster/release/weedPackageTests.xctest")
    checks = {path.stem: str(path.relative_to(ROOT)) for path in sorted((ROOT / "Tests/System").glob("*/*.py"), key=lambda path: path.name)
              if path.parent.name != "lib" and path.stem not in ("file_systems", "harnesses", "runner", "library", "openapi_routes",
                                   "scripts", "thread_sanitizer", "upgrade")}
    checks |= {name: f"Tests/System/{name}" for name in [
        "cache-check", "cluster-check", "crash-images", "hostile-clients", "kill-loop", "masters-check", "memory-check",
        "metrics-check", "move-check", "package-check", "real-input"]}
    checks["trees"] = "TREE_FILES=20000 " + checks["trees"]
    checks["package-check"] += " && Tests/System/package-check --release trixie"
    waiting = ["access", "addresses", "backup", "clocks", "cluster-check", "containers", "conversion", "deploy", "failed_disks",
               "many_disks", "many_volumes", "masters-check", "mirror", "move-check", "package-check", "pages", "peers", "procedures", "rules", "scrub",
               "secure_commands", "secure_rollout", "security_reloads", "shell", "slow_disks", "small_disk", "stalled_disk", "tier", "tier_store",
               "mirror_remedies", "storage_remedies", "unattended", "whole_copies"]
    return [
        Step("setup", "tools/setup --system", prepares=True),
        Step("release", release, ("setup",), prepares=True),
        SEAWEEDFS,
        Step("earlier-releases", f"{earlier('0.4.0')} && {earlier(releases.LATEST)}", ("setup",), Lane.BACKGROUND, prepares=True),
        Step("build-fuzzer", "tools/dev/fuzz 0", ("setup",), Lane.BACKGROUND, prepares=True),
        Step("simulate-masters", "tools/dev/simulate --masters 1 5000", ("setup",), Lane.BACKGROUND),
        Step("simulate-cluster", "tools/dev/simulate --cluster 1 1000", ("release",), Lane.BACKGROUND),
        Step("simulate-mirror", "tools/dev/simulate --mirror 1 1000", ("simulate-cluster",), Lane.BACKGROUND),
        Step("simulate-tier", "tools/dev/simulate --tier 1 1000", ("simulate-mirror",), Lane.BACKGROUND),
        Step("simulate-buckets", "tools/dev/simulate --buckets 1 1000", ("simulate-tier",), Lane.BACKGROUND),
        Step("simulate-outages", "tools/dev/simulate --outages 1 1000", ("simulate-buckets",), Lane.BACKGROUND),
        Step("simulate-mirror-buckets", "tools/dev/simulate --mirror-buckets 1 1000", ("simulate-outages",), Lane.BACKGROUND),
        Step("simulate-unattended", "tools/dev/simulate --unattended 1 1000", ("simulate-mirror-buckets",), Lane.BACKGROUND),
        Step("planted-bugs-cluster", optimized_plants, ("simulate-unattended",), Lane.BACKGROUND),
        Step("simulate-years", "tools/dev/simulate --years 1 200", ("planted-bugs-cluster",), Lane.BACKGROUND),
        Step("planted-bugs-years", optimized_plants,
             ("simulate-years",), Lane.BACKGROUND),
        Step("mutants", "tools/dev/mutants", ("setup",), Lane.BACKGROUND),
        Step("assertions", "tools/dev/trip-assertions", ("setup",), Lane.BACKGROUND),
        Step("library", "Tests/System/clients/library.py Guide", ("setup",), Lane.BACKGROUND),
        Step("engine-check", "Tests/System/engine-check", ("setup",), Lane.BACKGROUND),
        *process_checks(binary, ("release", SEAWEEDFS.name), {
            "interop": "Tests/System/interop", "takeover": "Tests/System/takeover", "erasure": checks.pop("erasure")}, limit_seconds=LONG_SECONDS),
        *process_checks(binary, ("release", "earlier-releases"), {
            # This release only fills a disk, which is stored data that is too large for a fixture.
            "file_systems": f"OLD_WEED=$({earlier('0.4.0')}) Tests/System/storage/file_systems.py",
            "upgrade": f"OLD_WEED=$({earlier(releases.LATEST)}) Tests/System/clusters/upgrade.py"}),
        Step("fuzz", "tools/dev/fuzz 3", ("build-fuzzer",)),
        *process_checks(binary, ("release",), {name: checks[name] for name in waiting}, Lane.SIDE),
        *process_checks(binary, ("release",), {name: checks[name] for name in checks if name not in waiting}),
        # Instrumented tests need the whole machine, which the other lanes have left by now.
        Step("thread_sanitizer", "Tests/System/project/thread_sanitizer.py", ("setup",), limit_seconds=LONG_SECONDS),
    ]


def filtered(name: str, chosen_targets: Sequence[str]) -> list[Step]:
    """The steps that build and run the matching Swift tests of the chosen targets, or of all targets if none is chosen."""
    if unknown := sorted(set(chosen_targets) - {*targets(), PROCESS_TARGET}):
        raise LookupError(f"{' and '.join(unknown)}: not a test target; --filter selects Swift tests, and takes no suite or script")
    candidates = [test for test in test_index.all_tests(ROOT) if not chosen_targets or test.target in chosen_targets]
    tests, pattern = test_index.select(candidates, name)
    if not tests:
        raise LookupError(f"--filter {name}: no test in {' or '.join(chosen_targets) or 'any target'} matches; "
                          "give a part of the name of a test function, a suite or a file")
    names = tuple(sorted({test.target for test in tests}))
    command = swift_tests(pattern, is_serial=not SERIAL_TARGETS.isdisjoint(names))
    if PROCESS_TARGET in names or any(re.search(SEAWEEDFS_TESTS, test.identifier) for test in tests):
        return [Step("setup", "tools/setup --test", prepares=True), BUILD, SEAWEEDFS, BUILD_TESTS,
                *process_checks(".build/debug/weed", (*BUILT, *TESTS_BUILT, SEAWEEDFS.name), {FILTER: command}, targets=names)]
    return [Step("setup", "tools/setup --quick", prepares=True), BUILD_TESTS, Step(FILTER, command, TESTS_BUILT, targets=names)]


def suites() -> dict[str, list[Step]]:
    return {"quick": quick(), "full": full(), "system": system()}
