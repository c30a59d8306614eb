#!/usr/bin/env python3
"""Starts the current build on the stored clusters of earlier releases. Those of 0.1 are in Tests/ProcessTests.

Each cluster in Tests/Fixtures/clusters is upgraded, and restored from its backup. Tests/Fixtures/release-0.4 has three scenarios:

    whole         every directory is there
    lost_master   only the volume servers' directories are left
    backup_only   only the backup is left

The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import contextlib
import json
import random
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tools/lib"))
sys.path.insert(0, str(ROOT / "Tests/System/lib"))
from cells import check  # noqa: E402
from checked_files import Files  # noqa: E402
from local_cluster import Cluster  # noqa: E402
from harness import Scratch, base_parser, find_weed, say  # noqa: E402


def start_stored_servers(cluster):
    def server(number):
        home = cluster.base / f"volume-{number}"
        return cluster.new_server(f"-rack=r{number}", f"-dir={home}/a,{home}/b", *[f"-dir.idx={home}/index"] * (number == 2))
    cluster.join(*map(server, range(3)))
    cluster.wait("a healthy cluster", lambda: cluster.run("status") and not cluster.active_jobs())


def check_rules(cluster, rules):
    found = json.loads(cluster.run("collection rules -o=json"))
    check([{name: rule[name] for name in wanted} for rule, wanted in zip(found, rules, strict=True)] == rules, f"other rules: {found}")


def whole(cluster, expected):
    cluster.start(0, flags=[f"-mdir={cluster.base}/master"])
    start_stored_servers(cluster)
    check_rules(cluster, expected["rules"])
    cluster.run("volume verify 1 2 3")
    cluster.run("backup -dir=backup")
    check(not (left := list(cluster.base.glob("*/*/*.move*"))), f"the interrupted move has left {left}")


def lost_master(cluster, _):
    master = cluster.node("master", cluster.free_port(), "-peers=none")
    cluster.offline("raft", "adopt", f"-mdir={master.directory}", "-from=volume-0/a/cluster.json", f"-address={master.address}")
    cluster.masters = [master.start()]
    start_stored_servers(cluster)
    check((row := cluster.row(2))["failureDomain"] == "rack", f"the failure domain is lost: {row}")
    cluster.run("volume decode 2")
    check((row := cluster.row(2))["replication"] == "010", f"the replication is lost: {row}")


def restored(cluster, _, racks=False):
    cluster.start(0)
    cluster.join(*(cluster.new_server(*[f"-rack=r{number}"] * racks) for number in range(3)))
    cluster.offline("backup", "verify", "-dir=backup")
    cluster.run("restore -dir=backup")


def backup_only(cluster, expected):
    restored(cluster, expected, racks=True)
    cluster.run("collection set -yes -force -from=backup/rules.json")
    check_rules(cluster, expected["rules"])


def upgraded(cluster, _):
    cluster.start(0, flags=[f"-mdir={cluster.base}/master"])
    cluster.join(*(cluster.new_server(f"-dir={cluster.base}/volume-{number}") for number in range(3)))
    cluster.wait("a healthy cluster", lambda: cluster.run("status") and not cluster.active_jobs())
    cluster.run("volume vacuum -garbageThreshold=0")
    cluster.run("volume verify 1 2")
    cluster.run("backup -dir=backup")


def main():
    options = base_parser(__doc__.splitlines()[0]).parse_args()
    weed, base = find_weed(options.weed), Path(Scratch(options, "stored-formats").path).resolve()
    runs = [(f"clusters/{version}.tar.gz", scenario) for version in ("0.2.0", "0.3.0") for scenario in (upgraded, restored)]
    runs += [("release-0.4/store.tar.gz", scenario) for scenario in (whole, lost_master, backup_only)]
    for number, (archive, scenario) in enumerate(runs):
        with contextlib.closing(Cluster(weed, base / str(number), timeout=120)) as cluster:
            subprocess.run(["tar", "-xzf", ROOT / "Tests/Fixtures" / archive, "-C", cluster.base], check=True)
            expected, files = json.loads((cluster.base / "expected.json").read_text()), Files(cluster, random.Random(0))
            for fid, content in expected["files"].items():
                files.expect(fid, {content})
            scenario(cluster, expected)
            files.read_all()
            say(f"{archive}, {scenario.__name__}: {len(files.contents)} files are as they were stored")


if __name__ == "__main__":
    main()
