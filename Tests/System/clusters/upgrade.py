#!/usr/bin/env python3
"""Upgrades a cluster of an earlier release under load, server by server, rolls it back, and upgrades it again.

The cluster has a replicated and an erasure-coded volume. OLD_WEED names the older binary, and WEED_BINARY the new one.
The servers use free ports on loopback.
"""

import contextlib
import os
import random
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import Fault, check
from checked_files import Files
from local_cluster import Cluster
from harness import Scratch, base_parser, fail, find_weed, say, seeded
from skips import skip


def replace(cluster, files, binary, nodes):
    with files.excusing("reads", "changes"), files.load():
        for node in nodes:
            check(node.terminate() == 0, f"{node.name} did not stop cleanly")
            node.start([binary, *node.words[1:]])
            cluster.wait("the new process", lambda node=node: cluster.request(node.port, "/readyz").status == 200)
            cluster.await_servers()
            cluster.settle(6)
    files.read_all()


def maintain(cluster, files, binary):
    """Rewrites both volumes with the commands of one build, so that the other build has to read what the servers write."""
    cluster.weed = binary
    files.delete_some(0.1)
    cluster.run("volume vacuum -garbageThreshold=0")
    cluster.settle(6)
    cluster.run("volume verify -all")
    cluster.run("backup -dir=backup")
    files.read_all()


def main():
    options = base_parser(__doc__.splitlines()[0]).parse_args()
    if not os.environ.get("OLD_WEED"):
        return skip("the upgrade from the last release", "OLD_WEED names no binary")
    old, new = os.path.abspath(os.environ["OLD_WEED"]), find_weed(options.weed)
    with contextlib.closing(Cluster(old, Path(Scratch(options, "upgrade").path).resolve() / "cluster", timeout=120)) as cluster:
        files = Files(cluster, random.Random(seeded(options.seed, "upgrade")))
        try:
            cluster.start(3, masters=3)
            for collection in ("warm", "cold"):
                (volume,) = cluster.grow(collection, "-replication=001", "-count=1")
                files.fill(volume, 40)
            cluster.run("volume encode -shards=4+2", volume)
            masters, servers = cluster.masters, cluster.servers
            for title, binary, nodes, commands in [
                    ("new volume servers", new, servers, new), ("new masters", new, masters, old),
                    ("rolled back", old, masters + servers, old), ("new masters first", new, masters, new),
                    ("upgraded", new, servers, new)]:
                replace(cluster, files, binary, nodes)
                maintain(cluster, files, commands)
                say(f"{title}: all files are right; so far {dict(files.counts)}")
        except Fault as fault:
            fail(f"{fault}\n" + "\n".join(f"--- {node.name}\n{node.log(6)}" for node in cluster.nodes))


if __name__ == "__main__":
    main()
