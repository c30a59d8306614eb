#!/usr/bin/env python3
"""Measures random reads of files that are not in the page cache, for weed, SeaweedFS and the disk in turn.

Before each turn the server's data files are evicted; then 64 connections read a shuffled list for a second, no file
twice. The disk's rate is that of fio for direct reads of the same pages. Needs `tools/setup --bench`.
"""

import argparse
import json
import os
import random
import statistics
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from builds import require_optimized
from harness import LOOPBACK, ROOT, Client, Scratch, Server, assign, base_parser, fail, find_weed, say, seeded
from processes import processor_seconds

CONNECTIONS, PAGE = 64, 4096


class Store:
    """A server with `options.files` files of `options.size` bytes."""

    def __init__(self, binary: str, options: argparse.Namespace) -> None:
        self.directory = Path(Scratch(options, "cold").path)
        self.server = Server(binary, str(self.directory), max_volumes=30)
        if not self.server.is_go:
            self.server.flags.append("-sync=none")
        self.server.flags.append("-volume.preStopSeconds=0")
        self.server.start()
        self.paths: list[str] = []
        master, volume = Client(self.server.master_port), Client(self.server.volume_port)
        body = os.urandom(options.size)
        while len(self.paths) < options.files:
            for fid in assign(master, 100):
                self.paths.append(f"/{fid}")
                if volume.request("POST", f"/{fid}", body, {"Content-Type": "image/png"}).status != 201:
                    fail(f"{binary} did not store {fid}")

    def evict(self, pattern: str) -> None:
        for path in filter(Path.is_file, self.directory.rglob(pattern)):
            with path.open("rb") as file:
                os.fsync(file.fileno())
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def turn(self, order: random.Random, has_cold_index: bool) -> tuple[float, float]:
        """Reads a second, and microseconds of processor time for each."""
        if has_cold_index:
            # Pages that a process has mapped cannot be evicted.
            self.server.terminate()
            self.evict("*")
            self.server.start()
        self.evict("*.dat")
        order.shuffle(self.paths)
        listing = self.directory / "paths"
        listing.write_text("\n".join(self.paths))
        before = processor_seconds(self.server.process.pid)
        output = subprocess.check_output(
            ["wrk", "-t1", f"-c{CONNECTIONS}", "-d1s", "-s", f"{ROOT}/tools/bench/once.lua",
             f"http://{LOOPBACK}:{self.server.volume_port}", "--", str(listing)], text=True)
        used = processor_seconds(self.server.process.pid) - before
        count, microseconds, errors = map(int, output.rpartition("RESULT")[2].split())
        if errors or not count:
            fail(f"{errors} of {count} reads failed:\n{self.server.log()[-2000:]}")
        if count > len(self.paths):
            fail("files were read twice: raise --files")
        return count / microseconds * 1e6, used / count * 1e6

    def disk_rate(self, size: int) -> float:
        largest = max(self.directory.glob("*.dat"), key=lambda path: path.stat().st_size)
        # Records are not aligned, so most touch one page more than they fill.
        pages = -(-size // PAGE) + (size >= PAGE // 2)
        output = subprocess.check_output(
            ["fio", "--name=cold", "--readonly", f"--filename={largest}", "--rw=randread", f"--bs={pages * PAGE}",
             "--direct=1", "--ioengine=libaio", f"--iodepth={CONNECTIONS}", "--runtime=1", "--time_based",
             "--output-format=json"])
        return float(json.loads(output)["jobs"][0]["read"]["iops"])


def spread(values: list[float]) -> str:
    return f"{statistics.median(values):.0f} ({min(values):.0f} to {max(values):.0f})"


def main() -> None:
    parser = base_parser(__doc__)
    parser.add_argument("--size", type=int, default=16384, help="bytes of a file (default: 16384)")
    parser.add_argument("--files", type=int, default=100_000, help="default: 100000")
    parser.add_argument("--rounds", type=int, default=9, help="default: 9")
    parser.add_argument("--cold-index", action="store_true", help="restart the servers and evict their indexes too")
    parser.add_argument("--also", action="append", default=[], metavar="BINARY", help="a further build to measure")
    options = parser.parse_args()
    order = random.Random(seeded(options.seed, "cold-reads"))
    peer = subprocess.check_output([f"{ROOT}/tools/dev/go-original"], text=True).strip()
    programs = {"weed": require_optimized(find_weed(options.weed)), "SeaweedFS": peer, **{path: require_optimized(path) for path in options.also}}
    stores = {name: Store(path, options) for name, path in programs.items()}
    turns: dict[str, list[tuple[float, float]]] = {name: [] for name in stores}
    disk = []
    for _ in range(options.rounds):
        for name, store in stores.items():
            turns[name].append(store.turn(order, options.cold_index))
        disk.append(stores["weed"].disk_rate(options.size))
    rates = {"the disk": statistics.median(disk)}
    for name, results in turns.items():
        rate, cost = (list(column) for column in zip(*results, strict=True))
        rates[name] = statistics.median(rate)
        say(f"{name}: {spread(rate)} reads/s, {spread(cost)} µs of processor time each")
    say(f"the disk: {spread(disk)} reads/s")
    say("weed reads " + ", ".join(f"{rates['weed'] / rate:.2f} times as fast as {name}"
                                  for name, rate in rates.items() if name != "weed"))


main()
