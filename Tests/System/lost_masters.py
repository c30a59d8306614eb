#!/usr/bin/env python3
"""Checks that new masters go on with a stale replica alone only if the operator confirms it, and that a merge then restores the files.

The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import contextlib
import random
import shutil
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tools/lib"))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "Tests/System/lib"))
from cells import Fault, check
from checked_files import Files
from local_cluster import Cluster
from harness import Scratch, base_parser, fail, find_weed, say, seeded


def stale_replica_alone(cluster, files):
    cluster.start(3)
    (volume,) = cluster.grow("pics", "-replication=001")
    files.fill(volume, 5)
    stale = cluster.members(volume)[0]
    cluster.stop(stale)
    cluster.run("volume repair", volume)
    for fid in files.live():
        files.change(fid, b"newer")
    newer, (master,) = list(cluster.servers), cluster.masters
    for server in newer:
        cluster.stop(server)
    master.kill()
    shutil.rmtree(master.directory)
    master.words.append("-newCluster")
    master.start()
    cluster.join(stale)

    cluster.wait("the remedy", lambda: cluster.run("status", code=1, says="replication 000"))
    for command in ("replication -dryRun 000", "replication 000", "merge", "merge -yes"):
        cluster.run(f"volume {command}", volume, code=1, says="only 1 of")
    check(cluster.row(volume)["replication"] == "001", "a refused command has changed the setting")
    cluster.run("volume replication -yes 000", volume)
    check(cluster.row(volume)["replication"] == "000", "the confirmed command has not changed the setting")

    cluster.join(*newer)
    cluster.wait("the report of the newer replicas", lambda: cluster.run("status", code=1, says="weed volume merge"))
    cluster.run(f"volume merge -yes -node={newer[0].address}", volume)
    files.read_all()


def main():
    options = base_parser(__doc__.splitlines()[0]).parse_args()
    weed, seed = find_weed(options.weed), seeded(options.seed, "lost-masters")
    with contextlib.closing(Cluster(weed, Path(Scratch(options, "lost-masters").path).resolve() / "cluster", timeout=120)) as cluster:
        try:
            stale_replica_alone(cluster, Files(cluster, random.Random(seed)))
        except (Fault, OSError) as fault:
            fail(f"{fault}\n" + "\n".join(f"--- {node.name}\n{node.log(4)}" for node in cluster.nodes))
    say("a stale replica alone needs confirmation")


if __name__ == "__main__":
    main()
