#!/usr/bin/env python3
"""Starts the current build on the stored clusters of earlier releases. Those of 0.1 are in Tests/ProcessTests.

Each cluster in Tests/Fixtures/clusters is upgraded, and restored from its backup. Tests/Fixtures/release-0.4 has three scenarios:

    whole         every directory is there
    lost_master   only the volume servers' directories are left
    backup_only   only the backup is left

Tests/Fixtures/release-0.6 has buckets, which are read from the upgraded cluster and from a restored one.

The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import contextlib
import json
import random
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from cells import check
from checked_files import Files
from harness import Scratch, base_parser, find_weed, say
from s3_client import S3, GatewayCluster, completion, sha256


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


def read_buckets(cluster, expected):
    port = cluster.gateway().port
    s3 = S3(port)
    found = {f"{bucket}/{name}": sha256(s3.get(f"{bucket}/{name}")) for bucket in ("cold", "pics") for name in s3.names(bucket)}
    check(found == expected["objects"], f"other objects: {found}")
    headers = s3.expect(200, "HEAD", "pics/public/small", headers={"x-amz-checksum-mode": "ENABLED"}).headers
    check(all(headers[name] == value for name, value in expected["headers"].items()), f"other headers: {headers}")
    for name, document in expected["settings"].items():
        check(s3.get("pics", query={name: ""}).decode() == document, f"the {name} document has changed")
    check(S3(port, key=None).get("pics/public/small") == b"small", "the policy has no effect")
    cluster.run("bucket check pics"), cluster.run("bucket check cold")
    return s3


def upgraded_buckets(cluster, expected):
    # The deletes are old by now, so a periodic vacuum would drop what the undelete needs.
    cluster.start(0, flags=[f"-mdir={cluster.base}/master", "-vacuumIntervalSeconds=0"])
    cluster.join(*(cluster.new_server(f"-dir={cluster.base}/volume-{number}") for number in range(3)))
    cluster.healthy()
    check_rules(cluster, expected["rules"])
    s3 = read_buckets(cluster, expected)
    (upload,) = s3.expect(200, "GET", "pics", query={"uploads": ""}).all("Upload", "UploadId")
    s3.expect(200, "POST", "pics/open", completion(b"open"), {"uploadId": upload})
    cluster.run("bucket undelete -within=36500d pics", says="1 restored")
    check((s3.get("pics/open"), s3.get("pics/deleted")) == (b"open", b"deleted"), "the open upload or the deleted object has changed")
    cluster.run("volume verify -all")
    cluster.run("backup -dir=backup")


def restored_buckets(cluster, expected):
    restored(cluster, expected)
    read_buckets(cluster, expected)


def main():
    options = base_parser(__doc__.splitlines()[0]).parse_args()
    weed, base = find_weed(options.weed), Path(Scratch(options, "stored-formats").path).resolve()
    runs = [(f"clusters/{version}.tar.gz", scenario) for version in ("0.2.0", "0.3.0", "0.5.0") for scenario in (upgraded, restored)]
    runs += [("release-0.4/store.tar.gz", scenario) for scenario in (whole, lost_master, backup_only)]
    runs += [("release-0.6/store.tar.gz", scenario) for scenario in (upgraded_buckets, restored_buckets)]

    def run(number):
        archive, scenario = runs[number]
        with contextlib.closing(GatewayCluster(weed, base / str(number), timeout=120)) as cluster:
            subprocess.run(["tar", "-xzf", ROOT / "Tests/Fixtures" / archive, "-C", cluster.base], check=True)
            expected, files = json.loads((cluster.base / "expected.json").read_text()), Files(cluster, random.Random(0))
            for fid, content in expected["files"].items():
                files.expect(fid, {content})
            scenario(cluster, expected)
            files.read_all()
            say(f"{archive}, {scenario.__name__}: {len(files.contents)} files are as they were stored")

    # The scenarios mostly wait.
    with ThreadPoolExecutor(2) as pool:
        list(pool.map(run, range(len(runs))))


if __name__ == "__main__":
    main()
