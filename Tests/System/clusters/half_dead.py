#!/usr/bin/env python3
"""Checks that a machine with a faulty disk or link does no more harm than a dead one, in a matrix of faults and layouts.

A cell is named FAULT-VICTIM-LAYOUT, such as `hung-leader-002`. `--only` takes patterns, such as `dead-*,*-each002`.

    dead, readonly      the disk fails every call, or every write; a new disk ends the fault, with a restart unless -eachDisk is set
    hung, full          the disk is frozen, or has no free block
    incoming, outgoing  the connections from the other machines are dropped, or those to them
    port8080            the other machines cannot reach one port; likewise 18080, 9333 and 19333
    link                the victim and a follower cannot reach each other

    leader, follower    the machine that the fault hits
    001, 002            three machines with this replication, each with one disk that also has its master's state
    each001, each002    three machines with -eachDisk and three disks
    one001, one002      one such machine

In every cell, no response is wrong. All requests and a new bucket succeed for good within 30 s at the other machines, and at all
with -eachDisk or a broken link. Status then reports the fault, but no failing requests. The fault costs few volumes and at most
one election, and the cluster becomes healthy by itself once it ends.
Each cell prints the seconds until all requests succeeded within 2 s again; the targets are 15 for puts and 5 for gets.

The binary is WEED_BINARY; a debug build needs `--jobs 1`.
Each cell has network and mount namespaces of its own, which needs root. A failed cell keeps the servers'
logs, and a list of all requests.
"""

import argparse
import contextlib
import fnmatch
import itertools
import json
import random
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import Fault, check, run
from harness import base_parser, fail, find_weed, say, seeded
from local_cluster import Node, fetch
from loop_disk import Disk, enter_private_mounts
from masters import own_network
from masters_links import NETWORK, Links
from s3_client import GatewayCluster
from skips import skip
from timed_load import BUCKET, LARGE_BYTES, MASTER_PORT, REQUEST_SECONDS, TimedLoad

DISK_FAULTS = "dead", "hung", "full", "readonly"
PORTS = "8080", "18080", "9333", "19333"
SERVER_PORTS = f"{{ {', '.join(PORTS)} }}"
CHANGES, READS = ("put", "upload"), ("get", "list", "download")
RECOVERY_SECONDS = 30
TARGET_SECONDS = {"put": 15, "get": 5}
# A slower request counts as disturbed in the printed figures.
PROMPT_SECONDS = 2
# A fault lasts long enough for the servers' own timeouts to pass, and until changes have succeeded for a while.
LEAST_FAULT_SECONDS, STEADY_SECONDS = 25, 10
HEALING_SECONDS = 120
# These limits include the volumes of the two buckets that are created during the fault.
ID_LIMIT, EMPTY_LIMIT = 40, 23


def cell_names():
    victims = "leader", "follower"
    faults = *DISK_FAULTS, "incoming", "outgoing", *(f"port{port}" for port in PORTS), "link"
    return ([f"{fault}-{victim}-{layout}" for fault in faults for victim in victims for layout in ("001", "002")]
            + [f"{fault}-{victim}-{layout}" for fault in DISK_FAULTS for victim in victims for layout in ("each001", "each002")]
            + [f"{fault}-leader-{layout}" for fault in DISK_FAULTS for layout in ("one001", "one002")])


