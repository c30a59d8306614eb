#!/usr/bin/env python3
"""Measures elections and failover of three masters on fast disks and with syncs of 500 ms.

The binary is WEED_BINARY. Fails if the median failover on fast disks takes 0.3 s or more, if slow
disks cause more than two elections or a failover of more than 10 s, or if the timeouts stay raised
after the disks have recovered. A failover ends with the first file id from a new leader.
"""

import argparse
import os
import statistics
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from disk_trouble import compiled
from harness import LOOPBACK, Scratch, fail, say
from local_cluster import Cluster
from masters import ask, is_leader, the_leader, wait_until

BINARY = os.path.abspath(os.environ.get("WEED_BINARY", ROOT / ".build/debug/weed"))
SYNC_MS = 500


class SlowMasters(Cluster):
    """Three masters whose Raft logs can be slowed down, and a volume server."""

    def __init__(self, base):
        super().__init__(BINARY, base, 60)
        library, problem = compiled("disk_fault.c", str(base))
        if not library:
            fail(f"cannot build the fault library: {problem}")
        self.trigger = base / "trigger"
        ports, self.metrics_ports = ([self.free_port() for _ in range(3)] for _ in range(2))
        peers = ",".join(f"{LOOPBACK}:{port}" for port in ports)
        faults = ["env", f"LD_PRELOAD={library}", f"WEED_FAULT_TRIGGER={self.trigger}",
                  f"WEED_FAULT_DELAY_MS={SYNC_MS}"]
        for port, metrics in zip(ports, self.metrics_ports, strict=True):
            master = self.node("master", port, f"-peers={peers}", f"-metricsPort={metrics}")
            self.masters.append(master.start(faults + master.words))
        self.join(self.new_server("-max=100"))
        self.wait_until_ready()

    def wait_until_ready(self):
        def is_ready():
            return all(ask(m.port, "/readyz")[0] == 200 and m.assign()[0] == 200 for m in self.masters)

        wait_until("all masters are ready", is_ready, 60, self.masters, pause=0.05)

    def term(self):
        return max(master.status()["Term"] for master in self.masters)

    def gauges(self, name):
        values = []
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        for port in self.metrics_ports:
            with opener.open(f"http://{LOOPBACK}:{port}/metrics", timeout=10) as answer:
                lines = answer.read().decode().splitlines()
            values += [float(line.split()[1]) for line in lines if line.startswith(name + " ")]
        if len(values) != len(self.masters):
            fail(f"{name} is missing from the metrics")
        return values

    def failover(self, is_silent=False):
        """Seconds from the leader's death, or its silence, to a file id from another master."""
        leader = the_leader(self.masters, 60)
        others = [master for master in self.masters if master is not leader]
        began = time.monotonic()
        if is_silent:
            leader.pause()
        else:
            leader.kill()
        wait_until("a new leader assigns",
                   lambda: any(is_leader(m) and m.assign()[0] == 200 for m in others), 60, others)
        took = time.monotonic() - began
        leader.kill()
        leader.start()
        self.wait_until_ready()
        return took

    def write_for(self, seconds):
        """Creates one volume after the other, a commit each; returns how long each took."""
        times, end = [], time.monotonic() + seconds
        while time.monotonic() < end:
            master, name = self.masters[len(times) % 3], f"c{len(times)}"
            began = time.monotonic()
            status, answer = master.assign(30, f"?collection={name}&writableVolumeCount=1")
            if status != 200:
                fail(f"assign for {name} through {master.name}: {status} {answer}\n{master.log()}")
            times.append(time.monotonic() - began)
            ask(master.port, f"/col/delete?collection={name}", 30)
        return times


def check_list_without_quorum(cluster):
    survivor = the_leader(cluster.masters)
    missing = [master for master in cluster.masters if master is not survivor]
    for master in missing:
        master.kill()
    wait_until("the leader steps down", lambda: not is_leader(survivor), 30, [survivor])
    done = subprocess.run([BINARY, "raft", "list", f"-master={LOOPBACK}:{survivor.port}"],
                          capture_output=True, text=True, timeout=60, check=False)
    named = [master for master in cluster.masters if f":{master.port}" in done.stderr]
    if done.returncode != 1 or named != missing:
        fail(f"weed raft list without quorum: exit {done.returncode}\n{done.stdout}{done.stderr}")
    say("without quorum: weed raft list names the missing masters")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seconds", type=int, nargs="?", default=20,
                        help="how long to write with slow disks (default: 20)")
    seconds = parser.parse_args().seconds
    cluster = SlowMasters(Path(Scratch(argparse.Namespace(dir=None, keep=False), "slow-disks").path))
    missed = []

    def report(text, is_met):
        say(text)
        if not is_met:
            missed.append(text)

    median = statistics.median(cluster.failover() for _ in range(9))
    report(f"fast disks: median of 9 failovers {median:.3f} s", median < 0.3)

    before = cluster.term()
    cluster.trigger.write_text("slow raft/data.mdb")
    times = cluster.write_for(seconds)
    elections = cluster.term() - before
    report(f"syncs of {SYNC_MS} ms: {elections} elections in {seconds} s, {len(times)} volumes, "
           f"median {statistics.median(times):.2f} s, longest {max(times):.2f} s", elections <= 2)
    slow = cluster.gauges("weed_raft_disk_slow")
    logged = sum("Raft log is slow" in master.log(100_000) for master in cluster.masters)
    report(f"slow disk reported by {sum(slow):.0f} masters in metrics, {logged} in logs",
           sum(slow) == logged == 3)
    for is_silent, cause in ((False, "kill -9"), (True, "SIGSTOP")):
        took = cluster.failover(is_silent)
        report(f"syncs of {SYNC_MS} ms: failover after {cause} {took:.2f} s", took <= 10)

    cluster.trigger.unlink()
    took = wait_until("the timeouts come down",
                      lambda: max(cluster.gauges("weed_raft_election_timeout_seconds")) == 0.3,
                      60, cluster.masters, pause=0.5)
    say(f"disks recovered: election timeouts back at 300 ms after {took:.1f} s")
    check_list_without_quorum(cluster)
    if missed:
        fail("; ".join(missed))


if __name__ == "__main__":
    main()
