#!/usr/bin/env python3
"""Measures what a volume server needs for many volumes, and checks that it refuses more than its descriptors allow.

    Tests/System/storage/many_volumes.py [--volumes 400,4000] [--replicas 2] [--seconds 30] [--at-most 2]

The volumes are empty data files that this script writes, so the first start also builds their indexes.
"""

import argparse
import contextlib
import json
import resource
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
import harness
from cells import check
from local_cluster import Cluster, Node

ADDED = 15
TIMEOUT_SECONDS = 900


class Lab(Cluster):
    """A cluster whose volume servers find many volumes at their first start."""

    def set_up(self, count: int, replicas: int) -> None:
        self.count, self.replicas = count, replicas
        self.metrics_ports: dict[Node, int] = {}
        self.masters = [self.node("master", self.free_port(), f"-defaultReplication=00{replicas - 1}").start()]

    def filled_server(self) -> Node:
        """Returns a volume server that has not been started."""
        metrics = self.free_port()
        server = self.node("volume", self.free_port(), f"-mserver={self.masters[0].address}", f"-max={self.count + 100}",
                           f"-metricsPort={metrics}")
        self.metrics_ports[server] = metrics
        for volume in range(1, self.count + 1):
            (server.directory / f"{volume}.dat").write_bytes(bytes([3, self.replicas - 1, 0, 0, 0, 0, 0, 0]))
        return server

    def get(self, port: int, path: str, method: str = "GET") -> bytes:
        answer = self.request(port, path, method)
        check(answer.status == 200, f"{method} {path}: {answer.status} {answer.body[:200]}")
        return bytes(answer.body)

    def await_open(self, server: Node) -> int:
        """Returns the number of volumes that the server has opened."""
        self.wait("the volumes to open", lambda: b"OpeningVolumes" not in self.get(server.port, "/status"))
        return len(json.loads(self.get(server.port, "/status"))["Volumes"])

    def await_serving(self, server: Node) -> None:
        check((opened := self.await_open(server)) == self.count, f"{opened} of {self.count} volumes are open:\n{server.log()}")
        line = f'weed_replicas{{phase="{"active" if self.replicas > 1 else "single"}"}} {self.count}\n'
        self.wait("the replicas to accept writes", lambda: line.encode() in self.get(self.metrics_ports[server], "/metrics"))

    def add_volume(self) -> None:
        self.wait("a new volume", lambda: self.ask("/vol/grow?count=1"))


@contextlib.contextmanager
def cluster(weed: str, count: int, replicas: int) -> Iterator[Lab]:
    with tempfile.TemporaryDirectory(prefix="weed-many-") as scratch, contextlib.closing(Lab(weed, Path(scratch), TIMEOUT_SECONDS)) as lab:
        lab.set_up(count, replicas)
        yield lab


def milliseconds(server: Node) -> float:
    """Returns the processor time, from the clock that Linux derives from the process id."""
    return time.clock_gettime((~server.pid << 3) | 2) * 1000


def resources(server: Node) -> str:
    proc = Path(f"/proc/{server.pid}")
    status = dict(line.split(":", 1) for line in (proc / "status").read_text().splitlines())
    anonymous, space = (int(status[name].split()[0]) // 1024 for name in ("RssAnon", "VmSize"))
    return (f"{anonymous} MiB anonymous, {space} MiB of address space, {len(list((proc / 'fd').iterdir()))} descriptors, "
            f"{len((proc / 'maps').read_text().splitlines())} mappings")


def measure(weed: str, count: int, replicas: int, seconds: float) -> tuple[float, float]:
    """Returns the percentage of a core at rest, and the milliseconds for one more volume."""
    with cluster(weed, count, replicas) as lab:
        lab.servers = [lab.filled_server().start() for _ in range(replicas)]
        server = lab.servers[0]
        lab.await_serving(server)
        server.kill()
        lab.await_open(server.start())
        start = time.monotonic() - server.started
        lab.await_serving(server)
        # Each periodic task visits a newly opened volume once, and the slowest runs every 30 seconds.
        time.sleep(35)
        before = milliseconds(server)
        time.sleep(seconds)
        rest = (milliseconds(server) - before) / seconds / 10
        before = milliseconds(server)
        for _ in range(ADDED):
            lab.add_volume()
            time.sleep(0.3)
        one_more = (milliseconds(server) - before) / ADDED
        harness.say(f"{count} volumes: {rest:.2f} % of a core at rest, {one_more:.1f} ms for one more, "
                    f"{start:.1f} s to start after a kill, {resources(server)}")
        status = json.loads(lab.get(server.port, "/status?pretty=y"))
        ids = sorted(int(path.stem) for path in server.directory.glob("*.dat"))
        assert all([volume["Id"] for volume in part["Volumes"]] == ids for part in (status, status["Scrub"]))
        assert lab.get(server.port, "/status", "HEAD") == b""
        return rest, one_more


def check_limit(weed: str) -> None:
    """Checks that 256 descriptors allow 96 volumes, and that a server with too many still responds."""
    with cluster(weed, 95, 1) as lab:
        words = (server := lab.filled_server()).words
        lab.servers = [server.start(["prlimit", "--nofile=256", *words])]
        lab.await_serving(server)
        lab.add_volume()
        lab.request(lab.masters[0].port, "/vol/grow?count=1")
        assert lab.await_open(server) == 96
        lab.wait("a warning", lambda: "96 volumes, and its 256 file descriptors allow no more" in server.log(10**9))
        server.kill()
        assert 48 <= lab.await_open(server.start(["prlimit", "--nofile=160", *words])) < 96
        assert b"160 file descriptors allow no more" in lab.get(server.port, "/ui/index.html")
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
