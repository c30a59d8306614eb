#!/usr/bin/env python3
"""Compares weed's S3 gateway with SeaweedFS, MinIO and Garage: on one server, on three machines, and with slow syncs."""

import argparse
import math
import os
import random
import re
import shutil
import signal
import statistics
import subprocess
import sys
import time
from collections import defaultdict
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from typing import TypeVar

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import report
import s3_report
from builds import require_optimized
from cells import Fault, check, run
from harness import ROOT, Scratch, base_parser, fail, find_weed, say, seeded
from processes import anonymous_memory, precise_seconds
from s3_servers import APART, Server

PEERS = {"SeaweedFS": "GO_WEED", "MinIO": "MINIO", "Garage": "GARAGE"}
SMALL = 1000
MEDIUM = 100_000
PAGE = 1000
NAME_BYTES = 64
SAMPLES = 20
FILL_SECONDS = 600
SETTLE_POLLS = 40
SETTLE_SECONDS = 0.1
SYNC_MILLISECONDS = 10
BATCH_SECONDS = 15
LARGE = 64 << 20
FILLER = os.urandom(MEDIUM)
Result = TypeVar("Result")


def content(name: str, size: int) -> bytes:
    """Starts with the name, because a server may store equal contents only once."""
    return (name.encode().ljust(NAME_BYTES) + FILLER[:size])[:size]


