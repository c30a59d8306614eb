"""The round of `Tests/System/upgrade-check` in which the first encode ends the way back to release 0.2."""

import os
import subprocess
from typing import Any

from catalog import wait_for_epochs
from cells import check
from harness import LOOPBACK, say
from masters import Server, ask, the_leader, wait_until


def follower(cluster: Any) -> Server:
    leader = the_leader(cluster.masters)
    return next(master for master in cluster.masters if master is not leader)


def expect_refusal(cluster: Any, ratio: str, volume: str, reason: str) -> None:
    command = [cluster.binaries["new"], "volume", "encode", f"-shards={ratio}", volume, f"-master={cluster.addresses}"]
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60)
    check(done.returncode != 0 and reason in done.stdout, f"no refusal that says {reason!r}: {done.stdout}")


def expect_exclusion(cluster: Any, master: Server, reason: str) -> None:
    """Starts a stopped master with the older build, which must log the reason and never be ready."""
    os.truncate(master.log_path, 0)
    master.start([cluster.binaries["old"], *master.words[1:]])
    wait_until(f"an older master that says {reason!r}", lambda: reason in master.log(), 30, [master], pause=0.1)
    say(next(line for line in master.log().splitlines() if reason in line))
    wait_until("an older master that is not ready", lambda: ask(master.port, "/readyz")[0] != 200, 5, [master])
    master.kill()


def first_encode(trial: Any) -> None:
    """Expects a cluster of the new build that has files, and has never encoded."""
    cluster = trial.cluster
    wait_for_epochs(cluster.masters, cluster.volumes)
    volumes = ask(cluster.masters[0].port, "/vol/replicas", 10)[1]["volumes"]
    volume = str(max(volumes, key=lambda entry: entry["replicas"][0].get("files", 0))["volume"])

    cluster.weed("volume", "encode", "-dryRun", "-shards=4+2", volume)
    expect_refusal(cluster, "10+4", volume, "4+2")
    master = follower(cluster)
    for kind, reason in (("new", "was started with -holdUpgrade"), ("old", "runs an earlier release")):
        cluster.replace([master], kind, 0, hold=kind == "new")
        expect_refusal(cluster, "4+2", volume, f"{LOOPBACK}:{master.port} {reason}")
    cluster.replace(cluster.all, "old", 0)
    wait_for_epochs(cluster.masters, cluster.volumes)
    trial.check("after a dry run, refused encodes and the rollback")

    cluster.replace(cluster.all, "new", 0)
    wait_for_epochs(cluster.masters, cluster.volumes)
    cluster.weed("volume", "encode", "-shards=4+2", volume)
    master = follower(cluster)
    cluster.stop(master)
    expect_exclusion(cluster, master, "written by a")
    directory = master.words[2].removeprefix("-mdir=")
    os.rename(directory, directory + ".encoded")
    expect_exclusion(cluster, master, "runs an earlier release")
    os.rename(directory, directory + ".refused")
    os.rename(directory + ".encoded", directory)
    master.start([cluster.binaries["new"], *master.words[1:]])
    cluster.ready()
    cluster.replace(cluster.masters, "new", 0)
    wait_for_epochs(cluster.masters, cluster.volumes)
    trial.check("after an encode and the refusal of an older master")