class Machines(GatewayCluster):
    """Machines that run `weed server -s3` as the README says, each in a network namespace."""

    def __init__(self, weed, base, layout):
        super().__init__(weed, base, HEALING_SECONDS)
        self.replication, self.has_each_disk = layout[-3:], len(layout) > 3
        self.links = Links(1 if layout.startswith("one") else 3)
        self.cleanups = contextlib.ExitStack()

    def boot(self):
        check(not self.links.problem, self.links.problem)
        self.keys()
        peers = ",".join(f"{host}:{MASTER_PORT}" for host in self.links.hosts)
        for host, namespace in zip(self.links.hosts, self.links.names, strict=True):
            disks = [Disk(self.base / f"{host}-disk{number}", "ext4", 2048) for number in range(3 if self.has_each_disk else 1)]
            for disk in disks:
                self.cleanups.callback(disk.unmount)
                disk.mount_empty()
            # `ip netns exec` would also give the server its own mounts, and so hide a new disk from it.
            inside = ["nsenter", f"--net=/run/netns/{namespace}"]
            words = [*inside, self.weed, "server", f"-ip={host}", "-dir=" + ",".join(str(disk.directory) for disk in disks),
                     f"-master.defaultReplication={self.replication}", f"-whiteList={NETWORK}.0/24", "-s3", f"-s3.config={self.base}/s3.json"]
            words += [f"-master.peers={peers}"] * (len(self.links.hosts) > 1)
            words += ["-eachDisk", f"-master.dir={self.base / host}"] * self.has_each_disk
            node = Node(words, self.base / host, MASTER_PORT, host)
            node.disks, node.inside = disks, inside
            self.nodes.append(node), self.masters.append(node)
        for node in self.nodes:
            node.start()
        count = sum(len(node.disks) for node in self.nodes)
        self.wait("all servers", lambda: self.run("status", says=f"{count} of {count} up"))

    def close(self):
        super().close()
        self.cleanups.close()

    def leader(self):
        return self.wait("a leader", lambda: next((node for node in self.nodes if node.status(2).get("IsLeader")), None))

    def volume_sizes(self):
        """Maps each volume on the disks to the size of its largest data file."""
        sizes = {}
        for path in (path for node in self.nodes for disk in node.disks for path in disk.directory.glob("*.dat")):
            with contextlib.suppress(FileNotFoundError):
                volume = int(path.stem.rpartition("_")[2])
                sizes[volume] = max(sizes.get(volume, 0), path.stat().st_size)
        return sizes

    def count_empty(self):
        superblock_bytes = 8
        return sum(size <= superblock_bytes for size in self.volume_sizes().values())

    @contextlib.contextmanager
    def dropping(self, rules):
        """Drops the arriving packets that match each machine's rule; a sender notices nothing."""
        for node, rule in rules.items():
            run([*node.inside, "nft", "-f", "-"], words=f"table ip fault {{\nchain input {{\ntype filter hook input priority 0;\n{rule} drop\n}}\n}}\n")
        yield
        for node in rules:
            run([*node.inside, "nft", "delete", "table", "ip", "fault"])

    @contextlib.contextmanager
    def broken(self, node, disk, damage):
        """Damages a disk for good, and replaces it at the end."""
        damage()
        yield
        if not self.has_each_disk:
            node.terminate()
        disk.unmount(), disk.mount_empty()
        if not self.has_each_disk:
            node.start()

    def fault(self, name, victim, follower):
        """Returns a context in which `victim` has the fault."""
        others = [node for node in self.nodes if node is not victim]
        from_others = f"ip saddr {{ {', '.join(node.host for node in others)} }}"
        # The disk with the most volumes is sure to be in use.
        disk = max(victim.disks, key=lambda disk: len(list(disk.directory.glob("*.dat"))))
        match name:
            case "dead":
                return self.broken(victim, disk, disk.shut_down)
            case "readonly":
                return self.broken(victim, disk, disk.turn_read_only)
            case "hung":
                return disk.frozen()
            case "full":
                return disk.filled()
            case "incoming":
                return self.dropping({victim: f"{from_others} tcp dport {SERVER_PORTS}"})
            case "outgoing":
                return self.dropping({node: f"ip saddr {victim.host} tcp dport {SERVER_PORTS}" for node in others})
            case "link":
                return self.dropping({victim: f"ip saddr {follower.host}", follower: f"ip saddr {victim.host}"})
        return self.dropping({victim: f"{from_others} tcp dport {name.removeprefix('port')}"})


