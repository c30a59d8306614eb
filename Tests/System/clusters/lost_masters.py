#!/usr/bin/env python3
"""Checks new masters that replace lost ones.

    stale_replica_alone   they go on with a stale replica only if the operator confirms it, and a merge then restores the files
    only_an_empty_disk    they reuse no volume id, although no volume is left to show which ones were taken

The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import shutil
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import check
from checked_files import Files
from local_cluster import run_scenarios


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


def only_an_empty_disk(cluster, files):
    cluster.start(1)
    (volume,), (master,), (server,) = cluster.grow("pics", "-count=1"), cluster.masters, cluster.servers
    files.fill(volume, 5)
    cluster.run("backup -dir=backup")
    cluster.stop(server)
    (second := cluster.base / "second").mkdir()
    server.words.append(f"-dir={server.directory},{second}")
    cluster.join(server)
    cluster.wait("the second disk", (second / "cluster.json").exists)
    cluster.destroy(server), cluster.join(server)
    cluster.wait("the advice", lambda: cluster.run("status", code=1, says="take it out of `-dir`"))
    cluster.stop(server), server.directory.mkdir(), master.kill()
    shutil.rmtree(master.directory)
    master.start(), cluster.join(server)

    cluster.wait("an upload", lambda: files.add("collection=pics", b"after the loss"))
    cluster.run("status", code=1, says="are missing")
    cluster.run("restore -dir=backup -replaceLost")
    files.read_all(), cluster.settle(0)


if __name__ == "__main__":
    run_scenarios("lost-masters", __doc__, [stale_replica_alone, only_an_empty_disk], prepare=Files)
