#!/usr/bin/env python3
"""Compares the processor time of erasure coding with that of SeaweedFS.

Each side encodes one volume as 10+4 on five volume servers, serves random reads, loses the server with the most data
shards, serves reads again, and rebuilds. Times are those of all volume servers together. weed reads its shards back and
checks every file, which SeaweedFS does not, so its step that writes and distributes the shards is also shown alone.
"""

import argparse
import concurrent.futures
import os
import random
import re
import shutil
import statistics
import sys
import time
from collections.abc import Callable
from pathlib import Path
from tempfile import mkdtemp
from typing import Any

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from builds import require_optimized
from cells import check, run
from cluster import Cluster, find_original
from harness import LOOPBACK, Client, Scratch, assign, base_parser, fail, find_weed, say
from masters import ask
from processes import processor_seconds

SERVERS, SHARDS, COLLECTION = 5, 14, "cold"


class Side:
    """A cluster of one kind, with one filled volume."""

    def __init__(self, cluster: Cluster, kind: str, options: argparse.Namespace) -> None:
        self.cluster, self.is_ours, self.options = cluster, kind == "ours", options
        self.peak_memory = 0.0
        cluster.start_master(kind, ["-volumeSizeLimitMB=30000"])
        for number in range(SERVERS):
            cluster.start_volume(kind, [f"-rack=r{number}"])
        self.directories = {port: Path(process.log_path).with_suffix("") for process, port in cluster.volumes}
        cluster.wait("the volume", lambda: self.ask(f"/vol/grow?count=1&collection={COLLECTION}").get("count"))
        self.files = assign(Client(cluster.master_port), options.megabytes * 1_000_000 // options.size, f"&collection={COLLECTION}")
        self.volume = self.files[0].split(",")[0]
        client = Client(self.locations()[0])
        for fid in self.files:
            check(client.request("POST", f"/{fid}", self.content(fid), {"Content-Type": "image/png"}).status == 201, "an upload failed")

    def ask(self, path: str) -> dict[str, Any]:
        return ask(self.cluster.master_port, path, 30)[1]

    def content(self, fid: str) -> bytes:
        return random.Random(fid).randbytes(self.options.size)

    def locations(self) -> list[int]:
        ports = [int(place["url"].split(":")[1]) for place in self.ask(f"/dir/lookup?volumeId={self.volume}")["locations"]]
        return [port for port in ports if port in self.directories]

    def shards(self, port: int) -> list[int]:
        return [int(found[1]) for name in os.listdir(self.directories[port]) if (found := re.search(r"\.(?:ec|s)(\d\d)$", name))]

    def seconds(self) -> float:
        return sum(processor_seconds(process.process.pid) for process, _ in self.cluster.volumes)

    def memory(self) -> float:
        """Returns the anonymous memory of the largest volume server, in MB."""
        statuses = (Path(f"/proc/{process.process.pid}/status").read_text() for process, _ in self.cluster.volumes)
        return max(int(re.findall(r"RssAnon:\s*(\d+)", status)[0]) for status in statuses) * 1024 / 1e6

    def job(self, ours: str, theirs: str) -> tuple[float, float]:
        """Runs a command that leaves all shards; returns its processor seconds per GB, and those of writing shards."""
        os.sync()
        words = [self.cluster.binaries["ours"], "volume", ours, f"-master={self.cluster.address}", self.volume]
        command: Callable[[], str] = (lambda: run(words, 3600)) if self.is_ours else (lambda: self.cluster.shell(theirs))
        before = last = self.seconds()
        writing = 0.0
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            result = pool.submit(command)
            while not concurrent.futures.wait([result], 0.02).done:
                now = self.seconds()
                if self.is_ours and any(job.get("step") == "writeShards" for job in self.ask("/vol/jobs")["jobs"]):
                    writing += now - last
                last, self.peak_memory = now, max(self.peak_memory, self.memory())
            output = result.result()
        total = self.seconds() - before
        check(len({shard for port in self.directories for shard in self.shards(port)}) == SHARDS, f"shards are missing: {output}")
        scale = 1000 / self.options.megabytes
        return total * scale, (writing if self.is_ours else total) * scale

    def read(self) -> float:
        """Returns the processor microseconds per read, from each server that the lookup names in turn."""
        script = Path(self.cluster.base, "read.lua")
        paths = ",".join(f'"/{fid}"' for fid in random.Random(1).sample(self.files, min(len(self.files), 20_000)))
        script.write_text(f'local t={{{paths}}} request=function() return wrk.format("GET",t[math.random(#t)]) end')
        ports = self.locations()
        clients = [Client(port) for port in ports]
        for number, fid in enumerate(self.files):
            check(clients[number % len(clients)].request("GET", f"/{fid}").body == self.content(fid), f"{fid} differs")
        before, reads = self.seconds(), 0
        for port in ports:
            output = run(["wrk", "-t1", "-c16", "-d1s", "-s", str(script), f"http://{LOOPBACK}:{port}"])
            check("Non-2xx" not in output, output)
            reads += int(re.findall(r"(\d+) requests in", output)[0])
        return (self.seconds() - before) / reads * 1e6

    def lose_server(self) -> None:
        process, port = max(self.cluster.volumes, key=lambda server: sum(shard < 10 for shard in self.shards(server[1])))
        process.kill()
        self.cluster.volumes.remove((process, port))
        del self.directories[port]
        self.cluster.wait("the master", lambda: not self.cluster.knows(port))

    def measure(self) -> dict[str, float]:
        encoding, writing = self.job("encode", f"ec.encode -collection={COLLECTION} -volumeId={self.volume} -force")
        # The last replicas and shards are reported after the command has ended.
        time.sleep(2)
        used = sum(path.stat().st_blocks * 512 for directory in self.directories.values() for path in directory.glob(f"{COLLECTION}_*"))
        whole = self.read()
        self.lose_server()
        return {
            "Writing shards, s per GB": writing, "Whole encoding, s per GB": encoding, "Read, µs": whole,
            "Read with a lost server, µs": self.read(),
            "Rebuild, s per GB": self.job("repair", f"ec.rebuild -collection={COLLECTION} -apply")[0],
            "Peak memory of a server in these jobs, MB": self.peak_memory,
            "Disk space per byte of data": used / (len(self.files) * self.options.size)}


def main() -> None:
    parser = base_parser((__doc__ or "").splitlines()[0])
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--megabytes", type=int, default=500, help="size of the volume (default: 500)")
    parser.add_argument("--size", type=int, default=100_000, help="bytes per file (default: 100000)")
    options = parser.parse_args()
    weed, scratch = require_optimized(find_weed(options.weed)), Scratch(options, "erasure").path
    seaweedfs, reason = find_original(os.environ.get("GO_WEED"))
    if not seaweedfs or not shutil.which("wrk"):
        fail(reason or "wrk is missing: run tools/setup --bench")
    rounds: dict[str, list[dict[str, float]]] = {"ours": [], "go": []}
    for kind in list(rounds) * options.rounds:
        cluster = Cluster(mkdtemp(dir=scratch), weed, seaweedfs)
        rounds[kind].append(Side(cluster, kind, options).measure())
        for process in cluster.processes:
            process.kill()
        shutil.rmtree(cluster.base)
    say("| Measure | weed | SeaweedFS | Ratio |\n|---|---|---|---|")
    for name in rounds["ours"][0]:
        ours, theirs = (statistics.median(one[name] for one in side) for side in rounds.values())
        digits = 0 if ours >= 20 else 2
        say(f"| {name} | {ours:,.{digits}f} | {theirs:,.{digits}f} | {ours / theirs:.2f} |")


if __name__ == "__main__":
    main()