class Cell:
    """One fault from its start to a healthy cluster. It collects all problems, so that the first hides no other."""

    def __init__(self, lab, generator):
        self.lab, self.load = lab, TimedLoad(lab.links.hosts, generator)
        self.problems, self.figures, self.statuses, self.leaders = [], [], [], []
        self.began, self.bucket_seconds = time.monotonic(), float("inf")

    def expect(self, condition, problem):
        self.problems += [] if condition else [problem]

    def note_status(self, when):
        self.statuses.append(f"--- weed status {when}\n{self.lab.run('status', code=None)}")

    def prepare(self):
        lab, load = self.lab, self.load
        lab.boot()
        lab.wait("the bucket", lambda: load.create(load.hosts[0], BUCKET))
        for host in load.hosts:
            load.put(host, LARGE_BYTES), load.upload(host)
            for _ in range(10):
                load.put(host, 2000)
        lab.wait("a file by id", lambda: load.upload(load.hosts[0]) or load.files)
        lab.wait("a healthy cluster", lambda: lab.run("status"))

    def create_bucket(self, host, name, deadline):
        """Returns the seconds from the fault's start until a new bucket had an object, or infinity."""
        while time.monotonic() < deadline:
            if self.load.create(host, name):
                return time.monotonic() - self.began
            time.sleep(1)
        return float("inf")

    def endure(self, hosts):
        """Waits until requests succeed steadily at `hosts`, or it is too late, and returns when that was."""
        def is_steady():
            now = time.monotonic()
            earlier = [request for kind in CHANGES + READS for request in self.load.select(kind, hosts, self.began, now - PROMPT_SECONDS)]
            return all(request.ended and not (request.problem and request.began > now - STEADY_SECONDS) for request in earlier)

        with ThreadPoolExecutor(1) as pool:
            # The masters cannot have noticed the fault yet, so they may choose the victim for the new volumes.
            bucket = pool.submit(self.create_bucket, hosts[0], "early", self.began + RECOVERY_SECONDS)
            while (age := time.monotonic() - self.began) < RECOVERY_SECONDS + REQUEST_SECONDS + PROMPT_SECONDS:
                if age >= LEAST_FAULT_SECONDS and is_steady():
                    break
                self.note_leader()
                time.sleep(1)
        self.bucket_seconds = bucket.result()
        self.expect(self.bucket_seconds <= RECOVERY_SECONDS, f"no new bucket within {RECOVERY_SECONDS} s")
        ended = time.monotonic()
        self.expect(self.load.create(hosts[-1], "late"), f"no new bucket {ended - self.began:.0f} s after the fault began")
        return ended

    def judge(self, hosts, ended):
        load = self.load
        for kind in CHANGES + READS:
            prompt = load.recovery(kind, hosts, self.began, ended, PROMPT_SECONDS)
            requests = load.select(kind, hosts, self.began, ended)
            bad = [request for request in requests if request.is_bad(REQUEST_SECONDS)]
            self.figures.append(f"{kind} {prompt:.1f}" + "!" * (prompt > TARGET_SECONDS.get(kind, prompt)) + f" ({len(bad)} failed)" * bool(bad))
            if load.recovery(kind, hosts, self.began, ended, REQUEST_SECONDS) > RECOVERY_SECONDS:
                self.problems.append(f"{len(bad)} of {len(requests)} {kind}s have failed; the last began after {bad[-1].began - self.began:.0f} s "
                                     f"at {bad[-1].host}: {bad[-1].problem or 'too slow'}")
        self.figures.append(f"bucket {self.bucket_seconds:.1f}")

    def judge_status(self, fault, first_leader):
        """Checks the leader and its report, at a time when requests have been succeeding for a while."""
        leader = self.lab.leader()
        report = json.loads(fetch("GET", f"http://{leader.host}:{MASTER_PORT}/cluster/report").body)
        self.expect(any(trouble["effect"] != "note" for trouble in report["troubles"]), f"status is healthy during the fault {fault}")
        self.expect(report["clients"]["puts"]["state"] != "fail", f"status says that puts fail: {report['clients']}")
        self.expect(report["clients"]["gets"]["state"] != "fail", f"status says that gets fail: {report['clients']}")
        remedies = " ".join(trouble.get("remedy", "") for trouble in report["troubles"])
        self.expect(not re.search("weed volume (replication|delete)", remedies), f"status advises a lasting change: {remedies}")
        self.leaders.append(leader.host)
        changes = sum(one != other for one, other in itertools.pairwise([first_leader.host, *self.leaders]))
        self.expect(changes <= 1, f"the leader has changed {changes} times")

    def note_leader(self):
        self.leaders += [node.host for node in self.lab.nodes if node.status(0.5).get("IsLeader")][:1]

    def run(self, fault, role):
        lab, load = self.lab, self.load
        self.prepare()
        leader = lab.leader()
        followers = [node for node in lab.nodes if node is not leader]
        victim = leader if role == "leader" else followers.pop()
        hosts = [node.host for node in lab.nodes if node is not victim or lab.has_each_disk or fault == "link"]
        last_id, empty = max(lab.volume_sizes()), lab.count_empty()
        ended = None
        try:
            with load.running():
                time.sleep(2)
                with lab.fault(fault, victim, next(iter(followers), None)):
                    self.began = time.monotonic()
                    self.statuses.append(f"--- the fault hit {victim.host} at {time.strftime('%T')}, and {leader.host} was the leader")
                    ended = self.endure(hosts)
                    self.note_status("during the fault")
                    self.judge_status(fault, leader)
                lifted = time.monotonic()
                lab.wait("a healthy cluster after the fault", lambda: lab.run("status"))
                healing = time.monotonic() - lifted
        finally:
            if ended:
                # The end of the fault may disturb the requests that were under way.
                self.judge(hosts, ended - PROMPT_SECONDS)
        self.figures.append(f"healthy {healing:.0f}")
        lab.wait("a healthy cluster without load", lambda: lab.run("status"))
        load.verify()
        empty = lab.count_empty() - empty
        ids = json.loads(lab.run("volume grow -o=json -collection=last -count=1 -replication=000"))[0]["volume"] - last_id - 1
        self.figures.append(f"ids {ids}, empty {empty}")
        self.expect(ids <= ID_LIMIT, f"the fault has cost {ids} volume ids")
        self.expect(empty <= EMPTY_LIMIT, f"the fault has left {empty} more empty volumes")
        self.expect(all(node.is_running() for node in lab.nodes), "a server has ended")

    def write_requests(self, path):
        path.write_text("".join(f"{request.began - self.began:6.1f} {(request.ended or float('inf')) - request.began:5.1f} s "
                                f"{request.kind} {request.host} {request.problem}\n" for request in self.load.requests))


