#!/usr/bin/env python3
"""Kills each process at each step of a conversion from SeaweedFS's shards, and checks every file afterwards.

It also converts without one holder, and with TLS and tokens, and stops all holders of an unconverted volume.
The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import contextlib
import random
import shutil
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import Fault, check
from checked_files import Files
from cluster import find_original
from local_cluster import Node
from harness import LOOPBACK, Scratch, base_parser, fail, find_weed, say, seeded
from seaweedfs_shards import SeaweedFSCluster
from skips import skip

# The builder makes the first replica; "holder N" are the other volume servers.
VICTIMS = ("master", "builder", "holder 1", "holder 2", "holder 3", "command", "all")
# Each kill uses up a volume, and is repeated if it came too late.
VOLUMES_PER_VICTIM = 16


def copy_volume(cluster: SeaweedFSCluster, files: Files, volume: int) -> Files:
    """Copies the shards of volume 1 to a new id."""
    for server in cluster.servers:
        for path in server.directory.glob("cold_1.*"):
            copy = path.with_stem(f"cold_{volume}")
            if path.suffix[3:].isdigit():
                copy.hardlink_to(path)
            else:
                shutil.copy(path, copy)
    copied = Files(cluster, files.random)
    for fid, contents in files.contents.items():
        copied.expect(f"{volume},{fid.split(',')[1]}", contents)
    return copied


def convert(cluster: SeaweedFSCluster, volume: int, files: Files, victim: str = "", at: str = "") -> list[str]:
    """Converts a volume, kills `victim` in the step `at`, and returns the steps that were seen until then."""
    cluster.wait("a leader that is ready", lambda: cluster.run("volume decode -dryRun", volume))
    # Without a delete through weed, no holder has seen the journals of the others.
    if files.random.random() < 0.5:
        files.delete_some(0.05)
    steps: list[str] = []
    builder, servers = "", list(cluster.servers)
    command = cluster.spawn("volume", "decode", cluster.master_flag, volume)
    # The servers run only in short slices, so that a step which calls them cannot pass unseen.
    while command.poll() is None and at not in steps:
        for server in servers:
            server.resume()
        time.sleep(0.0005)
        for server in servers:
            server.pause()
        for job in cluster.active_jobs():
            builder = builder or job.get("target", "")
            if job.get("step") not in (None, "plan", *steps):
                steps.append(job["step"])
    servers.sort(key=lambda server: server.address != builder)
    nodes = [*cluster.masters, *servers]
    killed: list[Node] = [node for name, node in zip(VICTIMS, nodes, strict=False) if victim in (name, "all")]
    for node in killed:
        node.kill()
    if victim in ("command", "all"):
        command.kill()
    for server in servers:
        server.resume()
    cluster.exchange(cluster.weed, *killed)
    with files.excusing("reads", "changes"):
        files.delete_some(0.05)
        files.read_all()
    cluster.finish(command, code=None if victim else 0)

    def is_converted() -> bool:
        left = [path.name for server in servers for pattern in ("ec*", "*sealed*", "incoming")
                for path in server.directory.glob(f"cold_{volume}.{pattern}")]
        check(not left, f"files are left: {left}")
        return not cluster.active_jobs() and len(cluster.members(volume)) == 2
    cluster.wait("the repeated command", lambda: cluster.run("volume decode", volume))
    cluster.wait(f"the end of the conversion of volume {volume}", is_converted)
    files.delete_some(0.05)
    cluster.check_everywhere(files)
    cluster.run("volume delete -yes", volume)
    return steps


def check_late_holder(cluster: SeaweedFSCluster, volume: int, files: Files) -> None:
    """A holder that missed a forced conversion never serves its outdated files, even while the members are down."""
    cluster.check_everywhere(files)
    late = min(cluster.servers, key=lambda server: len(list(server.directory.glob(f"cold_{volume}.ec*"))))
    cluster.stop(late)
    cluster.wait("the refusal", lambda: cluster.run("volume decode", volume, code=1, says="-force"))
    cluster.run("volume decode -force", volume)
    deleted, members = files.delete_some(0.5), cluster.members(volume)
    for member in members:
        cluster.stop(member)
    # The leader freezes the shards just after their holder has joined, so these reads begin before that.
    early: set[int] = set()
    with ThreadPoolExecutor(1) as pool:
        joining = pool.submit(cluster.join, late)
        while not joining.done():
            with contextlib.suppress(OSError):
                early.add(cluster.request(late.port, f"/{files.random.choice(list(files.contents))}").status)
        joining.result()
    check(min(early, default=0) >= 500, f"GET while the late holder joined: {early}")
    for method in ("GET", "DELETE"):
        statuses = {files.send(late.port, method, f"/{fid}").status for fid in deleted}
        check(min(statuses) >= 500, f"{method} on the late holder: {statuses}")
    cluster.join(*members)
    cluster.wait("the members", lambda: len(cluster.ask(f"/dir/lookup?volumeId={volume}")["locations"]) == 2)
    seen: set[int] = set()

    def is_deleted_everywhere() -> bool:
        statuses = {files.send(server.port, "GET", f"/{deleted[0]}").status for server in cluster.servers}
        seen.update(statuses)
        return statuses == {404}
    # The leader lists a restarted member before it is a witness again, and until then a missing file gets 503.
    cluster.wait("the witnesses", is_deleted_everywhere)
    check(seen <= {404, 503}, f"GET of a deleted file while the members returned: {seen}")
    cluster.check_everywhere(files)
    cluster.wait("the report of its shards", lambda: cluster.run("status", code=None, says="-unlistedShards"))
    cluster.run("volume delete -yes -unlistedShards", volume)
    check(not list(late.directory.glob(f"cold_{volume}.ec*")), "the late holder still has shards")
    say("a late holder serves no outdated file")


def check_absent_holders(cluster: SeaweedFSCluster, volume: int, files: Files) -> None:
    """A leader that has never seen a holder still knows that their volume exists."""
    holders = list(cluster.servers)
    for holder in holders:
        cluster.stop(holder)
    cluster.exchange(cluster.weed, *cluster.masters)
    cluster.wait("the report of the volume", lambda: cluster.run("status", code=None, says="but none is connected"))
    cluster.run("backup -dir=backup", code=1, says="no server with SeaweedFS's shards")
    status = cluster.request(cluster.leader().port, f"/dir/lookup?volumeId={volume}").status
    check(status == 503, f"the lookup of a volume without holders: {status}")
    cluster.join(*holders)
    cluster.await_holders(volume)
    files.read_all()
    say("a volume without holders is missed")


def check_secure(cluster: SeaweedFSCluster, volume: int, files: Files) -> None:
    """Reads, deletes and the conversion work with TLS and tokens, and a request without a token is refused."""
    cluster.close()
    cluster.secure()
    for node in cluster.nodes:
        node.start([*cluster.program(f"hosts/{LOOPBACK}"), *node.words[1:]])
    cluster.await_servers()
    for method in ("GET", "DELETE"):
        check(files.send(cluster.servers[0].port, method, f"/{files.live()[0]}").status == 401, f"{method} needs no token")
    files.delete_some(0.2)
    files.read_all()
    cluster.wait("the conversion", lambda: cluster.run("volume encode", volume))
    files.read_all()
    say("TLS and tokens work")


def main() -> None:
    parser = base_parser(__doc__)
    parser.add_argument("--victims", default=",".join(VICTIMS), help="comma-separated processes (default: %(default)s)")
    parser.add_argument("--steps", help="comma-separated steps (default: all)")
    options = parser.parse_args()
    victims = options.victims.split(",")
    if unknown := set(victims) - set(VICTIMS):
        parser.error(f"unknown processes: {', '.join(unknown)}")
    original, reason = find_original(None)
    if not original:
        return skip("the conversion of SeaweedFS's shards", reason)
    weed, base = find_weed(options.weed), Path(Scratch(options, "conversion").path).resolve()
    with contextlib.closing(SeaweedFSCluster(weed, original, base / "cluster")) as cluster:
        files = Files(cluster, random.Random(seeded(options.seed, "conversion")))
        try:
            cluster.encode(files, "cold", [files.random.randint(1, 250_000) for _ in range(30)])
            cluster.delete_in_shards(files)
            for node in cluster.nodes:
                node.kill()
            spare = [(volume, copy_volume(cluster, files, volume)) for volume in range(2, 2 + VOLUMES_PER_VICTIM * len(victims))]
            cluster.exchange(weed, *cluster.nodes)
            steps = convert(cluster, 1, files)
            say(f"steps: {', '.join(steps)}")
            check({"seal", "extract", "removeShards"} <= set(steps), "a step was not seen")
            for victim in victims:
                for step in options.steps.split(",") if options.steps else steps:
                    began = time.monotonic()
                    while step not in convert(cluster, *spare.pop(), victim, step):
                        check(spare, f"the step {step} was missed too often")
                    say(f"{victim} killed in {step}: all files are right after {time.monotonic() - began:.1f} s")
            check_late_holder(cluster, *spare.pop())
            check_absent_holders(cluster, *spare[-1])
            check_secure(cluster, *spare.pop())
        except Fault as fault:
            fail(f"{fault}\n" + "\n".join(f"--- {node.name}\n{node.log(6)}" for node in cluster.nodes))


if __name__ == "__main__":
    main()
