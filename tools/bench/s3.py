#!/usr/bin/env python3
"""Compares the processor time, rate, memory and disk space of weed's S3 gateway with those of SeaweedFS, MinIO and Garage."""

import argparse
import os
import random
import re
import shutil
import signal
import statistics
import sys
import time
from collections import defaultdict
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from typing import TypeVar

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import private_network
from builds import require_optimized
from cells import Fault, check, run
from harness import ROOT, Scratch, base_parser, fail, find_weed, say, seeded
from processes import anonymous_memory, precise_seconds
from s3_servers import Server

PEERS = {"SeaweedFS": "GO_WEED", "MinIO": "MINIO", "Garage": "GARAGE"}
SMALL = 1000
MEDIUM = 100_000
PAGE = 1000
NAME_BYTES = 64
SAMPLES = 20
FILL_SECONDS = 600
SETTLE_POLLS = 40
FILLER = os.urandom(MEDIUM)
Result = TypeVar("Result")


def content(name: str, size: int) -> bytes:
    """Starts with the name, because a server may store equal contents only once."""
    return (name.encode().ljust(NAME_BYTES) + FILLER[:size])[:size]


class Side(Server):
    """A server and its figures, by row."""

    def __init__(self, name: str, program: str, base: str, options: argparse.Namespace) -> None:
        super().__init__(name, program, base)
        self.options = options
        self.figures: dict[str, list[float]] = defaultdict(list)
        self.peak = 0
        self.batches = 0
        self.latest: list[str] = []

    def measure(self, work: Callable[[], Result]) -> tuple[Result, float]:
        """Returns the result and the server's processor time, which runs until it is idle because some work follows the response."""
        os.sync()
        before = precise_seconds(self.pid)
        with ThreadPoolExecutor(1) as pool:
            future = pool.submit(work)
            while wait([future], 0.05).not_done:
                self.peak = max(self.peak, anonymous_memory(self.pid))
        check(self.process.is_running(), f"{self.name} has ended:\n{self.process.log()}")
        for _ in range(SETTLE_POLLS):
            self.peak = max(self.peak, anonymous_memory(self.pid))
            after = precise_seconds(self.pid)
            time.sleep(0.25)
            if precise_seconds(self.pid) - after < 0.01:
                break
        return future.result(), after - before

    def replay(self, row: str | None, method: str, targets: list[str], size: int = 0, length: int = 0) -> list[str]:
        """Repeats reads for a whole turn, and sends changes once. Returns the targets that were sent, which without a row are all."""
        heads = []
        for target in targets:
            headers = {"host": self.address, **self.sign(method, target), **({"content-length": size} if size else {})}
            lines = [f"{method} /bench{target} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items()), "", ""]
            heads.append("\r\n".join(lines).encode() + content(target, size)[:NAME_BYTES])
        seconds = self.options.seconds if row else FILL_SECONDS
        command = ["wrk", "-t1", f"-c{self.options.connections}", f"-d{int(seconds) + 60}s", "--timeout=60s", "-s", f"{ROOT}/tools/bench/replay.lua",
                   f"http://{self.address}", "--", self.save("heads", b"\0".join(heads)), self.save("tail", content("", size)[NAME_BYTES:]),
                   *map(str, [seconds, sys.maxsize if method == "GET" else len(heads), 204 if method == "DELETE" else 200, length])]
        output, used = self.measure(lambda: run(command, seconds + 90, expect=None))
        check("RESULT" in output, f"{self.name}: a {method} failed or got no response:\n{output}")
        count, elapsed = map(float, output.partition("RESULT")[2].split())
        check(row or count == len(targets), f"{self.name} stored only {count:.0f} objects in {seconds} s: lower --objects")
        if row:
            self.figures[f"{row}, CPU µs"].append(used / count * 1e6)
            self.figures[f"{row}, per second"].append(count / elapsed)
        return targets[:int(count)]

    def verify(self, names: list[str], size: int) -> None:
        for name in random.choices(names, k=SAMPLES):
            check(self.send(200, "GET", name) == content(name, size), f"{self.name}: {name} has changed")

    def put(self, row: str | None, count: int, size: int) -> list[str]:
        self.batches += 1
        # Every server gets the same names, with one page in each folder.
        source = random.Random(self.options.seed + self.batches)
        self.latest = self.replay(row, "PUT", [f"/{self.batches}-{n // PAGE}/{source.getrandbits(64):016x}.bin" for n in range(count)], size)
        self.verify(self.latest, size)
        return self.latest

    def get(self, row: str, names: list[str], size: int) -> None:
        self.verify(self.replay(row, "GET", random.sample(names, len(names)), length=size), size)

    def delete_latest(self) -> None:
        for name in random.choices(self.replay("Delete", "DELETE", self.latest), k=SAMPLES):
            self.send(404, "GET", name)

    def list_pages(self) -> None:
        lengths = {}
        for start in range(0, len(self.small) - PAGE + 1, PAGE):
            names = sorted(name[1:] for name in self.small[start:start + PAGE])
            target = f"?list-type=2&prefix={names[0].partition('/')[0]}%2F"
            page = self.send(200, "GET", target)
            check(re.findall("<Key>(.*?)</Key>", page.decode()) == names, f"{self.name}: the listing {target} is wrong")
            lengths[target] = len(page)
        self.replay(f"List {PAGE:,} names", "GET", list(lengths), length=min(lengths.values()))

    def disk(self) -> int:
        os.sync()
        # A temporary file that vanishes makes du fail, but it still prints the total.
        return int(run(["du", "-sB1", str(self.data)], expect=None).split()[0])

    def fill(self) -> None:
        # The first objects create volumes and tables, whose fixed size must not count.
        self.put(None, 300, SMALL)
        before = self.disk()
        self.small = self.put(None, self.options.objects, SMALL)
        self.disk_per_object = (self.disk() - before) / len(self.small)
        self.medium = self.put(None, self.options.objects // 20, MEDIUM)

    def transfer_large(self) -> None:
        name = f"/large/{random.getrandbits(64):016x}.bin"
        body = os.urandom(self.options.megabytes * 1_000_000)
        _, put = self.measure(lambda: self.send(200, "PUT", name, body))
        found, get = self.measure(lambda: self.send(200, "GET", name))
        check(found == body, f"{self.name}: {name} has changed")
        for verb, used in (("Put", put), ("Get", get)):
            self.figures[f"{verb} {self.options.megabytes} MB, CPU s per GB"].append(used / len(body) * 1e9)


def take_turns(sides: list[Side], rounds: int, label: str, *turns: Callable[[Side], object]) -> None:
    for number in range(rounds):
        print(f"{label}: round {number + 1} of {rounds}", file=sys.stderr)
        first = number % len(sides)
        for turn in turns:
            for side in sides[first:] + sides[:first]:
                turn(side)
    for side in sides:
        side.figures[f"Peak memory with {label}, MB"] = [side.peak / 1e6]
        side.process.kill()
        if not side.options.keep:
            shutil.rmtree(side.home)


def compare(programs: dict[str, str], options: argparse.Namespace) -> None:
    base = Scratch(options, "s3").path
    small = [Side(name, program, base, options) for name, program in programs.items()]
    for side in small:
        side.fill()
    take_turns(small, options.rounds, "small objects",
               lambda side: side.get("Get 1 KB", side.small, SMALL), lambda side: side.put("Put 1 KB", options.objects * 3, SMALL), Side.delete_latest,
               lambda side: side.get("Get 100 KB", side.medium, MEDIUM), lambda side: side.put("Put 100 KB", options.objects // 5, MEDIUM), Side.list_pages)
    # New servers keep the memory and the deferred work of the small objects out of these figures.
    large = [Side(name, program, base, options) for name, program in programs.items()]
    take_turns(large, options.rounds, "large objects", Side.transfer_large)
    columns = [one.figures | other.figures | {"Disk per 1 KB object, bytes": [one.disk_per_object]} for one, other in zip(small, large, strict=True)]
    say(f"| Measure | {' | '.join(programs)} | Ratio to the best peer |\n{'|---' * (len(programs) + 2)}|")
    for row in columns[0]:
        ours, *peers = (statistics.median(column[row]) for column in columns)
        best = (max if row.endswith("per second") else min)(peers, default=0)
        cells = [f"{value:,.{2 if value < 10 else 0}f}" for value in (ours, *peers)]
        say(f"| {row} | {' | '.join(cells)} | {f'{ours / best:.2f}' if best > 0 else '–'} |")


def main() -> None:
    parser = base_parser(__doc__)
    for name, variable in PEERS.items():
        parser.add_argument(f"--{name.lower()}", default=os.environ.get(variable), help=f"the binary of {name} (default: ${variable}, or leave it out)")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=2, help="the length of a turn")
    parser.add_argument("--connections", type=int, default=16)
    parser.add_argument("--objects", type=int, default=10_000, help="the number of 1 KB objects to read and list; other counts scale with it")
    parser.add_argument("--megabytes", type=int, default=256, help="the size of a large object")
    options = parser.parse_args()
    if options.objects < PAGE or min(options.rounds, options.seconds, options.connections, options.megabytes) <= 0:
        parser.error(f"--objects must be at least {PAGE}, and the other numbers positive")
    check(shutil.which("wrk"), "wrk is missing: run tools/setup --bench")
    programs = {"weed": require_optimized(find_weed(options.weed))}
    for name in PEERS:
        if given := getattr(options, name.lower()):
            programs[name] = os.path.abspath(shutil.which(given) or fail(f"--{name.lower()}: {given} is not a program"))
    # Where the system permits it, a namespace keeps the peers off the internet, whatever their settings.
    private_network.enter()
    # The default action would skip the exit handlers, which end the servers.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    options.seed = seeded(options.seed, "s3")
    random.seed(options.seed)
    compare(programs, options)


if __name__ == "__main__":
    try:
        main()
    except Fault as fault:
        fail(str(fault))
