#!/usr/bin/env python3
"""Checks what a cluster knows of its backups.

    failing     status, the page and the metrics show the age and a failing schedule, until it succeeds or is forgotten
    limits      bad reports are refused, and many one-off backups displace no schedule
    two_hosts   two machines with one path are reported and forgotten separately
    no_http     with -disableHttp, an encoded volume is saved with its original replication
    elections   backups outlast the death of leaders, and their results a restart of all masters
    reboot      a patient run waits for the master, and then for the volume server
    dead_disk   status offers to restore only saved volumes, and the disk stays with its server at a new address
    secure      a run reports with TLS and tokens, and the refusal of a white list names its remedy once
    standby     a standby keeps the results of its own backups

The binary is WEED_BINARY. The servers use free ports on loopback. clocks.py checks a schedule that stops.
"""

import contextlib
import json
import os
import shutil
import signal
import sys
import time
import urllib.parse
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import check
from ledger import Ledger, follow, printed_commands
from local_cluster import Cluster, run_scenarios


def known(cluster):
    return {Path(item["directory"]).name: item for item in cluster.ask("/cluster/report").get("backups", [])}


def report(cluster, **parameters):
    return cluster.request(cluster.leader().port, "/vol/backup?" + urllib.parse.urlencode(parameters), "POST").status


def failing(cluster, ledger):
    port = cluster.free_port()
    cluster.start(1, flags=[f"-metricsPort={port}"])
    ledger.upload(20, size=200_000)
    check("backup" not in cluster.run("status"), "a cluster without backups mentions them")
    # A path of this form is taken for an unfilled example, unless it exists.
    (cluster.base / "<b>").mkdir()
    cluster.run("backup -dir=<b> -dryRun")
    check(not known(cluster), "a dry run was reported")
    cluster.run("backup -dir=./<b>/")
    cluster.run("status", says=f"s ago, to {cluster.base}/<b>\n")

    def fail_twice():
        (cluster.base / "<b>").rename(cluster.base / "away")
        (cluster.base / "<b>").touch()
        cluster.run("backup -dir=<b>", code=1)
        cluster.run("status", says="The last backup to")
        cluster.run("backup -dir=<b>", code=1)
        (cluster.base / "<b>").unlink()
        (cluster.base / "away").rename(cluster.base / "<b>")
        return printed_commands(cluster.run("status", code=1, says="has failed 2 times in a row"))

    again, _ = fail_twice()
    page, metrics = (cluster.request(*place).body.decode() for place in [(cluster.masters[0].port, "/"), (port, "/metrics")])
    check("Last complete backup" in page and "/&lt;b&gt; has failed" in page and "/<b>" not in page, f"the page is wrong:\n{page}")
    labels = f'{{dir="{cluster.base}/<b>",volume="",collection=""}}'
    for line in (f"backup_failing{labels} 1", f"backup_failures{labels} 2", f"backup_age_seconds{labels} ", "healthy 0"):
        check(f"weed_cluster_{line}" in metrics, f"the metrics lack {line}")
    with ledger.traffic():
        cluster.offline(*again.replace("'", "").split()[1:])
        cluster.run("status", says="healthy")
        cluster.offline(*fail_twice()[1].replace("'", "").split()[1:], says="forgotten")
    check("backup" not in cluster.run("status"), "the backup is not forgotten")
    cluster.offline("backup", "verify", "-dir=<b>")
    cluster.run("backup forget -dir=<b>", code=1, says="the leader knows: none")

    for count in (1, 2):
        run = cluster.spawn("backup", "-dir=slow", "-collection=pics", "-limitMBps=1", "-full", cluster.master_flag)
        run.stdout.readline()
        run.terminate(), run.communicate()
        check((known(cluster)["slow"]["failures"], run.returncode) == (count, -signal.SIGTERM), "an interrupted run was not reported")
    follow(cluster, printed_commands(cluster.run("status", code=1, says="it was interrupted"))[1])
    cluster.run("status")
    ledger.check()


