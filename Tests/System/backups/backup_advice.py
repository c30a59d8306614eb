#!/usr/bin/env python3
"""Follows each remedy that `weed restore` and `weed backup` print, while clients write, and compares with their ledger.

    lost_volume     -replaceLost succeeds under traffic, also when it is repeated or was interrupted
    unreadable      -damaged replaces the damaged files alone, by volume and by file id
    racing_client   -damaged keeps what a client writes during the repair of that file
    rolled_back     the refused backup leads to -lost, -overwrite of named files and -full
    vacuumed        -lost revives no more files than it has announced
    changed_file    -overwrite of a named file discards that file's version alone
    stale_replica   `volume accept` serves the replica that is in the way of a restore
    forgotten       an empty volume fails no backup, and another is restored or removed
    refilled        -full resumes the backups of a volume that came back from a standby
    damaged_backup  -full makes a new copy
    reused_id       -full backs up a volume whose id another collection had, and the saved rules come back
    diverged        `volume merge` lists the file that only one replica has, and the backup is complete after the merge

The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import contextlib
import re
import shutil
import signal
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import check
from checked_files import digest
from ledger import Ledger, follow, follow_in_shell, printed_commands
from local_cluster import Cluster, run_scenarios
from remedy_table import follows

# The space checks that every printed command quotes the directory.
DIRECTORY = "-dir=my backup"


def start(cluster, ledger, files=40, servers=1, replication="000"):
    """Starts a cluster with files in volume 1, and returns their ids."""
    cluster.start(servers, flags=["-vacuumIntervalSeconds=0"])
    cluster.grow("pics", "-count=1", f"-replication={replication}")
    ledger.query += f"&replication={replication}"
    fids = [f"1,{0x10000000 + number:x}637037d6" for number in range(files)]
    for fid in fids:
        ledger.expect(fid, {"deleted"})
        ledger.change(fid, fid.encode() + ledger.random.randbytes(2000))
    return fids


def spare(ledger, fids):
    """Keeps the traffic away from files that the scenario changes itself."""
    ledger.changeable = [fid for fid in ledger.changeable if fid not in fids]
    return fids


def advice(output, *words):
    """Returns the first printed command, which must have these words and nothing that undoes changes in a whole volume."""
    commands = printed_commands(output)
    check(commands and all(word in commands[0] for word in words), f"expected a command with {words}:\n{output}")
    check(not re.search(r"-missing|-overwrite(?! \d+,)", output), f"a harmful flag is advised:\n{output}")
    return commands[0]


def damage(path, text):
    data = path.read_bytes()
    with open(path, "r+b") as file:
        file.seek(data.index(text.encode()) + 50)
        file.write(b"\xff" * 4)


def replace_disk(cluster, server):
    cluster.destroy(server)
    cluster.add(1)


@follows("restore -replaceLost")
def lost_volume(cluster, ledger):
    start(cluster, ledger, files=800)
    cluster.run("backup", DIRECTORY)
    replace_disk(cluster, cluster.servers[0])
    with ledger.traffic(per_second=200):
        output = cluster.run("restore", DIRECTORY, code=1, says="brings back its 800 files")
        command = advice(output, "-replaceLost 1 ")
        interrupted = cluster.spawn("restore", DIRECTORY, "-replaceLost", 1, cluster.master_flag)
        cluster.wait("the volume", lambda: cluster.members(1))
        interrupted.kill(), interrupted.communicate()
        cluster.wait("changes", lambda: sum(fid.startswith("1,") for fid in ledger.acknowledged[800:]) > 10)
        follow(cluster, command, says="since the backup and left so")
        output = cluster.run("restore", DIRECTORY, code=1, says="left so")
        check(not printed_commands(output), f"a comparison advises undoing changes:\n{output}")
    ledger.check()

    cluster.run("backup", DIRECTORY, "-full")
    replace_disk(cluster, cluster.servers[0])
    with ledger.traffic(per_second=200):
        for command in printed_commands(cluster.run("restore", DIRECTORY, code=1)):
            follow(cluster, command)
    ledger.check()


@follows("restore -damaged", "volume verify")
def unreadable(cluster, ledger):
    fids = spare(ledger, start(cluster, ledger)[:6])
    cluster.run("backup", DIRECTORY)
    for fid in fids[:4]:
        damage(cluster.servers[0].directory / "pics_1.dat", fid)
    ledger.change(fids[4], b"newer")
    ledger.change(fids[5], None)
    with ledger.traffic():
        ledger.await_changes(10)
        follow(cluster, advice(cluster.run("restore", DIRECTORY, fids[0], code=1), f"-damaged {fids[0]} "))
        output = cluster.run("restore", DIRECTORY, code=1, says="only the 3 files")
        follow(cluster, advice(output, "-damaged 1 "), says="3 restored")
        ledger.expect(later := "1,7fff637037d6", {"deleted"})
        ledger.change(later, content := later.encode() + ledger.random.randbytes(2000))
        spare(ledger, [later])
        damage(cluster.servers[0].directory / "pics_1.dat", later)
        output = cluster.run("restore -damaged 1", DIRECTORY, code=1, says="1 unreadable in the cluster and not in the backup (1,7fff")
        follow(cluster, advice(output, "volume verify 1 "), code=1, says=later)
        ledger.change(later, content)
        cluster.run("restore -damaged 1", DIRECTORY)
    ledger.check()


def racing_client(cluster, ledger):
    large, *small = fids = start(cluster, ledger, files=7, servers=2, replication="001")
    ledger.change(large, large.encode() + ledger.random.randbytes(40 << 20))
    cluster.run("backup", DIRECTORY)
    for server in cluster.servers:
        data = (path := server.directory / "pics_1.dat").read_bytes()
        with open(path, "r+b") as file:
            for fid in fids:
                file.seek(data.rindex(fid.encode()) + 50)
                file.write(b"\xff" * 4)
    cluster.run("restore -damaged", DIRECTORY, *small)

    def written():
        return sum(int(re.search(r"wchar: (\d+)", Path(f"/proc/{server.pid}/io").read_text())[1]) for server in cluster.servers)

    before, restore = written(), cluster.spawn("restore", "-damaged", DIRECTORY, cluster.master_flag, 1)
    # Once a server stores the file's first bytes, the restore has judged it.
    while written() < before + (2 << 20) and restore.poll() is None:
        pass
    restore.send_signal(signal.SIGSTOP)
    try:
        ledger.change(large, b"newer")
    finally:
        restore.send_signal(signal.SIGCONT)
    cluster.finish(restore)
    ledger.check()


@follows("restore", "restore -lost", "restore -overwrite", "backup -full")
def rolled_back(cluster, ledger):
    fids = spare(ledger, start(cluster, ledger)[:2])
    (server,), image = cluster.servers, cluster.base / "image"

    def put(fid, time):
        ledger.expect(fid, ledger.history.get(fid, set()))
        ledger.change(fid, data := b"%d" % time)
        check(ledger.request("PUT", fid, data + b"!", query=f"?ts={time}").status == 201, "an upload failed")
        check(ledger.request("PUT", fid, data, query=f"?ts={time}").status == 201, "an upload failed")

    put(fids[0], 1_700_000_000)
    cluster.stop(server)
    shutil.copytree(server.directory, image)
    cluster.join(server)
    later = spare(ledger, [f"1,{0x20000000 + number:x}637037d6" for number in range(5)])
    cluster.wait("a writable volume", lambda: ledger.request("PUT", later[0], b"x").status == 201)
    for fid in [fids[0], *later]:
        put(fid, 1_700_000_100)
    spare(ledger, later)
    cluster.run("backup", DIRECTORY)
    cluster.stop(server)
    shutil.rmtree(server.directory)
    image.rename(server.directory)
    cluster.join(server)
    cluster.wait("a writable volume", lambda: ledger.change(fids[1], None) or ledger.contents[fids[1]] == {"deleted"})
    with ledger.traffic():
        ledger.await_changes(10)
        refusal = cluster.run("backup", DIRECTORY, code=1, says="may have lost changes")
        output = follow(cluster, advice(refusal, "restore"), code=1, says="puts back 5 files")
        output = follow(cluster, advice(output, "-lost 1 "), code=1, says="discards the present version of 1 file")
        follow(cluster, advice(output, f"-overwrite {fids[0]} "))
        follow(cluster, printed_commands(refusal)[1], says="volume 1: full")
        cluster.run("backup", DIRECTORY)
    ledger.check()


def vacuumed(cluster, ledger):
    fids = spare(ledger, start(cluster, ledger)[:5])
    cluster.run("backup", DIRECTORY)
    for fid in fids[:2]:
        ledger.change(fid, None)
    cluster.run("volume vacuum -garbageThreshold=0 1")
    for fid in fids[2:]:
        ledger.change(fid, None)
    with ledger.traffic():
        ledger.await_changes(10)
        output = cluster.run("restore", DIRECTORY, code=1, says="puts back 2 files, and so revives")
        follow(cluster, advice(output, "-lost 1 "))
    check(ledger.check(excused=fids[:2]).revived == set(fids[:2]), "the announced files are not back")


def changed_file(cluster, ledger):
    (fid,) = spare(ledger, start(cluster, ledger)[:1])
    cluster.run("backup", DIRECTORY)
    ledger.change(fid, b"newer")
    with ledger.traffic():
        ledger.await_changes(10)
        follow(cluster, advice(cluster.run("restore", DIRECTORY, fid, code=1, says="this 1 file"), f"-overwrite {fid} "))
    check(ledger.check(excused=[fid]).stale == {fid}, "the file is not back")


@follows("volume accept -node")
def stale_replica(cluster, ledger):
    fids = spare(ledger, start(cluster, ledger, servers=3, replication="001")[:2])
    cluster.run("backup", DIRECTORY)
    ledger.change(fids[0], b"newer than the backup")
    stale = cluster.members(1)[0]
    cluster.stop(stale)
    cluster.run("volume repair 1")
    ledger.change(fids[1], None)
    for server in cluster.servers:
        server.kill()
    cluster.servers = []
    cluster.add(1)
    cluster.join(stale)
    cluster.wait("the stale replica", lambda: cluster.run("status", code=1, says="stale"))
    with ledger.traffic():
        output = follow(cluster, advice(cluster.run("restore", DIRECTORY, 1, code=1), "-replaceLost 1 "), code=1, says="its 40 files")
        follow(cluster, advice(output, "volume accept"))
        ledger.await_changes(10)
    found = ledger.check(excused=fids[1:])
    check(found.revived == {fids[1]}, f"the accepted replica is not the one that missed the delete: {found}")


@follows("rm")
def forgotten(cluster, ledger):
    start(cluster, ledger)
    (unwanted,), (empty,) = cluster.grow("old", "-count=1"), cluster.grow("empty", "-count=1")
    check(ledger.request("PUT", f"{unwanted},01637037d6", b"unwanted").status == 201, "an upload failed")
    cluster.run("backup", DIRECTORY)
    replace_disk(cluster, cluster.servers[0])
    cluster.run("volume forget", 1, unwanted, empty)
    spare(ledger, list(ledger.contents))
    with ledger.traffic():
        output = cluster.run("backup", DIRECTORY, "-full", code=1, says=f"volume {empty}: deleted")
        follow(cluster, advice(output, "-replaceLost 1 "), says="40 files verified")
        check("deletes its 1 generation" in output, f"the removal has no count:\n{output}")
        follow_in_shell(cluster, re.findall(r"`(rm [^`]*)`", output)[1])
        ledger.await_changes(10)
        cluster.run("backup", DIRECTORY, says="is complete")
    ledger.check()


def refilled(cluster, ledger):
    fids = spare(ledger, start(cluster, ledger)[:5])
    cluster.grow("empty", "-count=1")
    cluster.run("backup", DIRECTORY)
    for fid in fids:
        ledger.change(fid, None)
    with contextlib.closing(Cluster(cluster.weed, cluster.base / "standby", cluster.timeout)) as standby:
        standby.start(1)
        standby.run("mirror follow", peer := f"-peer={cluster.masters[0].address}")
        mirror = standby.spawn("mirror", "run", standby.master_flag, peer)
        try:
            standby.wait("the copy", lambda: not ledger.compare(standby) and standby.run("status"))
        finally:
            mirror.kill(), mirror.communicate()
        (server,) = cluster.servers
        cluster.destroy(server)
        server.directory.mkdir()
        cluster.join(server)
        cluster.run("mirror refill -yes")
    with ledger.traffic():
        output = cluster.run("backup", DIRECTORY, code=1, says="skip that if the volume was copied back")
        follow(cluster, printed_commands(output)[1], says="volume 1: full")
        ledger.await_changes(10)
        cluster.run("backup", DIRECTORY, says="is complete")
    ledger.check()


def damaged_backup(cluster, ledger):
    fids = spare(ledger, start(cluster, ledger)[:1])
    cluster.run("backup", DIRECTORY)
    damage(cluster.base / "my backup/pics_1.dat", fids[0])
    with ledger.traffic():
        command = advice(cluster.offline("backup", "verify", DIRECTORY, code=1), "-full 1")
        follow(cluster, f"{command} {cluster.master_flag}")
        cluster.offline("backup", "verify", DIRECTORY)
        ledger.await_changes(10)
    ledger.check()


@follows("collection set")
def reused_id(cluster, ledger):
    cluster.start(1)
    cluster.grow("old", "-count=1")
    cluster.run("collection set old -replication=000")
    cluster.run("backup", DIRECTORY)
    cluster.close()
    cluster.servers = []
    start(cluster, ledger)
    with ledger.traffic():
        output = cluster.run("backup", DIRECTORY, "-rebind", code=1, says="delete the old one's 1 generation")
        follow(cluster, advice(output, "collection set"))
        follow(cluster, printed_commands(output)[1])
        cluster.run("backup", DIRECTORY, says="is complete")
        ledger.await_changes(10)
    check(len(cluster.ask("/col/rules")["rules"]) == 1, "the rule is not back")
    ledger.check()


@follows("volume merge")
def diverged(cluster, ledger):
    start(cluster, ledger, servers=2, replication="001")
    fid = "1,7fff637037d6"
    cluster.request(cluster.servers[0].port, f"/{fid}?type=replicate", "PUT", b"only here")
    with ledger.traffic():
        cluster.wait("the difference", lambda: cluster.run("status", code=1, says="replicas that differ"))
        command = advice(cluster.run("backup", DIRECTORY, code=1, says="its replicas differ"), "volume merge 1 ")
        follow(cluster, command, code=1, says=fid)
        cluster.run("backup", DIRECTORY, code=1, says="its replicas differ")
        cluster.run("volume merge -yes 1")
        cluster.wait("a complete backup", lambda: cluster.run("backup", DIRECTORY, says="is complete"))
        ledger.await_changes(10)
    ledger.expect(fid, {digest(b"only here")})
    ledger.check()


if __name__ == "__main__":
    run_scenarios("backup-advice", __doc__, [lost_volume, unreadable, racing_client, rolled_back, vacuumed, changed_file, stale_replica, forgotten,
                                             refilled, damaged_backup, reused_id, diverged], prepare=Ledger)
