#!/usr/bin/env python3
"""Upgrades a cluster of the latest release under load, server by server, rolls it back, and upgrades it for good.

The cluster has a replicated and an erasure-coded volume, a rule, buckets and two gateways. The new masters run with
-holdUpgrade until the last step. OLD_WEED names the release's binary, and WEED_BINARY the new one. The servers use free ports
on loopback.
"""

import contextlib
import json
import os
import random
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import Fault, check
from checked_files import Files
from checked_objects import Objects
from harness import Scratch, base_parser, fail, find_weed, say, seeded
from s3_client import S3, GatewayCluster
from skips import skip

HOLD = "-holdUpgrade"
SHARDS = 6


class Site:
    """A cluster with its files and objects, which starts with one binary."""

    def __init__(self, cluster, generator):
        self.cluster, self.files = cluster, Files(cluster, generator)
        cluster.start(3, masters=3, flags=["-defaultReplication=001"])
        for collection in ("warm", "cold"):
            (volume,) = cluster.grow(collection, "-replication=001", "-count=1")
            self.files.fill(volume, 40)
        cluster.run("volume encode -shards=4+2", volume)
        cluster.run("collection set warm -yes -quota=1GiB -writableVolumes=1")
        self.rules = self.read_rules()
        self.gateways = [cluster.gateway(), cluster.gateway()]
        self.objects = Objects([S3(gateway.port) for gateway in self.gateways], generator)
        self.objects.fill("pics", 30)
        cluster.run("backup -dir=backup")

    def read_rules(self):
        return [(rule["collection"], rule["quotaBytes"], rule["writableVolumes"]) for rule in json.loads(self.cluster.run("collection rules -o=json"))]

    def replace(self, nodes, binary, *master_flags):
        """Restarts one server after the other with `binary`, under load."""
        cluster = self.cluster
        with self.files.excusing("reads", "changes"), self.files.load(), self.objects.load():
            for node in nodes:
                check(node.terminate() == 0, f"{node.name} did not stop cleanly")
                node.start([binary, *(word for word in node.words[1:] if word != HOLD), *master_flags * (node in cluster.masters)])
                cluster.wait("the new process", lambda node=node: cluster.request(node.port, "/readyz").status == 200)
                cluster.await_servers()
                cluster.settle(SHARDS)
        self.read_all()

    def maintain(self, binary, bucket):
        """Changes the catalog and rewrites the volumes with one build's commands, so that the other build has to read the result."""
        cluster = self.cluster
        cluster.weed = binary
        check(cluster.ask("/cluster/report").get("backups"), "the masters have forgotten the backup")
        check((rules := self.read_rules()) == self.rules, f"the rules have changed: {rules}")
        self.objects.fill(bucket, 3)
        self.files.delete_some(0.1)
        cluster.run("volume vacuum -garbageThreshold=0")
        cluster.settle(SHARDS)
        cluster.run("volume verify -all")
        cluster.run("bucket check pics")
        cluster.run("backup -dir=backup")
        self.read_all()

    def expect_format(self, binary, level):
        for master in self.cluster.masters:
            command = [binary, "raft", "status", f"-mdir={master.directory}"]
            self.cluster.wait(f"format {level} on {master.name}", lambda command=command: f"  format    {level}\n" in
                              subprocess.run(command, capture_output=True, text=True, check=False).stdout)

    def read_all(self):
        self.files.read_all()
        self.objects.read_all()


def upgrade(site, old, new):
    masters, servers, (first, second) = site.cluster.masters, site.cluster.servers, site.gateways
    for title, nodes, program, commands in [
            ("new-servers", [*servers, first], [new], new),
            ("new-masters", [*masters, second], [new, HOLD], old),
            ("rolled-back", [*masters, *servers, first, second], [old], old),
            ("masters-first", [*masters, first], [new, HOLD], new),
            ("upgraded", [*servers, second], [new], new),
            ("hold-removed", masters, [new], new),
            ("restarted", masters, [new], new)]:
        site.replace(nodes, *program)
        site.maintain(commands, bucket=title)
        site.expect_format(new, 7 if title in ("hold-removed", "restarted") else 6)
        say(f"{title}: all is right; so far, files: {dict(site.files.counts)}, objects: {dict(site.objects.counts)}")


def main():
    options = base_parser(__doc__.splitlines()[0]).parse_args()
    if not os.environ.get("OLD_WEED"):
        return skip("the upgrade from the latest release", "OLD_WEED names no binary")
    old, new = os.path.abspath(os.environ["OLD_WEED"]), find_weed(options.weed)
    with contextlib.closing(GatewayCluster(old, Path(Scratch(options, "upgrade").path).resolve() / "cluster", timeout=120)) as cluster:
        try:
            upgrade(Site(cluster, random.Random(seeded(options.seed, "upgrade"))), old, new)
        except Fault as fault:
            fail(f"{fault}\n" + "\n".join(f"--- {node.name}\n{node.log(6)}" for node in cluster.nodes))


if __name__ == "__main__":
    main()
