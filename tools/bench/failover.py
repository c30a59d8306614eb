#!/usr/bin/env python3
"""Measures how long writes pause when the masters of weed or SeaweedFS fail, or the members of etcd.

Each store has three members on loopback. The figure is the median time from an event until a write through a running member is
acknowledged. For weed and SeaweedFS, a write is an assign and an upload. etcd is $ETCD, or else on the PATH; conda-forge has it.
"""

import argparse
import base64
import contextlib
import itertools
import json
import math
import os
import queue
import random
import shutil
import signal
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import failover_report
import private_network
import report
from builds import require_optimized
from cluster import Process, find_original, free_port
from freeze import freeze
from harness import LOOPBACK, Client, Scratch, base_parser, fail, find_weed, multipart, say, seeded

PAYLOAD = random.randbytes(1024)
REQUEST_SECONDS = 5
SETTLE_SECONDS = 120
# A new write begins this often, or after this share of the time since the event if that is longer.
ATTEMPT_SECONDS = 0.01
ATTEMPT_SHARE = 0.01
# etcd's flags for weed's defaults, in milliseconds.
WEED_TIMEOUTS = ("--heartbeat-interval=50", "--election-timeout=300")


def call(port: int, path: str, body: bytes | None = None, headers: dict[str, str] | None = None) -> Any:
    """The JSON of a successful response. Any other outcome raises OSError."""
    with contextlib.closing(Client(port, REQUEST_SECONDS)) as client:
        answer = client.request("GET" if body is None else "POST", path, body, headers)
    if answer.status not in (200, 201) or "error" in (result := answer.json()):
        raise OSError(f"{path}: {answer.status} {answer.body[:200]!r}")
    return result


class Store:
    """Three members, and any other processes that a write needs."""

    def __init__(self, directory: Path) -> None:
        directory.mkdir()
        self.directory = directory
        self.ports = [free_port() for _ in range(3)]
        self.members: list[Process] = []
        self.others: list[Process] = []

    def process(self, name: str, command: list[str]) -> Process:
        """A process that runs `command`, whose last word gets a new directory appended."""
        (self.directory / name).mkdir(mode=0o700)
        return Process(name, [*command[:-1], f"{command[-1]}{self.directory / name}"], self.directory / f"{name}.log")

    def write(self, port: int) -> None:
        raise NotImplementedError

    def is_leader(self, port: int) -> bool:
        raise NotImplementedError

    def leader(self) -> int:
        """Waits until every member takes a write and exactly one leads, and returns that one's position."""
        deadline, reason = time.monotonic() + SETTLE_SECONDS, ""
        while time.monotonic() < deadline:
            try:
                for port in self.ports:
                    self.write(port)
                leaders = [number for number, port in enumerate(self.ports) if self.is_leader(port)]
                if len(leaders) == 1:
                    return leaders[0]
                reason = f"{len(leaders)} leaders"
            except OSError as error:
                reason = str(error)
            time.sleep(0.1)
        logs = "".join(f"\n--- {process.name}\n{process.log()}" for process in self.members + self.others)
        raise TimeoutError(f"{self.directory.name} has not settled within {SETTLE_SECONDS} s: {reason}{logs}")


class Masters(Store):
    """Three masters and one volume server, of weed or SeaweedFS."""

    def __init__(self, directory: Path, program: str) -> None:
        super().__init__(directory)
        peers = ",".join(f"{LOOPBACK}:{port}" for port in self.ports)
        place = [f"-ip={LOOPBACK}", f"-ip.bind={LOOPBACK}"]
        self.members = [self.process(f"master-{port}", [program, "master", *place, f"-port={port}", f"-peers={peers}", "-telemetry=false", "-mdir="])
                        for port in self.ports]
        self.others = [self.process("volume", [program, "volume", *place, f"-port={free_port()}", f"-mserver={peers}", "-max=100", "-dir="])]

    def write(self, port: int) -> None:
        target = call(port, "/dir/assign")
        call(int(target["url"].rpartition(":")[2]), f"/{target['fid']}", *multipart(PAYLOAD))

    def is_leader(self, port: int) -> bool:
        return bool(call(port, "/cluster/status").get("IsLeader"))


class Etcd(Store):
    def __init__(self, directory: Path, program: str, flags: Sequence[str] = ()) -> None:
        super().__init__(directory)
        peers = {port: f"http://{LOOPBACK}:{free_port()}" for port in self.ports}
        cluster = ",".join(f"{port}={url}" for port, url in peers.items())
        self.members = [self.process(f"member-{port}", [
            program, f"--name={port}", f"--listen-client-urls=http://{LOOPBACK}:{port}", f"--advertise-client-urls=http://{LOOPBACK}:{port}",
            f"--listen-peer-urls={url}", f"--initial-advertise-peer-urls={url}", f"--initial-cluster={cluster}", *flags, "--data-dir="])
            for port, url in peers.items()]

    def write(self, port: int) -> None:
        pair = {"key": os.urandom(12), "value": PAYLOAD}
        call(port, "/v3/kv/put", json.dumps({name: base64.b64encode(value).decode() for name, value in pair.items()}).encode())

    def is_leader(self, port: int) -> bool:
        status = call(port, "/v3/maintenance/status", b"{}")
        return bool(status.get("leader") == status["header"]["member_id"])