def run_cell(name, options):
    """Runs a cell in this process, which has its own mounts, and returns whether it has passed."""
    check(not (problem := own_network()), problem)
    fault, role, layout = name.split("-")
    base, began = Path(tempfile.mkdtemp(prefix=f"weed-half-dead-{name}-", dir=options.dir)).resolve(), time.monotonic()
    with contextlib.closing(Machines(options.weed, base, layout)) as lab:
        cell = Cell(lab, random.Random(f"{options.seed} {name}"))
        try:
            cell.run(fault, role)
        except (Fault, OSError) as error:
            cell.problems.append(str(error).splitlines()[0])
        cell.problems[:0] = [f"WRONG: {text}" for text in cell.load.wrong[:5]]
        if cell.problems:
            cell.note_status("at the end")
    say(f"{name:26} {'FAILED' if cell.problems else 'passed'} in {time.monotonic() - began:3.0f} s: {', '.join(cell.figures)}")
    if cell.problems or options.keep:
        cell.write_requests(base / "requests.log")
        say("\n".join(f"    {line}" for text in [*cell.problems, f"the logs are in {base}", *cell.statuses] for line in text.splitlines()))
    else:
        shutil.rmtree(base)
    return not cell.problems


def main():
    parser = base_parser(__doc__.splitlines()[0])
    parser.add_argument("--only", default="*", help="patterns of cells, with commas")
    parser.add_argument("--jobs", type=int, default=4, help="how many cells run at once")
    parser.add_argument("--list", action="store_true", help="print the names of the cells")
    parser.add_argument("--cell", help=argparse.SUPPRESS)
    options = parser.parse_args()
    # A frozen disk must be thawed even if the run is cancelled.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    if options.cell:
        sys.exit(0 if run_cell(options.cell, options) else 1)
    names = [name for name in cell_names() if any(fnmatch.fnmatch(name, pattern) for pattern in options.only.split(","))]
    if not names:
        fail(f"no cell matches {options.only}; --list prints them")
    if options.list:
        return say("\n".join(names))
    missing = ["the right to mount"] * (not enter_private_mounts()) + [name for name in ("nft", "ip", "nsenter", "mkfs.ext4", "xfs_io") if not shutil.which(name)]
    if missing:
        return skip("half-dead", f"it needs {', '.join(missing)}")
    shared = [*sys.argv[1:], f"--weed={find_weed(options.weed)}", f"--seed={seeded(options.seed, 'half-dead')}"]
    say("Seconds until requests were prompt again (! misses the target), and from the end of the fault until status was healthy:")

    def passes(name):
        done = subprocess.run(["unshare", "--mount", sys.executable, __file__, *shared, f"--cell={name}"], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        say(done.stdout.rstrip())
        return done.returncode == 0

    with ThreadPoolExecutor(options.jobs) as pool:
        failed = [name for name, has_passed in zip(names, pool.map(passes, names), strict=True) if not has_passed]
    if failed:
        fail(f"{len(failed)} of {len(names)} cells: {','.join(failed)}")
    say(f"all {len(names)} cells have passed")


if __name__ == "__main__":
    main()