def two_hosts(cluster, _):
    port = cluster.free_port()
    cluster.start(1, flags=[f"-metricsPort={port}"])
    for run, host in enumerate("abababab"):
        report(cluster, directory="/backup", run=run, host=host, error="full" * (host == "a"))
    _, forget = printed_commands(cluster.run("status", code=1, says="The backup to /backup on a has failed"))
    metrics = cluster.request(port, "/metrics").body.decode()
    check('host="a"} 1' in metrics and 'host="b"} 0' in metrics, "the metrics do not tell the hosts apart")
    follow(cluster, forget)
    cluster.run("status")
    check(known(cluster)["backup"]["host"] == "b", "the wrong backup is forgotten")


def no_http(cluster, ledger):
    cluster.start(2)
    (volume,) = cluster.grow("cold", "-count=1", "-replication=000")
    ledger.fill(volume, 5)
    cluster.run("volume encode -shards=1+1", volume)
    check(cluster.row(volume)["replication"] == "001", "the encode has not raised the replication")
    (master,) = cluster.masters
    master.kill()
    master.start([*master.words, "-disableHttp"])
    cluster.wait("a backup", lambda: cluster.run("backup -dir=backup", volume))
    saved = {json.loads(path.read_text())["record"]["replication"] for path in cluster.base.glob(f"backup/generations/volumes/{volume}/*.json")}
    check(saved == {"000"}, f"the volume is saved with the replication {saved}")


def limits(cluster, _):
    cluster.start(1)
    for bad in ({"directory": "relative", "run": 1}, {"directory": "/" * 2000, "run": 1}, {"directory": "/a"},
                {"directory": "/a", "run": 1, "seconds": -1}):
        check(report(cluster, **bad) == 400, f"{bad} was not refused")
    for _ in range(2):
        report(cluster, directory="/twice", run=1, error="run `weed volume delete 1`\n" + "x" * 2000, seconds=2**64 - 1)
    twice = known(cluster)["twice"]
    check(twice["failures"] == 1 and len(twice["error"]) == 400, f"a repeated report is wrong: {twice}")
    check("delete" not in " ".join(printed_commands(cluster.run("status"))).replace("deletes", ""), "an error became a command")

    def schedule(name):
        return [report(cluster, directory=f"/{name}", run=hours, seconds=hours * 3600) for hours in (2, 1, 0)]

    schedule("hourly")
    for number in range(40):
        check(report(cluster, directory=f"/once{number}", run=1) == 200, "a one-off backup was refused")
    found = known(cluster)
    check(len(found) == 32 and "once39" in found and 3600 <= found["hourly"]["intervalSeconds"] < 3700, f"these are kept: {found}")
    # The newest backup is never dropped, so a one-off of the same second would keep a place for the last run.
    time.sleep(1)
    check([406] * 3 in [schedule(f"many{number}") for number in range(32)] and "hourly" in known(cluster), "a schedule was dropped")
    cluster.run("backup -dir=backup", says="the leader was not told of this run")


def elections(cluster, ledger):
    cluster.start(1, masters=3)
    cluster.grow("pics", "-count=12")
    ledger.upload(60, size=20_000)
    with ledger.traffic():
        for number in range(1, 9):
            cluster.wait("a healthy cluster", lambda: cluster.run("status"))
            leader, before = cluster.leader(), known(cluster).get("backup")
            # Every other run is given only the master that dies, once it has had the time to learn of the others.
            is_alone = number % 2 == 0
            run = cluster.spawn("backup", "-dir=backup", "-full", f"-master={leader.address}" if is_alone else cluster.master_flag)
            if is_alone:
                for _ in range(ledger.random.randint(1, 12)):
                    os.read(run.stdout.fileno(), 30)
            else:
                time.sleep(ledger.random.random() * 0.2)
            leader.kill()
            check("not told" not in cluster.finish(run, says=f"generation {number} is complete"), "the result was not reported")
            leader.start()
            after = cluster.wait("the result", lambda: known(cluster)["backup"])
            check(after["state"] == "ok" and after["lastRun"] >= (before or after)["lastRun"], f"the result is {after}")
    for master in cluster.masters:
        master.kill()
    for master in cluster.masters:
        master.start()
    check(cluster.wait("the result", lambda: known(cluster))["backup"]["lastComplete"] == after["lastComplete"], "the result is lost")
    cluster.wait("a healthy cluster", lambda: cluster.run("status"))
    ledger.check()