class Side(Server):
    """A server and its figures, by row."""

    def __init__(self, name: str, program: str, base: str, options: argparse.Namespace, machines: int = 1, is_slow: bool = False) -> None:
        super().__init__(name, program, base, machines, is_slow)
        self.options = options
        self.figures: dict[str, list[float]] = defaultdict(list)
        self.peak = 0.0
        self.batches = 0
        self.latest: list[str] = []

    def measure(self, work: Callable[[], Result]) -> tuple[Result, float, float]:
        """Returns the result, the time for it, and the processor time, which runs until the server is idle because some work follows the response."""
        def timed() -> tuple[Result, float]:
            began = time.perf_counter()
            return work(), time.perf_counter() - began

        os.sync()
        before = self.total(precise_seconds)
        with ThreadPoolExecutor(1) as pool:
            future = pool.submit(timed)
            while wait([future], 0.05).not_done:
                self.peak = max(self.peak, self.total(anonymous_memory))
        for _ in range(SETTLE_POLLS):
            self.peak = max(self.peak, self.total(anonymous_memory))
            after = self.total(precise_seconds)
            time.sleep(SETTLE_SECONDS)
            if self.total(precise_seconds) - after < 0.04 * SETTLE_SECONDS * len(self.processes):
                break
        return *future.result(), after - before

    def replay(self, row: str | None, method: str, targets: list[str], size: int = 0, length: int = 0, is_alone: bool = False) -> list[str]:
        """Repeats reads for a whole turn, and sends changes once. Returns the targets that were sent, which without a row are all."""
        heads = []
        for target in targets:
            headers = {"host": self.address, **self.sign(method, target), **({"content-length": size} if size else {})}
            lines = [f"{method} /bench{target} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items()), "", ""]
            heads.append("\r\n".join(lines).encode() + content(target, size)[:NAME_BYTES])
        seconds = self.options.seconds / (2 if is_alone else 1) if row else FILL_SECONDS
        connections = 1 if is_alone else self.options.connections
        command = ["wrk", "-t1", f"-c{connections}", f"-d{int(seconds) + 60}s", "--timeout=60s", "-s", f"{ROOT}/tools/bench/replay.lua",
                   f"http://{self.address}", "--", self.save("heads", b"\0".join(heads)), self.save("tail", content("", size)[NAME_BYTES:]),
                   *map(str, [seconds, sys.maxsize if method == "GET" else len(heads), 204 if method == "DELETE" else 200, length])]
        output, _, used = self.measure(lambda: run(command, seconds + 90, expect=None))
        check("RESULT" in output, f"{self.name}: a {method} failed or got no response:\n{output}")
        count, elapsed, median, p99 = map(float, output.partition("RESULT")[2].split())
        check(row or count == len(targets), f"{self.name} stored only {count:.0f} objects in {seconds} s: lower --objects")
        if row and is_alone:
            self.figures[f"{row}, one client, median ms"].append(median * 1000)
            self.figures[f"{row}, one client, p99 ms"].append(p99 * 1000)
        elif row:
            self.figures[f"{row}, CPU µs"].append(used / count * 1e6)
            self.figures[f"{row}, per second"].append(count / elapsed)
        return targets[:int(count)]

    def verify(self, names: list[str], size: int) -> None:
        for name in random.choices(names, k=SAMPLES):
            check(self.send(200, "GET", name) == content(name, size), f"{self.name}: {name} has changed")

    def put(self, row: str | None, count: int, size: int, is_alone: bool = False) -> list[str]:
        self.batches += 1
        # Every server gets the same names, with one page in each folder.
        source = random.Random(self.options.seed + self.batches)
        names = [f"/{self.batches}-{n // PAGE}/{source.getrandbits(64):016x}.bin" for n in range(count)]
        self.latest = self.replay(row, "PUT", names, size, is_alone=is_alone)
        self.verify(self.latest, size)
        return self.latest

    def get(self, row: str, names: list[str], size: int, is_alone: bool = False) -> None:
        self.verify(self.replay(row, "GET", random.sample(names, len(names)), length=size, is_alone=is_alone), size)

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

    def delete_batch(self, names: list[str]) -> None:
        """Deletes one folder's names in one request."""
        body = "".join(["<Delete>", *(f"<Object><Key>{name[1:]}</Key></Object>" for name in names), "</Delete>"]).encode()
        figures = self.figures[f"Delete {len(names):,} keys at once (limit {BATCH_SECONDS} s), ms"]
        try:
            answer, elapsed, _ = self.measure(lambda: self.send(200, "POST", "?delete=", body, BATCH_SECONDS))
        except TimeoutError:
            figures.append(math.inf)
            return
        check(answer.count(b"<Deleted>") == len(names), f"{self.name}: a batch delete failed: {answer[:300]!r}")
        left = self.send(200, "GET", f"?list-type=2&prefix={names[0].split('/')[1]}%2F")
        check(b"<Key>" not in left, f"{self.name}: a batch delete left objects")
        figures.append(elapsed * 1000)

    def disks(self) -> list[int]:
        os.sync()
        # A temporary file that vanishes makes du fail, but it still prints the total.
        return [int(run(["du", "-sB1", str(directory)], expect=None).split()[0]) for directory in self.directories]

    def fill(self) -> None:
        count = self.options.objects
        # The first objects create volumes and tables, whose fixed size must not count.
        self.put(None, 300, SMALL)
        before = sum(self.disks())
        self.small = self.put(None, count, SMALL)
        self.figures["Disk per 1 KB object, bytes"].append((sum(self.disks()) - before) / count)
        self.medium = self.put(None, count // 20, MEDIUM)

    def transfer(self, label: str, size: int) -> None:
        """Puts a large object and gets it back."""
        name = f"/large/{random.getrandbits(64):016x}.bin"
        body = os.urandom(size)
        received = 0

        # To collect the body would take the client longer than the server needs to send it.
        def compare_piece(piece: bytes) -> None:
            nonlocal received
            check(body.startswith(piece, received), f"{self.name}: {name} has changed")
            received += len(piece)

        _, *put = self.measure(lambda: self.send(200, "PUT", name, body))
        _, *get = self.measure(lambda: self.send(200, "GET", name, sink=compare_piece))
        check(received == size, f"{self.name}: {name} came back with {received} of {size} bytes")
        for verb, (elapsed, used) in (("Put", put), ("Get", get)):
            self.figures[f"{verb} {label}, CPU s per GB"].append(used / size * 1e9)
            self.figures[f"{verb} {label}, ms"].append(elapsed * 1000)

    def transfer_to_all(self) -> None:
        """Checks that each machine has stored a copy or a share."""
        before = self.disks()
        self.transfer("64 MiB", LARGE)
        grown = [after - size for after, size in zip(self.disks(), before, strict=True)]
        check(min(grown) > LARGE / 4, f"{self.name}: 64 MiB made the machines grow by only {grown} bytes")
        self.figures["Disk per byte of a large object"].append(sum(grown) / LARGE)

    def put_slowly(self) -> None:
        """Checks that the delay reaches this server, and that its puts wait for it."""
        assert self.syncs
        before = self.syncs.count
        count = len(self.put("Put 1 KB", PAGE, SMALL, is_alone=True))
        syncs = (self.syncs.count - before) / count
        median = self.figures["Put 1 KB, one client, median ms"][-1]
        check(syncs >= 1 and median >= SYNC_MILLISECONDS, f"{self.name} does not wait for slow syncs: a put has {syncs:.2f}, and takes {median} ms")
        self.figures["Put 1 KB, one client, syncs"].append(syncs)


def take_turns(sides: list[Side], rounds: int, *turns: Callable[[Side], object]) -> None:
    for number in range(rounds):
        print(f"{time.strftime('%T')} round {number + 1} of {rounds}", file=sys.stderr)
        first = number % len(sides)
        for turn in turns:
            for side in sides[first:] + sides[:first]:
                turn(side)


def finish(sides: list[Side], memory_row: str = "") -> s3_report.Rows:
    """Ends the servers, and returns the medians."""
    for side in sides:
        if memory_row:
            side.figures[memory_row].append(side.peak / 1e6)
        for process in side.processes:
            process.kill()
        if not side.options.keep:
            shutil.rmtree(side.home)
    return {row: {side.name: s3_report.stored(statistics.median(side.figures[row])) for side in sides} for row in sides[0].figures}


def one_server(programs: dict[str, str], base: str, options: argparse.Namespace) -> s3_report.Rows:
    programs = {"weed": programs["weed"], APART: programs["weed"]} | programs
    sides = [Side(name, program, base, options) for name, program in programs.items()]
    for side in sides:
        side.fill()
    take_turns(sides, options.rounds,
               lambda side: side.get("Get 1 KB", side.small, SMALL), lambda side: side.put("Put 1 KB", options.objects * 3, SMALL), Side.delete_latest,
               lambda side: side.get("Get 100 KB", side.medium, MEDIUM), lambda side: side.put("Put 100 KB", options.objects // 2, MEDIUM), Side.list_pages,
               *ALONE)
    rows = finish(sides, "Peak memory with small objects, MB")
    # New servers keep the memory and the deferred work of the small objects out of these figures.
    sides = [Side(name, program, base, options) for name, program in programs.items()]
    take_turns(sides, options.rounds, lambda side: side.transfer(f"{options.megabytes} MB", options.megabytes * 1_000_000))
    return rows | finish(sides, "Peak memory with large objects, MB")


def three_machines(programs: dict[str, str], base: str, options: argparse.Namespace) -> s3_report.Rows:
    sides = [Side(name, program, base, options, machines=3) for name, program in programs.items() if name != "SeaweedFS"]
    for side in sides:
        side.small = side.put(None, PAGE, SMALL)
    # The single client comes before the many puts, after which a server may be busy with its disk for a while.
    take_turns(sides, options.rounds, lambda side: side.get("Get 1 KB", side.small, SMALL), *ALONE,
               lambda side: side.put("Put 1 KB", options.objects * 3, SMALL), Side.transfer_to_all)
    return finish(sides, "Peak memory of all three, MB")


def slow_syncs(programs: dict[str, str], base: str, options: argparse.Namespace) -> s3_report.Rows:
    sides = [Side(name, program, base, options, is_slow=True) for name, program in programs.items() if name != "SeaweedFS"]
    for side in sides:
        side.small = side.put(None, PAGE, SMALL)
        assert side.syncs
        side.syncs.delay(SYNC_MILLISECONDS)
    take_turns(sides, options.rounds, Side.put_slowly, lambda side: side.put("Put 1 KB", options.objects, SMALL),
               lambda side: side.transfer("64 MiB", LARGE))
    # This runs once and last, because a server that syncs for each key reaches the limit, and stays busy afterwards.
    take_turns(sides, 1, lambda side: side.delete_batch(side.small))
    # The filter that delays the syncs distorts processor times, gets do not sync, and a turn has too few puts for a p99.
    return {row: cells for row, cells in finish(sides).items() if not any(word in row for word in ("CPU", "Get", "p99"))}


ALONE: list[Callable[[Side], object]] = [lambda side: side.get("Get 1 KB", side.small, SMALL, is_alone=True),
                                         lambda side: side.put("Put 1 KB", side.options.objects, SMALL, is_alone=True)]
SHAPES = {"one-server": one_server, "three-machines": three_machines, "slow-syncs": slow_syncs}


def compare(programs: dict[str, str], options: argparse.Namespace) -> None:
    base = Scratch(options, "s3").path
    settings = " ".join(f"--{name}={getattr(options, name):g}" for name in ("rounds", "seconds", "connections", "objects", "megabytes"))
    versions = {name: run([program, "--version" if name in ("MinIO", "Garage") else "version"]).splitlines()[0].split(" [")[0].split(" (")[0]
                for name, program in programs.items()}
    for shape in options.only or SHAPES:
        began = time.monotonic()
        rows = SHAPES[shape](programs, base, options)
        say("\n".join([f"{shape}, {time.monotonic() - began:.0f} s", "", *s3_report.table(rows)]))
        if options.save:
            result = {"command": f"tools/benchmark s3 {settings}", "machine": report.machine(base), "rows": rows,
                      "versions": {name: text for name, text in versions.items() if name in next(iter(rows.values()))}}
            report.save({"s3": report.stored().get("s3", {}) | {shape: result}})
            subprocess.run([f"{ROOT}/tools/bench-compare", "--render"], check=True)


def main() -> None:
    parser = base_parser(__doc__)
    for name, variable in PEERS.items():
        parser.add_argument(f"--{name.lower()}", default=os.environ.get(variable), help=f"the binary of {name} (default: ${variable}, or leave it out)")
    parser.add_argument("--only", action="append", choices=SHAPES, help="measure only this shape; may be repeated")
    parser.add_argument("--save", action="store_true", help="replace the measured shapes in tools/bench/results.json, and update the pages")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=1, help="the length of a turn")
    parser.add_argument("--connections", type=int, default=16)
    parser.add_argument("--objects", type=int, default=4000, help="the number of 1 KB objects to read and list; other counts scale with it")
    parser.add_argument("--megabytes", type=int, default=128, help="the size of a large object")
    options = parser.parse_args()
    if options.objects < PAGE or min(options.rounds, options.seconds, options.connections, options.megabytes) <= 0:
        parser.error(f"--objects must be at least {PAGE}, and the other numbers positive")
    if options.save and not (options.minio and options.garage):
        parser.error("--save needs --minio and --garage, because the pages compare weed with both")
    check(shutil.which("wrk") and shutil.which(os.environ.get("CC", "cc")), "wrk or cc is missing: run tools/setup --bench")
    programs = {"weed": require_optimized(find_weed(options.weed))}
    for name in PEERS:
        if given := getattr(options, name.lower()):
            programs[name] = os.path.abspath(shutil.which(given) or fail(f"--{name.lower()}: {given} is not a program"))
    Server.isolate()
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
