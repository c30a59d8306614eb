"""Checks of a cluster that has just got its catalog, after an upgrade or a migration from SeaweedFS."""

import hashlib
import random
import shutil
from collections.abc import Callable
from typing import Any

from cells import check
from harness import Client, fail, upload
from load import Load, found_by
from masters import Server, ask, wait_until

SETTLE_SECONDS = 120


def report(masters: list[Server]) -> dict[str, Any]:
    """The leader's `/cluster/report`; empty without a leader."""
    reports = (ask(master.port, "/cluster/report", 5)[1] for master in masters if master.is_running())
    return next((found for found in reports if found.get("isLeader")), {})


def wait_for_epochs(masters: list[Server], volumes: list[Server]) -> float:
    """Seconds until the catalog is on, no volume is in compatibility mode and nothing is reported."""
    last: dict[str, Any] = {}

    def is_settled() -> bool:
        nonlocal last
        last = report(masters)
        return bool(last.get("catalog") and len(last["servers"]) == len(volumes)
                    and not last["volumesInCompatibilityMode"] and not last["troubles"])

    try:
        return wait_until("a healthy cluster with a catalog", is_settled, SETTLE_SECONDS, masters, pause=0.1)
    except SystemExit:
        fail(f"the last report: {last}")
        raise


def directory_of(server: Server) -> str:
    return next(word.removeprefix("-dir=") for word in server.words if word.startswith("-dir="))


def restart(server: Server, meanwhile: Callable[[], object]) -> None:
    if server.terminate() != 0:
        fail(f"{server.name} did not stop cleanly:\n{server.log()}")
    meanwhile()
    server.start()


def change_replicated_files(load: Load, server: Server, rng: random.Random, skip: set[str], count: int = 60) -> None:
    """Overwrites and deletes files that `server` and another server have."""
    lookup = found_by(load.masters[0])
    places = {volume: lookup(volume) for volume in {fid.split(",")[0] for fid in load.files}}
    replicated = {volume for volume, ports in places.items() if len(ports) > 1 and server.port in ports}
    fids = sorted(fid for fid, digest in load.files.items()
                  if digest and fid not in skip and fid.split(",")[0] in replicated)
    check(len(fids) > 1, f"{server.name} has too few replicated files")
    client = Client(server.port)
    for index, fid in enumerate(rng.sample(fids, min(count, len(fids)))):
        data = rng.randbytes(500) if index % 2 else None
        answer = upload(client, fid, data) if data else client.request("DELETE", "/" + fid)
        check(answer.status in (201, 202), f"change of {fid}: {answer.status} {answer.body}")
        load.remember(fid, hashlib.sha256(data).digest() if data else None)
    client.close()


def roll_back_disk(load: Load, volumes: list[Server], rng: random.Random, skip: set[str]) -> str:
    """Takes a snapshot of one server's disk, changes replicated files and puts the snapshot back.

    The clients must be stopped: a single replica cannot survive this. Returns the path of the snapshot.
    """
    server = rng.choice(volumes)
    disk = directory_of(server)
    snapshot = disk + ".snapshot"
    shutil.rmtree(snapshot, ignore_errors=True)
    restart(server, lambda: shutil.copytree(disk, snapshot))
    wait_for_epochs(load.masters, volumes)
    change_replicated_files(load, server, rng, skip)

    def put_back() -> None:
        shutil.rmtree(disk)
        shutil.copytree(snapshot, disk)

    restart(server, put_back)
    wait_for_epochs(load.masters, volumes)
    return snapshot
