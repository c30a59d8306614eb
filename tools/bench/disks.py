#!/usr/bin/env python3
"""Compares the rates of uploads, repair and the start with one and with many simulated slow disks per server.

The disks are directories whose writes, syncs and opens `slow_disks.c` delays. Needs cc.
"""

import concurrent.futures
import json
import os
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from builds import require_optimized
from cluster import free_port
from harness import LOOPBACK, Client, Scratch, base_parser, fail, find_weed, say
from masters import Server

PNG = {"Content-Type": "image/png"}
UPLOADERS, WARM_UP_SECONDS, UPLOAD_SECONDS = 96, 25, 10
REPAIRED_VOLUMES, OPENED_VOLUMES = 36, 480


class Site:
    """A master, and volume servers with `disks` directories each."""

    def __init__(self, weed: str, base: Path, disks: int, library: Path) -> None:
        base.mkdir()
        self.weed = weed
        self.base = base
        self.disks = disks
        self.library = library
        self.servers: list[Server] = []
        self.master = self.start("master", ["master", f"-mdir={base}", "-peers=none"])

    def start(self, name: str, words: list[str], is_slow: bool = False) -> Server:
        port = free_port()
        command = ["env", f"LD_PRELOAD={self.library if is_slow else ''}", self.weed, *words, f"-ip={LOOPBACK}", f"-ip.bind={LOOPBACK}", f"-port={port}"]
        self.servers.append(Server(name, command, str(self.base / f"{name}.log"), port).start())
        return self.servers[-1]

    def add(self, name: str, is_slow: bool = True) -> Server:
        paths = ",".join(str(self.base / name / f"disk{number}") for number in range(self.disks))
        server = self.start(name, ["volume", f"-dir={paths}", "-max=500", "-preStopSeconds=0", f"-master={LOOPBACK}:{self.master.port}"], is_slow)
        wait(lambda: f":{server.port}".encode() in Client(self.master.port).request("GET", "/dir/status").body)
        return server

    def run(self, *words: str) -> None:
        subprocess.run([self.weed, *words, f"-master={LOOPBACK}:{self.master.port}"], check=True, capture_output=True)


def wait(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        try:
            if condition():
                return
        except OSError:
            pass
        time.sleep(0.02)
    fail("a server did not start")


def uploads(site: Site) -> float:
    """Returns the files of 100 KB per second, once the volumes have grown with the load."""
    server = site.add("a")
    start = time.monotonic() + WARM_UP_SECONDS
    body = os.urandom(100_000)

    def upload(_: int) -> int:
        master, volume = Client(site.master.port, 60), Client(server.port, 60)
        count = 0
        while time.monotonic() < start + UPLOAD_SECONDS:
            fid = json.loads(master.request("GET", "/dir/assign").body).get("fid")
            is_stored = fid is not None and volume.request("POST", f"/{fid}", body, PNG).status == 201
            count += is_stored and start <= time.monotonic() < start + UPLOAD_SECONDS
        return count

    with concurrent.futures.ThreadPoolExecutor(UPLOADERS) as pool:
        return sum(pool.map(upload, range(UPLOADERS))) / UPLOAD_SECONDS


def repair(site: Site) -> float:
    """Returns the volumes of 4 MB per second that get a second replica."""
    source = Client(site.add("a", is_slow=False).port)
    site.run("volume", "grow", f"-count={REPAIRED_VOLUMES}")
    for volume in range(1, REPAIRED_VOLUMES + 1):
        source.request("POST", f"/{volume},0100000001", os.urandom(4_000_000), PNG)
    site.add("b")
    began = time.monotonic()
    site.run("volume", "replication", "001", f"1-{REPAIRED_VOLUMES}")
    if len(list((site.base / "b").glob("*/*.dat"))) != REPAIRED_VOLUMES:
        fail("the command has ended before all volumes were copied")
    return REPAIRED_VOLUMES / (time.monotonic() - began)


def start(site: Site) -> float:
    """Returns the volumes per second that a restarted server opens."""
    first = site.add("a", is_slow=False)
    site.run("volume", "grow", f"-count={OPENED_VOLUMES}")
    first.terminate()
    began = time.monotonic()
    server = site.add("a")
    wait(lambda: len(Client(server.port).request("GET", "/status").json()["Volumes"]) == OPENED_VOLUMES)
    return OPENED_VOLUMES / (time.monotonic() - began)


def main() -> None:
    parser = base_parser(__doc__)
    parser.add_argument("--disks", type=int, default=12, help="default: 12")
    options = parser.parse_args()
    weed = require_optimized(find_weed(options.weed))
    base = Path(Scratch(options, "many").path).resolve()
    library = base / "slow.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", str(library), str(Path(__file__).with_name("slow_disks.c")), "-ldl"], check=True)
    for measure in uploads, repair, start:
        rates = []
        for disks in 1, options.disks:
            site = Site(weed, base / f"{measure.__name__}-{disks}", disks, library)
            try:
                rates.append(measure(site))
            finally:
                for server in site.servers:
                    server.kill()
        say(f"{measure.__name__}: {rates[0]:.2f}/s with one disk, {rates[1]:.2f}/s with {options.disks}: {rates[1] / rates[0]:.1f} times")


if __name__ == "__main__":
    main()