def seconds_until_write(store: Store, ports: Sequence[int], began: float, limit: float) -> float:
    """The time from `began` to the first acknowledged write, or infinity if there is none within the limit.

    Writes do not wait for each other. Otherwise one that is forwarded to a frozen leader would make this a measure of the client's timeout.
    """
    acknowledged: queue.SimpleQueue[float] = queue.SimpleQueue()

    def attempt(port: int) -> None:
        with contextlib.suppress(OSError):
            store.write(port)
            acknowledged.put(time.monotonic() - began)

    turns = itertools.cycle(ports)
    while (elapsed := time.monotonic() - began) < limit:
        threading.Thread(target=attempt, args=(next(turns),), daemon=True).start()
        with contextlib.suppress(queue.Empty):
            return acknowledged.get(timeout=max(ATTEMPT_SECONDS, elapsed * ATTEMPT_SHARE))
    return math.inf


def measure(store: Store, event: str, limit: float) -> float:
    """Causes the event in a settled cluster, and undoes it afterwards."""
    store.leader()
    # The random part keeps the events from falling on the same phase of the stores' timers.
    time.sleep(1 + random.random())
    position = store.leader()
    leader, survivors = store.members[position], store.ports[:position] + store.ports[position + 1:]
    if event == failover_report.RESTARTED:
        for member in store.members:
            member.process.kill()
        for member in store.members:
            member.process.wait()
        began = time.monotonic()
        for member in store.members:
            member.start()
        return seconds_until_write(store, store.ports, began, limit)
    began = time.monotonic()
    if event == failover_report.KILLED:
        leader.kill()
        seconds = seconds_until_write(store, survivors, began, limit)
        leader.start()
    else:
        freeze(leader.process.pid)
        seconds = seconds_until_write(store, survivors, began, limit)
        leader.process.send_signal(signal.SIGCONT)
    return seconds


def series(name: str, store: Store, event: str, count: int, limit: float) -> float:
    """The median of `count` events in a new cluster."""
    try:
        for process in store.members + store.others:
            process.start()
        times = [measure(store, event, limit) for _ in range(count)]
    finally:
        for process in store.members + store.others:
            process.kill()
    say(f"{name}, {event.lower()}: " + ", ".join(f"{seconds:.3f}" if math.isfinite(seconds) else f"over {limit:g}" for seconds in times) + " s")
    return statistics.median(times)


def version(*command: str) -> str:
    return subprocess.check_output(command, text=True, stderr=subprocess.DEVNULL).strip().splitlines()[0]


def arguments() -> argparse.Namespace:
    parser = base_parser(__doc__)
    parser.add_argument("--seaweedfs", help="SeaweedFS's binary (default: that of tools/dev/go-original)")
    parser.add_argument("--events", type=int, default=7, help="events of each kind for weed and etcd (default: 7)")
    parser.add_argument("--seaweedfs-events", type=int, default=3, help="those for SeaweedFS, which take much longer; 0 skips it (default: 3)")
    parser.add_argument("--limit", type=float, default=60, help="seconds after which an event counts as over the limit (default: 60)")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--save", action="store_true", help="record the results, and update the pages and the README")
    mode.add_argument("--trial", action="store_true", help="only check that the benchmark works: one event of each kind, with any build")
    options = parser.parse_args()
    if options.events < 1 or options.seaweedfs_events < 0 or options.limit <= 0:
        parser.error("--events and --limit must be positive, and --seaweedfs-events must not be negative")
    if options.trial:
        options.events = 1
        options.seaweedfs_events = min(options.seaweedfs_events, 1)
    return options


def main() -> None:
    options = arguments()
    weed = find_weed(options.weed) if options.trial else require_optimized(find_weed(options.weed))
    seaweedfs, absence = find_original(options.seaweedfs) if options.seaweedfs_events else (None, "--seaweedfs-events is 0")
    etcd = shutil.which(os.environ.get("ETCD", "etcd"))
    # The installation of SeaweedFS has needed the network, and the servers need none.
    private_network.enter()
    stores: dict[str, Callable[[Path], Store]] = {"weed": lambda path: Masters(path, weed)}
    versions = {"weed": version(weed, "version")}
    if seaweedfs:
        stores["SeaweedFS"] = lambda path: Masters(path, seaweedfs)
        versions["SeaweedFS"] = version(seaweedfs, "version")
    else:
        say(f"SeaweedFS is skipped: {absence}")
    if etcd:
        stores["etcd"] = lambda path: Etcd(path, etcd)
        stores["etcd with weed's timeouts"] = lambda path: Etcd(path, etcd, WEED_TIMEOUTS)
        versions["etcd"] = version(etcd, "--version")
    else:
        say("etcd is skipped: put it on the PATH, or set ETCD to its binary")
    if options.save and tuple(stores) != failover_report.STORES:
        fail("--save needs SeaweedFS and etcd, because it replaces the whole table")

    random.seed(seeded(options.seed, "failover"))
    base = Path(Scratch(options, "failover").path)
    rows: failover_report.Rows = {}
    for name, create in stores.items():
        is_slow = name == "SeaweedFS"
        count = options.seaweedfs_events if is_slow else options.events
        # SeaweedFS mostly waits for its timers, so its three clusters run at the same time.
        with ThreadPoolExecutor(len(failover_report.EVENTS) if is_slow else 1) as pool:
            medians = {event: pool.submit(series, name, create(base / f"{name} {event}".replace(" ", "-")), event, count, options.limit)
                       for event in failover_report.EVENTS}
        try:
            rows[name] = {event: round(median.result(), 3) if math.isfinite(median.result()) else None for event, median in medians.items()}
        except TimeoutError as error:
            fail(str(error))
    run = {"command": f"tools/benchmark failover --events={options.events} --seaweedfs-events={options.seaweedfs_events} --limit={options.limit:g}",
           "machine": report.hardware(base), "versions": versions, "limit": options.limit, "rows": rows}
    say("\n".join(["", *failover_report.table(run)]))
    if options.save:
        report.save({"failover": run})
        subprocess.run([Path(report.ROOT) / "tools/bench-compare", "--render"], check=True)


if __name__ == "__main__":
    main()
