#!/usr/bin/env python3
"""Compares the processor time per file of maintenance with that of SeaweedFS.

Each side gets the same volume of 100-byte files, in SeaweedFS's format and without an index, on the first of four volume servers.
Times are those of the servers and the command together, less what they use at rest.
"""

import os
import resource
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from tempfile import mkdtemp

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from builds import require_optimized
from cells import check, run
from cluster import Cluster, find_original
from harness import LOOPBACK, ROOT, Client, Scratch, base_parser, fail, find_weed, say
from masters import ask
from processes import processor_seconds

SERVERS, SHARDS, TIMEOUT = 4, 14, 3600


class Side:
    """A cluster of one kind, with the volume."""

    def __init__(self, cluster: Cluster, kind: str, files: int, generator: str) -> None:
        self.cluster, self.kind, self.files = cluster, kind, files
        self.program, self.directory = cluster.binaries[kind], Path(cluster.base, f"volume-0-{kind}")
        self.directory.mkdir()
        run([generator, str(self.directory), "1", "1", str(files)], TIMEOUT)
        (self.directory / "1.idx").unlink()
        self.idle_rate = 0.0

    def seconds(self) -> float:
        servers = sum(processor_seconds(one.process.pid) for one in self.cluster.processes if one)
        return float(servers + sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]))

    def cost(self, work: Callable[[], object]) -> float:
        """Returns the processor microseconds per file."""
        os.sync()
        before, began = self.seconds(), time.monotonic()
        work()
        return (self.seconds() - before - self.idle_rate * (time.monotonic() - began)) / self.files * 1e6

    def command(self, ours: str, *theirs: str) -> float:
        if self.kind == "go":
            return self.cost(lambda: self.cluster.shell(*theirs))
        return self.cost(lambda: run([self.program, "volume", *ours.split(), f"-master={self.cluster.address}", "1"], TIMEOUT))

    def holders(self) -> list[str]:
        return [place["url"] for place in ask(self.cluster.master_port, "/dir/lookup?volumeId=1", 30)[1].get("locations") or []]

    def stored(self, pattern: str) -> list[Path]:
        return list(Path(self.cluster.base).glob(f"volume-*/{pattern}"))

    def start(self) -> None:
        self.cluster.start_master(self.kind, ["-volumeSizeLimitMB=30000"])
        for _ in range(SERVERS):
            self.cluster.start_volume(self.kind)
        self.cluster.wait("the volume", self.holders)
        time.sleep(2)
        before = self.seconds()
        time.sleep(3)
        self.idle_rate = (self.seconds() - before) / 3

    def list_files(self) -> None:
        """SeaweedFS lists files only offline."""
        ours = ["volume", "files", f"-master={self.cluster.address}", "1"]
        words = ours if self.kind == "ours" else ["export", f"-dir={self.directory}", "-volumeId=1"]
        with open(Path(self.cluster.base, "listing"), "w+b") as listing:
            subprocess.run([self.program, *words], stdout=listing, stderr=subprocess.DEVNULL, check=True, timeout=TIMEOUT)
            listing.seek(0)
            check(sum(1 for _ in listing) >= self.files, "the listing is incomplete")

    def make_garbage(self) -> None:
        """Both sides skip the vacuum of a volume without garbage."""
        client = Client(self.cluster.volumes[0][1])
        for method in "PUT", "DELETE":
            answer = client.request(method, f"/1,{self.files + 1:016x}00000001", bytes(1000) if method == "PUT" else None)
            check(answer.status in (201, 202), f"{method}: {answer.status} {answer.body!r}")

    def measure(self) -> dict[str, float]:
        costs = {"Build the index": self.cost(lambda: run([self.program, "fix", str(self.directory / "1.dat")], TIMEOUT))}
        self.start()
        first, second = (f"{LOOPBACK}:{port}" for _, port in self.cluster.volumes[:2])
        costs["List the files"] = self.cost(self.list_files)
        costs["Verify"] = self.command("verify", f"volume.scrub -node={first}.{self.cluster.volumes[0][1] + 10000} -volumeId=1 -mode=full")
        self.make_garbage()
        costs["Vacuum"] = self.command("vacuum -garbage=0", "volume.vacuum -garbageThreshold=0 -volumeId=1")
        check((self.directory / "1.dat").read_bytes()[4:6] == b"\0\1", "the volume was not vacuumed")
        costs["Move to another server"] = self.command(f"move -to={second}", f"volume.move -source={first} -target={second} -volumeId=1")
        self.cluster.wait("the move", lambda: self.holders() == [second])
        costs["Encode as 10+4"] = self.command("encode", "ec.encode -volumeId=1 -force")
        check(len(self.stored("1.*[cs][01][0-9]")) == SHARDS, "shards are missing")
        time.sleep(2)
        costs["Decode"] = self.command("decode", "ec.decode -volumeId=1")
        check(len(self.stored("1.dat")) == 1 and not self.stored("1.*[cs][01][0-9]"), "the volume was not decoded")
        return costs


def main() -> None:
    parser = base_parser((__doc__ or "").splitlines()[0])
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--files", type=int, default=2_000_000)
    options = parser.parse_args()
    weed, scratch = require_optimized(find_weed(options.weed)), Scratch(options, "files").path
    seaweedfs, reason = find_original(os.environ.get("GO_WEED"))
    if not seaweedfs:
        fail(reason)
    generator = os.path.join(scratch, "make_volume")
    run([os.environ.get("CC", "cc"), "-O2", "-o", generator, os.path.join(ROOT, "tools/lib/make_volume.c")])
    rounds: dict[str, list[dict[str, float]]] = {"ours": [], "go": []}
    for kind in list(rounds) * options.rounds:
        cluster = Cluster(mkdtemp(dir=scratch), weed, seaweedfs)
        rounds[kind].append(Side(cluster, kind, options.files, generator).measure())
        for process in cluster.processes:
            process.kill()
        shutil.rmtree(cluster.base)
    say("| Step | weed | SeaweedFS | Ratio |\n|---|---|---|---|")
    for name in rounds["ours"][0]:
        ours, theirs = (statistics.median(one[name] for one in side) for side in rounds.values())
        say(f"| {name} | {ours:.2f} | {theirs:.2f} | {ours / theirs:.2f} |")


if __name__ == "__main__":
    main()
