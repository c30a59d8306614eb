#!/usr/bin/env python3
"""Three masters with many simulated volume servers: measures the leader, and takes it away in three ways.

The binary is WEED_BINARY. The masters adopt the volumes, each with fences and an activation. Then the leader is
killed, all masters are restarted, and a wiped master rejoins by snapshot and takes over. Fails if the catalog differs
afterwards, if there was a further election, if a server got a directive or any call but for its version, or if /vol/status took
more than 100 MB of extra memory.
"""

import argparse
import asyncio
import hashlib
import os
import pickle
import random
import re
import resource
import shutil
import subprocess
import sys
import threading
import time
import urllib.request
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from cells import check
from harness import LOOPBACK, Client, Scratch, fail, say
from local_cluster import Cluster, Node
from masters import ask, is_leader, is_one_cluster, the_leader, wait_until
from processes import anonymous_memory, processor_seconds
from simulated_servers import Fleet

BINARY = os.path.abspath(os.environ.get("WEED_BINARY", ROOT / ".build/debug/weed"))
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))
# Raft keeps fewer entries than this, so an empty master needs a snapshot.
COMPACTED_ENTRIES = 13_000
COMPARED_ROWS, TIMEOUT, COMMAND_TIMEOUT = 1_000_000, 1800, 120
LISTING_BYTES = 100_000_000


