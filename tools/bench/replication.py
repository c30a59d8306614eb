#!/usr/bin/env python3
"""Measures what replication costs, with one master and three volume servers.

    writes   processor time of all servers per 1 KB write, with one and two replicas; against OLD_WEED if that is set
    restart  time from the start of a server with many replicated volumes until every one of them has taken a write
    kill     longest pause of overwrites with three replicas, when one server is killed
"""

import argparse
import concurrent.futures
import json
import os
import statistics
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from tempfile import mkdtemp

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from builds import require_optimized
from catalog import wait_for_epochs
from cells import check, run
from harness import LOOPBACK, Client, Scratch, base_parser, find_weed, free_ports, say, upload
from masters import Server, ask, wait_until

MEASUREMENTS = ["writes", "restart", "kill"]


@contextmanager
def cluster(weed: str, scratch: str, servers: int) -> Iterator[tuple[Server, list[Server]]]:
    base = mkdtemp(dir=scratch)

    def start(name: str, *words: str) -> Server:
        port = free_ports()[0]
        command = [weed, *words, f"-ip={LOOPBACK}", f"-port={port}"]
        return Server(name, command, f"{base}/{name}.log", port).start()

    master = start("master", "master", f"-mdir={base}/master")
    volumes = [start(f"volume-{n}", "volume", f"-dir={base}/volume-{n}", f"-mserver={LOOPBACK}:{master.port}",
                     "-max=10000", "-preStopSeconds=0") for n in range(servers)]
    try:
        wait_until("the volume servers", lambda: len(
            ask(master.port, "/cluster/report", 5)[1].get("servers", [])) == servers, 30, [master, *volumes])
        yield master, volumes
    finally:
        for server in [*volumes, master]:
            server.kill()


def processor_seconds(servers: list[Server]) -> float:
    # the clock that clock_getcpuclockid(pid) returns
    return sum(time.clock_gettime((~server.pid << 3) | 2) for server in servers)


def write_cost(weed: str, client: str, scratch: str, replication: str, files: int) -> float:
    with cluster(weed, scratch, 2) as (master, volumes):
        words = [client, "benchmark", f"-master={LOOPBACK}:{master.port}", f"-replication={replication}", "-read=false"]
        run([*words, "-n=2000"])
        before = processor_seconds([master, *volumes])
        run([*words, f"-n={files}"], seconds=600)
        return (processor_seconds([master, *volumes]) - before) / files * 1e6


def writes(weed: str, scratch: str, options: argparse.Namespace) -> None:
    binaries = {"this build": weed} | ({"OLD_WEED": os.environ["OLD_WEED"]} if "OLD_WEED" in os.environ else {})
    for replication in ["000", "001"]:
        rounds = [{name: write_cost(binary, weed, scratch, replication, options.files)
                   for name, binary in binaries.items()} for _ in range(options.rounds)]
        for name in binaries:
            say(f"writes, replication {replication}, {name}: {summary([one[name] for one in rounds], '.0f')} µs")


def takes_write(client: Client, fid: str) -> bool:
    try:
        return upload(client, fid, os.urandom(100)).status == 201
    except OSError:
        return False


def restart(weed: str, scratch: str, options: argparse.Namespace) -> None:
    with cluster(weed, scratch, 2) as (master, volumes):
        for _ in range(0, options.volumes, 100):
            status, answer = ask(master.port, "/vol/grow?count=100&replication=001", 120)
            check(status == 200, f"grow: {answer}")
        ids = [volume["Id"] for volume in json.loads(Client(volumes[0].port, timeout=30).request("GET", "/status").body)["Volumes"]]

        def write_to(part: list[int]) -> float:
            """Returns the time of the first acknowledgement."""
            client, moments = Client(volumes[0].port, timeout=30), []
            for volume in part:
                wait_until("a write", lambda fid=f"{volume},0100000001": takes_write(client, fid), 60, volumes)
                moments.append(time.monotonic())
            return moments[0]

        def write_to_all() -> tuple[float, float]:
            with concurrent.futures.ThreadPoolExecutor(16) as pool:
                return min(pool.map(write_to, [ids[n::16] for n in range(16)])), time.monotonic()

        write_to_all()
        began = time.monotonic()
        say(f"one write to each of {len(ids)} volumes, without a restart: {write_to_all()[1] - began:.1f} s")
        rounds = []
        for _ in range(options.rounds):
            wait_for_epochs([master], volumes)
            volumes[0].terminate()
            began = volumes[0].start().started
            rounds.append([moment - began for moment in write_to_all()])
        first, last = (summary(list(moments), ".1f") for moments in zip(*rounds, strict=True))
        say(f"after a restart: the first after {first} s, the last after {last} s")


def kill(weed: str, scratch: str, options: argparse.Namespace) -> None:
    pauses = []
    with cluster(weed, scratch, 3) as (master, volumes):
        fid = master.assign(30, "?replication=002")[1]["fid"]
        client = Client(volumes[0].port, timeout=30)
        for _ in range(options.rounds):
            wait_for_epochs([master], volumes)
            check(takes_write(client, fid), "a write failed with all servers up")
            moments = [time.monotonic()]
            volumes[1].kill()
            while time.monotonic() < moments[0] + 5 or len(moments) == 1:
                check(time.monotonic() < moments[-1] + 60, "overwrites did not resume")
                if takes_write(client, fid):
                    moments.append(time.monotonic())
            pauses.append(max(later - earlier for earlier, later in zip(moments, moments[1:], strict=False)))
            volumes[1].start()
    say(f"one of three replicas killed: overwrites pause for {summary(pauses, '.2f')} s")


def summary(values: list[float], form: str) -> str:
    return f"{statistics.median(values):{form}} ({min(values):{form}} to {max(values):{form}})"


def main() -> None:
    parser = base_parser((__doc__ or "").splitlines()[0])
    parser.add_argument("--only", nargs="+", choices=MEASUREMENTS, default=MEASUREMENTS)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--files", type=int, default=30_000, help="writes per round")
    parser.add_argument("--volumes", type=int, default=1000, help="volumes of the restarted server")
    options = parser.parse_args()
    weed, scratch = require_optimized(find_weed(options.weed)), Scratch(options, "replication").path
    for measurement in [writes, restart, kill]:
        if measurement.__name__ in options.only:
            measurement(weed, scratch, options)


main()
