#!/usr/bin/env python3
"""Compares the jobs that move a volume's bytes with SeaweedFS's, and with a plain copy.

The plain copy sends the data file through a socket, writes it and syncs it. Times are the processor time of all servers and the command.
"""

import argparse
import os
import resource
import shutil
import socket
import statistics
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path
from tempfile import mkdtemp
from typing import NamedTuple

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import private_network
import slow_link
from builds import require_optimized
from cells import check, run
from cluster import Cluster, find_original
from harness import LOOPBACK, Client, Scratch, base_parser, fail, find_weed, say
from masters import ask
from processes import processor_seconds

SERVERS, TIMEOUT, SHARD_FILES = 6, 3600, "1.*[cs][01][0-9]"


class Cost(NamedTuple):
    seconds_per_gigabyte: float
    megabytes_per_second: float


class Side(Cluster):
    """A cluster of one kind, whose volume servers are reached at `host`."""

    def __init__(self, base: str, program: str, kind: str, host: str, options: argparse.Namespace) -> None:
        super().__init__(base, program, program)
        self.program, self.kind, self.host, self.options = program, kind, host, options
        self.samples: dict[str, bytes] = {}

    def knows(self, port: int) -> bool:
        return f"{self.host}:{port}" in str(ask(self.master_port, "/dir/status", 5))

    def add_server(self) -> str:
        flags = [] if self.host == LOOPBACK else [f"-ip={self.host}", "-ip.bind=0.0.0.0", "-whiteList=0.0.0.0/0"]
        return f"{self.host}:{self.start_volume(self.kind, flags)}"

    def fill(self) -> None:
        self.wait("a volume", lambda: ask(self.master_port, "/vol/grow?count=1", 30)[0] == 200)
        client = Client(self.volumes[0][1])
        for key in range(1, self.options.megabytes * 1_000_000 // self.options.size + 1):
            path, body = f"/1,{key:016x}00000001", os.urandom(self.options.size)
            check(client.request("PUT", path, body).status == 201, "an upload failed")
            if key % 97 == 1:
                self.samples[path] = body

    def stored(self, pattern: str) -> list[Path]:
        return sorted(Path(self.base).glob(f"volume-*/{pattern}"))

    def seconds(self) -> float:
        servers = sum(processor_seconds(one.process.pid) for one in self.processes if one)
        return float(servers + time.process_time() + sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]))

    def cost(self, work: Callable[[], object]) -> Cost:
        os.sync()
        before, began = self.seconds(), time.monotonic()
        work()
        return Cost((self.seconds() - before) * 1000 / self.options.megabytes, self.options.megabytes / (time.monotonic() - began))

    def job(self, ours: str, theirs: str, replicas: int = 0) -> Cost:
        words = [self.program, "volume", *ours.split(), f"-master={self.address}", "1"]
        cost = self.cost(lambda: self.shell(f"{theirs} -volumeId=1") if self.kind == "go" else run(words, TIMEOUT))
        check(not replicas or len(self.stored("1.dat")) == replicas, f"{ours}: expected {replicas} replicas")
        time.sleep(1)
        return cost

    def copy_plainly(self) -> None:
        def send(port: int) -> None:
            with socket.create_connection((self.host, port)) as out, open(self.stored("1.dat")[0], "rb") as source:
                out.sendfile(source)

        with socket.create_server((LOOPBACK if self.host == LOOPBACK else slow_link.NEAR, 0)) as listener:
            threading.Thread(target=send, args=(listener.getsockname()[1],)).start()
            buffer, path = bytearray(1 << 20), Path(self.base, "copy")
            with listener.accept()[0] as incoming, open(path, "wb", buffering=0) as target:
                while count := incoming.recv_into(buffer, len(buffer), socket.MSG_WAITALL):
                    target.write(memoryview(buffer)[:count])
                os.fdatasync(target.fileno())
        path.unlink()

    def measure(self) -> dict[str, Cost]:
        self.start_master(self.kind, ["-volumeSizeLimitMB=30000"])
        first = self.add_server()
        self.fill()
        second, *_ = [self.add_server() for _ in range(SERVERS - 1)]
        costs = {"Plain copy": sorted(self.cost(self.copy_plainly) for _ in range(3))[1]}
        backup = Path(mkdtemp(dir=self.base))
        costs["Back up"] = self.cost(lambda: run([self.program, "backup", f"-server={self.address}", f"-dir={backup}", "-volumeId=1"], TIMEOUT))
        check((backup / "1.dat").stat().st_size >= self.stored("1.dat")[0].stat().st_size, "the backup is short")
        costs["Move"] = self.job(f"move -to={second}", f"volume.move -source={first} -target={second}", 1)
        costs["Encode as 10+4"] = self.job("encode", "ec.encode -force")
        check(len(self.stored(SHARD_FILES)) == 14, "shards are missing")
        costs["Decode"] = self.job("decode", "ec.decode", 1)
        port = self.volumes[int(self.stored("1.dat")[0].parent.name.split("-")[1])][1]
        holder = f"{self.host}:{port}"
        costs["Add a replica"] = self.job("replication 001", f"volume.copy -source={holder} -target={second if holder == first else first}", 2)
        for path, body in self.samples.items():
            check(Client(port).request("GET", path).body == body, f"{path} has changed")
        return costs


def main() -> None:
    parser = base_parser((__doc__ or "").splitlines()[0])
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--megabytes", type=int, default=600)
    parser.add_argument("--size", type=int, default=100_000, help="the bytes of each file")
    parser.add_argument("--delay", type=float, default=0, help="the milliseconds of a round trip to a volume server")
    parser.add_argument("--baseline", help="another build of weed, to compare with instead of SeaweedFS")
    options = parser.parse_args()
    weed, other = require_optimized(find_weed(options.weed)), options.baseline
    if not other:
        other, reason = find_original(os.environ.get("GO_WEED"))
        os.environ["GO_WEED"] = other or fail(reason)
    if options.delay and not private_network.enter():
        fail("--delay needs a network namespace, which this system does not permit")
    host, scratch = slow_link.start(options.delay / 1000) if options.delay else LOOPBACK, Scratch(options, "bulk").path
    rounds: list[list[dict[str, Cost]]] = [[], []]
    for number in [0, 1] * options.rounds:
        side = Side(mkdtemp(dir=scratch), other if number else weed, "go" if number and not options.baseline else "ours", host, options)
        rounds[number].append(side.measure())
        for process in side.processes:
            process.kill()
        shutil.rmtree(side.base)
    plain = statistics.median(one["Plain copy"].seconds_per_gigabyte for one in rounds[0] + rounds[1])
    say(f"| Job (weed / {'baseline' if options.baseline else 'SeaweedFS'}) | s per GB | Plain copies | MB/s |\n|---|---|---|---|")
    for name in rounds[0][0]:
        (cost, rate), (other_cost, other_rate) = (map(statistics.median, zip(*(one[name] for one in side), strict=True)) for side in rounds)
        say(f"| {name} | {cost:.1f} / {other_cost:.1f} | {cost / plain:.1f} / {other_cost / plain:.1f} | {rate:.0f} / {other_rate:.0f} |")


if __name__ == "__main__":
    main()