class Trial(Cluster):
    """Real masters under a fleet of simulated volume servers."""

    def __init__(self, options, base):
        super().__init__(BINARY, base, COMMAND_TIMEOUT)
        self.options, self.problems = options, []
        self.volumes = options.servers // options.copies * options.volumes
        self.replicas = self.volumes * options.copies
        self.fleet = Fleet(options.servers, options.volumes, options.copies)
        self.query = f"?collection=c1&replication={self.fleet.replication:03}"
        self.saved = base / f"servers-{options.servers}x{options.volumes}x{options.copies}.pickle"
        ports, states = pickle.loads(self.saved.read_bytes()) if self.saved.exists() else (set(), [])
        while len(ports) < options.masters:
            ports.add(self.free_port())
        for server, volumes in zip(self.fleet.servers, states, strict=False):
            for volume, state in volumes.items():
                server.set_state(volume, state)
        peers = ",".join(f"{LOOPBACK}:{port}" for port in sorted(ports))
        self.masters = [self.node("master", port, f"-peers={peers}").start() for port in sorted(ports)]
        self.loop = asyncio.new_event_loop()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()
        threading.Thread(target=self.follow_leader, daemon=True).start()
        self.simulate(self.fleet.start())

    def simulate(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop).result(TIMEOUT)

    def follow_leader(self):
        while True:
            port = next((master.port for master in self.masters if is_leader(master)), 0)
            self.loop.call_soon_threadsafe(self.fleet.follow, port)
            time.sleep(0.25 if port and all(server.stream for server in self.fleet.servers) else 0.05)

    def client(self, port):
        return Client(port, TIMEOUT)

    def leader(self):
        """Returns the only leader, since a deposed one may still claim to lead."""
        return the_leader(self.masters, 120)

    def time_until(self, what, condition, pause=0.01):
        """Polls at a fixed rate, because the growing pauses of `wait` would blur the measurements."""
        return wait_until(what, condition, TIMEOUT, self.masters, pause)

    def term(self):
        return max(master.status().get("Term", 0) for master in self.masters)

    def is_healthy(self):
        report = self.ask("/cluster/report")
        return report.get("volumes") == self.volumes and all(
            trouble["effect"] == "note" or trouble["title"].startswith("Master ") for trouble in report["troubles"])

    def has_all_servers(self):
        """Whether every server has an answer, and the leader waits for no more lists."""
        if not all(server.stream and server.stream.is_answered for server in self.fleet.servers):
            return False
        return not ask(self.leader().port, "/vol/replicas?volumeId=1", 60)[1].get("isWarmingUp", True)

    def adopt(self):
        began = time.monotonic()
        if not self.saved.exists():
            self.time_until("servers connect", self.has_all_servers)
            self.simulate(self.fleet.open_volumes())
        self.time_until("servers report", self.has_all_servers, 0.1)
        self.time_until("the cluster is healthy", self.is_healthy, 1)
        # A volume with one replica is healthy before it has a row.
        committed = None
        while committed != (committed := self.leader().status()["Committed"]):
            time.sleep(2)
        say(f"{self.replicas} replicas on {self.options.servers} servers are active after "
            f"{time.monotonic() - began:.0f} s and {self.fleet.calls['directive']} directives")
        states = [server.states for server in self.fleet.servers]
        self.saved.write_bytes(pickle.dumps(({master.port for master in self.masters}, states)))

    def catalog(self):
        """A checksum of the first million rows, with the state of each replica."""
        checksum, first = hashlib.sha256(), [0]
        while first and int(first[0]) <= COMPARED_ROWS:
            page = self.request(self.leader().port, f"/vol/replicas?from={int(first[0])}")
            check(page.status == 200, f"/vol/replicas: {page.status} {page.body[:200]}")
            checksum.update(page.body)
            first = re.findall(rb'"next":(\d+)', page.body[-100:])
        return checksum.hexdigest()

    def load(self, seconds, query=""):
        """Starts assigns from 16 connections."""
        url = f"http://{self.leader().address}/dir/assign{self.query}{query}"
        return subprocess.Popen(["wrk", "-t1", "-c16", f"-d{seconds}s", "--timeout=60s", "--latency", url],
                                stdout=subprocess.PIPE, text=True)

    def take_over(self, name, disturb, is_measured=False):
        """Disturbs the masters, and measures until a leader knows every replica again."""
        before = self.fleet.calls.copy()
        began = disturb()
        survivor = next(master for master in self.masters if master.is_running())

        def since(what, condition):
            self.time_until(what, condition)
            return time.monotonic() - began

        sample = random.Random(1).sample(range(1, self.volumes + 1), min(20, self.volumes))
        found = since("lookups", lambda: all(survivor.lookup(volume)[0] == 200 for volume in sample))
        assigned = since("assigns", lambda: survivor.assign(query=self.query)[0] == 200)
        elected, wrk = self.term(), self.load(TIMEOUT)
        known = since("servers report", self.has_all_servers)
        rate = assign_rate(wrk)
        self.time_until("the cluster is healthy", self.is_healthy, 1)
        calls = self.fleet.calls - before
        say(f"{name}: lookups after {found:.2f} s, assigns after {assigned:.2f} s, all replicas known after "
            f"{known:.1f} s; meanwhile {rate}, {calls['timeout']} heartbeats timed out")
        if is_measured:
            self.measure_rest()
        self.expect_same(name, elected, before)

    def expect_same(self, name, term, before):
        if self.catalog() != self.checksum:
            self.problems.append(f"{name}: the catalog differs")
        if self.term() != term:
            self.problems.append(f"{name}: {self.term() - term} spurious elections")
        calls = self.fleet.calls - before
        self.problems += [f"{name}: {calls[kind]} calls of kind '{kind}'"
                          for kind in ("directive", "other", "resend") if calls[kind]]

    def kill_leader(self):
        self.leader().kill()
        return time.monotonic()

    def restart_all(self):
        for master in self.masters:
            master.kill()
        began = time.monotonic()
        for master in self.masters:
            master.start()
        return began

    def raft(self, *words):
        """Returns whether a `weed raft` command succeeds at the leader."""
        self.finish(command := self.spawn("raft", *words, f"-master={self.leader().address}"), code=None)
        return command.returncode == 0

    def wipe_follower(self):
        """Replaces a follower with an empty one, and returns that when it votes."""
        while self.leader().status()["Committed"] < COMPACTED_ENTRIES:
            self.load(2, "&count=1000000").communicate()
        term, before = self.term(), self.fleet.calls.copy()
        follower = next(master for master in self.masters if master is not self.leader())
        node = follower.status()["Node"]
        follower.kill()
        shutil.rmtree(follower.directory)
        self.time_until("the master is removed", lambda: self.raft("remove", node), 1)
        follower.start()
        took = self.time_until("the wiped master votes", lambda: is_one_cluster(self.masters, len(self.masters)), 0.05)
        say(f"a wiped master votes again after {took:.1f} s")
        self.expect_same("wiped master", term, before)
        return follower

    def transfer(self, master):
        began = time.monotonic()
        if not self.raft("transfer", master.address) or self.leader() is not master:
            fail(f"{master.name} did not take over\n{master.log()}")
        return began

    def measure_rest(self):
        def usage():
            sizes = re.findall(r"Rss(?:Anon|File):\s+(\d+)", Path(f"/proc/{pid}/status").read_text())
            return processor_seconds(pid), *(int(size) << 10 for size in sizes)

        pid, seconds = self.leader().pid, self.options.rest
        # A new leader checks every volume once, at some 25,000 a second.
        time.sleep(2 + self.volumes / 20_000)
        before = usage()[0]
        time.sleep(seconds)
        after, anonymous, mapped = usage()
        say(f"at rest: {(after - before) / seconds:.1%} of a core, {anonymous + mapped >> 20} MiB resident "
            f"({mapped >> 20} MiB of files), {(anonymous + mapped) // self.replicas} B per replica")

    def read_listing(self, master: Node, path: str) -> tuple[int, int]:
        """Reads and discards a listing; returns its size and the peak growth of the master's anonymous memory."""
        def sample() -> None:
            while not done.wait(0.01):
                samples.append(anonymous_memory(master.pid))

        samples, size, done = [anonymous_memory(master.pid)], 0, threading.Event()
        threading.Thread(target=sample, daemon=True).start()
        with OPENER.open(f"http://{master.address}{path}", timeout=TIMEOUT) as response:
            while piece := response.read(1 << 20):
                size += len(piece)
        done.set()
        return size, max(*samples, anonymous_memory(master.pid)) - samples[0]

    def measure_listings(self):
        # /vol/status comes first, so that it cannot reuse memory that another listing has freed.
        leader = self.leader()
        paths = ("/vol/status", "/dir/status", "/vol/replicas", "/cluster/report", "/")
        forwarded = [(master, "/vol/status") for master in self.masters if master is not leader][:1]
        for master, path in [(leader, path) for path in paths] + forwarded:
            name = path if master is leader else f"{path} on a follower"
            wrk, began = self.load(TIMEOUT), time.monotonic()
            size, growth = self.read_listing(master, path)
            took = time.monotonic() - began
            time.sleep(0.2)
            say(f"{name}: {size / 1e6:.1f} MB in {took:.2f} s with {growth / 1e6:.0f} MB of extra memory; "
                f"meanwhile {assign_rate(wrk)}")
            if path == "/vol/status" and growth > LISTING_BYTES:
                self.problems.append(f"{name} took more than {LISTING_BYTES / 1e6:.0f} MB of extra memory")
        for place in ("rack=rack0", "dataNode=simulated-0"):
            wrk = self.load(TIMEOUT, f"&{place}")
            time.sleep(3)
            say(f"with {place}: {assign_rate(wrk)}")


