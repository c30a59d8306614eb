#!/usr/bin/env python3
"""Measures what a volume server needs for many volumes, and checks that it refuses more than its descriptors allow.

    Tests/System/storage/many_volumes.py [--volumes 400,4000] [--replicas 2] [--seconds 30] [--at-most 2]

The volumes are empty data files that this script writes, so the first start also builds their indexes.
"""

import argparse
import contextlib
import json
import resource
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
import harness

ADDED = 15
TIMEOUT_SECONDS = 900
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def get(port: int, path: str, method: str = "GET") -> bytes:
    with OPENER.open(urllib.request.Request(f"http://127.0.0.1:{port}{path}", method=method), timeout=120) as response:
        return bytes(response.read())


class Process:
    """A master or a volume server, with its directory and its log."""

    def __init__(self, weed: str, directory: Path, *arguments: str) -> None:
        directory.mkdir()
        self.directory, self.log = directory, directory.with_suffix(".log")
        self.port, self.metrics_port = harness.free_ports()
        self.command = [weed, *arguments, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", f"-port={self.port}",
                        f"-metricsPort={self.metrics_port}"]

    @contextlib.contextmanager
    def running(self, descriptors: int | None = None) -> Iterator[None]:
        limit = ["prlimit", f"--nofile={descriptors}"] if descriptors else []
        with self.log.open("wb") as log:
            self.process = subprocess.Popen(limit + self.command, stdout=log, stderr=log, cwd=self.directory)
        try:
            yield
        finally:
            self.process.kill()
            self.process.wait()

    def wait(self, condition: Callable[[], object], what: str) -> None:
        began = time.monotonic()
        while (waited := time.monotonic() - began) < TIMEOUT_SECONDS and self.process.poll() is None:
            with contextlib.suppress(OSError):
                if condition():
                    return
            time.sleep(0.05 + waited / 20)
        harness.fail(f"gave up waiting for {what}:\n{self.log.read_text()[-2000:]}")

    def wait_until_open(self) -> int:
        """Returns the number of volumes that the server has opened."""
        self.wait(lambda: b"OpeningVolumes" not in get(self.port, "/status"), "the volumes to open")
        return len(json.loads(get(self.port, "/status"))["Volumes"])

    def wait_until_serving(self, count: int, replicas: int) -> None:
        if (opened := self.wait_until_open()) != count:
            harness.fail(f"{opened} of {count} volumes are open:\n{self.log.read_text()[-600:]}")
        line = f'weed_replicas{{phase="{"active" if replicas > 1 else "single"}"}} {count}\n'
        self.wait(lambda: line.encode() in get(self.metrics_port, "/metrics"), "the replicas to accept writes")

    def milliseconds(self) -> float:
        """Returns the processor time, from the clock that Linux derives from the process id."""
        return time.clock_gettime((~self.process.pid << 3) | 2) * 1000

    def resources(self) -> str:
        proc = Path(f"/proc/{self.process.pid}")
        status = dict(line.split(":", 1) for line in (proc / "status").read_text().splitlines())
        anonymous, space = (int(status[name].split()[0]) // 1024 for name in ("RssAnon", "VmSize"))
        return (f"{anonymous} MiB anonymous, {space} MiB of address space, {len(list((proc / 'fd').iterdir()))} descriptors, "
                f"{len((proc / 'maps').read_text().splitlines())} mappings")


@contextlib.contextmanager
def cluster(weed: str, count: int, replicas: int) -> Iterator[tuple[Process, list[Process]]]:
    """Yields a running master, and volume servers with `count` volumes that are not started yet."""
    with tempfile.TemporaryDirectory(prefix="weed-many-") as scratch:
        master = Process(weed, Path(scratch, "master"), "master", "-mdir=.", f"-defaultReplication=00{replicas - 1}")
        flags = ["volume", "-dir=.", f"-mserver=127.0.0.1:{master.port}", f"-max={count + 100}"]
        servers = [Process(weed, Path(scratch, f"volume{number}"), *flags) for number in range(replicas)]
        for server in servers:
            for volume in range(1, count + 1):
                (server.directory / f"{volume}.dat").write_bytes(bytes([3, replicas - 1, 0, 0, 0, 0, 0, 0]))
        with master.running():
            yield master, servers


def grow(master: Process) -> None:
    master.wait(lambda: get(master.port, "/vol/grow?count=1"), "a new volume")


def measure(weed: str, count: int, replicas: int, seconds: float) -> tuple[float, float]:
    """Returns the percentage of a core at rest, and the milliseconds for one more volume."""
    with cluster(weed, count, replicas) as (master, servers), contextlib.ExitStack() as stack:
        server = servers[0]
        for other in servers[1:]:
            stack.enter_context(other.running())
        with server.running():
            server.wait_until_serving(count, replicas)
        began = time.monotonic()
        stack.enter_context(server.running())
        server.wait_until_open()
        start = time.monotonic() - began
        server.wait_until_serving(count, replicas)
        # Each periodic task visits a newly opened volume once, and the slowest runs every 30 seconds.
        time.sleep(35)
        before = server.milliseconds()
        time.sleep(seconds)
        rest = (server.milliseconds() - before) / seconds / 10
        before = server.milliseconds()
        for _ in range(ADDED):
            grow(master)
            time.sleep(0.3)
        one_more = (server.milliseconds() - before) / ADDED
        harness.say(f"{count} volumes: {rest:.2f} % of a core at rest, {one_more:.1f} ms for one more, "
                    f"{start:.1f} s to start after a kill, {server.resources()}")
        status = json.loads(get(server.port, "/status?pretty=y"))
        ids = sorted(int(path.stem) for path in server.directory.glob("*.dat"))
        assert all([volume["Id"] for volume in part["Volumes"]] == ids for part in (status, status["Scrub"]))
        assert get(server.port, "/status", "HEAD") == b""
        return rest, one_more


def check_limit(weed: str) -> None:
    """Checks that 256 descriptors allow 96 volumes, and that a server with too many still responds."""
    with cluster(weed, 95, 1) as (master, [server]):
        with server.running(descriptors=256):
            server.wait_until_serving(95, 1)
            grow(master)
            with contextlib.suppress(OSError):
                get(master.port, "/vol/grow?count=1")
            assert server.wait_until_open() == 96
            server.wait(lambda: "96 volumes, and its 256 file descriptors allow no more" in server.log.read_text(), "a warning")
        with server.running(descriptors=160):
            assert 48 <= server.wait_until_open() < 96
            assert b"160 file descriptors allow no more" in get(server.port, "/ui/index.html")
    harness.say("volumes beyond the descriptor limit are refused")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--volumes", default="400,4000", help="the numbers of volumes to measure")
    parser.add_argument("--replicas", type=int, default=1, choices=[1, 2, 3])
    parser.add_argument("--seconds", type=float, default=30, help="how long the cost at rest is measured")
    parser.add_argument("--at-most", type=float, default=float("inf"), help="fail if a cost grows by a larger factor")
    options = parser.parse_args()
    weed = harness.find_weed(None)
    harness.say(f"ulimit -Hn is {resource.getrlimit(resource.RLIMIT_NOFILE)[1]}, "
                f"vm.max_map_count is {Path('/proc/sys/vm/max_map_count').read_text().strip()}")
    costs = [measure(weed, int(count), options.replicas, options.seconds) for count in options.volumes.split(",")]
    rest, one_more = (last / first for first, last in zip(costs[0], costs[-1], strict=True))
    harness.say(f"the last size against the first: {rest:.1f} times the cost at rest, {one_more:.1f} times for one more")
    check_limit(weed)
    if max(rest, one_more) > options.at_most:
        harness.fail(f"a cost grew more than {options.at_most} times")


if __name__ == "__main__":
    main()