def reboot(cluster, ledger):
    cluster.start(1)
    ledger.upload(3)
    (master,), (server,) = cluster.masters, cluster.servers
    # The new leader ends its warm-up as soon as this other server is back.
    cluster.add(1)
    cluster.stop(server)
    cluster.wait("the record of the stop", lambda: cluster.ask("/cluster/report")["absentServers"][0].get("lastSeen"))
    master.kill()
    run = cluster.spawn("backup", "-dir=backup", "-patience=100", cluster.master_flag)
    cluster.run("backup -dir=other -patience=1", code=1, says="cannot reach")
    master.start()
    check(any("waiting up to 100 s" in line for line in run.stdout), "the run has not waited for the volume server")
    cluster.run("backup -dir=other -patience=3", code=1, says="no member is connected")
    cluster.join(server)
    cluster.finish(run, says="generation 1 is complete")


def dead_disk(cluster, _):
    cluster.start(1)
    (server,), (saved,) = cluster.servers, cluster.grow("old", "-count=1")
    cluster.run("backup -dir=backup")
    (newer,) = cluster.grow("new", "-count=1")
    cluster.stop(server)
    (second := cluster.base / "second").mkdir()
    server.words.append(disks := f"-dir={server.directory},{second}")
    cluster.join(server)
    cluster.wait("the second disk", (second / "cluster.json").exists)
    cluster.stop(server)
    shutil.rmtree(server.directory)
    server.directory.mkdir()
    cluster.join(server)
    cluster.run("backup -dir=backup", code=1)
    advice = cluster.run("status", code=1, says=f"-replaceLost {saved} -master")
    follow(cluster, next(command for command in printed_commands(advice) if f"volume forget {newer} " in command))
    cluster.run("restore -dir=backup -replaceLost", saved)
    cluster.stop(server)
    cluster.join(cluster.new_server(disks))
    cluster.wait("one server", lambda: cluster.run("status", code=None, says="Volume servers:  1 of 1 up\n"))


def secure(cluster, ledger):
    cluster.start(0, flags=["-whiteList=192.0.2.1"])
    output = cluster.run("backup -dir=backup", code=1, says="401")
    check(output.count("-whiteList") == 1, f"the remedy is repeated:\n{output}")
    cluster.close()
    cluster.secure()
    cluster.start(1, flags=["-whiteList=127.0.0.1"])
    ledger.upload(3)
    cluster.run("backup -dir=backup")
    cluster.run("status", says="Last backup:")
    cluster.run("backup forget -dir=backup")


def standby(cluster, ledger):
    cluster.start(1)
    ledger.upload(3)
    with contextlib.closing(Cluster(cluster.weed, cluster.base / "standby", cluster.timeout)) as other:
        other.start(1)
        peer = f"-peer={cluster.masters[0].address}"
        other.run("mirror follow", peer)
        other.run("backup -dir=backup", code=1)
        check("behind" in known(other)["backup"]["error"], "the backup of a lagging standby is not reported as failed")
        mirror = other.spawn("mirror", "run", other.master_flag, peer)
        try:
            other.wait("a complete backup", lambda: other.run("backup -dir=backup"))
        finally:
            mirror.kill(), mirror.communicate()
        check(known(other)["backup"]["state"] == "ok" and not known(cluster), "the wrong site knows the backup")


if __name__ == "__main__":
    run_scenarios("backup-reports", __doc__, [failing, two_hosts, no_http, limits, elections, reboot, dead_disk, secure, standby], prepare=Ledger)