def assign_rate(wrk):
    wrk.send_signal(2)
    text = wrk.communicate()[0]
    found = [re.search(pattern, text) for pattern in (r"Requests/sec:\s+(\d+)", r"\n\s+99%\s+(\S+)", r"Latency\s+\S+\s+\S+\s+(\S+)")]
    if not all(found):
        return "too few assigns to measure"
    errors = re.search(r"Non-2xx.*: (\d+)", text)
    return "{} assigns/s, p99 {}, longest {}".format(*(match[1] for match in found)) + (f", {errors[1]} failed" if errors else "")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--servers", type=int, default=100, help="volume servers (default: 100)")
    parser.add_argument("--volumes", type=int, default=1000, help="replicas on each server (default: 1000)")
    parser.add_argument("--copies", type=int, choices=(1, 2, 3), default=2, help="replicas of a volume (default: 2)")
    parser.add_argument("--masters", type=int, choices=(1, 3), default=3, help="one master is only restarted")
    parser.add_argument("--rest", type=int, default=10, help="seconds to measure the idle leader (default: 10)")
    parser.add_argument("--state", type=Path, help="keep the cluster here, so that the next run skips the adoption")
    options = parser.parse_args()
    if options.servers % options.copies:
        parser.error("--servers must be a multiple of --copies")
    if not shutil.which("wrk"):
        fail("wrk is missing: run tools/setup --bench")
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    base = options.state or Path(Scratch(argparse.Namespace(dir=None, keep=False), "scale").path)
    base.mkdir(parents=True, exist_ok=True)
    cluster = Trial(options, base.resolve())
    cluster.adopt()
    cluster.checksum = cluster.catalog()
    if options.masters > 1:
        cluster.take_over("kill -9 of the leader", cluster.kill_leader)
    cluster.take_over("restart of all masters", cluster.restart_all, is_measured=True)
    cluster.measure_listings()
    if options.masters > 1:
        follower = cluster.wipe_follower()
        cluster.take_over("transfer to the wiped master", lambda: cluster.transfer(follower))
    if cluster.problems:
        fail("; ".join(cluster.problems))
    say("the catalog is the same, and there was no spurious election or repair")


if __name__ == "__main__":
    main()
